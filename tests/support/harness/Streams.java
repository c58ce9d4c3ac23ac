import java.time.Duration;
import java.util.Arrays;
import java.util.Properties;
import org.apache.kafka.common.errors.UnreleasedInstanceIdException;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.StreamsConfig;
import org.apache.kafka.streams.kstream.JoinWindows;
import org.apache.kafka.streams.kstream.KStream;

/**
 * Kafka Streams application with exactly_once_v2: a word count and a windowed join, both with repartition topics and changelogs. See
 * streams_application.py.
 *
 * <p>Arguments: bootstrap servers, name of the instance, state directory, number of replicas, application ID, group protocol.
 */
public final class Streams {
    private static final Duration WINDOW = Duration.ofHours(1);
    /** The exit code if the session of the previous run has not expired yet. */
    private static final int TOO_EARLY = 3;

    private Streams() {}

    public static void main(String[] arguments) {
        Properties config = new Properties();
        config.put(StreamsConfig.BOOTSTRAP_SERVERS_CONFIG, arguments[0]);
        config.put(StreamsConfig.APPLICATION_ID_CONFIG, arguments[4]);
        config.put(StreamsConfig.GROUP_PROTOCOL_CONFIG, arguments[5]);
        config.put(StreamsConfig.APPLICATION_SERVER_CONFIG, arguments[1] + ".invalid:1");
        config.put(StreamsConfig.STATE_DIR_CONFIG, arguments[2]);
        config.put(StreamsConfig.REPLICATION_FACTOR_CONFIG, arguments[3]);
        config.put(StreamsConfig.PROCESSING_GUARANTEE_CONFIG, StreamsConfig.EXACTLY_ONCE_V2);
        config.put(StreamsConfig.DEFAULT_KEY_SERDE_CLASS_CONFIG, Serdes.StringSerde.class);
        config.put(StreamsConfig.DEFAULT_VALUE_SERDE_CLASS_CONFIG, Serdes.StringSerde.class);
        // Every update of a count is written, so that a repeated or missing one is visible.
        config.put(StreamsConfig.STATESTORE_CACHE_MAX_BYTES_CONFIG, 0);
        boolean isClassic = arguments[5].equals("classic");
        if (isClassic) {
            config.put(StreamsConfig.consumerPrefix("session.timeout.ms"), 6000);
        }
        // A restarted static member takes its place in the group at once: in a streams group only after a clean stop.
        if (isClassic || arguments[1].equals("b")) {
            config.put(StreamsConfig.consumerPrefix("group.instance.id"), arguments[1]);
        }
        config.put(StreamsConfig.consumerPrefix("auto.offset.reset"), "earliest");
        config.put(StreamsConfig.producerPrefix("transaction.timeout.ms"), 20_000);

        KafkaStreams streams = new KafkaStreams(topology(arguments[4] + ".").build(), config);
        streams.setUncaughtExceptionHandler(error -> {
            error.printStackTrace();
            Throwable cause = error;
            while (cause.getCause() != null) {
                cause = cause.getCause();
            }
            Runtime.getRuntime().halt(cause instanceof UnreleasedInstanceIdException ? TOO_EARLY : 1);
            return null;
        });
        Runtime.getRuntime().addShutdownHook(new Thread(streams::close));
        streams.start();
    }

    private static StreamsBuilder topology(String prefix) {
        StreamsBuilder builder = new StreamsBuilder();
        builder.<String, String>stream(prefix + "lines")
            .flatMapValues(line -> Arrays.asList(line.split(" ")))
            .groupBy((key, word) -> word)
            .count()
            .toStream()
            .mapValues(count -> Long.toString(count))
            .to(prefix + "counts");
        // The key is the first word of the value, so both sides are repartitioned.
        KStream<String, String> left = builder.<String, String>stream(prefix + "left").selectKey((key, value) -> value.split(" ")[0]);
        KStream<String, String> right = builder.<String, String>stream(prefix + "right").selectKey((key, value) -> value.split(" ")[0]);
        left.join(right, (a, b) -> a + "+" + b, JoinWindows.ofTimeDifferenceAndGrace(WINDOW, WINDOW)).to(prefix + "joined");
        return builder;
    }
}
