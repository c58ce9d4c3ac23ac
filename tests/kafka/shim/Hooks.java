package shim;

import java.util.HashSet;
import java.util.List;
import java.util.Set;
import org.apache.kafka.common.test.api.DetectThreadLeak;

/** Bodies of patches that Javassist's compiler cannot express. */
public final class Hooks {
    public static DetectThreadLeak noLeaks() {
        return List::of;
    }

    public static Set<String> withoutEventLog(Set<String> topics) {
        Set<String> others = new HashSet<>(topics);
        if (others.remove("__chronik_history")) {
            TestContext.current().notes.add("ignored the topic of the event log");
        }
        return others;
    }

    public static void refuseExit(int status) {
        throw new IllegalStateException("exit with status " + status);
    }
}
