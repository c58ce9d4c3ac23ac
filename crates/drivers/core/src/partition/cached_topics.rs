//! The topics that have had `write.caching` on this node since its registration, in the file `cached-topics` of the
//! primary directory. After a crash the controller must know them, also if the setting has been removed meanwhile.
//!
//! **Invariant:** the setting has its effect only when the topic is in the file.

use std::collections::BTreeSet;
use std::io;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use chronik_env::Disk;
use chronik_types::{Backoff, TopicId};
use parking_lot::Mutex;
use tokio::sync::Notify;

use crate::Core;
use crate::node::versioned_text;

const FILE: &str = "cached-topics";
const KEY: &str = "topic";
const BACKOFF: Backoff = Backoff::new(Duration::from_millis(100), Duration::from_secs(5));

/// The topics in the file, and those that wait to be added.
#[derive(Default)]
pub(crate) struct CachedTopics {
    stored: Mutex<BTreeSet<TopicId>>,
    requested: Mutex<BTreeSet<TopicId>>,
    changed: Notify,
}

impl CachedTopics {
    /// Whether a topic is in the file. If not, it is added soon, and then gets new settings.
    pub(super) fn request(&self, topic: TopicId) -> bool {
        let is_stored = self.stored.lock().contains(&topic);
        if !is_stored {
            self.requested.lock().insert(topic);
            self.changed.notify_one();
        }
        is_stored
    }
}

/// The topics in the file of the primary directory `dir`.
///
/// # Errors
/// When the file cannot be read.
pub fn read(disk: &dyn Disk, dir: &Path) -> io::Result<Vec<TopicId>> {
    let parse = |key: &str, id: &str| if key == KEY { id.parse().ok().map(TopicId) } else { None };
    versioned_text::read(disk, &dir.join(FILE), parse)
}

/// Keeps the file current. The broker is registered, so the topics of earlier runs are removed.
pub async fn run(core: Arc<Core>) {
    let Some(path) = core.options.log_dirs.first().map(|dir| dir.join(FILE)) else { return };
    let topics = core.partitions.cached_topics();
    let mut retry = core.retry("record the topics with write.caching", BACKOFF);
    if !core.env.disk.exists(&path) {
        topics.changed.notified().await;
    }
    loop {
        let new = std::mem::take(&mut *topics.requested.lock());
        let image = core.image();
        let mut all = topics.stored.lock().clone();
        all.retain(|topic| image.topic(*topic).is_some());
        all.extend(&new);

        let disk = Arc::clone(&core.env.disk);
        let path = path.clone();
        let text = format(&all);
        if let Err(error) = chronik_env::blocking(move || disk.write_atomically(&path, &text)).await
        {
            topics.requested.lock().extend(new);
            retry.failed(error).await;
            continue;
        }
        retry.succeeded();

        *topics.stored.lock() = all;
        for topic in new {
            reconfigure(&core, topic);
        }
        topics.changed.notified().await;
    }
}

/// Repeats the change if it can have replaced the settings from a newer image.
fn reconfigure(core: &Core, topic: TopicId) {
    loop {
        let committed = core.committed.borrow().clone();
        core.partitions.reconfigure(&committed.image, topic);
        if core.committed.borrow().end() == committed.end() {
            return;
        }
    }
}

fn format(topics: &BTreeSet<TopicId>) -> Vec<u8> {
    versioned_text::format(topics.iter().map(|topic| (KEY, topic.0)))
}

#[cfg(test)]
mod tests {
    use chronik_types::Uuid;

    use super::*;

    #[test]
    fn the_file_matches_its_golden_file() {
        let topics = [1, 2].map(|byte| TopicId(Uuid([byte; 16])));
        chronik_golden::check("node/cached-topics-1", "file", &format(&topics.into()));
    }
}
