package spring;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertSame;

import chronik.testing.Broker;
import chronik.testing.Chronik;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.boot.kafka.autoconfigure.KafkaProperties;
import org.springframework.boot.test.context.SpringBootTest;

@SpringBootTest
@Chronik(topics = "orders")
class OrdersTest {
    @Autowired
    Application application;

    @Test
    void theCachedListenerReceivesAnOrder() throws Exception {
        assertSame(FirstTest.cached, application);
        assertEquals("tea", application.sendAndReceive("tea"));
    }

    @Test
    void springHasTheAddresses(Broker broker, @Autowired KafkaProperties properties) {
        assertEquals(List.of(broker.bootstrapServers()), properties.getBootstrapServers());
        assertEquals(broker.schemaRegistryUrl(), properties.getProperties().get("schema.registry.url"));
    }
}
