import java.util.Map;
import org.apache.kafka.clients.producer.ProducerRecord;

/** An import with the defaults of the Java producer. `../applications.py` describes the arguments and the output. */
public final class Import {
    static final int REPORT_EVERY = 100;

    public static void main(String[] arguments) throws Exception {
        var task = new Task(arguments[1], 0, Integer.parseInt(arguments[2]), Map.of("bootstrap.servers", arguments[0]));
        var values = Values.random();
        var acknowledged = new Writes.Acknowledgements();
        try (var producer = Writes.connected(task)) {
            System.out.println("ready");
            for (int number = 0; number < task.amount(); number++) {
                producer.send(new ProducerRecord<>(task.topic(), values.get()), (metadata, error) -> {
                    acknowledged.onCompletion(metadata, error);
                    if (acknowledged.count.get() % REPORT_EVERY == 0) System.out.println(acknowledged.count);
                });
            }
        }
        System.out.println(acknowledged.checkedCount());
    }
}
