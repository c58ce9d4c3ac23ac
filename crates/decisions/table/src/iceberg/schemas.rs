//! The Avro schemas of manifests and of manifest lists.

use serde_json::{Value, json};

fn field(id: i32, name: &str, avro_type: Value) -> Value {
    json!({"name": name, "type": avro_type, "field-id": id})
}

fn optional(id: i32, name: &str, avro_type: Value) -> Value {
    json!({"name": name, "type": ["null", avro_type], "default": null, "field-id": id})
}

fn record(name: &str, fields: Vec<Value>) -> Value {
    json!({"type": "record", "name": name, "fields": fields})
}

/// A map by the ID of a column.
fn by_column(id: i32, name: &str, key_id: i32, avro_type: &str) -> Value {
    let parts =
        vec![field(key_id, "key", json!("int")), field(key_id + 1, "value", json!(avro_type))];
    let entry = record(&format!("k{key_id}_v{}", key_id + 1), parts);
    optional(id, name, json!({"type": "array", "logicalType": "map", "items": entry}))
}

/// `partition_type` is the Avro type of the field of the spec, if it has one.
pub(super) fn entry_schema(spec: &Value, partition_type: &str) -> Value {
    let partition = spec.as_array().into_iter().flatten().map(|spec_field| {
        let is_date = partition_type == "int"
            && spec_field.get("transform").is_some_and(|name| name != "hour");
        let avro_type = if is_date {
            json!({"type": "int", "logicalType": "date"})
        } else {
            json!(partition_type)
        };
        optional(
            super::metadata::PARTITION_FIELD_ID,
            spec_field.get("name").and_then(Value::as_str).unwrap_or_default(),
            avro_type,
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

pub(super) fn list_schema() -> Value {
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
            .map(|(id, name, avro_type)| field(id, name, json!(avro_type)))
            .chain([partitions])
            .collect(),
    )
}
