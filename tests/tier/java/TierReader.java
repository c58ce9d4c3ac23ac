import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.zip.CRC32;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.OffsetSpec;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;

/**
 * Answers each line of standard input with one line that begins with "=".
 *
 * <p>{@code read TOPIC PARTITION LAST_OFFSET RACK ISOLATION}: offset, timestamp and CRC of each record from the beginning.
 * {@code offset TOPIC PARTITION TIMESTAMP}: the result of ListOffsets, also for its negative timestamps.
 */
public final class TierReader {
    private static final Duration TIMEOUT = Duration.ofSeconds(90);

    public static void main(String[] arguments) throws Exception {
        var input = new BufferedReader(new InputStreamReader(System.in));
        try (var admin = Admin.create(Map.<String, Object>of("bootstrap.servers", arguments[0]))) {
            for (String line; (line = input.readLine()) != null; ) {
                var words = line.split(" ");
                var partition = new TopicPartition(words[1], Integer.parseInt(words[2]));
                long number = Long.parseLong(words[3]);
                System.out.println("= " + (words[0].equals("read")
                    ? read(arguments[0], partition, number, words[4], words[5])
                    : admin.listOffsets(Map.of(partition, spec(number))).partitionResult(partition).get().offset()));
            }
        }
    }

    private static OffsetSpec spec(long timestamp) {
        return timestamp >= 0 ? OffsetSpec.forTimestamp(timestamp) : List.of(
            OffsetSpec.latest(), OffsetSpec.earliest(), OffsetSpec.maxTimestamp(), OffsetSpec.earliestLocal(), OffsetSpec.latestTiered(),
            OffsetSpec.earliestPendingUpload()).get((int) -timestamp - 1);
    }

    private static String read(String bootstrap, TopicPartition partition, long last, String rack, String isolation) {
        Map<String, Object> settings = Map.of(
            "bootstrap.servers", bootstrap, "client.rack", rack, "isolation.level", isolation, "auto.offset.reset", "none",
            "fetch.max.wait.ms", 50, "enable.metrics.push", false);
        var found = new StringBuilder();
        long deadline = System.nanoTime() + TIMEOUT.toNanos();
        try (var consumer = new KafkaConsumer<>(settings, new ByteArrayDeserializer(), new ByteArrayDeserializer())) {
            consumer.assign(List.of(partition));
            consumer.seekToBeginning(List.of(partition));
            while (consumer.position(partition) <= last && System.nanoTime() < deadline) {
                for (var record : consumer.poll(Duration.ofMillis(100))) {
                    var crc = new CRC32();
                    crc.update(record.key());
                    crc.update(record.value());
                    found.append(record.offset() + ":" + record.timestamp() + ":" + crc.getValue() + " ");
                }
            }
        }
        return found.toString();
    }
}
