//! The file `scrub.progress`: the position of the scrubber, and the segments that are known to be damaged.
//! Without it, the scrubber starts again.

use std::path::PathBuf;
use std::sync::Arc;

use chronik_core::node::versioned_text;
use chronik_types::{Offset, Timestamp, TopicId, TopicPartition};
use parking_lot::Mutex;

use crate::repair::Repairs;

const FILE_NAME: &str = "scrub.progress";
/// The maximum number of damaged segments in the file. The scrubber finds the others again.
const DAMAGED_MAX: usize = 500;

/// An offset of a partition.
pub(super) type Place = (TopicPartition, Offset);

/// The state of the scrubber.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Pass {
    /// The start of the last pass.
    pub started: Option<Timestamp>,
    /// The next segment, if that pass is not complete.
    pub next: Option<Place>,
}

/// The position of the scrubber in memory, and the file that keeps it across restarts.
#[derive(Default)]
pub struct ProgressFile {
    pub pass: Mutex<Pass>,
    /// The content of the file; empty if there is none.
    written: tokio::sync::Mutex<Vec<u8>>,
}

enum Line {
    Started(Timestamp),
    Next(Place),
    Damaged(Place),
}

impl ProgressFile {
    /// Reads the file. Returns the damaged segments.
    pub async fn load(&self, repairs: &Repairs) -> Vec<Place> {
        let env = repairs.core.env.clone();
        let path = path(repairs);
        let lines =
            chronik_env::blocking(move || versioned_text::read(&*env.disk, &path, parse)).await;
        let lines = lines.unwrap_or_else(|error| {
            tracing::warn!(%error, "the scrubber starts again");
            Vec::new()
        });

        let mut pass = Pass::default();
        let mut damaged = Vec::new();
        for line in lines {
            match line {
                Line::Started(at) => pass.started = Some(at),
                Line::Next(place) => pass.next = Some(place),
                Line::Damaged(place) => damaged.push(place),
            }
        }

        *self.pass.lock() = pass;
        *self.written.lock().await = format(pass, &damaged);
        damaged
    }

    /// Writes the file if its content has changed.
    pub async fn save(&self, repairs: &Arc<Repairs>) -> std::io::Result<()> {
        let mut written = self.written.lock().await;
        let damaged: Vec<Place> = {
            let state = repairs.state.lock();
            let logs = state.logs.iter();
            let all = logs.flat_map(|(tp, log)| log.segments.keys().map(|base| (*tp, *base)));
            all.take(DAMAGED_MAX).collect()
        };
        let content = format(*self.pass.lock(), &damaged);

        if content == *written {
            return Ok(());
        }

        let disk = Arc::clone(&repairs.core.env.disk);
        let path = path(repairs);
        let bytes = content.clone();
        chronik_env::blocking(move || disk.write_atomically(&path, &bytes)).await?;
        *written = content;
        Ok(())
    }
}

fn path(repairs: &Repairs) -> PathBuf {
    repairs.core.options.log_dirs.first().cloned().unwrap_or_default().join(FILE_NAME)
}

fn format(pass: Pass, damaged: &[Place]) -> Vec<u8> {
    let place = |(tp, offset): &Place| format!("{} {} {offset}", tp.topic_id, tp.partition);
    let started = pass.started.map(|at| ("started", at.0.to_string()));
    let next = pass.next.map(|next| ("next", place(&next)));
    let damaged = damaged.iter().map(|segment| ("damaged", place(segment)));
    versioned_text::format(started.into_iter().chain(next).chain(damaged))
}

fn parse(key: &str, value: &str) -> Option<Line> {
    let place = || {
        let mut words = value.split(' ');
        let topic_id = TopicId(words.next()?.parse().ok()?);
        let tp = TopicPartition { topic_id, partition: words.next()?.parse().ok()? };
        Some((tp, Offset(words.next()?.parse().ok()?)))
    };
    match key {
        "started" => Some(Line::Started(Timestamp(value.parse().ok()?))),
        "next" => place().map(Line::Next),
        "damaged" => place().map(Line::Damaged),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use chronik_types::Uuid;

    use super::*;

    #[test]
    fn the_file_matches_its_golden_file() {
        let tp = TopicPartition { topic_id: TopicId(Uuid([7; 16])), partition: 3 };
        let pass =
            Pass { started: Some(Timestamp(1_700_000_000_000)), next: Some((tp, Offset(9))) };
        chronik_golden::check("node/scrub-progress-1", "file", &format(pass, &[(tp, Offset(4))]));
    }
}
