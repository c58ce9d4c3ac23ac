package addresses;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.mockito.Mockito.verifyNoInteractions;

import chronik.testing.Broker;
import chronik.testing.Chronik;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.beans.factory.annotation.Value;
import org.springframework.boot.kafka.autoconfigure.KafkaProperties;
import org.springframework.boot.test.context.SpringBootTest;
import org.springframework.context.annotation.Bean;
import org.springframework.kafka.core.KafkaAdmin;
import org.springframework.kafka.core.KafkaTemplate;
import org.springframework.test.context.ActiveProfiles;
import org.springframework.test.context.DynamicPropertyRegistry;
import org.springframework.test.context.DynamicPropertySource;
import org.springframework.test.context.TestPropertySource;
import org.springframework.test.context.bean.override.mockito.MockitoBean;

/** Tests that must pass without a request to the real cluster. The name keeps Maven from running them. */
class Replaced {
    private static final String REGISTRY = "schema.registry.url";

    @SpringBootTest(classes = Client.class)
    @ActiveProfiles("real")
    @Chronik(topics = "orders")
    static class Profile {
        @Test
        void clientsUseTheBroker(@Autowired Client client) throws Exception {
            client.assertRoundTrip();
        }

        @Test
        void allAddressesAreReplaced(Broker broker, @Autowired KafkaProperties kafka) {
            String servers = broker.bootstrapServers();
            Map<String, String> streams = kafka.getStreams().getProperties();

            assertEquals(List.of(servers), kafka.getConsumer().getBootstrapServers());
            assertEquals(List.of(servers), kafka.getStreams().getBootstrapServers());
            assertEquals(servers, kafka.getProperties().get("bootstrap.servers"));
            assertEquals(servers, kafka.getAdmin().getProperties().get("bootstrap.servers"));
            assertEquals(servers, streams.get("main.consumer.bootstrap.servers"));
            assertEquals(servers, streams.get("producer.bootstrap.servers"));
            assertEquals(broker.schemaRegistryUrl(), kafka.getProducer().getProperties().get(REGISTRY));
        }

        @Test
        void aPropertyOfTheApplicationIsReplaced(
                Broker broker,
                @Value("${audit.bootstrap-servers}") String servers,
                @Value("${kafka.bootstrapAddress}") String address) {
            assertEquals(broker.bootstrapServers(), address);
            assertEquals(broker.bootstrapServers(), servers);
        }

        @Test
        void aMockRegistryStays(@Autowired KafkaProperties kafka) {
            assertEquals("mock://orders", kafka.getConsumer().getProperties().get(REGISTRY));
        }
    }

    @SpringBootTest(classes = Client.class)
    @Chronik(topics = "orders")
    static class Variables {
        @Test
        void clientsUseTheBroker(Broker broker, @Autowired Client client, @Autowired KafkaProperties kafka)
                throws Exception {
            client.assertRoundTrip();
            assertEquals(broker.schemaRegistryUrl(), kafka.getStreams().getProperties().get(REGISTRY));
        }
    }

    @SpringBootTest(classes = Client.class, properties = "spring.kafka.bootstrap-servers=${REAL_CLUSTER}")
    @TestPropertySource(properties = "spring.kafka.producer.bootstrap-servers=${REAL_CLUSTER}")
    @Chronik(topics = "orders")
    static class TestProperties {
        @Test
        void clientsUseTheBroker(@Autowired Client client) throws Exception {
            client.assertRoundTrip();
        }
    }

    @SpringBootTest(classes = Client.class)
    @ActiveProfiles("real")
    static class OwnBroker {
        static final Broker broker = Broker.builder().topics("orders:5").config("schema.registry.listener", "").start();

        @DynamicPropertySource
        static void kafka(DynamicPropertyRegistry properties) {
            properties.add("spring.kafka.bootstrap-servers", broker::bootstrapServers);
        }

        @Test
        void clientsUseTheBroker(@Autowired Client client) throws Exception {
            client.assertRoundTrip();
            assertEquals(5, client.template.partitionsFor("orders").size());
        }
    }

    @SpringBootTest(classes = {Client.class, Deliberate.SecondAdmin.class})
    @TestPropertySource(properties = "spring.kafka.streams.bootstrap-servers=127.0.0.1:${proxy.port}")
    @Chronik(topics = "orders")
    static class Deliberate {
        @MockitoBean
        KafkaTemplate<String, String> template;

        static class SecondAdmin {
            @Bean
            KafkaAdmin admin() {
                return new KafkaAdmin(Map.of("bootstrap.servers", OwnBroker.broker.bootstrapServers()));
            }
        }

        @DynamicPropertySource
        static void kafka(DynamicPropertyRegistry properties) {
            properties.add("spring.kafka.producer.bootstrap-servers", () -> "127.0.0.1:2");
            properties.add("proxy.port", () -> 3);
        }

        @Test
        void theAddressesOfTheTestStay(@Autowired KafkaProperties kafka) {
            assertEquals(List.of("127.0.0.1:2"), kafka.getProducer().getBootstrapServers());
            assertEquals(List.of("127.0.0.1:3"), kafka.getStreams().getBootstrapServers());
        }

        @Test
        void theCheckDoesNotCallAMock() {
            verifyNoInteractions(template);
        }
    }

    @SpringBootTest(classes = Client.class, properties = "spring.kafka.producer.bootstrap-servers=127.0.0.1:2")
    static class WithoutAnnotation {
        @Test
        void theAddressOfTheTestStays(@Autowired KafkaProperties kafka) {
            assertEquals(List.of("127.0.0.1:2"), kafka.getProducer().getBootstrapServers());
        }
    }
}
