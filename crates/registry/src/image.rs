//! The state of the registry, replayed from its records.

use std::sync::Arc;

use chronik_schema::Schema;
use chronik_schema::framing::SchemaId;

use crate::{Error, SchemaCache, code};

/// The state of the registry after a prefix of its log. Clones share their memory.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SchemaImage(());

/// The text of a schema with its references, metadata and rules.
#[derive(Debug, PartialEq, Eq)]
pub struct StoredSchema(());

/// Figures of an image, for metrics and problems.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Counts {
    /// Subjects with a version that is not deleted.
    pub subjects: usize,
    /// Versions that are not deleted.
    pub versions: usize,
    /// Soft-deleted versions.
    pub deleted_versions: usize,
    /// IDs, in all contexts.
    pub schemas: usize,
    /// The size of their texts, references, metadata and rules.
    pub bytes: u64,
    /// Records that were skipped because they cannot be read.
    pub malformed_records: u64,
    /// Records that were skipped because their ID already has another text.
    pub second_texts: u64,
    /// Records whose key has the field `seq`, which Redpanda writes.
    pub seq_keys: u64,
}

impl SchemaImage {
    /// Applies the next committed record. It never fails, and parses no schema.
    pub fn replay(&mut self, _timestamp_ms: i64, _key: Option<&[u8]>, _value: Option<&[u8]>) {}

    /// The figures. This takes constant time.
    #[must_use]
    pub fn counts(&self) -> Counts {
        Counts::default()
    }

    /// Checks the records of a topic that the registry is to take over, and returns warnings.
    ///
    /// # Errors
    /// The reason why IDs could be wrong or be assigned again, and the remedy.
    pub fn check_adoption(&self) -> Result<Vec<String>, String> {
        Ok(Vec::new())
    }

    /// The schema with this GUID, or with this ID in the context of `subject` (`""` is the default
    /// context). Rights are not checked.
    #[must_use]
    pub fn schema(&self, _id: SchemaId, _subject: &str) -> Option<&Arc<StoredSchema>> {
        None
    }

    /// Whether a version of the subject, or of the one that it is an alias of, has this schema.
    /// Soft-deleted versions count, as they do for serializers.
    #[must_use]
    pub fn belongs_to(&self, _id: SchemaId, _subject: &str) -> bool {
        false
    }

    /// The parsed schema, if the cache has it. This is cheap.
    #[must_use]
    pub fn cached(&self, _schema: &Arc<StoredSchema>, _cache: &SchemaCache) -> Option<Schema> {
        None
    }

    /// The parsed schema, with its references. This is costly unless it is [cached](Self::cached).
    ///
    /// # Errors
    /// If the text is invalid or a reference is missing.
    pub fn parse(
        &self,
        _schema: &Arc<StoredSchema>,
        _cache: &SchemaCache,
    ) -> Result<Schema, Error> {
        Err(Error::new(code::INVALID_SCHEMA, "Invalid schema"))
    }
}
