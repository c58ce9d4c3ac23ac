//! References between versions, and the parsing of a schema with its references.

use std::collections::BTreeSet;
use std::sync::Arc;

use chronik_schema::limits::REFERENCES_MAX;
use chronik_schema::{Checks, Schema};

use super::{SchemaImage, Version};
use crate::cache::{Parsed, Source};
use crate::subject::Name;
use crate::{Error, SchemaCache, StoredSchema};

impl SchemaImage {
    /// The parsed schema, if the cache has it. This is cheap.
    #[must_use]
    pub fn cached(&self, schema: &Arc<StoredSchema>, cache: &SchemaCache) -> Option<Schema> {
        let parsed = cache.get(&self.source(schema, Checks::None).ok()?)?;
        Some(parsed.ok()?.schema)
    }

    /// The parsed schema, with its references. This is costly unless it is [cached](Self::cached).
    ///
    /// # Errors
    /// If the text is invalid or a reference is missing.
    pub fn parse(&self, schema: &Arc<StoredSchema>, cache: &SchemaCache) -> Result<Schema, Error> {
        Ok(self.parse_with(schema, Checks::None, cache)?.schema)
    }

    pub(crate) fn parse_with(
        &self,
        schema: &Arc<StoredSchema>,
        checks: Checks,
        cache: &SchemaCache,
    ) -> Result<Parsed, Error> {
        cache.parse(self.source(schema, checks)?)
    }

    /// The schema with all its transitive references, each after those that it uses. Of several
    /// with one name, the first counts.
    fn source(&self, schema: &Arc<StoredSchema>, checks: Checks) -> Result<Source, Error> {
        let mut source = Source { schema: schema.clone(), checks, imports: Vec::new() };
        if schema.references().is_empty() {
            return Ok(source);
        }

        // A depth-first search. Each entry of `path` is a schema with its name and the references
        // that remain to be visited.
        let mut names = BTreeSet::new();
        let mut path = vec![("", schema, schema.references().iter())];
        while let Some((name, importer, mut references)) = path.pop() {
            let unvisited = references.find(|reference| names.insert(reference.name.as_str()));
            let Some(reference) = unvisited else {
                if !path.is_empty() {
                    source.imports.push((name.into(), importer.clone()));
                }
                continue;
            };
            if names.len() > REFERENCES_MAX {
                let cause = format!("it has more than {REFERENCES_MAX} references");
                return Err(Error::invalid_schema(cause));
            }

            let subject = importer.target(reference);
            let Some(Version { schema, .. }) = self.version(&subject, reference.version) else {
                return Err(Error::missing_reference(&subject, reference));
            };
            path.push((name, importer, references));
            path.push((&reference.name, schema, schema.references().iter()));
        }
        Ok(source)
    }

    /// The versions that reference this one directly.
    pub(crate) fn referrers(
        &self,
        subject: &str,
        number: i32,
    ) -> impl Iterator<Item = (&Name, &Version)> + use<'_> {
        let subject = Name::from(subject);
        let from = self.referrers.range((subject.clone(), number, Name::default(), 0)..);
        from.take_while(move |(target, target_number, ..)| {
            *target == subject && *target_number == number
        })
        .filter_map(|(_, _, name, number)| Some((name, self.version(name, *number)?)))
    }
}
