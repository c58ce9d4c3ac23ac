package shim;

import java.io.File;
import java.util.List;
import java.util.Optional;
import kafka.cluster.Partition;
import kafka.server.ReplicaManager;
import org.apache.kafka.common.IsolationLevel;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.message.DescribeLogDirsRequestData;
import org.apache.kafka.common.message.ListOffsetsRequestData.ListOffsetsPartition;
import org.apache.kafka.common.message.ListOffsetsRequestData.ListOffsetsTopic;
import org.apache.kafka.common.message.MetadataResponseData.MetadataResponsePartition;
import org.apache.kafka.common.requests.DescribeLogDirsRequest;
import org.apache.kafka.common.requests.DescribeLogDirsResponse;
import org.apache.kafka.common.requests.ListOffsetsRequest;
import org.apache.kafka.common.requests.ListOffsetsResponse;
import org.apache.kafka.storage.internals.log.LogManager;
import org.apache.kafka.storage.internals.log.UnifiedLog;

/** A replica on one node, as Kafka's {@code Partition} and {@code UnifiedLog}. */
record ReplicaView(Node node, TopicPartition id, MetadataResponsePartition state) {
    private static final short LIST_OFFSETS_VERSION = 7;

    static ReplicaManager replicaManager(Node node) {
        return Stub.of(ReplicaManager.class, call -> switch (call.name()) {
            case "onlinePartition" -> find(node, call.argument(0)).map(ReplicaView::partition);
            case "getPartitionOrException" -> find(node, call.argument(0)).orElseThrow().partition();
            case "localLog", "getLog" -> find(node, call.argument(0)).map(ReplicaView::log);
            case "localLogOrException" -> find(node, call.argument(0)).orElseThrow().log();
            case "logManager", "metadataCache" -> ServerView.part(node, call.name());
            default -> throw call.unsupported();
        });
    }

    static LogManager logManager(Node node) {
        return Stub.of(LogManager.class, call -> switch (call.name()) {
            case "getLog" -> find(node, call.argument(0)).map(ReplicaView::log);
            case "liveLogDirs" -> node.config.logDirs().stream().map(File::new).toList();
            default -> throw call.unsupported();
        });
    }

    private static Optional<ReplicaView> find(Node node, TopicPartition id) {
        if (!node.isRunning()) {
            return Optional.empty();
        }
        var topic = node.metadata().topics().find(id.topic());
        if (topic == null) {
            return Optional.empty();
        }

        return topic.partitions().stream()
            .filter(state -> state.partitionIndex() == id.partition() && state.replicaNodes().contains(node.id()))
            .findFirst()
            .map(state -> new ReplicaView(node, id, state));
    }

    private boolean isLeader() {
        return state.leaderId() == node.id();
    }

    private Partition partition() {
        return Stub.of(Partition.class, call -> switch (call.name()) {
            case "getLeaderEpoch" -> state.leaderEpoch();
            case "isLeader" -> isLeader();
            case "leaderIdIfLocal" -> isLeader() ? Optional.of(node.id()) : Optional.empty();
            case "leaderReplicaIdOpt" -> state.leaderId() >= 0 ? Optional.of(state.leaderId()) : Optional.empty();
            case "leaderLogIfLocal" -> isLeader() ? Optional.of(log()) : Optional.empty();
            case "log" -> Optional.of(log());
            default -> throw call.unsupported();
        });
    }

    private UnifiedLog log() {
        return Stub.of(UnifiedLog.class, call -> switch (call.name()) {
            case "config" -> MetadataView.logConfig(node, id.topic());
            case "dir" -> new File(logDirectory().orElseThrow(call::unsupported), id.toString());
            case "parentDir" -> logDirectory().orElseThrow(call::unsupported).getPath();
            case "logStartOffset" -> offset(asReplica(), ListOffsetsRequest.EARLIEST_TIMESTAMP);
            case "logEndOffset" -> offset(asReplica(), ListOffsetsRequest.LATEST_TIMESTAMP);
            case "highWatermark" -> offset(asConsumer(), ListOffsetsRequest.LATEST_TIMESTAMP);
            default -> throw call.unsupported();
        });
    }

    private Optional<File> logDirectory() {
        var request = new DescribeLogDirsRequest.Builder(new DescribeLogDirsRequestData().setTopics(null));
        var response = (DescribeLogDirsResponse) node.send(request.build());

        for (var directory : response.data().results()) {
            boolean hasReplica = directory.topics().stream()
                .filter(topic -> topic.name().equals(id.topic()))
                .flatMap(topic -> topic.partitions().stream())
                .anyMatch(replica -> replica.partitionIndex() == id.partition() && !replica.isFutureKey());
            if (hasReplica) {
                return Optional.of(new File(directory.logDir()).getAbsoluteFile());
            }
        }
        return Optional.empty();
    }

    private static ListOffsetsRequest.Builder asReplica() {
        return ListOffsetsRequest.Builder.forReplica(LIST_OFFSETS_VERSION, ListOffsetsRequest.DEBUGGING_REPLICA_ID);
    }

    private static ListOffsetsRequest.Builder asConsumer() {
        return ListOffsetsRequest.Builder.forConsumer(false, IsolationLevel.READ_UNCOMMITTED);
    }

    private long offset(ListOffsetsRequest.Builder request, long timestamp) {
        var partition = new ListOffsetsPartition().setPartitionIndex(id.partition()).setTimestamp(timestamp);
        var topic = new ListOffsetsTopic().setName(id.topic()).setPartitions(List.of(partition));
        request.setTargetTimes(List.of(topic));

        var response = (ListOffsetsResponse) node.send(request.build(LIST_OFFSETS_VERSION));
        var result = response.topics().get(0).partitions().get(0);
        if (result.errorCode() != 0 && !isLeader()) {
            throw new InternalsNeeded("the offsets of a follower");
        }
        return result.offset();
    }
}
