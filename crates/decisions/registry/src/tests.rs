//! Tests of the registry through its interface, with a log in memory.

mod contexts;
mod contracts;
mod deletion;
mod formats;
mod model;
mod records;
mod registration;
mod requests;
mod rights;
mod settings;

use chronik_types::mutations::is_detected_by;
use serde_json::{Value, json};

use crate::{
    ALL_RIGHTS, Decision, Environment, Limits, Record, Request, Response, Rights, SchemaCache,
    SchemaImage, decide,
};

/// The timestamp of all records.
const NOW: i64 = 1_700_000_000_000;

/// A registry of one node.
struct Registry {
    log: Vec<Record>,
    image: SchemaImage,
    cache: SchemaCache,
    rights: Rights<'static>,
    read_only: Option<&'static str>,
    is_current: bool,
    limits: Limits,
}

/// A request from `METHOD path?query`. A null body is none.
fn request(line: &str, body: &Value) -> Result<Request, crate::Error> {
    let (method, target) = line.split_once(' ').unwrap();
    let (path, query) = target.split_once('?').unwrap_or((target, ""));
    let body = if body.is_null() { String::new() } else { body.to_string() };
    Request::parse(method, path, query, body.as_bytes())
}

fn replayed<'a>(records: impl IntoIterator<Item = &'a Record>) -> SchemaImage {
    let mut image = SchemaImage::default();
    records.into_iter().for_each(|it| image.replay(NOW, Some(&it.key), it.value.as_deref()));
    image
}

/// The last record of each key, without tombstones.
fn compacted(log: &[Record]) -> Vec<Record> {
    let mut keys = std::collections::HashSet::new();
    let last = log.iter().rev().filter(|it| keys.insert(&it.key) && it.value.is_some());
    let mut records: Vec<_> = last.cloned().collect();
    records.reverse();
    records
}

/// An Avro record with these fields of the type int. Those that end with `?` have a default.
fn record_text(fields: &[&str]) -> String {
    let fields = fields.iter().map(|name| match name.strip_suffix('?') {
        Some(name) => format!(r#"{{"name":"{name}","type":"int","default":0}}"#),
        None => format!(r#"{{"name":"{name}","type":"int"}}"#),
    });
    format!(r#"{{"type":"record","name":"R","fields":[{}]}}"#, fields.collect::<Vec<_>>().join(","))
}

fn avro(fields: &[&str]) -> Value {
    json!({"schema": record_text(fields)})
}

/// An Avro record `name` with a field of the type `used`, from a version of a subject.
fn referring(name: &str, used: &str, subject: &str, version: i32) -> Value {
    let schema = json!({"type": "record", "name": name, "fields": [{"name": "f", "type": used}]});
    let reference = json!({"name": used, "subject": subject, "version": version});
    json!({"schema": schema.to_string(), "references": [reference]})
}

/// The fields of both objects.
fn with(mut body: Value, more: Value) -> Value {
    body.as_object_mut().unwrap().extend(more.as_object().unwrap().clone());
    body
}

impl Registry {
    fn new() -> Self {
        Self {
            log: Vec::new(),
            image: SchemaImage::default(),
            cache: SchemaCache::default(),
            rights: ALL_RIGHTS,
            read_only: None,
            is_current: true,
            limits: Limits::default(),
        }
    }

    fn append(&mut self, record: Record) {
        self.image.replay(NOW, Some(&record.key), record.value.as_deref());
        self.log.push(record);
    }

    /// Appends a record of another registry. An empty value is a tombstone.
    fn copy(&mut self, key: &str, value: &str) {
        self.append(Record { key: key.into(), value: (!value.is_empty()).then(|| value.into()) });
    }

    /// Compacts the log and replays it.
    fn restart(&mut self) {
        self.log = compacted(&self.log);
        self.image = replayed(&self.log);
    }

    fn decide(&self, image: &SchemaImage, line: &str, body: &Value) -> Decision {
        let &Self { rights, read_only, is_current, limits, ref cache, .. } = self;
        let environment =
            Environment { rights, cache, read_only, is_current, limits, cluster_id: "cluster" };
        match request(line, body) {
            Ok(request) => {
                let decision = decide(image, &request, &environment);
                assert!(decision.records.is_empty() || request.is_write());
                assert_eq!(decision.records.is_empty(), decision.change.is_none());
                decision
            }
            Err(error) => Response::from(error).into(),
        }
    }

    fn call(&mut self, line: &str, body: Value) -> Decision {
        let decision = self.decide(&self.image, line, &body);
        decision.records.iter().for_each(|record| self.append(record.clone()));
        decision
    }

    #[track_caller]
    fn send(&mut self, line: &str, body: Value) -> Value {
        let response = self.call(line, body).response;
        assert_eq!(response.status, 200, "{line}: {}", response.body);
        serde_json::from_str(&response.body).unwrap()
    }

    #[track_caller]
    fn ok(&mut self, line: &str) -> Value {
        self.send(line, Value::Null)
    }

    /// Checks the code of an error, and returns its message.
    #[track_caller]
    fn rejects(&mut self, line: &str, body: Value, code: u32) -> String {
        let Decision { response, records, .. } = self.call(line, body);
        let error = serde_json::from_str::<crate::Error>(&response.body);
        let error = error.unwrap_or_else(|_| panic!("{line}: {}", response.body));
        assert_eq!((error.code, error.status()), (code, response.status), "{line}: {error}");
        assert!(records.is_empty());
        error.message
    }

    #[track_caller]
    fn fails(&mut self, line: &str, code: u32) -> String {
        self.rejects(line, Value::Null, code)
    }

    /// The version and the ID.
    #[track_caller]
    fn register(&mut self, subject: &str, body: Value) -> (i64, i64) {
        let response = self.send(&format!("POST /subjects/{subject}/versions"), body);
        (response["version"].as_i64().unwrap(), response["id"].as_i64().unwrap())
    }

    /// Deletes a subject or version softly, and then permanently.
    #[track_caller]
    fn purge(&mut self, path: &str) {
        self.ok(&format!("DELETE /subjects/{path}"));
        self.ok(&format!("DELETE /subjects/{path}?permanent=true"));
    }
}

#[test]
fn every_mutation_is_detected() {
    for &mutation in crate::mutations::ALL {
        let tests: &[fn()] = match mutation {
            "reuse_id_after_compaction" => &[
                deletion::ids_are_never_reused,
                model::ids_and_versions_survive_lag_and_compaction,
            ],
            "delete_one_key_spelling" => &[
                records::every_spelling_is_deleted,
                model::ids_and_versions_survive_lag_and_compaction,
            ],
            "check_last_version_only" => &[registration::levels_select_versions_and_directions],
            "read_id_without_right" => &[rights::an_id_is_readable_through_any_of_its_subjects],
            _ => panic!("mutation {mutation} has no test"),
        };
        for test in tests {
            assert!(is_detected_by(mutation, *test), "mutation {mutation} is not detected");
        }
    }
}
