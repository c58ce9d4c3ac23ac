//! Tests of the committed offsets of mirrored topics.

use std::collections::BTreeSet;

use chronik_metadata::record::{
    Change, FinalOffset, Marked, Mirror, MirrorMark, MirrorState, MirroredPartition, MirroredTopic,
};
use chronik_protocol::messages::{OffsetCommitRequestPartition, OffsetCommitResponse};
use chronik_types::{ErrorCode, TopicPartition};

use super::consumer::{heartbeat, response};
use super::harness::{Harness, commit_request, last_response};
use crate::group::{CopiedOffset, CopyOffsets, LowerOffsets, OffsetsChanged};

fn set_state(harness: &mut Harness, state: MirrorState) {
    let topic_id = harness.topic_id("t").into();
    let mirror = "old".to_owned();
    let definition = Mirror { name: mirror.clone(), ..Default::default() };
    let topic = MirroredTopic { topic_id, mirror, state: state.into(), ..Default::default() };
    for change in [Change::Mirror(Box::new(definition)), Change::MirroredTopic(topic)] {
        harness.image.replay(&change.into()).unwrap();
    }
}

fn stored(harness: &Harness, group: &str) -> i64 {
    harness.check_log();
    harness.shard.groups[group].offsets.get("t", 0).unwrap().offset
}

/// Returns the offset of the group afterwards.
fn copy(harness: &mut Harness, group: &str, offset: i64) -> i64 {
    let tp = TopicPartition { topic_id: harness.topic_id("t"), partition: 0 };
    let offsets = [CopiedOffset { group: group.into(), tp, offset, metadata: "".into() }];
    harness.send("mirror", 0, &CopyOffsets(&offsets));
    stored(harness, group)
}

fn commit(harness: &mut Harness, group: &str, committed_offset: i64) {
    let partition = OffsetCommitRequestPartition { committed_offset, ..Default::default() };
    harness.send("x", 9, &commit_request(group, "t", vec![partition]));
}

#[test]
pub(crate) fn a_copy_replaces_only_copies() {
    let mut harness = Harness::new();
    set_state(&mut harness, MirrorState::Copying);
    assert_eq!([copy(&mut harness, "g", 9), copy(&mut harness, "g", 4)], [9, 4]);
    commit(&mut harness, "g", 20);
    assert_eq!(copy(&mut harness, "g", 5), 20);
    assert_eq!(copy(&mut harness, "late", 1), 1);
    set_state(&mut harness, MirrorState::Promoted);
    assert_eq!(copy(&mut harness, "late", 2), 1);
}

#[test]
fn a_group_follows_the_source_in_a_promoted_topic_until_it_has_moved() {
    let mut harness = Harness::new();
    set_state(&mut harness, MirrorState::Copying);
    for group in ["nightly", "running", "declared"] {
        copy(&mut harness, group, 3);
    }
    set_state(&mut harness, MirrorState::Promoted);
    let topic_id = harness.topic_id("t").into();
    let final_offset = Some(FinalOffset { offset: 10, ..Default::default() });
    let partition = MirroredPartition { topic_id, final_offset, ..Default::default() };
    let marked = Some(Marked::MovedGroup("declared".to_owned()));
    let mark = MirrorMark { mirror: "old".to_owned(), is_set: true, marked };
    for change in
        [Change::MirroredPartition(Box::new(partition)), Change::MirrorMark(Box::new(mark))]
    {
        harness.image.replay(&change.into()).unwrap();
    }

    assert_eq!([7, 5, -1, 50].map(|offset| copy(&mut harness, "nightly", offset)), [7, 7, 7, 10]);
    commit(&mut harness, "running", 4);
    assert_eq!([copy(&mut harness, "running", 9), copy(&mut harness, "declared", 9)], [4, 3]);

    let tp = TopicPartition { topic_id: topic_id.into(), partition: 0 };
    let offsets = [CopiedOffset { group: "deleted".into(), tp, offset: 1, metadata: "".into() }];
    harness.send("mirror", 0, &CopyOffsets(&offsets));
    assert!(harness.shard.groups.get("deleted").is_none());
}

#[test]
pub(crate) fn the_cutover_lowers_offsets_above_the_final_one() {
    let mut harness = Harness::new();
    set_state(&mut harness, MirrorState::Stopping);
    copy(&mut harness, "ahead", 30);
    copy(&mut harness, "behind", 3);
    commit(&mut harness, "moved", 40);
    let id = harness.topic_id("t");
    let final_offset = Some(FinalOffset { offset: 10, ..Default::default() });
    let partition = MirroredPartition { topic_id: id.into(), final_offset, ..Default::default() };
    harness.image.replay(&Change::MirroredPartition(Box::new(partition)).into()).unwrap();

    let events = harness.send("mirror", 0, &LowerOffsets(&BTreeSet::from([id])));
    assert_eq!(last_response::<OffsetsChanged>(&events).lowered[&id], 2);
    assert_eq!(["ahead", "behind", "moved"].map(|group| stored(&harness, group)), [10, 3, 10]);
    assert_eq!(copy(&mut harness, "behind", 50), 10);
}

#[test]
fn a_member_of_the_source_gets_an_error_after_which_it_joins_again() {
    let mut harness = Harness::new();
    let error = |harness: &mut Harness| {
        let events = harness.beat("m", &heartbeat("m", 7));
        response(&events).error_code
    };
    assert_eq!(error(&mut harness), ErrorCode::GroupIdNotFound.code());
    set_state(&mut harness, MirrorState::Copying);
    assert_eq!(error(&mut harness), ErrorCode::UnknownMemberId.code());
    let mut late = commit_request("g", "t", vec![OffsetCommitRequestPartition::default()]);
    late.generation_id_or_member_epoch = 7;
    let events = harness.send("m", 9, &late);
    let committed = last_response::<OffsetCommitResponse<'static>>(&events);
    assert_eq!(committed.topics[0].partitions[0].error_code, ErrorCode::UnknownMemberId.code());
    copy(&mut harness, "g", 9);
    assert_eq!(error(&mut harness), ErrorCode::UnknownMemberId.code());
}
