import java.io.File;

/** Runs an application for each folder in which the file {@code start} appears. The argument is the parent of these folders. */
public final class Host {
    private Host() {}

    public static void main(String[] arguments) throws Exception {
        while (true) {
            for (File folder : new File(arguments[0]).listFiles()) {
                if (new File(folder, "start").delete()) {
                    Run run = new Run(folder.toPath());
                    new Thread(() -> execute(run), folder.getName()).start();
                }
            }
            Thread.sleep(100);
        }
    }

    private static void execute(Run run) {
        try {
            switch (run.setting("role")) {
                case "producer" -> Clients.produce(run);
                case "consumer" -> Clients.consume(run);
                case "worker" -> Clients.work(run);
                case "streams" -> Totals.process(run);
                default -> throw new IllegalArgumentException(run.setting("role"));
            }
            run.report("stopped");
        } catch (Throwable error) {
            run.reportFailure(error);
        }
    }
}
