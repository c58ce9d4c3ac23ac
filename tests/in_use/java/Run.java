import java.io.FileOutputStream;
import java.io.IOException;
import java.io.PrintStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Properties;

/** The folder through which the test controls one run of an application. See applications.py. */
final class Run {
    private static final String CLIENT = "client.";

    private final Path folder;
    private final Properties settings = new Properties();
    private final PrintStream journal;

    Run(Path folder) throws IOException {
        this.folder = folder;
        journal = new PrintStream(new FileOutputStream(folder.resolve("journal").toFile(), true));
        try (var reader = Files.newBufferedReader(folder.resolve("settings"))) {
            settings.load(reader);
        }
    }

    String setting(String key) {
        return settings.getProperty(key);
    }

    Properties clientProperties() {
        String login = "org.apache.kafka.common.security.scram.ScramLoginModule required username=\"%s\" password=\"%s\";";
        Properties properties = new Properties();
        properties.put("security.protocol", "SASL_PLAINTEXT");
        properties.put("sasl.mechanism", "SCRAM-SHA-512");
        properties.put("sasl.jaas.config", login.formatted(setting("user"), setting("password")));

        for (String key : settings.stringPropertyNames()) {
            if (key.startsWith(CLIENT)) {
                properties.put(key.substring(CLIENT.length()), setting(key));
            }
        }
        return properties;
    }

    boolean mustStop() {
        return folder.resolve("stop").toFile().exists();
    }

    void report(String line) {
        journal.print(line + "\n");
    }

    void reportRecord(String key, long number) {
        report("record " + key + " " + number);
    }

    void reportFailure(Throwable error) {
        error.printStackTrace();
        report("failed " + error);
    }
}
