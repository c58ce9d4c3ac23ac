package spring;

import java.util.concurrent.BlockingQueue;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.kafka.annotation.KafkaListener;
import org.springframework.kafka.core.KafkaTemplate;

@SpringBootApplication
class Application {
    private final BlockingQueue<String> received = new LinkedBlockingQueue<>();

    @Autowired
    KafkaTemplate<String, String> template;

    @KafkaListener(topics = "orders", groupId = "billing")
    void receive(String order) {
        received.add(order);
    }

    String sendAndReceive(String order) throws InterruptedException {
        template.send("orders", order);
        return received.poll(60, TimeUnit.SECONDS);
    }
}
