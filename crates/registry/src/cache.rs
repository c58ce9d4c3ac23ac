//! A bounded cache of parsed schemas and of the results of their comparison.

/// Parsed schemas and the results of their comparison. It is keyed by content, so one cache serves
/// all threads and all images of a node.
#[derive(Debug, Default)]
pub struct SchemaCache(());
