//! Manifests and manifest lists of Iceberg's format 2. Each entry has its snapshot and sequence number.

use std::ops::RangeInclusive;

use super::Metadata;
use super::avro::{Input, Output};
use super::schemas::{entry_schema, list_schema};
use crate::columns::id;
use crate::names::{self, FileName, FileType, Namer};
use crate::parquet_file::FILE_PATH_ID;
use crate::partitions::Partition;
use crate::{Error, Result};

/// Whether a file has data rows or position deletes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Content {
    /// Rows.
    Data = 0,
    /// The positions of the deleted rows of one data file.
    Deletes = 1,
}

impl Content {
    fn read(input: &mut Input<'_>) -> Result<Self> {
        [Self::Data, Self::Deletes].get(input.long::<usize>()?).copied().ok_or(Error::Malformed)
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct ColumnStats {
    pub id: i32,
    pub nulls: u64,
    /// The lowest and the highest value, in Iceberg's encoding.
    pub bounds: Option<(Vec<u8>, Vec<u8>)>,
}

/// A data or delete file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DataFile {
    /// Data rows or position deletes.
    pub content: Content,
    /// Its name in the store.
    pub name: String,
    pub(crate) partition: Option<Partition>,
    /// Its rows or positions.
    pub rows: u64,
    /// Its size.
    pub bytes: u64,
    pub(crate) stats: Vec<ColumnStats>,
    pub(crate) snapshot_id: i64,
    pub(crate) sequence: u64,
}

impl DataFile {
    pub(super) fn stats_of(&self, id: i32) -> Option<&ColumnStats> {
        self.stats.iter().find(|stats| stats.id == id)
    }

    /// The timestamps of its oldest and its newest row.
    pub(crate) fn times_ms(&self) -> Option<RangeInclusive<i64>> {
        let (lowest, highest) = self.stats_of(id::TIMESTAMP)?.bounds.as_ref()?;
        let millis = |bytes: &[u8]| Some(i64::from_le_bytes(bytes.try_into().ok()?) / 1000);
        Some(millis(lowest)?..=millis(highest)?)
    }

    /// Its rows with an error, deleted ones included.
    pub(crate) fn error_rows(&self) -> u64 {
        self.stats_of(id::ERROR).map_or(0, |stats| self.rows.saturating_sub(stats.nulls))
    }

    /// The name of the data file whose rows a delete file deletes.
    #[must_use]
    pub fn target(&self) -> Option<&str> {
        // All its rows name the same data file, so each bound is that URI.
        let (_, uri) = self.stats_of(FILE_PATH_ID)?.bounds.as_ref()?;
        str::from_utf8(uri).ok().map(names::at_end_of)
    }

    /// The schema ID of a data file, or the time of the first deletion in a delete file, in seconds.
    pub(crate) fn tag(&self) -> u64 {
        FileName::parse(&self.name).map_or(0, |name| name.tag)
    }
}

/// A manifest, as its list describes it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ManifestFile {
    /// Its name in the store.
    pub name: String,
    bytes: u64,
    pub(super) is_partitioned: bool,
    pub(super) content: Content,
    sequence: u64,
    snapshot_id: i64,
}

/// A manifest with its files.
#[derive(Debug, PartialEq, Eq)]
pub struct Manifest {
    /// The manifest itself.
    pub file: ManifestFile,
    /// Its files.
    pub entries: Vec<DataFile>,
    /// The files that its snapshot has removed, for incremental readers.
    pub(super) removed: Vec<DataFile>,
}

/// The status of an entry.
const EXISTING: i64 = 0;
const ADDED: i64 = 1;
const DELETED: i64 = 2;
/// A manifest list counts the files and the rows with each status.
const LIST_COUNT_FIELDS: usize = 6;
/// The key of the header with the Avro type of the partitions. Without it, they are `int`.
const PARTITION_TYPE: &str = "chronik.partition-type";

impl Partition {
    fn avro_type(&self) -> &'static str {
        match self {
            Self::Time(_) => "int",
            Self::Long(_) => "long",
            Self::Boolean(_) => "boolean",
            Self::Text(_) => "string",
        }
    }

    fn write(&self, out: &mut Output) {
        match self {
            Self::Time(number) => out.long(*number),
            Self::Long(number) => out.long(*number),
            Self::Boolean(flag) => out.boolean(*flag),
            Self::Text(text) => out.bytes(&**text),
        };
    }

    fn read(input: &mut Input<'_>, avro_type: &str) -> Result<Self> {
        match avro_type {
            "int" => input.long().map(Self::Time),
            "long" => input.long().map(Self::Long),
            "boolean" => input.boolean().map(Self::Boolean),
            "string" => Ok(Self::Text(input.text()?.into())),
            _ => Err(Error::Malformed),
        }
    }

    /// Iceberg's encoding of a single value.
    fn bound(&self) -> Vec<u8> {
        match self {
            Self::Time(number) => number.to_le_bytes().to_vec(),
            Self::Long(number) => number.to_le_bytes().to_vec(),
            Self::Boolean(flag) => vec![u8::from(*flag)],
            Self::Text(text) => text.as_bytes().to_vec(),
        }
    }
}

impl Manifest {
    /// Encodes a manifest of the snapshot with this ID. Its files have one content, and all or none a partition.
    pub(super) fn write(
        entries: Vec<DataFile>,
        removed: Vec<DataFile>,
        metadata: &Metadata,
        snapshot_id: i64,
        namer: &mut Namer,
    ) -> (Self, Vec<u8>) {
        let mut out = Output::default();
        for file in &entries {
            let status = if file.snapshot_id == snapshot_id { ADDED } else { EXISTING };
            write_entry(&mut out, status, file, metadata);
        }
        for file in &removed {
            write_entry(&mut out, DELETED, file, metadata);
        }

        let first = entries.first().or(removed.first());
        let content = first.map_or(Content::Data, |file| file.content);
        let partition = first.and_then(|file| file.partition.as_ref());
        let is_partitioned = partition.is_some();
        debug_assert!(
            entries
                .iter()
                .chain(&removed)
                .all(|file| file.content == content && file.partition.is_some() == is_partitioned),
            "the files of a manifest have one content and one partition spec"
        );

        let partition_type = partition.map_or("int", Partition::avro_type);
        let spec = metadata.spec(is_partitioned);
        let (schema_id, schema) = metadata.current_schema();
        let header = [
            ("avro.schema", entry_schema(&spec, partition_type).to_string()),
            ("schema", schema),
            ("schema-id", schema_id.to_string()),
            ("partition-spec", spec.to_string()),
            ("partition-spec-id", u8::from(is_partitioned).to_string()),
            ("format-version", "2".to_owned()),
            ("content", if content == Content::Data { "data" } else { "deletes" }.to_owned()),
            (PARTITION_TYPE, partition_type.to_owned()),
        ];

        let bytes = out.into_file(entries.len() + removed.len(), &header);
        let name = namer.next(FileType::Avro, chronik_types::crc32c(&bytes), 0);
        let file = ManifestFile {
            name,
            bytes: bytes.len() as u64,
            is_partitioned,
            content,
            sequence: namer.generation(),
            snapshot_id,
        };
        (Self { file, entries, removed }, bytes)
    }

    /// Checks and decodes a manifest.
    ///
    /// # Errors
    /// If it is damaged.
    pub fn read(file: ManifestFile, bytes: &[u8]) -> Result<Self> {
        names::check(&file.name, bytes)?;
        let partition_type = Input::header(bytes, PARTITION_TYPE)?.unwrap_or("int");
        let partition_type = file.is_partitioned.then_some(partition_type);

        let mut manifest = Self { file, entries: Vec::new(), removed: Vec::new() };
        for (status, entry) in Input::read_file(bytes, |input| read_entry(input, partition_type))? {
            let list =
                if status == DELETED { &mut manifest.removed } else { &mut manifest.entries };
            list.push(entry);
        }
        Ok(manifest)
    }
}

/// Encodes the fields of [`entry_schema`] in their order.
fn write_entry(out: &mut Output, status: i64, file: &DataFile, metadata: &Metadata) {
    out.long(status).some().long(file.snapshot_id);
    out.some().long(file.sequence).some().long(file.sequence);
    out.long(file.content as i64).bytes(metadata.uri(&file.name)).bytes("PARQUET");
    if let Some(partition) = &file.partition {
        partition.write(out.some());
    }
    out.long(file.rows).long(file.bytes);

    let bounds = file.stats.iter().filter_map(|stats| Some((stats.id, stats.bounds.as_ref()?)));
    out.some().array(file.stats.iter(), |out, stats| out.long(stats.id).long(file.rows));
    out.some().array(file.stats.iter(), |out, stats| out.long(stats.id).long(stats.nulls));
    out.some().array(bounds.clone(), |out, (id, (lowest, _))| out.long(id).bytes(lowest));
    out.some().array(bounds, |out, (id, (_, highest))| out.long(id).bytes(highest));
}

/// Returns the status and the file.
fn read_entry(input: &mut Input<'_>, partition_type: Option<&str>) -> Result<(i64, DataFile)> {
    let status = input.long()?;
    let snapshot_id = input.some()?.long()?;
    let sequence = input.some()?.long()?;
    let _file_sequence: i64 = input.some()?.long()?;
    let content = Content::read(input)?;
    let name = names::at_end_of(input.text()?).to_owned();
    let _file_format = input.text()?;
    let partition = match partition_type {
        Some(avro_type) => Some(Partition::read(input.some()?, avro_type)?),
        None => None,
    };
    let rows = input.long()?;
    let bytes = input.long()?;
    let stats = read_stats(input)?;

    Ok((status, DataFile { content, name, partition, rows, bytes, stats, snapshot_id, sequence }))
}

/// Reads the four maps by column ID at the end of an entry.
fn read_stats(input: &mut Input<'_>) -> Result<Vec<ColumnStats>> {
    let mut read_counts =
        || input.some()?.array(|pair| Ok((pair.long::<i32>()?, pair.long::<u64>()?)));
    let _value_counts = read_counts()?;
    let null_counts = read_counts()?;

    let mut read_bounds =
        || input.some()?.array(|pair| Ok((pair.long::<i32>()?, pair.bytes()?.to_vec())));
    let lower_bounds = read_bounds()?;
    let upper_bounds = read_bounds()?;

    // The maps have their columns in the same order, but some columns have no bounds.
    let mut all_bounds = lower_bounds.into_iter().zip(upper_bounds).peekable();
    let mut stats = Vec::with_capacity(null_counts.len());
    for (id, nulls) in null_counts {
        let of_column = all_bounds.next_if(|((bound_id, _), _)| *bound_id == id);
        let bounds = of_column.map(|((_, lowest), (_, highest))| (lowest, highest));
        stats.push(ColumnStats { id, nulls, bounds });
    }
    Ok(stats)
}

/// Encodes the list of a snapshot.
pub(super) fn write_list<'m>(
    manifests: impl ExactSizeIterator<Item = &'m Manifest>,
    metadata: &Metadata,
    snapshot_id: i64,
    sequence: u64,
) -> Vec<u8> {
    let mut out = Output::default();
    let count = manifests.len();
    for manifest in manifests {
        write_list_entry(&mut out, manifest, metadata);
    }

    let header = [
        ("avro.schema", list_schema().to_string()),
        ("snapshot-id", snapshot_id.to_string()),
        ("sequence-number", sequence.to_string()),
        ("format-version", "2".to_owned()),
    ];
    out.into_file(count, &header)
}

/// Encodes the fields of [`list_schema`] in their order.
fn write_list_entry(out: &mut Output, manifest: &Manifest, metadata: &Metadata) {
    let Manifest { file, entries, removed } = manifest;
    let spec_id = i64::from(file.is_partitioned);
    let lowest_sequence = entries.iter().map(|entry| entry.sequence).min().unwrap_or(file.sequence);
    out.bytes(metadata.uri(&file.name)).long(file.bytes).long(spec_id).long(file.content as i64);
    out.long(file.sequence).long(lowest_sequence).long(file.snapshot_id);

    let (added, existing): (Vec<_>, Vec<_>) =
        entries.iter().partition(|entry| entry.snapshot_id == file.snapshot_id);
    let rows = |files: &[&DataFile]| files.iter().map(|entry| entry.rows).sum::<u64>();
    out.long(added.len()).long(existing.len()).long(removed.len());
    out.long(rows(&added)).long(rows(&existing)).long(rows(&Vec::from_iter(removed)));

    // The array has a summary for each field of the spec, so one or none. No partition is null.
    let partitions = entries.iter().chain(removed).filter_map(|entry| entry.partition.as_ref());
    let bounds = partitions.clone().min().zip(partitions.max());
    out.some().array(bounds.into_iter(), |out, (lowest, highest)| {
        out.boolean(false).some().bytes(lowest.bound()).some().bytes(highest.bound())
    });
}

impl ManifestFile {
    /// Checks and decodes the manifest list with this name.
    ///
    /// # Errors
    /// If it is damaged.
    pub fn read_list(name: &str, bytes: &[u8]) -> Result<Vec<Self>> {
        names::check(name, bytes)?;
        Input::read_file(bytes, |input| {
            let name = names::at_end_of(input.text()?).to_owned();
            let bytes = input.long()?;
            let is_partitioned = input.long::<i64>()? == 1;
            let content = Content::read(input)?;
            let sequence = input.long()?;
            let _lowest_sequence: i64 = input.long()?;
            let snapshot_id = input.long()?;

            // The remaining fields follow from the entries of the manifest, and are skipped.
            for _ in 0..LIST_COUNT_FIELDS {
                input.long::<i64>()?;
            }
            input.some()?.array(|summary| {
                let _contains_null: i64 = summary.long()?;
                let _lower_bound = summary.some()?.bytes()?;
                let _upper_bound = summary.some()?.bytes()?;
                Ok(())
            })?;

            Ok(Self { name, bytes, is_partitioned, content, sequence, snapshot_id })
        })
    }
}
