package shim;

import java.util.HashMap;
import java.util.Map;
import java.util.OptionalInt;
import java.util.Properties;
import java.util.concurrent.CompletableFuture;
import kafka.coordinator.transaction.TransactionCoordinator;
import kafka.network.SocketServer;
import kafka.server.KafkaApis;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.network.ListenerName;
import org.apache.kafka.common.requests.DescribeQuorumRequest;
import org.apache.kafka.common.requests.DescribeQuorumResponse;
import org.apache.kafka.controller.Controller;
import org.apache.kafka.coordinator.group.GroupCoordinator;
import org.apache.kafka.raft.LeaderAndEpoch;
import org.apache.kafka.server.BrokerLifecycleManager;

/** The parts of a Java server that tests read to wait for a state. Each is answered by requests to the node. */
public final class ServerView {
    public static Object part(Node node, String getter) {
        return switch (getter) {
            case "socketServer" -> socketServer(node);
            case "dataPlaneRequestProcessor" -> requestProcessor(node);
            case "controller" -> controller(node);
            case "lifecycleManager" -> lifecycleManager();
            case "groupCoordinator" -> coordinator(GroupCoordinator.class);
            case "transactionCoordinator" -> coordinator(TransactionCoordinator.class);
            case "metadataCache" -> MetadataView.cache(node);
            case "authorizerPlugin" -> AuthorizerView.plugin(node);
            case "replicaManager" -> ReplicaView.replicaManager(node);
            case "logManager" -> ReplicaView.logManager(node);
            default -> throw new InternalsNeeded(getter);
        };
    }

    /** For tests that have one cluster. */
    public static LeaderAndEpoch quorumLeader() {
        return quorumLeader(TestContext.current().anyNode().anyBroker());
    }

    private static SocketServer socketServer(Node node) {
        return Stub.of(SocketServer.class, call -> switch (call.name()) {
            case "boundPort" -> node.port(call.<ListenerName>argument(0).value());
            default -> throw call.unsupported();
        });
    }

    private static KafkaApis requestProcessor(Node node) {
        return Stub.of(KafkaApis.class, call -> switch (call.name()) {
            case "isConsumerGroupProtocolEnabled" -> hasConsumerProtocol(node);
            case "authorizerPlugin", "metadataCache", "replicaManager" -> part(node, call.name());
            case "brokerId" -> node.id();
            default -> throw call.unsupported();
        });
    }

    private static boolean hasConsumerProtocol(Node node) {
        String protocols = node.setting("group.coordinator.rebalance.protocols", "consumer");
        return protocols.contains("consumer") && node.cluster.featureLevel("group.version") > 0;
    }

    private static Controller controller(Node node) {
        return Stub.of(Controller.class, call -> switch (call.name()) {
            case "findAllTopicIds" -> CompletableFuture.completedFuture(topicIds(node));
            // The start of each broker has already waited.
            case "waitForReadyBrokers" -> CompletableFuture.completedFuture(null);
            case "isActive" -> quorumLeader(node.anyBroker()).isLeader(node.id());
            default -> throw call.unsupported();
        });
    }

    private static BrokerLifecycleManager lifecycleManager() {
        return Stub.of(BrokerLifecycleManager.class, call -> switch (call.name()) {
            // A broker is unfenced before it is ready.
            case "initialUnfenceFuture" -> CompletableFuture.completedFuture(null);
            default -> throw call.unsupported();
        });
    }

    private static Map<String, Uuid> topicIds(Node node) {
        Map<String, Uuid> ids = new HashMap<>();
        for (var topic : node.anyBroker().metadata().topics()) {
            ids.put(topic.name(), topic.topicId());
        }
        return ids;
    }

    private static LeaderAndEpoch quorumLeader(Node broker) {
        var data = DescribeQuorumRequest.singletonRequest(new TopicPartition("__cluster_metadata", 0));
        var response = (DescribeQuorumResponse) broker.send(new DescribeQuorumRequest.Builder(data).build());

        var quorum = response.data().topics().get(0).partitions().get(0);
        OptionalInt leader = quorum.leaderId() >= 0 ? OptionalInt.of(quorum.leaderId()) : OptionalInt.empty();
        return new LeaderAndEpoch(leader, quorum.leaderEpoch());
    }

    /** Tests ask a coordinator for the settings with which they create its internal topic. */
    private static <T> T coordinator(Class<T> type) {
        return Stub.of(type, call -> {
            if (!call.name().endsWith("TopicConfigs")) {
                throw call.unsupported();
            }

            Properties settings = new Properties();
            settings.put("cleanup.policy", "compact");
            settings.put("segment.bytes", "104857600");
            return settings;
        });
    }
}
