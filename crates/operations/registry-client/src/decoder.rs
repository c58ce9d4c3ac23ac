//! Decoding of keys and values with the schemas of a registry.
//!
//! Any bytes that begin with 0 or 1, such as integers, look like a schema ID. Therefore unknown IDs and outages are
//! remembered too, and the requests for unknown IDs are limited.

use std::{collections::HashMap, fmt, sync::Arc, time::Duration};

use bytes::Bytes;
use chronik_admin::explanation::Cause;
use chronik_client::{ConsumedRecord, Record};
use chronik_env::Clock;
use chronik_schema::{
    Format, Schema,
    framing::{Framed, KEY_HEADER, SchemaId, VALUE_HEADER},
};
use chronik_types::{Backoff, Monotonic};
use parking_lot::Mutex;

use super::{Error, Registry, Result};

/// Limits of the cache, which is emptied beyond them.
const ENTRIES_MAX: usize = 10_000;
const TEXT_BYTES_MAX: usize = 32 << 20;
/// The time for which a failed request for an ID is remembered.
const FAILURE_DURATION: Duration = Duration::from_secs(60);
/// Limit of the failed requests in that time, for the keys or the values of one topic.
const FAILURES_MAX: usize = 20;
/// The pause after the first request without a response. It doubles with each further one.
const OUTAGE_PAUSE_MIN: Duration = Duration::from_secs(5);
const OUTAGE_PAUSE_MAX: Duration = Duration::from_secs(300);

/// The key or the value of a record.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Part {
    /// The key.
    Key,
    /// The value.
    Value,
}

impl Part {
    /// `key` or `value`.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Key => "key",
            Self::Value => "value",
        }
    }

    /// The subject that serializers use by default.
    #[must_use]
    pub fn subject(self, topic: &str) -> String {
        format!("{topic}-{}", self.name())
    }

    /// The name of the header that can contain the schema ID.
    #[must_use]
    pub fn header(self) -> &'static str {
        match self {
            Self::Key => KEY_HEADER,
            Self::Value => VALUE_HEADER,
        }
    }

    /// This part of a record.
    #[must_use]
    pub fn of(self, record: &Record) -> Option<&Bytes> {
        match self {
            Self::Key => record.key.as_ref(),
            Self::Value => record.value.as_ref(),
        }
    }

    /// This part of a record, to replace it.
    pub fn of_mut(self, record: &mut Record) -> &mut Option<Bytes> {
        match self {
            Self::Key => &mut record.key,
            Self::Value => &mut record.value,
        }
    }

    /// The schema ID that this part seems to have, with its payload.
    #[must_use]
    pub fn framed(self, record: &Record) -> Option<Framed<'_>> {
        let data: &[u8] = self.of(record)?;
        let header = record.headers.iter().rfind(|header| header.key == self.header().as_bytes());
        let header = header.and_then(|header| header.value.as_deref());
        // Most records have no ID, and an error would allocate its text.
        if header.unwrap_or(data).first().is_none_or(|first| *first > 1) {
            return None;
        }
        Framed::read(header, data).ok().filter(|framed| !matches!(framed.id, SchemaId::Id(..0)))
    }
}

/// A decoded key or value.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Decoded {
    /// Its schema.
    pub id: SchemaId,
    /// The format of the schema.
    pub format: Format,
    /// One line of JSON.
    pub json: String,
}

/// Bytes that seem to have a schema ID, but cannot be decoded.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Undecoded {
    /// The apparent ID.
    pub id: SchemaId,
    /// The reason. Its cause is [`Cause::Other`] if the bytes do not fit the schema.
    pub error: Error,
}

impl fmt::Display for Undecoded {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.error.is_outage() {
            true => self.error.fmt(f),
            false => write!(f, "schema {}: {}", self.id, self.error),
        }
    }
}

/// Decodes records. Its cache contains what the user of its registry client may read, so that users must not share it.
pub struct Decoder {
    registry: Registry,
    clock: Arc<dyn Clock>,
    cache: Mutex<Cache>,
}

/// The keys or values of a topic. Topics can be in different contexts, in which one ID has different schemas.
type Origin = (Arc<str>, Part);

#[derive(Default)]
struct Cache {
    schemas: HashMap<(Origin, SchemaId), Schema>,
    text_bytes: usize,
    failures: HashMap<Origin, Failures>,
    outage: Option<Outage>,
}

struct Failures {
    end: Monotonic,
    errors: HashMap<SchemaId, Error>,
}

struct Outage {
    end: Monotonic,
    backoff: Backoff,
    error: Error,
}

impl Decoder {
    /// A decoder with an empty cache.
    #[must_use]
    pub fn new(registry: Registry, clock: Arc<dyn Clock>) -> Self {
        Self { registry, clock, cache: Mutex::default() }
    }

    /// The client of its registry.
    #[must_use]
    pub fn registry(&self) -> &Registry {
        &self.registry
    }

    /// Decodes a key or value. `None` if it is null or has no schema ID.
    pub async fn decode(
        &self,
        consumed: &ConsumedRecord,
        part: Part,
    ) -> Option<Result<Decoded, Undecoded>> {
        let framed = part.framed(&consumed.record)?;
        let id = framed.id;
        let schema = self.schema((Arc::clone(&consumed.partition.topic), part), id).await;
        let decoded = schema.and_then(|schema| {
            let format = schema.format();
            Ok(Decoded { id, format, json: schema.decode(&framed.payload(format)?)? })
        });
        Some(decoded.map_err(|error| Undecoded { id, error }))
    }

    /// The schema of the keys or values of a topic with this ID.
    ///
    /// # Errors
    /// The registry lacks it, or does not respond.
    pub async fn schema(&self, origin: (Arc<str>, Part), id: SchemaId) -> Result<Schema> {
        let key = (origin, id);
        let cached = self.cache.lock().get(&key, &*self.clock);
        if let Some(result) = cached {
            return result;
        }

        let ((topic, part), _) = &key;
        let loaded = match self.registry.schema(id, Some(&part.subject(topic))).await {
            Ok(body) => self.registry.load_with_size(&body).await,
            Err(error) if error.cause == Cause::NotFound => Err(Error {
                message: format!("{} does not have it", self.registry.name()),
                ..error
            }),
            Err(error) => Err(error),
        };
        self.cache.lock().insert(key, &loaded, self.clock.monotonic());
        loaded.map(|(schema, _)| schema)
    }
}

impl Cache {
    /// `None` if the registry must be asked.
    fn get(&self, key: &(Origin, SchemaId), clock: &dyn Clock) -> Option<Result<Schema>> {
        if let Some(schema) = self.schemas.get(key) {
            return Some(Ok(schema.clone()));
        }

        let now = clock.monotonic();
        if let Some(outage) = self.outage.as_ref().filter(|outage| now < outage.end) {
            return Some(Err(outage.error.clone()));
        }

        let (origin, id) = key;
        let Failures { errors, .. } = self.failures.get(origin).filter(|known| now < known.end)?;
        if let Some(error) = errors.get(id) {
            return Some(Err(error.clone()));
        }
        if errors.len() >= FAILURES_MAX {
            let text = format!("not requested, because {FAILURES_MAX} other IDs were unknown");
            return Some(Err(Error::new(Cause::NotFound, text)));
        }
        None
    }

    fn insert(
        &mut self,
        key: (Origin, SchemaId),
        loaded: &Result<(Schema, usize)>,
        now: Monotonic,
    ) {
        let outage = self.outage.take();
        match loaded {
            Ok((schema, bytes)) => {
                if self.schemas.len() >= ENTRIES_MAX || self.text_bytes + bytes > TEXT_BYTES_MAX {
                    self.schemas.clear();
                    self.text_bytes = 0;
                }
                self.text_bytes += bytes;
                self.schemas.insert(key, schema.clone());
            }
            Err(error) if error.is_outage() => {
                let first = Backoff::new(OUTAGE_PAUSE_MIN, OUTAGE_PAUSE_MAX);
                let mut backoff = outage.map_or(first, |outage| outage.backoff);
                let end = now.after(backoff.step());
                self.outage = Some(Outage { end, backoff, error: error.clone() });
            }
            Err(error) => {
                self.failures.retain(|_, failures| now < failures.end);
                let (origin, id) = key;
                let new = || Failures { end: now.after(FAILURE_DURATION), errors: HashMap::new() };
                self.failures.entry(origin).or_insert_with(new).errors.insert(id, error.clone());
            }
        }
    }
}

#[cfg(test)]
mod tests;
