//! Followers return to the in-sync sets of partitions without records, which stay closed meanwhile.
//!
//! A follower with an idle subscription has all records, because there are none. To open each partition
//! for its proposal would take gigabytes when a broker with a million of them returns.

use std::sync::Arc;
use std::time::Duration;

use chronik_controller::{AlterPartitionData, Options, disks_allow_in_isr};
use chronik_metadata::MetadataImage;
use chronik_raft::CommittedImage;
use chronik_types::{BrokerEpoch, TopicPartition};
use tokio::task::coop::consume_budget;

use crate::Core;
use crate::replication::leader::alter_partition::request;
use crate::replication::leader::follower_session::FollowerSession;
use crate::replication::leader::isr_changes::PARTITIONS_MAX;

/// The wait after a proposal has failed.
const RETRY_BACKOFF: Duration = Duration::from_millis(100);

/// Proposes followers for as long as the broker runs, one request at a time.
pub(crate) async fn run(core: &Core) {
    let runtime = &core.replication.leader;
    let options = core.options.controller();
    loop {
        let mut proposals = Vec::new();
        for topic_id in runtime.idle_additions.next().await {
            let image = core.image();
            let mut sessions = runtime.sessions();
            sessions.retain(|session| is_eligible(&image, session));
            let Some(topic) = image.topic(topic_id) else { continue };

            for (partition, state) in topic.partitions.iter() {
                let lacks = |session: &Arc<FollowerSession>| !state.isr.contains(&session.follower);
                if state.leader == runtime.me && sessions.iter().any(lacks) {
                    let tp = TopicPartition { topic_id, partition };
                    proposals.extend(propose(core, &options, &image, &sessions, tp));
                    consume_budget().await;
                }
                if proposals.len() == PARTITIONS_MAX {
                    send(core, std::mem::take(&mut proposals)).await;
                }
            }
            consume_budget().await;
        }

        if !proposals.is_empty() {
            send(core, proposals).await;
        }
    }
}

/// Whether the controller accepts the follower in in-sync sets.
fn is_eligible(image: &MetadataImage, session: &FollowerSession) -> bool {
    image.accepts_records(session.follower)
        && image.broker(session.follower).is_some_and(|broker| broker.epoch == session.broker_epoch)
}

/// The proposal for a partition, if it is idle and can get more in-sync replicas.
fn propose(
    core: &Core,
    options: &Options,
    image: &MetadataImage,
    sessions: &[Arc<FollowerSession>],
    tp: TopicPartition,
) -> Option<AlterPartitionData> {
    let state = image.partition(tp)?;
    if core.partitions.has_older(image, tp) {
        return None;
    }

    let mut new_isr: Vec<_> = state.isr.iter().map(|id| (*id, BrokerEpoch::NONE)).collect();
    for session in sessions {
        let id = session.follower;
        if !state.isr.contains(&id)
            && session.is_idle(tp, state.leader_epoch)
            && disks_allow_in_isr(options, image, tp, id)
        {
            core.replication.leader.idle_additions.add(tp, state.partition_epoch, id);
            new_isr.push((id, session.broker_epoch));
        }
    }

    // Checked last: a partition that gets its log after this finds the additions.
    if new_isr.len() == state.isr.len() || core.storage.has_log(tp) {
        return None;
    }
    Some(AlterPartitionData {
        topic_id: tp.topic_id,
        partition: tp.partition,
        leader_epoch: state.leader_epoch,
        partition_epoch: state.partition_epoch,
        new_isr,
        recovering: false,
    })
}

async fn send(core: &Core, partitions: Vec<AlterPartitionData>) {
    let additions = &core.replication.leader.idle_additions;
    let sent: Vec<_> = partitions.iter().map(Sent::of).collect();
    let results = request(core, partitions).await.unwrap_or_default();
    let expanded = results.iter().filter(|partition| partition.result.is_ok()).count();
    tracing::debug!(partitions = sent.len(), expanded, "in-sync sets of idle partitions changed");
    core.metrics.cluster.isr_changed(0, expanded as u64);

    let mut committed = core.committed.clone();
    let is_visible =
        |now: &CommittedImage| sent.iter().all(|proposal| proposal.is_settled(&now.image));
    let _ = tokio::time::timeout(RETRY_BACKOFF, committed.wait_for(is_visible)).await;
    additions.settle(&core.partitions.image_of_next_terms());
    if expanded < sent.len() {
        additions.check(sent.iter().map(|proposal| proposal.tp.topic_id));
    }
}

/// A proposal in a request.
struct Sent {
    tp: TopicPartition,
    partition_epoch: i32,
}

impl Sent {
    fn of(data: &AlterPartitionData) -> Self {
        let tp = TopicPartition { topic_id: data.topic_id, partition: data.partition };
        Self { tp, partition_epoch: data.partition_epoch }
    }

    fn is_settled(&self, image: &MetadataImage) -> bool {
        image.partition(self.tp).is_none_or(|state| state.partition_epoch > self.partition_epoch)
    }
}
