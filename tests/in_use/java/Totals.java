import java.util.Properties;
import org.apache.kafka.common.serialization.Serde;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.CloseOptions;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.Topology;
import org.apache.kafka.streams.errors.MissingSourceTopicException;
import org.apache.kafka.streams.errors.StreamsUncaughtExceptionHandler.StreamThreadExceptionResponse;
import org.apache.kafka.streams.kstream.Consumed;
import org.apache.kafka.streams.kstream.Grouped;
import org.apache.kafka.streams.kstream.Produced;

/** Kafka Streams adds up the numbers with the same last digit, so a lost or repeated record changes a total. */
final class Totals {
    private Totals() {}

    static void process(Run run) throws InterruptedException {
        Properties properties = run.clientProperties();
        properties.put("application.id", run.setting("group"));
        properties.put("state.dir", run.setting("state"));

        KafkaStreams streams = new KafkaStreams(topology(run), properties);
        streams.setUncaughtExceptionHandler(error -> {
            // The application starts before its topic exists.
            if (error instanceof MissingSourceTopicException) {
                return StreamThreadExceptionResponse.REPLACE_THREAD;
            }
            run.reportFailure(error);
            return StreamThreadExceptionResponse.SHUTDOWN_CLIENT;
        });
        streams.start();
        run.report("started");

        while (!run.mustStop()) {
            Thread.sleep(100);
        }
        // By default the member would stay in its group for 45 s, and a promotion would wait for it.
        streams.close(CloseOptions.groupMembershipOperation(CloseOptions.GroupMembershipOperation.LEAVE_GROUP));
    }

    private static Topology topology(Run run) {
        Events events = new Events(run);
        Serde<Long> values = Serdes.serdeFrom(events, events);

        StreamsBuilder builder = new StreamsBuilder();
        builder.stream(run.setting("topic"), Consumed.with(Serdes.String(), values))
            .groupBy((key, number) -> "digit" + number % 10, Grouped.with("digits", Serdes.String(), Serdes.Long()))
            .reduce(Long::sum)
            .toStream()
            .to("totals", Produced.with(Serdes.String(), values));
        return builder.build();
    }
}
