//! The file of a connector: JSON as Connect's API takes it, JSON with only the keys, or Java's properties.

use std::{fmt::Display, path::Path};

use chronik_admin::{failure::Failure, files, text::plain};
use chronik_config::properties;
use chronik_env::Env;
use chronik_schema::json::{self, Comments, Json, Value};

use super::{CLASS, Config, Error, NAME, Result};

/// Size limit of a file. Connect stores a configuration as one record.
pub const FILE_BYTES_MAX: u64 = 1 << 20;

/// The fields beside `config` that Connect's responses have, and that say nothing about a new connector.
const REPORTED_FIELDS: [&str; 2] = ["tasks", "type"];

/// The content of a file. It has passwords, so it cannot be printed.
#[derive(Clone, Default)]
pub struct ConnectorFile {
    /// All keys, also `name`.
    pub config: Config,
    /// `RUNNING`, `PAUSED` or `STOPPED`.
    pub initial_state: Option<String>,
}

impl ConnectorFile {
    /// Reads a file, or standard input for `-`.
    ///
    /// # Errors
    /// It cannot be read, or has none of the formats.
    pub fn read(env: &Env, path: &Path) -> Result<Self, Failure> {
        let invalid = |reason: &dyn Display| {
            Failure::invalid(plain(&format!("{}: {reason}", path.display())))
        };

        // As properties, most of such a file would be valid, with wrong values.
        if path.extension().is_some_and(|extension| extension == "yaml" || extension == "yml") {
            return Err(invalid(
                &"the file of a connector is JSON or properties; in a setup file, its keys belong in `config`",
            ));
        }

        let text = files::read_text(env, path, FILE_BYTES_MAX).map_err(|error| invalid(&error))?;
        Self::parse(&text).map_err(|error| invalid(&error))
    }

    /// Recognizes the format by the text.
    ///
    /// # Errors
    /// The text has none of the formats. The message has no value of a key.
    pub fn parse(text: &str) -> Result<Self> {
        let start = text.trim_start_matches('\u{feff}').trim_start();
        if ["{", "[", "//", "/*"].iter().any(|mark| start.starts_with(mark)) {
            // The parser quotes the text at which it has stopped, which can be a password.
            let not_json = |error: chronik_schema::Error| {
                let text = error.to_string();
                Error::invalid(format!(
                    "invalid JSON: {}",
                    text.split(", found").next().unwrap_or_default()
                ))
            };
            return Self::of_json(&json::parse(text, Comments::Accepted).map_err(not_json)?);
        }

        let mut config = Config::new();
        for entry in properties::parse(text) {
            let entry = entry.map_err(|error| {
                Error::invalid(format!("line {}: {}", error.line, error.reason))
            })?;
            // The lines of a private key would become keys, which are not masked.
            if entry.key.starts_with("-----") {
                return Err(Error::invalid(
                    "a value in PEM format has several lines; end each but the last with a backslash",
                ));
            }
            config.insert(entry.key, entry.value);
        }
        Ok(Self { config, initial_state: None })
    }

    fn of_json(document: &Json) -> Result<Self> {
        let fields = document
            .as_object()
            .ok_or_else(|| Error::invalid("expected one JSON object, for one connector"))?;
        let Some(keys) = document.get("config").and_then(Json::as_object) else {
            return Ok(Self { config: config_of(fields)?, initial_state: None });
        };

        let mut file = Self { config: config_of(keys)?, initial_state: None };
        for (field, value) in fields {
            match (field.as_str(), value.as_str()) {
                (NAME, Some(name)) if file.name().is_some_and(|inner| inner != name) => {
                    return Err(Error::invalid("`name` differs from the key `name` in `config`"));
                }
                (NAME, Some(name)) => file.set_name(name),
                ("initial_state", Some(state)) => {
                    file.initial_state = Some(state.to_ascii_uppercase())
                }
                (other, _) if other == "config" || REPORTED_FIELDS.contains(&other) => {}
                (other, _) => {
                    return Err(Error::invalid(format!(
                        "`{other}` would have no effect; the keys belong in `config`"
                    )));
                }
            }
        }
        Ok(file)
    }

    /// The name of the connector. Connect removes the spaces around it.
    #[must_use]
    pub fn name(&self) -> Option<&str> {
        self.config.get(NAME).map(|name| name.trim()).filter(|name| !name.is_empty())
    }

    /// Replaces the name in the file.
    pub fn set_name(&mut self, name: &str) {
        self.config.insert(NAME.to_owned(), name.trim().to_owned());
    }

    /// The name, if the file has what each connector needs.
    pub(super) fn check(&self) -> Result<&str> {
        if !self.config.contains_key(CLASS) {
            let is_of_worker = self.config.contains_key("bootstrap.servers");
            let help = if is_of_worker {
                "This seems to be the file of a worker."
            } else {
                "`chronik connector plugins` lists the classes."
            };
            return Err(Error::invalid(format!("the connector has no {CLASS}")).help(help));
        }
        self.name()
            .ok_or_else(|| Error::invalid("the connector has no name").help("Add the key `name`."))
    }
}

/// Numbers keep their digits, and null means that a key is not set.
fn config_of(keys: &[(String, Json)]) -> Result<Config> {
    let mut config = Config::new();
    for (key, value) in keys {
        let text = match &value.value {
            Value::Null => continue,
            Value::Bool(flag) => flag.to_string(),
            Value::Number(text) | Value::String(text) => text.clone(),
            Value::Array(_) | Value::Object(_) => {
                let text = format!(
                    "line {}: the value of `{key}` must be a string; separate the elements of a list by commas",
                    value.line
                );
                return Err(Error::invalid(text));
            }
        };
        config.insert(key.clone(), text);
    }
    Ok(config)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_formats_give_the_same_keys() {
        let expected = Config::from(
            [("name", "a"), ("n", "1.10"), ("p", "C:\\é")]
                .map(|(key, value)| (key.into(), value.into())),
        );
        for text in [
            r#"{"name": "a", "config": {"n": 1.10, "p": "C:\\é", "unset": null}, "tasks": [], "type": "sink"}"#,
            "\u{feff}// orders\r\n{\"name\": \"a\", \"n\": \"1.10\", \"p\": \"C:\\\\é\"}",
            "\u{feff}# orders\r\nname=a\r\nn : 1.\\\r\n  10\r\np=C:\\\\\\u00e9\r\n",
        ] {
            assert_eq!(ConnectorFile::parse(text).ok().unwrap().config, expected, "{text}");
        }
    }

    #[test]
    fn nothing_is_dropped_silently() {
        for (text, cause) in [
            (r#"{"name": "a", "config": {"name": "b"}}"#, "differs"),
            (r#"{"name": "a", "tasks.max": 2, "config": {}}"#, "`tasks.max`"),
            (r#"{"topics": ["a"]}"#, "commas"),
            (r#"[{"name": "a"}]"#, "one connector"),
            (r#"{"password": hunter2}"#, "invalid JSON"),
            ("key=-----BEGIN KEY-----\nhunter2\n-----END KEY-----", "backslash"),
        ] {
            let message = ConnectorFile::parse(text).err().unwrap().message;
            assert!(message.contains(cause) && !message.contains("hunter2"), "{message}");
        }
    }
}
