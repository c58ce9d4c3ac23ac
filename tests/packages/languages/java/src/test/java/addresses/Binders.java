package addresses;

import static org.junit.jupiter.api.Assertions.assertEquals;

import chronik.testing.Chronik;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import java.util.function.Supplier;
import org.junit.jupiter.api.Test;
import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.boot.autoconfigure.EnableAutoConfiguration;
import org.springframework.boot.test.context.SpringBootTest;
import org.springframework.context.annotation.Bean;
import org.springframework.test.context.ActiveProfiles;

/** This class needs the Maven profile {@code cloud-stream}. */
@SpringBootTest(classes = Binders.Functions.class)
@ActiveProfiles("binders")
@Chronik(topics = "orders")
class Binders {
    @EnableAutoConfiguration
    static class Functions {
        final CompletableFuture<String> received = new CompletableFuture<>();

        @Bean
        Supplier<String> source() {
            return () -> "tea";
        }

        @Bean
        Consumer<String> sink() {
            return received::complete;
        }
    }

    @Test
    void bothBindersUseTheBroker(@Autowired Functions functions) throws Exception {
        assertEquals("tea", functions.received.get(60, TimeUnit.SECONDS));
    }
}
