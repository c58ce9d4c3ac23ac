import java.util.HashMap;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.locks.LockSupport;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.ByteArraySerializer;

/** The Java producer. `../real_clients.py` describes the arguments and the output. */
public final class FixedRate {
    public static void main(String[] arguments) throws Exception {
        String topic = arguments[1];
        var values = Values.random();
        long rate = Long.parseLong(arguments[2]), count = rate * Long.parseLong(arguments[3]);
        var samples = new ConcurrentLinkedQueue<double[]>();
        var settings = new HashMap<String, Object>();
        settings.put("bootstrap.servers", arguments[0]);
        for (int index = 4; index < arguments.length; index++) {
            String[] setting = arguments[index].split("=", 2);
            settings.put(setting[0], setting[1]);
        }
        try (var producer = new KafkaProducer<>(settings, new ByteArraySerializer(), new ByteArraySerializer())) {
            producer.send(new ProducerRecord<>(topic, values.get())).get();
            System.out.println("ready");
            System.in.read();
            long begin = System.nanoTime();
            double beginUnix = System.currentTimeMillis() / 1e3;
            for (long number = 0; number < count; number++) {
                long planned = begin + number * 1_000_000_000L / rate;
                while (System.nanoTime() < planned) LockSupport.parkNanos(planned - System.nanoTime());
                producer.send(new ProducerRecord<>(topic, values.get()), (metadata, error) -> {
                    if (error != null) error.printStackTrace();
                    else samples.add(new double[] {beginUnix + (planned - begin) / 1e9, (System.nanoTime() - planned) / 1e6});
                });
            }
        }
        for (double[] sample : samples) System.out.println(sample[0] + "," + sample[1]);
        System.exit(samples.size() == count ? 0 : 1);
    }
}
