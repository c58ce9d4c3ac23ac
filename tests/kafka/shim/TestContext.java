package shim;

import java.io.File;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ConcurrentSkipListSet;
import java.util.concurrent.atomic.AtomicInteger;
import kafka.server.SharedServer;
import org.apache.kafka.common.utils.Utils;

/** The nodes and files of the test method that is running. A JVM runs one method at a time. */
public final class TestContext {
    private static volatile TestContext current;

    /** The users that the test gives to Kafka's format step. */
    public volatile List<String> scramCredentials;
    /** The JAAS file that the test has written for its brokers. */
    public volatile String jaasFile;

    /** Holds the properties and logs of the nodes, and the stack traces. */
    final Path folder;
    /** The deviations of the shim that the current run has used. */
    final Set<String> notes = new ConcurrentSkipListSet<>();
    final Set<String> dataDirectories = ConcurrentHashMap.newKeySet();
    final AtomicInteger starts = new AtomicInteger();

    private final Map<SharedServer, Node> nodes = new ConcurrentHashMap<>();
    private final Map<String, Cluster> clusters = new ConcurrentHashMap<>();

    private TestContext(Path folder) {
        this.folder = folder;
    }

    public static TestContext current() {
        return current;
    }

    static TestContext begin(Path folder) {
        current = new TestContext(folder);
        return current;
    }

    /** A combined broker and its controller have the same {@code SharedServer}, and so the same process. */
    public Node node(SharedServer server) {
        Cluster cluster = clusters.computeIfAbsent(server.clusterId(), id -> new Cluster());
        return nodes.computeIfAbsent(server, key -> cluster.add(new Node(server, cluster, this)));
    }

    Node anyNode() {
        return nodes.values().iterator().next();
    }

    /** A test that fails in its setup does not stop its nodes. */
    void end() throws IOException, InterruptedException {
        for (Node node : nodes.values()) {
            node.kill();
        }
        for (String directory : dataDirectories) {
            Utils.delete(new File(directory));
        }
    }
}
