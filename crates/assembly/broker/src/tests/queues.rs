//! Tests of share groups at the partition leader, through the router. Broker 1 has the coordinators.

#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::panic,
    clippy::indexing_slicing,
    reason = "a failed expectation ends the test"
)]

pub(crate) mod dead_letters;
mod delivery;
mod faults;
mod requests;

use std::sync::Arc;
use std::time::Duration;

use chronik_controller::{
    ConfigChange, FeatureUpdate, IncrementalAlterConfigs, Request, ResourceName, Response,
    UpdateFeatures,
};
use chronik_coordinator::share_state::{
    InitialState, Replace, SharePartitionKey, coordinator_epoch,
};
use chronik_coordinator_runtime::share_state;
use chronik_protocol::batch::{batches, records};
use chronik_protocol::codec::{Records, Request as ProtocolRequest};
use chronik_protocol::header::decode_response;
use chronik_protocol::messages::*;
use chronik_protocol::validate::ValidBatch;
use chronik_share::Summary;
use chronik_types::internal_topics::{CONSUMER_OFFSETS, SHARE_GROUP_STATE};
use chronik_types::{ErrorCode, Offset, TopicPartition};

use crate::Broker;
use crate::testing::{Cluster, append_to, batch, eventually, replicated, send_as};

const GROUP: &str = "workers";
const TOPIC: &str = "jobs";
const ACCEPT: i8 = 1;
const RELEASE: i8 = 2;
const REJECT: i8 = 3;
const RENEW: i8 = 4;
/// The wait of a fetch that must get records.
const LONG_WAIT_MS: i32 = 20_000;
/// A super user, if there is an authorizer.
const ADMIN: &str = "admin";

/// A cluster with a topic that the group reads.
struct Queue {
    cluster: Cluster,
    tp: TopicPartition,
}

impl Queue {
    /// One broker.
    async fn start() -> Self {
        Self::on(Cluster::start(1, Duration::from_secs(300)).await, &[1]).await
    }

    /// The group starts at offset 0 of a partition with these replicas.
    async fn on(cluster: Cluster, replicas: &[i32]) -> Self {
        let queue = Self::without_group(cluster, replicas).await;
        queue.reset(Some(0)).await;
        queue
    }

    async fn without_group(cluster: Cluster, replicas: &[i32]) -> Self {
        let updates =
            vec![FeatureUpdate { name: "share.version".into(), level: 2, upgrade_type: 1 }];
        cluster
            .controller
            .handle(Request::UpdateFeatures(UpdateFeatures { updates, validate_only: false }));
        cluster.create_topic(CONSUMER_OFFSETS, 1, &[1]);
        cluster.create_topic(SHARE_GROUP_STATE, 1, &[1]);
        let topic_id = cluster.create_topic(TOPIC, 1, replicas);
        let nodes = cluster.nodes();
        let knows_all =
            |id| cluster.broker(id).controller.peers().addresses().len() + 1 >= nodes.len();
        eventually("brokers have addresses", || nodes.iter().all(|(id, _)| knows_all(*id))).await;
        Self { cluster, tp: TopicPartition { topic_id, partition: 0 } }
    }

    /// Initializes or resets the state of the group, as its coordinator does.
    async fn reset(&self, start: Option<i64>) {
        let broker = self.cluster.broker(1);
        let key = self.key();
        let expected = share_state::describe(&broker.coordinators, key.clone())
            .await
            .unwrap()
            .map(|old| old.epoch);
        let group_epoch = expected.map_or(1, |epoch| epoch.group_epoch + 1);
        let new = Some(InitialState { group_epoch, start: start.map(Offset) });
        let (_, coordinator_epoch) =
            coordinator_epoch(&self.cluster.controller.image(), GROUP).unwrap();
        share_state::replace(
            &broker.coordinators,
            key,
            Replace { coordinator_epoch, expected, new },
        )
        .await
        .unwrap();
    }

    fn key(&self) -> SharePartitionKey {
        SharePartitionKey { group: GROUP.into(), tp: self.tp }
    }

    fn leader(&self) -> &Arc<Broker> {
        self.cluster.broker(self.cluster.state(self.tp).leader.0)
    }

    /// A member without a session, which sends its requests to the current leader.
    fn member(&self, id: &'static str) -> Member {
        let broker = Arc::clone(self.leader());
        Member { broker, tp: self.tp, id, user: ADMIN, epoch: 0 }
    }

    /// Appends a batch with this number of records.
    async fn produce(&self, text: &str, count: usize) {
        self.append(batch(text, count)).await;
    }

    async fn append(&self, batch: ValidBatch) {
        let partition = self.leader().partitions.by_id(self.tp).unwrap();
        let end = append_to(self.leader(), &partition, batch).unwrap();
        replicated(self.leader(), self.tp, end).await;
    }

    /// Sets keys of the group. An empty value deletes its key.
    fn configure(&self, configs: &[(&str, &str)]) {
        let resource = ResourceName { resource_type: 32, name: GROUP.into() };
        let set = |(name, value): &(&str, &str)| ConfigChange {
            name: (*name).into(),
            operation: value.is_empty().into(),
            value: Some((*value).into()),
        };
        let resources = vec![(resource, configs.iter().map(set).collect())];
        let request = IncrementalAlterConfigs { resources, validate_only: false };
        let response = self.cluster.controller.handle(Request::IncrementalAlterConfigs(request));
        let is_ok =
            matches!(&response, Response::IncrementalAlterConfigs(all) if all[0].result.is_ok());
        assert!(is_ok, "{response:?}");
    }

    fn summary(&self) -> Option<Summary> {
        self.leader().features.queues.reports(Some(GROUP)).first().map(|report| report.records)
    }

    async fn wait_for_start(&self, start: i64) {
        let is_reached = || self.summary().is_some_and(|summary| summary.start == Offset(start));
        eventually("the start offset advances", is_reached).await;
    }
}

async fn ask<R: ProtocolRequest<'static>>(
    broker: &Arc<Broker>,
    user: &str,
    version: i16,
    request: &R,
) -> R::Response<'static> {
    let bytes = send_as(broker, user, version, request).await.expect("a response");
    decode_response::<R>(Vec::leak(bytes.to_vec()), version).unwrap().1
}

fn code(code: i16) -> ErrorCode {
    ErrorCode::from_code(code).expect("a known code")
}

/// The first offset, the last offset and the type of acknowledgements.
type Acknowledged = (i64, i64, i8);

fn acknowledgements(all: &[Acknowledged]) -> Vec<AcknowledgementBatch> {
    let batch = |&(first_offset, last_offset, code): &Acknowledged| AcknowledgementBatch {
        first_offset,
        last_offset,
        acknowledge_types: vec![code],
    };
    all.iter().map(batch).collect()
}

/// A client with one session.
struct Member {
    broker: Arc<Broker>,
    tp: TopicPartition,
    id: &'static str,
    user: &'static str,
    epoch: i32,
}

impl Member {
    fn next_epoch(&mut self) -> i32 {
        self.epoch += 1;
        self.epoch - 1
    }

    fn request(
        &mut self,
        acknowledged: &[Acknowledged],
        max_wait_ms: i32,
    ) -> ShareFetchRequest<'static> {
        let partition_index = self.tp.partition;
        let partition = ShareFetchPartition {
            partition_index,
            acknowledgement_batches: acknowledgements(acknowledged),
        };
        ShareFetchRequest {
            group_id: Some(GROUP.into()),
            member_id: Some(self.id.into()),
            share_session_epoch: self.next_epoch(),
            max_wait_ms,
            min_bytes: 1,
            max_records: 500,
            batch_size: 500,
            topics: vec![ShareFetchTopic {
                topic_id: self.tp.topic_id.0,
                partitions: vec![partition],
            }],
            ..Default::default()
        }
    }

    async fn send(&self, request: &ShareFetchRequest<'static>) -> ShareFetchResponse<'static> {
        ask(&self.broker, self.user, 2, request).await
    }

    async fn fetch_within(
        &mut self,
        acknowledged: &[Acknowledged],
        wait_ms: i32,
    ) -> ShareFetchResponse<'static> {
        let request = self.request(acknowledged, wait_ms);
        self.send(&request).await
    }

    /// Waits for records, and returns their ranges.
    async fn fetch(&mut self, acknowledged: &[Acknowledged]) -> Vec<(i64, i64, i16)> {
        acquired(&self.fetch_within(acknowledged, LONG_WAIT_MS).await)
    }

    async fn acknowledge(&mut self, acknowledged: &[Acknowledged]) -> ErrorCode {
        let response = self.send_acknowledgements(acknowledged).await;
        let of_partition = response.responses.first().map(|topic| topic.partitions[0].error_code);
        code(of_partition.unwrap_or(response.error_code))
    }

    async fn send_acknowledgements(
        &mut self,
        acknowledged: &[Acknowledged],
    ) -> ShareAcknowledgeResponse<'static> {
        let partition_index = self.tp.partition;
        let partition = AcknowledgePartition {
            partition_index,
            acknowledgement_batches: acknowledgements(acknowledged),
        };
        let request = ShareAcknowledgeRequest {
            group_id: Some(GROUP.into()),
            member_id: Some(self.id.into()),
            share_session_epoch: self.next_epoch(),
            is_renew_ack: acknowledged.iter().any(|(_, _, code)| *code == RENEW),
            topics: vec![AcknowledgeTopic {
                topic_id: self.tp.topic_id.0,
                partitions: vec![partition],
            }],
        };
        ask(&self.broker, self.user, 2, &request).await
    }
}

fn partitions<'r>(
    response: &'r ShareFetchResponse<'static>,
) -> impl Iterator<Item = &'r ShareFetchPartitionData<'static>> {
    response.responses.iter().flat_map(|topic| &topic.partitions)
}

/// The first offset, the last offset and the delivery count of the ranges in a response without errors.
fn acquired(response: &ShareFetchResponse<'static>) -> Vec<(i64, i64, i16)> {
    let has_error =
        partitions(response).any(|part| part.error_code != 0 || part.acknowledge_error_code != 0);
    assert!(response.error_code == 0 && !has_error, "{response:?}");
    let ranges = partitions(response).flat_map(|part| &part.acquired_records);
    ranges.map(|range| (range.first_offset, range.last_offset, range.delivery_count)).collect()
}

/// The error of the first partition.
fn partition_error(response: &ShareFetchResponse<'static>) -> ErrorCode {
    code(partitions(response).next().expect("a partition").error_code)
}

/// The values of all records in a response.
fn values(response: &ShareFetchResponse<'static>) -> Vec<String> {
    let mut values = Vec::new();
    for part in partitions(response) {
        let Records::Borrowed(bytes) = &part.records else { continue };
        for (_, batch) in batches(bytes).map(Result::unwrap) {
            let records = records(batch, 1 << 20).unwrap();
            values.extend(records.iter().map(|record| text(record.unwrap().value.unwrap())));
        }
    }
    values
}

fn text(bytes: &[u8]) -> String {
    String::from_utf8_lossy(bytes).into_owned()
}
