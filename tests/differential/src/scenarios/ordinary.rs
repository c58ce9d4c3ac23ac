//! An ordinary request of every API in every version.

use std::fmt::Debug;

use chronik_protocol::api::{ApiKey, SUPPORTED_APIS};
use chronik_protocol::codec::Request;
use chronik_protocol::compression::CompressionType;
use chronik_protocol::header;
use chronik_protocol::messages::*;
use chronik_types::Uuid;

use super::transactions::{self, Producer};
use super::{cluster, ordinary_groups, setup};
use crate::batches;
use crate::session::{CLIENT_ID, CORRELATION_ID, Failure, Session};

/// Topic of the ordinary requests.
const TOPIC: &str = "ordinary";
/// Group of the ordinary requests.
pub const GROUP: &str = "ordinary-group";

pub fn every_api_and_version(s: &mut Session) -> Result<(), Failure> {
    let facts = prepare(s)?;
    for (key, _) in SUPPORTED_APIS {
        for version in setup::versions(*key) {
            if *key == ApiKey::DeleteTopics {
                setup::await_no_topic(s, "doomed")?;
                setup::topic(s, "doomed", 1, &[])?;
            }
            visit(*key, version, &facts, &mut Ask { session: s })?;
        }
    }
    Ok(())
}

/// Values that ordinary requests need.
#[derive(Clone, Copy, Debug)]
pub struct Facts {
    /// The name of the topic in the requests.
    pub name: &'static str,
    /// Its ID.
    pub topic: Uuid,
}

/// Creates the topic with records, the coordinators and a user.
pub fn prepare(s: &mut Session) -> Result<Facts, Failure> {
    let topic = match setup::topic(s, TOPIC, 2, &[]) {
        Ok(id) => id,
        Err(Failure::Preparation(_)) => setup::topic_id(s, TOPIC)?,
        Err(error) => return Err(error),
    };
    setup::coordinator(s, GROUP)?;
    setup::transaction_coordinator(s)?;
    s.prepare(0, &new_user("alice"))?;
    setup::produce(s, TOPIC, 0, &batches::records(3, CompressionType::None))?;
    Ok(Facts { name: TOPIC, topic })
}

/// Visitor for a request of any type.
pub trait Visitor {
    /// Called once.
    fn visit<'q, M>(&mut self, version: i16, request: M) -> Result<(), Failure>
    where
        M: Request<'q>,
        for<'r> M::Response<'r>: Debug;
}

struct Ask<'s> {
    session: &'s mut Session,
}

impl Visitor for Ask<'_> {
    fn visit<'q, M>(&mut self, version: i16, request: M) -> Result<(), Failure>
    where
        M: Request<'q>,
        for<'r> M::Response<'r>: Debug,
    {
        let label = format!("{} v{version}", M::KEY.name());
        self.session.call(&label, version, &request).map(|_| ())
    }
}

/// Visitor that encodes the request as a frame with its length.
#[derive(Debug, Default)]
pub struct Frame(pub Vec<u8>);

impl Visitor for Frame {
    fn visit<'q, M>(&mut self, version: i16, request: M) -> Result<(), Failure>
    where
        M: Request<'q>,
        for<'r> M::Response<'r>: Debug,
    {
        self.0 =
            header::encode_request(CORRELATION_ID, Some(CLIENT_ID), version, &request)?.to_vec();
        Ok(())
    }
}

/// Calls `visitor` with the ordinary request of an API and version.
pub fn visit(
    key: ApiKey,
    version: i16,
    facts: &Facts,
    visitor: &mut impl Visitor,
) -> Result<(), Failure> {
    match key {
        ApiKey::Produce => {
            let batch = batches::records(2, CompressionType::None);
            visitor.visit(version, produce(version, facts, &batch))
        }
        ApiKey::Fetch => visitor.visit(version, fetch(version, facts)),
        ApiKey::ListOffsets => visitor.visit(version, list_offsets(facts)),
        ApiKey::Metadata => visitor.visit(version, setup::metadata_of(facts.name, true)),
        ApiKey::OffsetCommit => visitor.visit(version, offset_commit(version, facts)),
        ApiKey::OffsetFetch => visitor.visit(version, offset_fetch(version, facts)),
        ApiKey::FindCoordinator => visitor.visit(version, find_coordinator(version)),
        ApiKey::JoinGroup => visitor.visit(version, join_group()),
        ApiKey::Heartbeat => visitor.visit(version, heartbeat()),
        ApiKey::LeaveGroup => visitor.visit(version, leave_group(version)),
        ApiKey::SyncGroup => visitor.visit(version, sync_group()),
        _ => visit_admin(key, version, facts, visitor),
    }
}

fn visit_admin(
    key: ApiKey,
    version: i16,
    facts: &Facts,
    visitor: &mut impl Visitor,
) -> Result<(), Failure> {
    match key {
        ApiKey::DescribeGroups => visitor.visit(
            version,
            DescribeGroupsRequest { groups: vec![GROUP.into()], ..Default::default() },
        ),
        ApiKey::ListGroups => visitor.visit(version, ListGroupsRequest::default()),
        ApiKey::ApiVersions => visitor.visit(
            version,
            ApiVersionsRequest {
                client_software_name: "differential".into(),
                client_software_version: "1.0".into(),
                ..Default::default()
            },
        ),
        ApiKey::CreateTopics => visitor.visit(version, create_topics(version)),
        ApiKey::DeleteTopics => visitor.visit(version, delete_topics(version)),
        ApiKey::DeleteRecords => visitor.visit(version, delete_records(facts)),
        ApiKey::InitProducerId => visitor.visit(
            version,
            InitProducerIdRequest {
                transactional_id: None,
                transaction_timeout_ms: 60_000,
                ..Default::default()
            },
        ),
        ApiKey::OffsetForLeaderEpoch => {
            visitor.visit(version, offset_for_leader_epoch(version, facts))
        }
        ApiKey::CreatePartitions => visitor.visit(version, create_partitions(facts)),
        ApiKey::DeleteGroups => visitor
            .visit(version, DeleteGroupsRequest { groups_names: vec!["no-such-group".into()] }),
        ApiKey::OffsetDelete => visitor.visit(version, offset_delete(facts)),
        ApiKey::WriteTxnMarkers => visitor.visit(version, write_txn_markers(facts)),
        _ => visit_transactions(key, version, facts, visitor),
    }
}

/// Requests of a producer whose transactional ID is unknown.
fn visit_transactions(
    key: ApiKey,
    version: i16,
    facts: &Facts,
    visitor: &mut impl Visitor,
) -> Result<(), Failure> {
    let producer = Producer { name: "ordinary-producer".to_owned(), id: 1_000_000, epoch: 3 };
    match key {
        ApiKey::AddPartitionsToTxn => {
            visitor.visit(version, producer.add(version, &[(facts.name, &[0])], false))
        }
        ApiKey::AddOffsetsToTxn => visitor.visit(version, producer.add_offsets(GROUP)),
        ApiKey::EndTxn => visitor.visit(version, producer.end(true)),
        ApiKey::TxnOffsetCommit => {
            let mut request = producer.commit_offsets(GROUP, &[(facts.name, &[0])], 2);
            request.topics[0].topic_id = facts.topic;
            visitor.visit(version, request)
        }
        ApiKey::DescribeTransactions => {
            visitor.visit(version, transactions::describe(&[facts.name]))
        }
        ApiKey::ListTransactions => visitor.visit(
            version,
            ListTransactionsRequest {
                state_filters: vec!["Ongoing".into()],
                producer_id_filters: vec![1_000_000],
                ..Default::default()
            },
        ),
        _ => visit_describe(key, version, facts, visitor),
    }
}

fn visit_describe(
    key: ApiKey,
    version: i16,
    facts: &Facts,
    visitor: &mut impl Visitor,
) -> Result<(), Failure> {
    match key {
        ApiKey::ElectLeaders => visitor.visit(version, cluster::elect(0, &[(facts.name, &[0])])),
        ApiKey::AlterPartitionReassignments => {
            visitor.visit(version, cluster::reassign(facts.name, &[(0, Some(&[1]))]))
        }
        ApiKey::ListPartitionReassignments => {
            visitor.visit(version, cluster::list(Some(&[(facts.name, &[0])])))
        }
        ApiKey::UpdateFeatures => {
            visitor.visit(version, cluster::update(&[("metadata.version", 33, 1)]))
        }
        ApiKey::UnregisterBroker => {
            visitor.visit(version, UnregisterBrokerRequest { broker_id: 7 })
        }
        ApiKey::AddRaftVoter => visitor.visit(version, cluster::add_voter("wrong", 2)),
        ApiKey::RemoveRaftVoter => visitor.visit(version, cluster::remove_voter("wrong", 2)),
        ApiKey::DescribeConfigs => visitor.visit(version, describe_configs(version, facts)),
        ApiKey::AlterConfigs => visitor.visit(version, alter_configs(facts)),
        ApiKey::IncrementalAlterConfigs => visitor.visit(version, incremental_alter_configs(facts)),
        ApiKey::AlterReplicaLogDirs => {
            visitor.visit(version, super::describe::move_to("/nowhere", &[(facts.name, &[0])]))
        }
        ApiKey::DescribeLogDirs => visitor.visit(version, describe_log_dirs(facts)),
        ApiKey::DescribeQuorum => visitor.visit(version, describe_quorum()),
        ApiKey::DescribeCluster => visitor.visit(version, DescribeClusterRequest::default()),
        ApiKey::DescribeProducers => visitor.visit(
            version,
            DescribeProducersRequest {
                topics: vec![DescribeProducersTopicRequest {
                    name: facts.name.into(),
                    partition_indexes: vec![0],
                }],
            },
        ),
        ApiKey::ListConfigResources => {
            visitor.visit(version, ListConfigResourcesRequest::default())
        }
        ApiKey::DescribeTopicPartitions => visitor.visit(
            version,
            DescribeTopicPartitionsRequest {
                topics: vec![DescribeTopicPartitionsTopicRequest { name: facts.name.into() }],
                ..Default::default()
            },
        ),
        _ => visit_security(key, version, facts, visitor),
    }
}

fn new_user(name: &'static str) -> AlterUserScramCredentialsRequest<'static> {
    let upsertion = ScramCredentialUpsertion {
        name: name.into(),
        mechanism: 1,
        iterations: 4096,
        salt: vec![1; 16].into(),
        salted_password: vec![2; 32].into(),
    };
    AlterUserScramCredentialsRequest { upsertions: vec![upsertion], ..Default::default() }
}

/// A quota of a client that sends no requests.
fn new_quota() -> AlterClientQuotasRequest<'static> {
    let part = QuotaEntityPart { entity_type: "client-id".into(), entity_name: Some("x".into()) };
    let op = QuotaOperation { key: "producer_byte_rate".into(), value: 1000.0, remove: false };
    let entry = AlteredQuotaEntity { entity: vec![part], ops: vec![op] };
    AlterClientQuotasRequest { entries: vec![entry], ..Default::default() }
}

/// Requests to a broker without an authorizer, on a listener without SASL.
fn visit_security(
    key: ApiKey,
    version: i16,
    facts: &Facts,
    visitor: &mut impl Visitor,
) -> Result<(), Failure> {
    // Any resource, operation and permission.
    const ANY: i8 = 1;
    match key {
        ApiKey::SaslHandshake => {
            visitor.visit(version, SaslHandshakeRequest { mechanism: "PLAIN".into() })
        }
        ApiKey::SaslAuthenticate => {
            let auth_bytes = b"\0alice\0secret".as_slice().into();
            visitor.visit(version, SaslAuthenticateRequest { auth_bytes })
        }
        ApiKey::DescribeAcls => visitor.visit(
            version,
            DescribeAclsRequest {
                resource_type_filter: ANY,
                resource_name_filter: None,
                pattern_type_filter: ANY,
                principal_filter: None,
                host_filter: None,
                operation: ANY,
                permission_type: ANY,
            },
        ),
        ApiKey::CreateAcls => {
            let creation = AclCreation {
                resource_type: 2,
                resource_name: facts.name.into(),
                principal: "User:alice".into(),
                host: "*".into(),
                operation: 3,
                permission_type: 3,
                ..Default::default()
            };
            visitor.visit(version, CreateAclsRequest { creations: vec![creation] })
        }
        ApiKey::DeleteAcls => {
            let filter = DeleteAclsFilter {
                resource_type_filter: ANY,
                resource_name_filter: None,
                pattern_type_filter: ANY,
                principal_filter: Some("User:alice".into()),
                host_filter: None,
                operation: ANY,
                permission_type: ANY,
            };
            visitor.visit(version, DeleteAclsRequest { filters: vec![filter] })
        }
        ApiKey::DescribeUserScramCredentials => {
            let users = ["alice", "unknown"].map(|name| ScramUserName { name: name.into() });
            let users = Some(users.into());
            visitor.visit(version, DescribeUserScramCredentialsRequest { users })
        }
        ApiKey::DescribeClientQuotas => {
            visitor.visit(version, DescribeClientQuotasRequest::default())
        }
        ApiKey::AlterClientQuotas => visitor.visit(version, new_quota()),
        ApiKey::AlterUserScramCredentials => visitor.visit(version, new_user("bob")),
        _ => ordinary_groups::visit(key, version, facts, visitor),
    }
}

/// A marker without a transaction, in a partition that no other request reads.
fn write_txn_markers(facts: &Facts) -> WriteTxnMarkersRequest<'static> {
    let topic = WritableTxnMarkerTopic { name: facts.name.into(), partition_indexes: vec![1] };
    let marker =
        WritableTxnMarker { producer_id: 1_000_000, topics: vec![topic], ..Default::default() };
    WriteTxnMarkersRequest { markers: vec![marker] }
}

fn produce<'a>(version: i16, facts: &Facts, batch: &'a [u8]) -> ProduceRequest<'a> {
    let mut request = setup::produce_request(facts.name, 0, batch);
    if version >= 13 {
        request.topic_data[0].topic_id = facts.topic;
    }
    request
}

fn fetch(version: i16, facts: &Facts) -> FetchRequest<'static> {
    let partition =
        FetchPartition { fetch_offset: 0, partition_max_bytes: 1 << 20, ..Default::default() };
    let topic = FetchTopic {
        topic: facts.name.into(),
        topic_id: if version >= 13 { facts.topic } else { Uuid::ZERO },
        partitions: vec![partition],
    };
    FetchRequest {
        max_wait_ms: 100,
        min_bytes: 1,
        topics: vec![topic],
        session_epoch: -1,
        ..Default::default()
    }
}

fn list_offsets(facts: &Facts) -> ListOffsetsRequest<'static> {
    let partition = |partition_index, timestamp| ListOffsetsPartition {
        partition_index,
        timestamp,
        ..Default::default()
    };
    ListOffsetsRequest {
        replica_id: -1,
        topics: vec![ListOffsetsTopic {
            name: facts.name.into(),
            partitions: vec![partition(0, batches::T0 + 1), partition(1, -1)],
        }],
        ..Default::default()
    }
}

/// The topic ID for the versions of OffsetCommit and OffsetFetch that have one.
fn topic_id(version: i16, facts: &Facts) -> Uuid {
    if version >= 10 { facts.topic } else { Uuid::ZERO }
}

fn offset_commit(version: i16, facts: &Facts) -> OffsetCommitRequest<'static> {
    let partition = OffsetCommitRequestPartition {
        partition_index: 0,
        committed_offset: 2,
        committed_metadata: Some("a note".into()),
        ..Default::default()
    };
    OffsetCommitRequest {
        group_id: GROUP.into(),
        topics: vec![OffsetCommitRequestTopic {
            name: facts.name.into(),
            topic_id: topic_id(version, facts),
            partitions: vec![partition],
        }],
        ..Default::default()
    }
}

fn offset_fetch(version: i16, facts: &Facts) -> OffsetFetchRequest<'static> {
    if version < 8 {
        return OffsetFetchRequest {
            group_id: GROUP.into(),
            topics: Some(vec![OffsetFetchRequestTopic {
                name: facts.name.into(),
                partition_indexes: vec![0, 1],
            }]),
            ..Default::default()
        };
    }
    let group = OffsetFetchRequestGroup {
        group_id: GROUP.into(),
        topics: Some(vec![OffsetFetchRequestTopics {
            name: facts.name.into(),
            topic_id: topic_id(version, facts),
            partition_indexes: vec![0, 1],
        }]),
        ..Default::default()
    };
    OffsetFetchRequest { groups: vec![group], ..Default::default() }
}

fn find_coordinator(version: i16) -> FindCoordinatorRequest<'static> {
    if version < 4 {
        return FindCoordinatorRequest { key: GROUP.into(), ..Default::default() };
    }
    FindCoordinatorRequest { coordinator_keys: vec![GROUP.into()], ..Default::default() }
}

fn join_group() -> JoinGroupRequest<'static> {
    JoinGroupRequest {
        group_id: "ordinary-members".into(),
        session_timeout_ms: 6000,
        rebalance_timeout_ms: 6000,
        member_id: "no-such-member".into(),
        protocol_type: "consumer".into(),
        protocols: vec![JoinGroupRequestProtocol {
            name: "range".into(),
            metadata: vec![0, 1].into(),
        }],
        ..Default::default()
    }
}

fn heartbeat() -> HeartbeatRequest<'static> {
    HeartbeatRequest {
        group_id: GROUP.into(),
        generation_id: 1,
        member_id: "no-such-member".into(),
        ..Default::default()
    }
}

fn leave_group(version: i16) -> LeaveGroupRequest<'static> {
    if version < 3 {
        return LeaveGroupRequest {
            group_id: GROUP.into(),
            member_id: "no-such-member".into(),
            ..Default::default()
        };
    }
    let member = MemberIdentity { member_id: "no-such-member".into(), ..Default::default() };
    LeaveGroupRequest { group_id: GROUP.into(), members: vec![member], ..Default::default() }
}

fn sync_group() -> SyncGroupRequest<'static> {
    SyncGroupRequest {
        group_id: GROUP.into(),
        generation_id: 1,
        member_id: "no-such-member".into(),
        protocol_type: Some("consumer".into()),
        protocol_name: Some("range".into()),
        assignments: vec![SyncGroupRequestAssignment {
            member_id: "no-such-member".into(),
            assignment: vec![1].into(),
        }],
        ..Default::default()
    }
}

fn create_topics(version: i16) -> CreateTopicsRequest<'static> {
    let topic = CreatableTopic {
        name: format!("created-v{version}").into(),
        num_partitions: 3,
        replication_factor: 1,
        configs: vec![CreatableTopicConfig {
            name: "retention.ms".into(),
            value: Some("86400000".into()),
        }],
        ..Default::default()
    };
    CreateTopicsRequest { topics: vec![topic], timeout_ms: 5000, validate_only: false }
}

fn delete_topics(version: i16) -> DeleteTopicsRequest<'static> {
    if version < 6 {
        return DeleteTopicsRequest {
            topic_names: vec!["doomed".into()],
            timeout_ms: 5000,
            ..Default::default()
        };
    }
    let topic = DeleteTopicState { name: Some("doomed".into()), topic_id: Uuid::ZERO };
    DeleteTopicsRequest { topics: vec![topic], timeout_ms: 5000, ..Default::default() }
}

fn delete_records(facts: &Facts) -> DeleteRecordsRequest<'static> {
    let partition = DeleteRecordsPartition { partition_index: 0, offset: 1 };
    DeleteRecordsRequest {
        topics: vec![DeleteRecordsTopic { name: facts.name.into(), partitions: vec![partition] }],
        timeout_ms: 5000,
    }
}

fn offset_for_leader_epoch(version: i16, facts: &Facts) -> OffsetForLeaderEpochRequest<'static> {
    let partition =
        OffsetForLeaderPartition { partition: 0, current_leader_epoch: -1, leader_epoch: 0 };
    OffsetForLeaderEpochRequest {
        replica_id: if version >= 3 { -1 } else { -2 },
        topics: vec![OffsetForLeaderTopic {
            topic: facts.name.into(),
            partitions: vec![partition],
        }],
    }
}

fn create_partitions(facts: &Facts) -> CreatePartitionsRequest<'static> {
    let topic = CreatePartitionsTopic { name: facts.name.into(), count: 4, assignments: None };
    CreatePartitionsRequest { topics: vec![topic], timeout_ms: 5000, validate_only: true }
}

fn offset_delete(facts: &Facts) -> OffsetDeleteRequest<'static> {
    OffsetDeleteRequest {
        group_id: GROUP.into(),
        topics: vec![OffsetDeleteRequestTopic {
            name: facts.name.into(),
            partitions: vec![OffsetDeleteRequestPartition { partition_index: 1 }],
        }],
    }
}

fn describe_configs(version: i16, facts: &Facts) -> DescribeConfigsRequest<'static> {
    DescribeConfigsRequest {
        resources: vec![DescribeConfigsResource {
            resource_type: 2,
            resource_name: facts.name.into(),
            configuration_keys: None,
        }],
        include_synonyms: true,
        include_documentation: version >= 3,
    }
}

fn alter_configs(facts: &Facts) -> AlterConfigsRequest<'static> {
    AlterConfigsRequest {
        resources: vec![AlterConfigsResource {
            resource_type: 2,
            resource_name: facts.name.into(),
            configs: vec![AlterConfigsAlterableConfig {
                name: "segment.ms".into(),
                value: Some("1000000".into()),
            }],
        }],
        validate_only: true,
    }
}

fn incremental_alter_configs(facts: &Facts) -> IncrementalAlterConfigsRequest<'static> {
    IncrementalAlterConfigsRequest {
        resources: vec![IncrementalAlterConfigsResource {
            resource_type: 2,
            resource_name: facts.name.into(),
            configs: vec![IncrementalAlterConfigsAlterableConfig {
                name: "segment.ms".into(),
                config_operation: 0,
                value: Some("1000000".into()),
            }],
        }],
        validate_only: true,
    }
}

fn describe_log_dirs(facts: &Facts) -> DescribeLogDirsRequest<'static> {
    let topic = DescribableLogDirTopic { topic: facts.name.into(), partitions: vec![0] };
    DescribeLogDirsRequest { topics: Some(vec![topic]), ..Default::default() }
}

fn describe_quorum() -> DescribeQuorumRequest<'static> {
    DescribeQuorumRequest {
        topics: vec![DescribeQuorumRequestTopicData {
            topic_name: "__cluster_metadata".into(),
            partitions: vec![DescribeQuorumRequestPartitionData { partition_index: 0 }],
        }],
    }
}
