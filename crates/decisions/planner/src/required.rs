//! Changes that single partitions need: replacements for leaving brokers, other numbers of replicas, and other racks.

use crate::layout::Layout;
use crate::{Goal, Partition, State};

pub(crate) fn apply(layout: &mut Layout, partitions: &[Partition], goal: Goal) {
    for entry in 0..layout.entries.len() {
        let partition = layout.entries.get(entry).and_then(|entry| partitions.get(entry.partition));
        let Some(partition) = partition else { continue };
        replace_leaving(layout, entry);
        if let Some(count) = partition.replica_count {
            resize(layout, entry, count.max(1), &partition.out_of_sync);
        }
        if goal == Goal::Even {
            spread_over_racks(layout, entry);
        }
    }
}

fn replicas(layout: &Layout, entry: usize) -> &[usize] {
    layout.entries.get(entry).map_or(&[], |entry| &entry.now)
}

/// The broker for one more replica: the emptiest one in a rack with the fewest of these replicas.
fn best_addition(layout: &Layout, replicas: &[usize]) -> Option<usize> {
    let unused = layout.active.iter().copied().filter(|node| !replicas.contains(node));
    unused.min_by_key(|node| {
        let load = layout.node(*node);
        (layout.in_rack(replicas, *node), load.replicas, load.bytes)
    })
}

/// The replica to remove. One that can lack records goes first, so that the complete ones remain. The next
/// criteria are a crowded rack, not being the preferred leader, and a broker with many replicas.
fn best_removal(layout: &Layout, replicas: &[usize], out_of_sync: &[i32]) -> Option<usize> {
    let (_, surplus) = replicas.iter().copied().enumerate().max_by_key(|(position, node)| {
        let load = layout.node(*node);
        let lacks_records = out_of_sync.contains(&load.id) || load.state == State::Absent;
        (lacks_records, layout.in_rack(replicas, *node), *position != 0, load.replicas)
    })?;
    Some(surplus)
}

/// Moves the replicas of leaving brokers. A replica for which no active broker is left is removed.
fn replace_leaving(layout: &mut Layout, entry: usize) {
    loop {
        let is_leaving = |node: &usize| layout.node(*node).state == State::Leaving;
        let all = replicas(layout, entry).iter().copied();
        let Some(leaving) = all.clone().find(is_leaving) else { return };
        let staying: Vec<usize> = all.filter(|node| !is_leaving(node)).collect();
        match best_addition(layout, &staying) {
            Some(to) => layout.replace(entry, leaving, to),
            None => layout.change(entry, |replicas| replicas.retain(|node| *node != leaving)),
        }
    }
}

fn resize(layout: &mut Layout, entry: usize, count: usize, out_of_sync: &[i32]) {
    while replicas(layout, entry).len() < count {
        let Some(to) = best_addition(layout, replicas(layout, entry)) else { return };
        layout.change(entry, |replicas| replicas.push(to));
    }

    while replicas(layout, entry).len() > count {
        let Some(surplus) = best_removal(layout, replicas(layout, entry), out_of_sync) else {
            return;
        };
        layout.change(entry, |replicas| replicas.retain(|node| *node != surplus));
        // Later steps do not know which replicas are in sync.
        if let Some(entry) = layout.entries.get_mut(entry) {
            entry.is_fixed = true;
        }
    }
}

fn spread_over_racks(layout: &mut Layout, entry: usize) {
    while let Some((from, to)) = better_rack(layout, entry) {
        layout.replace(entry, from, to);
    }
}

/// A move from the rack with the most replicas to one with at least two less.
fn better_rack(layout: &Layout, entry: usize) -> Option<(usize, usize)> {
    let all = &layout.entries.get(entry).filter(|entry| !entry.is_fixed)?.now;
    let crowded = |node: &usize| (layout.in_rack(all, *node), layout.node(*node).replicas);
    let from = all.iter().copied().max_by_key(crowded)?;
    let in_rack = layout.in_rack(all, from);
    let is_in_other_rack = |node: &usize| layout.node(*node).rack != layout.node(from).rack;
    if in_rack < 2 || !layout.active.iter().any(is_in_other_rack) {
        return None;
    }

    let to = best_addition(layout, all)?;
    (layout.in_rack(all, to) + 2 <= in_rack).then_some((from, to))
}
