package chronik.testing;

import java.util.ArrayList;
import java.util.Arrays;
import java.util.Comparator;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.BinaryOperator;
import org.junit.jupiter.api.Nested;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.api.extension.ExtensionConfigurationException;
import org.junit.platform.commons.JUnitException;
import org.junit.platform.commons.support.AnnotationSupport;
import org.junit.platform.engine.TestSource;
import org.junit.platform.engine.support.descriptor.ClassSource;
import org.junit.platform.engine.support.descriptor.MethodSource;
import org.junit.platform.launcher.TestExecutionListener;
import org.junit.platform.launcher.TestIdentifier;
import org.junit.platform.launcher.TestPlan;

/**
 * The one broker of all Spring tests in this JVM. JUnit loads this listener; tests do not use it directly.
 *
 * <p>Spring caches an application context for later classes, and the key of its cache does not contain our annotation.
 * So the broker starts before the first class, which may lack the annotation, and ends only with the JVM. It then
 * also outlives Spring's shutdown hook, in which consumers leave their groups.
 */
public final class SpringBroker implements TestExecutionListener {
    private static final String SPRING_EXTENSION = "org.springframework.test.context.junit.jupiter.SpringExtension";

    /** Null unless the start has succeeded. The lock of the class guards both fields. */
    private static Running running;
    /** The reason of a failed start. JUnit would only log the exception of a listener, so each test throws it. */
    private static RuntimeException failure;

    private record Running(Broker broker, Chronik options, Set<String> topics) {
        boolean satisfies(Chronik wanted) {
            return topics.containsAll(List.of(wanted.topics()))
                    && options.apply().equals(wanted.apply())
                    && Set.copyOf(List.of(options.config())).equals(Set.copyOf(List.of(wanted.config())))
                    && options.nodes() == wanted.nodes();
        }
    }

    @Override
    public void testPlanExecutionStarted(TestPlan plan) {
        List<Chronik> annotations = new ArrayList<>();
        for (TestIdentifier engine : plan.getRoots()) {
            for (TestIdentifier test : plan.getDescendants(engine)) {
                test.getSource().ifPresent(source -> addSpringAnnotation(source, annotations));
            }
        }

        if (!annotations.isEmpty()) {
            startOnce(annotations);
        }
    }

    /** The broker for a test with this annotation. */
    static synchronized Broker get(Chronik options) {
        startOnce(List.of(options));
        if (failure != null) {
            throw new StartException(failure.getMessage(), failure);
        }

        if (!running.satisfies(options)) {
            throw new ExtensionConfigurationException("all Spring tests share one broker, because Spring caches their "
                    + "contexts. It was started for " + running.options() + ", but this test has " + options
                    + ". Use the same options, for example from a base class.");
        }
        return running.broker();
    }

    static boolean isSpringTest(Class<?> type) {
        Class<?> enclosing = type.getEnclosingClass();
        if (enclosing != null && AnnotationSupport.isAnnotated(type, Nested.class) && isSpringTest(enclosing)) {
            return true;
        }

        return AnnotationSupport.findRepeatableAnnotations(type, ExtendWith.class).stream()
                .flatMap(extensions -> Arrays.stream(extensions.value()))
                .anyMatch(extension -> extension.getName().equals(SPRING_EXTENSION));
    }

    private static void addSpringAnnotation(TestSource source, List<Chronik> annotations) {
        try {
            if (source instanceof ClassSource type && isSpringTest(type.getJavaClass())) {
                AnnotationSupport.findAnnotation(type.getJavaClass(), Chronik.class).ifPresent(annotations::add);
            } else if (source instanceof MethodSource method && isSpringTest(method.getJavaClass())) {
                AnnotationSupport.findAnnotation(method.getJavaMethod(), Chronik.class).ifPresent(annotations::add);
            }
        } catch (JUnitException notJava) {
            // The tests of other engines can have names for which no class or method exists.
        }
    }

    private static synchronized void startOnce(List<Chronik> annotations) {
        if (running != null || failure != null) {
            return;
        }

        try {
            running = start(annotations);
        } catch (RuntimeException error) {
            failure = error;
        }
    }

    /** Starts the broker with the topics of all annotations, and the other options of the first. */
    private static Running start(List<Chronik> annotations) {
        Set<String> topics = new LinkedHashSet<>();
        annotations.forEach(annotation -> topics.addAll(List.of(annotation.topics())));

        Chronik options = annotations.get(0);
        Broker broker = ChronikExtension.builderWithoutTopics(options).topics(onceForEachName(topics)).start();

        // System properties have precedence over application.properties and environment variables.
        System.setProperty(AddressKind.BROKER.commonProperty, broker.bootstrapServers());
        System.setProperty(AddressKind.REGISTRY.commonProperty, broker.schemaRegistryUrl());
        return new Running(broker, options, topics);
    }

    /** Of "orders" and "orders:3", the one with more partitions. A malformed number is left to the program. */
    private static String[] onceForEachName(Set<String> topics) {
        Comparator<String> byPartitions = Comparator.comparingInt(SpringBroker::partitionsOf);
        Map<String, String> byName = new LinkedHashMap<>();
        topics.forEach(topic -> byName.merge(topic.split(":", 2)[0], topic, BinaryOperator.maxBy(byPartitions)));
        return byName.values().toArray(String[]::new);
    }

    private static int partitionsOf(String topic) {
        String[] parts = topic.split(":");
        return parts.length > 1 && parts[1].matches("\\d{1,9}") ? Integer.parseInt(parts[1]) : 0;
    }
}
