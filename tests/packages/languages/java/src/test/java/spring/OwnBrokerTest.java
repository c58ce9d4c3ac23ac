package spring;

import static org.junit.jupiter.api.Assertions.assertEquals;

import chronik.testing.Broker;
import org.junit.jupiter.api.Test;
import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.boot.test.context.SpringBootTest;
import org.springframework.test.context.DynamicPropertyRegistry;
import org.springframework.test.context.DynamicPropertySource;

/** A class with its own broker and its own context. */
@SpringBootTest
class OwnBrokerTest {
    static final Broker broker = Broker.builder().topics("orders:5").start();

    @DynamicPropertySource
    static void kafka(DynamicPropertyRegistry properties) {
        properties.add("spring.kafka.bootstrap-servers", broker::bootstrapServers);
    }

    @Test
    void theApplicationUsesIt(@Autowired Application application) throws Exception {
        assertEquals("milk", application.sendAndReceive("milk"));
        assertEquals(5, application.template.partitionsFor("orders").size());
    }
}
