import java.time.Duration;
import java.util.Collections;
import java.util.Map;
import java.util.UUID;
import java.util.concurrent.Callable;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CyclicBarrier;
import java.util.concurrent.Executors;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.LongConsumer;
import java.util.stream.Stream;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;

/** The tasks of concurrent clients. Each returns the number of records or operations, and the seconds that they took. */
final class Operations {
    static final int TRANSACTION_RECORDS = 10;
    static final int TOPIC_CLIENTS = 4;
    static final int TOPICS_PER_REQUEST = 10;

    /** Waits until each partition reports its offsets. */
    static double[] awaitPartitions(Task task) {
        long begin = System.nanoTime();
        try (var consumer = task.consumer()) {
            return new double[] {consumer.endOffsets(consumer.assignment()).size(), (System.nanoTime() - begin) / 1e9};
        }
    }

    /** Each of `amount` consumers reads the whole topic once. */
    static double[] read(Task task) throws Exception {
        long begin = System.nanoTime();
        var end = new AtomicLong();
        long records = sumOfThreads(task.amount(), () -> {
            try (var consumer = task.with("auto.offset.reset", "earliest").consumer()) {
                long total = consumer.endOffsets(consumer.assignment()).values().stream().mapToLong(Long::longValue).sum();
                for (long count = 0; count < total; ) count += consumer.poll(Duration.ofSeconds(1)).count();

                // Closing waits for the last, empty fetch.
                end.set(System.nanoTime());
                return total;
            }
        });
        return new double[] {records, (end.get() - begin) / 1e9};
    }

    /** Each of `amount` producers commits one transaction after another, with records for two partitions. */
    static double[] transactions(Task task) throws Exception {
        var start = new CyclicBarrier(task.amount());
        long count = sumOfThreads(task.amount(), () -> {
            var values = Values.random();
            try (var producer = task.with("transactional.id", UUID.randomUUID().toString()).producer()) {
                producer.initTransactions();
                return repeat(task, start, number -> {
                    producer.beginTransaction();
                    for (int index = 0; index < TRANSACTION_RECORDS; index++) producer.send(new ProducerRecord<>(task.topic(), index % 2, null, values.get()));
                    producer.commitTransaction();
                });
            }
        });
        return new double[] {count, task.seconds()};
    }

    /** Each of `amount` consumers commits one offset after another, for a group of its own. */
    static double[] commits(Task task) throws Exception {
        var start = new CyclicBarrier(task.amount());
        var partition = new TopicPartition(task.topic(), 0);
        long count = sumOfThreads(task.amount(), () -> {
            try (var consumer = task.with("group.id", UUID.randomUUID().toString()).with("enable.auto.commit", "false").consumer()) {
                return repeat(task, start, offset -> consumer.commitSync(Map.of(partition, new OffsetAndMetadata(offset))));
            }
        });
        return new double[] {count, task.seconds()};
    }

    /** Creates `amount` topics with one partition each. */
    static double[] topics(Task task) throws Exception {
        var created = ConcurrentHashMap.<TopicPartition>newKeySet();
        // With the default, the pauses between the attempts of the consumer would be a large part of the time.
        try (var consumer = task.with("retry.backoff.max.ms", "20").with("allow.auto.create.topics", "false").consumer()) {
            long begin = System.nanoTime();
            long count = sumOfThreads(TOPIC_CLIENTS, () -> {
                long share = task.amount() / TOPIC_CLIENTS;
                try (var admin = Admin.create(task.settings())) {
                    for (int number = 0; number < share; number += TOPICS_PER_REQUEST) {
                        var topics = Stream.generate(() -> new NewTopic(UUID.randomUUID().toString(), 1, (short) 1)).limit(TOPICS_PER_REQUEST).toList();
                        admin.createTopics(topics).all().get();
                        topics.forEach(topic -> created.add(new TopicPartition(topic.name(), 0)));
                    }
                }
                return share;
            });

            // Kafka responds before the partitions exist.
            consumer.endOffsets(created);
            return new double[] {count, (System.nanoTime() - begin) / 1e9};
        }
    }

    static long repeat(Task task, CyclicBarrier start, LongConsumer operation) throws Exception {
        // The first operation also finds the coordinator.
        operation.accept(0);
        start.await();

        long count = 0;
        for (long end = System.nanoTime() + task.seconds() * Task.SECOND; System.nanoTime() < end; ) operation.accept(++count);
        return count;
    }

    static long sumOfThreads(int threads, Callable<Long> client) throws Exception {
        var pool = Executors.newFixedThreadPool(threads);
        long sum = 0;
        for (var result : pool.invokeAll(Collections.nCopies(threads, client))) sum += result.get();
        pool.shutdown();
        return sum;
    }
}
