//! A bounded cache of parsed schemas and of the results of their comparison.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use chronik_schema::{Checks, Difference, Format, Policy, Reference, Schema};

use crate::{Error, StoredSchema};

/// The text, with that of the references, whose parsed form a generation keeps.
const SCHEMA_BYTES: usize = 8 << 20;
/// The size of the results of comparisons in a generation.
const COMPARISON_BYTES: usize = 8 << 20;
/// The size that each entry counts beside its content. It limits their number.
const ENTRY_BYTES: usize = 2 << 10;

/// Parsed schemas and the results of their comparison. It is keyed by content, so one cache serves
/// all threads and all images of a node.
#[derive(Debug, Default)]
pub struct SchemaCache {
    schemas: Mutex<Generations<u128, Arc<Entry>, SCHEMA_BYTES>>,
    comparisons: Mutex<Generations<(u64, u64, Policy), Comparison, COMPARISON_BYTES>>,
    next_serial: AtomicU64,
}

/// The input of a parser.
#[derive(Debug)]
pub(crate) struct Source {
    pub(crate) schema: Arc<StoredSchema>,
    pub(crate) checks: Checks,
    /// The transitive references with their names.
    pub(crate) imports: Vec<(Box<str>, Arc<StoredSchema>)>,
}

#[derive(Clone, Debug)]
pub(crate) struct Parsed {
    pub(crate) schema: Schema,
    /// It identifies this result of the parser.
    serial: u64,
}

/// A result of the parser with its source, which tells apart sources with the same key.
#[derive(Debug)]
struct Entry {
    source: Source,
    parsed: Result<Parsed, Error>,
}

type Comparison = Result<Arc<[Difference]>, chronik_schema::Error>;

impl Source {
    /// Different sources can have the same key.
    fn key(&self) -> u128 {
        let imports = self.imports.iter().map(|(_, schema)| schema);
        let schemas = std::iter::once(&self.schema).chain(imports);
        schemas.fold(u128::from(self.checks == Checks::New), |key, schema| {
            key.rotate_left(1) ^ u128::from_be_bytes(schema.guid().0)
        })
    }

    fn is_same(&self, other: &Self) -> bool {
        let mut pairs = self.imports.iter().zip(&other.imports);
        self.checks == other.checks
            && self.imports.len() == other.imports.len()
            && self.schema.has_same_text(&other.schema)
            && pairs.all(|((name, schema), (other_name, other_schema))| {
                name == other_name && schema.has_same_text(other_schema)
            })
    }

    fn parse(&self) -> Result<Schema, Error> {
        let schema_type = self.schema.schema_type();
        let format = Format::from_name(schema_type).ok_or_else(|| {
            Error::invalid_schema(format!(
                "the schemaType is {schema_type:?}; use AVRO, JSON or PROTOBUF"
            ))
        })?;

        let imports =
            self.imports.iter().map(|(name, schema)| Reference { name, text: schema.text() });
        Schema::parse(format, self.schema.text(), &imports.collect::<Vec<_>>(), self.checks)
            .map_err(Error::invalid_schema)
    }
}

impl SchemaCache {
    pub(crate) fn get(&self, source: &Source) -> Option<Result<Parsed, Error>> {
        let entry = lock(&self.schemas).get(&source.key())?;
        entry.source.is_same(source).then(|| entry.parsed.clone())
    }

    /// Errors are cached too, because each record with an invalid schema asks for it.
    pub(crate) fn parse(&self, source: Source) -> Result<Parsed, Error> {
        if let Some(cached) = self.get(&source) {
            return cached;
        }

        let serial = self.next_serial.fetch_add(1, Ordering::Relaxed);
        let parsed = source.parse().map(|schema| Parsed { schema, serial });

        let imports = source.imports.iter().map(|(name, schema)| name.len() + schema.text().len());
        let bytes = source.schema.bytes() + imports.sum::<usize>();
        let key = source.key();
        lock(&self.schemas).insert(key, Arc::new(Entry { source, parsed: parsed.clone() }), bytes);
        parsed
    }

    /// The number of calls of a parser.
    #[cfg(test)]
    pub(crate) fn parses(&self) -> u64 {
        self.next_serial.load(Ordering::Relaxed)
    }

    /// The reasons why `reader` cannot read the records of `writer`.
    pub(crate) fn differences(
        &self,
        reader: &Parsed,
        writer: &Parsed,
        policy: Policy,
    ) -> Comparison {
        let key = (reader.serial, writer.serial, policy);
        let cached = lock(&self.comparisons).get(&key);
        if let Some(cached) = cached {
            return cached;
        }

        let result: Comparison = reader.schema.differences(&writer.schema, policy).map(Arc::from);

        let differences = result.as_deref().unwrap_or_default().iter();
        let bytes = differences.map(|difference| {
            size_of_val(difference) + difference.path.len() + difference.reason.len()
        });
        lock(&self.comparisons).insert(key, result.clone(), bytes.sum());
        result
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// A map that keeps the recently used entries: when the young generation has `BYTES`, it replaces
/// the old one.
#[derive(Debug)]
struct Generations<K, V, const BYTES: usize> {
    young: BTreeMap<K, (V, usize)>,
    old: BTreeMap<K, (V, usize)>,
    young_bytes: usize,
}

impl<K, V, const BYTES: usize> Default for Generations<K, V, BYTES> {
    fn default() -> Self {
        Self { young: BTreeMap::new(), old: BTreeMap::new(), young_bytes: 0 }
    }
}

impl<K: Ord + Copy, V: Clone, const BYTES: usize> Generations<K, V, BYTES> {
    fn get(&mut self, key: &K) -> Option<V> {
        if let Some((value, _)) = self.young.get(key) {
            return Some(value.clone());
        }
        let (value, bytes) = self.old.remove(key)?;
        self.insert(*key, value.clone(), bytes);
        Some(value)
    }

    fn insert(&mut self, key: K, value: V, bytes: usize) {
        if self.young_bytes + ENTRY_BYTES + bytes > BYTES {
            self.old = std::mem::take(&mut self.young);
            self.young_bytes = 0;
        }
        self.young_bytes += ENTRY_BYTES + bytes;
        self.young.insert(key, (value, bytes));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_cache_is_bounded_and_keeps_what_is_used() {
        let mut cache = Generations::<u32, u32, { 10 * ENTRY_BYTES }>::default();
        cache.insert(0, 0, 0);
        for key in 1..1000 {
            cache.insert(key, key, 0);
            assert_eq!(cache.get(&0), Some(0));
            assert!(cache.young.len() + cache.old.len() <= 20);
        }
        assert_eq!((cache.get(&999), cache.get(&1)), (Some(999), None));
    }
}
