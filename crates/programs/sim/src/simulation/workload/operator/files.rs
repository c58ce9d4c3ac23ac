//! Changes of the files of a machine: copies, changed bytes, and `chronik journal skip`.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use chronik_env::{Disk as _, Rng, SimDisk};
use chronik_journal::InspectItem;
use chronik_types::TopicPartition;
use chronik_types::internal_topics::METADATA_TOPIC;

use crate::simulation::node::{FIRST_DIR, JOURNAL_DIR, Machine, host_name};
use crate::simulation::trace;

const FILE_BYTES_MAX: u64 = 1 << 30;
/// Only the last groups of a journal are damaged, because the records of earlier ones are often in segments.
const RECENT_GROUPS: usize = 300;

/// All directories and files below `dir`, with the length of each file.
fn walk(disk: &SimDisk, dir: &Path) -> Vec<(PathBuf, Option<u64>)> {
    let mut found = Vec::new();
    for entry in disk.read_dir(dir).expect("the disk works") {
        let path = dir.join(&entry.name);
        found.push((path.clone(), (!entry.is_dir).then_some(entry.len)));
        if entry.is_dir {
            found.extend(walk(disk, &path));
        }
    }
    found
}

/// A disk with the current content of this one.
pub fn copy(disk: &SimDisk, seed: u64) -> SimDisk {
    let copy = SimDisk::new(seed);
    for (path, length) in walk(disk, Path::new("/")) {
        let copied = match length {
            None => copy.create_dir_all_durably(&path),
            Some(_) => disk
                .read(&path, FILE_BYTES_MAX)
                .and_then(|bytes| copy.write_atomically(&path, &bytes)),
        };
        copied.expect("both disks work");
    }
    copy
}

fn flip_bit(machine: &Machine, rng: &Rng, path: &Path, position: u64) {
    trace::count("damaged_files");
    trace::note(&host_name(machine.id), format_args!("DAMAGE {path:?}: a wrong bit at {position}"));
    let flipped = machine.disk.borrow().flip_bits(path, position, 1 << rng.below(8));
    flipped.expect("the file has this byte");
}

/// Changes a bit in a segment or a snapshot of the metadata log, unless all entries are still in the journal.
pub fn damage_metadata(machine: &Machine, rng: &Rng) {
    let log = format!("{METADATA_TOPIC}-0");
    let is_metadata = |path: &Path| {
        let is_in = |name: &str| path.parent().is_some_and(|dir| dir.ends_with(name));
        let has_ending = |ending: &str| path.extension().is_some_and(|found| found == ending);
        is_in(&log) && has_ending("log") || is_in("metadata-snapshots") && has_ending("checkpoint")
    };
    let mut files = walk(&machine.disk.borrow(), Path::new("/"));
    files.retain(|(path, length)| is_metadata(path) && *length > Some(0));
    if let Some((path, length)) = files.get(rng.below(files.len().max(1) as u64) as usize) {
        flip_bit(machine, rng, path, rng.below(length.unwrap_or_default()));
    }
}

/// Changes bits in a recent group of the journal, in half of the cases in one with a metadata entry.
pub fn damage_journal(machine: &Machine, rng: &Rng) {
    let mut groups = Vec::new();
    let mut file = PathBuf::new();
    let mut logs = BTreeSet::<String>::new();
    let mapping = format!(" is {}", TopicPartition::METADATA);
    let mut proven_below = 0;
    let mut visit = |item| match item {
        InspectItem::File { path, .. } => (file, logs) = (path, BTreeSet::new()),
        InspectItem::Group { number, position, in_flight, entries, .. } => {
            proven_below = proven_below.max(number - u64::from(in_flight));
            let mapped = entries.iter().filter_map(|entry| entry.strip_suffix(&mapping));
            logs.extend(mapped.map(|log| format!("{log} append")));
            let is_metadata = |entry: &String| logs.iter().any(|log| entry.starts_with(log));
            groups.push((number, entries.iter().any(is_metadata), file.clone(), position));
        }
        _ => {}
    };
    let disk = machine.disk.borrow().clone();
    chronik_journal::inspect(&disk, Path::new(JOURNAL_DIR), 0, &mut visit).expect("the disk works");
    groups.sort();
    // Damage in the last group, or one in flight with it, looks like a write that a crash has interrupted.
    groups.retain(|(number, ..)| *number < proven_below);
    let mut groups = groups.split_off(groups.len().saturating_sub(RECENT_GROUPS));
    if rng.chance(0.5) && groups.iter().any(|(_, has_metadata, ..)| *has_metadata) {
        groups.retain(|(_, has_metadata, ..)| *has_metadata);
    }
    if let Some((.., path, position)) = groups.get(rng.below(groups.len().max(1) as u64) as usize) {
        // One wrong byte is corrected.
        let first = u64::from(*position) + rng.below(48);
        let count = if rng.chance(0.2) { 1 } else { 2 };
        (first..first + count).for_each(|at| flip_bit(machine, rng, path, at));
    }
}

/// Does what `chronik journal skip` does.
pub fn skip_journal_damage(machine: &Machine) {
    let options =
        machine.journal_options(Path::new(FIRST_DIR)).expect("the node has joined the cluster");
    let host = host_name(machine.id);
    match chronik_journal::skip_damage(&*machine.disk.borrow(), &options) {
        Ok(skipped) => {
            skipped.iter().for_each(|_| trace::count("skipped_groups"));
            trace::note(&host, format_args!("journal skip: {skipped:?}"));
        }
        Err(error) => trace::violation(format_args!("journal skip fails on {host}: {error}")),
    }
}
