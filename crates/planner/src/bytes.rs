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
/// The highest costs of the large and of the small replica in an exchange. Only the last pair adds copies to the plan.
const COSTS: [(i8, i8); 4] = [(0, 0), (1, -1), (-1, 1), (1, 1)];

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
        for node in entry.now.iter().filter(|_| goal == Goal::Even || entry.is_changed()) {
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

    fn even_pair(&mut self, full: usize, empty: usize) -> bool {
        let mut has_changed = false;
        for (large_cost, small_cost) in COSTS {
            let difference = self.difference(full, empty);
            let is_free = large_cost + small_cost <= 0;
            if difference <= self.bytes(full) / TOLERANCE_DIVISOR
                || (!is_free && (self.goal == Goal::Required || difference < DIFFERENCE_MIN))
            {
                break;
            }
            let mut large = self.candidates(full, empty);
            if large.is_empty() {
                break;
            }
            let mut small = self.candidates(empty, full);
            large.retain(|one| one.cost <= large_cost);
            small.retain(|one| one.cost <= small_cost);
            for list in [&mut large, &mut small] {
                list.sort_unstable();
                list.dedup();
            }
            has_changed |= self.exchange(full, empty, &large, &small);
        }
        has_changed
    }

    fn candidates(&self, from: usize, to: usize) -> Vec<Candidate> {
        let candidate = |index: &usize| {
            let entry = self.layout.entries.get(*index)?;
            let one =
                || Candidate { bytes: entry.bytes, entry: *index, cost: entry.cost(from, to) };
            self.layout.can_move(entry, from, to).then(one)
        };
        self.held.get(from).into_iter().flatten().filter_map(candidate).collect()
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
        let gain_min = (node.bytes / node.replicas.max(1) as u64 / 10).max(1);
        let aim = node.bytes / TOLERANCE_DIVISOR / 2;
        let mut has_changed = false;
        while let ([smaller @ .., largest], [smallest, larger @ ..]) = (large, small)
            && self.difference(full, empty) > aim
        {
            let difference = self.difference(full, empty);
            // The bytes by which both brokers get closer to their mean.
            let gain = |(large, small): &(&Candidate, &Candidate)| {
                let shifted = large.bytes.saturating_sub(small.bytes);
                let gain = shifted.min(difference.saturating_sub(shifted));
                Some(gain).filter(|gain| *gain >= gain_min && shifted >= large.bytes / 4)
            };
            let shifted = largest.bytes.saturating_sub(smallest.bytes);
            if largest.bytes.saturating_sub(small.last().map_or(0, |one| one.bytes)) >= difference {
                large = smaller;
                continue;
            }
            let is_last = shifted > difference / 2;
            let pair = match is_last {
                false => Some((largest, smallest)),
                true => pairs_near(large, small, difference / 2).max_by_key(gain),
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

/// Each large replica with the two small ones for which the difference of the sizes is nearest to `bytes`.
fn pairs_near<'c>(
    large: &'c [Candidate],
    small: &'c [Candidate],
    bytes: u64,
) -> impl Iterator<Item = (&'c Candidate, &'c Candidate)> {
    large.iter().flat_map(move |one| {
        let next = small.partition_point(|other| other.bytes < one.bytes.saturating_sub(bytes));
        small.iter().skip(next.saturating_sub(1)).take(2).map(move |other| (one, other))
    })
}
