//! Validation of produced records: the schema ID must belong to the subject of the topic, and the payload must
//! decode with its schema.

use std::sync::Arc;
use std::time::Duration;

use chronik_config_keys::{SubjectNameStrategy, TopicConfig};
use chronik_env::Clock;
use chronik_protocol::batch::RecordRef;
use chronik_registry::SchemaCache;
use chronik_schema::Schema;
use chronik_schema::framing::{Framed, KEY_HEADER, SchemaId, VALUE_HEADER};
use chronik_types::Monotonic;

use super::reader::Replayed;
use crate::registry::Registry;

/// The time limit for the payloads of one batch. Each has its own budget, but a batch can have many.
const BATCH_TIMEOUT: Duration = Duration::from_secs(10);

/// The validation that a topic requires.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SchemaRules {
    key: Option<SubjectNameStrategy>,
    value: Option<SubjectNameStrategy>,
    checks_payload: bool,
}

impl SchemaRules {
    /// `None` if the topic accepts any records.
    pub fn of(config: &TopicConfig) -> Option<Self> {
        let key = config.confluent_key_subject_name_strategy;
        let key = config.confluent_key_schema_validation.then_some(key);
        let value = config.confluent_value_subject_name_strategy;
        let value = config.confluent_value_schema_validation.then_some(value);
        if key.is_none() && value.is_none() {
            return None;
        }
        Some(Self { key, value, checks_payload: config.schema_validation_payload })
    }

    fn needs_schema(self, strategy: SubjectNameStrategy) -> bool {
        self.checks_payload || strategy != SubjectNameStrategy::Topic
    }
}

/// A reason for rejected records that does not last.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Doubt {
    /// A newer image can have the schema.
    UnknownSchema,
    TimedOut,
}

/// The check of the records of one batch, with one image.
pub struct RecordCheck {
    rules: SchemaRules,
    topic: Arc<str>,
    replayed: Arc<Replayed>,
    cache: Arc<SchemaCache>,
    clock: Arc<dyn Clock>,
    /// Set by the first payload, so that the wait for a thread does not count.
    deadline: Option<Monotonic>,
    /// The last accepted schema of keys and of values. The records of a batch usually have the same.
    accepted: [Option<Accepted>; 2],
    pub doubt: Option<Doubt>,
}

struct Accepted {
    id: SchemaId,
    /// The schema and the indexes of its message, if the rules need them.
    parsed: Option<(Schema, Vec<usize>)>,
}

#[derive(Clone, Copy)]
enum Part {
    Key,
    Value,
}

impl Part {
    /// The name in subjects and errors.
    fn name(self) -> &'static str {
        match self {
            Self::Key => "key",
            Self::Value => "value",
        }
    }

    /// The header that can have the schema ID.
    fn header(self) -> &'static str {
        match self {
            Self::Key => KEY_HEADER,
            Self::Value => VALUE_HEADER,
        }
    }
}

impl RecordCheck {
    pub fn new(
        registry: &Registry,
        rules: SchemaRules,
        topic: &Arc<str>,
        replayed: Arc<Replayed>,
    ) -> Self {
        Self {
            rules,
            topic: Arc::clone(topic),
            replayed,
            cache: Arc::clone(&registry.cache),
            clock: Arc::clone(&registry.core.env.clock),
            deadline: None,
            accepted: [None, None],
            doubt: None,
        }
    }

    /// Finds the schemas of a topic for its table, whether or not the topic validates them.
    pub fn for_table(
        registry: &Registry,
        config: &TopicConfig,
        topic: &Arc<str>,
        replayed: Arc<Replayed>,
    ) -> Self {
        let key = Some(config.confluent_key_subject_name_strategy);
        let value = Some(config.confluent_value_subject_name_strategy);
        Self::new(registry, SchemaRules { key, value, checks_payload: true }, topic, replayed)
    }

    /// The newest schema of the values, unless their subject depends on the name of each record.
    pub fn latest_of_values(&self) -> Option<Schema> {
        if self.rules.value != Some(SubjectNameStrategy::Topic) {
            return None;
        }
        let image = &self.replayed.image;
        let subject = format!("{}-value", self.topic);
        let stored = image.latest_schema(&subject)?;
        image.parse(stored, &self.cache).ok()
    }

    /// Whether the check parses schemas or payloads.
    pub fn is_costly(&self) -> bool {
        let rules = self.rules;
        [rules.key, rules.value].into_iter().flatten().any(|strategy| rules.needs_schema(strategy))
    }

    /// Checks a record. A null key or value passes.
    ///
    /// # Errors
    /// The reason, for the producer.
    pub fn check(&mut self, record: &RecordRef<'_>) -> Result<(), String> {
        let parts = [
            (Part::Key, self.rules.key, record.key),
            (Part::Value, self.rules.value, record.value),
        ];
        for (part, strategy, bytes) in parts {
            let (Some(strategy), Some(bytes)) = (strategy, bytes) else { continue };
            let header_key = part.header().as_bytes();
            let header = record.headers.filter(|header| header.key == header_key).last();
            let checked = Framed::read(header.and_then(|header| header.value), bytes)
                .map_err(|error| error.to_string())
                .and_then(|framed| self.check_part(part, strategy, &framed));
            checked.map_err(|reason| format!("invalid {}: {reason}", part.name()))?;
        }
        Ok(())
    }

    fn check_part(
        &mut self,
        part: Part,
        strategy: SubjectNameStrategy,
        framed: &Framed<'_>,
    ) -> Result<(), String> {
        if self.rules.needs_schema(strategy) {
            self.check_time()?;
        }
        let accepted = match self.last_accepted(part).take().filter(|last| last.id == framed.id) {
            Some(last) => last,
            None => self.accept(part, strategy, framed)?,
        };

        let checked = match &accepted.parsed {
            None => Ok(()),
            Some((schema, message)) => match framed.payload(schema.format()) {
                // Another message of the schema has another subject.
                Ok(payload) if payload.message != *message => {
                    return self.check_part(part, strategy, framed);
                }
                Ok(payload) if self.rules.checks_payload => schema.validate(&payload),
                other => other.map(drop),
            },
        };
        *self.last_accepted(part) = Some(accepted);
        checked.map_err(|error| format!("it does not match schema {}: {error}", framed.id))
    }

    fn last_accepted(&mut self, part: Part) -> &mut Option<Accepted> {
        let [key, value] = &mut self.accepted;
        match part {
            Part::Key => key,
            Part::Value => value,
        }
    }

    fn check_time(&mut self) -> Result<(), String> {
        let now = self.clock.monotonic();
        if now <= *self.deadline.get_or_insert(now.after(BATCH_TIMEOUT)) {
            return Ok(());
        }
        self.doubt = Some(Doubt::TimedOut);
        Err(format!(
            "the validation of the batch takes more than {BATCH_TIMEOUT:?}; send smaller ones"
        ))
    }

    /// Checks that the schema belongs to the subject of the strategy.
    fn accept(
        &mut self,
        part: Part,
        strategy: SubjectNameStrategy,
        framed: &Framed<'_>,
    ) -> Result<Accepted, String> {
        let id = framed.id;
        let replayed = Arc::clone(&self.replayed);
        let image = &replayed.image;
        let mut subject = match strategy {
            SubjectNameStrategy::Topic => format!("{}-{}", self.topic, part.name()),
            SubjectNameStrategy::Record | SubjectNameStrategy::TopicRecord => String::new(),
        };
        let Some(stored) = image.schema(id, &subject) else {
            return Err(self.unknown(format!("the registry has no schema {id}")));
        };

        let mut parsed = None;
        if self.rules.needs_schema(strategy) {
            let schema = image.parse(stored, &self.cache);
            let schema = schema
                .map_err(|error| self.unknown(format!("schema {id} is unusable: {error}")))?;
            let message = framed.payload(schema.format()).map_err(|e| e.to_string())?.message;
            if strategy != SubjectNameStrategy::Topic {
                let name = schema.record_name(&message);
                subject =
                    name.ok_or_else(|| format!("schema {id} has no record name for its subject"))?;
            }
            if strategy == SubjectNameStrategy::TopicRecord {
                subject = format!("{}-{subject}", self.topic);
            }
            parsed = Some((schema, message));
        }

        if !image.belongs_to(id, &subject) {
            // The producer need not have the right to read the schema, which contains the name of the record.
            let subject = match strategy {
                SubjectNameStrategy::Topic => format!("the subject {subject}"),
                SubjectNameStrategy::Record => "the name of its record".to_owned(),
                SubjectNameStrategy::TopicRecord => {
                    format!("{}-NAME, with the name of its record", self.topic)
                }
            };
            return Err(self.unknown(format!("schema {id} is not registered under {subject}")));
        }
        Ok(Accepted { id, parsed })
    }

    /// The end of an error that names the strategy which would accept this schema, if there is one.
    fn other_strategy(&mut self, part: Part, framed: &Framed<'_>) -> &'static str {
        if matches!(part, Part::Key) {
            ""
        } else if self.accept(part, SubjectNameStrategy::TopicRecord, framed).is_ok() {
            ", but by TopicRecordNameStrategy"
        } else if self.accept(part, SubjectNameStrategy::Record, framed).is_ok() {
            ", but by RecordNameStrategy"
        } else {
            ""
        }
    }

    fn unknown(&mut self, reason: String) -> String {
        self.doubt.get_or_insert(Doubt::UnknownSchema);
        reason
    }
}

impl chronik_table::Schemas for RecordCheck {
    fn of(&mut self, part: chronik_table::Part, framed: &Framed<'_>) -> Result<Schema, String> {
        let (part, strategy) = match part {
            chronik_table::Part::Key => (Part::Key, self.rules.key),
            chronik_table::Part::Value => (Part::Value, self.rules.value),
        };

        let has_message = |(schema, message): &(Schema, Vec<usize>)| {
            framed.payload(schema.format()).is_ok_and(|payload| payload.message == *message)
        };
        let is_same =
            |last: &Accepted| last.id == framed.id && last.parsed.as_ref().is_some_and(has_message);
        if !self.last_accepted(part).as_ref().is_some_and(is_same) {
            let doubt = self.doubt;
            let accepted =
                self.accept(part, strategy.unwrap_or(SubjectNameStrategy::Topic), framed);
            let accepted = accepted.map_err(|reason| reason + self.other_strategy(part, framed));
            // A key that is a plain number can look like a schema ID, so it is no reason to wait for a newer image.
            if matches!(part, Part::Key) {
                self.doubt = doubt;
            }
            *self.last_accepted(part) = Some(accepted?);
        }

        let parsed = self.last_accepted(part).as_ref().and_then(|last| last.parsed.as_ref());
        parsed
            .map(|(schema, _)| schema.clone())
            .ok_or_else(|| "the schema is not parsed".to_owned())
    }
}
