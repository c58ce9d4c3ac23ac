//! Ordinary requests of consumer, share and streams groups.

use chronik_protocol::api::ApiKey;
use chronik_protocol::messages::*;
use chronik_types::Uuid;

use super::consumer_groups::{self, Consumer};
use super::ordinary::{Facts, GROUP, Visitor};
use super::share_fetch::Reader;
use super::{share_groups, streams_groups};
use crate::session::{Failure, Session};

/// Calls `visitor` with a request that changes nothing, because its group is a classic one or has no session.
pub fn visit(
    key: ApiKey,
    version: i16,
    facts: &Facts,
    to: &mut impl Visitor,
) -> Result<(), Failure> {
    let mut reader = Reader::new(GROUP, facts.topic);
    reader.epoch = 7;
    let partitions: &[(&str, &[i32])] = &[(facts.name, &[0])];
    match key {
        ApiKey::ConsumerGroupHeartbeat => {
            to.visit(version, Consumer::new(GROUP, "a").with_epoch(1))
        }
        ApiKey::ConsumerGroupDescribe => to.visit(version, consumer_groups::describe(&[GROUP])),
        ApiKey::ShareGroupHeartbeat => to.visit(version, share_groups::heartbeat(GROUP, "a", 1)),
        ApiKey::ShareGroupDescribe => to.visit(version, share_groups::describe(&[GROUP])),
        ApiKey::ShareFetch => to.visit(version, reader.fetch(&[(0, 1, &[1])])),
        ApiKey::ShareAcknowledge => to.visit(version, reader.acknowledge(&[(0, 1, &[1])])),
        ApiKey::StreamsGroupHeartbeat => {
            to.visit(version, streams_groups::heartbeat(GROUP, "a", 1))
        }
        ApiKey::StreamsGroupDescribe => to.visit(version, streams_groups::describe(&[GROUP])),
        ApiKey::DescribeShareGroupOffsets => {
            to.visit(version, share_groups::describe_offsets(GROUP, None))
        }
        ApiKey::AlterShareGroupOffsets => {
            to.visit(version, share_groups::alter_offsets(GROUP, partitions, 0))
        }
        ApiKey::DeleteShareGroupOffsets => {
            to.visit(version, share_groups::delete_offsets(GROUP, &[facts.name]))
        }
        ApiKey::StreamsGroupTopologyDescriptionUpdate => to.visit(
            version,
            StreamsGroupTopologyDescriptionUpdateRequest {
                group_id: GROUP.into(),
                member_id: "a".into(),
                ..Default::default()
            },
        ),
        other => Err(Failure::Preparation(format!("no ordinary request of {}", other.name()))),
    }
}

/// The beginning of the names of the groups of [`create_groups`].
pub const LIVE: &str = "ordinary-live-";
const CONSUMERS: &str = "ordinary-live-consumers";
const QUEUE: &str = "ordinary-live-queue";
const IDLE_QUEUE: &str = "ordinary-live-idle-queue";
const STREAMS: &str = "ordinary-live-streams";
/// Their topic. It has no records, so that fetches do not depend on time.
pub const TOPIC: &str = "ordinary-live";

/// Creates a group of each type whose member has the topic, and an empty share group. Returns the ID of the topic.
pub fn create_groups(s: &mut Session) -> Result<Uuid, Failure> {
    let topic_id = consumer_groups::known_topic(s, TOPIC, 1)?;
    s.prepare(1, &Consumer::new(CONSUMERS, "a").join(&[TOPIC]))?;
    s.prepare(1, &streams_groups::join(STREAMS, "a", vec![streams_groups::reading(&[TOPIC])]))?;
    share_groups::enter(s, QUEUE, TOPIC)?;
    // Loads the share partition.
    let fetch = Reader::new(QUEUE, topic_id).fetch(&[]);
    s.prepare(2, &ShareFetchRequest { max_wait_ms: 1000, ..fetch })?;
    s.prepare(0, &share_groups::alter_offsets(IDLE_QUEUE, &[(TOPIC, &[0])], 0)).map(|_| topic_id)
}

/// Requests to the groups of [`create_groups`], which also need rights for the topic.
pub fn visit_groups(to: &mut impl Visitor) -> Result<(), Failure> {
    let partitions: &[(&str, &[i32])] = &[(TOPIC, &[0])];
    to.visit(1, Consumer::new(CONSUMERS, "a").join(&[TOPIC]))?;
    to.visit(1, consumer_groups::describe(&[CONSUMERS]))?;
    to.visit(1, share_groups::join(QUEUE, "a", &[TOPIC]))?;
    to.visit(1, share_groups::describe(&[QUEUE]))?;
    to.visit(1, streams_groups::join(STREAMS, "a", vec![streams_groups::reading(&[TOPIC])]))?;
    to.visit(1, streams_groups::describe(&[STREAMS]))?;
    to.visit(1, share_groups::describe_offsets(QUEUE, None))?;
    to.visit(0, share_groups::describe_offsets(QUEUE, Some(partitions)))?;
    to.visit(0, share_groups::alter_offsets(IDLE_QUEUE, partitions, 0))?;
    to.visit(0, share_groups::delete_offsets(IDLE_QUEUE, &[TOPIC]))
}

/// The request with this epoch of a share session: 0 opens it, 1 acknowledges in a fetch, and -1 closes it.
pub fn visit_session(topic_id: Uuid, epoch: i32, to: &mut impl Visitor) -> Result<(), Failure> {
    let mut reader = Reader::new(QUEUE, topic_id);
    reader.epoch = epoch;
    let below_the_start: &[(i64, i64, &[i8])] = &[(-1, -1, &[1])];
    match epoch {
        0 => to.visit(1, reader.fetch(&[])),
        1 => to.visit(2, reader.fetch(below_the_start)),
        _ => to.visit(2, reader.acknowledge(below_the_start)),
    }
}
