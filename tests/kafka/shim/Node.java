package shim;

import java.io.File;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.io.Writer;
import java.net.Socket;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Properties;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.regex.Pattern;
import kafka.server.ControllerServer;
import kafka.server.KafkaConfig;
import kafka.server.SharedServer;
import org.apache.kafka.common.message.MetadataResponseData;
import org.apache.kafka.common.requests.AbstractRequest;
import org.apache.kafka.common.requests.AbstractResponse;
import org.apache.kafka.common.requests.MetadataRequest;
import org.apache.kafka.common.requests.MetadataResponse;
import org.apache.kafka.common.utils.Utils;
import org.apache.kafka.metadata.BrokerState;
import org.apache.kafka.metadata.KRaftMetadataCache;

/** One Chronik process, in place of the broker or controller that a test has configured. */
public final class Node {
    private static final Duration START_TIMEOUT = Duration.ofSeconds(60);
    private static final Duration STOP_TIMEOUT = Duration.ofSeconds(40);
    private static final int POLL_MS = 30;
    private static final int LOG_TAIL_LENGTH = 500;
    /** The tests of the SCRAM requests have an authorizer and a principal builder that permit all their requests. */
    private static final Pattern PERMISSIVE_PLUGIN = Pattern.compile("kafka\\.server\\.\\w+CredentialsTest\\$\\w+");

    final SharedServer server;
    final KafkaConfig config;
    final Cluster cluster;
    final TestContext context;
    final Listeners listeners = new Listeners(this);
    /** The last result of {@link MetadataView}. Tests also read the cache of a stopped broker. */
    volatile KRaftMetadataCache lastMetadata;

    /** Null while the node is stopped. */
    private volatile Process process;
    private volatile boolean isReady;
    private volatile Path log;
    private String clusterId;

    Node(SharedServer server, Cluster cluster, TestContext context) {
        this.server = server;
        this.config = server.brokerConfig();
        this.cluster = cluster;
        this.context = context;
    }

    public void startController(ControllerServer controller) throws Exception {
        cluster.recordFeatures(controller.bootstrapMetadata());
        start(controller.socketServerFirstBoundPortFuture());
    }

    public void startBroker() throws Exception {
        start(new CompletableFuture<>());
        awaitReady();
        isReady = true;
        cluster.lowerFeatures(this);
    }

    public synchronized void stop() throws IOException, InterruptedException {
        listeners.closeRelays();
        if (process == null) {
            return;
        }
        if (!process.isAlive()) {
            context.notes.add("node " + id() + " exited with status " + process.exitValue());
        }

        isReady = false;
        process.destroy();
        if (!process.waitFor(STOP_TIMEOUT.toSeconds(), TimeUnit.SECONDS)) {
            context.notes.add("node " + id() + " ignored SIGTERM");
        }
        kill();
    }

    public boolean isRunning() {
        return process != null && isReady;
    }

    public BrokerState brokerState() {
        return isRunning() ? BrokerState.RUNNING : BrokerState.NOT_RUNNING;
    }

    public int port(String listener) {
        return listeners.port(listener);
    }

    /** Chronik chooses its own ID, which is known once a broker runs. */
    public String clusterId() {
        if (clusterId == null && cluster.runningBroker().isPresent()) {
            clusterId = anyBroker().metadata().clusterId();
        }
        return clusterId == null ? server.clusterId() : clusterId;
    }

    int id() {
        return config.nodeId();
    }

    boolean isBroker() {
        return setting("process.roles", "").contains("broker");
    }

    boolean isController() {
        return setting("process.roles", "").contains("controller");
    }

    boolean hasAuthorizer() {
        return !setting("authorizer.class.name", "").isEmpty();
    }

    /** The value that the test has configured. */
    String setting(String key, String fallback) {
        Object value = config.originals().get(key);
        if (value == null || PERMISSIVE_PLUGIN.matcher(NodeProperties.text(value)).matches()) {
            return fallback;
        }
        return NodeProperties.text(value);
    }

    List<String> dataDirectories() {
        return isBroker() ? config.logDirs() : List.of(config.metadataLogDir());
    }

    /** This node if it is a running broker, and otherwise another one. */
    Node anyBroker() {
        if (isBroker() && isRunning()) {
            return this;
        }
        return cluster.runningBroker().orElseThrow(() -> new InternalsNeeded("metadata while no broker runs"));
    }

    MetadataResponseData metadata() {
        var response = (MetadataResponse) send(MetadataRequest.Builder.allTopics().build((short) 12));
        return response.data();
    }

    AbstractResponse send(AbstractRequest request) {
        try (Socket socket = listeners.connect()) {
            return Wire.exchange(socket, request);
        } catch (IOException error) {
            throw new UncheckedIOException("request of the shim to node " + id(), error);
        }
    }

    void kill() throws IOException, InterruptedException {
        listeners.closeRelays();
        Process running = process;
        if (running != null) {
            running.destroyForcibly().waitFor();
        }
        process = null;
    }

    private synchronized void start(CompletableFuture<Integer> firstPort) throws Exception {
        // The controller of a combined node has started the process.
        if (process != null) {
            return;
        }

        Properties properties = NodeProperties.translate(this);
        listeners.configure(properties, firstPort);
        // Kafka's test kit knows the voters only after each controller has reported its port.
        NodeProperties.setVoters(this, properties);
        removeKafkaFormat();

        String name = "node" + id() + "-" + context.starts.incrementAndGet();
        Path file = context.folder.resolve(name + ".properties");
        try (Writer writer = Files.newBufferedWriter(file)) {
            properties.store(writer, null);
        }

        log = context.folder.resolve(name + ".log");
        process = command(file).start();
        // A controller cannot be ready before the other voters start, so the test does not wait for it.
        isReady = !isBroker();
    }

    private ProcessBuilder command(Path propertiesFile) {
        String program = System.getProperty("shim.program");
        var command = new ProcessBuilder(program, "start", "--config", propertiesFile.toString());
        command.redirectErrorStream(true);
        command.redirectOutput(log.toFile());
        command.environment().keySet().removeIf(name -> name.startsWith("KAFKA_"));

        String jaasKey = "java.security.auth.login.config";
        String jaasFile = context.jaasFile != null ? context.jaasFile : System.getProperty(jaasKey);
        if (jaasFile != null && new File(jaasFile).exists() && listeners.needsJaasFile()) {
            command.environment().put("KAFKA_OPTS", "-D" + jaasKey + "=" + jaasFile);
        }
        return command;
    }

    /** Chronik refuses a directory that Kafka has formatted. A restart keeps the data. */
    private void removeKafkaFormat() throws IOException {
        for (String directory : dataDirectories()) {
            boolean isFirstUse = context.dataDirectories.add(directory);
            if (isFirstUse) {
                Utils.delete(new File(directory));
                Files.createDirectories(Path.of(directory));
            }
        }
    }

    private void awaitReady() throws IOException, InterruptedException {
        Instant deadline = Instant.now().plus(START_TIMEOUT);
        while (!Files.readString(log).contains("chronik ready")) {
            if (hasExited()) {
                process = null;
                throw new IllegalStateException("the node exited: " + logTail());
            }
            for (Node peer : cluster.nodes) {
                if (peer.hasExited()) {
                    throw new IllegalStateException("node " + peer.id() + " exited: " + peer.logTail());
                }
            }
            if (Instant.now().isAfter(deadline)) {
                throw new IllegalStateException("the node is not ready: " + logTail());
            }
            Thread.sleep(POLL_MS);
        }
    }

    private boolean hasExited() {
        Process started = process;
        return started != null && !started.isAlive();
    }

    private String logTail() throws IOException {
        String text = Files.readString(log);
        return text.substring(Math.max(0, text.length() - LOG_TAIL_LENGTH));
    }
}
