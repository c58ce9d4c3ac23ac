//! End of the tables of the first cluster: they are current, equal to their topics, and have no orphans.

use std::collections::BTreeSet;
use std::rc::Rc;

use chronik_env::store::SimStore;
use chronik_metadata::Table;
use chronik_table::names::TABLES;
use chronik_types::Uuid;

use super::compare::{self, Partitions};
use super::{plans, watch};
use crate::checkers::Checked;
use crate::simulation::trace;
use crate::simulation::workload::settle::RECOVERY_TIMEOUT_MS;
use crate::simulation::workload::tier::settle::Logs;
use crate::simulation::workload::tier::{Tier, catalogs};

/// `logs` are final.
pub async fn run(tier: &Tier, logs: &Logs) {
    let names: Vec<_> = plans(&tier.usual).chain(plans(&tier.losing)).map(|it| it.topic).collect();
    if names.is_empty() {
        return;
    }
    let cluster = catalogs::cluster_id(&tier.store).expect("the store has a catalog");
    for table in soon(tier, || current(&tier.store, cluster, &names, logs)).await {
        let name = table.pointer.name.clone();
        let pointer = table.pointer.clone();
        let checked = watch::observe(tier, table).and_then(|_| {
            let snapshots = tier.tables.snapshots.borrow();
            let all = snapshots[&name].range(..=pointer.generation);
            let all: Vec<_> = all.map(|(_, snapshot)| Rc::clone(snapshot)).collect();
            compare::check(tier, &all, &partitions(logs, &name))
        });
        trace::check(checked);
        let events =
            [("table_gaps", pointer.lost_offsets), ("table_divergences", pointer.divergences)];
        events.into_iter().filter(|(_, count)| *count > 0).for_each(|(name, _)| trace::count(name));
    }
    soon(tier, || is_collected(tier, cluster)).await;
}

/// The result of `attempt`, which must succeed within a minute.
pub(super) async fn soon<T>(tier: &Tier, attempt: impl Fn() -> Result<T, String>) -> T {
    let end = trace::now() + RECOVERY_TIMEOUT_MS;
    loop {
        match attempt() {
            Ok(result) => return result,
            Err(reason) if trace::now() < end => tier.wait(reason).await,
            Err(reason) => {
                trace::violation(format_args!("after a minute without faults, {reason}"));
                std::future::pending().await
            }
        }
    }
}

pub(super) fn partitions<'l>(logs: &'l Logs, topic: &str) -> Partitions<'l> {
    let own = logs.iter().filter(|(_, (name, _))| name == topic);
    own.map(|(tp, (_, log))| (tp.partition, log)).collect()
}

/// The tables with these names in the newest catalog, if their positions are the ends of the logs.
pub(super) fn current(
    store: &SimStore,
    cluster: Uuid,
    names: &[&str],
    logs: &Logs,
) -> Result<Vec<Table>, String> {
    let tables = watch::newest(store, cluster);
    let find = |name: &&str| {
        let table = tables.iter().find(|table| table.pointer.name == *name);
        let table = table.ok_or_else(|| format!("the table {name} does not exist"))?;
        for (partition, log) in partitions(logs, name) {
            let position = table.position(partition);
            if position.is_none_or(|position| position.offset != log.next) {
                return Err(format!("the table {name} has {position:?}, for the end {}", log.next));
            }
        }
        Ok(table.clone())
    };
    names.iter().map(find).collect()
}

/// Whether the pointers of the newest catalog reach all files of tables.
fn is_collected(tier: &Tier, cluster: Uuid) -> Checked {
    let mut reached = BTreeSet::new();
    for table in watch::newest(&tier.store, cluster) {
        reached.extend(tier.tables.files.reached(&tier.store, &table.pointer)?);
    }
    let is_orphan = |name: &String| name.starts_with(TABLES) && !reached.contains(name);
    match tier.store.names().into_iter().find(is_orphan) {
        Some(name) => Err(format!("the unreachable file {name} remains")),
        None => Ok(()),
    }
}
