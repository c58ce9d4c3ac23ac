//! Checks of the metadata log and its snapshot, and the reports of their repair.
//!
//! **Not here:** the repair itself (`chronik-raft`).

use std::time::Duration;

use chronik_core::event::{Event, Severity};
use chronik_log::Damage;
use chronik_types::TopicPartition;
use parking_lot::Mutex;
use tokio::sync::Notify;

use crate::repair::{DamagedLog, Obstacle, Repairs, describe_offsets};

/// The wait before a repair is repeated.
const RETRY_DELAY: Duration = Duration::from_secs(10);
/// The minimum time between two checks that failed reads cause.
const PAUSE: Duration = Duration::from_secs(1);

/// The state of the repair of the metadata log.
#[derive(Default)]
pub(super) struct MetadataRepair {
    /// Held during a check and its repair.
    running: tokio::sync::Mutex<()>,
    suspected: Notify,
    /// The result of the last check.
    damaged: Mutex<Vec<DamagedLog>>,
}

impl MetadataRepair {
    /// Requests a check after a failed read.
    pub fn suspect(&self) {
        self.suspected.notify_one();
    }

    pub fn damaged(&self) -> Vec<DamagedLog> {
        self.damaged.lock().clone()
    }
}

/// Repairs after failed reads, until no damage remains.
pub(super) async fn run(repairs: &Repairs) {
    let state = &repairs.metadata;
    loop {
        tokio::select! {
            biased;
            () = state.suspected.notified() => {}
            () = repairs.core.metadata.snapshot_suspected() => {}
        }

        let is_known = !state.damaged.lock().is_empty();
        if is_known {
            tokio::time::sleep(RETRY_DELAY).await;
        }
        scrub(repairs).await;
        tokio::time::sleep(PAUSE).await;
    }
}

/// Checks all files, and repairs them.
pub(super) async fn scrub(repairs: &Repairs) {
    let state = &repairs.metadata;
    let tp = TopicPartition::METADATA;
    let _running = state.running.lock().await;
    let known = state.damaged();
    let since = known.first().map_or(repairs.core.env.clock.wall(), |log| log.since);

    let publish = |damage: Vec<Option<Damage>>, obstacle: Option<Obstacle>| {
        let log = |damage| DamagedLog { tp, since, damage, obstacle: obstacle.clone() };
        *state.damaged.lock() = damage.into_iter().map(log).collect();
    };
    let fail = |damage, error: std::io::Error| {
        tracing::warn!(%error, "the metadata log is not checked or repaired");
        publish(damage, Some(Obstacle::Failed(error.to_string())));
        state.suspect();
    };

    let check = match repairs.core.metadata.check_files().await {
        Ok(check) => check,
        Err(error) => return fail(vec![None], error),
    };
    let metrics = &repairs.metrics;
    metrics.scrubbed_bytes.inc_by(check.checked_bytes);
    repairs.count(tp, |totals| totals.checked_bytes += check.checked_bytes);

    let unrepaired: Vec<_> = check.damage.iter().cloned().map(Some).collect();
    publish(unrepaired.clone(), None);
    if unrepaired.is_empty() {
        return;
    }

    let is_new = |damage: &&Damage| known.iter().all(|log| log.damage.as_ref() != Some(*damage));
    for Damage { file, offsets, .. } in check.damage.iter().filter(is_new) {
        metrics.damages.inc();
        let place = format!("{} in {}", describe_offsets(offsets), file.display());
        event(repairs, Severity::Warn, &format!("has damage: {place}"));
    }

    if let Err(error) = repairs.core.metadata.repair_files().await {
        return fail(unrepaired, error);
    }
    publish(Vec::new(), None);

    let count = |damage: &Damage| damage.offsets.end.since(damage.offsets.start).unsigned_abs();
    let repaired: u64 = check.damage.iter().map(count).sum();
    repairs.count(tp, |totals| totals.repaired_records += repaired);
    event(repairs, Severity::Info, "is repaired from the metadata in memory");
}

fn event(repairs: &Repairs, severity: Severity, what: &str) {
    let node = repairs.core.options.node_id;
    let text = format!("The metadata log of node {node} {what}.");
    match severity {
        Severity::Info => tracing::info!("{text}"),
        _ => tracing::warn!("{text}"),
    }
    let event = Event { about: vec![format!("node/{node}")], severity, text };
    repairs.core.add_event(event);
}
