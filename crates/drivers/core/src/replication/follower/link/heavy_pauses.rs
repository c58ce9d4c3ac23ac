//! Pauses of heavy partitions while the memory of this follower is nearly full, so that the stream stays open for
//! light ones.
//!
//! A pause is short, and is renewed for as long as it is needed. Leaders of all releases understand that.

use std::collections::BTreeSet;
use std::time::Duration;

use chronik_replication::PartitionPause;
use chronik_types::{Monotonic, TopicPartition};

use crate::replication::follower::link::{Link, Outgoing};

const PAUSE_MILLIS: u32 = 150;
const RENEWAL_INTERVAL: Duration = Duration::from_millis(50);

/// The paused partitions of one session.
#[derive(Default)]
pub(super) struct HeavyPauses {
    partitions: BTreeSet<TopicPartition>,
    renew_at: Monotonic,
}

impl HeavyPauses {
    pub fn next_renewal(&self) -> Option<Monotonic> {
        (!self.partitions.is_empty()).then_some(self.renew_at)
    }
}

impl Link {
    /// Pauses a partition that has just received records, if its volume needs that.
    pub(super) fn pause_if_heavy(&self, tp: TopicPartition, out: &mut Outgoing) {
        if let Some(pause) = self.needed_pause(tp)
            && out.heavy.partitions.insert(tp)
        {
            out.to_pause.push(pause);
        }
    }

    pub(super) fn renew_pauses(&self, out: &mut Outgoing) {
        if out.heavy.next_renewal().is_none_or(|at| self.core.now() < at) {
            return;
        }

        self.note_behind();
        out.heavy.renew_at = self.core.after(RENEWAL_INTERVAL);
        for tp in std::mem::take(&mut out.heavy.partitions) {
            self.pause_if_heavy(tp, out);
        }
    }

    fn needed_pause(&self, tp: TopicPartition) -> Option<PartitionPause> {
        let partition = self.partitions.get(&tp)?;
        let is_needed = partition.replica.as_ref()?.partition.log.needs_replication_pause();
        let subscription = partition.subscription?;
        is_needed.then_some(PartitionPause { tp, subscription, millis: PAUSE_MILLIS })
    }
}
