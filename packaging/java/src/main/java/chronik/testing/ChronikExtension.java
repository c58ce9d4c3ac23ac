package chronik.testing;

import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import org.junit.jupiter.api.extension.AfterAllCallback;
import org.junit.jupiter.api.extension.AfterEachCallback;
import org.junit.jupiter.api.extension.BeforeAllCallback;
import org.junit.jupiter.api.extension.BeforeEachCallback;
import org.junit.jupiter.api.extension.ExtensionConfigurationException;
import org.junit.jupiter.api.extension.ExtensionContext;
import org.junit.jupiter.api.extension.ExtensionContext.Namespace;
import org.junit.jupiter.api.extension.ParameterContext;
import org.junit.jupiter.api.extension.ParameterResolver;
import org.junit.platform.commons.support.AnnotationSupport;
import org.opentest4j.TestAbortedException;

/** The JUnit extension of {@link Chronik}: starts, injects and stops brokers. */
final class ChronikExtension
        implements BeforeAllCallback, BeforeEachCallback, AfterEachCallback, AfterAllCallback, ParameterResolver {
    /** A store also returns the values of its parents, so the key of a broker is the ID of the context that owns it. */
    private static final Namespace BROKERS = Namespace.create(ChronikExtension.class);
    private static final int LOG_LINES_SHOWN = 100;

    @Override
    public void beforeAll(ExtensionContext context) {
        if (options(context).shared() || isSpringTest(context)) {
            broker(context);
        }
    }

    @Override
    public void beforeEach(ExtensionContext context) {
        Broker broker = broker(context);
        context.getStore(BROKERS).put(LogSource.class, new LogSource(broker));

        if (isSpringTest(context)) {
            SpringAddressCheck.checkContextOf(context);
        }
    }

    @Override
    public boolean supportsParameter(ParameterContext parameter, ExtensionContext context) {
        return parameter.getParameter().getType() == Broker.class;
    }

    @Override
    public Broker resolveParameter(ParameterContext parameter, ExtensionContext context) {
        return broker(context);
    }

    @Override
    public void afterEach(ExtensionContext context) {
        LogSource source = context.getStore(BROKERS).remove(LogSource.class, LogSource.class);
        try {
            if (source != null && hasFailed(context)) {
                source.print();
            }
        } finally {
            stopOwnBroker(context);
        }
    }

    @Override
    public void afterAll(ExtensionContext context) {
        stopOwnBroker(context);
    }

    /** A builder with all options of the annotation except its topics. */
    static Broker.Builder builderWithoutTopics(Chronik options) {
        Broker.Builder builder = Broker.builder();
        builder.nodes(options.nodes());
        builder.timeout(Duration.ofSeconds(options.timeoutSeconds()));
        if (!options.apply().isEmpty()) {
            builder.apply(Path.of(options.apply()));
        }

        for (String line : options.config()) {
            String[] parts = line.split("=", 2);
            if (parts.length != 2) {
                throw new ExtensionConfigurationException("the config of @Chronik needs KEY=VALUE, not " + line);
            }
            builder.config(parts[0], parts[1]);
        }
        return builder;
    }

    /** The broker of a test or class. The first call starts it. */
    private static Broker broker(ExtensionContext context) {
        Chronik options = options(context);
        if (isSpringTest(context)) {
            return SpringBroker.get(options);
        }

        if (!options.shared() && context.getTestMethod().isEmpty()) {
            throw new ExtensionConfigurationException(
                    "a Broker in a constructor, @BeforeAll or @AfterAll needs @Chronik(shared = true)");
        }

        ExtensionContext owner = options.shared() ? annotated(context) : context;
        Broker broker = owner.getStore(BROKERS).get(owner.getUniqueId(), Broker.class);
        if (broker == null) {
            broker = builderWithoutTopics(options).topics(options.topics()).start();
            owner.getStore(BROKERS).put(owner.getUniqueId(), broker);
        }
        return broker;
    }

    private static void stopOwnBroker(ExtensionContext context) {
        Broker broker = context.getStore(BROKERS).remove(context.getUniqueId(), Broker.class);
        if (broker != null) {
            broker.close();
        }
    }

    private static Chronik options(ExtensionContext context) {
        return annotation(annotated(context)).orElseThrow();
    }

    /** The closest context with the annotation: the method, its class, or an enclosing class. */
    private static ExtensionContext annotated(ExtensionContext context) {
        return annotation(context).isPresent() ? context : annotated(context.getParent().orElseThrow());
    }

    private static Optional<Chronik> annotation(ExtensionContext context) {
        return AnnotationSupport.findAnnotation(context.getElement(), Chronik.class);
    }

    private static boolean isSpringTest(ExtensionContext context) {
        return SpringBroker.isSpringTest(context.getRequiredTestClass());
    }

    private static boolean hasFailed(ExtensionContext context) {
        return context.getExecutionException().filter(error -> !(error instanceof TestAbortedException)).isPresent();
    }

    /** The broker that a test has used. JUnit would close a shared broker that is directly in the store of a test. */
    private record LogSource(Broker broker) {
        void print() {
            List<String> lines = broker.log().lines().toList();
            List<String> last = lines.subList(Math.max(0, lines.size() - LOG_LINES_SHOWN), lines.size());
            System.err.println("Log of the broker at " + broker.bootstrapServers() + ":\n" + String.join("\n", last));
        }
    }
}
