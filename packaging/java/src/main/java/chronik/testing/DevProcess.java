package chronik.testing;

import java.io.BufferedReader;
import java.io.File;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.FutureTask;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;

/** The process of {@code chronik dev}. It ends when its standard input is closed, so also with this JVM. */
final class DevProcess {
    private static final List<String> FIXED_ARGUMENTS =
            List.of("dev", "--port=0", "--until-eof", "--format=json", "--color=never");
    /** These variables are meant for the application under test, or for another broker. */
    private static final List<String> FOREIGN_PREFIXES = List.of("KAFKA_", "CHRONIK_", "CLUSTER_ID");
    /** The last line of the JSON array that the program prints when it is ready. */
    private static final String READY = "]";
    private static final Duration STOP_TIMEOUT = Duration.ofSeconds(30);

    private final Process process;

    DevProcess(List<String> arguments) {
        List<String> command = new ArrayList<>();
        command.add(findProgram().toString());
        command.addAll(FIXED_ARGUMENTS);
        command.addAll(arguments);

        // In one pipe, all warnings arrive before the addresses.
        ProcessBuilder builder = new ProcessBuilder(command).redirectErrorStream(true);
        builder.environment().keySet().removeIf(name -> FOREIGN_PREFIXES.stream().anyMatch(name::startsWith));

        try {
            process = builder.start();
        } catch (IOException error) {
            throw new StartException(error.getMessage(), error);
        }
    }

    /** Returns the lines that the program prints until it is ready. */
    List<String> awaitReady(Duration timeout) {
        FutureTask<List<String>> lines = new FutureTask<>(this::readUntilReady);
        Thread reader = new Thread(lines, "chronik-start");
        reader.setDaemon(true);
        reader.start();

        try {
            return lines.get(timeout.toMillis(), TimeUnit.MILLISECONDS);
        } catch (ExecutionException error) {
            throw new StartException(error.getCause().getMessage());
        } catch (TimeoutException error) {
            throw new StartException("the broker was not ready after " + timeout.toMillis()
                    + " ms; a busy machine needs a higher timeout");
        } catch (InterruptedException error) {
            Thread.currentThread().interrupt();
            throw new StartException("the start of the broker was interrupted", error);
        }
    }

    /** Ends the program, and waits until it has deleted its data. */
    void stop() {
        // JUnit interrupts a test at its time limit. The data must be deleted then, too.
        boolean wasInterrupted = Thread.interrupted();

        // Unlike `Process.destroy`, this leaves the pipes open, to which the program may still write.
        process.toHandle().destroy();
        try {
            process.waitFor(STOP_TIMEOUT.toSeconds(), TimeUnit.SECONDS);
        } catch (InterruptedException error) {
            wasInterrupted = true;
        }
        process.destroyForcibly();

        if (wasInterrupted) {
            Thread.currentThread().interrupt();
        }
    }

    private List<String> readUntilReady() throws IOException, InterruptedException {
        BufferedReader output = process.inputReader(StandardCharsets.UTF_8);
        List<String> lines = new ArrayList<>();
        for (String line = output.readLine(); line != null; line = output.readLine()) {
            if (line.equals(READY)) {
                return lines;
            }
            lines.add(line);
        }

        String reason = String.join("\n", lines).strip();
        throw new StartException(reason.isEmpty() ? "the program ended with status " + process.waitFor() : reason);
    }

    private static Path findProgram() {
        String chosen = System.getenv().getOrDefault("CHRONIK_BIN", "");
        if (!chosen.isEmpty()) {
            if (!isProgram(Path.of(chosen))) {
                throw new StartException(
                        "CHRONIK_BIN=" + chosen + " is not an executable file; correct or unset the variable");
            }
            return Path.of(chosen).toAbsolutePath();
        }

        for (String folder : System.getenv().getOrDefault("PATH", "").split(File.pathSeparator)) {
            Path candidate = Path.of(folder, "chronik");
            if (isProgram(candidate)) {
                return candidate.toAbsolutePath();
            }
        }
        throw new StartException("the program chronik is not in PATH; install it, or set CHRONIK_BIN to its path");
    }

    private static boolean isProgram(Path path) {
        return Files.isRegularFile(path) && Files.isExecutable(path);
    }
}
