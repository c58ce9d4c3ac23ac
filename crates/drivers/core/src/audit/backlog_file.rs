//! The file `audit-backlog`, which keeps the records that a node could not replicate before its shutdown.
//!
//! When all nodes stop together, no partition accepts the records of the last requests.
//!
//! **Invariant:** the file is removed only after its records are replicated, so a crash repeats them.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use chronik_env::{Disk, blocking};
use chronik_types::Timestamp;

use super::{Line, WaitingLine, end_periods};
use crate::Core;
use crate::node::versioned_text;

const FILE: &str = "audit-backlog";
const KEY: &str = "record";

/// Queues the records that the previous shutdown has saved. Blocks.
pub fn load_backlog(core: &Core) {
    let Some(path) = path(core) else { return };
    match read(&*core.env.disk, &path) {
        Ok(lines) => {
            *core.audit_log.has_loaded_backlog.lock() = !lines.is_empty();
            core.audit_log.state.lock().lines.extend(lines);
            // The writer would otherwise wait for the next event, or for the end of its first period.
            core.audit_log.added.notify_one();
        }
        Err(error) => tracing::error!(%error, "cannot read the saved records of the audit log"),
    }
}

/// Removes the file after the loaded records are replicated.
pub(super) async fn remove_loaded(core: &Arc<Core>) {
    if !*core.audit_log.has_loaded_backlog.lock() {
        return;
    }

    let core = Arc::clone(core);
    blocking(move || {
        // A shutdown can have replaced the file in the meantime.
        let mut is_loaded = core.audit_log.has_loaded_backlog.lock();
        if let Some(path) = path(&core).filter(|_| *is_loaded) {
            // After an error, the next write tries again.
            *is_loaded = core.env.disk.remove_file(&path).is_err();
        }
    })
    .await;
}

/// Saves the records that still wait at the end of a shutdown.
pub async fn save_backlog(core: &Arc<Core>) {
    let log = &core.audit_log;
    end_periods(core);
    let lines = [&log.state, &log.routines].map(|state| state.lock().lines.clone()).concat();
    let Some(path) = path(core).filter(|_| !lines.is_empty()) else { return };

    let core = Arc::clone(core);
    blocking(move || {
        *core.audit_log.has_loaded_backlog.lock() = false;
        let content = format(core.options.node_id.0, &lines);
        let saved = content.and_then(|content| core.env.disk.write_atomically(&path, &content));

        let records = lines.len();
        let file = path.display();
        match saved {
            Ok(()) => tracing::warn!(records, %file, "audit records wait for the next start"),
            Err(error) => tracing::error!(records, %file, %error, "audit records are lost"),
        }
    })
    .await;
}

fn path(core: &Core) -> Option<PathBuf> {
    Some(core.options.log_dirs.first()?.join(FILE))
}

fn format(node: i32, lines: &[WaitingLine]) -> io::Result<Vec<u8>> {
    let mut values = Vec::new();
    for line in lines {
        values.push((KEY, serde_json::to_string(&Line::new(node, line))?));
    }
    Ok(versioned_text::format(values))
}

fn read(disk: &dyn Disk, path: &Path) -> io::Result<Vec<WaitingLine>> {
    versioned_text::read(disk, path, |_key, value| {
        let line: Line = serde_json::from_str(value).ok()?;
        Some((Timestamp(line.time_ms), line.event, line.count))
    })
}

#[cfg(test)]
mod tests {
    use chronik_env::SimDisk;

    use super::*;
    use crate::audit::{Event, Kind, Outcome};

    #[test]
    fn the_golden_file_has_each_field() {
        let change = Event {
            event: Kind::Change,
            principal: "User:CN=ann".to_owned(),
            address: Some([10, 0, 0, 7].into()),
            action: "delete group a\nb".to_owned(),
            outcome: Some(Outcome::Done),
            detail: Some("ä".to_owned()),
        };
        let login = Event {
            event: Kind::Login,
            address: None,
            outcome: None,
            detail: None,
            ..change.clone()
        };
        let lines = [(Timestamp(5), change, 1), (Timestamp(6), login, 20)];
        let bytes = format(1, &lines).unwrap();
        chronik_golden::check("node/audit-backlog-1", "file", &bytes);

        let disk = SimDisk::new(1);
        let path = Path::new("/").join(FILE);
        disk.write_atomically(&path, &bytes).unwrap();
        assert_eq!(read(&disk, &path).unwrap(), lines);
    }
}
