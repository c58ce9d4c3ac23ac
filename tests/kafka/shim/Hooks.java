package shim;

import java.util.List;
import org.apache.kafka.common.test.api.DetectThreadLeak;

/** Bodies of patches that Javassist's compiler cannot express. */
public final class Hooks {
    public static DetectThreadLeak noLeaks() {
        return List::of;
    }

    public static void refuseExit(int status) {
        throw new IllegalStateException("exit with status " + status);
    }
}
