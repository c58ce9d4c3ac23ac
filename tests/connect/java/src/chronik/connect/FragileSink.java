package chronik.connect;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import org.apache.kafka.common.config.ConfigDef;
import org.apache.kafka.common.config.ConfigDef.Importance;
import org.apache.kafka.common.config.ConfigDef.Range;
import org.apache.kafka.common.config.ConfigDef.Type;
import org.apache.kafka.common.config.ConfigException;
import org.apache.kafka.common.config.types.Password;
import org.apache.kafka.connect.connector.Task;
import org.apache.kafka.connect.errors.ConnectException;
import org.apache.kafka.connect.sink.SinkConnector;
import org.apache.kafka.connect.sink.SinkRecord;
import org.apache.kafka.connect.sink.SinkTask;

/** Kafka Connect sink: appends records to {@code file}, and fails if its folder is missing. Its errors contain its password. */
public final class FragileSink extends SinkConnector {
    /** Only its type shows that this key is a secret. */
    private static final String PASSWORD = "door.code";

    private Map<String, String> config;

    @Override
    public void start(Map<String, String> config) {
        this.config = config;
    }

    @Override
    public Class<? extends Task> taskClass() {
        return Writer.class;
    }

    @Override
    public List<Map<String, String>> taskConfigs(int maxTasks) {
        return List.of(config);
    }

    @Override
    public void stop() {}

    @Override
    public ConfigDef config() {
        return new ConfigDef()
            .define("file", Type.STRING, Importance.HIGH, "The output.")
            .define("batch.size", Type.INT, 1, Range.atLeast(1), Importance.LOW, "Has no effect.")
            .define(PASSWORD, Type.PASSWORD, "", FragileSink::checkPassword, Importance.HIGH, "Has no spaces.");
    }

    private static void checkPassword(String key, Object value) {
        if (value instanceof Password password && password.value().contains(" ")) {
            throw new ConfigException(key, password.value(), "it has a space");
        }
    }

    @Override
    public String version() {
        return "1";
    }

    /** The only task. */
    public static final class Writer extends SinkTask {
        private Path file;
        private String password;

        @Override
        public void start(Map<String, String> config) {
            file = Path.of(config.get("file"));
            password = config.get(PASSWORD);
        }

        @Override
        public void put(Collection<SinkRecord> records) {
            StringBuilder lines = new StringBuilder();
            records.forEach(record -> lines.append(record.value()).append('\n'));
            try {
                Files.writeString(file, lines, StandardOpenOption.CREATE, StandardOpenOption.APPEND);
            } catch (IOException error) {
                throw new ConnectException("cannot write", new IOException("the door does not open with " + password));
            }
        }

        @Override
        public void stop() {}

        @Override
        public String version() {
            return "1";
        }
    }
}
