import java.time.Duration;
import java.util.List;
import java.util.Properties;
import java.util.concurrent.locks.LockSupport;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** A keyed producer, a member of a consumer group, and a worker of a queue. */
final class Clients {
    private static final int KEYS = 20;
    private static final Duration POLL = Duration.ofMillis(200);

    private Clients() {}

    static void produce(Run run) {
        Events events = new Events(run);
        long pauseNanos = Duration.ofSeconds(1).toNanos() / Long.parseLong(run.setting("records_per_s"));

        try (var producer = new KafkaProducer<>(run.clientProperties(), new StringSerializer(), events)) {
            run.report("started");
            // The rate counts from the time at which the schema exists.
            events.schemaId(run.setting("topic"));

            long due = System.nanoTime();
            for (long number = Long.parseLong(run.setting("first_number")); !run.mustStop(); number++) {
                send(run, producer, number);
                due += pauseNanos;
                LockSupport.parkNanos(due - System.nanoTime());
            }
        }
    }

    static void consume(Run run) {
        try (var consumer = new KafkaConsumer<>(memberProperties(run), new StringDeserializer(), new Events(run))) {
            consumer.subscribe(List.of(run.setting("topic")));
            run.report("started");

            while (!run.mustStop()) {
                consumer.poll(POLL).forEach(record -> run.reportRecord(record.key(), record.value()));
            }
        }
    }

    static void work(Run run) {
        try (var consumer = new KafkaShareConsumer<>(memberProperties(run), new StringDeserializer(), new Events(run))) {
            consumer.subscribe(List.of(run.setting("topic")));
            run.report("started");

            while (!run.mustStop()) {
                consumer.poll(POLL).forEach(record -> run.reportRecord(record.key(), record.value()));
            }
        }
    }

    private static void send(Run run, KafkaProducer<String, Long> producer, long number) {
        String key = "key" + number % KEYS;
        producer.send(new ProducerRecord<>(run.setting("topic"), key, number), (metadata, error) -> {
            if (error == null) {
                run.reportRecord(key, number);
            } else {
                run.reportFailure(error);
            }
        });
    }

    private static Properties memberProperties(Run run) {
        Properties properties = run.clientProperties();
        properties.put("group.id", run.setting("group"));
        return properties;
    }
}
