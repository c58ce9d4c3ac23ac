package chronik.transactions;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.stream.IntStream;
import org.apache.kafka.common.config.ConfigDef;
import org.apache.kafka.connect.connector.Task;
import org.apache.kafka.connect.data.Schema;
import org.apache.kafka.connect.errors.ConnectException;
import org.apache.kafka.connect.source.ExactlyOnceSupport;
import org.apache.kafka.connect.source.SourceConnector;
import org.apache.kafka.connect.source.SourceRecord;
import org.apache.kafka.connect.source.SourceTask;

/** Kafka Connect source: writes the lines of {@code file} to {@code topic}. See test_connect.py. */
public final class LineSource extends SourceConnector {
    private Map<String, String> config;

    @Override
    public void start(Map<String, String> config) {
        this.config = config;
    }

    @Override
    public Class<? extends Task> taskClass() {
        return Reader.class;
    }

    @Override
    public List<Map<String, String>> taskConfigs(int maxTasks) {
        return List.of(config);
    }

    @Override
    public ExactlyOnceSupport exactlyOnceSupport(Map<String, String> config) {
        return ExactlyOnceSupport.SUPPORTED;
    }

    @Override
    public void stop() {}

    @Override
    public ConfigDef config() {
        return new ConfigDef();
    }

    @Override
    public String version() {
        return "1";
    }

    /** The only task. Connect commits the number of the next line in the transaction of the records. */
    public static final class Reader extends SourceTask {
        private static final int LINES_PER_TRANSACTION = 10;
        private static final Map<String, ?> PARTITION = Map.of("file", "input");

        private Path file;
        private String topic;
        private int next;

        @Override
        public void start(Map<String, String> config) {
            file = Path.of(config.get("file"));
            topic = config.get("topic");
            Map<String, Object> committed = context.offsetStorageReader().offset(PARTITION);
            next = committed == null ? 0 : ((Number) committed.get("next")).intValue();
        }

        @Override
        public List<SourceRecord> poll() throws InterruptedException {
            List<String> lines = lines();
            int end = Math.min(lines.size(), next + LINES_PER_TRANSACTION);
            if (next >= end) {
                Thread.sleep(100);
                return null;
            }
            List<SourceRecord> records = IntStream.range(next, end).mapToObj(line -> new SourceRecord(
                PARTITION, Map.of("next", line + 1), topic, 0, Schema.STRING_SCHEMA, lines.get(line))).toList();
            next = end;
            return records;
        }

        private List<String> lines() {
            try {
                return Files.readAllLines(file);
            } catch (IOException error) {
                throw new ConnectException(error);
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
