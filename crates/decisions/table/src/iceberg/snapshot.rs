//! A new snapshot: its manifests, their list, and its summary.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use bytes::Bytes;

use super::{Changes, Content, DataFile, Manifest, State, manifest};
use crate::Result;
use crate::names::{FileType, Namer};
use crate::partitions::Partition;

/// This many manifests of one size class are merged.
const MERGED_AT_ONCE: usize = 8;
/// Manifests with this many entries are not merged.
const ENTRIES_ENOUGH: usize = 512;

/// What the files of one manifest share: their content, and whether they have a partition.
type Group = (Content, bool);

impl State {
    /// Returns the new manifests and their list.
    pub(super) fn add_snapshot(
        &mut self,
        changes: Changes,
        namer: &mut Namer,
    ) -> Result<Vec<(String, Bytes)>> {
        let snapshot_id = (namer.random >> 1).cast_signed();
        let sequence = namer.generation();
        let is_removed = |file: &DataFile| changes.removed.contains(&file.name);
        let added = changes.added.into_iter().filter(|file| !is_removed(file));
        let added: Vec<_> = added.map(|file| DataFile { snapshot_id, sequence, ..file }).collect();

        // A manifest without entries only names the files that the previous snapshot has removed.
        self.manifests.retain(|manifest| !manifest.entries.is_empty());

        // Manifests are immutable. The other files of one that loses a file move to a new manifest.
        let touched =
            self.manifests.extract_if(.., |manifest| manifest.entries.iter().any(is_removed));
        let (mut removed, mut kept): (Vec<_>, Vec<_>) =
            touched.flat_map(|manifest| manifest.entries.clone()).partition(is_removed);
        for file in &mut removed {
            file.snapshot_id = snapshot_id;
            // The bounds are values of deleted rows, and the newest snapshot of a quiet table never expires.
            if file.content == Content::Data {
                file.stats.clear();
            }
        }
        kept.extend(self.take_small_manifests());

        // A Spark stream counts the entries of the new manifests, and stops at the number of added files. So those come first.
        let live =
            in_manifests(&added).chain(in_manifests(&kept)).map(|entries| (entries, Vec::new()));
        let lists_removed = !changes.is_erasure;
        // The value of a partition can be that of a person too, so it is named only while another file has it.
        let untouched = self.manifests.iter().flat_map(|manifest| &manifest.entries);
        let in_use: BTreeSet<_> =
            untouched.chain(&added).chain(&kept).map(|file| &file.partition).collect();
        let may_be_named = |file: &&DataFile| {
            matches!(file.partition, None | Some(Partition::Time(_)))
                || in_use.contains(&file.partition)
        };
        let listed: Vec<DataFile> =
            removed.iter().filter(|_| lists_removed).filter(may_be_named).cloned().collect();
        let of_removed = in_manifests(&listed).map(|removed| (Vec::new(), removed));

        let mut files = Vec::new();
        for (entries, removed) in live.chain(of_removed) {
            let (manifest, bytes) =
                Manifest::write(entries, removed, &self.metadata, snapshot_id, namer);
            files.push((manifest.file.name.clone(), bytes.into()));
            self.manifests.push(Arc::new(manifest));
        }

        let manifests = self.manifests.iter().map(|manifest| &**manifest);
        let list = manifest::write_list(manifests, &self.metadata, snapshot_id, sequence);
        let name = namer.next(FileType::Avro, chronik_types::crc32c(&list), 0);
        let summary =
            serde_json::value::to_raw_value(&self.summary(&added, &removed, changes.is_rewrite))?;
        self.metadata.add_snapshot(snapshot_id, sequence, &name, summary);
        files.push((name, list.into()));
        Ok(files)
    }

    /// Removes the manifests of each size class that has enough for a merge. Returns their entries.
    fn take_small_manifests(&mut self) -> Vec<DataFile> {
        let class = |manifest: &Manifest| {
            let group: Group = (manifest.file.content, manifest.file.is_partitioned);
            (group, manifest.entries.len().checked_ilog(MERGED_AT_ONCE))
        };
        let mut counts: BTreeMap<_, usize> = BTreeMap::new();
        for manifest in
            self.manifests.iter().filter(|manifest| manifest.entries.len() < ENTRIES_ENOUGH)
        {
            *counts.entry(class(manifest)).or_default() += 1;
        }

        let due = self
            .manifests
            .extract_if(.., |manifest| counts.get(&class(manifest)) >= Some(&MERGED_AT_ONCE));
        due.flat_map(|manifest| manifest.entries.clone()).collect()
    }

    fn summary(
        &self,
        added: &[DataFile],
        removed: &[DataFile],
        is_rewrite: bool,
    ) -> BTreeMap<&'static str, String> {
        let new = Totals::of(added.iter().filter(|file| file.content == Content::Data));
        let old = Totals::of(removed.iter().filter(|file| file.content == Content::Data));
        let data = Totals::of(self.files(Content::Data));
        let deletes = Totals::of(self.files(Content::Deletes));

        let removes_rows =
            !removed.is_empty() || added.iter().any(|file| file.content == Content::Deletes);
        let operation = match (new.files, removes_rows) {
            _ if is_rewrite => "replace",
            (_, false) => "append",
            (0, true) => "delete",
            (_, true) => "overwrite",
        };

        let mut counts = vec![
            ("added-data-files", new.files),
            ("added-records", new.rows),
            ("total-data-files", data.files),
            ("total-records", data.rows),
            ("total-delete-files", deletes.files),
            ("total-position-deletes", deletes.rows),
            ("total-equality-deletes", 0),
            ("total-files-size", data.bytes + deletes.bytes),
        ];
        if old.files > 0 {
            counts.extend([("deleted-data-files", old.files), ("deleted-records", old.rows)]);
        }
        let counts = counts.into_iter().map(|(key, count)| (key, count.to_string()));
        counts.chain([("operation", operation.to_owned())]).collect()
    }
}

/// Divides files among manifests.
fn in_manifests(files: &[DataFile]) -> impl Iterator<Item = Vec<DataFile>> {
    let mut groups: BTreeMap<Group, Vec<DataFile>> = BTreeMap::new();
    for file in files {
        groups.entry((file.content, file.partition.is_some())).or_default().push(file.clone());
    }
    let parts = groups.values().flat_map(|group| group.chunks(ENTRIES_ENOUGH * MERGED_AT_ONCE));
    parts.map(<[DataFile]>::to_vec).collect::<Vec<_>>().into_iter()
}

pub(super) struct Totals {
    pub files: u64,
    pub rows: u64,
    pub bytes: u64,
}

impl Totals {
    pub fn of<'f>(files: impl Iterator<Item = &'f DataFile>) -> Self {
        let mut totals = Self { files: 0, rows: 0, bytes: 0 };
        for file in files {
            totals.files += 1;
            totals.rows += file.rows;
            totals.bytes += file.bytes;
        }
        totals
    }
}
