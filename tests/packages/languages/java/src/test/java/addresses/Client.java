package addresses;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.util.concurrent.BlockingQueue;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.boot.autoconfigure.EnableAutoConfiguration;
import org.springframework.kafka.annotation.KafkaListener;
import org.springframework.kafka.core.KafkaTemplate;

/** An application without a component scan, so that each test selects its further beans. */
@EnableAutoConfiguration
class Client {
    static final String REAL_CLUSTER = System.getenv("REAL_CLUSTER");

    private final BlockingQueue<String> received = new LinkedBlockingQueue<>();

    @Autowired
    KafkaTemplate<String, String> template;

    @KafkaListener(topics = "orders", groupId = "${random.uuid}")
    void receive(String order) {
        received.add(order);
    }

    void assertRoundTrip() throws Exception {
        String order = toString();
        template.send("orders", order).get();

        // The topic also has the orders of earlier tests.
        String last;
        do {
            last = received.poll(20, TimeUnit.SECONDS);
        } while (last != null && !last.equals(order));
        assertEquals(order, last);
    }
}
