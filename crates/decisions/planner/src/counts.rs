//! Even numbers of replicas or of leaders.
//!
//! The broker with the most passes one to the broker with the fewest that can take it. If racks or the places of the
//! replicas rule out all direct moves, it passes one along the shortest chain of brokers. A broker without such a chain
//! never gets one later, so the result is as even as the rules permit.

use std::collections::VecDeque;

use crate::layout::{Entry, Layout};

/// The things that are passed between brokers.
#[derive(Clone, Copy)]
pub(crate) enum Share {
    /// Replicas whose move adds no copy to the plan.
    PlannedCopies,
    Replicas,
    /// Leaderships that change anyway.
    ReplacedLeaders,
    /// Leaderships of partitions that are in the plan anyway.
    MovingLeaders,
    Leaders,
}

impl Share {
    fn is_replica(self) -> bool {
        matches!(self, Self::PlannedCopies | Self::Replicas)
    }

    /// The brokers that can pass on their part of an entry.
    fn holders(self, entry: &Entry) -> &[usize] {
        let is_included = match self {
            Self::PlannedCopies | Self::MovingLeaders => entry.is_changed(),
            Self::ReplacedLeaders => entry.now.first() != entry.before.first(),
            Self::Replicas | Self::Leaders => true,
        };
        if !is_included || entry.is_fixed {
            return &[];
        }
        if self.is_replica() { &entry.now } else { entry.now.get(..1).unwrap_or_default() }
    }

    fn can_pass(self, layout: &Layout, entry: &Entry, from: usize, to: usize) -> bool {
        match self {
            Self::PlannedCopies => entry.cost(from, to) <= 0 && layout.can_move(entry, from, to),
            Self::Replicas => layout.can_move(entry, from, to),
            _ => entry.now.first() == Some(&from) && entry.now.contains(&to),
        }
    }
}

pub(crate) fn even_out(layout: &mut Layout, share: Share) {
    let mut givers = layout.active.clone();
    let mut search = Search::new(layout, share);
    while let Some(from) = givers.iter().copied().max_by_key(|node| search.count(*node)) {
        if !search.give_away(from) {
            givers.retain(|node| *node != from);
        }
    }
}

struct Search<'l> {
    layout: &'l mut Layout,
    share: Share,
    /// For each broker, the entries that it holds or has held. A changed entry is appended again.
    held: Vec<Vec<usize>>,
    /// For each pair of brokers, the number of entries in `held` that the first cannot pass to the second.
    skipped: Vec<usize>,
}

impl<'l> Search<'l> {
    fn new(layout: &'l mut Layout, share: Share) -> Self {
        let nodes = layout.node_count();
        let entries = layout.entries.len();
        let mut search =
            Self { layout, share, held: vec![Vec::new(); nodes], skipped: vec![0; nodes * nodes] };
        (0..entries).for_each(|entry| search.append(entry));
        search
    }

    /// Passes one replica or leadership from `giver` to a broker with at least two less. Returns whether it could.
    fn give_away(&mut self, giver: usize) -> bool {
        if let Some(to) = self.direct(giver) {
            return self.pass(giver, to);
        }
        let Some(steps) = self.chain(giver) else { return false };
        steps.into_iter().all(|(from, to)| self.pass(from, to))
    }

    /// Lists an entry for each broker that can pass it on.
    fn append(&mut self, index: usize) {
        let Some(entry) = self.layout.entries.get(index) else { return };
        for node in self.share.holders(entry) {
            if let Some(held) = self.held.get_mut(*node) {
                held.push(index);
            }
        }
    }

    fn count(&self, node: usize) -> usize {
        let node = self.layout.node(node);
        if self.share.is_replica() { node.replicas } else { node.leaders }
    }

    /// The first entry that one broker can pass to another.
    fn candidate(&mut self, from: usize, to: usize) -> Option<usize> {
        let skipped = self.skipped.get_mut(from * self.held.len() + to)?;
        for index in self.held.get(from)?.get(*skipped..)? {
            if self.share.can_pass(self.layout, self.layout.entries.get(*index)?, from, to) {
                return Some(*index);
            }
            *skipped += 1;
        }
        None
    }

    /// The broker with the fewest, and at least two less, that can take one from `from`.
    fn direct(&mut self, from: usize) -> Option<usize> {
        let mut best = None;
        let mut limit = self.count(from).checked_sub(1)?;
        for position in 0..self.layout.active.len() {
            let to = *self.layout.active.get(position)?;
            if self.count(to) < limit && self.candidate(from, to).is_some() {
                best = Some(to);
                limit = self.count(to);
            }
        }
        best
    }

    /// The steps of a shortest chain to a broker with at least two less.
    fn chain(&mut self, start: usize) -> Option<Vec<(usize, usize)>> {
        let limit = self.count(start).checked_sub(1)?;
        if self.layout.active.iter().all(|node| self.count(*node) >= limit) {
            return None;
        }

        // A search in breadth. The queue has brokers, each with the steps that reach it.
        let mut unvisited = self.layout.active.clone();
        unvisited.retain(|node| *node != start);
        let mut queue = VecDeque::from([(start, Vec::new())]);
        while let Some((from, path)) = queue.pop_front() {
            for to in unvisited.extract_if(.., |to| self.candidate(from, *to).is_some()) {
                queue.push_back((to, [path.as_slice(), &[(from, to)]].concat()));
            }
            if let Some((_, path)) = queue.iter().find(|(node, _)| self.count(*node) < limit) {
                return Some(path.clone());
            }
        }
        None
    }

    fn pass(&mut self, from: usize, to: usize) -> bool {
        let Some(entry) = self.candidate(from, to) else { return false };
        if self.share.is_replica() {
            self.layout.replace(entry, from, to);
        } else {
            // The first replica is the preferred leader.
            self.layout.change(entry, |replicas| {
                replicas.retain(|node| *node != to);
                replicas.insert(0, to);
            });
        }
        self.append(entry);
        true
    }
}
