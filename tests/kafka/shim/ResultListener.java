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
import org.junit.platform.launcher.TestExecutionListener;
import org.junit.platform.launcher.TestIdentifier;

/** Collects a line for each run of one test method: its name, its status, the shim's notes and the failure. */
final class ResultListener implements TestExecutionListener {
    private static final int MESSAGE_LENGTH_MAX = 600;

    private final TestContext context;
    private final List<String> lines = new ArrayList<>();
    private final Map<String, Integer> runsByLayout = new HashMap<>();

    ResultListener(TestContext context) {
        this.context = context;
    }

    List<String> lines() {
        return lines;
    }

    @Override
    public void executionFinished(TestIdentifier test, TestExecutionResult result) {
        Throwable failure = result.getThrowable().orElse(null);
        // A class or a template counts only if its own setup fails.
        if (!test.isTest() && failure == null) {
            return;
        }

        String run = nextRunName(test);
        String notes = String.join("; ", context.notes);
        context.notes.clear();
        lines.add(String.join("\t", run, result.getStatus().name(), notes, summary(failure)));

        if (failure != null) {
            writeStackTrace(run, failure);
        }
    }

    /** Kafka keeps the layouts of a test in a hash set, so JUnit's own numbers differ between JVMs. */
    private String nextRunName(TestIdentifier test) {
        String prefix = "";
        if (test.getDisplayName().contains("Type=Raft-Isolated")) {
            prefix = "separate-";
        } else if (test.getDisplayName().contains("Type=Raft-Combined")) {
            prefix = "combined-";
        }
        return prefix + runsByLayout.merge(prefix, 1, Integer::sum);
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

    private void writeStackTrace(String run, Throwable failure) {
        try {
            Files.writeString(context.folder.resolve(run + ".trace"), Utils.stackTrace(failure));
        } catch (IOException error) {
            throw new UncheckedIOException(error);
        }
    }
}
