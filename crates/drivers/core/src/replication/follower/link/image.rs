//! Committed image changes: the subscriptions that a link starts and ends.

use std::sync::Arc;
use std::time::Duration;

use chronik_replication::PartitionUnsubscribe;
use chronik_types::{LeaderEpoch, TopicPartition};

use crate::partition::role::Role;
use crate::replication::follower::follower_partition::{FollowerPartition, OpenReplica};
use crate::replication::follower::link::{Link, PARTITIONS_AT_ONCE};

/// The maximum number of logs that one blocking task opens.
const OPENED_AT_ONCE: usize = 64;
/// The wait before a log that could not be opened is opened again.
const OPEN_RETRY_DELAY: Duration = Duration::from_secs(5);

/// The subscriptions to start and to end after an image change.
#[derive(Default)]
pub(super) struct SubscriptionChanges {
    pub to_subscribe: Vec<TopicPartition>,
    pub to_unsubscribe: Vec<PartitionUnsubscribe>,
}

impl Link {
    /// Applies the changes in the inbox while there is no session.
    pub(super) async fn apply_image(&mut self) {
        while self.inbox.has_changed() {
            self.apply_changes().await;
            tokio::task::yield_now().await;
        }
    }

    /// Applies the committed image to the next changed partitions of the inbox.
    pub(super) async fn apply_changes(&mut self) -> SubscriptionChanges {
        let mut changes = SubscriptionChanges::default();
        let mut written = Vec::new();
        for tp in self.inbox.take_changed(PARTITIONS_AT_ONCE) {
            let epoch = match self.role(tp) {
                Some(Role::Follower { leader, epoch }) if leader == self.inbox.leader => epoch,
                _ => {
                    let mut removed = self.partitions.remove(&tp);
                    let ended = removed.as_mut().and_then(FollowerPartition::unsubscribe);
                    let ended = ended.map(|subscription| PartitionUnsubscribe { tp, subscription });
                    changes.to_unsubscribe.extend(ended);
                    continue;
                }
            };
            if self.partitions.get(&tp).is_some_and(|present| present.leader_epoch == epoch) {
                continue;
            }
            if self.core.storage.is_written(tp) {
                written.push((tp, epoch));
            } else {
                self.partitions.insert(tp, FollowerPartition::new(epoch, None));
                changes.to_subscribe.push(tp);
            }
        }
        for chunk in written.chunks(OPENED_AT_ONCE) {
            changes.to_subscribe.extend(self.open(chunk.to_vec()).await);
        }
        changes
    }

    /// The role of this broker, unless its replica is offline. One on a full volume keeps following, because the log start
    /// offset of its leader frees its space.
    fn role(&self, tp: TopicPartition) -> Option<Role> {
        let me = self.core.options.node_id;
        let committed = self.core.committed.borrow();
        let state = committed.image.partition(tp)?;
        let is_offline = state.offline_replicas().contains(&me) && self.core.storage.is_offline(tp);
        Role::of(state, me).filter(|_| !is_offline)
    }

    /// Opens logs; returns the partitions to subscribe.
    async fn open(&mut self, logs: Vec<(TopicPartition, LeaderEpoch)>) -> Vec<TopicPartition> {
        let (core, inbox) = (Arc::clone(&self.core), Arc::clone(&self.inbox));
        let opened = chronik_env::blocking(move || {
            let open = |(tp, epoch)| (tp, epoch, OpenReplica::open(&core, &inbox, tp, epoch));
            logs.into_iter().map(open).collect::<Vec<_>>()
        });
        let mut to_subscribe = Vec::new();
        for (tp, epoch, replica) in opened.await {
            match replica {
                Some(Ok(replica)) => {
                    self.partitions.insert(tp, FollowerPartition::new(epoch, Some(replica)));
                    to_subscribe.push(tp);
                }
                Some(Err(refusal)) => {
                    tracing::error!(%tp, ?refusal, "follower log could not be opened");
                    let inbox = Arc::clone(&self.inbox);
                    tokio::spawn(async move {
                        tokio::time::sleep(OPEN_RETRY_DELAY).await;
                        inbox.on_changed([tp]);
                    });
                }
                // The image changed meanwhile, so the partition is in the inbox again.
                None => {}
            }
        }
        to_subscribe
    }
}
