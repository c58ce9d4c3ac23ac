//! The files that a schema can import without a reference. Clients never register them.

use std::sync::LazyLock;

use super::link::{Source, link};
use super::parser::parse;
use super::types::Types;
use super::well_known::WellKnown;
use crate::limits::Budget;
use crate::{Checks, Error};

const FILES: &str = include_str!("built_in.proto");

/// The types of all built-in files.
pub(super) fn types() -> &'static Types {
    // A test shows that the files are valid.
    static TYPES: LazyLock<Types> = LazyLock::new(|| load().unwrap_or_default());
    &TYPES
}

pub(super) fn load() -> Result<Types, Error> {
    let budget = &mut Budget::new();
    let mut files = Vec::new();
    for (path, text) in FILES.split("\n// file ").skip(1).filter_map(|file| file.split_once('\n')) {
        let file = parse(text, 1, budget).map_err(|error| error.in_reference(path))?;
        files.push((path.trim(), file));
    }

    let sources: Vec<_> = (files.iter())
        .map(|(path, file)| Source { path: Some((*path).into()), file, checks: Checks::New })
        .collect();
    let mut types = link(None, &sources, budget)?;
    for definition in &mut types.definitions {
        definition.well_known = WellKnown::named(&definition.full_name);
    }
    Ok(types)
}
