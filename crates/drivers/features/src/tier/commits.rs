//! Commits of pointers. Those of all partitions are sent together, at most once in a tick.

use std::sync::Arc;

use chronik_controller::{PointerChange, PointerUpdate, TierChange};
use chronik_core::controller::client::ITEMS_PER_REQUEST;
use chronik_core::partition::Partition;
use chronik_types::{Backoff, ErrorCode, Offset};
use parking_lot::Mutex;
use tokio::sync::{Notify, oneshot};

use crate::tier::Tier;

struct PendingChange {
    partition: Arc<Partition>,
    change: PointerChange,
    decided: oneshot::Sender<()>,
}

/// The changes that wait for the next request.
#[derive(Default)]
pub struct Commits {
    waiting: Mutex<Vec<PendingChange>>,
    added: Notify,
}

impl Commits {
    /// Repeats a change until the controller has decided on it. The partition then has the
    /// resulting pointer.
    ///
    /// # Errors
    /// When the role term ends first.
    pub(super) async fn commit(
        &self,
        partition: &Arc<Partition>,
        change: PointerChange,
    ) -> Result<(), ErrorCode> {
        let (decided, decision) = oneshot::channel();
        self.waiting.lock().push(PendingChange {
            partition: Arc::clone(partition),
            change,
            decided,
        });
        self.added.notify_one();
        decision.await.map_err(|_| ErrorCode::NotLeaderOrFollower)
    }

    /// Advances the log start offset of a tiered partition, and then its local start. Needs no
    /// store.
    ///
    /// # Errors
    /// When the role term ends first, or the log refuses the offset.
    pub async fn delete_before(
        &self,
        partition: &Arc<Partition>,
        start: Offset,
    ) -> Result<(), ErrorCode> {
        while partition.has_older_records() && partition.log_start() < start {
            self.commit(partition, PointerChange::Start(start)).await?;
        }
        // A tier now has this log start offset committed, so the records cannot return from it.
        partition.delete_before(start)
    }
}

impl Tier {
    /// Deletes the records before `start` at the request of a client.
    pub async fn delete_records(
        &self,
        partition: &Arc<Partition>,
        start: Offset,
    ) -> Result<(), ErrorCode> {
        while !partition.has_ended() && super::upload::is_replacing_backup(self, partition) {
            tokio::time::sleep(super::tick(self)).await;
        }
        self.commits.delete_before(partition, start).await
    }
}

/// Sends the waiting changes to the controller, for as long as the broker runs.
pub(super) async fn run(tier: &Arc<Tier>) {
    let commits = &tier.commits;
    let tick = super::tick(tier);
    let mut retry = tier.core.retry("commit pointers to objects", Backoff::new(tick, tick));
    loop {
        commits.added.notified().await;
        let mut unsent = std::mem::take(&mut *commits.waiting.lock());
        while !unsent.is_empty() {
            let mut part = unsent.split_off(unsent.len().saturating_sub(ITEMS_PER_REQUEST));
            let updates = wanted_updates(&mut part);
            let sent = if updates.is_empty() {
                Ok(())
            } else {
                super::send(tier, TierChange::Pointers(updates)).await
            };
            if retry.record(sent).is_some() {
                // The outcome can be unknown. A repetition is safe, because the controller accepts
                // each generation of a pointer once, and never lowers the log start of a tier.
                commits.waiting.lock().extend(part.into_iter().chain(std::mem::take(&mut unsent)));
                commits.added.notify_one();
                break;
            }

            for PendingChange { partition, decided, .. } in part {
                tier.core.partitions.apply_image(partition.tp);
                let _ = decided.send(());
            }
        }
        tokio::time::sleep(tick).await;
    }
}

/// Removes the changes whose role term has ended or whose caller is gone. Returns the updates for
/// the others.
fn wanted_updates(pending: &mut Vec<PendingChange>) -> Vec<PointerUpdate> {
    let mut updates = Vec::new();
    pending.retain(|PendingChange { partition, change, decided }| {
        // Read first: until the term ends, the epoch is one in which this log was the leader's.
        let leader_epoch = partition.leader_epoch();
        if partition.has_ended() || decided.is_closed() {
            return false;
        }
        updates.push(PointerUpdate { tp: partition.tp, leader_epoch, change: change.clone() });
        true
    });
    updates
}
