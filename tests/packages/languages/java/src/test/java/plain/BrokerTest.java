package plain;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNotSame;
import static org.junit.jupiter.api.Assertions.assertSame;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import chronik.testing.Broker;
import chronik.testing.Chronik;
import chronik.testing.StartException;
import java.net.URI;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Nested;
import org.junit.jupiter.api.RepeatedTest;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** The class `Broker` and the extension, without Spring. */
@Chronik(topics = "orders")
class BrokerTest {
    static final List<Broker> used = new ArrayList<>();

    @AfterAll
    static void allBrokersHaveEnded() {
        used.forEach(broker -> assertEquals("", broker.log()));
    }

    static int partitions(Broker broker, String topic) throws Exception {
        try (Admin admin = Admin.create(Map.of("bootstrap.servers", broker.bootstrapServers()))) {
            return admin.describeTopics(List.of(topic)).allTopicNames().get().get(topic).partitions().size();
        }
    }

    static String get(String url) throws Exception {
        try (var body = URI.create(url).toURL().openStream()) {
            return new String(body.readAllBytes());
        }
    }

    @RepeatedTest(2)
    void eachTestReadsTheFirstRecordOfItsBroker(Broker broker) throws Exception {
        used.add(broker);
        Map<String, Object> settings = Map.of(
                "bootstrap.servers", broker.bootstrapServers(), "group.id", "g", "auto.offset.reset", "earliest");

        try (var producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer())) {
            assertEquals(0, producer.send(new ProducerRecord<>("orders", "hello")).get().offset());
        }

        try (var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer())) {
            consumer.subscribe(List.of("orders"));
            assertEquals("hello", consumer.poll(Duration.ofSeconds(60)).iterator().next().value());
        }
    }

    @Test
    @Chronik(topics = {"a:3", "b"}, config = {"num.partitions=2", "num.io.threads=3"}, nodes = 2)
    void theAnnotationOfAMethodApplies(Broker broker) throws Exception {
        assertEquals(3, partitions(broker, "a"));
        assertEquals(2, partitions(broker, "b"));
        assertEquals(2, broker.bootstrapServers().split(",").length);

        assertFalse(get(broker.consoleUrl() + "/readyz").isEmpty());
        assertTrue(broker.log().contains("storage opened"));
        assertTrue(broker.warnings().get(0).contains("num.io.threads"));
    }

    @Test
    void aFileIsApplied(@TempDir Path folder) throws Exception {
        Files.writeString(folder.resolve("order.avsc"), "\"string\"");
        Path setup = Files.writeString(folder.resolve("setup.yaml"), "schemas: [{subject: a, file: order.avsc}]");

        Broker broker = Broker.builder().apply(setup).start();
        try (broker) {
            assertEquals("[\"a\"]", get(broker.schemaRegistryUrl() + "/subjects"));
        }
        assertEquals("", broker.log());
        broker.close();
    }

    @Test
    void anInterruptedThreadStopsItsBroker(Broker broker) {
        Thread.currentThread().interrupt();
        broker.close();

        assertTrue(Thread.interrupted());
        assertEquals("", broker.log());
    }

    @Test
    void aFailedStartHasItsReason() {
        var error = assertThrows(StartException.class, Broker.builder().config("num.partition", 3)::start);
        assertTrue(error.getMessage().contains("num.partitions"), error.getMessage());
    }

    @Nested
    @Chronik(topics = "users:4", shared = true)
    class Shared {
        static Broker first;

        @BeforeAll
        static void remember(Broker broker) {
            first = broker;
            used.add(broker);
        }

        @RepeatedTest(2)
        void theTestsShareOneBroker(Broker broker) throws Exception {
            assertSame(first, broker);
            assertEquals(4, partitions(broker, "users"));
        }

        @Test
        @Chronik
        void anAnnotatedMethodHasItsOwn(Broker broker) {
            assertNotSame(first, broker);
        }

        @Nested
        class Inner {
            @Test
            void aNestedClassSharesIt(Broker broker) throws Exception {
                assertSame(first, broker);
                assertEquals(4, partitions(broker, "users"));
            }
        }
    }
}
