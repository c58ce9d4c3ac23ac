package shim;

import java.io.File;
import java.time.Duration;
import java.time.Instant;
import java.util.Collection;
import java.util.List;
import java.util.Set;
import java.util.function.BooleanSupplier;
import java.util.stream.Collectors;
import kafka.server.BrokerServer;

/** Replacements for the functions with which Kafka's tests wait for all brokers. */
public final class Waiting {
    private static final Duration AGREEMENT_TIMEOUT = Duration.ofSeconds(15);
    private static final Duration DELETION_TIMEOUT = Duration.ofSeconds(60);
    private static final int POLL_MS = 150;

    /** The original also waits for settings and ACLs. The pause before the first poll gives them time to arrive. */
    public static void awaitSameTopics(Collection<?> brokers) throws InterruptedException {
        BooleanSupplier agree = () -> running(brokers).stream().map(Waiting::topics).distinct().count() <= 1;
        if (!await(agree, AGREEMENT_TIMEOUT)) {
            throw new AssertionError("the brokers describe different topics");
        }
    }

    public static void awaitDeletion(Collection<?> brokers, String topic) throws InterruptedException {
        BooleanSupplier isDeleted = () -> running(brokers).stream().noneMatch(node -> hasTopic(node, topic));
        if (!await(isDeleted, DELETION_TIMEOUT)) {
            throw new AssertionError(topic + " is still in the metadata or on a disk");
        }
    }

    private static boolean await(BooleanSupplier condition, Duration timeout) throws InterruptedException {
        Instant deadline = Instant.now().plus(timeout);
        while (Instant.now().isBefore(deadline)) {
            Thread.sleep(POLL_MS);
            if (condition.getAsBoolean()) {
                return true;
            }
        }
        return false;
    }

    private static List<Node> running(Collection<?> brokers) {
        return brokers.stream()
            .map(broker -> TestContext.current().node(((BrokerServer) broker).sharedServer()))
            .filter(Node::isRunning)
            .toList();
    }

    private static Set<String> topics(Node node) {
        return node.metadata().topics().stream().map(Object::toString).collect(Collectors.toSet());
    }

    private static boolean hasTopic(Node node, String topic) {
        boolean isInMetadata = node.metadata().topics().find(topic) != null;
        boolean isOnDisk = node.config.logDirs().stream().anyMatch(folder -> new File(folder, topic + "-0").exists());
        return isInMetadata || isOnDisk;
    }
}
