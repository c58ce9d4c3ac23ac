//! The tables of the restored cluster: they keep their rows, and get all restored and new records.

use std::collections::{BTreeMap, BTreeSet};

use chronik_env::store::SimStore;
use chronik_types::{TopicPartition, Uuid};

use super::settle::{current, partitions, soon};
use super::{Snapshot, enable, watch};
use crate::checkers::Checked;
use crate::simulation::cluster::Cluster;
use crate::simulation::history::log::Log;
use crate::simulation::history::{Outcome, Token};
use crate::simulation::plan::COMPACTED;
use crate::simulation::plan::tier::{EXPIRING, TRIMMED, is_lossy};
use crate::simulation::trace;
use crate::simulation::workload::Stage;
use crate::simulation::workload::settle::all_partitions;
use crate::simulation::workload::tier::reader::read_to_end;
use crate::simulation::workload::tier::settle::Logs;
use crate::simulation::workload::tier::{Tier, catalogs};

/// The tables in the catalog that is restored.
pub struct Originals {
    store: SimStore,
    cluster: Uuid,
    snapshots: Vec<Snapshot>,
}

impl Originals {
    /// Reads them before the restore.
    pub fn read(tier: &Tier, store: &SimStore, cluster: Uuid) -> Self {
        let mut snapshots = Vec::new();
        for table in watch::newest(store, cluster) {
            trace::check(watch::read(tier, store, table).map(|snapshot| snapshots.push(snapshot)));
        }
        Self { store: store.clone(), cluster, snapshots }
    }

    /// Checks the restored tables, when each partition has a new record after its restored end.
    pub async fn compare(
        &self,
        tier: &Tier,
        (stage, client): (&Stage, &mut Cluster),
        ends: &BTreeMap<TopicPartition, i64>,
    ) {
        if self.snapshots.is_empty() {
            return;
        }
        let names: Vec<_> = self.snapshots.iter().map(|it| &*it.table.pointer.name).collect();
        for plan in tier.usual.plan.tables.iter().filter(|plan| names.contains(&plan.topic)) {
            while plan.pause.is_some() && !enable(client, plan).await {
                tier.wait(format!("the restored table {} cannot be enabled", plan.topic)).await;
            }
        }
        let mut logs = Logs::new();
        for tp in all_partitions(client) {
            let topic = client.topics[&tp.topic_id.0].name.clone();
            if names.contains(&&*topic) {
                logs.insert(tp, (topic, read_to_end(tier, client, (tp, None), 0).await));
            }
        }
        let attempt = || {
            let all = catalogs::cluster_ids(&self.store).find(|id| *id != self.cluster);
            let cluster = all.ok_or("the restored cluster has no catalog")?;
            current(&self.store, cluster, &names, &logs).map_err(|what| format!("restored: {what}"))
        };
        for (original, table) in self.snapshots.iter().zip(soon(tier, attempt).await) {
            let checked = watch::read(tier, &self.store, table).and_then(|restored| {
                let compared = Compared { tier, stage, original, restored: &restored };
                compared.check(&logs, ends).map_err(|what| restored.named(what))
            });
            trace::check(checked.map_err(|what| format!("restored {what}")));
            trace::count("tables_restored");
        }
    }
}

/// One table before and after the restore.
struct Compared<'a> {
    tier: &'a Tier,
    stage: &'a Stage,
    original: &'a Snapshot,
    restored: &'a Snapshot,
}

impl Compared<'_> {
    fn check(&self, logs: &Logs, ends: &BTreeMap<TopicPartition, i64>) -> Checked {
        let old = &self.original.table.pointer;
        let new = &self.restored.table.pointer;
        let can_lose = match &*new.name {
            EXPIRING => self.original.was_released,
            name => name == TRIMMED,
        };
        if old.table_id != new.table_id
            || (new.divergences > 0 && !is_lossy(&new.name))
            || (new.lost_offsets > 0 && !can_lose)
        {
            return Err(format!("{new:?} follows {old:?}"));
        }
        watch::keeps_rows(self.original, self.restored)?;
        for (partition, log) in partitions(logs, &new.name) {
            let is_ahead = self.original.position(partition) > ends[&self.restored.tp(partition)];
            if is_ahead {
                trace::count("tables_ahead");
            }
            let checked = match &*new.name {
                COMPACTED => self.check_latest(partition, log, is_ahead),
                _ => self.check_append(partition, log),
            };
            checked.map_err(|what| format!("partition {partition}: {what}"))?;
        }
        Ok(())
    }

    /// The new rows must be the committed records of the log, as far as it still has them.
    fn check_append(&self, partition: i32, log: &Log) -> Checked {
        let old = &self.original.table.pointer;
        let new = &self.restored.table.pointer;
        let committed = log.records().filter(|(.., entry)| !entry.is_aborted);
        let records: BTreeSet<_> = committed.map(|(offset, token, _)| (offset, token)).collect();
        let mut rows = BTreeSet::new();
        for row in self.restored.rows_of(partition) {
            let record = (row.offset, row.token);
            let is_known = row.offset < log.start
                || records.contains(&record)
                || self.original.rows.binary_search(row).is_ok();
            if !is_known || (!rows.insert(record) && new.divergences == 0) {
                return Err(format!("{row:?} is not in the log, or is repeated"));
            }
        }
        // The store can still have records whose deletion the original table has seen.
        let deleted = self.tier.deletable(&old.name).min(self.original.position(partition));
        match records.difference(&rows).find(|(offset, _)| *offset >= deleted) {
            Some((offset, token)) => Err(format!("record {token} at {offset} has no row")),
            None => Ok(()),
        }
    }

    /// Each key must have its last value in the log. A table that was ahead can keep its own, until a new record.
    fn check_latest(&self, partition: i32, log: &Log, is_ahead: bool) -> Checked {
        let tp = self.restored.tp(partition);
        let old = self.tier.usual.history.sent.borrow();
        let new = self.stage.history.sent.borrow();
        let mut values = BTreeMap::new();
        for (_, token, _) in log.records().filter(|(.., entry)| !entry.is_aborted) {
            let key = old.get(&token).or(new.get(&token)).and_then(|sent| sent.key);
            let key = key.expect("each record of a compacted topic has a key");
            values.insert(key.number, (!key.is_tombstone).then_some(token));
        }
        for key in 0..=u8::MAX {
            let rows = |snapshot: &Snapshot| -> Vec<Token> {
                let own = snapshot.rows_of(partition).filter(|row| row.key == Some(key));
                own.map(|row| row.token).collect()
            };
            let is_written = new.values().any(|sent| {
                let has_key = sent.key.is_some_and(|own| own.number == key);
                sent.tp == tp && has_key && matches!(sent.outcome, Outcome::Acked(_))
            });
            let found = rows(self.restored);
            let expected = values.get(&key).copied().flatten();
            let is_kept = is_ahead && !is_written && found == rows(self.original);
            if found != expected.as_slice() && !is_kept {
                return Err(format!("key {key} has the rows {found:?} instead of {expected:?}"));
            }
        }
        Ok(())
    }
}
