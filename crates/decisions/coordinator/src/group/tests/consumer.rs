//! Tests of consumer groups, and the requests that they share.

mod clients;
mod golden;
mod property;
pub(crate) mod rules;
pub(crate) mod scenario;

use chronik_protocol::messages::*;
use chronik_protocol::records::{
    ConsumerProtocolAssignment, ConsumerProtocolSubscription, ConsumerProtocolTopicPartition,
    decode_consumer_protocol, encode_versioned,
};
use chronik_types::{TopicId, TopicPartition};

use super::harness::{Event, Harness, last_response};
use crate::group::consumer::ConsumerGroup;
use crate::group::{ConsumerGroupHeartbeat, HeartbeatOutcome, PatternQuery};

/// Members may not describe the topics with this prefix.
const SECRET: &str = "secret";

/// The heartbeat with which a member joins the group `g`.
pub(super) fn join_heartbeat<'a>(
    member: &'a str,
    topics: &[&'a str],
) -> ConsumerGroupHeartbeatRequest<'a> {
    ConsumerGroupHeartbeatRequest {
        rebalance_timeout_ms: 30_000,
        subscribed_topic_names: Some(topics.iter().map(|topic| (*topic).into()).collect()),
        topic_partitions: Some(Vec::new()),
        ..heartbeat(member, 0)
    }
}

/// A heartbeat without changes.
pub(super) fn heartbeat(member: &str, member_epoch: i32) -> ConsumerGroupHeartbeatRequest<'_> {
    ConsumerGroupHeartbeatRequest {
        group_id: "g".into(),
        member_id: member.into(),
        member_epoch,
        ..Default::default()
    }
}

/// The last response to a heartbeat.
pub(super) fn response(events: &[Event]) -> &ConsumerGroupHeartbeatResponse<'static> {
    let mut outcomes = events.iter().rev().filter_map(Event::response);
    match outcomes.next() {
        Some(HeartbeatOutcome::Response(response, _)) => response,
        _ => panic!("no response to a heartbeat: {events:?}"),
    }
}

impl Harness {
    pub(super) fn consumers(&self) -> &ConsumerGroup {
        self.shard.groups["g"].get().unwrap()
    }

    /// Sends a heartbeat, and runs the queries of patterns as the broker does.
    pub(super) fn beat(
        &mut self,
        client: &str,
        request: &ConsumerGroupHeartbeatRequest<'_>,
    ) -> Vec<Event> {
        let run = |harness: &Self, query: &PatternQuery| {
            query.clone().run(&harness.image, |topic| !topic.starts_with(SECRET))
        };
        let version = i16::from(!request.member_id.is_empty());
        let member_uuid = if version == 0 { self.uuid() } else { Default::default() };
        let heartbeat = ConsumerGroupHeartbeat { request, member_uuid, matches: None };
        let mut events = self.send(client, version, &heartbeat);
        if let HeartbeatOutcome::NewPattern(query) = last_response(&events) {
            assert_eq!(events.len(), 1, "a query changes nothing");
            let matches = run(self, query).unwrap();
            events = self.send(
                client,
                version,
                &ConsumerGroupHeartbeat { matches: Some(&matches), ..heartbeat },
            );
        }
        if let HeartbeatOutcome::Response(_, Some(query)) = last_response(&events) {
            let matches = run(self, query).unwrap();
            let more = self.send("broker", 0, &matches);
            events.extend(more.into_iter().filter(|event| event.response::<()>().is_none()));
        }
        events
    }

    /// The partitions in a list such as `t-0,u-1`.
    pub(super) fn partitions(&self, list: &str) -> Vec<TopicPartition> {
        let partitions = list.split(',').filter_map(|one| one.rsplit_once('-'));
        let partition = |(topic, index): (&str, &str)| TopicPartition {
            topic_id: self.topic_id(topic),
            partition: index.parse().unwrap(),
        };
        partitions.map(partition).collect()
    }

    /// The metadata of a classic member.
    pub(super) fn classic_subscription(
        &self,
        topics: &[&str],
        owned: &[TopicPartition],
    ) -> Vec<u8> {
        let subscription = ConsumerProtocolSubscription {
            topics: topics.iter().map(|topic| (*topic).into()).collect(),
            owned_partitions: self.by_name(owned),
            ..Default::default()
        };
        encode_versioned(&subscription, 3).unwrap().to_vec()
    }

    /// The assignment of a classic member.
    pub(super) fn classic_assignment(
        &self,
        partitions: &[TopicPartition],
        user_data: &[u8],
    ) -> Vec<u8> {
        let assigned_partitions = self.by_name(partitions);
        let user_data = Some(user_data.into());
        let assignment = ConsumerProtocolAssignment { assigned_partitions, user_data };
        encode_versioned(&assignment, 3).unwrap().to_vec()
    }

    /// Reverses [`Self::classic_assignment`], without deleted topics.
    pub(super) fn decode_assignment(&self, bytes: &[u8]) -> Vec<TopicPartition> {
        let assignment: ConsumerProtocolAssignment<'_> =
            decode_consumer_protocol(bytes).unwrap_or_default();
        self.by_id(&assignment.assigned_partitions)
    }

    fn by_id(&self, topics: &[ConsumerProtocolTopicPartition<'_>]) -> Vec<TopicPartition> {
        let known = topics.iter().filter_map(|topic| {
            let topic_id = self.image.topic_named(&topic.topic)?.id.0;
            Some(HeartbeatTopicPartitions { topic_id, partitions: topic.partitions.clone() })
        });
        listed(&known.collect::<Vec<_>>())
    }

    fn by_name(&self, partitions: &[TopicPartition]) -> Vec<ConsumerProtocolTopicPartition<'_>> {
        let known = partitions.iter().filter_map(|one| {
            let topic = (*self.image.topic(one.topic_id)?.name).into();
            Some(ConsumerProtocolTopicPartition { topic, partitions: vec![one.partition] })
        });
        known.collect()
    }
}

/// The partitions as a list of a heartbeat.
pub(super) fn list(partitions: &[TopicPartition]) -> Vec<HeartbeatTopicPartitions> {
    let topic = |one: &TopicPartition| HeartbeatTopicPartitions {
        topic_id: one.topic_id.0,
        partitions: vec![one.partition],
    };
    partitions.iter().map(topic).collect()
}

/// Reverses [`list`].
pub(super) fn listed(topics: &[HeartbeatTopicPartitions]) -> Vec<TopicPartition> {
    let partitions = topics.iter().flat_map(|topic| {
        let topic_id = TopicId(topic.topic_id);
        topic.partitions.iter().map(move |&partition| TopicPartition { topic_id, partition })
    });
    partitions.collect()
}
