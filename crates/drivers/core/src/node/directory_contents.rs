//! The partitions with records in each data directory, in the file `directory-contents` of the primary one. A directory
//! that is missing cannot tell what an operator gives up with it.
//!
//! **Invariant:** the file only informs. No decision about data depends on it.

use std::collections::BTreeMap;
use std::io;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use chronik_env::Disk;
use chronik_types::{Backoff, DirectoryId};

use crate::Core;
use crate::node::versioned_text;
use crate::problem::by_count;

const FILE: &str = "directory-contents";
const INTERVAL: Duration = Duration::from_secs(5);
/// Further partitions of a message are only counted.
const NAMES_MAX: usize = 50;

/// What a data directory had.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
struct Content {
    /// As `topic-partition`.
    partitions: Vec<String>,
    /// Whether it was recorded at a stop. Otherwise it can lack the newest partitions.
    is_final: bool,
}

type Contents = BTreeMap<DirectoryId, Content>;

/// Sentences that name the records of the directory `id`. `primary` is the primary directory.
pub fn describe(disk: &dyn Disk, primary: &Path, id: DirectoryId) -> String {
    let path = primary.join(FILE);
    let Some(Content { partitions, is_final }) = read(disk, &path).unwrap_or_default().remove(&id)
    else {
        return "It is unknown which records it has; any replica of this node can be there."
            .to_owned();
    };

    let count = partitions.len();
    let mut names = partitions.into_iter().take(NAMES_MAX).collect::<Vec<_>>().join(", ");
    if count > NAMES_MAX {
        names += &format!(", and the others in {}", path.display());
    }
    let known = match count {
        0 => "It had no records.".to_owned(),
        _ => format!(
            "It had all records of {count} {} of this node: {names}.",
            by_count(count, "replica", "replicas")
        ),
    };
    if is_final {
        return known;
    }
    format!(
        "{known} Replicas that got their first records in its last {} seconds of use \
         can be there too.",
        INTERVAL.as_secs()
    )
}

/// Keeps the file current until the node stops.
pub async fn run(core: Arc<Core>) {
    let mut retry =
        core.retry("record the replicas of its data directories", Backoff::new(INTERVAL, INTERVAL));
    let mut recorded_at = None;
    while core.options.log_dirs.len() > 1 {
        // A log is neither created nor moved without a write of a journal.
        let syncs = Some(core.storage.stats().journal.syncs);
        if syncs != recorded_at || core.options.journal_dir.is_some() {
            let own = Arc::clone(&core);
            let recorded = chronik_env::blocking(move || record(&own, false)).await;
            recorded_at = if recorded.is_ok() { syncs } else { None };
            retry.record(recorded);
        }
        tokio::time::sleep(INTERVAL).await;
    }
}

/// Records the contents before a stop.
pub async fn conclude(core: &Arc<Core>) {
    let core = Arc::clone(core);
    if let Err(error) = chronik_env::blocking(move || record(&core, true)).await {
        tracing::warn!(%error, "failed to record the replicas of the data directories");
    }
}

/// Replaces the contents of the directories that are online. Blocks.
fn record(core: &Core, is_final: bool) -> io::Result<()> {
    let image = core.image();
    let dirs = &core.options.log_dirs;
    let [primary, _, ..] = dirs.as_slice() else { return Ok(()) };
    let Some(own) = image.broker(core.options.node_id) else { return Ok(()) };

    let mut by_dir: BTreeMap<_, Vec<String>> = BTreeMap::new();
    for tp in core.storage.written_logs() {
        let Some(topic) = image.topic(tp.topic_id) else { continue };
        let dir = core.storage.dir_of(tp, &topic.name).unwrap_or_default();
        by_dir.entry(dir).or_default().push(format!("{}-{}", topic.name, tp.partition));
    }

    let _writing = core.storage.primary().lock_own_files();
    let path = primary.join(FILE);
    let stored = read(&*core.env.disk, &path)?;
    let mut contents = stored.clone();
    // The registration has the IDs in the order of the directories.
    for (dir, id) in dirs.iter().zip(&own.directories).skip(1) {
        if !core.storage.is_dir_offline(dir) {
            let mut partitions = by_dir.remove(dir).unwrap_or_default();
            // Internal topics mean least to an operator.
            partitions
                .sort_unstable_by(|a, b| (a.starts_with("__"), a).cmp(&(b.starts_with("__"), b)));
            contents.insert(*id, Content { partitions, is_final });
        }
    }

    if contents == stored {
        Ok(())
    } else {
        core.env.disk.write_atomically(&path, &format(&contents))
    }
}

fn read(disk: &dyn Disk, path: &Path) -> io::Result<Contents> {
    let parse = |key: &str, value: &str| {
        let mut words = value.split_whitespace();
        let id = DirectoryId(words.next()?.parse().ok()?);
        Some((
            id,
            Content { partitions: words.map(str::to_owned).collect(), is_final: key == "final" },
        ))
    };
    Ok(versioned_text::read(disk, path, parse)?.into_iter().collect())
}

fn format(contents: &Contents) -> Vec<u8> {
    versioned_text::format(contents.iter().map(|(id, content)| {
        let key = if content.is_final { "final" } else { "recent" };
        (key, format!("{} {}", id.0, content.partitions.join(" ")))
    }))
}

#[cfg(test)]
mod tests {
    use chronik_env::SimDisk;
    use chronik_types::Uuid;

    use super::*;

    #[test]
    fn the_golden_file_names_what_is_known() {
        let [used, empty, unknown] = [1, 2, 3].map(|byte| DirectoryId(Uuid([byte; 16])));
        let partitions = vec!["orders-0".to_owned(), "orders-7".to_owned()];
        let bytes = format(&Contents::from([
            (used, Content { partitions, is_final: false }),
            (empty, Content { partitions: Vec::new(), is_final: true }),
        ]));
        chronik_golden::check("node/directory-contents-1", "file", &bytes);

        let disk = SimDisk::new(1);
        let primary = Path::new("/");
        disk.write_atomically(&primary.join(FILE), &bytes).unwrap();
        assert!(describe(&disk, primary, used).contains("orders-0, orders-7. Replicas that got"));
        assert_eq!(describe(&disk, primary, empty), "It had no records.");
        assert!(describe(&disk, primary, unknown).contains("unknown"));
    }
}
