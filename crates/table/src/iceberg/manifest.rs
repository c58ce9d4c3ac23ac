//! Manifests and manifest lists of Iceberg's format 2. Each entry has its snapshot and sequence number.

use serde_json::{Value, json};

use super::Metadata;
use super::avro::{Input, Output};
use crate::names::{self, FileName, FileType, Namer};
use crate::parquet_file::FILE_PATH_ID;
use crate::{Error, Result};

/// What a file has.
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
    /// What it has.
    pub content: Content,
    /// Its name in the store.
    pub name: String,
    /// Its day or hour since 1970.
    pub partition: Option<i32>,
    /// Its rows or positions.
    pub rows: u64,
    /// Its size.
    pub bytes: u64,
    pub(crate) stats: Vec<ColumnStats>,
    pub(crate) snapshot_id: i64,
    pub(crate) sequence: u64,
}

impl DataFile {
    pub(crate) fn highest(&self, id: i32) -> Option<&[u8]> {
        Some(&self.stats.iter().find(|stats| stats.id == id)?.bounds.as_ref()?.1)
    }

    /// The name of the data file whose rows a delete file deletes.
    #[must_use]
    pub fn target(&self) -> Option<&str> {
        str::from_utf8(self.highest(FILE_PATH_ID)?).ok().map(names::at_end_of)
    }

    /// See [`FileName::tag`].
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
}

fn field(id: i32, name: &str, of: Value) -> Value {
    json!({"name": name, "type": of, "field-id": id})
}

fn optional(id: i32, name: &str, of: Value) -> Value {
    json!({"name": name, "type": ["null", of], "default": null, "field-id": id})
}

fn record(name: &str, fields: Vec<Value>) -> Value {
    json!({"type": "record", "name": name, "fields": fields})
}

/// A map by the ID of a column.
fn by_column(id: i32, name: &str, key_id: i32, of: &str) -> Value {
    let parts = vec![field(key_id, "key", json!("int")), field(key_id + 1, "value", json!(of))];
    optional(
        id,
        name,
        json!({"type": "array", "logicalType": "map", "items": record(&format!("k{key_id}_v{}", key_id + 1), parts)}),
    )
}

fn entry_schema(spec: &Value) -> Value {
    let partition = spec.as_array().into_iter().flatten().map(|one| {
        let is_day = one.get("transform").is_some_and(|name| name == "day");
        let of = if is_day { json!({"type": "int", "logicalType": "date"}) } else { json!("int") };
        optional(
            super::metadata::PARTITION_FIELD_ID,
            one.get("name").and_then(Value::as_str).unwrap_or_default(),
            of,
        )
    });
    let file = vec![
        field(134, "content", json!("int")),
        field(100, "file_path", json!("string")),
        field(101, "file_format", json!("string")),
        field(102, "partition", record("r102", partition.collect())),
        field(103, "record_count", json!("long")),
        field(104, "file_size_in_bytes", json!("long")),
        by_column(109, "value_counts", 119, "long"),
        by_column(110, "null_value_counts", 121, "long"),
        by_column(125, "lower_bounds", 126, "bytes"),
        by_column(128, "upper_bounds", 129, "bytes"),
    ];
    let fields = vec![
        field(0, "status", json!("int")),
        optional(1, "snapshot_id", json!("long")),
        optional(3, "sequence_number", json!("long")),
        optional(4, "file_sequence_number", json!("long")),
        field(2, "data_file", record("r2", file)),
    ];
    record("manifest_entry", fields)
}

fn list_schema() -> Value {
    let required = [
        (500, "manifest_path", "string"),
        (501, "manifest_length", "long"),
        (502, "partition_spec_id", "int"),
        (517, "content", "int"),
        (515, "sequence_number", "long"),
        (516, "min_sequence_number", "long"),
        (503, "added_snapshot_id", "long"),
        (504, "added_files_count", "int"),
        (505, "existing_files_count", "int"),
        (506, "deleted_files_count", "int"),
        (512, "added_rows_count", "long"),
        (513, "existing_rows_count", "long"),
        (514, "deleted_rows_count", "long"),
    ];
    let summary = vec![
        field(509, "contains_null", json!("boolean")),
        optional(510, "lower_bound", json!("bytes")),
        optional(511, "upper_bound", json!("bytes")),
    ];
    let partitions = optional(
        507,
        "partitions",
        json!({"type": "array", "element-id": 508, "items": record("r508", summary)}),
    );
    record(
        "manifest_file",
        required
            .into_iter()
            .map(|(id, name, of)| field(id, name, json!(of)))
            .chain([partitions])
            .collect(),
    )
}

impl Manifest {
    /// Encodes a manifest of the snapshot with this ID. The entries have one content, and all or none a partition.
    pub(super) fn write(
        entries: Vec<DataFile>,
        metadata: &Metadata,
        snapshot_id: i64,
        namer: &mut Namer,
    ) -> (Self, Vec<u8>) {
        let content = entries.first().map_or(Content::Data, |file| file.content);
        let is_partitioned = entries.iter().any(|file| file.partition.is_some());
        let mut out = Output::default();
        for file in &entries {
            out.long(i64::from(file.snapshot_id == snapshot_id)).some().long(file.snapshot_id);
            out.some().long(file.sequence).some().long(file.sequence);
            out.long(file.content as i64).bytes(metadata.uri(&file.name)).bytes("PARQUET");
            file.partition.into_iter().for_each(|partition| _ = out.some().long(partition));
            out.long(file.rows).long(file.bytes);
            out.some().array(file.stats.iter(), |out, stats| out.long(stats.id).long(file.rows));
            out.some().array(file.stats.iter(), |out, stats| out.long(stats.id).long(stats.nulls));
            let bounds =
                file.stats.iter().filter_map(|stats| Some((stats.id, stats.bounds.as_ref()?)));
            out.some().array(bounds.clone(), |out, (id, bounds)| out.long(id).bytes(&bounds.0));
            out.some().array(bounds, |out, (id, bounds)| out.long(id).bytes(&bounds.1));
        }
        let (spec, (schema_id, schema)) =
            (metadata.spec(is_partitioned), metadata.current_schema());
        let header = [
            ("avro.schema", entry_schema(&spec).to_string()),
            ("schema", schema),
            ("schema-id", schema_id.to_string()),
            ("partition-spec", spec.to_string()),
            ("partition-spec-id", u8::from(is_partitioned).to_string()),
            ("format-version", "2".to_owned()),
            ("content", if content == Content::Data { "data" } else { "deletes" }.to_owned()),
        ];
        let bytes = out.into_file(entries.len(), &header);
        let name = namer.next(FileType::Avro, chronik_types::crc32c(&bytes), 0);
        let file = ManifestFile {
            name,
            bytes: bytes.len() as u64,
            is_partitioned,
            content,
            sequence: namer.generation(),
            snapshot_id,
        };
        (Self { file, entries }, bytes)
    }

    /// Checks and decodes a manifest.
    ///
    /// # Errors
    /// If it is damaged.
    pub fn read(file: ManifestFile, bytes: &[u8]) -> Result<Self> {
        names::check(&file.name, bytes)?;
        let entries = Input::read_file(bytes, |input| {
            input.long::<i64>()?;
            let (snapshot_id, sequence) = (input.some()?.long()?, input.some()?.long()?);
            input.some()?.long::<i64>()?;
            let (content, name) =
                (Content::read(input)?, names::at_end_of(input.text()?).to_owned());
            input.text()?;
            let partition = file.is_partitioned.then(|| input.some()?.long()).transpose()?;
            let (rows, bytes) = (input.long()?, input.long()?);
            let mut counts =
                || input.some()?.array(|pair| Ok((pair.long::<i32>()?, pair.long::<u64>()?)));
            let nulls = counts().and_then(|_| counts())?;
            let mut bounds =
                || input.some()?.array(|pair| Ok((pair.long::<i32>()?, pair.bytes()?.to_vec())));
            let mut bounds = bounds()?.into_iter().zip(bounds()?).peekable();
            let stats = nulls.into_iter().map(|(id, nulls)| {
                let bounds = bounds
                    .next_if(|(lowest, _)| lowest.0 == id)
                    .map(|(lowest, highest)| (lowest.1, highest.1));
                ColumnStats { id, nulls, bounds }
            });
            Ok(DataFile {
                content,
                name,
                partition,
                rows,
                bytes,
                stats: stats.collect(),
                snapshot_id,
                sequence,
            })
        })?;
        Ok(Self { file, entries })
    }
}

/// Encodes the list of a snapshot.
pub(super) fn write_list<'m>(
    manifests: impl ExactSizeIterator<Item = &'m Manifest>,
    metadata: &Metadata,
    snapshot_id: i64,
    sequence: u64,
) -> Vec<u8> {
    let (mut out, count) = (Output::default(), manifests.len());
    for Manifest { file, entries } in manifests {
        let lowest = entries.iter().map(|entry| entry.sequence).min().unwrap_or(file.sequence);
        out.bytes(metadata.uri(&file.name))
            .long(file.bytes)
            .long(i64::from(file.is_partitioned))
            .long(file.content as i64);
        out.long(file.sequence).long(lowest).long(file.snapshot_id);
        let (added, existing): (Vec<_>, Vec<_>) =
            entries.iter().partition(|entry| entry.snapshot_id == file.snapshot_id);
        let rows = |files: &[&DataFile]| files.iter().map(|entry| entry.rows).sum::<u64>();
        out.long(added.len())
            .long(existing.len())
            .long(0)
            .long(rows(&added))
            .long(rows(&existing))
            .long(0);
        let partitions = entries.iter().filter_map(|entry| entry.partition);
        out.some().array(
            partitions.clone().min().zip(partitions.max()).into_iter(),
            |out, (lowest, highest)| {
                out.long(0).some().bytes(lowest.to_le_bytes()).some().bytes(highest.to_le_bytes())
            },
        );
    }
    let header = [
        ("avro.schema", list_schema().to_string()),
        ("snapshot-id", snapshot_id.to_string()),
        ("sequence-number", sequence.to_string()),
        ("format-version", "2".to_owned()),
    ];
    out.into_file(count, &header)
}

impl ManifestFile {
    /// Checks and decodes the manifest list with this name.
    ///
    /// # Errors
    /// If it is damaged.
    pub fn read_list(name: &str, bytes: &[u8]) -> Result<Vec<Self>> {
        names::check(name, bytes)?;
        Input::read_file(bytes, |input| {
            let (name, bytes) = (names::at_end_of(input.text()?).to_owned(), input.long()?);
            let (is_partitioned, content, sequence) =
                (input.long::<i64>()? == 1, Content::read(input)?, input.long()?);
            let snapshot_id = input.long::<i64>().and_then(|_| input.long())?;
            (0..6).try_for_each(|_| input.long::<i64>().map(drop))?;
            input.some()?.array(|summary| {
                summary.long::<i64>()?;
                summary.some()?.bytes()?;
                summary.some()?.bytes()
            })?;
            Ok(Self { name, bytes, is_partitioned, content, sequence, snapshot_id })
        })
    }
}
