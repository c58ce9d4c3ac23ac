//! The replay of records into an image.

use std::sync::Arc;

use super::{Context, SchemaImage, Version};
use crate::api::Config;
use crate::record::{Key, Value};
use crate::response::to_json;
use crate::subject::GLOBAL;

impl SchemaImage {
    /// Applies the next committed record. It never fails, and parses no schema.
    pub fn replay(&mut self, timestamp_ms: i64, key: Option<&[u8]>, value: Option<&[u8]>) {
        let spelling = key.unwrap_or_default();
        self.malformed.remove(spelling);
        let Some((key, has_seq)) = Key::parse(spelling) else {
            if value.is_some() {
                self.malformed.insert(spelling.into());
            }
            return;
        };

        // Spellings are tracked only for keys that hold state. The other records act only on
        // earlier records, so it does no harm if they stay in the log.
        let is_state = !matches!(key, Key::DeleteSubject(_) | Key::ClearSubject(_) | Key::Noop);
        let is_unusual =
            is_state && (self.spellings.of(&key).next().is_some() || key.to_bytes() != spelling);
        if is_unusual {
            self.list_usual_spelling(&key);
            match value {
                Some(_) => self.spellings.insert(&key, spelling, has_seq),
                None => self.spellings.remove(&key, spelling),
            }
        }

        match value {
            Some(bytes) => {
                if let Some(value) = Value::parse(&key, bytes) {
                    self.put(&key, value, timestamp_ms);
                } else {
                    self.malformed.insert(spelling.into());
                }
                if is_unusual {
                    self.spellings.written(&key);
                }
            }
            None => {
                self.delete(&key);
                if is_unusual {
                    self.spellings.deleted(&key);
                }
            }
        }
    }

    /// Lists the usual spelling of a key of the image, which is implicit while the key has no
    /// other.
    fn list_usual_spelling(&mut self, key: &Key) {
        if self.spellings.of(key).next().is_none() && self.contains(key) {
            self.spellings.insert(key, &key.to_bytes(), false);
        }
    }

    fn put(&mut self, key: &Key, value: Value, timestamp_ms: i64) {
        match (key, value) {
            (&Key::Schema(ref subject, number), Value::Schema { id, is_deleted, schema }) => {
                let is_only_spelling = self.spellings.of(key).nth(1).is_none();
                let version = Version { number, id, is_deleted, timestamp_ms, schema };
                self.put_version(subject, version, is_only_spelling);
            }
            (Key::Config(scope), Value::Config(config)) => {
                self.delete(key);
                self.counts.bytes += config_bytes(scope, &config);
                self.configs.insert(scope.clone(), config);
            }
            (Key::HighestId(name), Value::HighestId(id)) => self.change_context(name, |context| {
                context.stored_highest_id = id;
                context.highest_id = context.highest_id.max(id);
            }),
            (Key::Mode(scope), Value::Mode(mode)) => {
                self.delete(key);
                self.counts.bytes += scope.len() as u64;
                self.modes.insert(scope.clone(), mode);
            }
            (Key::Context(name), _) => {
                self.change_context(name, |context| context.has_record = true)
            }
            (Key::DeleteSubject(subject), Value::DeleteSubject(last)) => {
                self.soft_delete(subject, last);
            }
            (Key::ClearSubject(scope), _) => self.clear(scope),
            (_, Value::Association(association)) => {
                self.associations.insert(key.clone(), association);
            }
            _ => {}
        }
    }

    fn delete(&mut self, key: &Key) {
        match key {
            Key::Schema(subject, number) => self.delete_version(subject, *number),
            Key::Config(scope) => {
                if let Some(config) = self.configs.remove(scope) {
                    self.counts.bytes -= config_bytes(scope, &config);
                }
            }
            Key::HighestId(name) => {
                self.change_context(name, |context| context.stored_highest_id = 0)
            }
            Key::Mode(scope) => {
                if self.modes.remove(scope).is_some() {
                    self.counts.bytes -= scope.len() as u64;
                }
            }
            Key::Context(name) => self.change_context(name, |context| context.has_record = false),
            Key::Association(..) => drop(self.associations.remove(key)),
            Key::DeleteSubject(_) | Key::ClearSubject(_) | Key::Noop => {}
        }
    }

    /// Removes the soft-deleted versions of a scope. Their records stay in the log.
    fn clear(&mut self, scope: &str) {
        let subjects = self.subjects_in(if scope.is_empty() { GLOBAL } else { scope });
        let deleted = subjects.flat_map(|(name, subject)| {
            let deleted = subject.versions.iter().rev().filter(|version| version.is_deleted);
            deleted.map(|version| Key::Schema(name.clone(), version.number))
        });
        for key in deleted.collect::<Vec<_>>() {
            self.list_usual_spelling(&key);
            self.delete(&key);
            self.spellings.deleted(&key);
        }
    }

    /// A context without a record and without IDs is removed, as compaction would.
    pub(super) fn change_context(&mut self, name: &str, change: impl FnOnce(&mut Context)) {
        let context = self.contexts.entry(name.into()).or_default();
        change(context);
        if !context.is_listed() && context.highest_id == 0 {
            self.contexts.remove(name);
        }
    }
}

fn config_bytes(scope: &str, config: &Arc<Config>) -> u64 {
    (scope.len() + to_json(&**config).len()) as u64
}
