//! Properties of a client, a reader or a formatter. Those that a tool does not take are reported.

use std::{collections::BTreeMap, path::Path, str::FromStr, time::Duration};

use chronik_cli::Failure;
use chronik_env::Env;

use crate::{
    Result,
    output::{join, note},
};

const FILE_BYTES_MAX: u64 = 64 << 20;

/// A name with its value.
pub(crate) type Property = (String, String);

pub(crate) struct Properties(BTreeMap<String, String>);

impl Properties {
    pub fn new(pairs: impl IntoIterator<Item = Property>) -> Self {
        Self(pairs.into_iter().collect())
    }

    /// The properties of a file in Java's syntax, which `changes` override.
    pub fn read(file: Option<&Path>, changes: &[Property]) -> Result<Self> {
        let mut properties = BTreeMap::new();
        if let Some(path) = file {
            for entry in chronik_config::properties::parse(&read_file(path)?) {
                let entry = entry.map_err(|error| {
                    let place = format!("{}, line {}", path.display(), error.line);
                    Failure::other(format!("{place}: {}", error.reason))
                })?;
                properties.insert(entry.key, entry.value);
            }
        }

        properties.extend(changes.iter().cloned());
        Ok(Self(properties))
    }

    /// Sets a property to the value of its flag, if the user has given the flag.
    pub fn apply_flag(&mut self, name: &str, flag: Option<impl ToString>) {
        let Some(value) = flag.map(|value| value.to_string()) else { return };
        if let Some(old) = self.0.insert(name.to_owned(), value.clone())
            && old != value
        {
            note(&format!("{name}={old} has no effect, because a flag sets it to {value}."));
        }
    }

    pub fn into_pairs(self) -> impl Iterator<Item = Property> {
        self.0.into_iter()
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

    /// A number of milliseconds.
    pub fn duration(&mut self, name: &str, default: Duration) -> Result<Duration> {
        let default_ms = default.as_millis().try_into().unwrap_or(u64::MAX);
        self.take(name, default_ms).map(Duration::from_millis)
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
pub(crate) fn parse_pair(text: &str) -> Result<Property, &'static str> {
    let (key, value) = text.split_once('=').ok_or("expected KEY=VALUE")?;
    Ok((key.trim().to_owned(), value.to_owned()))
}

pub(crate) fn read_file(path: &Path) -> Result<String> {
    let text = chronik_admin::files::read_text(&Env::real(), path, FILE_BYTES_MAX);
    text.map_err(|error| Failure::other(format!("{}: {error}", path.display())))
}
