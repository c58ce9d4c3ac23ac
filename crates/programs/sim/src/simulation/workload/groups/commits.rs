//! Offset commits of group members.

use chronik_protocol::messages::OffsetCommitRequest;
use chronik_types::{ErrorCode, TopicPartition};

use super::member::Member;
use crate::simulation::history::Resource;
use crate::simulation::trace;
use crate::simulation::workload::committer;

/// Commits an offset of one of the member's partitions, in its current epoch.
pub async fn commit_owned(member: &mut Member) {
    let inputs: Vec<_> = member.owned().into_iter().filter_map(|it| input(member, it)).collect();
    if let Some(tp) = inputs.get(member.rng.below(inputs.len().max(1) as u64) as usize) {
        commit(member, *tp, member.epoch, false).await;
    }
}

/// Sends a late commit for a revoked partition, as soon as it must fail.
pub async fn commit_moved(member: &mut Member, revoked: &mut Vec<(Resource, i32)>) {
    let has_moved = |(resource, epoch): &(Resource, i32)| {
        member.history().owners.has_moved(&member.identity.name, *resource, *epoch)
    };
    let Some(at) = revoked.iter().position(has_moved) else { return };
    let (resource, epoch) = revoked.swap_remove(at);
    if let Some(tp) = input(member, resource) {
        trace::count("late_commits");
        commit(member, tp, epoch, true).await;
    }
}

/// The partition that the owner of a resource reads, if its topic is permanent.
fn input(member: &Member, resource: Resource) -> Option<TopicPartition> {
    let history = &member.stage.history;
    match resource {
        Resource::Partition(tp) => {
            history.topics.borrow().get(&tp.topic_id.0)?.name.starts_with("fixed-").then_some(tp)
        }
        Resource::ActiveTask((0, partition)) => {
            Some(TopicPartition { topic_id: history.topic_id("fixed-0"), partition })
        }
        _ => None,
    }
}

async fn commit(member: &mut Member, tp: TopicPartition, epoch: i32, is_outdated: bool) {
    let Some(node) = member.coordinator.filter(|_| member.stage.is_working()) else { return };
    let group = member.identity.kind.name();
    let sent = trace::now();
    let offset = member.history().commits.send(tp, is_outdated, sent);
    let request = OffsetCommitRequest {
        group_id: group.into(),
        generation_id_or_member_epoch: epoch,
        member_id: member.identity.id.clone().into(),
        group_instance_id: member.identity.instance.clone().map(Into::into),
        ..OffsetCommitRequest::default()
    };
    let Member { stage, cluster, .. } = member;
    let Some(code) = committer::send_commit(stage, cluster, request, tp, offset, node).await else {
        member.coordinator = None;
        return;
    };
    member.note(format_args!("commits {tp} {offset} in epoch {epoch} at {node}: {code}"));
    match code {
        ErrorCode::None => {
            trace::count("member_commits");
            trace::check(member.history().commits.acknowledge(tp, offset, trace::now()));
            // The commit proves that the node was the coordinator after `sent`.
            let partitions = member.history().commits.partitions();
            let other = partitions[member.rng.below(partitions.len() as u64) as usize];
            let Member { stage, cluster, .. } = member;
            if let Some(found) = committer::send_fetch(stage, cluster, group, other, node).await {
                trace::check(member.history().commits.check_fetched(other, found, sent));
            }
        }
        ErrorCode::StaleMemberEpoch
        | ErrorCode::UnknownMemberId
        | ErrorCode::IllegalGeneration
        | ErrorCode::RebalanceInProgress
        | ErrorCode::FencedInstanceId => member.history().commits.reject(tp, offset),
        // The coordinator is replaying the metadata.
        ErrorCode::UnknownTopicOrPartition => {}
        code => member.fail("OffsetCommit", code),
    }
}
