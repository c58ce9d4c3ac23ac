package shim;

import java.util.Collections;
import java.util.List;
import java.util.Properties;
import java.util.function.Predicate;
import org.apache.kafka.common.DirectoryId;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.message.DescribeClusterRequestData;
import org.apache.kafka.common.message.DescribeConfigsRequestData;
import org.apache.kafka.common.message.DescribeConfigsRequestData.DescribeConfigsResource;
import org.apache.kafka.common.message.MetadataResponseData;
import org.apache.kafka.common.message.MetadataResponseData.MetadataResponseTopic;
import org.apache.kafka.common.metadata.PartitionRecord;
import org.apache.kafka.common.metadata.RegisterBrokerRecord;
import org.apache.kafka.common.metadata.RegisterBrokerRecord.BrokerEndpoint;
import org.apache.kafka.common.metadata.TopicRecord;
import org.apache.kafka.common.requests.DescribeClusterRequest;
import org.apache.kafka.common.requests.DescribeClusterResponse;
import org.apache.kafka.common.requests.DescribeConfigsRequest;
import org.apache.kafka.common.requests.DescribeConfigsResponse;
import org.apache.kafka.common.requests.DescribeConfigsResponse.ConfigSource;
import org.apache.kafka.image.MetadataDelta;
import org.apache.kafka.image.MetadataImage;
import org.apache.kafka.image.MetadataProvenance;
import org.apache.kafka.metadata.KRaftMetadataCache;
import org.apache.kafka.server.common.KRaftVersion;
import org.apache.kafka.storage.internals.log.LogConfig;

/** The metadata cache of a node, built from its responses to Metadata and DescribeConfigs. */
final class MetadataView {
    static KRaftMetadataCache cache(Node node) {
        return Stub.of(KRaftMetadataCache.class, call -> switch (call.name()) {
            case "config" -> overrides(node, call.argument(0));
            case "topicConfig" -> overrides(node, resource(ConfigResource.Type.TOPIC, call));
            case "groupConfig" -> overrides(node, resource(ConfigResource.Type.GROUP, call));
            case "brokerConfig" -> overrides(node, resource(ConfigResource.Type.BROKER, call));
            // A snapshot lacks these, and would give an empty answer.
            case "features", "metadataVersion", "describeClientQuotas", "describeScramCredentials",
                "getAliveBrokerEpoch" -> throw call.unsupported();
            default -> call.method().invoke(snapshot(node), call.arguments());
        });
    }

    static LogConfig logConfig(Node node, String topic) {
        return new LogConfig(settings(node, new ConfigResource(ConfigResource.Type.TOPIC, topic), source -> true));
    }

    private static ConfigResource resource(ConfigResource.Type type, Stub.Call call) {
        return new ConfigResource(type, call.arguments()[0].toString());
    }

    /** The values that are set on the resource itself. */
    private static Properties overrides(Node node, ConfigResource resource) {
        List<String> ownSources = List.of(resource.type() + "_CONFIG", "DYNAMIC_" + resource.type() + "_CONFIG");
        return settings(node, resource, source -> ownSources.contains(source.name()));
    }

    private static Properties settings(Node node, ConfigResource resource, Predicate<ConfigSource> isSelected) {
        var wanted = new DescribeConfigsResource()
            .setResourceType(resource.type().id())
            .setResourceName(resource.name())
            .setConfigurationKeys(null);
        var data = new DescribeConfigsRequestData().setResources(List.of(wanted));
        var request = new DescribeConfigsRequest.Builder(data);
        var response = (DescribeConfigsResponse) node.anyBroker().send(request.build());

        Properties settings = new Properties();
        for (var entry : response.data().results().get(0).configs()) {
            if (isSelected.test(ConfigSource.forId(entry.configSource())) && entry.value() != null) {
                settings.put(entry.name(), entry.value());
            }
        }
        return settings;
    }

    private static KRaftMetadataCache snapshot(Node node) {
        var cache = new KRaftMetadataCache(node.id(), () -> KRaftVersion.KRAFT_VERSION_0);
        if (node.isBroker() && !node.isRunning()) {
            return node.lastMetadata == null ? cache : node.lastMetadata;
        }

        MetadataResponseData metadata = node.anyBroker().metadata();
        MetadataDelta delta = new MetadataDelta.Builder().setImage(MetadataImage.EMPTY).build();
        for (Node peer : node.cluster.nodes) {
            if (peer.isBroker() && isRegistered(peer, node.anyBroker(), metadata)) {
                delta.replay(registration(peer, metadata));
            }
        }
        for (MetadataResponseTopic topic : metadata.topics()) {
            addTopic(delta, topic);
        }

        cache.setImage(delta.apply(MetadataProvenance.EMPTY));
        node.lastMetadata = cache;
        return cache;
    }

    /** Metadata omits fenced brokers. */
    private static boolean isRegistered(Node broker, Node responder, MetadataResponseData metadata) {
        if (metadata.brokers().find(broker.id()) != null) {
            return true;
        }

        var data = new DescribeClusterRequestData().setIncludeFencedBrokers(true);
        var response = (DescribeClusterResponse) responder.send(new DescribeClusterRequest.Builder(data).build());
        return response.data().brokers().find(broker.id()) != null;
    }

    private static RegisterBrokerRecord registration(Node broker, MetadataResponseData metadata) {
        boolean isFenced = metadata.brokers().find(broker.id()) == null;
        var record = new RegisterBrokerRecord().setBrokerId(broker.id()).setFenced(isFenced).setRack(null);
        broker.listeners.ports.forEach((name, port) ->
            record.endPoints().add(new BrokerEndpoint().setName(name).setHost("localhost").setPort(port)));
        return record;
    }

    private static void addTopic(MetadataDelta delta, MetadataResponseTopic topic) {
        delta.replay(new TopicRecord().setName(topic.name()).setTopicId(topic.topicId()));
        for (var partition : topic.partitions()) {
            delta.replay(new PartitionRecord()
                .setTopicId(topic.topicId())
                .setPartitionId(partition.partitionIndex())
                .setLeader(partition.leaderId())
                .setLeaderEpoch(partition.leaderEpoch())
                .setReplicas(partition.replicaNodes())
                .setIsr(partition.isrNodes())
                .setDirectories(Collections.nCopies(partition.replicaNodes().size(), DirectoryId.MIGRATING)));
        }
    }
}
