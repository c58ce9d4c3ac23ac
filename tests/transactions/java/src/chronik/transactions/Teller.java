package chronik.transactions;

import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.concurrent.Future;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.ConsumerRecords;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.consumer.RangeAssignor;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.clients.producer.RecordMetadata;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.errors.InvalidProducerEpochException;
import org.apache.kafka.common.errors.ProducerFencedException;
import org.apache.kafka.common.errors.TimeoutException;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** Teller on Kafka's own client: executes the orders of {@code orders} in transactions. See test_bank.py. */
public final class Teller {
    private static final int PARTITIONS = 4;
    private static final double ABORTED = 0.1;
    /** The exit code of a teller that another one with its transactional ID has replaced. */
    private static final int FENCED = 3;

    private final KafkaProducer<String, String> producer;
    private final KafkaConsumer<String, String> consumer;
    private final Random random = new Random();

    private Teller(String bootstrap, String transactionalId, String protocol) {
        producer = new KafkaProducer<>(Map.of(
            "bootstrap.servers", bootstrap, "transactional.id", transactionalId, "transaction.timeout.ms", 20_000,
            "reconnect.backoff.max.ms", 200, "max.block.ms", 20_000), new StringSerializer(), new StringSerializer());
        // A dynamic member: after its end the group rebalances.
        Map<String, Object> settings = new HashMap<>(Map.of(
            "bootstrap.servers", bootstrap, "group.id", "tellers", "isolation.level", "read_committed", "auto.offset.reset", "earliest",
            "enable.auto.commit", false, "max.poll.records", 20, "group.protocol", protocol));
        if (protocol.equals("classic")) {
            settings.putAll(Map.of(
                "session.timeout.ms", 3000, "heartbeat.interval.ms", 500, "partition.assignment.strategy", RangeAssignor.class.getName()));
        }
        consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer());
    }

    public static void main(String[] arguments) {
        try {
            new Teller(arguments[0], arguments[1], arguments[2]).run();
        } catch (ProducerFencedException | InvalidProducerEpochException fenced) {
            System.err.println(fenced);
            Runtime.getRuntime().halt(FENCED);
        } catch (RuntimeException error) {
            error.printStackTrace();
            Runtime.getRuntime().halt(1);
        }
    }

    private void run() {
        untilDone(producer::initTransactions);
        consumer.subscribe(List.of("orders"));
        while (true) {
            ConsumerRecords<String, String> orders = consumer.poll(Duration.ofMillis(100));
            if (!orders.isEmpty()) {
                execute(orders);
            }
        }
    }

    private void execute(ConsumerRecords<String, String> orders) {
        Map<Future<RecordMetadata>, String> legs = new HashMap<>();
        boolean committed = false;
        try {
            committed = transfer(orders, legs);
        } catch (ProducerFencedException | InvalidProducerEpochException fenced) {
            throw fenced;
        } catch (KafkaException error) {
            untilDone(producer::abortTransaction);
        }
        System.out.println((committed ? "commit " : "abort ") + String.join(" ", describe(legs)));
        if (!committed) {
            rewind();
        }
    }

    /** Writes two legs for each order, and commits them together with the offsets of the orders. */
    private boolean transfer(ConsumerRecords<String, String> orders, Map<Future<RecordMetadata>, String> legs) {
        producer.beginTransaction();
        for (ConsumerRecord<String, String> record : orders) {
            String[] order = record.value().split(",");
            long amount = Long.parseLong(order[3]);
            legs.put(send(order[0], order[1], -amount), order[0]);
            legs.put(send(order[0], order[2], amount), order[0]);
        }
        Map<TopicPartition, OffsetAndMetadata> positions = new HashMap<>();
        for (TopicPartition partition : orders.partitions()) {
            positions.put(partition, new OffsetAndMetadata(consumer.position(partition)));
        }
        producer.sendOffsetsToTransaction(positions, consumer.groupMetadata());
        boolean commit = random.nextDouble() >= ABORTED;
        untilDone(commit ? producer::commitTransaction : producer::abortTransaction);
        return commit;
    }

    private Future<RecordMetadata> send(String order, String account, long change) {
        int partition = Integer.parseInt(account) % PARTITIONS;
        return producer.send(new ProducerRecord<>("accounts", partition, account, order + "," + change));
    }

    /** The legs that were written, as order:partition@offset. */
    private static List<String> describe(Map<Future<RecordMetadata>, String> legs) {
        List<String> written = new ArrayList<>();
        legs.forEach((leg, order) -> {
            try {
                RecordMetadata at = leg.get();
                written.add(order + ":" + at.partition() + "@" + at.offset());
            } catch (Exception notWritten) {
                // The transaction was aborted.
            }
        });
        return written;
    }

    /** Continues at the committed offsets. */
    private void rewind() {
        consumer.committed(consumer.assignment()).forEach((partition, committed) ->
            consumer.seek(partition, committed == null ? 0 : committed.offset()));
    }

    /** Repeats a call that timed out. */
    private static void untilDone(Runnable call) {
        while (true) {
            try {
                call.run();
                return;
            } catch (TimeoutException again) {
                // The broker is restarting.
            }
        }
    }
}
