//! Share session of a member at one broker, and its messages.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use chronik_protocol::batch::{batches, records, verify_crc};
use chronik_protocol::codec::Records;
use chronik_protocol::header::decode_response;
use chronik_protocol::messages::*;
use chronik_types::{ErrorCode, TopicId, TopicPartition};

use super::{REQUEST_TIMEOUT, error};
use crate::checkers::queue::AcknowledgeType;
use crate::simulation::cluster::Cluster;
use crate::simulation::history::{NodeId, Token};
use crate::simulation::plan::{GroupKind, between};
use crate::simulation::workload::record;

const VERSION: i16 = 2;
/// The session epoch of the request that closes a session.
pub const FINAL_EPOCH: i32 = -1;

/// The content of a ShareFetch or ShareAcknowledge.
pub struct ShareRequest {
    pub epoch: i32,
    /// The acknowledgements of each partition, in the order of their offsets.
    pub acknowledgements: BTreeMap<TopicPartition, Vec<(i64, AcknowledgeType)>>,
    /// `None` for ShareAcknowledge.
    pub fetch: Option<Fetch>,
}

/// The changes of the session in a ShareFetch.
pub struct Fetch {
    pub added: BTreeSet<TopicPartition>,
    pub forgotten: BTreeSet<TopicPartition>,
    pub max_wait: i32,
}

/// The content of a response.
pub struct ShareResponse {
    pub code: ErrorCode,
    pub partitions: BTreeMap<TopicPartition, PartitionResponse>,
}

pub struct PartitionResponse {
    pub fetch_code: ErrorCode,
    pub acknowledge_code: ErrorCode,
    pub acquired: Vec<Acquired>,
}

/// An acquired offset.
pub struct Acquired {
    pub offset: i64,
    pub delivery_count: i16,
    /// `None` if the offset has no record of a client.
    pub token: Option<Token>,
}

impl ShareRequest {
    pub async fn send(
        &self,
        cluster: &mut Cluster,
        node: NodeId,
        member: &str,
    ) -> Option<ShareResponse> {
        let frame = match &self.fetch {
            Some(fetch) => {
                let request = self.share_fetch(cluster, member, fetch);
                cluster.call(node, VERSION, &request, REQUEST_TIMEOUT).await
            }
            None => cluster.call(node, VERSION, &self.acknowledge(member), REQUEST_TIMEOUT).await,
        };
        let frame = frame.ok()?;
        Some(if self.fetch.is_some() { fetched(&frame) } else { acknowledged(&frame) })
    }

    pub fn renews(&self) -> bool {
        self.acknowledgements.values().flatten().any(|(_, it)| *it == AcknowledgeType::Renew)
    }

    /// One batch for each run of offsets, with one type or one for each offset.
    fn batches(&self, tp: TopicPartition) -> Vec<AcknowledgementBatch> {
        let batch = |run: &[(i64, AcknowledgeType)]| {
            let mut acknowledge_types: Vec<_> = run.iter().map(|(_, it)| *it as i8).collect();
            if run.iter().all(|(_, it)| *it == run[0].1) {
                acknowledge_types.truncate(1);
            }
            let first_offset = run[0].0;
            let last_offset = run[run.len() - 1].0;
            AcknowledgementBatch { first_offset, last_offset, acknowledge_types }
        };
        let all = self.acknowledgements.get(&tp).map_or(&[][..], Vec::as_slice);
        all.chunk_by(|a, b| a.0 + 1 == b.0).map(batch).collect()
    }

    fn share_fetch<'a>(
        &self,
        cluster: &Cluster,
        member: &'a str,
        fetch: &Fetch,
    ) -> ShareFetchRequest<'a> {
        let partition = |tp: &TopicPartition| ShareFetchPartition {
            partition_index: tp.partition,
            acknowledgement_batches: self.batches(*tp),
        };
        let topic = |tps: &[TopicPartition]| ShareFetchTopic {
            topic_id: tps[0].topic_id.0,
            partitions: tps.iter().map(partition).collect(),
        };
        let forgotten = |tps: &[TopicPartition]| ShareForgottenTopic {
            topic_id: tps[0].topic_id.0,
            partitions: tps.iter().map(|tp| tp.partition).collect(),
        };
        let request = ShareFetchRequest {
            group_id: Some(GroupKind::Share.name().into()),
            member_id: Some(member.into()),
            share_session_epoch: self.epoch,
            is_renew_ack: self.renews(),
            max_bytes: 0,
            topics: by_topic(fetch.added.iter().chain(self.acknowledgements.keys()), topic),
            forgotten_topics_data: by_topic(fetch.forgotten.iter(), forgotten),
            ..ShareFetchRequest::default()
        };
        if request.is_renew_ack {
            return request;
        }
        let rng = &cluster.rng;
        let max_records = between(rng, 1, 150) as i32;
        ShareFetchRequest {
            max_wait_ms: fetch.max_wait,
            min_bytes: 1,
            max_bytes: between(rng, 1, 256 << 10) as i32,
            max_records,
            batch_size: max_records,
            share_acquire_mode: rng.below(2) as i8,
            ..request
        }
    }

    fn acknowledge<'a>(&self, member: &'a str) -> ShareAcknowledgeRequest<'a> {
        let partition = |tp: &TopicPartition| AcknowledgePartition {
            partition_index: tp.partition,
            acknowledgement_batches: self.batches(*tp),
        };
        let topic = |tps: &[TopicPartition]| AcknowledgeTopic {
            topic_id: tps[0].topic_id.0,
            partitions: tps.iter().map(partition).collect(),
        };
        ShareAcknowledgeRequest {
            group_id: Some(GroupKind::Share.name().into()),
            member_id: Some(member.into()),
            share_session_epoch: self.epoch,
            is_renew_ack: self.renews(),
            topics: by_topic(self.acknowledgements.keys(), topic),
        }
    }
}

/// Calls `entry` with the partitions of each topic.
fn by_topic<'a, T>(
    partitions: impl Iterator<Item = &'a TopicPartition>,
    entry: impl Fn(&[TopicPartition]) -> T,
) -> Vec<T> {
    let sorted = Vec::from_iter(partitions.copied().collect::<BTreeSet<_>>());
    sorted.chunk_by(|a, b| a.topic_id == b.topic_id).map(entry).collect()
}

fn fetched(frame: &Bytes) -> ShareResponse {
    let (_, response) = decode_response::<ShareFetchRequest<'_>>(frame, VERSION)
        .expect("the response to ShareFetch is valid");
    let mut partitions = BTreeMap::new();
    for topic in &response.responses {
        for data in &topic.partitions {
            let tokens = tokens(&data.records);
            let mut acquired = Vec::new();
            for range in &data.acquired_records {
                acquired.extend((range.first_offset..=range.last_offset).map(|offset| Acquired {
                    offset,
                    delivery_count: range.delivery_count,
                    token: tokens.get(&offset).copied(),
                }));
            }
            let fetch_code = error(data.error_code);
            let acknowledge_code = error(data.acknowledge_error_code);
            let topic_id = TopicId(topic.topic_id);
            let tp = TopicPartition { topic_id, partition: data.partition_index };
            partitions.insert(tp, PartitionResponse { fetch_code, acknowledge_code, acquired });
        }
    }
    ShareResponse { code: error(response.error_code), partitions }
}

/// The records of clients in these batches, by offset.
fn tokens(fetched: &Records<'_>) -> BTreeMap<i64, Token> {
    let mut tokens = BTreeMap::new();
    let Records::Borrowed(bytes) = fetched else { return tokens };
    for batch in batches(bytes) {
        let (header, batch) = batch.expect("ShareFetch returns complete batches");
        verify_crc(batch).expect("fetched records are valid");
        if header.attributes.is_control() {
            continue;
        }
        for record in &records(batch, 1 << 20).expect("fetched records are valid") {
            let record = record.expect("fetched records are valid");
            tokens.insert(record.offset.0, record::token(&record));
        }
    }
    tokens
}

fn acknowledged(frame: &Bytes) -> ShareResponse {
    let (_, response) = decode_response::<ShareAcknowledgeRequest<'_>>(frame, VERSION)
        .expect("the response to ShareAcknowledge is valid");
    let mut partitions = BTreeMap::new();
    for topic in &response.responses {
        for data in &topic.partitions {
            let topic_id = TopicId(topic.topic_id);
            let tp = TopicPartition { topic_id, partition: data.partition_index };
            let fetch_code = ErrorCode::None;
            let acknowledge_code = error(data.error_code);
            let acquired = Vec::new();
            partitions.insert(tp, PartitionResponse { fetch_code, acknowledge_code, acquired });
        }
    }
    ShareResponse { code: error(response.error_code), partitions }
}
