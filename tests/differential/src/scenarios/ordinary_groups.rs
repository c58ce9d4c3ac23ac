//! Ordinary requests of consumer, share and streams groups.

use chronik_protocol::api::ApiKey;
use chronik_protocol::messages::*;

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

/// Creates a group of each type whose member has partitions of the topic, and an empty share group.
pub fn create_groups(s: &mut Session, facts: &Facts) -> Result<(), Failure> {
    consumer_groups::known_topic(s, "probed", 1)?;
    s.prepare(1, &Consumer::new(CONSUMERS, "a").join(&[facts.name]))?;
    s.prepare(
        1,
        &streams_groups::join(STREAMS, "a", vec![streams_groups::reading(&[facts.name])]),
    )?;
    share_groups::enter(s, QUEUE, facts.name)?;
    // Loads the share partition.
    let fetch = Reader::new(QUEUE, facts.topic).fetch(&[]);
    s.prepare(2, &ShareFetchRequest { max_wait_ms: 1000, ..fetch })?;
    s.prepare(0, &share_groups::alter_offsets(IDLE_QUEUE, &[(facts.name, &[0])], 0)).map(|_| ())
}

/// Requests to the groups of [`create_groups`], which also need rights for the topic.
pub fn visit_groups(facts: &Facts, to: &mut impl Visitor) -> Result<(), Failure> {
    let partitions: &[(&str, &[i32])] = &[(facts.name, &[0])];
    to.visit(1, Consumer::new(CONSUMERS, "a").join(&[facts.name]))?;
    to.visit(1, consumer_groups::describe(&[CONSUMERS]))?;
    to.visit(1, share_groups::join(QUEUE, "a", &[facts.name]))?;
    to.visit(1, share_groups::describe(&[QUEUE]))?;
    to.visit(1, streams_groups::join(STREAMS, "a", vec![streams_groups::reading(&[facts.name])]))?;
    to.visit(1, streams_groups::describe(&[STREAMS]))?;
    to.visit(1, share_groups::describe_offsets(QUEUE, None))?;
    to.visit(0, share_groups::describe_offsets(QUEUE, Some(partitions)))?;
    to.visit(0, share_groups::alter_offsets(IDLE_QUEUE, partitions, 0))?;
    to.visit(0, share_groups::delete_offsets(IDLE_QUEUE, &[facts.name]))?;
    let mut reader = Reader::new(QUEUE, facts.topic);
    to.visit(1, reader.fetch(&[]))?;
    // Below every start offset, so that the result does not depend on earlier users.
    let nothing: &[(i64, i64, &[i8])] = &[(-1, -1, &[1])];
    reader.epoch = 1;
    to.visit(2, reader.fetch(nothing))?;
    reader.epoch = -1;
    to.visit(2, reader.acknowledge(nothing))
}
