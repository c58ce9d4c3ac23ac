//! Responses to the subscriptions of followers.
//!
//! ```text
//! this broker is not registered ─► refuse: the image may describe an earlier incarnation
//! later epoch than in the image ─► wait for the image
//! earlier epoch                 ─► refuse: the follower has an older image
//! no records on either side     ─► accept as idle, without a log
//! otherwise                     ─► pass it to the partition, which is opened if necessary
//! ```
//!
//! **Not here:** the comparison of the logs (`chronik_replication::Leader`).

use std::sync::Arc;

use chronik_metadata::Partition as PartitionState;
use chronik_replication::{LeaderWatermarks, PartitionSubscribe, SubscribeResponse};
use chronik_types::{ErrorCode, LeaderEpoch, Offset, TopicPartition};

use crate::Core;
use crate::partition::Partition;
use crate::replication::leader::follower_session::FollowerSession;

/// The maximum number of logs that one blocking task opens.
const OPENED_AT_ONCE: usize = 64;

/// Responds to subscription requests. A request that requires a newer committed image waits for it.
pub(crate) async fn subscribe(
    core: &Arc<Core>,
    session: &Arc<FollowerSession>,
    requests: &[PartitionSubscribe],
) {
    let mut unopened = Vec::new();
    for request in requests {
        if !respond(core, session, request) {
            unopened.push(*request);
        }
        tokio::task::coop::consume_budget().await;
    }
    for requests in unopened.chunks(OPENED_AT_ONCE) {
        let partitions: Vec<TopicPartition> = requests.iter().map(|request| request.tp).collect();
        let opener = Arc::clone(core);
        let opened = chronik_env::blocking(move || {
            let open = |tp: TopicPartition| opener.partitions.by_id(tp);
            partitions.into_iter().map(open).collect::<Vec<_>>()
        });
        for (request, opened) in requests.iter().zip(opened.await) {
            match opened {
                Ok(partition) => pass_to_partition(session, &partition, request),
                Err(refusal) => session.respond(request, SubscribeResponse::Refused(refusal.code)),
            }
        }
    }
}

/// The result of the comparison of a subscription with the committed image.
enum ImageCheck {
    /// The subscription requires a newer image.
    ImageBehind,
    /// The subscription is for an earlier leader epoch or for another leader.
    Refused(ErrorCode),
    /// This broker leads the partition in this epoch.
    Valid,
}

/// Responds to a subscription, or queues it until the image changes. Returns `false` if the partition
/// must be opened first.
fn respond(core: &Arc<Core>, session: &Arc<FollowerSession>, request: &PartitionSubscribe) -> bool {
    match check(core, session, request) {
        ImageCheck::ImageBehind => {
            let (tp, epoch) = (request.tp, request.leader_epoch);
            tracing::debug!(%tp, %epoch, follower = %session.follower, "subscription waits for metadata");
            session.wait_for_image(request);
            // The image may have changed between the check and `wait_for_image`.
            if !matches!(check(core, session, request), ImageCheck::ImageBehind) {
                session.image_changed(request.tp);
            }
            return true;
        }
        ImageCheck::Refused(code) => {
            session.respond(request, SubscribeResponse::Refused(code));
            return true;
        }
        ImageCheck::Valid => {}
    }
    if let Some(partition) = open_partition(core, request.tp, request.leader_epoch) {
        pass_to_partition(session, &partition, request);
        return true;
    }
    let log = &request.log;
    let is_empty = log.end == Offset::ZERO && log.last_epoch == LeaderEpoch::NONE;
    let has_objects = core.partitions.has_older(&core.committed.borrow().image, request.tp);
    if !is_empty || has_objects || core.storage.is_written(request.tp) {
        return false;
    }
    let accepted = LeaderWatermarks { high_watermark: Offset::ZERO, log_start: Offset::ZERO };
    session.accept_idle(request, SubscribeResponse::Accepted(accepted));
    // The image is read after the subscription is stored, so that no removal from the set is missed.
    let is_missing = |state: &PartitionState| !state.isr.contains(&session.follower);
    if core.committed.borrow().image.partition(request.tp).is_some_and(is_missing) {
        core.replication.leader.idle_additions.check([request.tp.topic_id]);
    }
    // A concurrent open of the partition also calls `take_idle`. Only one of the two calls returns the
    // subscription.
    if let Some(partition) = core.partitions.opened(request.tp)
        && session.take_idle(request.tp, request.leader_epoch).is_some()
    {
        pass_to_partition(session, &partition, request);
    }
    true
}

fn check(core: &Core, session: &FollowerSession, request: &PartitionSubscribe) -> ImageCheck {
    let committed = core.committed.borrow();
    // Followers would truncate their logs to the records that remain on this disk.
    if !core.is_registered(&committed.image) {
        return ImageCheck::Refused(ErrorCode::NotLeaderOrFollower);
    }
    let Some(state) = committed.image.partition(request.tp) else {
        return ImageCheck::ImageBehind;
    };
    if state.leader_epoch < request.leader_epoch || !state.replicas.contains(&session.follower) {
        ImageCheck::ImageBehind
    } else if state.leader_epoch > request.leader_epoch {
        ImageCheck::Refused(ErrorCode::FencedLeaderEpoch)
    } else if state.leader != core.options.node_id {
        ImageCheck::Refused(ErrorCode::NotLeaderOrFollower)
    } else {
        ImageCheck::Valid
    }
}

/// The open partition in this leader epoch or a later one, if there is one.
fn open_partition(core: &Core, tp: TopicPartition, epoch: LeaderEpoch) -> Option<Arc<Partition>> {
    let partition = core.partitions.opened(tp)?;
    if partition.is_leader() && partition.leader_epoch() >= epoch {
        return Some(partition);
    }
    // The image has this epoch, but the partition has not processed the change yet.
    core.partitions.apply_image(tp);
    core.partitions.opened(tp)
}

fn pass_to_partition(
    session: &Arc<FollowerSession>,
    partition: &Partition,
    request: &PartitionSubscribe,
) {
    tracing::trace!(follower = %session.follower, ?request, "subscription");
    let log = &partition.log;
    if !partition.update_leader(|leader| leader.on_subscribe(session, request, log)) {
        session.respond(request, SubscribeResponse::Refused(ErrorCode::NotLeaderOrFollower));
    }
}
