//! Iceberg's metadata file. Spec 0 has no partitions, and spec 1 those of `table.partition.by`.

use std::collections::BTreeMap;
use std::io::{Read as _, Write as _};

use bytes::Bytes;
use chronik_config_keys::{PartitionTransform, TablePartitioning};
use chronik_metadata::record::TablePointer;
use chronik_types::{NewerFormat, Uuid};
use flate2::Compression;
use flate2::read::GzDecoder;
use flate2::write::GzEncoder;
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;
use serde_json::{Value, json};

use crate::columns::{Column, Columns, Kind, id};
use crate::names::{FileName, FileType, Namer};
use crate::{DataFile, Error, Removals, Result, TableFormat, mutations, names};

pub(super) const PARTITION_FIELD_ID: i32 = 1000;
/// The version of the properties and of the layout of the other files.
const FORMAT: &str = "chronik.format";
/// The generation of the first commit in that format.
const FORMAT_SINCE: &str = "chronik.format.since";
const REMOVALS: &str = "chronik.removals";
const COLUMNS: &str = "chronik.columns";
/// DuckDB ignores a snapshot that is later than the start of its query, by the clock of its own machine.
const DATED_BACK_MS: i64 = 5_000;
/// Each commit writes the list of all snapshots. This is a day of the commits that queries can cause, with their merges.
pub const SNAPSHOTS_MAX: usize = 20_000;
const EARLIER_FILES_MAX: usize = 100;
/// A larger file is compressed.
const PLAIN_BYTES_MAX: usize = 256 << 10;

/// The summary of a snapshot. As a map, it would take five times the memory.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(transparent)]
struct Summary(Box<RawValue>);

impl PartialEq for Summary {
    fn eq(&self, other: &Self) -> bool {
        self.0.get() == other.0.get()
    }
}

impl Eq for Summary {}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
struct LoggedSnapshot {
    timestamp_ms: i64,
    snapshot_id: i64,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
struct Snapshot {
    snapshot_id: i64,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    parent_snapshot_id: Option<i64>,
    sequence_number: u64,
    timestamp_ms: i64,
    manifest_list: String,
    summary: Summary,
    schema_id: u32,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
struct Earlier {
    timestamp_ms: i64,
    metadata_file: String,
}

/// The content of a metadata file.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub struct Metadata {
    format_version: u8,
    table_uuid: String,
    location: String,
    last_sequence_number: u64,
    last_updated_ms: i64,
    last_column_id: i32,
    schemas: Vec<Value>,
    current_schema_id: u32,
    partition_specs: Vec<Value>,
    default_spec_id: u8,
    last_partition_id: i32,
    sort_orders: Value,
    default_sort_order_id: u8,
    properties: BTreeMap<String, String>,
    current_snapshot_id: i64,
    refs: Value,
    snapshots: Vec<Snapshot>,
    snapshot_log: Vec<LoggedSnapshot>,
    metadata_log: Vec<Earlier>,
}

fn struct_fields<'c>(columns: impl Iterator<Item = &'c Column>) -> Vec<Value> {
    let field = |column: &Column| {
        json!({
            "id": column.id,
            "name": column.name,
            "required": false,
            "type": type_of(&column.kind),
        })
    };
    columns.map(field).collect()
}

fn type_of(kind: &Kind) -> Value {
    match kind {
        Kind::Struct(fields) => {
            json!({"type": "struct", "fields": struct_fields(fields.columns())})
        }
        Kind::List(item) => {
            json!({
                "type": "list",
                "element-id": item.id,
                "element": type_of(&item.kind),
                "element-required": false,
            })
        }
        Kind::Map(parts) => {
            let [key, value] = &**parts;
            let key_type = type_of(&key.kind);
            let value_type = type_of(&value.kind);
            json!({
                "type": "map",
                "key-id": key.id,
                "key": key_type,
                "value-id": value.id,
                "value": value_type,
                "value-required": false,
            })
        }
        primitive => primitive.text().into(),
    }
}

fn schema_id(schema: &Value) -> Option<u64> {
    schema.get("schema-id")?.as_u64()
}

impl Metadata {
    /// A table before its first snapshot. `root` is the URI of the store, without a slash at its end.
    pub(super) fn new(pointer: &TablePointer, root: &str) -> Self {
        let table_id = Uuid::from(pointer.table_id);
        // Readers only read, and must not remove files.
        let properties = [(FORMAT, "1".to_owned()), ("gc.enabled", "false".to_owned())];
        let mut metadata = Self {
            format_version: 2,
            table_uuid: chronik_schema::framing::Guid(table_id.0).to_string(),
            location: format!("{root}/{}", names::folder(pointer)),
            last_sequence_number: 0,
            last_updated_ms: 0,
            last_column_id: 0,
            schemas: Vec::new(),
            current_schema_id: 0,
            partition_specs: vec![json!({"spec-id": 0, "fields": []})],
            default_spec_id: 0,
            last_partition_id: PARTITION_FIELD_ID - 1,
            sort_orders: json!([{"order-id": 0, "fields": []}]),
            default_sort_order_id: 0,
            properties: properties.map(|(key, value)| (key.to_owned(), value)).into(),
            current_snapshot_id: -1,
            refs: json!({}),
            snapshots: Vec::new(),
            snapshot_log: Vec::new(),
            metadata_log: Vec::new(),
        };

        if let Some(TablePartitioning::Timestamp(transform)) =
            TablePartitioning::parse(&pointer.partition_by)
        {
            metadata.add_spec(
                &format!("_kafka_{}", transform.name()),
                transform.name(),
                id::TIMESTAMP,
            );
        }
        metadata
    }

    fn add_spec(&mut self, name: &str, transform: &str, source_id: i32) {
        let field = json!({
            "name": name,
            "transform": transform,
            "source-id": source_id,
            "field-id": PARTITION_FIELD_ID,
        });
        self.partition_specs.push(json!({"spec-id": 1, "fields": [field]}));
        self.default_spec_id = 1;
        self.last_partition_id = PARTITION_FIELD_ID;
    }

    /// Checks and decodes the metadata file with this name. Also returns its JSON.
    ///
    /// # Errors
    /// If it is damaged, or from a later version.
    pub fn read(name: &str, bytes: Bytes) -> Result<(Self, Bytes)> {
        names::check(name, &bytes)?;
        let mut json = bytes;
        if FileName::parse(name).is_some_and(|name| name.file_type == FileType::CompressedMetadata)
        {
            let mut plain = Vec::new();
            GzDecoder::new(&*json).read_to_end(&mut plain).map_err(serde_json::Error::io)?;
            json = plain.into();
        }

        let metadata: Self = serde_json::from_slice(&json)?;
        let format = metadata.properties.get(FORMAT).and_then(|text| text.parse().ok());
        NewerFormat::check("the table", format.ok_or(Error::Malformed)?, TableFormat::V2 as u32)?;
        Ok((metadata, json))
    }

    /// The name and the content of its file.
    pub(super) fn write(&self, namer: &mut Namer) -> Result<(String, Bytes)> {
        let mut bytes = serde_json::to_vec(self)?;
        let mut file_type = FileType::Metadata;
        if bytes.len() > PLAIN_BYTES_MAX {
            let mut encoder = GzEncoder::new(Vec::new(), Compression::new(3));
            let compressed = encoder.write_all(&bytes).and_then(|()| encoder.finish());
            bytes = compressed.map_err(serde_json::Error::io)?;
            file_type = FileType::CompressedMetadata;
        }
        Ok((namer.next(file_type, chronik_types::crc32c(&bytes), 0), bytes.into()))
    }

    /// The generation of the first commit in format 2; `None` in format 1.
    fn format_since(&self) -> Option<u64> {
        self.properties.get(FORMAT_SINCE)?.parse().ok()
    }

    /// Whether the table has format 2, but this file is older.
    pub(crate) fn predates_format(&self, file: &DataFile) -> bool {
        self.format_since().is_some_and(|generation| file.sequence < generation)
    }

    pub(crate) fn removals(&self) -> Result<Removals> {
        let stored = self.properties.get(REMOVALS).map(|text| serde_json::from_str(text));
        Ok(stored.transpose()?.unwrap_or_default())
    }

    pub(super) fn set_removals(&mut self, removals: &Removals) -> Result<()> {
        if *removals == Removals::default() {
            self.properties.remove(REMOVALS);
        } else {
            self.properties.insert(REMOVALS.to_owned(), serde_json::to_string(removals)?);
        }
        Ok(())
    }

    /// The generations that have added the snapshots, the oldest first.
    pub(crate) fn generations(&self) -> impl Iterator<Item = u64> {
        self.snapshots.iter().map(|snapshot| snapshot.sequence_number)
    }

    /// The columns of the table.
    ///
    /// # Errors
    /// If it has none.
    pub fn columns(&self) -> Result<Columns> {
        Ok(serde_json::from_str(self.properties.get(COLUMNS).ok_or(Error::Malformed)?)?)
    }

    /// The URI of a file of the table. It keeps its store, because delete files name their data files by it.
    #[must_use]
    pub fn uri(&self, name: &str) -> String {
        // The location already ends with `tables/TOPIC/TABLE_ID`.
        let within_table = name.splitn(4, '/').last().unwrap_or_default();
        format!("{}/{within_table}", self.location)
    }

    /// The names of the manifest lists of all snapshots; the last is that of the current one.
    pub fn manifest_lists(&self) -> impl DoubleEndedIterator<Item = &str> {
        self.snapshots.iter().map(|snapshot| names::at_end_of(&snapshot.manifest_list))
    }

    /// The names of the earlier metadata files that it lists.
    pub fn earlier_files(&self) -> impl Iterator<Item = &str> {
        self.metadata_log.iter().map(|earlier| names::at_end_of(&earlier.metadata_file))
    }

    pub(super) fn spec(&self, is_partitioned: bool) -> Value {
        self.partition_specs
            .get(usize::from(is_partitioned))
            .and_then(|spec| spec.get("fields"))
            .cloned()
            .unwrap_or_default()
    }

    pub(super) fn current_schema(&self) -> (u32, String) {
        (self.current_schema_id, self.schemas.last().map(Value::to_string).unwrap_or_default())
    }

    /// Returns whether the schema has changed.
    pub(super) fn set_columns(&mut self, columns: &Columns) -> Result<bool> {
        self.properties.insert(COLUMNS.to_owned(), serde_json::to_string(columns)?);
        self.current_schema_id = columns.counters.version;
        self.last_column_id = columns.counters.last_id;

        if self.default_spec_id == 0
            && let Some(column) = columns.partition_source()
            && let Some(transform) = &column.partition
        {
            // Only an identity may share the name of its column.
            let is_identity = transform == PartitionTransform::Identity.name();
            let name =
                if is_identity { column.name.clone() } else { format!("_kafka_{transform}") };
            self.add_spec(&name, transform, column.id);
        }

        let is_new = self.schemas.last().and_then(schema_id) != Some(self.current_schema_id.into());
        if is_new {
            self.schemas.push(json!({
                "type": "struct",
                "schema-id": self.current_schema_id,
                "fields": struct_fields(columns.top().iter()),
            }));
        }
        Ok(is_new)
    }

    /// Begins the next metadata file.
    pub(super) fn advance(&mut self, namer: &Namer, now_ms: i64) {
        if self.format_since().is_none() {
            self.properties.insert(FORMAT.to_owned(), (TableFormat::V2 as u32).to_string());
            self.properties.insert(FORMAT_SINCE.to_owned(), namer.generation().to_string());
        }

        let name = &namer.pointer.metadata_file;
        if !name.is_empty() {
            self.metadata_log.push(Earlier {
                timestamp_ms: self.last_updated_ms,
                metadata_file: self.uri(name),
            });
        }

        let dated_back_ms = if mutations::date_snapshots_now() { 0 } else { DATED_BACK_MS };
        self.last_updated_ms = now_ms - dated_back_ms;

        // Earlier commits have later times if a clock was ahead. Spark and Trino refuse a history that is not sorted.
        let snapshot_times = self.snapshots.iter_mut().map(|snapshot| &mut snapshot.timestamp_ms);
        date_before(self.last_updated_ms, snapshot_times);
        let file_times = self.metadata_log.iter_mut().map(|earlier| &mut earlier.timestamp_ms);
        date_before(self.last_updated_ms, file_times);
    }

    /// Whether DuckDB ignores the current snapshot, because a clock was ahead.
    pub(crate) fn is_ahead_of(&self, now_ms: i64) -> bool {
        self.last_updated_ms > now_ms
    }

    pub(super) fn add_snapshot(
        &mut self,
        snapshot_id: i64,
        sequence_number: u64,
        list: &str,
        summary: Box<RawValue>,
    ) {
        let parent_snapshot_id = self.snapshots.last().map(|parent| parent.snapshot_id);
        let manifest_list = self.uri(list);
        self.snapshots.push(Snapshot {
            snapshot_id,
            parent_snapshot_id,
            sequence_number,
            timestamp_ms: self.last_updated_ms,
            manifest_list,
            summary: Summary(summary),
            schema_id: self.current_schema_id,
        });
        self.current_snapshot_id = snapshot_id;
        self.last_sequence_number = sequence_number;
        self.refs = json!({"main": {"snapshot-id": snapshot_id, "type": "branch"}});
    }

    /// The number of snapshots that are too old, or beyond the limit.
    pub(crate) fn expired(&self, now_ms: i64, history_ms: i64) -> usize {
        // A snapshot ages from the commit of its successor, so the current one never expires.
        let replaced = self
            .snapshots
            .iter()
            .skip(1)
            .take_while(|next| now_ms - next.timestamp_ms - DATED_BACK_MS > history_ms);
        replaced.count().max(self.snapshots.len().saturating_sub(SNAPSHOTS_MAX))
    }

    /// The length of the history, if [`SNAPSHOTS_MAX`] shortens it.
    pub(crate) fn limited_history_ms(&self) -> Option<i64> {
        if self.snapshots.len() < SNAPSHOTS_MAX {
            return None;
        }
        let oldest = self.snapshots.first()?;
        Some(self.last_updated_ms - oldest.timestamp_ms)
    }

    /// Removes the expired snapshots, with the schemas and metadata files that only they need.
    /// Running queries keep their files, which the collector deletes only after the delete delay.
    pub(super) fn expire(&mut self, now_ms: i64, history_ms: i64) {
        self.snapshots.drain(..self.expired(now_ms, history_ms));

        // Schema IDs only grow, so no snapshot has a lower one than the first.
        let (first_ms, first_schema) =
            self.snapshots.first().map_or((0, 0), |first| (first.timestamp_ms, first.schema_id));
        self.schemas.retain(|schema| schema_id(schema) >= Some(first_schema.into()));
        self.metadata_log.retain(|earlier| earlier.timestamp_ms >= first_ms);
        self.metadata_log.drain(..self.metadata_log.len().saturating_sub(EARLIER_FILES_MAX));

        let entry = |snapshot: &Snapshot| LoggedSnapshot {
            timestamp_ms: snapshot.timestamp_ms,
            snapshot_id: snapshot.snapshot_id,
        };
        self.snapshot_log = self.snapshots.iter().map(entry).collect();
    }
}

/// Lowers times until each is before the next, and the last before `next_ms`.
fn date_before<'t>(mut next_ms: i64, times: impl DoubleEndedIterator<Item = &'t mut i64>) {
    for time in times.rev() {
        next_ms = (next_ms - 1).min(*time);
        *time = next_ms;
    }
}
