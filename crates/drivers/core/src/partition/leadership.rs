//! Confirmation that this broker still leads a partition, for a response that no replicated write covers.
//!
//! ```text
//! ask each replica that can be elected ─► none has a later leader epoch in its image ─► confirmed
//! ```
//!
//! A leader that is cut off has an image in which it leads, so nothing on this node is evidence. A successor is one of the
//! replicas that are asked, and serves no client before its own image has the election.
//!
//! **Invariants**
//! - Only answers to questions from after the call count. No lease or clock is involved.
//! - The loss of the quorum alone does not stop a leader whose followers still answer.
//! - An unclean election is not detected. It gives up committed records, and so what depends on them.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use chronik_metadata::MetadataImage;
use chronik_types::{BrokerId, LeaderEpoch, Monotonic, TopicPartition};
use futures_util::future::{BoxFuture, join, join_all};

use crate::Core;
use crate::node::outdated_image::{self, LedEpochs};
use crate::partition::Partition;
use crate::replication::leader::leader_partition::LeaderPartition;

/// The time limit of a round of questions. The next round omits a silent replica that has left the in-sync set.
const ROUND_TIMEOUT: Duration = Duration::from_secs(1);
/// The pause between two rounds.
const RETRY_PAUSE: Duration = Duration::from_millis(50);

/// A leadership according to this broker.
struct Claim {
    tp: TopicPartition,
    epoch: LeaderEpoch,
    /// The other replicas that are, or can have become, in sync.
    followers: BTreeSet<BrokerId>,
    /// Whether an eligible leader replica can be elected. Such a replica is usually down, so the controller answers for it.
    needs_controller: bool,
}

impl Core {
    /// Those of `partitions` that this broker has led at some time after the call, as far as their replicas say so within
    /// `timeout`. A partition without other replicas needs no message.
    pub fn confirm_leaderships<'a>(
        &'a self,
        partitions: &'a [&'a Partition],
        timeout: Duration,
    ) -> BoxFuture<'a, BTreeSet<TopicPartition>> {
        Box::pin(async move {
            let deadline = self.after(timeout);
            let mut confirmed = BTreeSet::new();
            loop {
                let claims = open_claims(self, partitions, &confirmed);
                if claims.is_empty() {
                    return confirmed;
                }

                confirmed.extend(ask(self, &claims, deadline.min(self.after(ROUND_TIMEOUT))).await);
                let is_complete = claims.iter().all(|claim| confirmed.contains(&claim.tp));
                if is_complete || self.after(RETRY_PAUSE) >= deadline {
                    return confirmed;
                }
                tokio::time::sleep(RETRY_PAUSE).await;
            }
        })
    }

    /// [`Self::confirm_leaderships`] for one partition.
    pub async fn confirm_leadership(&self, partition: &Partition, timeout: Duration) -> bool {
        !self.confirm_leaderships(&[partition], timeout).await.is_empty()
    }
}

impl Claim {
    /// `None` if this broker knows that it does not lead.
    fn of(partition: &Partition, image: &MetadataImage, own_id: BrokerId) -> Option<Self> {
        let state = image.partition(partition.tp).filter(|state| state.leader == own_id)?;
        if partition.has_ended() || !partition.is_leader() {
            return None;
        }

        // The image can lack an addition that the controller has committed.
        let maximal_isr = partition.read_leader(LeaderPartition::maximal_isr).unwrap_or_default();
        let in_sync = state.isr.iter().copied().chain(maximal_isr);
        Some(Self {
            tp: partition.tp,
            epoch: partition.leader_epoch(),
            followers: in_sync.filter(|id| *id != own_id).collect(),
            needs_controller: !state.elr().is_empty(),
        })
    }

    fn is_current(&self, image: &MetadataImage, own_id: BrokerId) -> bool {
        let state = image.partition(self.tp);
        state.is_some_and(|state| state.leader == own_id && state.leader_epoch == self.epoch)
    }
}

fn open_claims(
    core: &Core,
    partitions: &[&Partition],
    confirmed: &BTreeSet<TopicPartition>,
) -> Vec<Claim> {
    let image = core.image();
    let open = partitions.iter().filter(|partition| !confirmed.contains(&partition.tp));
    open.filter_map(|partition| Claim::of(partition, &image, core.options.node_id)).collect()
}

/// One round, with one message for each follower. Returns the partitions that it confirms.
async fn ask(core: &Core, claims: &[Claim], deadline: Monotonic) -> Vec<TopicPartition> {
    let mut questions: BTreeMap<BrokerId, LedEpochs> = BTreeMap::new();
    for claim in claims {
        for follower in &claim.followers {
            questions.entry(*follower).or_default().push((claim.tp, claim.epoch));
        }
    }

    let mut calls = Vec::new();
    for (&follower, led) in &questions {
        calls.push(async move {
            catch_up_with(core, follower, led, deadline).await.then_some(follower)
        });
    }
    let needs_controller = claims.iter().any(|claim| claim.needs_controller);
    let controller = async { needs_controller && core.controller.catch_up(deadline).await.is_ok() };
    let (answered, has_controller_answered) = join(join_all(calls), controller).await;
    let answered = BTreeSet::from_iter(answered.into_iter().flatten());

    // This image now has each replacement that those nodes know.
    let image = core.image();
    let is_confirmed = |claim: &&Claim| {
        claim.followers.is_subset(&answered)
            && (has_controller_answered || !claim.needs_controller)
            && claim.is_current(&image, core.options.node_id)
    };
    claims.iter().filter(is_confirmed).map(|claim| claim.tp).collect()
}

/// Whether the image of this broker has all that `node` knows about the end of these leaderships.
async fn catch_up_with(core: &Core, node: BrokerId, led: &LedEpochs, deadline: Monotonic) -> bool {
    let Ok(newer) = outdated_image::ask(core, node, led, deadline).await else { return false };
    let Some(newer) = newer else { return true };

    let mut committed = core.committed.clone();
    let applied = committed.wait_for(|committed| committed.end() >= newer.end);
    tokio::time::timeout(deadline.since(core.now()), applied).await.is_ok_and(|end| end.is_ok())
}
