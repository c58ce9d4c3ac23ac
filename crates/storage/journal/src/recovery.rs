//! Recovery: reads all live files, distinguishes a torn end from corruption, and makes the
//! recovered data durable.

use std::collections::VecDeque;
use std::io::IoSlice;
use std::panic::resume_unwind;
use std::thread;

use bytes::Bytes;
use chronik_env::{Disk, OpenMode};

use crate::damage::{AcceptedDamage, Damage};
use crate::directory::{self, FileWithHeader, JournalDirectory};
use crate::end_mark::{self, EndMark, ExpectedEnd};
use crate::file_header::HEADER_BYTES;
use crate::files::{LiveFile, RecoveredFiles};
use crate::reader::{FileReader, ReadGroup};
use crate::replay::JournalReplay;
use crate::{JournalOpenError, JournalOptions, gaps};

/// Total size from which files are read in parallel.
const PARALLEL_BYTES_MIN: u64 = 16 << 20;
/// Files read at the same time: enough to keep the disk busy while CRCs are computed.
const PARALLEL_FILES: usize = 2;
/// The reason of damage that only the end mark shows.
const ENDS_EARLY: &str = "the newest file is shortened, or its end is damaged; if this directory is a copy, copy it \
                          again from the stopped node";
/// The reason of damage that only [`JournalOptions::durable_group`] shows.
const IS_OUTDATED: &str = "it lacks its last records, so it is an outdated copy, or its end is damaged; if you still \
                           have the original, use that instead";

/// One of the last valid groups, which recovery writes again.
struct LastGroup {
    number: u64,
    position: u32,
    bytes: Bytes,
}

impl LastGroup {
    /// The position after the group.
    fn end(&self) -> u32 {
        self.position.saturating_add(u32::try_from(self.bytes.len()).unwrap_or(u32::MAX))
    }
}

/// Result of reading all live files.
pub struct JournalScan {
    pub directory: JournalDirectory,
    pub replay: JournalReplay,
    pub bytes_read: u64,
    /// Groups that were accepted as damage, but are valid and were replayed.
    pub restored: Vec<Damage>,
    /// Whether accepted damage was skipped.
    pub skipped: bool,
    /// The damaged groups among it, each with whether its entries are known.
    pub damaged_groups: Vec<(Damage, bool)>,
    /// The last valid group's number; 0 if there is none.
    last_group_number: u64,
    /// The groups of the newest file that no later one proves to be durable.
    last_groups: VecDeque<LastGroup>,
}

/// A live file to read, up to the group `last_group` if a newer file exists.
struct FileScanJob<'a> {
    file: &'a FileWithHeader,
    last_group: Option<u64>,
    /// Used only without a newer file.
    expected_end: ExpectedEnd,
    /// See [`JournalOptions::durable_group`]. Used only without a newer file.
    durable_group: u64,
    /// Whether to replay valid groups that were accepted as damage.
    restores: bool,
    /// See [`AcceptedDamage::uses_later_mappings`].
    uses_later_mappings: bool,
}

/// A valid group of a file.
struct FoundGroup {
    position: u32,
    group: ReadGroup,
    /// Whether accepted damage was skipped before it in the same file.
    follows_damage: bool,
}

/// Result of reading one file.
#[derive(Default)]
struct FileScan {
    bytes_read: u64,
    restored: Vec<Damage>,
    damaged_groups: Vec<(Damage, bool)>,
    /// The last group that is known to be lost, if the newest file ends too early, by accepted damage.
    lost_group: Option<u64>,
}

/// Reads all live files without changing them.
///
/// Release 5822e3e takes groups in the short layout for damage. If an operator accepted that, they
/// are replayed only if no run has continued without them: its records would reuse their offsets.
pub fn scan(
    disk: &dyn Disk,
    options: &JournalOptions,
    accepted: &AcceptedDamage,
) -> Result<JournalScan, JournalOpenError> {
    let whole = scan_files(disk, options, accepted, true)?;
    // Each run starts a new file.
    let newest = whole.directory.live.keys().next_back();
    match whole.restored.last() {
        Some(Damage::Group { file, .. }) if Some(file) != newest => {
            tracing::warn!("`journal skip` hides valid journal groups; see docs/upgrading.md");
            drop(whole);
            scan_files(disk, options, accepted, false)
        }
        _ => Ok(whole),
    }
}

fn scan_files(
    disk: &dyn Disk,
    options: &JournalOptions,
    accepted: &AcceptedDamage,
    restores: bool,
) -> Result<JournalScan, JournalOpenError> {
    let directory = directory::read(disk, options, accepted)?;
    let end_mark = directory.end_mark;
    let files: Vec<FileWithHeader> = directory.live.values().cloned().collect();
    let mut scan = JournalScan {
        replay: JournalReplay::new(files.last().map_or(1, |newest| newest.header.next_log)),
        bytes_read: 0,
        restored: Vec::new(),
        skipped: directory.skipped,
        damaged_groups: Vec::new(),
        // A journal that has lost all its files continues above the durable group, which then is no damage again.
        last_group_number: files
            .first()
            .map_or(options.durable_group, |oldest| oldest.header.previous_last_group),
        last_groups: VecDeque::new(),
        directory,
    };
    let last_groups = files.iter().skip(1).map(|next| Some(next.header.previous_last_group));
    let jobs = files.iter().zip(last_groups.chain([None]));
    let uses_later_mappings = accepted.uses_later_mappings();
    let jobs = jobs.map(|(file, last_group)| FileScanJob {
        file,
        last_group,
        expected_end: end_mark.expected_end(&file.header),
        durable_group: options.durable_group,
        restores,
        uses_later_mappings,
    });
    if files.iter().map(|file| u64::from(file.bytes)).sum::<u64>() < PARALLEL_BYTES_MIN
        || options.recovery_buffer_bytes / PARALLEL_FILES < options.file_bytes as usize
    {
        for job in jobs {
            scan.last_groups.clear();
            let file = scan_file(disk, &job, accepted, |found| scan.add_group(&job, found))?;
            scan.end_file(&job, file, accepted)?;
        }
    } else {
        scan.scan_in_parallel(disk, jobs, accepted)?;
    }
    for damage in scan.replay.decompress() {
        if !accepted.salvages(damage) {
            let reason = "a compressed batch is damaged";
            return Err(JournalOpenError::Corrupt { path: options.dir.clone(), damage, reason });
        }
        // Its checksums are correct, but it must stay in the list of accepted damage.
        scan.restored.retain(|restored| *restored != damage);
        scan.skipped = true;
        scan.damaged_groups.push((damage, true));
    }
    // The file with the damage can be gone before the records behind it.
    if scan.skipped || accepted.keeps_logs() {
        for (id, log) in &mut scan.replay.logs {
            gaps::close(log, accepted.kept_through(*id));
        }
    }
    Ok(scan)
}

/// Reads the valid groups of one file, and passes each to `add`.
fn scan_file(
    disk: &dyn Disk,
    job: &FileScanJob<'_>,
    accepted: &AcceptedDamage,
    mut add: impl FnMut(FoundGroup) -> Result<(), JournalOpenError>,
) -> Result<FileScan, JournalOpenError> {
    let FileScanJob { file, last_group: end, restores, .. } = job;
    let io = |error| JournalOpenError::Io { path: file.path.clone(), error };
    let mut reader = FileReader::open(disk, &file.path, file.header).map_err(io)?;
    let mut scan = FileScan::default();
    let (mut position, mut number) = (HEADER_BYTES, file.header.first_group);
    let mut last_group = file.header.previous_last_group;
    while end.is_none_or(|end| last_group < end) {
        let damage = Damage::Group { file: file.header.sequence, position };
        let is_accepted = accepted.contains(damage);
        let group = reader.group(position, number).map_err(io)?;
        if let Some(group) = group.filter(|_| *restores || !is_accepted) {
            scan.restored.extend(is_accepted.then_some(damage));
            let group_position = position;
            last_group = number;
            (position, number) = (position + group.header.padded(), number + 1);
            let follows_damage = !scan.damaged_groups.is_empty();
            add(FoundGroup { position: group_position, group, follows_damage })?;
            continue;
        }
        // The next group is missing or invalid. In the newest file this is a torn write, unless a
        // later group, the end mark or the durable group shows that this one can have been durable.
        let later = reader.find_later_group(position, last_group).map_err(io)?;
        let was_durable = end.is_some()
            || (later.is_some() && reader.was_durable(position, number).map_err(io)?);
        let reason = if was_durable {
            "a durable group is damaged"
        } else if job.expected_end.is_missed(&mut reader, position, number).map_err(io)? {
            ENDS_EARLY
        } else if last_group < job.durable_group {
            IS_OUTDATED
        } else {
            if later.is_some() {
                tracing::warn!(path = ?file.path, position, "journal groups in flight after a torn one are discarded");
            }
            break;
        };
        if !is_accepted && !accepted.salvages(damage) {
            return Err(JournalOpenError::Corrupt { path: file.path.clone(), damage, reason });
        }

        let salvaged = if accepted.salvages(damage) {
            reader.salvage(position, number).map_err(io)?
        } else {
            None
        };
        scan.damaged_groups.push((damage, salvaged.is_some()));
        if let Some(group) = salvaged {
            let next_position = position + group.header.padded();
            add(FoundGroup { position, group, follows_damage: true })?;
            last_group = number;
            position = next_position;
            number += 1;
            continue;
        }
        match later {
            Some(later) => (position, number) = later,
            None => {
                // The writer continues above the durable group, so that its number stays true.
                scan.lost_group = end.is_none().then_some(number.max(job.durable_group));
                break;
            }
        }
    }
    scan.bytes_read = reader.bytes_read;
    Ok(scan)
}

impl JournalScan {
    /// Reads [`PARALLEL_FILES`] whole files into memory at a time and adds them in order.
    fn scan_in_parallel<'a>(
        &mut self,
        disk: &dyn Disk,
        mut jobs: impl Iterator<Item = FileScanJob<'a>>,
        accepted: &AcceptedDamage,
    ) -> Result<(), JournalOpenError> {
        thread::scope(|scope| {
            let mut running = VecDeque::new();
            loop {
                while running.len() < PARALLEL_FILES
                    && let Some(job) = jobs.next()
                {
                    let path = job.file.path.clone();
                    let work = move || {
                        let mut groups = Vec::new();
                        let file = scan_file(disk, &job, accepted, |found| {
                            groups.push(found);
                            Ok(())
                        });
                        (job, groups, file)
                    };
                    let builder = thread::Builder::new().name("journal-read".into());
                    let thread = builder.spawn_scoped(scope, work);
                    running
                        .push_back(thread.map_err(|error| JournalOpenError::Io { path, error })?);
                }
                let Some(oldest) = running.pop_front() else {
                    return Ok(());
                };
                let (job, groups, file) =
                    oldest.join().unwrap_or_else(|panic| resume_unwind(panic));
                self.last_groups.clear();
                groups.into_iter().try_for_each(|found| self.add_group(&job, found))?;
                self.end_file(&job, file?, accepted)?;
            }
        })
    }

    /// Replays the next group.
    fn add_group(
        &mut self,
        job: &FileScanJob<'_>,
        found: FoundGroup,
    ) -> Result<(), JournalOpenError> {
        let FoundGroup { position, group, follows_damage } = found;
        self.last_group_number = group.header.group;
        let rewrites_all = !crate::mutations::rewrite_only_last_group();
        self.last_groups.retain(|last| rewrites_all && !group.header.follows_durable(last.number));
        let (number, bytes) = (group.header.group, group.bytes.clone());
        self.last_groups.push_back(LastGroup { number, position, bytes });
        if follows_damage && job.uses_later_mappings {
            self.replay.unmapped.get_or_insert_default();
        }
        match self.replay.apply_group(group) {
            // After skipped damage a record may refer to a log whose mapping was lost.
            Err(reason) if !self.skipped && !follows_damage => {
                let damage = Damage::Group { file: job.file.header.sequence, position };
                Err(JournalOpenError::Corrupt { path: job.file.path.clone(), damage, reason })
            }
            _ => Ok(()),
        }
    }

    fn end_file(
        &mut self,
        job: &FileScanJob<'_>,
        file: FileScan,
        accepted: &AcceptedDamage,
    ) -> Result<(), JournalOpenError> {
        self.skipped |= !file.damaged_groups.is_empty();
        self.damaged_groups.extend(file.damaged_groups);
        self.restored.extend(file.restored);
        self.bytes_read += file.bytes_read;
        // With the number of a lost group in the next header, later recoveries meet the same accepted damage.
        let last_group = job.last_group.or(file.lost_group);
        self.last_group_number = self.last_group_number.max(last_group.unwrap_or(0));
        self.replay.sealed &= file.lost_group.is_none();

        let mut rebuilt =
            accepted.rebuilt.iter().filter(|flush| flush.file == job.file.header.sequence);
        rebuilt.try_for_each(|flush| self.replay.apply_rebuilt(flush)).map_err(|reason| {
            let error = std::io::Error::other(format!(
                "the file `skip` belongs to another journal: {reason}"
            ));
            JournalOpenError::Io { path: job.file.path.clone(), error }
        })
    }

    /// Makes the recovered data durable: after a crash between a write and its sync, the data can
    /// be only in the page cache or in the volatile cache of the device. Then closes the newest file,
    /// because the writer never continues it.
    pub fn make_durable(
        &mut self,
        disk: &dyn Disk,
        options: &JournalOptions,
    ) -> Result<(), JournalOpenError> {
        let dir = &options.dir;
        let mark = self.closing_mark();
        let stored_mark = self.directory.end_mark;
        let write_mark = || {
            let written = mark.replace(disk, dir, stored_mark);
            written.map_err(|error| JournalOpenError::Io { path: dir.join(end_mark::FILE), error })
        };
        let Some(newest) = self.directory.live.values_mut().next_back() else {
            return write_mark();
        };

        disk.sync_dir(dir).map_err(|error| JournalOpenError::Io { path: dir.clone(), error })?;
        if crate::mutations::trust_the_page_cache() {
            return Ok(());
        }
        let io = |error| JournalOpenError::Io { path: newest.path.clone(), error };
        let file = disk.open(&newest.path, OpenMode::READ_WRITE).map_err(io)?;
        // The same bytes at the same positions: a crash in between does not change durable data.
        file.write_all_at(&[IoSlice::new(&newest.header.encode())], 0).map_err(io)?;
        for last in &self.last_groups {
            file.write_all_at(&[IoSlice::new(&last.bytes)], last.position.into()).map_err(io)?;
        }
        file.sync_data().map_err(io)?;

        // The mark precedes the truncation, which would otherwise look like damage after a crash.
        if !crate::mutations::truncate_without_end_mark() {
            write_mark()?;
        }

        // Without the truncation, each crash would occupy a whole file, and repeated crashes would fill the journal.
        let end = self.last_groups.back().map_or(HEADER_BYTES, LastGroup::end);
        if !self.skipped && newest.bytes > end {
            file.set_len(end.into()).map_err(io)?;
            file.sync_data().map_err(io)?;
            newest.bytes = end;
        }
        Ok(())
    }

    /// The end mark of the recovered journal.
    fn closing_mark(&self) -> EndMark {
        let file = self.directory.last_sequence();
        let last_group = self.last_group_number.saturating_sub(self.replay.sealed.into());
        EndMark { file, last_group: Some(last_group) }
    }

    /// Removes files that were never used, and returns the others with the numbers at which the
    /// writer continues.
    pub fn recovered_files(&mut self, disk: &dyn Disk) -> Result<RecoveredFiles, JournalOpenError> {
        for path in &self.directory.unused {
            let io = |error| JournalOpenError::Io { path: path.clone(), error };
            disk.remove_file(path).map_err(io)?;
        }
        let newest = self.directory.newest().copied();
        let next_sequence = self.directory.last_sequence() + 1;
        let live = self.directory.live.values().map(|file| LiveFile {
            sequence: file.header.sequence,
            previous_last_group: file.header.previous_last_group,
            path: file.path.clone(),
            bytes: file.bytes,
        });
        // Torn groups after the last valid one may have the numbers from this one on, so the writer skips them.
        let torn_group =
            newest.map_or(0, |header| header.first_group).max(self.last_group_number + 1);
        Ok(RecoveredFiles {
            live: live.collect(),
            free: std::mem::take(&mut self.directory.free),
            next_slot: self.directory.next_slot,
            next_sequence,
            last_group: self.last_group_number,
            next_group: newest.map_or(torn_group, |header| {
                torn_group + header.format().groups_in_flight_max() as u64
            }),
        })
    }
}
