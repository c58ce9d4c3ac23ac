//! Even bytes: a full broker exchanges large replicas for small ones of an emptier broker, so that the numbers of replicas
//! stay even.

use std::cmp::Reverse;

use crate::Goal;
use crate::layout::Layout;

/// Two brokers are even if they differ by at most this part of the fuller one. Exchanges aim at half of it, so that new
/// records do not cause the next plan at once.
const TOLERANCE_DIVISOR: u64 = 10;
/// A smaller difference is not worth an additional copy.
const DIFFERENCE_MIN: u64 = 100_000_000;
/// The number of emptier brokers that a broker tries, in its rack and in the others.
const PARTNERS: usize = 3;
/// Limits the time of a plan. Most need two rounds.
const ROUNDS_MAX: usize = 32;
/// The limits with which two brokers try exchanges, in this order. Only the last one adds copies to the plan.
const COST_LIMITS: [CostLimit; 4] = [
    CostLimit { large: 0, small: 0 },
    CostLimit { large: 1, small: -1 },
    CostLimit { large: -1, small: 1 },
    CostLimit { large: 1, small: 1 },
];

/// The most copies that the move of the large replica, and that of the small one, may add to the plan.
struct CostLimit {
    large: i8,
    small: i8,
}

/// A replica that can move to the other broker.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Candidate {
    bytes: u64,
    entry: usize,
    cost: i8,
}

struct Exchanges<'l> {
    layout: &'l mut Layout,
    goal: Goal,
    /// For each broker, the entries that it holds or has held.
    held: Vec<Vec<usize>>,
}

pub(crate) fn even_out(layout: &mut Layout, goal: Goal) {
    let mut held = vec![Vec::new(); layout.node_count()];
    for (index, entry) in layout.entries.iter().enumerate() {
        if goal == Goal::Required && !entry.is_changed() {
            continue;
        }
        for node in &entry.now {
            if let Some(held) = held.get_mut(*node) {
                held.push(index);
            }
        }
    }

    let mut exchanges = Exchanges { layout, goal, held };
    for _ in 0..ROUNDS_MAX {
        if !exchanges.round() {
            return;
        }
    }
}

impl Exchanges<'_> {
    fn bytes(&self, node: usize) -> u64 {
        self.layout.node(node).bytes
    }

    fn difference(&self, full: usize, empty: usize) -> u64 {
        self.bytes(full).saturating_sub(self.bytes(empty))
    }

    /// Returns whether anything was exchanged.
    fn round(&mut self) -> bool {
        let mut has_changed = false;
        let mut fullest = self.layout.active.clone();
        fullest.sort_by_key(|node| Reverse(self.bytes(*node)));
        for full in fullest {
            let mut emptiest = self.layout.active.clone();
            emptiest.sort_by_key(|node| self.bytes(*node));
            let rack = self.layout.node(full).rack;
            let (near, far): (Vec<_>, Vec<_>) =
                emptiest.into_iter().partition(|node| self.layout.node(*node).rack == rack);
            for empty in near.into_iter().take(PARTNERS).chain(far.into_iter().take(PARTNERS)) {
                has_changed |= self.even_pair(full, empty);
            }
        }
        has_changed
    }

    /// Exchanges replicas between two brokers, the cheapest first. Returns whether anything was exchanged.
    fn even_pair(&mut self, full: usize, empty: usize) -> bool {
        let mut has_changed = false;
        for limit in COST_LIMITS {
            let difference = self.difference(full, empty);
            let is_even = difference <= self.bytes(full) / TOLERANCE_DIVISOR;
            let adds_copies = limit.large + limit.small > 0;
            let is_worth_copies = self.goal == Goal::Even && difference >= DIFFERENCE_MIN;
            if is_even || (adds_copies && !is_worth_copies) {
                break;
            }

            let mut large = self.candidates(full, empty);
            if large.is_empty() {
                break;
            }
            let mut small = self.candidates(empty, full);
            large.retain(|candidate| candidate.cost <= limit.large);
            small.retain(|candidate| candidate.cost <= limit.small);
            for list in [&mut large, &mut small] {
                list.sort_unstable();
                list.dedup();
            }

            has_changed |= self.exchange(full, empty, &large, &small);
        }
        has_changed
    }

    fn candidates(&self, from: usize, to: usize) -> Vec<Candidate> {
        let mut candidates = Vec::new();
        for &index in self.held.get(from).into_iter().flatten() {
            if let Some(entry) = self.layout.entries.get(index)
                && self.layout.can_move(entry, from, to)
            {
                candidates.push(Candidate {
                    bytes: entry.bytes,
                    entry: index,
                    cost: entry.cost(from, to),
                });
            }
        }
        candidates
    }

    /// Exchanges the largest for the smallest while that does not overshoot, and then the pair that fits best. Both
    /// lists are ordered by size.
    fn exchange(
        &mut self,
        full: usize,
        empty: usize,
        mut large: &[Candidate],
        mut small: &[Candidate],
    ) -> bool {
        let node = self.layout.node(full);
        let mean_replica_bytes = node.bytes / node.replicas.max(1) as u64;
        let gain_min = (mean_replica_bytes / 10).max(1);
        let aim = node.bytes / TOLERANCE_DIVISOR / 2;

        let mut has_changed = false;
        while let ([smaller @ .., largest], [smallest, larger @ ..]) = (large, small)
            && self.difference(full, empty) > aim
        {
            let difference = self.difference(full, empty);
            let largest_return = small.last().map_or(0, |candidate| candidate.bytes);
            if largest.bytes.saturating_sub(largest_return) >= difference {
                // Any exchange of this replica would reverse the difference without reducing it.
                large = smaller;
                continue;
            }

            let gain = |(out, back): &(&Candidate, &Candidate)| {
                exchange_gain(out, back, difference).filter(|gain| *gain >= gain_min)
            };
            let is_last = largest.bytes.saturating_sub(smallest.bytes) > difference / 2;
            let pair = if is_last {
                pairs_near(large, small, difference / 2).max_by_key(gain)
            } else {
                Some((largest, smallest))
            };
            let Some((out, back)) = pair.filter(|pair| gain(pair).is_some()) else { break };

            self.pass(out.entry, full, empty);
            self.pass(back.entry, empty, full);
            has_changed = true;
            if is_last {
                break;
            }
            large = smaller;
            small = larger;
        }
        has_changed
    }

    fn pass(&mut self, entry: usize, from: usize, to: usize) {
        self.layout.replace(entry, from, to);
        if let Some(held) = self.held.get_mut(to) {
            held.push(entry);
        }
    }
}

/// The bytes by which an exchange brings two brokers with this `difference` closer to their mean. `None` if the
/// replicas are too similar in size to be worth their copies.
fn exchange_gain(large: &Candidate, small: &Candidate, difference: u64) -> Option<u64> {
    let shifted = large.bytes.saturating_sub(small.bytes);
    if shifted < large.bytes / 4 {
        return None;
    }
    Some(shifted.min(difference.saturating_sub(shifted)))
}

/// Each large replica with the two small ones for which the difference of the sizes is nearest to `bytes`.
fn pairs_near<'c>(
    large: &'c [Candidate],
    small: &'c [Candidate],
    bytes: u64,
) -> impl Iterator<Item = (&'c Candidate, &'c Candidate)> {
    large.iter().flat_map(move |out| {
        let next = small.partition_point(|back| back.bytes < out.bytes.saturating_sub(bytes));
        small.iter().skip(next.saturating_sub(1)).take(2).map(move |back| (out, back))
    })
}
