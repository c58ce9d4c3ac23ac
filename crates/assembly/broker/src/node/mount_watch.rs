//! Ends the node when a disk of the primary volume is unmounted.
//!
//! The journal would continue in its open file, which the next start does not find. The probes of the disk watch do
//! this for the other volumes.

use std::sync::Arc;
use std::time::Duration;

use chronik_core::Core;

use crate::node::journal_starts;

const CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// Checks the disks until the node stops.
pub(super) async fn run(core: Arc<Core>) {
    loop {
        tokio::time::sleep(CHECK_INTERVAL).await;
        let volume = core.storage.primary().clone();
        let disk = Arc::clone(&core.env.disk);
        let journal_dir = core.options.journal_dir.clone();
        let check = move || {
            if let Some(dir) = journal_dir.filter(|dir| journal_starts::is_missing(&*disk, dir)) {
                volume.fail(format!(
                    "the journal in {} is gone; was the disk unmounted?",
                    dir.display()
                ));
            }
            volume.check_mounted()
        };
        if chronik_env::blocking(check).await.is_err() {
            return;
        }
    }
}
