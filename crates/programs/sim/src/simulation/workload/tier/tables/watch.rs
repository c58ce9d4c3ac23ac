//! Reads the tables of each new catalog, and checks what needs no knowledge of the logs.

use std::rc::Rc;
use std::time::Duration;

use chronik_env::store::SimStore;
use chronik_metadata::Table;
use chronik_metadata::record::TierCatalog;
use chronik_table::names::FileName;
use chronik_tier::catalog::Catalog;
use chronik_tier::names;
use chronik_types::{Offset, Uuid};

use super::Snapshot;
use super::files::{Row, check_times};
use crate::checkers::Checked;
use crate::simulation::history::{Outcome, Sent};
use crate::simulation::plan::COMPACTED;
use crate::simulation::plan::tier::is_lossy;
use crate::simulation::trace;
use crate::simulation::workload::tier::{Tier, catalogs};

/// Below the interval of catalogs.
const INTERVAL: Duration = Duration::from_millis(250);
/// A snapshot is dated 5 s back.
const AGE_MIN_MS: i64 = 4_000;

/// Observes the newest catalog again and again. After each change, the files of the base must still exist.
pub async fn run(tier: Rc<Tier>) {
    let mut last = None;
    while !tier.usual.plan.tables.is_empty() {
        tokio::time::sleep(INTERVAL).await;
        let Some((cluster, catalogs)) = catalogs::from_base(&tier) else { continue };
        let newest = catalogs[catalogs.len() - 1];
        if last.replace(newest) == Some(newest) {
            continue;
        }
        for table in tables_in(&tier.store, cluster, &newest) {
            trace::check(observe(&tier, table).map(drop));
        }
        for table in tables_in(&tier.store, cluster, &catalogs[0]) {
            let reached = tier.tables.files.reached(&tier.store, &table.pointer);
            trace::check(reached.map(drop).map_err(|what| format!("in the base, {what}")));
        }
    }
}

fn tables_in(store: &SimStore, cluster: Uuid, catalog: &TierCatalog) -> Vec<Table> {
    let bytes = store.object(&names::catalog(cluster, catalog)).expect("is listed");
    Catalog::read(&bytes).expect("catalogs are valid").image.tables().cloned().collect()
}

/// The tables in the newest catalog of a cluster.
pub(super) fn newest(store: &SimStore, cluster: Uuid) -> Vec<Table> {
    let last = store.names().iter().rev().find_map(|name| names::parse_catalog(cluster, name));
    last.map(|catalog| tables_in(store, cluster, &catalog)).unwrap_or_default()
}

/// Checks the files of a table, and reads its rows.
pub(super) fn read(tier: &Tier, store: &SimStore, table: Table) -> Result<Snapshot, String> {
    let files = &tier.tables.files;
    let pointer = table.pointer.clone();
    let was_released =
        tier.usual.plan.has_damage || tier.tables.pauses.borrow().contains_key(&pointer.name);
    let snapshot = Snapshot { table, rows: Vec::new(), was_released };
    let rows = files.reached(store, &pointer).and_then(|_| {
        if pointer.generation > 0 {
            check_times(store, &pointer.metadata_file, tier.latest_wall() - AGE_MIN_MS)?;
        }
        files.rows(store, &pointer)
    });
    Ok(Snapshot { rows: rows.map_err(|what| snapshot.named(what))?, ..snapshot })
}

/// Registers a committed pointer of the first cluster.
pub(super) fn observe(tier: &Tier, table: Table) -> Result<Rc<Snapshot>, String> {
    let mut snapshots = tier.tables.snapshots.borrow_mut();
    let all = snapshots.entry(table.pointer.name.clone()).or_default();
    let generation = table.pointer.generation;
    if let Some(known) = all.get(&generation) {
        let other = || known.named(format!("{:?} is followed by {table:?}", known.table));
        return (known.table == table).then(|| Rc::clone(known)).ok_or_else(other);
    }
    let new = Rc::new(read(tier, &tier.store, table)?);
    let earlier = all.range(..generation).next_back().map(|(_, earlier)| &**earlier);
    let checked = earlier.map_or(Ok(()), |earlier| follows(tier, earlier, &new));
    checked.map_err(|what| new.named(what))?;
    let is_new = |row: &&Row| earlier.is_none_or(|it| it.rows.binary_search(row).is_err());
    for row in new.rows.iter().filter(is_new) {
        register(tier, &new, row).map_err(|what| new.named(what))?;
    }
    trace::count("table_snapshots");
    all.insert(generation, Rc::clone(&new));
    Ok(new)
}

/// Checks that a snapshot continues an earlier one.
fn follows(tier: &Tier, earlier: &Snapshot, later: &Snapshot) -> Checked {
    let old = &earlier.table.pointer;
    let new = &later.table.pointer;
    if old.table_id != new.table_id
        || old.lost_offsets > new.lost_offsets
        || old.divergences > new.divergences
    {
        return Err(format!("{new:?} follows {old:?}"));
    }
    if old.generation > 0 && old.metadata_file != new.metadata_file {
        let metadata = tier.tables.files.metadata(&tier.store, &new.metadata_file)?;
        // Only the oldest files leave the history.
        let generation = |name: &str| FileName::parse(name).map(|name| name.generation);
        let oldest = metadata.earlier_files().next();
        let is_kept = oldest.is_some_and(|name| generation(name) <= generation(&old.metadata_file));
        if is_kept && !metadata.earlier_files().any(|name| name == old.metadata_file) {
            return Err(format!("its history lacks {}", old.metadata_file));
        }
    }
    keeps_rows(earlier, later)
}

/// Checks that a table with the mode `append` loses no row.
pub(super) fn keeps_rows(earlier: &Snapshot, later: &Snapshot) -> Checked {
    let mut rows = earlier.rows.iter().filter(|_| earlier.table.pointer.name != COMPACTED);
    match rows.find(|row| later.rows.binary_search(row).is_err()) {
        Some(row) => Err(format!("it has lost {row:?}")),
        None => Ok(()),
    }
}

/// Treats a row like a record that a `read_committed` consumer has received.
fn register(tier: &Tier, snapshot: &Snapshot, row: &Row) -> Checked {
    let tp = snapshot.tp(row.partition);
    let name = &snapshot.table.pointer.name;
    let history = tier.history(tp);
    let sent = history.sent.borrow().get(&row.token).copied();
    let is_sent = |sent: Sent| {
        let is_at_offset = match sent.outcome {
            Outcome::Acked(offset) => offset.0 == row.offset,
            other => other != Outcome::Rejected,
        };
        is_at_offset && sent.tp == tp && sent.key.map(|key| key.number) == row.key
    };
    if !sent.is_some_and(is_sent) {
        return Err(format!("it has {row:?}, for {sent:?}"));
    }
    if !is_lossy(name) {
        let who = format!("table {name}");
        history.see(&who, tp, Offset(row.offset), row.token);
        history.deliver(&who, row.token);
    }
    Ok(())
}
