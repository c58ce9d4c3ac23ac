package shim;

import java.io.IOException;
import java.net.InetSocketAddress;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.concurrent.TimeUnit;
import java.util.stream.Collectors;
import org.apache.kafka.common.config.types.Password;

/** Translation of a test's broker configuration into the file of a Chronik node. {@link Listeners} adds addresses. */
final class NodeProperties {
    private static final int VOTERS_TIMEOUT_S = 30;
    private static final Map<String, String> DEFAULTS = Map.of(
        "cluster.secret", "only-for-these-tests-0123456789-0123456789",
        // The nodes of a test share one address, and would compete for the default ports.
        "admin.listener", "",
        "schema.registry.listener", "",
        // Many nodes run at once, with their data in memory.
        "worker.threads", "1",
        "journal.file.bytes", "16777216",
        "journal.max.bytes", "134217728",
        // Kafka's defaults, on which the tests of replicas and of configurations rely.
        "default.replication.factor", "1",
        "min.insync.replicas", "1",
        // Kafka's default, on which the timing of the tests relies.
        "broker.session.timeout.ms", "9000");

    static Properties translate(Node node) throws IOException {
        Properties properties = knownSettings(node);
        DEFAULTS.forEach(properties::putIfAbsent);

        properties.remove("log.dir");
        properties.put("log.dirs", String.join(",", node.dataDirectories()));

        // A folder replaces the Java plugin of the remote storage.
        if (node.setting("remote.log.storage.system.enable", "").equals("true")) {
            Path store = Path.of(System.getProperty("java.io.tmpdir"), "store-" + node.server.clusterId());
            properties.put("remote.log.storage.url", "file://" + Files.createDirectories(store));
        }

        List<String> credentials = node.context.scramCredentials;
        if (credentials != null && !credentials.isEmpty()) {
            properties.put("bootstrap.scram.credentials", String.join(" ", credentials));
        }
        return properties;
    }

    static void setVoters(Node node, Properties properties) throws Exception {
        Map<Integer, InetSocketAddress> staticVoters =
            node.server.controllerQuorumVotersFuture().get(VOTERS_TIMEOUT_S, TimeUnit.SECONDS);
        String bootstrapServers = (String) properties.remove("controller.quorum.bootstrap.servers");

        List<String> voters = new ArrayList<>();
        if (staticVoters.isEmpty()) {
            // Kafka takes the first voters of a dynamic quorum from its format step. Here, all controllers vote.
            List<Integer> ids = node.cluster.nodes.stream().filter(Node::isController).map(Node::id).sorted().toList();
            String[] addresses = bootstrapServers.split(",");
            for (int index = 0; index < Math.min(ids.size(), addresses.length); index++) {
                voters.add(ids.get(index) + "@" + addresses[index]);
            }
        } else {
            staticVoters.forEach((id, address) -> voters.add(id + "@localhost:" + address.getPort()));
        }
        properties.put("controller.quorum.voters", String.join(",", voters));
    }

    /** Tests also put objects into a configuration. */
    static String text(Object value) {
        if (value instanceof Password password) {
            return password.value();
        }
        if (value instanceof Class<?> type) {
            return type.getName();
        }
        if (value instanceof Collection<?> items) {
            return items.stream().map(Object::toString).collect(Collectors.joining(","));
        }
        return value.toString();
    }

    /** Chronik refuses unknown keys, and the tests set many that only tune a Java broker. */
    private static Properties knownSettings(Node node) throws IOException {
        List<String> knownKeys = Files.readAllLines(Path.of(System.getProperty("shim.keys")));
        Properties properties = new Properties();

        for (String key : node.config.originals().keySet()) {
            String value = node.setting(key, null);
            if (value == null) {
                continue;
            }

            if (key.equals("producer.id.expiration.check.interval.ms")) {
                // Chronik expires producers in its retention check.
                properties.put("log.retention.check.interval.ms", value);
            } else if (knownKeys.contains(key) || key.startsWith("listener.name.")) {
                properties.put(key, value);
            } else {
                node.context.notes.add("dropped " + key);
            }
        }
        return properties;
    }
}
