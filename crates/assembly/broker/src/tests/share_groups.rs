//! Tests of share groups through the router, with their state on other brokers.

#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::indexing_slicing,
    reason = "a failed expectation ends the test"
)]

use std::sync::Arc;
use std::time::Duration;

use chronik_config::Authorizer;
use chronik_controller::{CreateAcls, FeatureUpdate, Request, UpdateFeatures};
use chronik_coordinator_runtime::share_groups::*;
use chronik_protocol::codec::Request as ProtocolRequest;
use chronik_protocol::header::decode_response;
use chronik_protocol::messages::*;
use chronik_types::internal_topics::{CONSUMER_OFFSETS, SHARE_GROUP_STATE};
use chronik_types::{ErrorCode, Offset, TopicPartition};

use crate::Broker;
use crate::authorization::tests::acls;
use crate::testing::{Cluster, append, eventually, replicated, send_as, wait_for};

const GROUP: &str = "workers";

/// Sends requests for the group to one broker.
#[derive(Clone)]
struct Client {
    broker: Arc<Broker>,
    user: &'static str,
}

impl Client {
    fn of(cluster: &Cluster, broker: i32) -> Self {
        Self { broker: Arc::clone(cluster.broker(broker)), user: "admin" }
    }

    async fn ask<R: ProtocolRequest<'static>>(
        &self,
        version: i16,
        request: R,
    ) -> R::Response<'static> {
        let bytes = send_as(&self.broker, self.user, version, &request).await.expect("a response");
        decode_response::<R>(Vec::leak(bytes.to_vec()), version).unwrap().1
    }

    /// Waits until the shard of the group is loaded.
    async fn loaded(self) -> Self {
        let error = async || initialized(&self.broker.coordinators, GROUP).await.err();
        wait_for("the shard is loaded", error, |error| {
            matches!(error, None | Some(ErrorCode::GroupIdNotFound))
        })
        .await;
        self
    }

    async fn heartbeat(
        &self,
        member_epoch: i32,
        topic: &'static str,
    ) -> ShareGroupHeartbeatResponse<'static> {
        let subscribed_topic_names = Some(vec![topic.into()]);
        let group_id = GROUP.into();
        let member_id = "member".into();
        self.ask(
            1,
            ShareGroupHeartbeatRequest {
                group_id,
                member_id,
                member_epoch,
                rack_id: None,
                subscribed_topic_names,
            },
        )
        .await
    }

    /// Rejoins until the member has so many partitions.
    async fn join(&self, topic: &'static str, partitions: usize) {
        let assigned =
            async || self.heartbeat(0, topic).await.assignment.unwrap_or_default().topic_partitions;
        wait_for("the assignment", assigned, |topics| {
            topics.first().is_some_and(|topic| topic.partitions.len() == partitions)
        })
        .await;
    }

    /// Sets the start offset of partition 0. Returns the error of the request, or else that of the partition.
    async fn alter(&self, topic: &'static str, start_offset: i64) -> ErrorCode {
        let partitions =
            vec![AlterShareGroupOffsetsRequestPartition { partition_index: 0, start_offset }];
        let topics =
            vec![AlterShareGroupOffsetsRequestTopic { topic_name: topic.into(), partitions }];
        let response =
            self.ask(0, AlterShareGroupOffsetsRequest { group_id: GROUP.into(), topics }).await;
        code(
            response
                .responses
                .first()
                .map_or(response.error_code, |topic| topic.partitions[0].error_code),
        )
    }

    async fn delete_offsets(&self, topic: &'static str) -> ErrorCode {
        let topics = vec![DeleteShareGroupOffsetsRequestTopic { topic_name: topic.into() }];
        let response =
            self.ask(0, DeleteShareGroupOffsetsRequest { group_id: GROUP.into(), topics }).await;
        code(response.responses.first().map_or(response.error_code, |topic| topic.error_code))
    }

    async fn delete_group(&self) -> ErrorCode {
        code(
            self.ask(2, DeleteGroupsRequest { groups_names: vec![GROUP.into()] }).await.results[0]
                .error_code,
        )
    }

    /// The start offset, lag and error of partition 0 of a topic, or of all partitions of the group.
    async fn offsets(
        &self,
        topic: Option<&'static str>,
    ) -> Result<Vec<(i64, i64, ErrorCode)>, ErrorCode> {
        let topics = topic.map(|name| {
            vec![DescribeShareGroupOffsetsRequestTopic {
                topic_name: name.into(),
                partitions: vec![0],
            }]
        });
        let groups = vec![DescribeShareGroupOffsetsRequestGroup { group_id: GROUP.into(), topics }];
        let group = self.ask(1, DescribeShareGroupOffsetsRequest { groups }).await.groups.remove(0);
        let partitions = group.topics.iter().flat_map(|topic| &topic.partitions);
        let offsets = partitions.map(|it| (it.start_offset, it.lag, code(it.error_code))).collect();
        if group.error_code == 0 { Ok(offsets) } else { Err(code(group.error_code)) }
    }

    async fn describe(&self) -> ErrorCode {
        let request = ShareGroupDescribeRequest {
            group_ids: vec![GROUP.into()],
            include_authorized_operations: true,
        };
        code(self.ask(1, request).await.groups[0].error_code)
    }
}

fn code(code: i16) -> ErrorCode {
    ErrorCode::from_code(code).unwrap()
}

fn enable(cluster: &Cluster) {
    let update = FeatureUpdate { name: "share.version".into(), level: 1, upgrade_type: 1 };
    cluster.controller.handle(Request::UpdateFeatures(UpdateFeatures {
        updates: vec![update],
        validate_only: false,
    }));
}

/// Broker 1 coordinates the group, with broker 2 as its successor. Broker 3 has the state, and broker 2 leads `jobs`, whose
/// partition 0 has five records.
async fn start() -> (Cluster, Client) {
    let cluster = Cluster::start(3, Duration::from_secs(300)).await;
    enable(&cluster);
    cluster.create_topic(CONSUMER_OFFSETS, 1, &[1, 2]);
    cluster.create_topic(SHARE_GROUP_STATE, 2, &[3]);
    let tp = TopicPartition { topic_id: cluster.create_topic("jobs", 2, &[2]), partition: 0 };
    let knows_all = |id| cluster.broker(id).controller.peers().addresses().len() == 2;
    eventually("brokers have addresses", || (1..=3).all(knows_all)).await;
    let ends: Vec<_> = (0..5).map(|_| append(cluster.broker(2), tp, "job").unwrap()).collect();
    replicated(cluster.broker(2), tp, ends[4]).await;
    let client = Client::of(&cluster, 1).loaded().await;
    (cluster, client)
}

const OK: ErrorCode = ErrorCode::None;
const NO_OFFSET: (i64, i64, ErrorCode) = (-1, -1, OK);

#[tokio::test(flavor = "multi_thread")]
async fn an_operator_sets_describes_and_deletes_start_offsets() {
    let (cluster, client) = start().await;
    assert_eq!(client.offsets(None).await, Ok(vec![]));
    assert_eq!(client.delete_offsets("jobs").await, ErrorCode::GroupIdNotFound);
    assert_eq!(client.alter("missing", 1).await, ErrorCode::UnknownTopicOrPartition);
    assert_eq!(client.alter("jobs", -2).await, ErrorCode::InvalidRequest);
    assert_eq!(client.describe().await, ErrorCode::GroupIdNotFound);
    assert_eq!(Client::of(&cluster, 2).alter("jobs", 2).await, ErrorCode::NotCoordinator);
    assert_eq!(client.alter("jobs", 2).await, OK);
    client.join("jobs", 2).await;
    assert_eq!(client.offsets(None).await, Ok(vec![(2, 3, OK), (0, 0, OK)]));
    let all = DescribeShareGroupOffsetsRequestGroup { group_id: GROUP.into(), topics: None };
    let twice =
        client.ask(1, DescribeShareGroupOffsetsRequest { groups: vec![all; 2] }).await.groups;
    assert_eq!(
        Vec::from_iter(twice.iter().map(|group| code(group.error_code))),
        [OK, ErrorCode::InvalidRequest]
    );
    let twice =
        ShareGroupDescribeRequest { group_ids: vec![GROUP.into(); 2], ..Default::default() };
    assert_eq!(client.ask(1, twice).await.groups.len(), 1);
    let positions = positions(&client.broker.coordinators).await;
    assert_eq!(
        Vec::from_iter(positions.iter().map(|position| position.start)),
        [Offset(2), Offset(0)]
    );
    let refused = [
        client.alter("jobs", 0).await,
        client.delete_offsets("jobs").await,
        client.delete_group().await,
    ];
    assert_eq!(refused, [ErrorCode::NonEmptyGroup; 3]);
    client.heartbeat(-1, "jobs").await;
    assert_eq!(client.alter("jobs", 1).await, OK);
    assert_eq!(client.offsets(Some("jobs")).await, Ok(vec![(1, 4, OK)]));
    assert_eq!(client.delete_offsets("jobs").await, OK);
    assert_eq!(client.delete_offsets("jobs").await, ErrorCode::UnknownTopicOrPartition);
    assert_eq!(client.offsets(Some("jobs")).await, Ok(vec![NO_OFFSET]));
    // A new group with the same ID inherits nothing.
    assert_eq!([client.alter("jobs", 4).await, client.delete_group().await], [OK; 2]);
    assert_eq!(client.describe().await, ErrorCode::GroupIdNotFound);
    client.join("jobs", 2).await;
    assert_eq!(client.offsets(None).await, Ok(vec![NO_OFFSET; 2]));
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_new_coordinator_completes_a_deletion_and_the_initialization_after_it() {
    let (mut cluster, client) = start().await;
    assert_eq!(client.alter("jobs", 2).await, OK);
    cluster.close_listener(3).await;
    let partitions = async || initialized(&client.broker.coordinators, GROUP).await;
    // The operator gives up when the deletion has begun.
    tokio::select! {
        code = client.delete_group() => assert_eq!(code, ErrorCode::CoordinatorNotAvailable),
        _ = wait_for("the deletion begins", partitions, |all| *all == Ok(vec![])) => {}
    }
    let joined = client.heartbeat(0, "jobs").await;
    assert_eq!((joined.error_code, joined.assignment), (0, Some(HeartbeatAssignment::default())));
    cluster.power_cut(1).await;
    cluster.fence(1);
    cluster.reopen_listener(3).await;
    let client = Client::of(&cluster, 2).loaded().await;
    // Without a request of a client.
    let count = async || initialized(&client.broker.coordinators, GROUP).await.map(|all| all.len());
    wait_for("two initialized partitions", count, |count| *count == Ok(2)).await.unwrap();
    client.join("jobs", 2).await;
    assert_eq!(client.offsets(None).await, Ok(vec![NO_OFFSET; 2]));
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_dead_letter_topic_needs_the_right_to_write_to_it() {
    const KEY: &str = "errors.deadletterqueue.topic.name";
    let super_users = ["User:admin".to_owned()].into();
    let cluster = Cluster::restricted(Authorizer { super_users, allow_without_acl: false }).await;
    let entries = ["owner All group workers", "owner Write topic dlq.own"];
    cluster.controller.handle(Request::CreateAcls(CreateAcls { acls: acls(&entries) }));
    let owner = Client { user: "owner", ..Client::of(&cluster, 1) };
    let denied = ErrorCode::TopicAuthorizationFailed;
    for (topic, expected) in [("dlq.other", denied), (" dlq.own ", OK), ("", OK)] {
        let resource_type = 32;
        let value = Some(topic.into());
        let configs = vec![AlterConfigsAlterableConfig { name: KEY.into(), value: value.clone() }];
        let resources =
            vec![AlterConfigsResource { resource_type, resource_name: GROUP.into(), configs }];
        let replaced = owner.ask(2, AlterConfigsRequest { resources, validate_only: false }).await;
        assert_eq!(code(replaced.responses[0].error_code), expected, "{topic}");
        let configs = vec![IncrementalAlterConfigsAlterableConfig {
            name: KEY.into(),
            config_operation: 0,
            value,
        }];
        let resource =
            IncrementalAlterConfigsResource { resource_type, resource_name: GROUP.into(), configs };
        let request =
            IncrementalAlterConfigsRequest { resources: vec![resource], validate_only: false };
        assert_eq!(code(owner.ask(1, request).await.responses[0].error_code), expected, "{topic}");
    }
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn each_request_needs_the_feature_and_its_rights() {
    use ErrorCode::{GroupAuthorizationFailed as Group, TopicAuthorizationFailed as Topic};
    let super_users = ["User:admin".to_owned()].into();
    let cluster = Cluster::restricted(Authorizer { super_users, allow_without_acl: false }).await;
    for topic in [CONSUMER_OFFSETS, SHARE_GROUP_STATE, "open", "secret"] {
        cluster.create_topic(topic, 1, &[1]);
    }
    let entries = [
        "reader Read group workers",
        "reader Read topic open",
        "owner All group workers",
        "owner Read topic open",
    ];
    cluster.controller.handle(Request::CreateAcls(CreateAcls { acls: acls(&entries) }));
    let admin = Client::of(&cluster, 1).loaded().await;
    let [stranger, reader, owner] =
        ["stranger", "reader", "owner"].map(|user| Client { user, ..admin.clone() });
    let all = async |client: &Client| {
        let heartbeat = client.heartbeat(0, "open").await;
        let offsets = client.offsets(None).await;
        let changes = [client.alter("open", 0).await, client.delete_offsets("open").await];
        [
            code(heartbeat.error_code),
            offsets.unwrap_err(),
            client.describe().await,
            changes[0],
            changes[1],
        ]
    };
    assert_eq!(all(&admin).await, [ErrorCode::UnsupportedVersion; 5]);
    enable(&cluster);
    assert_eq!(all(&stranger).await, [Group; 5]);
    assert_eq!([reader.alter("open", 0).await, reader.alter("secret", 0).await], [OK, Topic]);
    assert_eq!(admin.alter("secret", 0).await, OK);
    assert_eq!(reader.offsets(None).await, Ok(vec![(0, 0, OK)]));
    assert_eq!(reader.offsets(Some("secret")).await, Ok(vec![(-1, -1, Topic)]));
    assert_eq!(
        [reader.delete_offsets("open").await, owner.delete_offsets("secret").await],
        [Group, Topic]
    );
    assert_eq!([owner.delete_offsets("open").await, reader.describe().await], [OK; 2]);
    assert_eq!(code(reader.heartbeat(0, "secret").await.error_code), Topic);
    admin.join("secret", 1).await;
    assert_eq!(reader.describe().await, Topic);
    cluster.stop().await;
}
