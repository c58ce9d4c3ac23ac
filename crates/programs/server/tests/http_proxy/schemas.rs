//! The formats with a schema.

use serde_json::{Value, json};

use super::{Http, start};

const ORDER: &str = r#"{"type": "record", "name": "Order", "fields": [
    {"name": "note", "type": ["null", "string"], "default": null},
    {"name": "day", "type": {"type": "int", "logicalType": "date"}}]}"#;
const READ: &str = "GET /topics/t/partitions/0/records?offset=0";

fn in_format(http: &Http, format: &str) -> Http {
    let media_type = format!("application/vnd.kafka.{format}.v2+json");
    http.with(&format!("Content-Type: {media_type}")).with(&format!("Accept: {media_type}"))
}

fn with_schema(schema: &str, values: &[Value]) -> String {
    let records: Vec<_> = values.iter().map(|value| json!({"value": value})).collect();
    json!({"value_schema": schema, "records": records}).to_string()
}

#[test]
fn avro_has_its_json_encoding_and_the_bytes_of_serializers() {
    let (shell, http) = start("avro", &[]);
    let avro = in_format(&http, "avro");
    let order = json!({"note": {"string": "a"}, "day": 1});

    let first = json!({"key_schema": r#""string""#, "value_schema": ORDER, "records": [{"key": "k", "value": order}]});
    let written = avro.expect("POST /topics/t", &first.to_string(), 200);
    assert_eq!((&written["key_schema_id"], &written["value_schema_id"]), (&json!(1), &json!(2)));
    avro.expect(
        "POST /topics/t",
        r#"{"value_schema_id": 2, "records": [{"value": {"day": 2}}, {}]}"#,
        200,
    );
    shell.run("chronik produce t text");

    // The bytes 0 0 0 0 2, then the branch 1, the string "a" and the number 1.
    assert_eq!(in_format(&http, "binary").expect(READ, "", 200)[0]["value"], "AAAAAAICAmEC");
    let records = avro.expect(READ, "", 200);
    let values: Vec<_> =
        records.as_array().unwrap().iter().map(|record| &record["value"]).collect();
    assert_eq!(values, [&order, &json!({"note": null, "day": 2}), &Value::Null]);
    assert_eq!(records[0]["key"], "k");
    avro.refused("GET /topics/t/partitions/0/records?offset=3", "", 40801, "no schema ID");
    in_format(&http, "protobuf").refused(READ, "", 40801, "type AVRO");

    let mut stream = http.send("GET /topics/t/events?from=start&format=avro", "");
    let events = [(); 5].map(|()| stream.event().unwrap());
    assert_eq!(events[1].data["value"], order);
    assert_eq!(events[4].name, "binary");
}

#[test]
fn protobuf_and_json_schema_return_what_was_written() {
    let messages = "syntax = 'proto3'; message Paid { int64 order_id = 1; bytes tag = 2; } message Refunded { int64 order_id = 1; }";
    let mask = "syntax = 'proto3'; import 'google/protobuf/field_mask.proto'; message M { google.protobuf.FieldMask m = 1; }";
    for (format, schema, values, invalid) in [
        (
            "protobuf",
            mask,
            [json!({"m": "orderId,a.b"}), json!({"m": {"paths": ["Odd"]}})],
            json!({"m": 1}),
        ),
        (
            "protobuf",
            messages,
            [json!({"orderId": "7", "tag": "AQI="}), json!({"@type": "Refunded", "orderId": "7"})],
            json!({"id": 1}),
        ),
        (
            "jsonschema",
            r#"{"type": "object", "required": ["id"]}"#,
            [json!({"id": 1}), json!({"id": "a"})],
            json!({}),
        ),
    ] {
        let (_shell, http) = start(format, &[]);
        let http = in_format(&http, format);
        http.refused("POST /topics/t", &with_schema(schema, &[invalid]), 400, "records[0]");
        http.expect("POST /topics/t", &with_schema(schema, &values), 200);

        let records = http.expect(READ, "", 200);
        assert_eq!([&records[0]["value"], &records[1]["value"]], values.each_ref());
    }
}

#[test]
fn a_refused_request_stores_neither_records_nor_its_schema() {
    let (shell, http) = start("schema-errors", &[]);
    let avro = in_format(&http, "avro");
    let refused = |body: &str, code, text| avro.refused("POST /topics/t", body, code, text);

    refused(&with_schema(r#""int""#, &[json!(1), json!("a")]), 400, "records[1]");
    refused(r#"{"value_schema": {"type": "int"}, "records": [{"value": 1}]}"#, 400, "as a string");
    refused(&with_schema("{", &[json!(1)]), 42205, "Invalid schema");
    refused(r#"{"records": [{"value": 1}]}"#, 42202, "value_schema_id");
    refused(r#"{"records": [{"key": 1}]}"#, 42201, "key_schema_id");
    refused(r#"{"value_schema_id": 1, "records": [{"value": 1}]}"#, 42207, "schema 1");
    http.refused("POST /topics/t", &with_schema(r#""int""#, &[json!(1)]), 422, "Content-Type");

    let padded = json!({"type": "record", "name": "R", "fields": [{"name": "a", "type": "string", "default": "x".repeat(100_000)}]});
    refused(&with_schema(&padded.to_string(), &vec![json!({}); 1000]), 413, "8 MiB");

    // It would be incompatible with each earlier schema.
    avro.expect("POST /topics/t", &with_schema(r#""string""#, &[json!("a")]), 200);
    refused(&with_schema(r#""int""#, &[json!(1)]), 42207, "t-value");
    let by_id = r#"{"value_schema_id": 1, "records": [{"value": "a"}]}"#;
    in_format(&http, "jsonschema").refused("POST /topics/t", by_id, 42207, "type AVRO");
    assert_eq!(shell.run("chronik consume t --all").lines().count(), 1);
}

#[test]
fn version_3_takes_a_text_an_id_a_version_or_the_latest_schema() {
    let (_shell, http) = start("v3-schemas", &[]);
    let cluster = &http.expect("GET /v3/clusters", "", 200)["data"][0]["cluster_id"];
    let route = format!("POST /v3/clusters/{}/topics/t/records", cluster.as_str().unwrap());
    let body =
        |value: Value| json!({"key": {"type": "STRING", "data": "k"}, "value": value}).to_string();
    let stored = |value| http.expect(&route, &body(value), 200)["value"].clone();

    http.refused(&route, &body(json!({"data": 1})), 42207, "t-value");
    assert_eq!(stored(json!({"type": "AVRO", "schema": r#""int""#, "data": 1}))["schema_id"], 1);
    assert_eq!(stored(json!({"type": "AVRO", "schema": r#""long""#, "data": 2}))["schema_id"], 2);
    assert_eq!(
        stored(json!({"data": 3})),
        json!({"type": "AVRO", "subject": "t-value", "schema_id": 2, "schema_version": 2, "size": 6})
    );
    assert_eq!(stored(json!({"schema_version": 1, "data": 4}))["schema_id"], 1);
    assert_eq!(stored(json!({"schema_id": 1, "data": 5}))["schema_id"], 1);
    http.refused(
        &route,
        &body(json!({"schema_id": 1, "schema_version": 1, "data": 5})),
        422,
        "only one",
    );
    http.refused(
        &route,
        &body(json!({"type": "JSON", "schema_id": 1, "data": 5})),
        422,
        "no schema",
    );

    let last = &in_format(&http, "avro").expect(READ, "", 200)[4];
    assert_eq!((&last["key"], &last["value"]), (&json!("k"), &json!(5)));
}

#[test]
fn a_refused_write_registers_no_schema() {
    let (shell, http) = start("no-schema-left", &[]);
    let avro = in_format(&http, "avro");
    shell.run("chronik topic create t -c max.message.bytes=200");
    let write = |value_schema: &str, record: Value| {
        json!({"key_schema": r#""long""#, "value_schema": value_schema, "records": [record]})
            .to_string()
    };

    let large = write(r#""string""#, json!({"key": 1, "value": "x".repeat(118)}));
    avro.refused("POST /topics/t", &large, 413, "max.message.bytes");
    let misplaced = write(r#""string""#, json!({"key": 1, "value": "x", "partition": 7}));
    avro.refused("POST /topics/t", &misplaced, 40402, "partition 7");

    let cluster = &http.expect("GET /v3/clusters", "", 200)["data"][0]["cluster_id"];
    let in_v3 = format!("POST /v3/clusters/{}/topics/t/records", cluster.as_str().unwrap());
    let value = json!({"type": "AVRO", "schema": r#""bytes""#, "data": "x".repeat(200)});
    http.refused(&in_v3, &json!({"value": value}).to_string(), 413, "max.message.bytes");

    let written = avro.expect("POST /topics/t", &with_schema(r#""int""#, &[json!(1)]), 200);
    assert_eq!(written["value_schema_id"], 1);
    let incompatible = write(r#""string""#, json!({"key": 1, "value": "x"}));
    avro.refused("POST /topics/t", &incompatible, 42207, "t-value");
    let other_key = r#"{"key_schema": "\"boolean\"", "records": [{"key": true}]}"#;
    assert_eq!(avro.expect("POST /topics/t", other_key, 200)["key_schema_id"], 2);
}
