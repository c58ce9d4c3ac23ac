//! Differences that make two schemas incompatible.

use std::fmt;

/// The `compatibilityPolicy` of a subject. Only JSON Schema uses it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub enum Policy {
    /// The reader must accept all that the writer accepts.
    #[default]
    Strict,
    /// Optional properties may also be added to and removed from open objects.
    Lenient,
}

/// One reason why a schema, the reader, cannot read the records of another, the writer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Difference {
    /// The `errorType` of Confluent's registry, such as `TYPE_MISMATCH`.
    pub error_type: &'static str,
    /// The path of the field, such as `items[].price`; empty for the whole schema.
    pub path: String,
    /// A clause in plain words, without the path. It calls the schemas "the reader" and "the writer", because either
    /// can be the new one.
    pub reason: String,
}

impl Difference {
    /// The difference with the schemas named as the user knows them, such as "the new schema" and "version 3".
    #[must_use]
    pub fn with_names(&self, reader: &str, writer: &str) -> Self {
        let parts = self.reason.split("the reader").map(|part| part.replace("the writer", writer));
        Self { reason: parts.collect::<Vec<_>>().join(reader), ..self.clone() }
    }
}

impl fmt::Display for Difference {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if !self.path.is_empty() {
            write!(f, "{}: ", self.path)?;
        }
        f.write_str(&self.reason)
    }
}
