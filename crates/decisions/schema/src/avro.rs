//! Apache Avro. Texts and verdicts are those of Java's library, which Confluent's registry uses.

mod compatibility;
mod decoder;
mod defaults;
mod encoder;
mod fields;
mod input;
mod logical;
mod parser;
mod printer;
#[cfg(test)]
mod tests;
mod typed;
mod types;
mod union;
mod validator;

use crate::fields::Field;
use crate::json::Json;
use crate::limits::Budget;
use crate::typed::{Datum, Typed};
use crate::{Checks, Difference, Error, Notation, Reference};
use printer::Style;
use types::{Id, Types};

/// A parsed schema with its references. [`Schema`](crate::Schema) documents the functions.
pub(crate) struct AvroSchema {
    types: Types,
    root: Id,
    /// The texts are printed at once, because a type that is used before its definition moves there, and the result
    /// can be beyond the limits.
    canonical: String,
    normalized: String,
    identity: String,
}

impl AvroSchema {
    pub(crate) fn parse(
        text: &str,
        references: &[Reference<'_>],
        checks: Checks,
        budget: &mut Budget,
    ) -> Result<Self, Error> {
        let parser::Parsed { types, root, referenced } =
            parser::parse(text, references, checks, budget)?;
        Ok(Self {
            canonical: printer::print(&types, root, &referenced, Style::Canonical)?,
            normalized: printer::print(&types, root, &referenced, Style::Normalized)?,
            identity: printer::identity(&types, root, Style::Normalized)?,
            types,
            root,
        })
    }

    pub(crate) fn canonical(&self) -> String {
        self.canonical.clone()
    }

    pub(crate) fn normalized(&self) -> String {
        self.normalized.clone()
    }

    pub(crate) fn resolved(&self) -> Result<String, Error> {
        printer::print(&self.types, self.root, &[], Style::Canonical)
    }

    pub(crate) fn identity(&self) -> &str {
        &self.identity
    }

    pub(crate) fn identity_at_confluent(&self) -> Option<String> {
        printer::identity(&self.types, self.root, Style::NormalizedAtConfluent).ok()
    }

    pub(crate) fn differences(
        &self,
        writer: &Self,
        budget: &mut Budget,
    ) -> Result<Vec<Difference>, Error> {
        compatibility::differences(self, writer, budget)
    }

    pub(crate) fn record_name(&self) -> Option<String> {
        self.types.get(self.root).named.as_ref().map(|named| named.name.full().to_owned())
    }

    pub(crate) fn decode(&self, notation: Notation, bytes: &[u8]) -> Result<String, Error> {
        decoder::decode(&self.types, self.root, notation, bytes)
    }

    pub(crate) fn typed<'a>(&'a self, bytes: &'a [u8]) -> Result<Typed<'a>, Error> {
        typed::read(&self.types, self.root, bytes).map(|value| Typed { value, omission: None })
    }

    pub(crate) fn sample(&self) -> Datum<'_> {
        typed::sample(&self.types, self.root)
    }

    pub(crate) fn fields(&self) -> Vec<Field> {
        fields::of(&self.types, self.root)
    }

    pub(crate) fn validate(&self, bytes: &[u8]) -> Result<(), Error> {
        validator::validate(&self.types, self.root, bytes)
    }

    pub(crate) fn encode(&self, notation: Notation, value: &Json) -> Result<Vec<u8>, Error> {
        encoder::encode(&self.types, self.root, notation, value)
    }
}
