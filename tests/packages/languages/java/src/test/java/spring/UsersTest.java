package spring;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertSame;

import chronik.testing.Chronik;
import org.junit.jupiter.api.Nested;
import org.junit.jupiter.api.Test;
import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.boot.test.context.SpringBootTest;

/** A later class with the cached context, and with a further topic. */
@SpringBootTest
@Chronik(topics = {"users:3", "orders:1"})
class UsersTest {
    @Autowired
    Application application;

    @Test
    void theBrokerOutlivesTheEarlierClass() throws Exception {
        assertSame(FirstTest.cached, application);
        assertEquals("coffee", application.sendAndReceive("coffee"));
    }

    @Nested
    class Topics {
        @Test
        void theTopicOfThisClassExists() {
            assertEquals(3, application.template.partitionsFor("users").size());
        }
    }
}
