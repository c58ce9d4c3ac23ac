package shim;

import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CopyOnWriteArrayList;
import org.apache.kafka.clients.admin.FeatureUpdate.UpgradeType;
import org.apache.kafka.common.message.UpdateFeaturesRequestData;
import org.apache.kafka.common.message.UpdateFeaturesRequestData.FeatureUpdateKey;
import org.apache.kafka.common.metadata.FeatureLevelRecord;
import org.apache.kafka.common.requests.ApiVersionsRequest;
import org.apache.kafka.common.requests.ApiVersionsResponse;
import org.apache.kafka.common.requests.UpdateFeaturesRequest;
import org.apache.kafka.common.requests.UpdateFeaturesResponse;
import org.apache.kafka.metadata.bootstrap.BootstrapMetadata;

/** The nodes that a test has configured with one cluster ID, and their feature levels. */
final class Cluster {
    private static final int UPDATE_TIMEOUT_MS = 20_000;
    private static final int PROPAGATION_MS = 300;

    final List<Node> nodes = new CopyOnWriteArrayList<>();

    /** The levels of Kafka's format step. A feature that is absent has level 0. */
    private final Map<String, Short> featureLevels = new HashMap<>();
    private boolean areFeaturesLowered;

    Node add(Node node) {
        nodes.add(node);
        return node;
    }

    Optional<Node> runningBroker() {
        return nodes.stream().filter(node -> node.isBroker() && node.isRunning()).findFirst();
    }

    synchronized void recordFeatures(BootstrapMetadata metadata) {
        for (var record : metadata.records()) {
            if (record.message() instanceof FeatureLevelRecord feature) {
                featureLevels.put(feature.name(), feature.featureLevel());
            }
        }
    }

    synchronized short featureLevel(String name) {
        return featureLevels.getOrDefault(name, (short) 0);
    }

    /** Chronik has no format step, and starts with the highest levels. The first ready broker lowers them. */
    synchronized void lowerFeatures(Node broker) throws InterruptedException {
        if (areFeaturesLowered) {
            return;
        }
        areFeaturesLowered = true;

        var versions = (ApiVersionsResponse) broker.send(new ApiVersionsRequest.Builder().build((short) 3));
        for (var feature : versions.data().finalizedFeatures()) {
            boolean isKafkaFeature = !feature.name().startsWith("chronik");
            if (isKafkaFeature && featureLevel(feature.name()) < feature.maxVersionLevel()) {
                lower(broker, feature.name());
            }
        }
    }

    private void lower(Node broker, String feature) throws InterruptedException {
        short level = featureLevel(feature);
        var update = new FeatureUpdateKey()
            .setFeature(feature)
            .setMaxVersionLevel(level)
            .setUpgradeType(UpgradeType.UNSAFE_DOWNGRADE.code());
        var data = new UpdateFeaturesRequestData().setTimeoutMs(UPDATE_TIMEOUT_MS);
        data.featureUpdates().add(update);

        var response = (UpdateFeaturesResponse) broker.send(new UpdateFeaturesRequest.Builder(data).build((short) 2));
        boolean isRefused = response.data().errorCode() != 0;
        broker.context.notes.add(feature + "=" + level + (isRefused ? " refused" : ""));

        // The other brokers are still starting, so the shim cannot ask them for their level.
        Thread.sleep(PROPAGATION_MS);
    }
}
