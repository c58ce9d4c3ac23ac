//! Compares the snapshots of a table of the first cluster with the logs of its topic.

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

use chronik_types::{Acks, TopicPartition};

use super::Snapshot;
use crate::checkers::Checked;
use crate::checkers::tables::{Fact, Facts, Record, Rows, are_committed, are_last_values, missing};
use crate::simulation::history::log::{Content, Log};
use crate::simulation::history::{Ending, History, Outcome, Token};
use crate::simulation::plan::COMPACTED;
use crate::simulation::plan::tier::{EXPIRING, is_lossy};
use crate::simulation::workload::tier::Tier;

/// The final logs of a topic, by partition.
pub type Partitions<'l> = BTreeMap<i32, &'l Log>;

/// Checks all snapshots of a table, in order. The last one is current.
pub fn check(tier: &Tier, snapshots: &[Rc<Snapshot>], logs: &Partitions<'_>) -> Checked {
    let last = &snapshots[snapshots.len() - 1];
    let name = &*last.table.pointer.name;
    if is_lossy(name) {
        for snapshot in snapshots {
            check_lossy(snapshot).map_err(|what| snapshot.named(what))?;
        }
        return check_last_lossy(last, logs).map_err(|what| last.named(what));
    }
    let facts = logs.keys().map(|partition| (*partition, facts(tier, last.tp(*partition))));
    let mut table = Compared { tier, facts: facts.collect(), starts: BTreeMap::new() };
    for snapshot in snapshots {
        let checked = match name {
            COMPACTED => table.check_latest(snapshot, Rc::ptr_eq(snapshot, last)),
            _ => table.check_append(snapshot),
        };
        checked.map_err(|what| snapshot.named(what))?;
    }
    Ok(())
}

/// What acknowledgements, consumers and objects have shown of a partition.
fn facts(tier: &Tier, tp: TopicPartition) -> Facts {
    let history = tier.history(tp);
    let mut facts = Facts::new();
    for (token, sent) in history.sent.borrow().iter().filter(|(_, sent)| sent.tp == tp) {
        if let (Outcome::Acked(offset), Acks::All) = (sent.outcome, sent.acks) {
            facts.insert(offset.0, fact(history, *token));
        }
    }
    let seen = history.seen.borrow();
    let known = tier.known.borrow();
    let seen = seen.get(&tp).into_iter().flatten();
    facts.extend(seen.map(|(offset, token)| (offset.0, fact(history, *token))));
    for (offset, entry) in known.get(&tp).into_iter().flatten() {
        if entry.is_aborted || matches!(entry.content, Content::Marker(_)) {
            facts.insert(*offset, Fact::Nothing);
        }
    }
    facts
}

fn fact(history: &History, token: Token) -> Fact {
    let Some(sent) = history.sent.borrow().get(&token).copied() else { return Fact::Nothing };
    let is_tombstone = sent.key.is_some_and(|key| key.is_tombstone);
    let record = Record { token, key: sent.key.map(|key| key.number), is_tombstone };
    match sent.transaction.map(|id| history.transactions.borrow()[id].ending) {
        None | Some(Ending::Committed) => Fact::Committed(record),
        Some(Ending::Unknown) => Fact::Doubtful(record),
        Some(Ending::Aborted) => Fact::Nothing,
    }
}

/// A table whose topic loses no committed record, except by deletion.
struct Compared<'t> {
    tier: &'t Tier,
    facts: BTreeMap<i32, Facts>,
    /// For each partition an offset at or after the log start at its first read. Earlier ones are no gap.
    starts: BTreeMap<i32, i64>,
}

impl Compared<'_> {
    /// The rows of a partition, which must be committed records, each once.
    fn rows(&self, snapshot: &Snapshot, partition: i32) -> Result<Rows, String> {
        let mut rows = Rows::new();
        if snapshot.table.pointer.divergences > 0 {
            return Err("it counts a divergence, but its topic has lost no record".to_owned());
        }
        for row in snapshot.rows_of(partition) {
            if rows.insert(row.offset, row.token).is_some() {
                return Err(format!("it has the offset of {row:?} twice"));
            }
        }
        are_committed(&rows, snapshot.position(partition), &self.facts[&partition])
            .map_err(|what| format!("partition {partition}: {what}"))?;
        Ok(rows)
    }

    fn check_append(&mut self, snapshot: &Snapshot) -> Checked {
        let pointer = &snapshot.table.pointer;
        let deletable = match &*pointer.name {
            EXPIRING if !snapshot.was_released => 0,
            name => self.tier.deletable(name),
        };
        let mut least = 0;
        let mut most = 0;
        for (partition, facts) in &self.facts {
            let rows = self.rows(snapshot, *partition)?;
            let position = snapshot.position(*partition);
            if snapshot.table.position(*partition).is_none() {
                continue;
            }
            let first = rows.keys().next().copied().unwrap_or(position);
            let start = *self.starts.entry(*partition).or_insert(first);
            let missing = missing(&rows, position, facts);
            if let Some(offset) = missing.iter().find(|offset| **offset >= deletable) {
                return Err(format!(
                    "partition {partition} lacks offset {offset}, below the position {position}; only offsets \
                     below {deletable} can be deleted"
                ));
            }
            let end = position.min(deletable);
            least += missing.iter().filter(|offset| **offset >= start).count() as u64;
            most += end as u64 - rows.range(..end).count() as u64;
        }
        if !(least..=most).contains(&pointer.lost_offsets) {
            let counted = pointer.lost_offsets;
            return Err(format!("it counts {counted} lost offsets instead of {least} to {most}"));
        }
        Ok(())
    }

    fn check_latest(&self, snapshot: &Snapshot, is_current: bool) -> Checked {
        if snapshot.table.pointer.lost_offsets > 0 {
            return Err("it counts lost offsets, but its topic is only compacted".to_owned());
        }
        for (partition, facts) in &self.facts {
            let rows = self.rows(snapshot, *partition)?;
            let position = snapshot.position(*partition);
            let keys: BTreeSet<_> = snapshot.rows_of(*partition).map(|row| row.key).collect();
            if keys.len() < rows.len() {
                return Err(format!("partition {partition} has a key twice: {rows:?}"));
            }
            // Until then, compaction can have removed a value because of a record behind the position.
            if is_current || !snapshot.was_released || position >= self.held_from(facts) {
                are_last_values(&rows, position, facts)
                    .map_err(|what| format!("partition {partition}: {what}"))?;
            }
        }
        Ok(())
    }

    /// The offset of the first record that was sent after the pause of the keyed table.
    fn held_from(&self, facts: &Facts) -> i64 {
        let last = self.tier.tables.pauses.borrow().get(COMPACTED).copied().flatten();
        let last = last.filter(|_| !self.tier.usual.plan.has_damage).unwrap_or(Token::MAX);
        let is_later = |fact: &Fact| matches!(fact, Fact::Committed(it) if it.token > last);
        facts.iter().find(|(_, fact)| is_later(fact)).map_or(i64::MAX, |(offset, _)| *offset)
    }
}

/// Checks that a table of a topic with unclean elections has each offset once, until it counts a divergence.
fn check_lossy(snapshot: &Snapshot) -> Checked {
    let pointer = &snapshot.table.pointer;
    if pointer.lost_offsets > 0 {
        return Err("it counts lost offsets, but no record was deleted".to_owned());
    }
    for partition in snapshot.rows.iter().map(|row| row.partition).collect::<BTreeSet<_>>() {
        let offsets = snapshot.rows_of(partition).map(|row| row.offset);
        let position = snapshot.position(partition);
        if pointer.divergences == 0 && !offsets.eq(0..position) {
            return Err(format!("partition {partition} lacks or repeats offsets below {position}"));
        }
    }
    Ok(())
}

/// Checks that such a table has all records that its topic has kept.
fn check_last_lossy(snapshot: &Snapshot, logs: &Partitions<'_>) -> Checked {
    for (partition, log) in logs {
        let rows: BTreeSet<_> =
            snapshot.rows_of(*partition).map(|it| (it.offset, it.token)).collect();
        let mut records = log.records().map(|(offset, token, _)| (offset, token));
        if let Some((offset, token)) = records.find(|record| !rows.contains(record)) {
            return Err(format!("partition {partition} lacks record {token} at {offset}"));
        }
    }
    Ok(())
}
