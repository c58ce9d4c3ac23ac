package spring;

import org.junit.jupiter.api.Test;
import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.boot.test.context.SpringBootTest;

/** The test that each generated project has. It lacks the annotation, runs first, and fills Spring's cache. */
@SpringBootTest
class FirstTest {
    static Application cached;

    @Test
    void contextLoads(@Autowired Application application) {
        cached = application;
    }
}
