package failing;

import static org.junit.jupiter.api.Assertions.fail;

import chronik.testing.Broker;
import chronik.testing.Chronik;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.springframework.boot.test.context.SpringBootTest;

/** Tests that must fail. The name keeps Maven from running them. */
class Failing {
    @Chronik
    static class Assertion {
        @Test
        void fails() {
            fail();
        }
    }

    @Chronik
    static class NotShared {
        @BeforeAll
        static void prepare(Broker broker) {}

        @Test
        void fails() {}
    }

    @SpringBootTest(classes = Object.class)
    @Chronik
    static class OneNode {
        @Test
        void fails() {}
    }

    @SpringBootTest(classes = Object.class)
    @Chronik(nodes = 2)
    static class TwoNodes {
        @Test
        void fails() {}
    }
}
