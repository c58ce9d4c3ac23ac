//! Properties of a client, a reader or a formatter. Those that a tool does not take are reported.

use std::{collections::BTreeMap, str::FromStr};

use chronik_cli::Failure;

use crate::{Result, join, note};

pub(crate) struct Properties(BTreeMap<String, String>);

impl Properties {
    pub fn new(pairs: impl IntoIterator<Item = (String, String)>) -> Self {
        Self(pairs.into_iter().collect())
    }

    pub fn text(&mut self, name: &str) -> Option<String> {
        self.0.remove(name)
    }

    pub fn text_or(&mut self, name: &str, default: &str) -> String {
        self.text(name).unwrap_or_else(|| default.to_owned())
    }

    /// A number or a boolean.
    pub fn take<T: FromStr>(&mut self, name: &str, default: T) -> Result<T> {
        let Some(text) = self.text(name) else { return Ok(default) };
        let parsed = text.trim().to_lowercase().parse();
        parsed.map_err(|_| Failure::other(format!("`{text}` is not a value of {name}")))
    }

    /// Warns about the remaining properties of a client, which only tune it.
    pub fn ignore_others(self) {
        if !self.0.is_empty() {
            note(&format!("These properties have no effect: {}", join(self.0.keys(), ", ")));
        }
    }

    /// Fails for remaining properties, which would change the records. `own` is our command that has more functions.
    pub fn reject_others(self, own: &str) -> Result {
        match self.0.keys().next() {
            Some(name) => Err(Failure::other(format!(
                "the property {name} is not supported; see `chronik {own} --help`"
            ))),
            None => Ok(()),
        }
    }
}

/// Parses `KEY=VALUE`. Blanks belong to the value.
pub(crate) fn parse_pair(text: &str) -> Result<(String, String), &'static str> {
    let (key, value) = text.split_once('=').ok_or("expected KEY=VALUE")?;
    Ok((key.trim().to_owned(), value.to_owned()))
}
