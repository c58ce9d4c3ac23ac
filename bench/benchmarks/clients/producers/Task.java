import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.util.Arrays;
import java.util.HashMap;
import java.util.Map;
import java.util.stream.Collectors;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;
import org.apache.kafka.common.serialization.ByteArraySerializer;

/**
 * Runs each line NAME TOPIC SECONDS AMOUNT KEY=VALUE... of its input with new clients, and prints a line of numbers.
 * The method of each task describes its amount and its numbers.
 */
public record Task(String topic, int seconds, int amount, Map<String, Object> settings) {
    static final long SECOND = 1_000_000_000L;

    public static void main(String[] arguments) throws Exception {
        // Other threads would keep the JVM alive, and the benchmark would wait for its output.
        Thread.setDefaultUncaughtExceptionHandler((thread, error) -> {
            error.printStackTrace();
            Runtime.getRuntime().halt(1);
        });

        var input = new BufferedReader(new InputStreamReader(System.in));
        for (String line; (line = input.readLine()) != null; ) {
            String[] words = line.split(" ");
            var task = new Task(words[1], Integer.parseInt(words[2]), Integer.parseInt(words[3]), Map.of());
            for (int index = 4; index < words.length; index++) {
                String[] setting = words[index].split("=", 2);
                task = task.with(setting[0], setting[1]);
            }
            System.out.println(Arrays.stream(task.run(words[0])).mapToObj(Double::toString).collect(Collectors.joining(" ")));
        }
    }

    double[] run(String name) throws Exception {
        return switch (name) {
            case "random" -> Writes.atFullRate(this, Values.random());
            case "json" -> Writes.atFullRate(this, Values.json());
            case "random-keys" -> Writes.withKeysAtFullRate(this);
            case "fill" -> Writes.fill(this);
            case "keyed" -> Writes.keyed(this);
            case "end-to-end" -> Writes.endToEnd(this);
            case "await-partitions" -> Operations.awaitPartitions(this);
            case "read" -> Operations.read(this);
            case "transactions" -> Operations.transactions(this);
            case "commits" -> Operations.commits(this);
            case "topics" -> Operations.topics(this);
            default -> throw new IllegalArgumentException("there is no task " + name);
        };
    }

    Task with(String key, String value) {
        var changed = new HashMap<>(settings);
        changed.put(key, value);
        return new Task(topic, seconds, amount, changed);
    }

    KafkaProducer<byte[], byte[]> producer() {
        return new KafkaProducer<>(settings, new ByteArraySerializer(), new ByteArraySerializer());
    }

    /** A consumer of all partitions. */
    KafkaConsumer<byte[], byte[]> consumer() {
        var consumer = new KafkaConsumer<>(settings, new ByteArrayDeserializer(), new ByteArrayDeserializer());
        consumer.assign(consumer.partitionsFor(topic).stream().map(info -> new TopicPartition(topic, info.partition())).toList());
        return consumer;
    }
}
