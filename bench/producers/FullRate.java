import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.time.Duration;
import java.util.Map;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.atomic.AtomicReference;
import org.apache.kafka.clients.producer.Callback;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.ByteArraySerializer;

/**
 * For each line BOOTSTRAP TOPIC SECONDS of its input, a new producer with the default settings writes as many records as possible.
 * Prints the acknowledged records per second after the first second, and the number of all of them.
 */
public class FullRate {
    static final byte[] VALUE = new byte[1000];

    public static void main(String[] arguments) throws Exception {
        var input = new BufferedReader(new InputStreamReader(System.in));
        for (String line; (line = input.readLine()) != null; ) {
            String[] words = line.split(" ");
            run(words[0], words[1], Integer.parseInt(words[2]));
        }
    }

    static void run(String bootstrap, String topic, int seconds) throws Exception {
        var serializer = new ByteArraySerializer();
        var producer = new KafkaProducer<>(Map.<String, Object>of("bootstrap.servers", bootstrap), serializer, serializer);
        var acknowledged = new AtomicLong();
        var failure = new AtomicReference<Exception>();
        Callback count = (metadata, error) -> {
            if (error == null) acknowledged.incrementAndGet();
            else failure.compareAndSet(null, error);
        };
        try {
            var record = new ProducerRecord<byte[], byte[]>(topic, VALUE);
            producer.send(record).get();
            send(producer, record, count, 1);
            long before = acknowledged.get(), begin = System.nanoTime();
            send(producer, record, count, seconds);
            double rate = (acknowledged.get() - before) * 1e9 / (System.nanoTime() - begin);
            if (failure.get() != null) throw failure.get();
            System.out.println(rate + " " + acknowledged.get());
        } finally {
            // A slow broker would need many seconds for the rest of the buffer.
            producer.close(Duration.ZERO);
        }
    }

    static void send(KafkaProducer<byte[], byte[]> producer, ProducerRecord<byte[], byte[]> record, Callback count, int seconds) {
        for (long end = System.nanoTime() + seconds * 1_000_000_000L; System.nanoTime() < end; ) producer.send(record, count);
    }
}
