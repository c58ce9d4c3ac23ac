package addresses;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import chronik.testing.Chronik;
import org.junit.jupiter.api.Test;
import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.boot.kafka.autoconfigure.KafkaProperties;
import org.springframework.boot.test.context.SpringBootTest;
import org.springframework.test.context.ActiveProfiles;

/** This class needs its own JVM, because its options differ from those of the others. */
@SpringBootTest(classes = Client.class)
@ActiveProfiles("real")
@Chronik(topics = "orders", nodes = 2, config = "schema.registry.listener=")
class NoRegistry {
    @Test
    void theRealRegistryIsNotUsed(@Autowired Client client, @Autowired KafkaProperties kafka) throws Exception {
        client.assertRoundTrip();

        assertEquals("", kafka.getProperties().get("schema.registry.url"));
        assertTrue(kafka.getProducer().getProperties().get("schema.registry.url").contains("registry-is-disabled"));
    }
}
