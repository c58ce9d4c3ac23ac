package shim;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.apache.kafka.common.utils.Utils;
import org.junit.platform.engine.TestExecutionResult;
import org.junit.platform.engine.support.descriptor.MethodSource;
import org.junit.platform.launcher.TestExecutionListener;
import org.junit.platform.launcher.TestIdentifier;

/** Collects a line for each run of some test methods: its name, its status, the shim's notes and the failure. */
final class ResultListener implements TestExecutionListener {
    private static final int MESSAGE_LENGTH_MAX = 600;

    private final TestContext context;
    private final Map<String, List<String>> linesByMethod = new HashMap<>();

    ResultListener(TestContext context, List<MethodSource> methods) {
        this.context = context;
        methods.forEach(method -> linesByMethod.put(method.getMethodName(), new ArrayList<>()));
    }

    List<String> lines(MethodSource method) {
        return linesByMethod.get(method.getMethodName());
    }

    @Override
    public void executionFinished(TestIdentifier test, TestExecutionResult result) {
        // A class or a template counts only if its own setup fails.
        if (!test.isTest() && result.getThrowable().isEmpty()) {
            return;
        }

        if (test.getSource().orElse(null) instanceof MethodSource method) {
            addRun(method.getMethodName(), test, result);
        } else {
            linesByMethod.keySet().forEach(method -> addRun(method, test, result));
        }
        context.notes.clear();
    }

    private void addRun(String method, TestIdentifier test, TestExecutionResult result) {
        List<String> lines = linesByMethod.get(method);
        Throwable failure = result.getThrowable().orElse(null);
        String run = nextRunName(test, lines);
        String notes = String.join("; ", context.notes);
        lines.add(String.join("\t", run, result.getStatus().name(), notes, summary(failure)));

        if (failure != null) {
            writeStackTrace(method + "-" + run, test, failure);
        }
    }

    /** Kafka keeps the layouts of a test in a hash set, so JUnit's own numbers differ between JVMs. */
    private static String nextRunName(TestIdentifier test, List<String> earlierLines) {
        String prefix = layoutPrefix(test.getDisplayName());
        long earlierRuns = earlierLines.stream().filter(line -> line.startsWith(prefix)).count();
        return prefix + (earlierRuns + 1);
    }

    private static String layoutPrefix(String displayName) {
        if (displayName.contains("Type=Raft-Isolated")) {
            return "separate-";
        }
        return displayName.contains("Type=Raft-Combined") ? "combined-" : "";
    }

    private static String summary(Throwable failure) {
        List<String> causes = new ArrayList<>();
        for (Throwable cause = failure; cause != null; cause = cause.getCause()) {
            String message = String.valueOf(cause.getMessage()).replaceAll("\\s+", " ");
            String start = message.substring(0, Math.min(MESSAGE_LENGTH_MAX, message.length()));
            causes.add(cause.getClass().getSimpleName() + ": " + start);
        }
        return String.join(" <- ", causes);
    }

    private void writeStackTrace(String name, TestIdentifier test, Throwable failure) {
        String text = test.getDisplayName() + "\n" + Utils.stackTrace(failure);
        try {
            Files.writeString(context.folder.resolve(name + ".trace"), text);
        } catch (IOException error) {
            throw new UncheckedIOException(error);
        }
    }
}
