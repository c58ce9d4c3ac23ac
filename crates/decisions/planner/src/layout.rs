//! The replicas of a cluster while a plan is made, and the load of each broker.
//!
//! Brokers and partitions are named by their positions in [`Layout`].

use std::collections::BTreeMap;

use crate::{Broker, Move, Partition, State};

pub(crate) struct Layout {
    nodes: Vec<Node>,
    /// Ordered so that each prefix has the same part of every topic. The steps prefer the first entries, so a new broker
    /// receives its share of each topic.
    pub entries: Vec<Entry>,
    /// The brokers that receive replicas.
    pub active: Vec<usize>,
}

#[derive(Clone, Copy)]
pub(crate) struct Node {
    pub id: i32,
    pub rack: usize,
    pub state: State,
    pub replicas: usize,
    pub leaders: usize,
    pub bytes: u64,
}

pub(crate) struct Entry {
    /// The position of the partition in the input.
    pub partition: usize,
    pub before: Vec<usize>,
    /// Changed only by [`Layout::change`].
    pub now: Vec<usize>,
    pub bytes: u64,
    pub is_fixed: bool,
}

impl Node {
    const ABSENT: Self =
        Self { id: -1, rack: usize::MAX, state: State::Absent, replicas: 0, leaders: 0, bytes: 0 };
}

impl Entry {
    /// The copies that the plan gains if a replica moves: -1 if it returns, 0 if a planned copy is redirected.
    pub fn cost(&self, from: usize, to: usize) -> i8 {
        i8::from(self.before.contains(&from)) - i8::from(self.before.contains(&to))
    }

    pub fn is_changed(&self) -> bool {
        self.before != self.now
    }
}

impl Layout {
    pub fn new(brokers: &[Broker], partitions: &[Partition]) -> Self {
        let mut racks = BTreeMap::new();
        let mut positions = BTreeMap::new();
        let mut nodes = Vec::new();
        for Broker { id, rack, state } in brokers {
            let next = racks.len();
            let rack = *racks.entry(rack.as_deref()).or_insert(next);
            positions.entry(*id).or_insert_with(|| {
                nodes.push(Node { id: *id, rack, state: *state, ..Node::ABSENT });
                nodes.len() - 1
            });
        }
        let active = (0..).zip(&nodes).filter(|(_, node)| node.state == State::Active);
        let active = active.map(|(position, _)| position).collect();

        let mut layout = Self { nodes, entries: Vec::with_capacity(partitions.len()), active };
        for index in interleaved(partitions) {
            let Some(partition) = partitions.get(index) else { continue };
            let position = |id: &i32| {
                *positions.entry(*id).or_insert_with(|| {
                    layout.nodes.push(Node { id: *id, ..Node::ABSENT });
                    layout.nodes.len() - 1
                })
            };
            let before: Vec<usize> = partition.replicas.iter().map(position).collect();

            // A move ends only when all replicas are in sync, so it would wait for an absent broker.
            let has_absent = before.iter().any(|node| layout.node(*node).state == State::Absent);
            let is_fixed = partition.is_fixed || has_absent;
            // With this limit, the sum of the sizes on a broker cannot overflow.
            let bytes = partition.bytes.min(u64::MAX / 4 / partitions.len() as u64);
            let entry = Entry { partition: index, now: before.clone(), before, bytes, is_fixed };
            count(&mut layout.nodes, &entry, 1);
            layout.entries.push(entry);
        }
        layout
    }

    pub fn node(&self, node: usize) -> &Node {
        self.nodes.get(node).unwrap_or(&Node::ABSENT)
    }

    pub fn node_count(&self) -> usize {
        self.nodes.len()
    }

    /// The number of these replicas in the rack of `node`.
    pub fn in_rack(&self, replicas: &[usize], node: usize) -> usize {
        let rack = self.node(node).rack;
        replicas.iter().filter(|other| self.node(**other).rack == rack).count()
    }

    /// Whether a replica can move without a worse distribution over the racks.
    pub fn can_move(&self, entry: &Entry, from: usize, to: usize) -> bool {
        !entry.is_fixed
            && entry.now.contains(&from)
            && !entry.now.contains(&to)
            && (self.node(from).rack == self.node(to).rack
                || self.in_rack(&entry.now, to) < self.in_rack(&entry.now, from))
    }

    /// Changes the replicas of an entry, and with them the load of the brokers.
    pub fn change(&mut self, entry: usize, edit: impl FnOnce(&mut Vec<usize>)) {
        let Some(entry) = self.entries.get_mut(entry) else { return };
        count(&mut self.nodes, entry, -1);
        edit(&mut entry.now);
        count(&mut self.nodes, entry, 1);
    }

    /// Puts `to` in the place of `from`.
    pub fn replace(&mut self, entry: usize, from: usize, to: usize) {
        self.change(entry, |replicas| {
            debug_assert!(!replicas.contains(&to), "a broker gets a second replica of a partition");
            replicas.iter_mut().filter(|node| **node == from).for_each(|node| *node = to);
        });
    }

    pub fn moves(&self) -> Vec<Move> {
        let mut moves = Vec::new();
        for entry in self.entries.iter().filter(|entry| entry.is_changed()) {
            let replicas = entry.now.iter().map(|node| self.node(*node).id).collect();
            moves.push(Move { partition: entry.partition, replicas });
        }
        moves.sort_unstable_by_key(|planned| planned.partition);
        moves
    }
}

/// Adds the replicas of an entry to the load of their brokers (`sign` is 1), or subtracts them (-1).
fn count(nodes: &mut [Node], entry: &Entry, sign: i8) {
    let bytes = entry.bytes.cast_signed() * i64::from(sign);
    for (position, node) in entry.now.iter().enumerate() {
        let Some(node) = nodes.get_mut(*node) else { continue };
        node.replicas = node.replicas.saturating_add_signed(sign.into());
        node.bytes = node.bytes.saturating_add_signed(bytes);
        if position == 0 {
            node.leaders = node.leaders.saturating_add_signed(sign.into());
        }
    }
}

/// The positions of the partitions, ordered by their relative position in their topic.
fn interleaved(partitions: &[Partition]) -> impl Iterator<Item = usize> {
    /// 2^32 divided by the golden ratio: its multiples spread the topics with few partitions evenly.
    const STEP: u64 = 0x9e37_79b9;

    let mut keys = Vec::with_capacity(partitions.len());
    for (number, topic) in (1_u64..).zip(partitions.chunk_by(|a, b| a.topic == b.topic)) {
        let shift = number.wrapping_mul(STEP) % (1 << 32);
        let length = topic.len() as u64;
        for index in 0..length {
            // A fraction of the topic, in units of 2^-32.
            let relative_position = ((index << 32) + shift) / length;
            keys.push((relative_position, keys.len()));
        }
    }

    keys.sort_unstable();
    keys.into_iter().map(|(_, position)| position)
}
