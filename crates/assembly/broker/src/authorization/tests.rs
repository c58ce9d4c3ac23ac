//! The rights of requests, through the router.

mod questions;
mod streams_groups;
pub(crate) mod teams;

use chronik_config::Authorizer;
use chronik_controller::{CreateAcls, DeleteAcls, FeatureUpdate, Request, UpdateFeatures};
use chronik_protocol::batch::BatchBuilder;
use chronik_protocol::codec::{Records, Request as ProtocolRequest};
use chronik_protocol::header::decode_response;
use chronik_protocol::messages::*;
use chronik_security::acl::{Acl, AclFilter, PatternType, Permission};
use chronik_types::{ProducerEpoch, ProducerId, Timestamp, Uuid};

use super::*;
use crate::testing::{Cluster, send_as, wait_for};

/// Entries `user operation type resource`, which allow unless the operation has the prefix `!`.
pub(crate) fn acls(texts: &[&str]) -> Vec<Acl> {
    let parse = |text: &&str| {
        let [user, operation, kind, resource] =
            text.split(' ').collect::<Vec<_>>().try_into().unwrap();
        let name = operation.trim_start_matches('!');
        let known = |known: &&Operation| format!("{known:?}") == name;
        Acl {
            resource_type: match kind {
                "topic" => ResourceType::Topic,
                "group" => ResourceType::Group,
                _ => ResourceType::Cluster,
            },
            pattern_type: PatternType::Literal,
            resource: resource.into(),
            principal: if user.contains(':') { user.into() } else { format!("User:{user}").into() },
            host: "*".into(),
            operation: *Operation::ALL_VALUES.iter().find(known).unwrap(),
            permission: if operation == name { Permission::Allow } else { Permission::Deny },
        }
    };
    texts.iter().map(parse).collect()
}

/// A broker with the topics `open` and `secret`, and these entries.
async fn cluster(texts: &[&str]) -> Cluster {
    // The client ID of all requests is `test`, which gives no rights.
    let super_users = ["User:admin", "User:test"].map(str::to_owned).into();
    let cluster = Cluster::restricted(Authorizer { super_users, allow_without_acl: false }).await;
    for topic in ["open", "secret"] {
        cluster.create_topic(topic, 1, &[1]);
    }
    cluster.controller.handle(Request::CreateAcls(CreateAcls { acls: acls(texts) }));
    cluster
}

async fn ask<R: ProtocolRequest<'static>>(
    cluster: &Cluster,
    user: &str,
    version: i16,
    request: &R,
) -> R::Response<'static> {
    let bytes = send_as(cluster.broker(1), user, version, request).await.expect("a response");
    decode_response::<R>(Vec::leak(bytes.to_vec()), version).unwrap().1
}

fn offsets_of(topics: &[&'static str]) -> ListOffsetsRequest<'static> {
    let topic = |name: &&'static str| ListOffsetsTopic {
        name: (*name).into(),
        partitions: vec![ListOffsetsPartition { timestamp: -1, ..Default::default() }],
    };
    ListOffsetsRequest { topics: topics.iter().map(topic).collect(), ..Default::default() }
}

#[tokio::test]
pub(crate) async fn topics_without_a_right_are_denied_whether_they_exist_or_not() {
    let cluster = cluster(&["alice Describe topic open"]).await;
    let request = offsets_of(&["open", "secret", "missing"]);
    let errors = |response: ListOffsetsResponse<'_>| -> Vec<i16> {
        response.topics.iter().map(|topic| topic.partitions[0].error_code).collect()
    };
    assert_eq!(errors(ask(&cluster, "alice", 7, &request).await), [0, 29, 29]);
    assert_eq!(errors(ask(&cluster, "admin", 7, &request).await), [0, 0, 3]);
    let metadata = MetadataRequest { topics: None, ..Default::default() };
    let visible = ask(&cluster, "alice", 12, &metadata).await.topics;
    assert_eq!(
        visible.iter().map(|topic| topic.name.as_deref()).collect::<Vec<_>>(),
        [Some("open")]
    );
    let named =
        |name: &'static str| MetadataRequestTopic { name: Some(name.into()), ..Default::default() };
    let topics = Some(vec![named("secret"), named("missing")]);
    let request = MetadataRequest { topics, ..Default::default() };
    for topic in ask(&cluster, "alice", 12, &request).await.topics {
        assert_eq!((topic.error_code, topic.topic_id, topic.partitions.len()), (29, Uuid::ZERO, 0));
    }
    cluster.stop().await;
}

#[tokio::test]
async fn records_require_a_right_for_each_direction_and_revocations_apply_at_once() {
    let cluster = cluster(&["alice Read topic open"]).await;
    let produce = ProduceRequest {
        acks: 1,
        timeout_ms: 1_000,
        topic_data: vec![TopicProduceData {
            name: "open".into(),
            partition_data: vec![PartitionProduceData::default()],
            ..Default::default()
        }],
        ..Default::default()
    };
    let response = ask(&cluster, "alice", 9, &produce).await;
    assert_eq!(response.responses[0].partition_responses[0].error_code, 29);
    let fetch = FetchRequest {
        session_epoch: -1,
        max_bytes: 1_000,
        topics: vec![FetchTopic {
            topic: "open".into(),
            partitions: vec![FetchPartition::default()],
            ..Default::default()
        }],
        ..Default::default()
    };
    let error =
        async |user| ask(&cluster, user, 11, &fetch).await.responses[0].partitions[0].error_code;
    assert_eq!((error("alice").await, error("bob").await), (0, 29));
    let filters = vec![AclFilter::default()];
    cluster.controller.handle(Request::DeleteAcls(DeleteAcls { filters }));
    assert_eq!(error("alice").await, 29);
    cluster.stop().await;
}

#[tokio::test]
async fn groups_and_the_cluster_have_their_own_errors() {
    let cluster = cluster(&["alice Read group mine", "alice Write topic open"]).await;
    let heartbeat = async |group: &'static str| {
        let request = HeartbeatRequest { group_id: group.into(), ..Default::default() };
        ask(&cluster, "alice", 4, &request).await.error_code
    };
    assert_eq!(heartbeat("other").await, 30);
    assert_ne!(heartbeat("mine").await, 30);
    let acls = DescribeAclsRequest {
        resource_type_filter: 1,
        resource_name_filter: None,
        pattern_type_filter: 1,
        principal_filter: None,
        host_filter: None,
        operation: 1,
        permission_type: 1,
    };
    assert_eq!(ask(&cluster, "alice", 3, &acls).await.error_code, 31);
    assert_eq!(ask(&cluster, "admin", 3, &acls).await.resources.len(), 2);
    let request = InitProducerIdRequest { transactional_id: None, ..Default::default() };
    assert_eq!(ask(&cluster, "bob", 4, &request).await.error_code, 31);
    assert_ne!(
        ask(&cluster, "alice", 4, &request).await.error_code,
        31,
        "WRITE on a topic suffices"
    );
    cluster.stop().await;
}

#[tokio::test]
async fn a_consumer_group_has_and_shows_only_topics_that_the_client_may_describe() {
    let rights = ["alice Read group g", "alice Describe topic open", "bob Describe group g"];
    let cluster = cluster(&rights).await;
    cluster.create_topic(chronik_types::internal_topics::CONSUMER_OFFSETS, 1, &[1]);
    let join = async |user, topics: &[&'static str], pattern: &'static str| {
        let request = ConsumerGroupHeartbeatRequest {
            group_id: "g".into(),
            member_id: "member".into(),
            rebalance_timeout_ms: 60_000,
            subscribed_topic_names: Some(topics.iter().map(|topic| (*topic).into()).collect()),
            subscribed_topic_regex: Some(pattern.into()),
            topic_partitions: Some(Vec::new()),
            ..Default::default()
        };
        let heartbeat = async || ask(&cluster, user, 1, &request).await.error_code;
        wait_for("the shard is loaded", heartbeat, |code| {
            *code != ErrorCode::CoordinatorLoadInProgress.code()
        })
        .await
    };
    assert_eq!(join("alice", &["open"], "").await, ErrorCode::UnsupportedVersion.code());
    let updates = vec![FeatureUpdate { name: "group.version".into(), level: 1, upgrade_type: 1 }];
    let enable = UpdateFeatures { updates, validate_only: false };
    cluster.controller.handle(Request::UpdateFeatures(enable));
    assert_eq!(join("bob", &[], ".*").await, GROUP_DENIED);
    assert_eq!(join("alice", &["open", "secret"], "").await, TOPIC_DENIED);
    assert_eq!(join("alice", &[], "(").await, ErrorCode::InvalidRegularExpression.code());
    assert_eq!(join("alice", &[], ".*").await, 0);

    let group_ids = vec!["g".into(), "other".into()];
    let describe = ConsumerGroupDescribeRequest { group_ids, include_authorized_operations: true };
    let [denied, group] = ask(&cluster, "alice", 1, &describe).await.groups.try_into().unwrap();
    assert_eq!((&*denied.group_id, denied.error_code), ("other", GROUP_DENIED));
    let topics = group.members[0].assignment.topic_partitions.iter();
    assert_eq!(topics.map(|topic| &*topic.topic_name).collect::<Vec<_>>(), ["open"]);
    let [read, described] = [Operation::Read, Operation::Describe].map(|one| 1 << one.code());
    assert_eq!(group.authorized_operations, read | described);
    let hidden = &ask(&cluster, "bob", 1, &describe).await.groups[1];
    assert_eq!((hidden.error_code, hidden.members.len()), (TOPIC_DENIED, 0));
    cluster.stop().await;
}

#[tokio::test]
async fn quotas_require_rights_for_configurations() {
    let cluster = cluster(&["alice DescribeConfigs cluster kafka-cluster"]).await;
    let describe = DescribeClientQuotasRequest::default();
    assert_eq!(ask(&cluster, "alice", 1, &describe).await.error_code, 0);
    assert_eq!(ask(&cluster, "bob", 1, &describe).await.error_code, 31);
    let part = QuotaEntityPart { entity_type: "user".into(), entity_name: None };
    let entry = AlteredQuotaEntity { entity: vec![part], ..Default::default() };
    let alter = AlterClientQuotasRequest { entries: vec![entry], ..Default::default() };
    assert_eq!(ask(&cluster, "alice", 1, &alter).await.entries[0].error_code, 31);
    assert_eq!(ask(&cluster, "admin", 1, &alter).await.entries[0].error_code, 0);
    cluster.stop().await;
}

fn creation_of(topic: &'static str) -> CreateTopicsRequest<'static> {
    let topic = CreatableTopic {
        name: topic.into(),
        num_partitions: 1,
        replication_factor: 1,
        ..Default::default()
    };
    CreateTopicsRequest { topics: vec![topic], timeout_ms: 10_000, ..Default::default() }
}

#[tokio::test]
async fn a_right_that_is_revoked_before_the_controller_handles_the_request_has_no_effect() {
    let cluster = cluster(&["alice Create topic new", "alice Create topic other"]).await;
    let create = async |topic| ask(&cluster, "alice", 7, &creation_of(topic)).await.topics;
    // Entries that do not concern the request only delay it.
    let unrelated = CreateAcls { acls: acls(&["bob Create topic new"]) };
    cluster.controller.precede_next_request(Request::CreateAcls(unrelated));
    assert_eq!(create("other").await[0].error_code, 0);
    let filters = vec![AclFilter { resource: Some("new".to_owned()), ..AclFilter::default() }];
    cluster.controller.precede_next_request(Request::DeleteAcls(DeleteAcls { filters }));
    assert_eq!(create("new").await[0].error_code, 29);
    assert!(cluster.controller.image().topic_named("new").is_none());
    cluster.stop().await;
}

#[tokio::test]
pub(crate) async fn a_waiting_fetch_ends_without_records_after_a_revocation() {
    let cluster = cluster(&["alice Read topic open"]).await;
    let partition = FetchPartition { partition_max_bytes: 1_000, ..Default::default() };
    let fetch = FetchRequest {
        session_epoch: -1,
        max_bytes: 1_000,
        min_bytes: 1,
        max_wait_ms: 300,
        topics: vec![FetchTopic {
            topic: "open".into(),
            partitions: vec![partition],
            ..Default::default()
        }],
        ..Default::default()
    };
    let revoke = async {
        let filters = vec![AclFilter::default()];
        cluster.controller.handle(Request::DeleteAcls(DeleteAcls { filters }));
    };
    let (response, ()) = tokio::join!(ask(&cluster, "alice", 11, &fetch), revoke);
    assert_eq!(response.responses[0].partitions[0].error_code, 29);
    cluster.stop().await;
}

#[tokio::test]
pub(crate) async fn a_fetch_session_belongs_to_its_user() {
    let cluster = cluster(&["alice Read topic open", "bob Read topic open"]).await;
    let partition = FetchPartition { partition_max_bytes: 1_000, ..Default::default() };
    let topic =
        FetchTopic { topic: "open".into(), partitions: vec![partition], ..Default::default() };
    let first = FetchRequest {
        session_epoch: 0,
        max_bytes: 1_000,
        topics: vec![topic],
        ..Default::default()
    };
    let session_id = ask(&cluster, "alice", 11, &first).await.session_id;
    assert_ne!(session_id, 0);
    let next =
        FetchRequest { session_id, session_epoch: 1, max_bytes: 1_000, ..Default::default() };
    assert_eq!(ask(&cluster, "bob", 11, &next).await.error_code, 70);
    assert_eq!(ask(&cluster, "alice", 11, &next).await.error_code, 0);
    cluster.stop().await;
}

#[tokio::test]
async fn a_deletion_tells_that_a_topic_is_missing_only_if_the_client_may_describe_it() {
    let cluster = cluster(&["alice Describe topic open", "alice Describe topic missing"]).await;
    for (name, expected) in [("missing", 3), ("hidden", 29), ("open", 29), ("secret", 29)] {
        let topic_names = vec![name.into()];
        let request = DeleteTopicsRequest { topic_names, timeout_ms: 10_000, ..Default::default() };
        let response = ask(&cluster, "alice", 5, &request).await;
        assert_eq!(response.responses[0].error_code, expected, "{name}");
    }
    cluster.stop().await;
}

#[tokio::test]
async fn the_topic_id_zero_is_unknown() {
    let cluster = cluster(&[]).await;
    let partition_data = vec![PartitionProduceData::default()];
    let topic_data = vec![TopicProduceData { partition_data, ..Default::default() }];
    let produce = ProduceRequest { acks: 1, timeout_ms: 1_000, topic_data, ..Default::default() };
    let response = ask(&cluster, "alice", 13, &produce).await;
    assert_eq!(response.responses[0].partition_responses[0].error_code, 100);

    let partitions = vec![FetchPartition::default()];
    let topics = vec![FetchTopic { partitions, ..Default::default() }];
    let fetch = FetchRequest { session_epoch: -1, max_bytes: 1_000, topics, ..Default::default() };
    let response = ask(&cluster, "alice", 13, &fetch).await;
    assert_eq!(response.responses[0].partitions[0].error_code, 100);
    cluster.stop().await;
}

#[tokio::test]
async fn a_topic_that_only_the_controller_knows_is_not_deleted_by_id() {
    let cluster = cluster(&["alice Delete topic open"]).await;
    let topic_id = Uuid([7; 16]);
    let topics = vec![chronik_controller::CreatableTopic {
        name: "new".to_owned(),
        topic_id: TopicId(topic_id),
        num_partitions: 1,
        replication_factor: 1,
        ..Default::default()
    }];
    let creation = chronik_controller::CreateTopics { topics, validate_only: false, client: None };
    cluster.controller.precede_next_request(Request::CreateTopics(creation));
    let topics = vec![DeleteTopicState { name: None, topic_id }];
    let request = DeleteTopicsRequest { topics, timeout_ms: 10_000, ..Default::default() };
    assert_eq!(ask(&cluster, "alice", 6, &request).await.responses[0].error_code, 100);
    assert!(cluster.controller.image().topic_named("new").is_some());
    cluster.stop().await;
}

fn auto_creation_of(topics: &[&'static str]) -> MetadataRequest<'static> {
    let topic = |name: &&'static str| MetadataRequestTopic {
        name: Some((*name).into()),
        ..Default::default()
    };
    let topics = Some(topics.iter().map(topic).collect());
    MetadataRequest { topics, allow_auto_topic_creation: true, ..Default::default() }
}

#[tokio::test]
async fn the_order_of_topics_does_not_reveal_whether_a_hidden_one_exists() {
    let cluster = cluster(&["alice Describe topic open"]).await;
    for hidden in ["secret", "missing"] {
        let response = ask(&cluster, "alice", 12, &auto_creation_of(&[hidden, "open"])).await;
        let errors: Vec<_> = response.topics.iter().map(|topic| topic.error_code).collect();
        assert_eq!(errors, [0, 29], "{hidden}");
    }
    cluster.stop().await;
}

#[tokio::test]
async fn the_effect_of_a_stop_needs_the_cluster_and_a_minimum_only_its_topic() {
    let cluster = cluster(&["alice Describe topic *"]).await;
    let stop = DescribeClusterRequest { stopping_node: 1, ..Default::default() };
    let refused = ask(&cluster, "alice", 0, &stop).await;
    assert_eq!(refused.error_code, ErrorCode::ClusterAuthorizationFailed.code());
    assert!(refused.stop_outages.is_empty());

    for (include_required_in_sync, expected) in [(true, 1), (false, 0)] {
        let request =
            DescribeTopicPartitionsRequest { include_required_in_sync, ..Default::default() };
        let topics = ask(&cluster, "alice", 0, &request).await.topics;
        assert_eq!(topics[0].partitions[0].required_in_sync, expected);
    }
    cluster.stop().await;
}

#[tokio::test]
async fn pages_continue_after_a_deleted_topic() {
    let cluster = cluster(&["alice Describe topic *"]).await;
    let cursor = Some(Cursor { topic_name: "removed".into(), partition_index: 1 });
    let request = DescribeTopicPartitionsRequest { cursor, ..Default::default() };
    let topics = ask(&cluster, "alice", 0, &request).await.topics;
    let found: Vec<_> =
        topics.iter().map(|topic| (topic.name.as_deref(), topic.partitions.len())).collect();
    assert_eq!(found, [(Some("secret"), 1)]);
    cluster.stop().await;
}

#[tokio::test]
async fn a_denial_of_all_topics_applies_although_resources_without_entries_are_open() {
    let super_users = ["User:admin".to_owned()].into();
    let cluster = Cluster::restricted(Authorizer { super_users, allow_without_acl: true }).await;
    let request = InitProducerIdRequest { transactional_id: None, ..Default::default() };
    for (entry, denied) in
        [("bob Alter cluster kafka-cluster", false), ("alice !Write topic *", true)]
    {
        cluster.controller.handle(Request::CreateAcls(CreateAcls { acls: acls(&[entry]) }));
        assert_eq!(ask(&cluster, "alice", 4, &request).await.error_code == 31, denied, "{entry}");
    }
    cluster.stop().await;
}

#[tokio::test]
async fn denied_transactions_and_automatic_creations_are_recorded() {
    let cluster = cluster(&["alice Write topic open"]).await;
    let mut batch =
        BatchBuilder::new().producer(ProducerId(7), ProducerEpoch(0), 0).transactional();
    batch.append(Timestamp(1), None, Some(b"value"), &[]).unwrap();
    let records = Records::Chunks(vec![batch.build().unwrap().freeze()]);
    let partition_data = vec![PartitionProduceData { index: 0, records }];
    let topic_data =
        vec![TopicProduceData { name: "open".into(), partition_data, ..Default::default() }];
    let produce = ProduceRequest {
        transactional_id: Some("a".into()),
        acks: 1,
        timeout_ms: 1_000,
        topic_data,
    };
    ask(&cluster, "alice", 9, &produce).await;
    assert_eq!(cluster.broker(1).audit_log.actions(Kind::Denied), ["Write TransactionalId:a"]);
    ask(&cluster, "admin", 12, &auto_creation_of(&["new"])).await;
    assert_eq!(cluster.broker(1).audit_log.actions(Kind::Change), ["create topic new"]);
    cluster.stop().await;
}

#[tokio::test]
async fn denied_and_failed_changes_of_tables_are_recorded() {
    let cluster = cluster(&[]).await;
    let request = AlterTableRequest {
        action: AlterTableRequest::GIVE_UP,
        name: "open".into(),
        data_files: vec!["a.parquet".into()],
        ..Default::default()
    };
    assert_eq!(ask(&cluster, "alice", 0, &request).await.error_code, TOPIC_DENIED);
    assert_eq!(cluster.broker(1).audit_log.actions(Kind::Denied), ["Delete Topic:open"]);

    assert_ne!(ask(&cluster, "admin", 0, &request).await.error_code, 0);
    assert_eq!(cluster.broker(1).audit_log.actions(Kind::Change), ["give up the file a.parquet"]);
    cluster.stop().await;
}

#[tokio::test]
async fn the_start_of_the_audit_writer_ends_no_period() {
    let cluster = cluster(&[]).await;
    let core = &cluster.broker(1).core;
    core.audit(Kind::Denied, "User:alice", [127, 0, 0, 1].into(), "Read Topic:open");

    let writer = chronik_core::audit::run(std::sync::Arc::clone(core));
    tokio::time::timeout(std::time::Duration::from_secs(1), writer).await.unwrap_err();
    assert_eq!(core.audit_log.actions(Kind::Denied), ["Read Topic:open"]);
    cluster.stop().await;
}

#[tokio::test]
async fn an_audit_action_names_its_objects_also_if_the_request_does_not() {
    let cluster = cluster(&[]).await;
    let election =
        ElectLeadersRequest { topic_partitions: None, timeout_ms: 30_000, ..Default::default() };
    ask(&cluster, "admin", 2, &election).await;

    let topic_id = cluster.controller.image().topic_named("open").unwrap().id;
    let topics = vec![DeleteTopicState { name: None, topic_id: topic_id.0 }];
    let deletion = DeleteTopicsRequest { topics, timeout_ms: 30_000, ..Default::default() };
    ask(&cluster, "admin", 6, &deletion).await;

    let mut actions = cluster.broker(1).audit_log.actions(Kind::Change);
    actions.sort();
    assert_eq!(actions, ["delete topic open", "elect leaders of all topics"]);
    cluster.stop().await;
}

#[tokio::test]
async fn denied_writes_to_internal_topics_and_replica_fetches_are_recorded() {
    let cluster = cluster(&["alice Write topic *", "alice Read topic *"]).await;
    cluster.create_topic("__consumer_offsets", 1, &[1]);
    let topic_data = vec![TopicProduceData {
        name: "__consumer_offsets".into(),
        partition_data: vec![PartitionProduceData::default()],
        ..Default::default()
    }];
    let produce = ProduceRequest { acks: 1, timeout_ms: 1_000, topic_data, ..Default::default() };
    let response = ask(&cluster, "alice", 9, &produce).await;
    assert_eq!(response.responses[0].partition_responses[0].error_code, 17);
    let partitions = vec![FetchPartition::default()];
    let topics = vec![FetchTopic { topic: "open".into(), partitions, ..Default::default() }];
    let fetch = FetchRequest { replica_id: 2, session_epoch: -1, topics, ..Default::default() };
    assert_eq!(ask(&cluster, "alice", 11, &fetch).await.responses[0].partitions[0].error_code, 29);
    let mut denied = cluster.broker(1).audit_log.actions(Kind::Denied);
    denied.sort();
    assert_eq!(denied, ["ClusterAction Cluster:kafka-cluster", "Write Topic:__consumer_offsets"]);
    cluster.stop().await;
}

#[tokio::test]
async fn hidden_topics_are_recorded_only_if_the_request_names_them() {
    let cluster = cluster(&["bob Describe topic open"]).await;
    let all = DescribeTopicPartitionsRequest::default();
    assert!(ask(&cluster, "alice", 0, &all).await.topics.is_empty());
    let topics = vec![DescribeTopicPartitionsTopicRequest { name: "named".into() }];
    ask(&cluster, "alice", 0, &DescribeTopicPartitionsRequest { topics, ..all }).await;
    assert_eq!(cluster.broker(1).audit_log.actions(Kind::Denied), ["Describe Topic:named"]);
    cluster.stop().await;
}

#[tokio::test]
async fn a_check_of_replicas_needs_alter_and_skipping_records_also_delete() {
    let cluster = cluster(&[
        "viewer Describe cluster kafka-cluster",
        "operator Alter cluster kafka-cluster",
        "owner Alter cluster kafka-cluster",
        "owner Delete topic open",
    ])
    .await;
    let (report, skip) = (DescribeLogDirsRequest::REPORT, DescribeLogDirsRequest::SKIP);
    let actions = [report, DescribeLogDirsRequest::VERIFY, DescribeLogDirsRequest::REPAIR, skip];
    for (user, allowed) in [("stranger", 0), ("viewer", 1), ("operator", 3), ("owner", 4)] {
        for (index, damage_action) in actions.into_iter().enumerate() {
            let topic = DescribableLogDirTopic { topic: "open".into(), partitions: vec![0] };
            let topics = Some(vec![topic]);
            let request =
                DescribeLogDirsRequest { topics, damage_action, skip_from: 0, skip_end: 1 };
            let response = ask(&cluster, user, 4, &request).await;
            let expected = if index < allowed { (0, 1) } else { (CLUSTER_DENIED, 0) };
            assert_eq!((response.error_code, response.checks.len()), expected, "{user} {index}");
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_move_to_another_directory_needs_alter() {
    let cluster =
        cluster(&["viewer Describe cluster kafka-cluster", "operator Alter cluster kafka-cluster"])
            .await;
    let topics = vec![AlterReplicaLogDirTopic { name: "open".into(), partitions: vec![0] }];
    let request = AlterReplicaLogDirsRequest {
        dirs: vec![AlterReplicaLogDir { path: "/nowhere".into(), topics }],
    };
    for (user, expected) in
        [("viewer", CLUSTER_DENIED), ("operator", ErrorCode::LogDirNotFound.code())]
    {
        let response = ask(&cluster, user, 2, &request).await;
        assert_eq!(response.results[0].partitions[0].error_code, expected, "{user}");
    }
}
