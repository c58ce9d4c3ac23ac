import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.ArrayList;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.locks.LockSupport;
import java.util.function.Supplier;
import java.util.stream.DoubleStream;
import org.apache.kafka.clients.producer.Callback;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.clients.producer.RecordMetadata;

/** The tasks of producers. */
final class Writes {
    static final class Acknowledgements implements Callback {
        final AtomicLong count = new AtomicLong();
        volatile Exception failure;

        @Override
        public void onCompletion(RecordMetadata metadata, Exception error) {
            if (error == null) count.incrementAndGet();
            else failure = error;
        }

        long checkedCount() throws Exception {
            if (failure != null) throw failure;
            return count.get();
        }
    }

    /** Plans `amount` records per second. A latency counts from the planned time, so a pause counts for all records that it delays. */
    record Schedule(long begin, int rate, double[] latenciesMs) {
        Schedule(Task task) {
            this(System.nanoTime(), task.amount(), new double[task.amount() * task.seconds()]);
        }

        long planned(int number) {
            return begin + number * Task.SECOND / rate;
        }

        void await(int number) {
            while (System.nanoTime() < planned(number)) LockSupport.parkNanos(planned(number) - System.nanoTime());
        }

        void complete(int number) {
            latenciesMs[number] = (System.nanoTime() - planned(number)) / 1e6;
        }
    }

    /** Returns the number of acknowledged records, and then their rate in each second. */
    static double[] atFullRate(Task task, Supplier<byte[]> values) throws Exception {
        var producer = connected(task);
        var acknowledged = new Acknowledgements();
        long begin = System.nanoTime();
        // `send` blocks while the buffer is full, so its thread cannot count at the right times.
        var sender = CompletableFuture.runAsync(() -> {
            while (System.nanoTime() < begin + task.seconds() * Task.SECOND) producer.send(new ProducerRecord<>(task.topic(), values.get()), acknowledged);
        });

        var rates = countEachSecond(task, begin, acknowledged);
        sender.get();
        // A slow broker would need many seconds for the rest of the buffer.
        producer.close(Duration.ZERO);
        return DoubleStream.concat(DoubleStream.of(acknowledged.count.get()), rates).toArray();
    }

    /** Runs `amount` producers with random keys. Returns the Unix time of their start, and then the numbers of `atFullRate`. */
    static double[] withKeysAtFullRate(Task task) throws Exception {
        var producers = new ArrayList<KafkaProducer<byte[], byte[]>>();
        while (producers.size() < task.amount()) producers.add(connected(task));

        var acknowledged = new Acknowledgements();
        double unixTime = System.currentTimeMillis() / 1e3;
        long begin = System.nanoTime();
        var senders = producers.stream().map(producer -> new Thread(() -> {
            var values = Values.random();
            var key = ByteBuffer.allocate(Long.BYTES);
            while (System.nanoTime() < begin + task.seconds() * Task.SECOND) {
                key.putLong(0, ThreadLocalRandom.current().nextLong());
                producer.send(new ProducerRecord<>(task.topic(), key.array(), values.get()), acknowledged);
            }
            // Records in flight would otherwise be written, but not counted.
            producer.close();
        })).toList();
        senders.forEach(Thread::start);

        var rates = countEachSecond(task, begin, acknowledged);
        for (var sender : senders) sender.join();
        return DoubleStream.concat(DoubleStream.of(unixTime, acknowledged.checkedCount()), rates).toArray();
    }

    /** Waits for the time of the task, and returns the acknowledged records of each second. */
    static DoubleStream countEachSecond(Task task, long begin, Acknowledgements acknowledged) throws Exception {
        var rates = DoubleStream.builder();
        long before = 0;
        for (int second = 1; second <= task.seconds(); second++) {
            Thread.sleep(Math.max(0, (begin + second * Task.SECOND - System.nanoTime()) / 1_000_000));
            long count = acknowledged.checkedCount();
            rates.add(count - before);
            before = count;
        }
        return rates.build();
    }

    /** Writes `amount` records, and returns their number. */
    static double[] fill(Task task) throws Exception {
        var values = Values.random();
        var acknowledged = new Acknowledgements();
        try (var producer = task.producer()) {
            for (int number = 0; number < task.amount(); number++) producer.send(new ProducerRecord<>(task.topic(), values.get()), acknowledged);
        }
        return new double[] {acknowledged.checkedCount()};
    }

    /** Writes records with random keys on a schedule. Returns the milliseconds until each acknowledgement. */
    static double[] keyed(Task task) throws Exception {
        var values = Values.random();
        var acknowledged = new Acknowledgements();
        try (var producer = connected(task)) {
            var schedule = new Schedule(task);
            for (int next = 0; next < schedule.latenciesMs.length; next++) {
                int number = next;
                var record = new ProducerRecord<>(task.topic(), UUID.randomUUID().toString().getBytes(), values.get());
                schedule.await(number);
                producer.send(record, (metadata, error) -> {
                    schedule.complete(number);
                    acknowledged.onCompletion(metadata, error);
                });
            }

            producer.flush();
            acknowledged.checkedCount();
            return schedule.latenciesMs;
        }
    }

    /** Writes records to one partition on a schedule. Returns the milliseconds until a consumer has each of them. */
    static double[] endToEnd(Task task) throws Exception {
        var values = Values.random();
        var acknowledged = new Acknowledgements();
        try (var producer = connected(task); var consumer = task.consumer()) {
            // The consumer must find the end of the partition before the first record arrives.
            consumer.assignment().forEach(consumer::position);

            var schedule = new Schedule(task);
            new Thread(() -> {
                for (int number = 0; number < schedule.latenciesMs.length; number++) {
                    schedule.await(number);
                    producer.send(new ProducerRecord<>(task.topic(), values.get()), acknowledged);
                }
            }).start();

            for (int number = 0; number < schedule.latenciesMs.length; ) {
                for (var record : consumer.poll(Duration.ofSeconds(1))) schedule.complete(number++);
                acknowledged.checkedCount();
            }
            return schedule.latenciesMs;
        }
    }

    /** A producer that has written its first record. */
    static KafkaProducer<byte[], byte[]> connected(Task task) throws Exception {
        var producer = task.producer();
        producer.send(new ProducerRecord<>(task.topic(), Values.random().get())).get();
        return producer;
    }
}
