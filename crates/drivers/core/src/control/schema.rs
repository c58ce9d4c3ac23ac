//! Schema of the control messages: the tags of their fields and variants. Other crates define those of their own types.
//!
//! **Invariant:** a tag is never reused, and never gets another type. A field or variant without a tag is
//! a compile error, except in `Request` and `Response`: features register further variants of these, with tags from
//! the same range (`controller_requests` in `chronik-features`).

use chronik_controller::unclean_recovery::LogExtent;
use chronik_controller::*;
use chronik_coordinator::share_state::{
    InitialState, Open, Operation as StateOperation, Outcome as StateOutcome, Replace,
    SharePartitionKey, StateChange, StateEpoch, StateRequest, StateSummary, StoredDelivery,
    StoredRange, StoredState, Write,
};
use chronik_metadata::record::TablePosition;
use chronik_metadata::{FeatureRange, InternalEndpoint, Listener, ProducerIdBlock, StorageHealth};
use chronik_security::acl::{
    Acl, AclFilter, Operation, PatternFilter, PatternType, Permission, ResourceType, RoleEntry,
};
use chronik_security::sasl::ScramCredential;
use chronik_types::{
    BrokerEpoch, BrokerId, DirectoryId, ErrorCode, LeaderEpoch, Offset, ProducerId, Timestamp,
    TopicId, TopicPartition, TransactionProtocol, Uuid,
};

use super::DecodeError;
use super::detour::Detour;
use super::feature_requests::{FEATURE_REQUESTS, FEATURE_RESPONSES};
use super::protobuf::{Protobuf, Value, converted, delimited, last};
use crate::controller::forwarding::{ForwardOutcome, ForwardedRequest};
use crate::controller::unclean_recovery::logs::LogExtents;
use crate::messages;
use crate::node::outdated_image::NewerImage;

messages! {
    struct ForwardedRequest { 1 = timeout_ms, 2 = acls, 3 = request }
    enum ForwardOutcome {
        1 = Completed { response, visible_at },
        2 = NotController,
        3 = Unknown,
        4 = Unsupported,
        5 = RightsChanged,
    }
    enum Request {
        1 = Bootstrap(request),
        2 = CreateTopics(request),
        3 = CreatePartitions(request),
        4 = DeleteTopics(request),
        5 = AlterConfigs(request),
        6 = IncrementalAlterConfigs(request),
        7 = RegisterBroker(request),
        8 = BrokerHeartbeat(request),
        9 = UnregisterBroker(request),
        10 = AllocateProducerIds(request),
        11 = AlterPartition(request),
        26 = TransferLeadership(request),
        12 = ElectLeaders(request),
        13 = AlterPartitionReassignments(request),
        14 = UpdateFeatures(request),
        15 = AlterScramCredentials(request),
        16 = CreateAcls(request),
        17 = DeleteAcls(request),
        18 = AlterClientQuotas(request),
        29 = AlterOfflineReplicas(request),
        31 = AlterRole(request),
        33 = ReportIncompleteLeader(request),
        _ => FEATURE_REQUESTS
    }
    enum Response {
        1 = Bootstrap,
        2 = CreateTopics(result),
        3 = CreatePartitions(results),
        4 = DeleteTopics(result),
        5 = AlterConfigs(results),
        6 = IncrementalAlterConfigs(results),
        7 = RegisterBroker(result),
        8 = BrokerHeartbeat(result),
        9 = UnregisterBroker(result),
        10 = AllocateProducerIds(result),
        11 = AlterPartition(result),
        26 = TransferLeadership(result),
        12 = ElectLeaders(results),
        13 = AlterPartitionReassignments(results),
        14 = UpdateFeatures(result),
        15 = AlterScramCredentials(results),
        16 = CreateAcls(results),
        17 = DeleteAcls(results),
        18 = AlterClientQuotas(results),
        29 = AlterOfflineReplicas(result),
        31 = AlterRole(result),
        33 = ReportIncompleteLeader(result),
        19 = Throttled { response, throttle_time_ms },
        _ => FEATURE_RESPONSES
    }
    struct AllocateProducerIds { 1 = broker_id, 2 = broker_epoch }
    struct AlterClientQuotas { 1 = entities, 2 = validate_only }
    struct QuotaChanges { 1 = entity, 2 = quotas }
    struct TablePosition {
        1 = partition, 2 = offset, 3 = epoch, 4 = purged_end, 5 = replica, 6 = has_own_rows, 7 = given_up_start, 8 = given_up_end,
        9 = unchecked,
    }
    struct ResourceName { 1 = resource_type, 2 = name }
    struct AlterConfigs { 1 = resources, 2 = validate_only }
    struct IncrementalAlterConfigs { 1 = resources, 2 = validate_only }
    struct ConfigChange { 1 = name, 2 = operation, 3 = value }
    struct AlterConfigsResult { 1 = resource, 2 = result }
    struct AlterOfflineReplicas { 1 = broker_id, 2 = broker_epoch, 3 = replicas }
    struct AlterPartition { 1 = broker_id, 2 = broker_epoch, 3 = partitions, 4 = unconnected }
    struct AlterPartitionData {
        1 = topic_id, 2 = partition, 3 = leader_epoch, 4 = partition_epoch, 5 = new_isr,
        6 = recovering,
    }
    struct AlterPartitionResult { 1 = topic_id, 2 = partition, 3 = result }
    struct PartitionState {
        1 = leader, 2 = leader_epoch, 3 = isr, 4 = recovering, 5 = partition_epoch,
    }
    struct AlterPartitionReassignments { 1 = partitions, 2 = allow_replication_factor_change }
    struct ReassignPartition { 1 = topic, 2 = partition, 3 = replicas }
    struct ReassignResult { 1 = topic, 2 = partition, 3 = result }
    struct AlterScramCredentials { 1 = changes, 2 = unknown_user_key }
    struct ScramChange { 1 = user, 2 = mechanism, 3 = credential }
    struct Bootstrap { 1 = cluster_id, 2 = features, 3 = users, 4 = unknown_user_key }
    struct BrokerHeartbeat {
        1 = broker_id, 2 = broker_epoch, 3 = is_caught_up, 4 = wants_fence, 5 = wants_shutdown,
        6 = disk_full, 7 = disk_stalled, 8 = disk_was_stalled, 9 = has_crashed, 10 = cordoned,
        11 = ignores_case, 12 = sync_micros, 13 = disk_slow, 14 = file,
    }
    struct FileSettings {
        1 = min_isr, 2 = offsets_replicas, 3 = transaction_replicas, 4 = transaction_min_isr,
        5 = share_replicas, 6 = share_min_isr,
    }
    struct BrokerHeartbeatReply { 1 = is_caught_up, 2 = is_fenced, 3 = should_shut_down }
    struct CreateAcls { 1 = acls }
    struct DeleteAcls { 1 = filters }
    struct AlterRole { 1 = name, 2 = action, 3 = add, 4 = remove }
    enum RoleAction { 1 = Create, 2 = Update, 3 = Delete }
    struct RoleEntry { 1 = role, 2 = member }
    struct CreatePartitions { 1 = topics, 2 = validate_only, 3 = client }
    struct CreatePartitionsTopic { 1 = name, 2 = count, 3 = assignments }
    struct CreateTopics { 1 = topics, 2 = validate_only, 3 = client }
    struct CreatableTopic {
        1 = name, 2 = topic_id, 3 = num_partitions, 4 = replication_factor, 5 = assignments,
        6 = configs,
    }
    struct ReplicaAssignment { 1 = partition, 2 = brokers }
    struct CreateTopicResult { 1 = name, 2 = result }
    struct CreatedTopic { 1 = topic_id, 2 = num_partitions, 3 = replication_factor, 4 = configs }
    struct EffectiveConfig { 1 = name, 2 = value, 3 = source, 4 = is_sensitive }
    struct DeleteTopics { 1 = topics, 2 = client, 3 = safeguards }
    struct TopicReference { 1 = name, 2 = topic_id }
    struct DeleteTopicResult { 1 = name, 2 = topic_id, 3 = result }
    enum ElectionType { 1 = Preferred, 2 = Unclean, 3 = Recovery, 4 = AcceptLoss }
    struct ElectLeaders { 1 = election, 2 = partitions, 3 = best }
    struct BestReplica { 1 = tp, 2 = leader_epoch, 3 = broker_id, 4 = broker_epoch, 5 = is_complete }
    struct LogExtents { 1 = broker_epoch, 2 = logs }
    struct LogExtent { 1 = start, 2 = end, 3 = last_epoch, 4 = epoch_starts, 5 = high_watermark }
    struct NewerImage { 1 = end, 2 = serves_clients }
    struct Detour { 1 = to, 2 = kind, 3 = head, 4 = timeout_ms }
    struct ElectLeaderResult { 1 = topic, 2 = partition, 3 = result }
    struct RegisterBroker {
        1 = broker_id, 2 = cluster_id, 3 = incarnation, 4 = listeners, 5 = internal, 6 = rack,
        7 = directories, 8 = features, 9 = earlier_incarnations, 10 = storage, 11 = clean_shutdown,
        12 = cached_topics, 13 = was_running,
    }
    struct ReportIncompleteLeader { 1 = broker_id, 2 = broker_epoch, 3 = tp, 4 = leader_epoch }
    struct TransferLeadership {
        1 = broker_id, 2 = broker_epoch, 3 = topic_id, 4 = partition, 5 = leader_epoch, 6 = to,
    }
    struct UpdateFeatures { 1 = updates, 2 = validate_only }
    struct FeatureUpdate { 1 = name, 2 = level, 3 = upgrade_type }
    struct FeatureRange { 1 = name, 2 = min, 3 = max }
    struct InternalEndpoint { 1 = host, 2 = port }
    struct Listener { 1 = name, 2 = host, 3 = port, 4 = security_protocol }
    struct ProducerIdBlock { 1 = first, 2 = len }
    struct Acl {
        1 = resource_type, 2 = pattern_type, 3 = resource, 4 = principal, 5 = host, 6 = operation,
        7 = permission,
    }
    struct AclFilter {
        1 = resource_type, 2 = pattern, 3 = resource, 4 = principal, 5 = host, 6 = operation,
        7 = permission,
    }
    enum PatternFilter { 1 = Any, 2 = Match, 3 = Exact(pattern) }
    struct ScramCredential { 1 = salt, 2 = iterations, 3 = stored_key, 4 = server_key }
    enum StorageHealth { 1 = Lossy, 2 = Intact }
    enum TransactionProtocol { 1 = V1, 2 = V2 }
    struct ApiError { 1 = code, 2 = message }
    struct MutatingClient { 1 = user, 2 = client_id, 3 = strict }
    struct StateRequest { 1 = key, 2 = operation }
    struct SharePartitionKey { 1 = group, 2 = tp }
    struct TopicPartition { 1 = topic_id, 2 = partition }
    enum StateOperation { 1 = Open(open), 2 = Write(write), 3 = Describe, 4 = Replace(replace) }
    struct Open { 1 = leader_epoch, 2 = epoch_starts }
    struct Write { 1 = leader_epoch, 2 = epoch, 3 = change }
    struct Replace { 1 = coordinator_epoch, 2 = expected, 3 = new }
    struct InitialState { 1 = group_epoch, 2 = start }
    enum StateOutcome { 1 = Done, 2 = Opened(state), 3 = Described(summary) }
    struct StateSummary { 1 = epoch, 2 = leader_epoch, 3 = start, 4 = completed }
    struct StoredState { 1 = epoch, 2 = start, 3 = ranges }
    struct StateEpoch { 1 = group_epoch, 2 = created }
    struct StateChange { 1 = start, 2 = ranges }
    struct StoredRange { 1 = first, 2 = last, 3 = state, 4 = delivery_count, 5 = delay_end }
    enum StoredDelivery { 1 = Available, 2 = Archiving, 3 = Acknowledged, 4 = Archived }
}

converted! {
    BrokerEpoch as i64: |epoch| epoch.0, |epoch| Some(Self(epoch));
    BrokerId as i32: |id| id.0, |id| Some(Self(id));
    DirectoryId as Uuid: |id| id.0, |id| Some(Self(id));
    LeaderEpoch as i32: |epoch| epoch.0, |epoch| Some(Self(epoch));
    Offset as i64: |offset| offset.0, |offset| Some(Self(offset));
    ProducerId as i64: |id| id.0, |id| Some(Self(id));
    Timestamp as i64: |time| time.0, |time| Some(Self(time));
    TopicId as Uuid: |id| id.0, |id| Some(Self(id));
    Operation as i8: |operation| operation.code(), Self::from_code;
    PatternType as i8: |pattern| pattern.code(), Self::from_code;
    Permission as i8: |permission| permission.code(), Self::from_code;
    ResourceType as i8: |resource| resource.code(), Self::from_code;
    // Only errors are encoded. A code of a newer version is still an error.
    ErrorCode as i16: |error| error.code(),
        |code| (code != 0).then(|| Self::from_code(code).unwrap_or(Self::UnknownServerError));
}

/// The response in [`Response::Throttled`], which is of another kind: the depth of a message is limited.
impl Protobuf for Box<Response> {
    fn put(&self, tag: u32, out: &mut Vec<u8>) {
        Response::put(self, tag, out);
    }

    fn get(value: Value<'_>) -> Result<Self, DecodeError> {
        const THROTTLED: u32 = 19;
        match last(delimited(value)?, &[THROTTLED])? {
            Some(_) => Err(DecodeError),
            None => Response::get(value).map(Self::new),
        }
    }
}
