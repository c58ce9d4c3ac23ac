package addresses;

import static addresses.Client.REAL_CLUSTER;

import chronik.testing.Chronik;
import java.util.Map;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.common.serialization.StringSerializer;
import org.junit.jupiter.api.Test;
import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.boot.test.context.SpringBootTest;
import org.springframework.context.annotation.Bean;
import org.springframework.kafka.annotation.KafkaListener;
import org.springframework.kafka.core.DefaultKafkaProducerFactory;
import org.springframework.kafka.core.KafkaAdmin;
import org.springframework.kafka.core.KafkaTemplate;

/** Tests that must fail before a request to the real cluster. The name keeps Maven from running them. */
class Refused {
    static class FixedTemplate {
        @Bean
        KafkaTemplate<String, String> fixedTemplate() {
            Map<String, Object> config = Map.of("bootstrap.servers", REAL_CLUSTER);
            var text = new StringSerializer();
            return new KafkaTemplate<>(new DefaultKafkaProducerFactory<>(config, text, text));
        }
    }

    static class FixedAdmin {
        @Bean
        KafkaAdmin fixedAdmin() {
            return new KafkaAdmin(Map.of("bootstrap.servers", REAL_CLUSTER));
        }

        @Bean
        NewTopic invoices() {
            return new NewTopic("invoices", 1, (short) 1);
        }
    }

    static class FixedRegistry {
        @Bean
        DefaultKafkaProducerFactory<String, String> fixedRegistry() {
            return new DefaultKafkaProducerFactory<>(Map.of("schema.registry.url", "http://" + REAL_CLUSTER));
        }
    }

    static class FixedListener {
        @KafkaListener(id = "fixed", topics = "orders", properties = "bootstrap.servers=${REAL_CLUSTER}")
        void receive(String order) {}
    }

    @SpringBootTest(classes = {Client.class, FixedAdmin.class})
    @Chronik
    static class Admin {
        @Test
        void fails() {}
    }

    @SpringBootTest(classes = {Client.class, FixedListener.class})
    @Chronik
    static class Listener {
        @Test
        void fails() {}
    }

    @SpringBootTest(classes = FixedRegistry.class)
    @Chronik
    static class Registry {
        @Test
        void fails() {}
    }

    /** This class passes, and leaves its context to the next one. */
    @SpringBootTest(classes = FixedTemplate.class)
    static class TemplateCached {
        @Test
        void contextLoads() {}
    }

    @SpringBootTest(classes = FixedTemplate.class)
    @Chronik
    static class TemplateUsed {
        @Test
        void fails(@Autowired KafkaTemplate<String, String> template) throws Exception {
            template.send("orders", "tea").get();
        }
    }
}
