//! Replica placement: distributes the replicas of new partitions over racks and brokers.
//!
//! **Invariants**
//! - The replicas of a partition are on different brokers, the first on an active one.
//! - Brokers that are fenced, are shutting down or have a full disk get replicas only when there are not enough
//!   others. Cordoned ones get none.
//! - Each follower is placed in the rack that has the fewest replicas of the partition, among the racks
//!   with an unused broker.
//!
//! Leaders rotate over all active brokers, alternating between racks, from a random start. With each
//! full rotation the followers shift by one, so that the partitions of one leader have different
//! followers.

use std::collections::BTreeMap;

use chronik_metadata::MetadataImage;
use chronik_types::{BrokerId, ErrorCode};

use crate::error::ApiError;

/// A broker that can host replicas, and the index of its rack.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Candidate {
    id: BrokerId,
    rack: usize,
}

/// The brokers of a cluster, in the order in which partitions rotate over them.
#[derive(Clone, Debug)]
pub(crate) struct Placement {
    active: Vec<Candidate>,
    /// Brokers that are not active, and those with a full disk unless all active ones have one.
    avoided: Vec<Candidate>,
    racks: usize,
    has_cordoned: bool,
    start: usize,
}

impl Placement {
    /// Placement on the brokers of `image`; `seed` determines the first broker.
    pub(crate) fn new(image: &MetadataImage, seed: u64) -> Self {
        Self::among(image, seed, false)
    }

    /// The same for a topic that the cluster needs: cordoned brokers are the last choice.
    pub(crate) fn with_cordoned(image: &MetadataImage, seed: u64) -> Self {
        Self::among(image, seed, true)
    }

    fn among(image: &MetadataImage, seed: u64, uses_cordoned: bool) -> Self {
        let mut racks: BTreeMap<Option<&str>, (Vec<BrokerId>, Vec<BrokerId>)> = BTreeMap::new();
        let has_cordoned = image.brokers().any(|broker| broker.cordoned);
        let has_space = image.brokers().any(|broker| broker.accepts_records() && !broker.cordoned);
        let usable = image.brokers().filter(|broker| uses_cordoned || !broker.cordoned);
        for broker in usable {
            let (active, avoided) = racks.entry(broker.rack.as_deref()).or_default();
            let takes_replicas = broker.accepts_records() && !broker.cordoned;
            let is_avoided = !broker.is_active() || (!takes_replicas && has_space);
            if is_avoided { avoided } else { active }.push(broker.id);
        }
        let active = interleaved(racks.values().map(|(active, _)| active.as_slice()));
        let avoided = interleaved(racks.values().map(|(_, avoided)| avoided.as_slice()));
        let start = active.len().max(1) as u64;
        Self { active, avoided, racks: racks.len(), has_cordoned, start: (seed % start) as usize }
    }

    /// Checks that there are enough brokers; the error messages are Kafka's.
    pub(crate) fn check(&self, replication_factor: i16) -> Result<(), ApiError> {
        let reject = |why: String| {
            let message =
                format!("Unable to replicate the partition {replication_factor} time(s): {why}");
            Err(ApiError::new(ErrorCode::InvalidReplicationFactor, message))
        };
        if self.active.is_empty() {
            return reject(
                "All brokers are currently fenced, or have all their log directories cordoned."
                    .to_owned(),
            );
        }
        let registered = self.active.len() + self.avoided.len();
        if usize::try_from(replication_factor).is_ok_and(|wanted| wanted > registered) {
            let or_cordoned = if self.has_cordoned {
                " or some brokers have all their log directories cordoned"
            } else {
                ""
            };
            return reject(format!(
                "The target replication factor of {replication_factor} cannot be reached because \
                 only {registered} broker(s) are registered{or_cordoned}."
            ));
        }
        Ok(())
    }

    /// The replicas of a partition. There are fewer than `replication_factor` if there are fewer
    /// brokers.
    pub(crate) fn replicas(&self, partition: usize, replication_factor: usize) -> Vec<BrokerId> {
        let count = self.active.len();
        if count == 0 {
            return Vec::new();
        }
        let at = (self.start + partition) % count;
        let Some(leader) = self.active.get(at) else { return Vec::new() };
        let mut chosen = vec![*leader];
        if replication_factor > 1 {
            let shift = 1 + (partition / count) % (count - 1).max(1);
            let followers =
                (0..count - 1).map(|step| (at + 1 + (shift - 1 + step) % (count - 1)) % count);
            let active: Vec<_> =
                followers.filter_map(|index| self.active.get(index).copied()).collect();
            self.choose(&active, replication_factor, &mut chosen);
            self.choose(&self.avoided, replication_factor, &mut chosen);
        }
        chosen.into_iter().map(|candidate| candidate.id).collect()
    }

    /// `existing` with active brokers added, up to `replication_factor`. As in a new topic, the preferred leader rotates
    /// with the partition.
    pub(crate) fn extended(
        &self,
        partition: usize,
        existing: &[BrokerId],
        replication_factor: usize,
    ) -> Vec<BrokerId> {
        let mut rotation = self.active.clone();
        let start = (self.start + partition).checked_rem(rotation.len()).unwrap_or(0);
        rotation.rotate_left(start);

        let is_existing = |candidate: &Candidate| existing.contains(&candidate.id);
        let mut chosen: Vec<_> =
            rotation.iter().chain(&self.avoided).copied().filter(is_existing).collect();
        let unused: Vec<_> = rotation.iter().copied().filter(|one| !is_existing(one)).collect();
        let wanted = chosen.len() + replication_factor.saturating_sub(existing.len());
        self.choose(&unused, wanted, &mut chosen);

        let mut replicas = existing.to_vec();
        replicas.extend(chosen.iter().filter(|one| !is_existing(one)).map(|one| one.id));
        let position = |id: &BrokerId| rotation.iter().position(|candidate| candidate.id == *id);
        replicas.sort_by_key(|id| position(id).unwrap_or(usize::MAX));
        replicas
    }

    /// Adds candidates in order, each from the rack with the fewest replicas so far among the racks that
    /// still have a candidate.
    fn choose(&self, candidates: &[Candidate], wanted: usize, chosen: &mut Vec<Candidate>) {
        let mut used = vec![0usize; self.racks];
        for candidate in chosen.iter() {
            if let Some(count) = used.get_mut(candidate.rack) {
                *count += 1;
            }
        }
        let mut left = candidates.to_vec();
        while chosen.len() < wanted && !left.is_empty() {
            let load = |candidate: &Candidate| used.get(candidate.rack).copied().unwrap_or(0);
            let best = left.iter().enumerate().min_by_key(|(_, candidate)| load(candidate));
            let Some((at, _)) = best else { return };
            let candidate = left.remove(at);
            if let Some(count) = used.get_mut(candidate.rack) {
                *count += 1;
            }
            chosen.push(candidate);
        }
    }
}

/// The first broker of every rack, then the second of every rack, and so on.
fn interleaved<'a>(racks: impl Iterator<Item = &'a [BrokerId]> + Clone) -> Vec<Candidate> {
    let longest = racks.clone().map(<[_]>::len).max().unwrap_or(0);
    (0..longest)
        .flat_map(|depth| {
            let row = racks.clone().enumerate();
            row.filter_map(move |(rack, brokers)| {
                brokers.get(depth).map(|id| Candidate { id: *id, rack })
            })
        })
        .collect()
}

#[cfg(test)]
mod tests;
