//! Faults of this node, which it reports to the others.

use std::collections::BTreeSet;
use std::ops::Range;
use std::path::Path;

use chronik_controller::{OverriddenSetting, StoredIn, overridden_settings};
use chronik_core::controller::unclean_recovery::WaitingPartitions;
use chronik_core::node::cleanup_pause;
use chronik_core::problem::{Problem, by_count, name_nodes};
use chronik_log::{DiskResource, Volume, VolumeHealth};
use chronik_types::{BrokerId, Timestamp, TopicPartition};

use super::kinds::{
    CERTIFICATE_EXPIRED, CERTIFICATE_EXPIRING, CERTIFICATE_REJECTED, CLEANUP_FAILING,
    CLEANUP_PAUSED, DIRECTORY_OFFLINE, DISK_FULL, DISK_NEARLY_FULL, DISK_STALLED, FILE_LIMIT,
    FOREIGN_METADATA, HANGING_TRANSACTION, OVERRIDDEN_SETTING, REPLICAS_AWAITED, REPLICAS_DIVERGED,
    STRAY_LOGS, UNSUPPORTED_CLIENT, VOTER_ABSTAINS,
};
use super::{blocked_journal, slow_disk, topic_case, voters};
use crate::Monitoring;

/// Less free space is little for any node.
const LITTLE_BYTES: u64 = 5 << 30;
/// A node with more logs is not small, and their sizes would take long to read.
const SMALL_NODE_LOGS: usize = 1_000;
const HOUR_MS: i64 = 60 * 60 * 1_000;
/// A certificate is reported in the last fifth of its validity, but not earlier than this before its end.
const EXPIRY_NOTICE_MS: i64 = 30 * 24 * HOUR_MS;

/// The faults that are known without I/O and without a visit of the partitions. Called for each report.
pub(super) fn known(monitoring: &Monitoring) -> Vec<Problem> {
    let node = monitoring.core.options.node_id;
    let now = monitoring.core.env.clock.wall();
    let mut faults = Vec::from_iter(stalled_disk(monitoring));
    faults.extend(slow_disk::problems(&monitoring.core));
    faults.extend(offline_directories(monitoring));
    faults.extend(awaited_replicas(monitoring));
    faults.extend(diverged_replicas(monitoring));
    faults.extend(monitoring.core.features.iter().flat_map(|feature| feature.known_problems()));
    faults.extend(abstention(monitoring));
    faults.extend(voters::missing(&monitoring.core));
    faults.extend(foreign_metadata(monitoring));
    faults.extend(file_limit(monitoring));
    faults.extend(unsupported_clients(monitoring));
    faults.extend(monitoring.core.reported_problems.all());
    let certificates = monitoring.core.options.certificates.validities();
    faults.extend(certificates.filter_map(|(name, valid)| certificate(node, name, &valid, now)));
    faults.extend(rejected_certificates(monitoring));
    faults
}

/// The other faults. Called every few seconds, on a thread that can block.
pub(super) fn measured(monitoring: &Monitoring) -> Vec<Problem> {
    let mut faults = disk_space(monitoring);
    faults.extend(blocked_journal::problem(&monitoring.core));
    faults.extend(failing_cleanup(monitoring));
    faults.extend(topic_case::conflict(&monitoring.core));
    faults.extend(paused_cleanup(monitoring));
    faults.extend(stray_logs(monitoring));
    faults.extend(hanging_transactions(monitoring));
    faults.extend(monitoring.core.features.iter().flat_map(|feature| feature.measured_problems()));
    let image = monitoring.core.image();
    faults.extend(
        overridden_settings(&monitoring.core.options.controller(), &image).iter().map(overridden),
    );

    let others = [known(monitoring), faults.clone()].concat();
    let options = &monitoring.core.options;
    let lasting = options.scaled(chronik_core::tasks::LASTING);
    faults.extend(monitoring.core.failures.problems(options.node_id, &others, lasting));
    faults
}

fn rejected_certificates(monitoring: &Monitoring) -> impl Iterator<Item = Problem> {
    let options = &monitoring.core.options;
    let node = options.node_id;
    options.certificates.rejections().map(move |(listener, reason)| {
        let text = format!(
            "Listener {listener} of node {node} keeps its previous certificates, and would fail after a restart: {reason}."
        );
        Problem::of_node(&CERTIFICATE_REJECTED, node, text).subject(listener)
    })
}

fn paused_cleanup(monitoring: &Monitoring) -> Option<Problem> {
    let node = monitoring.core.options.node_id;
    let file = cleanup_pause::file(&monitoring.core)?;
    let text = format!(
        "Node {node} may have lost changes of the metadata. Retention and compaction pause while {} exists.",
        file.display()
    );
    Some(Problem::of_node(&CLEANUP_PAUSED, node, text))
}

fn stray_logs(monitoring: &Monitoring) -> Option<Problem> {
    let node = monitoring.core.options.node_id;
    let strays = monitoring.core.storage.stray_logs();
    let first = strays.first()?.display();
    let text = match strays.len() {
        1 => format!("Node {node} keeps a log that belongs to none of its replicas: {first}."),
        count => format!(
            "Node {node} keeps {count} logs that belong to none of its replicas, such as {first}."
        ),
    };
    Some(Problem::of_node(&STRAY_LOGS, node, text))
}

fn abstention(monitoring: &Monitoring) -> Option<Problem> {
    let node = monitoring.core.options.node_id;
    let status = monitoring.core.metadata.abstention()?;
    let text = format!(
        "Node {node} may have lost entries of the metadata log, and does not vote: {status}."
    );
    Some(Problem { command: status.command(), ..Problem::of_node(&VOTER_ABSTAINS, node, text) })
}

fn foreign_metadata(monitoring: &Monitoring) -> Option<Problem> {
    let node = monitoring.core.options.node_id;
    let others = BTreeSet::from_iter(monitoring.core.metadata.nodes_with_foreign_log());
    if others.is_empty() {
        return None;
    }

    let text = format!(
        "The controller, node {node}, has another metadata log than {}, although the cluster ID is the same.",
        name_nodes(&others)
    );
    Some(Problem::of_node(&FOREIGN_METADATA, node, text))
}

fn file_limit(monitoring: &Monitoring) -> Option<Problem> {
    let core = &monitoring.core;
    let node = core.options.node_id;
    let text = if core.env.disk.lacks_descriptors() {
        format!("Node {node} has reached its limit of open files, so writes and reads have waited.")
    } else {
        let possible = core.options.connection_limits.nearly_reached_file_limit()?;
        format!(
            "The limit of open files of node {node} permits {possible} connections, and nearly all are in use. Further clients will wait."
        )
    };
    Some(Problem::of_node(&FILE_LIMIT, node, text))
}

fn unsupported_clients(monitoring: &Monitoring) -> Option<Problem> {
    const SHOWN: usize = 3;
    let mut recent = monitoring.unsupported_requests.recent(monitoring.core.now());
    if recent.is_empty() {
        return None;
    }

    recent.truncate(SHOWN);
    let node = monitoring.core.options.node_id;
    let text = format!("Node {node} disconnects clients. {}", recent.join(" "));
    Some(Problem::new(&UNSUPPORTED_CLIENT, text).subject(node))
}

fn stalled_disk(monitoring: &Monitoring) -> Option<Problem> {
    let node = monitoring.core.options.node_id;
    let clock = &monitoring.core.env.clock;
    let health = monitoring.core.disk_health();
    let text = if health.is_stalled() {
        let primary = monitoring.core.storage.primary();
        let stalled = monitoring.core.disk_watch.stalled_directory(primary, clock.monotonic());
        let detail = match stalled {
            Some((directory, Some(error))) => format!(" In {}: {error}.", directory.display()),
            Some((directory, None)) => format!(" A write in {} waits.", directory.display()),
            None => String::new(),
        };
        format!("The disk of node {node} does not complete writes.{detail}")
    } else if health.was_stalled {
        format!(
            "The disk of node {node} has just recovered. The node waits before it takes over partitions."
        )
    } else {
        return None;
    };

    let waited = i64::try_from(health.waited.as_millis()).unwrap_or(0);
    let since = Timestamp(clock.wall().0.saturating_sub(waited));
    let problem = Problem::of_node(&DISK_STALLED, node, text).since(since);
    Some(blocked_journal::explain_stall(
        &monitoring.core,
        monitoring.core.storage.primary(),
        problem,
    ))
}

/// The volumes other than the primary one that have failed or are stalled.
fn offline_directories(monitoring: &Monitoring) -> Vec<Problem> {
    let core = &monitoring.core;
    let node = monitoring.core.options.node_id;
    let problem = |kind, dir: &Path, what: &str| {
        let text = format!("The data directory {} of node {node} {what}.", dir.display());
        Problem::of_node(kind, node, text.replace(char::is_control, " "))
            .subject(core.options.log_dirs.iter().position(|own| own == dir).unwrap_or(0))
    };
    let with_last_resort = |kind, dir: &Path, what: &str| {
        let mut problem = problem(kind, dir, what);
        if let Some(id) = core.storage.directory_id(dir) {
            problem.remedy = format!(
                "{} To give up its records, empty it and start once with log.dirs.lost={}.",
                problem.remedy, id.0
            );
        }
        problem
    };

    let mut problems = Vec::new();
    for (dir, reason) in core.storage.failed_dirs() {
        let what = format!("is offline: {}", reason.trim_end_matches('.'));
        problems.push(with_last_resort(&DIRECTORY_OFFLINE, &dir, &what));
    }

    for volume in core.storage.volumes().iter().skip(1).filter(|volume| volume.failure().is_none())
    {
        let Some(dir) = volume.dirs().pop() else { continue };
        problems.push(match volume.health() {
            VolumeHealth::Working => continue,
            VolumeHealth::Recovered => problem(
                &DISK_STALLED,
                &dir,
                "has just recovered. Its replicas wait before they return",
            ),
            VolumeHealth::Stalled => {
                let error = core
                    .disk_watch
                    .stalled_directory(volume, core.now())
                    .and_then(|(_, error)| error);
                let error = error.map(|error| format!(": {error}")).unwrap_or_default();
                let only = only_replicas(monitoring, volume).unwrap_or_default();
                let what = format!("does not complete writes{error}{only}");
                let stall = with_last_resort(&DISK_STALLED, &dir, &what);
                blocked_journal::explain_stall(core, volume, stall)
            }
        });
    }
    problems
}

/// Names the partitions without another in-sync replica. They keep their leader in a stall, so no other problem
/// names them.
fn only_replicas(monitoring: &Monitoring, volume: &Volume) -> Option<String> {
    let core = &monitoring.core;
    let image = monitoring.core.image();
    let mut only = core.storage.partitions_on(volume).into_iter().filter(|tp| {
        image
            .partition(*tp)
            .is_some_and(|state| state.isr.iter().all(|id| *id == core.options.node_id))
    });
    let first = only.next()?;
    let others = match only.count() {
        0 => String::new(),
        count => format!(" and of {count} more"),
    };
    let topic = &image.topic(first.topic_id)?.name;
    Some(format!(
        ". It has the only complete replica of partition {topic}-{}{others}",
        first.partition
    ))
}

/// Partitions whose election waits for replicas that could be the best. Only the leader of the quorum knows them.
fn awaited_replicas(monitoring: &Monitoring) -> Option<Problem> {
    let WaitingPartitions { partitions, topics, nodes } =
        monitoring.core.unclean_recovery.waiting().for_logs;
    if partitions == 0 {
        return None;
    }

    let image = monitoring.core.image();
    let topics = topics.into_iter().filter_map(|id| Some(&*image.topic(id)?.name));
    let text = format!(
        "{partitions} {} no replica that is known to be complete. The election waits for {}, which can have more \
         records than the others.",
        by_count(partitions, "partition has", "partitions have"),
        name_nodes(&nodes)
    );
    Some(Problem::new(&REPLICAS_AWAITED, text).nodes(nodes).topics(topics))
}

/// Partitions whose election would discard committed records. Only the leader of the quorum knows them.
fn diverged_replicas(monitoring: &Monitoring) -> Option<Problem> {
    let WaitingPartitions { partitions, topics, nodes } =
        monitoring.core.unclean_recovery.waiting().for_operator;
    if partitions == 0 {
        return None;
    }

    let image = monitoring.core.image();
    let topics = topics.into_iter().filter_map(|id| Some(&*image.topic(id)?.name));
    let text = format!(
        "{partitions} {} replicas with different records. The log with the newest records lacks committed records of \
         {}, so no leader is elected.",
        by_count(partitions, "partition has", "partitions have"),
        name_nodes(&nodes)
    );
    Some(Problem::new(&REPLICAS_DIVERGED, text).nodes(nodes).topics(topics))
}

/// The problem of each full directory, or else of the one with the least free space.
fn disk_space(monitoring: &Monitoring) -> Vec<Problem> {
    let options = &monitoring.core.options;
    let disk = &monitoring.core.env.disk;
    let full = monitoring.core.storage.full_disks();
    let is_alone = monitoring.core.storage.volumes().len() == 1;
    let online = options.log_dirs.iter().filter(|dir| !monitoring.core.storage.is_dir_offline(dir));
    let problems = online.chain(&options.journal_dir).filter_map(|directory| {
        // If the filesystem does not report its free space, there is no limit.
        let free = disk.free_bytes(directory).ok()?;
        let total = disk.total_bytes(directory).ok()?;
        // The storage knows which disks are full, because they stay so until they have a margin above the floor. The
        // path that it reports can be that of the journal within this directory.
        let lacks = full.iter().find(|full| full.dir.starts_with(directory)).map(|full| full.lacks);
        if lacks == Some(DiskResource::Inodes) {
            return Some((free, no_inodes(options.node_id, directory, is_alone)));
        }
        let floor = if lacks.is_some() { u64::MAX } else { options.free_bytes_floor };
        let problem = space(options.node_id, directory, free, total, floor, is_alone)?;
        (problem.is(&DISK_FULL) || is_little(monitoring, free)).then_some((free, problem))
    });

    let (full, low): (Vec<_>, Vec<_>) = problems.partition(|(_, problem)| problem.is(&DISK_FULL));
    if full.is_empty() {
        let lowest = low.into_iter().min_by_key(|(free, _)| *free);
        return Vec::from_iter(lowest.map(|(_, problem)| problem));
    }
    let numbered = full.into_iter().map(|(_, problem)| problem).enumerate();
    numbered.map(|(at, problem)| if at == 0 { problem } else { problem.subject(at) }).collect()
}

/// Whether `free` bytes are little for this node. A small node on a large disk that others have filled has enough.
fn is_little(monitoring: &Monitoring, free: u64) -> bool {
    let logs = monitoring.core.storage.written_logs();
    let image = monitoring.core.image();
    let size = |tp: &TopicPartition| {
        Some(monitoring.core.storage.log_size(*tp, &image.topic(tp.topic_id)?.name).bytes)
    };
    free < LITTLE_BYTES
        || logs.len() > SMALL_NODE_LOGS
        || free < logs.iter().filter_map(size).sum::<u64>()
}

/// The problem of a disk that is full or nearly full. `is_alone` means that the node has no other volume.
pub fn space(
    node: BrokerId,
    directory: &Path,
    free: u64,
    total: u64,
    floor: u64,
    is_alone: bool,
) -> Option<Problem> {
    let disk = format!("The disk of node {node} ({})", directory.display());
    if free < floor {
        let text = format!("{disk} is full, so {}.", refusal(is_alone));
        return Some(Problem::of_node(&DISK_FULL, node, text));
    }

    let text = format!("{disk} has less than 10 % of its space left.");
    // The space below the floor is not usable.
    let is_low = free - floor < total.saturating_sub(floor) / 10;
    is_low.then(|| Problem::of_node(&DISK_NEARLY_FULL, node, text))
}

/// The problem of a disk that is full although it has free bytes, so that the remedies for large topics do not help.
fn no_inodes(node: BrokerId, directory: &Path, is_alone: bool) -> Problem {
    let directory = directory.display();
    let text = format!(
        "The disk of node {node} ({directory}) has run out of inodes, so {}.",
        refusal(is_alone)
    );
    let remedy = "Each file needs an inode; `df -i` on the machine counts them. Remove files of other programs, delete \
                  topics with many partitions or segments, or enlarge the file system (docs/disks.md#no-inodes-left).";
    Problem {
        remedy: remedy.to_owned(),
        command: Some("chronik topic list".to_owned()),
        ..Problem::of_node(&DISK_FULL, node, text)
    }
}

/// The effect of a full disk.
fn refusal(is_alone: bool) -> &'static str {
    if is_alone {
        "the node accepts no records"
    } else {
        "the node accepts no records for the replicas there"
    }
}

/// The problem does not name the node, so that nodes with the same configuration report the same one.
fn overridden(setting: &OverriddenSetting) -> Problem {
    let OverriddenSetting { key, configured, stored, place } = *setting;
    let (owner, command) = match place {
        StoredIn::Cluster => {
            ("the cluster", format!("chronik config set cluster {key}={configured}"))
        }
        StoredIn::Replicas(topic) => {
            (topic, format!("chronik topic alter {topic} -r {configured}"))
        }
        StoredIn::MinIsr(topic) => {
            (topic, format!("chronik config set topic/{topic} min.insync.replicas={configured}"))
        }
    };
    let text = format!("The configuration has {key}={configured}, but {owner} uses {stored}.");
    let problem =
        Problem::new(&OVERRIDDEN_SETTING, text).subject(format_args!("{owner}/{key}={configured}"));
    Problem { command: Some(command), ..problem }
}

/// The problem has the error of the oldest failure.
fn failing_cleanup(monitoring: &Monitoring) -> Option<Problem> {
    let failures = monitoring.core.storage.cleanup_failures();
    let image = monitoring.core.image();
    let oldest = failures.iter().min_by_key(|failure| failure.since)?;
    let logs: BTreeSet<_> = failures.iter().map(|failure| failure.partition).collect();
    let node = monitoring.core.options.node_id;
    let count = logs.len();
    let error = &oldest.error;
    let text = format!(
        "Node {node} cannot remove old records from {count} {}: {error}.",
        by_count(count, "log", "logs")
    );
    let topics = logs.iter().filter_map(|tp| Some(&*image.topic(tp.topic_id)?.name));
    Some(Problem::of_node(&CLEANUP_FAILING, node, text).topics(topics).since(oldest.since))
}

/// Open transactions that their coordinator should have aborted.
fn hanging_transactions(monitoring: &Monitoring) -> Option<Problem> {
    let timeout =
        i64::try_from(monitoring.core.options.transactions.timeout_max.as_millis()).ok()?;
    let latest = Timestamp(monitoring.core.env.clock.wall().0.saturating_sub(timeout));
    let mut partitions = monitoring.core.partitions.all_open();
    partitions.retain(|partition| {
        partition.is_leader() && partition.log.transactions_idle_since(latest) > 0
    });
    if partitions.is_empty() {
        return None;
    }

    let image = monitoring.core.image();
    let topics: BTreeSet<_> = partitions.iter().map(|partition| partition.tp.topic_id).collect();
    let topics = topics.into_iter().filter_map(|id| Some(&*image.topic(id)?.name));
    let node = monitoring.core.options.node_id;
    let count = partitions.len();
    let text = format!(
        "A hanging transaction stops read_committed consumers in {count} {} of node {node}.",
        by_count(count, "partition", "partitions")
    );
    Some(Problem::new(&HANGING_TRANSACTION, text).subject(node).topics(topics))
}

pub fn certificate(
    node: BrokerId,
    listener: &str,
    valid: &Range<Timestamp>,
    now: Timestamp,
) -> Option<Problem> {
    let certificate = format!("The certificate of listener {listener} of node {node}");
    let left = valid.end.millis_since(now);
    if left < 0 {
        let text = format!("{certificate} has expired, so new connections fail.");
        let problem = Problem::of_node(&CERTIFICATE_EXPIRED, node, text);
        return Some(problem.subject(listener).since(valid.end));
    }

    let notice_ms = EXPIRY_NOTICE_MS.min(valid.end.millis_since(valid.start) / 5);
    if left >= notice_ms {
        return None;
    }

    let time = match left / HOUR_MS {
        ..2 => "less than 2 hours".to_owned(),
        hours @ ..48 => format!("{hours} hours"),
        hours => format!("{} days", hours / 24),
    };
    let text = format!("{certificate} expires in {time}.");
    Some(Problem::of_node(&CERTIFICATE_EXPIRING, node, text).subject(listener))
}
