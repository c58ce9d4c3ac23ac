//! JSON Schema, drafts 4 to 2020-12.
//!
//! ```text
//!  text ─► load, resolve ─► Graph ─► validate ─► assertions (the library)
//!                             └────► shape ─► rules ─► compare
//! ```
//!
//! **Invariants**
//! - A `$ref` is resolved among texts that are in memory. The library never sees one.
//! - Only this module applies subschemas, so that each application takes a step of the budget.

mod assertions;
mod compare;
mod fields;
mod graph;
mod keywords;
mod layout;
mod load;
mod number;
mod pattern;
mod resolve;
mod rules;
mod shape;
#[cfg(test)]
mod tests;
mod validate;

use std::sync::OnceLock;

use self::graph::Graph;
use crate::fields::Field;
use crate::json::{self, Comments, Json};
use crate::limits::{Budget, check_output};
use crate::typed::json::Layout;
use crate::{Checks, Difference, Error, Policy, Reference};

/// A parsed schema with its references. [`Schema`](crate::Schema) documents the functions.
pub(crate) struct JsonSchema {
    canonical: String,
    title: Option<String>,
    graph: Graph,
    identity: OnceLock<String>,
    layout: OnceLock<Layout>,
}

impl JsonSchema {
    pub(crate) fn parse(
        text: &str,
        references: &[Reference<'_>],
        checks: Checks,
        budget: &mut Budget,
    ) -> Result<Self, Error> {
        let mut root = json::parse(text, Comments::Rejected)?;
        let mut documents = Vec::new();
        for Reference { name, text } in references {
            budget.spend(text.len() / 8)?;
            let document = json::parse(text, Comments::Rejected);
            documents.push((*name, document.map_err(|error| error.in_reference(name))?));
        }
        let graph = resolve::graph(&root, &documents, checks, budget)?;

        root.map_numbers(number::canonical);
        let title = root.get("title").and_then(Json::as_str).map(str::to_owned);
        Ok(Self {
            canonical: root.to_string(),
            title,
            graph,
            identity: OnceLock::new(),
            layout: OnceLock::new(),
        })
    }

    pub(crate) fn canonical(&self) -> String {
        self.canonical.clone()
    }

    pub(crate) fn normalized(&self) -> String {
        let Ok(mut root) = json::parse(&self.canonical, Comments::Rejected) else {
            return self.canonical();
        };
        root.sort_keys();
        root.to_string()
    }

    pub(crate) fn identity(&self) -> &str {
        self.identity.get_or_init(|| self.normalized())
    }

    pub(crate) fn differences(
        &self,
        writer: &Self,
        policy: Policy,
        budget: &mut Budget,
    ) -> Result<Vec<Difference>, Error> {
        compare::differences(&writer.graph, &self.graph, policy, budget)
    }

    pub(crate) fn layout(&self) -> &Layout {
        self.layout.get_or_init(|| layout::of(&self.graph))
    }

    pub(crate) fn fields(&self) -> Vec<Field> {
        fields::of(&self.graph, self.layout())
    }

    pub(crate) fn record_name(&self) -> Option<String> {
        self.title.clone()
    }

    /// The payload describes itself, so one that breaks the schema is readable too.
    pub(crate) fn decode(&self, bytes: &[u8]) -> Result<String, Error> {
        let text = parse_payload(bytes)?.to_string();
        check_output(text.len())?;
        Ok(text)
    }

    pub(crate) fn validate(&self, bytes: &[u8]) -> Result<(), Error> {
        validate::check(&self.graph, &parse_payload(bytes)?)
    }

    pub(crate) fn encode(&self, value: &Json) -> Result<Vec<u8>, Error> {
        validate::check(&self.graph, value)?;
        let text = value.to_string();
        check_output(text.len())?;
        Ok(text.into_bytes())
    }
}

fn parse_payload(bytes: &[u8]) -> Result<Json, Error> {
    let text = std::str::from_utf8(bytes).map_err(|error| {
        Error::invalid(format!("the payload is not UTF-8 at byte {}", error.valid_up_to()))
    })?;
    json::parse(text, Comments::Rejected)
}
