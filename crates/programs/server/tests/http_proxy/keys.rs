//! Keys and texts that are read and written again.

use serde_json::{Value, json};

use super::start;

const READ: &str = "GET /topics/t/partitions/0/records?offset=0";

#[test]
fn a_tombstone_with_the_members_of_a_read_has_the_stored_key() {
    let (_shell, http) = start("keys", &[]);
    let binary = http.with("Content-Type: application/vnd.kafka.binary.v2+json");
    let binary = binary.with("Accept: application/vnd.kafka.binary.v2+json");
    // ann, "ann", 42, {"a": 1}, null, "\u00e9", the empty key, and a byte that is no text.
    let keys = ["YW5u", "ImFubiI=", "NDI=", "eyJhIjogMX0=", "bnVsbA==", "Ilx1MDBlOSI=", "", "/w=="];
    let records = keys.map(|key| json!({"key": key, "value": "MQ=="}));
    binary.expect("POST /topics/t", &json!({"records": records}).to_string(), 200);

    let mut tombstones = http.expect(READ, "", 200);
    for record in tombstones.as_array_mut().unwrap() {
        record.as_object_mut().unwrap().retain(|name, _| name.starts_with("key"));
    }
    assert_eq!(tombstones[0], json!({"key": "ann", "key_encoding": "text"}));
    assert_eq!(tombstones[1], json!({"key": "ann"}));
    http.expect("POST /topics/t", &json!({"records": tombstones}).to_string(), 200);

    let stored = binary.expect(READ, "", 200);
    let stored = Vec::from_iter(stored.as_array().unwrap().iter().map(|one| one["key"].clone()));
    assert_eq!(stored, [keys, keys].concat().into_iter().map(Value::from).collect::<Vec<_>>());
}

#[test]
fn a_key_with_an_encoding_needs_no_schema() {
    let (shell, http) = start("text-keys", &[]);
    let avro = http.with("Content-Type: application/vnd.kafka.avro.v2+json");
    let record = json!({"key": "ann", "key_encoding": "text", "value": 1});
    let body = json!({"value_schema": r#""int""#, "records": [record]});
    avro.expect("POST /topics/t", &body.to_string(), 200);
    assert_eq!(shell.run("chronik consume t --all -f '%k=%s'"), "ann=\0\0\0\0\x01\x02");

    let with_number = r#"{"records": [{"key": 1, "key_encoding": "text"}]}"#;
    http.refused("POST /topics/t", with_number, 400, "Invalid key: expected a string");
}

#[test]
fn a_key_with_a_schema_has_its_bytes_if_a_client_could_change_it() {
    let (_shell, http) = start("schema-keys", &[]);
    let avro = http.with("Content-Type: application/vnd.kafka.avro.v2+json");
    let avro = avro.with("Accept: application/vnd.kafka.avro.v2+json");
    let long: i64 = 1_541_815_603_606_036_481;
    let body = json!({"key_schema": r#""long""#, "records": [{"key": 7}, {"key": long}]});
    avro.expect("POST /topics/t", &body.to_string(), 200);

    let read = avro.expect(READ, "", 200);
    assert!(read[0]["key_base64"].is_null());
    assert_eq!(avro.expect(&format!("{READ}&details=true"), "", 200)[0]["key_base64"], "AAAAAAEO");

    let tombstone = json!({"key": long + 19, "key_base64": read[1]["key_base64"]});
    avro.expect("POST /topics/t", &json!({"records": [tombstone]}).to_string(), 200);
    assert_eq!(avro.expect(READ, "", 200)[2]["key"], long);
}

#[test]
fn half_a_surrogate_pair_is_stored_and_read() {
    let (_shell, http) = start("surrogates", &[]);
    http.expect(
        "POST /topics/t",
        r#"{"records": [{"value": 1, "headers": [{"key": "\ud83d"}]}, {"value": {"a": "b\ud83d"}}]}"#,
        200,
    );
    let read = http.send(READ, "").text();
    assert!(read.contains(r#""value":{"a":"b\ud83d"}"#), "{read}");
}

#[test]
fn the_habits_of_confluents_clients_are_accepted() {
    let (_shell, http) = start("habits", &[]);
    http.expect("POST /topics/t/", r#"{"records": [{"value": 1}]}"#, 200);
    assert_eq!(http.expect("GET /topics/", "", 200), json!(["t"]));

    let settings = r#"{"name": "a", "format": "json", "auto.offset.reset": "earliest"}"#;
    http.expect("POST /consumers/g/", settings, 200);
    let assignment = r#"{"partitions": [{"topic": "t", "partition": 0}]}"#;
    http.expect("POST /consumers/g/instances/a/assignments/", assignment, 204);
    let poll = "GET /consumers/g/instances/a/records/?timeout=-1&max_bytes=-1";
    assert_eq!(http.expect(poll, "", 200)[0]["value"], 1);
}
