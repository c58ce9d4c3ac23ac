package chronik.testing;

import java.lang.annotation.Documented;
import java.lang.annotation.ElementType;
import java.lang.annotation.Inherited;
import java.lang.annotation.Retention;
import java.lang.annotation.RetentionPolicy;
import java.lang.annotation.Target;
import org.junit.jupiter.api.extension.ExtendWith;

/**
 * Starts a broker for tests, and passes it to their parameters of the type {@link Broker}.
 *
 * <p>The annotation closest to a test applies, with all its options. All Spring tests of a JVM share one broker, whose
 * address is in the property {@code spring.kafka.bootstrap-servers}. It also replaces the application's other addresses
 * of brokers and schema registries.
 */
@Documented
@Inherited
@Retention(RetentionPolicy.RUNTIME)
@Target({ElementType.TYPE, ElementType.METHOD})
@ExtendWith(ChronikExtension.class)
public @interface Chronik {
    /** Topics, such as {@code orders}, {@code orders:3} or {@code users:3:cleanup.policy=compact}. */
    String[] topics() default {};

    /** The path of a file of {@code chronik apply}, relative to the working directory. */
    String apply() default "";

    /** Lines of Kafka's {@code server.properties}, such as {@code auto.create.topics.enable=false}. */
    String[] config() default {};

    /** The size of the cluster, from 1 to 9. */
    int nodes() default 1;

    /** The time limit of the start. */
    int timeoutSeconds() default 60;

    /** Whether the tests of the annotated class share one broker. Otherwise, each test gets a new broker. */
    boolean shared() default false;
}
