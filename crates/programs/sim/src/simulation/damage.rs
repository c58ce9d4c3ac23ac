//! Faults of stored data: wrong bits, zeroed sectors, truncated and missing files, and full disks.
//!
//! Each record stays intact on one replica, so clients must not notice anything but retriable errors.
//! The run continues until all damaged batches are on their disks again.

use std::collections::BTreeMap;
use std::io::{self, IoSlice};
use std::path::{Path, PathBuf};
use std::rc::Rc;
use std::time::Duration;

use chronik_env::{Disk as _, OpenMode, Rng, SimDisk, wait_for_disk_time};
use chronik_protocol::batch::{BatchHeader, batches, verify_crc};
use chronik_types::{Offset, TopicId, TopicPartition};

use super::history::NodeId;
use super::node::{Machine, State, host_name};
use super::plan::between;
use super::trace;
use super::workload::{Phase, Stage};

/// `journal.free.bytes.floor` in a run with damage.
pub const FREE_BYTES_FLOOR: u64 = 1 << 20;
const SECTOR: usize = 512;
const FILE_BYTES_MAX: u64 = 1 << 30;
/// The ends of the names of damaged files, repeated by their frequency.
const KINDS: [&str; 12] = [
    ".log",
    ".log",
    ".log",
    ".log",
    ".index",
    ".timeindex",
    ".timeindex",
    ".txnindex",
    ".producers",
    ".snapshot",
    "leader-epoch-checkpoint",
    "partition.metadata",
];

/// A batch in a segment file, and its position.
type Stored = (usize, BatchHeader, Vec<u8>);

/// The log of a partition on all machines.
struct Target {
    dir: PathBuf,
    /// `None` for a compacted log, whose replicas have different batches.
    tp: Option<TopicPartition>,
}

struct Damage {
    stage: Rc<Stage>,
    machines: Vec<Rc<Machine>>,
    rng: Rng,
    /// The only node on which the records of a compacted log are damaged.
    victims: BTreeMap<PathBuf, NodeId>,
    /// Whether a replica has lost its end. Like a lost disk, this happens once: a second loss can
    /// remove the other copy of an acknowledged record.
    has_lost_an_end: bool,
    /// The files `partition.metadata` that have been damaged.
    damaged_metadata: Vec<(NodeId, PathBuf)>,
    /// The damaged batches of each replica.
    damaged: BTreeMap<(NodeId, PathBuf), Vec<BatchHeader>>,
}

/// Main function of the machine that causes the faults.
pub async fn run(stage: Rc<Stage>, machines: Vec<Rc<Machine>>, rng: Rng) -> turmoil::Result {
    stage.until(Phase::Chaos).await;
    stage.unrepaired.replace(Some("files are damaged".to_owned()));
    tokio::task::spawn_local(fill_disks(Rc::clone(&stage), machines.clone(), rng.fork("full")));
    let mean = between(&rng, 50, 500);
    let victims = BTreeMap::new();
    let damaged = BTreeMap::new();
    let mut damage = Damage {
        stage,
        machines,
        rng,
        victims,
        has_lost_an_end: false,
        damaged_metadata: Vec::new(),
        damaged,
    };
    while damage.stage.phase.get() == Phase::Chaos {
        // Fails without power, or if the file has been removed.
        let _ = damage.strike();
        wait_for_disk_time().await;
        tokio::time::sleep(Duration::from_millis(damage.rng.below(2 * mean))).await;
    }
    while let Some(what) = damage.unrepaired() {
        damage.stage.unrepaired.replace(Some(what));
        wait_for_disk_time().await;
        tokio::time::sleep(Duration::from_millis(500)).await;
    }
    damage.stage.unrepaired.replace(None);
    wait_for_disk_time().await;
    std::future::pending().await
}

/// Leaves less than the floor free on one disk at a time, in half of the runs.
async fn fill_disks(stage: Rc<Stage>, machines: Vec<Rc<Machine>>, rng: Rng) {
    let is_enabled = rng.chance(0.5);
    loop {
        tokio::time::sleep(Duration::from_millis(between(&rng, 500, 8_000))).await;
        if !is_enabled || stage.phase.get() != Phase::Chaos {
            return;
        }
        let Some(machine) = pick(&rng, &machines) else { return };
        let disk = machine.disk.borrow().clone();
        let Ok(free) = disk.free_bytes(Path::new("/data")) else { continue };
        let left = between(&rng, FREE_BYTES_FLOOR / 2, FREE_BYTES_FLOOR);
        disk.set_capacity(u64::MAX - free + left);
        trace::count("full_disks");
        trace::note(&host_name(machine.id), format_args!("the disk has {left} free bytes"));
        tokio::time::sleep(Duration::from_millis(between(&rng, 100, 5_000))).await;
        disk.set_capacity(u64::MAX);
        trace::note(&host_name(machine.id), "the disk has space again");
    }
}

fn pick<'a, T>(rng: &Rng, items: &'a [T]) -> Option<&'a T> {
    items.get(rng.below(items.len().max(1) as u64) as usize)
}

/// The files in `dir` whose names end with `kind`, in order.
fn files(disk: &SimDisk, dir: &Path, kind: &str) -> Vec<PathBuf> {
    let entries = disk.read_dir(dir).unwrap_or_default().into_iter();
    let matching = entries.filter(|entry| entry.name.ends_with(kind));
    let mut paths: Vec<_> = matching.map(|entry| dir.join(entry.name)).collect();
    paths.sort();
    paths
}

/// The base offset of a segment file.
fn base(path: &Path) -> Option<Offset> {
    path.file_stem()?.to_str()?.parse().ok().map(Offset)
}

/// The batches of a segment file, up to the first damaged one.
fn valid_batches(path: &Path, bytes: &[u8]) -> Vec<Stored> {
    let mut found = Vec::new();
    let mut at = 0;
    let mut next = base(path);
    for (header, batch) in batches(bytes).map_while(Result::ok) {
        if Some(header.base_offset) != next || verify_crc(batch).is_err() {
            break;
        }
        next = Some(header.next_offset());
        found.push((at, header, batch.to_vec()));
        at += batch.len();
    }
    found
}

/// The valid batches of a replica.
fn replica(machine: &Machine, dir: &Path) -> Vec<Stored> {
    let disk = machine.disk.borrow();
    let read =
        |path: PathBuf| valid_batches(&path, &disk.read(&path, FILE_BYTES_MAX).unwrap_or_default());
    files(&disk, dir, ".log").into_iter().flat_map(read).collect()
}

/// Whether a replica has the first offset of `batch` in the same epoch. A compaction can have changed the bytes.
fn covers(replica: &[Stored], batch: &BatchHeader) -> bool {
    replica.iter().any(|(_, header, _)| {
        (header.base_offset..header.next_offset()).contains(&batch.base_offset)
            && header.leader_epoch == batch.leader_epoch
    })
}

impl Damage {
    fn targets(&self) -> Vec<Target> {
        let dir = |name: &str, partition: i32| PathBuf::from(format!("/data/{name}-{partition}"));
        let mut targets = Vec::new();
        for (id, topic) in self.stage.history.topics.borrow().iter() {
            let plan = self.stage.plan.topics.iter().find(|plan| plan.name == topic.name);
            for partition in 0..plan.map_or(0, |plan| plan.partitions) {
                let tp = TopicPartition { topic_id: TopicId(*id), partition };
                let tp = (!topic.is_compacted).then_some(tp);
                targets.push(Target { dir: dir(&topic.name, partition), tp });
            }
        }
        let internal = ["__consumer_offsets", "__transaction_state"];
        let partition = self.rng.below(2) as i32;
        targets.extend(internal.map(|name| Target { dir: dir(name, partition), tp: None }));
        targets
    }

    /// Damages one file, unless this could destroy the last copy of a record.
    fn strike(&mut self) -> io::Result<()> {
        let rng = self.rng.clone();
        // Some damage shows only when a log is opened.
        let down = self.machines.iter().find(|machine| machine.state.get() == State::Down);
        let machine = down.filter(|_| rng.chance(0.7)).or(pick(&rng, &self.machines)).cloned();
        let targets = self.targets();
        let (Some(machine), Some(target), Some(kind)) =
            (machine, pick(&rng, &targets), pick(&rng, &KINDS))
        else {
            return Ok(());
        };
        let disk = machine.disk.borrow().clone();
        let paths = files(&disk, &target.dir, kind);
        // Retention begins at the first segment.
        let first = paths.first().filter(|_| rng.chance(0.3));
        let Some(path) = first.or(pick(&rng, &paths)) else { return Ok(()) };
        let before = disk.read(path, FILE_BYTES_MAX)?;
        if before.is_empty() {
            return Ok(());
        }
        let stored = if *kind == ".log" { valid_batches(path, &before) } else { Vec::new() };
        let how = rng.below(4);
        let at = match pick(&rng, &stored).filter(|_| rng.chance(0.5)) {
            // A file that ends between two batches looks complete.
            Some((at, ..)) if how == 2 => *at,
            // No checksum covers the first fields of a batch.
            Some((at, ..)) => at + rng.below(21) as usize,
            None => rng.below(before.len() as u64) as usize,
        };
        let mut after = before.clone();
        match how {
            0 => after[at] ^= 1 << rng.below(8),
            1 => after.iter_mut().skip(at - at % SECTOR).take(SECTOR).for_each(|byte| *byte = 0),
            2 => after.truncate(at),
            _ => after.clear(),
        }
        if *kind == ".log" {
            let is_last = paths.last() == Some(path);
            let is_whole =
                stored.iter().map(|(.., batch)| batch.len()).sum::<usize>() == before.len();
            let is_hit = |(at, _, batch): &Stored| {
                after.get(*at..at + batch.len()) != Some(batch.as_slice())
            };
            let hit: Vec<_> = stored.into_iter().filter(is_hit).collect();
            let loses_end = is_last && after.len() < before.len();
            if !is_whole
                || (loses_end && self.has_lost_an_end)
                || !self.has_other_copy(machine.id, target, &hit, is_last)
            {
                return Ok(());
            }
            self.has_lost_an_end |= loses_end;
            // A batch that no other replica has was never committed, and is truncated.
            let others = self.machines.iter().filter(|other| other.id != machine.id);
            let copies: Vec<_> = others.flat_map(|other| replica(other, &target.dir)).collect();
            let headers = hit.iter().map(|(_, header, _)| *header);
            let damaged = self.damaged.entry((machine.id, target.dir.clone())).or_default();
            damaged.extend(headers.filter(|header| covers(&copies, header)));
            trace::count("damaged_segments");
        }
        if path.ends_with("partition.metadata") {
            // With a higher version and a second change, the file is one of a newer release, which a node must not touch.
            let file = (machine.id, path.clone());
            let has_higher_version =
                matches!(after.strip_prefix(b"version: "), Some([b'1'..=b'9', ..]));
            if has_higher_version && self.damaged_metadata.contains(&file) {
                return Ok(());
            }
            self.damaged_metadata.push(file);
        }
        let what = ["a wrong bit", "a zeroed sector", "truncated", "missing"][how as usize];
        trace::count("damaged_files");
        trace::note(&host_name(machine.id), format_args!("DAMAGE {path:?}: {what} at {at}"));
        if how == 3 {
            return disk.remove_file(path).and_then(|()| disk.sync_dir(&target.dir));
        }
        let file = disk.open(path, OpenMode::READ_WRITE)?;
        file.set_len(after.len() as u64)?;
        file.write_all_at(&[IoSlice::new(&after)], 0)?;
        file.sync_data()
    }

    /// Whether the batches `hit` are committed and intact on another node than `node`.
    fn has_other_copy(
        &mut self,
        node: NodeId,
        target: &Target,
        hit: &[Stored],
        is_last: bool,
    ) -> bool {
        let Some((_, last, _)) = hit.last() else { return false };
        let others = self.machines.iter().filter(|machine| machine.id != node);
        let mut others = others.map(|machine| replica(machine, &target.dir));
        let Some(tp) = target.tp else {
            let is_beyond = |other: Vec<Stored>| {
                other
                    .last()
                    .is_some_and(|(_, header, _)| header.last_offset() >= last.last_offset())
            };
            return !is_last
                && others.all(is_beyond)
                && *self.victims.entry(target.dir.clone()).or_insert(node) == node;
        };
        let seen = self.stage.history.seen.borrow();
        let is_committed = seen.get(&tp).is_some_and(|seen| seen.contains_key(&last.last_offset()));
        is_committed
            && others.any(|other| {
                hit.iter().all(|(.., batch)| other.iter().any(|(.., copy)| copy == batch))
            })
    }

    /// A damaged batch that is not on its disk again.
    fn unrepaired(&mut self) -> Option<String> {
        while let Some(entry) = self.damaged.first_entry() {
            let (node, dir) = entry.key();
            let machine = &self.machines[*node as usize - 1];
            let valid = replica(machine, dir);
            // The records below the first segment are in the store, from which the final reader gets them.
            let first =
                files(&machine.disk.borrow(), dir, ".log").first().and_then(|path| base(path));
            let local_start =
                first.or(Some(Offset(i64::MAX))).filter(|_| self.stage.plan.tier.is_some());
            let is_stored = |damaged: &&BatchHeader| {
                Some(damaged.base_offset) < local_start || covers(&valid, damaged)
            };
            if let Some(header) = entry.get().iter().find(|header| !is_stored(header)) {
                let offset = header.base_offset;
                return Some(format!("offset {offset} of {dir:?} on node {node} is not repaired"));
            }
            entry.remove();
        }
        None
    }
}
