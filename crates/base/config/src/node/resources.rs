//! Limits of memory, of threads and of the journal, whose defaults follow the size of the machine.
//!
//! **Invariant:** the default limits of memory add up to less than the memory of the machine or its control group.

use std::path::PathBuf;

use super::values::Values;

const MIB: u64 = 1 << 20;
/// A node needs this much memory.
const MEMORY_BYTES_MIN: u64 = 64 * MIB;

/// Memory limits, in bytes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Memory {
    /// `memory.request.bytes`, or `queued.max.request.bytes`.
    pub request_bytes: usize,
    /// `memory.unflushed.bytes`.
    pub unflushed_bytes: usize,
    /// The same on a slow disk. It is lower only for the default of a large machine.
    pub slow_disk_unflushed_bytes: usize,
    /// `memory.cached.bytes`.
    pub cached_bytes: usize,
    /// `memory.decompressed.batch.max.bytes`.
    pub decompressed_batch_max_bytes: usize,
    /// `memory.decompressed.bytes`.
    pub decompressed_bytes: usize,
    /// Limit for `log.cleaner.dedupe.buffer.size`: an eighth of the machine's memory.
    pub key_map_bytes_max: usize,
    /// Memory for the records of Fetch responses that are read from segments.
    pub fetch_bytes: usize,
}

/// The numbers of threads for work that blocks. Each is a limit: threads without work cost nothing.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Concurrency {
    /// The threads that share a flush of one volume.
    pub flushers: usize,
    /// The direct writes of one volume. One copies records to the page cache while others wait for the disk.
    pub direct_writers: usize,
    /// The reads of segments on all volumes. More would only queue at the disks and hold buffers.
    pub segment_reads: usize,
    /// The threads for TLS handshakes.
    pub handshakes: usize,
}

impl Concurrency {
    /// The numbers for a node with this many cores.
    #[must_use]
    pub fn of_cores(cores: usize) -> Self {
        Self {
            flushers: (cores / 4).clamp(1, 8),
            direct_writers: (cores / 2).clamp(4, 16),
            segment_reads: (cores * 2).clamp(16, 128),
            handshakes: cores.div_ceil(4),
        }
    }
}

/// Settings of the journal.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Journal {
    /// `journal.dir`; by default in the primary directory.
    pub dir: Option<PathBuf>,
    /// `journal.file.bytes`.
    pub file_bytes: u32,
    /// `journal.max.bytes`.
    pub max_bytes: u64,
    /// `journal.group.max.bytes`.
    pub group_max_bytes: u32,
    /// `journal.recycle`.
    pub recycle: bool,
    /// `journal.direct.io`.
    pub direct_io: bool,
    /// `journal.free.bytes.floor`.
    pub free_bytes_floor: u64,
}

/// The value of a size, whose default is `derived`.
fn limit(values: &mut Values<'_>, key: &'static str, derived: u64) -> u64 {
    let bytes = values.set_number(key).unwrap_or(derived);
    values.derived.insert(key, bytes.to_string());
    bytes
}

/// The value of a size, whose default is lowered to `bytes_max`.
fn at_most(values: &mut Values<'_>, key: &'static str, bytes_max: u64) -> u64 {
    match values.count(key) {
        bytes if bytes > bytes_max => limit(values, key, bytes_max),
        bytes => bytes,
    }
}

/// The value of a limit of memory, whose default is lowered to `bytes_max`.
pub(super) fn memory_at_most(values: &mut Values<'_>, key: &'static str, bytes_max: u64) -> usize {
    size(at_most(values, key, bytes_max))
}

fn size(bytes: u64) -> usize {
    usize::try_from(bytes).unwrap_or(usize::MAX)
}

/// The default of the cache does not grow, because a larger cache would only duplicate the page cache.
pub(super) fn memory(values: &mut Values<'_>, machine_bytes: u64, cores: usize) -> Memory {
    const UNFLUSHED: &str = "memory.unflushed.bytes";
    if machine_bytes < MEMORY_BYTES_MIN {
        let available = machine_bytes / MIB;
        let needed = MEMORY_BYTES_MIN / MIB;
        let reason = format!(
            "the machine or container has {available} MiB of memory, but a node needs {needed} \
             MiB; raise its limit"
        );
        values.reject(UNFLUSHED, reason);
    }

    let part = |divisor: u64| machine_bytes / divisor;
    let queued = u64::try_from(values.number("queued.max.request.bytes")).ok().filter(|n| *n > 0);
    let request = queued.unwrap_or(part(16).min(1024 * MIB));
    let decompressed = part(32).clamp(part(8).min(128 * MIB), 2048 * MIB);

    // These buffers bridge a short time, so they follow the throughput that the cores can reach. More unflushed records
    // than the default size of the journal would be of no use.
    let cores = cores as u64;
    let unflushed = (cores * 32 * MIB).clamp(256 * MIB, 1024 * MIB).min(part(8));
    let fetch = (cores * 16 * MIB).clamp(128 * MIB, 1024 * MIB).min(part(8));

    let slow_disk_unflushed = values.set_number(UNFLUSHED).unwrap_or(unflushed.min(256 * MIB));

    Memory {
        request_bytes: size(limit(values, "memory.request.bytes", request)),
        unflushed_bytes: size(limit(values, UNFLUSHED, unflushed)),
        slow_disk_unflushed_bytes: size(slow_disk_unflushed),
        decompressed_bytes: size(limit(values, "memory.decompressed.bytes", decompressed)),
        cached_bytes: memory_at_most(values, "memory.cached.bytes", part(16)),
        decompressed_batch_max_bytes: memory_at_most(
            values,
            "memory.decompressed.batch.max.bytes",
            part(8),
        ),
        key_map_bytes_max: size(part(8)),
        fetch_bytes: size(fetch),
    }
}

/// `disk_bytes` is the size of the smallest disk. By default, the journal takes a quarter of it at most, and an eighth
/// stays free.
pub(super) fn journal(values: &mut Values<'_>, disk_bytes: Option<u64>) -> Journal {
    let disk_bytes = disk_bytes.unwrap_or(u64::MAX);
    let quarter = disk_bytes / 4 / MIB * MIB;
    let file_bytes = at_most(values, "journal.file.bytes", (quarter / 16).max(16 * MIB));
    let max_bytes = at_most(values, "journal.max.bytes", quarter.max(4 * file_bytes));
    if max_bytes < 4 * file_bytes {
        let reason = format!(
            "{max_bytes} is less than four times journal.file.bytes={file_bytes}; increase it or \
             decrease journal.file.bytes"
        );
        values.reject("journal.max.bytes", reason);
    }

    Journal {
        dir: values.set_text("journal.dir").map(PathBuf::from),
        file_bytes: u32::try_from(file_bytes).unwrap_or(u32::MAX),
        max_bytes,
        group_max_bytes: u32::try_from(values.count("journal.group.max.bytes")).unwrap_or(u32::MAX),
        recycle: values.flag("journal.recycle"),
        direct_io: values.flag("journal.direct.io"),
        free_bytes_floor: at_most(values, "journal.free.bytes.floor", disk_bytes / 8),
    }
}
