//! Iceberg's metadata file. Spec 0 has no partitions, and spec 1 the days or hours.

use std::collections::BTreeMap;

use chronik_config_keys::TablePartitioning;
use chronik_metadata::record::TablePointer;
use chronik_types::{NewerFormat, Uuid};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::columns::{Column, Columns, Kind, id};
use crate::{Error, Result, mutations, names};

pub(super) const PARTITION_FIELD_ID: i32 = 1000;
/// The version of the properties and of the layout of the other files.
const FORMAT: (&str, u32) = ("chronik.format", 1);
const COLUMNS: &str = "chronik.columns";
/// DuckDB ignores a snapshot that is later than the start of its query, by the clock of its own machine.
const DATED_BACK_MS: i64 = 5_000;
/// The number of snapshots, and the time for which one stays after its successor.
const HISTORY_MAX: (usize, i64) = (100, 86_400_000);

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
struct Snapshot {
    snapshot_id: i64,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    parent_snapshot_id: Option<i64>,
    sequence_number: u64,
    timestamp_ms: i64,
    manifest_list: String,
    summary: BTreeMap<String, String>,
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
    snapshot_log: Vec<Value>,
    metadata_log: Vec<Earlier>,
}

fn struct_fields<'c>(columns: impl Iterator<Item = &'c Column>) -> Vec<Value> {
    columns.map(|column| json!({"id": column.id, "name": column.name, "required": false, "type": type_of(&column.kind)})).collect()
}

fn type_of(kind: &Kind) -> Value {
    match kind {
        Kind::Struct(fields) => {
            json!({"type": "struct", "fields": struct_fields(fields.columns())})
        }
        Kind::List(item) => {
            json!({"type": "list", "element-id": item.id, "element": type_of(&item.kind), "element-required": false})
        }
        Kind::Map(parts) => {
            let [key, value] = &**parts;
            let (key_type, value_type) = (type_of(&key.kind), type_of(&value.kind));
            json!({"type": "map", "key-id": key.id, "key": key_type, "value-id": value.id, "value": value_type, "value-required": false})
        }
        primitive => primitive.text().into(),
    }
}

fn schema_id(schema: &Value) -> Option<u64> {
    schema.get("schema-id")?.as_u64()
}

impl Metadata {
    /// A table before its first snapshot. `root` is the URI of the store, without a slash at its end.
    pub(super) fn new(pointer: &TablePointer, root: &str, partitioning: TablePartitioning) -> Self {
        let (table_id, is_partitioned) =
            (Uuid::from(pointer.table_id), partitioning != TablePartitioning::None);
        let (unit, name) = (partitioning.name(), format!("_kafka_{}", partitioning.name()));
        let by_time = json!([{"name": name, "transform": unit, "source-id": id::TIMESTAMP, "field-id": PARTITION_FIELD_ID}]);
        let specs = [json!({"spec-id": 0, "fields": []}), json!({"spec-id": 1, "fields": by_time})];
        // Readers only read, and must not remove files.
        let properties = [(FORMAT.0, FORMAT.1.to_string()), ("gc.enabled", "false".to_owned())];
        Self {
            format_version: 2,
            table_uuid: chronik_schema::framing::Guid(table_id.0).to_string(),
            location: format!("{root}/{}", names::folder(pointer)),
            last_sequence_number: 0,
            last_updated_ms: 0,
            last_column_id: 0,
            schemas: Vec::new(),
            current_schema_id: 0,
            partition_specs: specs.into_iter().take(1 + usize::from(is_partitioned)).collect(),
            default_spec_id: is_partitioned.into(),
            last_partition_id: PARTITION_FIELD_ID - i32::from(!is_partitioned),
            sort_orders: json!([{"order-id": 0, "fields": []}]),
            default_sort_order_id: 0,
            properties: properties.map(|(key, value)| (key.to_owned(), value)).into(),
            current_snapshot_id: -1,
            refs: json!({}),
            snapshots: Vec::new(),
            snapshot_log: Vec::new(),
            metadata_log: Vec::new(),
        }
    }

    /// Checks and decodes the metadata file with this name.
    ///
    /// # Errors
    /// If it is damaged, or from a later version.
    pub fn read(name: &str, bytes: &[u8]) -> Result<Self> {
        names::check(name, bytes)?;
        let metadata: Self = serde_json::from_slice(bytes)?;
        let format = metadata
            .properties
            .get(FORMAT.0)
            .and_then(|text| text.parse().ok())
            .ok_or(Error::Malformed)?;
        NewerFormat::check("the table", format, FORMAT.1)?;
        Ok(metadata)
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
        format!("{}/{}", self.location, name.splitn(4, '/').last().unwrap_or_default())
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
        (self.current_schema_id, self.last_column_id) =
            (columns.counters.version, columns.counters.last_id);
        let is_new = self.schemas.last().and_then(schema_id) != Some(self.current_schema_id.into());
        if is_new {
            self.schemas.push(json!({"type": "struct", "schema-id": self.current_schema_id, "fields": struct_fields(columns.top().iter())}));
        }
        Ok(is_new)
    }

    /// Begins the successor of the file with this name, which is empty for none.
    pub(super) fn advance(&mut self, name: &str, now_ms: i64) {
        if !name.is_empty() {
            self.metadata_log.push(Earlier {
                timestamp_ms: self.last_updated_ms,
                metadata_file: self.uri(name),
            });
        }
        self.last_updated_ms =
            now_ms - if mutations::date_snapshots_now() { 0 } else { DATED_BACK_MS };
        // After a clock was ahead. Spark and Trino refuse a history that is not sorted.
        date_before(
            self.last_updated_ms,
            self.snapshots.iter_mut().map(|one| &mut one.timestamp_ms),
        );
        date_before(
            self.last_updated_ms,
            self.metadata_log.iter_mut().map(|one| &mut one.timestamp_ms),
        );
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
        summary: BTreeMap<String, String>,
    ) {
        let (timestamp_ms, schema_id) = (self.last_updated_ms, self.current_schema_id);
        let parent_snapshot_id = self.snapshots.last().map(|parent| parent.snapshot_id);
        let manifest_list = self.uri(list);
        self.snapshots.push(Snapshot {
            snapshot_id,
            parent_snapshot_id,
            sequence_number,
            timestamp_ms,
            manifest_list,
            summary,
            schema_id,
        });
        (self.current_snapshot_id, self.last_sequence_number) = (snapshot_id, sequence_number);
        self.refs = json!({"main": {"snapshot-id": snapshot_id, "type": "branch"}});
    }

    /// The number of snapshots that are too old.
    pub(crate) fn expired(&self, now_ms: i64) -> usize {
        let replaced = self
            .snapshots
            .iter()
            .skip(1)
            .take_while(|next| now_ms - next.timestamp_ms > HISTORY_MAX.1);
        replaced.count().max(self.snapshots.len().saturating_sub(HISTORY_MAX.0))
    }

    /// Removes these snapshots, with the schemas and metadata files that only they need.
    pub(super) fn expire(&mut self, now_ms: i64) {
        self.snapshots.drain(..self.expired(now_ms));
        let (first_ms, first_schema) =
            self.snapshots.first().map_or((0, 0), |first| (first.timestamp_ms, first.schema_id));
        self.schemas.retain(|schema| schema_id(schema) >= Some(first_schema.into()));
        self.metadata_log.retain(|earlier| earlier.timestamp_ms >= first_ms);
        self.metadata_log.drain(..self.metadata_log.len().saturating_sub(HISTORY_MAX.0));
        let entry = |snapshot: &Snapshot| json!({"timestamp-ms": snapshot.timestamp_ms, "snapshot-id": snapshot.snapshot_id});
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
