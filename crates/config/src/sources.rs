//! Configuration sources, and the settings that result from them.

use std::{
    collections::BTreeMap,
    io,
    path::{Path, PathBuf},
};

use chronik_config_keys::{ConfigKey, broker_key, broker_keys, topic_key};
use chronik_env::{Disk, env_vars};
use chronik_types::Secret;

use crate::{ConfigError, Origin, credential_files, environment, properties, providers};

/// The maximum size of a configuration file.
const FILE_BYTES_MAX: u64 = 4 * 1024 * 1024;

/// A configuration file that has been read.
#[derive(Clone, Debug)]
pub struct ConfigFile {
    /// The path as given.
    pub path: PathBuf,
    /// Its content.
    pub text: String,
}

/// A file of the configuration that cannot be read.
#[derive(Debug, thiserror::Error)]
pub enum UnreadableConfig {
    /// An I/O error.
    #[error("cannot read {path}: {error}; correct the path in `--config` or in the environment")]
    Io {
        /// The path as given.
        path: PathBuf,
        /// The error of the operating system.
        error: io::Error,
    },
    /// The file is not a text file.
    #[error("{path} is not a text file; correct the path in `--config` or in the environment")]
    NotText {
        /// The path as given.
        path: PathBuf,
    },
}

impl ConfigFile {
    /// Reads the file.
    ///
    /// # Errors
    /// [`UnreadableConfig`]
    pub fn read(disk: &dyn Disk, path: &Path) -> Result<Self, UnreadableConfig> {
        let io = |error| UnreadableConfig::Io { path: path.to_owned(), error };
        let bytes = disk.read(path, FILE_BYTES_MAX).map_err(io)?;
        let text = properties::decode(&bytes);
        if text.contains('\0') {
            return Err(UnreadableConfig::NotText { path: path.to_owned() });
        }
        Ok(Self { path: path.to_owned(), text })
    }
}

/// Properties of the machine that affect defaults.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Machine {
    /// Memory available to this process, in bytes.
    pub memory_bytes: u64,
    /// The host name, advertised if `listeners` has no host.
    pub host_name: Option<String>,
    /// A new random secret, which errors suggest for `cluster.secret`.
    pub new_secret: String,
}

impl Default for Machine {
    fn default() -> Self {
        Self { memory_bytes: 4 << 30, host_name: None, new_secret: String::new() }
    }
}

type ReadFile = fn(&Path) -> Result<ConfigFile, UnreadableConfig>;

/// The configuration sources of a node; later ones have precedence.
#[derive(Clone, Debug, Default)]
pub struct Sources {
    /// `--config`.
    pub file: Option<ConfigFile>,
    /// The environment; only `KAFKA_*` variables and those in placeholders are used.
    pub environment: Vec<(String, String)>,
    /// `--override`, each `key=value`.
    pub overrides: Vec<String>,
    /// The JAAS file that `KAFKA_OPTS` names. An error matters only to a node with SASL.
    pub jaas_file: Option<Result<ConfigFile, ConfigError>>,
    /// Reads the files that placeholders name. Without it, such placeholders are errors.
    pub read_file: Option<ReadFile>,
    /// `--data-dir`, which is `log.dirs`.
    pub data_dir: Option<String>,
    /// The machine, for defaults.
    pub machine: Machine,
}

impl Sources {
    /// Sources with only the environment of this process, and the files that it names.
    ///
    /// # Errors
    /// [`UnreadableConfig`]
    pub fn from_environment(disk: &dyn Disk) -> Result<Self, UnreadableConfig> {
        let mut environment = env_vars();
        credential_files::resolve(&mut environment, disk)?;
        let jaas_file = environment::jaas_path(&environment).map(|path| {
            ConfigFile::read(disk, path).map_err(|error| ConfigError::Syntax {
                origin: Origin::Environment { variable: "KAFKA_OPTS".to_owned() },
                reason: error.to_string(),
            })
        });
        Ok(Self { environment, jaas_file, ..Self::default() })
    }
}

/// Shown instead of a secret.
const HIDDEN: &str = "[hidden]";

/// A value and its origin.
#[derive(Clone)]
pub(crate) struct Setting {
    /// The value; `[hidden]` for a secret.
    pub(crate) value: String,
    /// The value of a key of type Password.
    pub(crate) secret: Option<Secret>,
    pub(crate) origin: Origin,
}

impl Setting {
    fn new(key: &str, value: String, origin: Origin) -> Self {
        if broker_key(key).is_some_and(ConfigKey::is_sensitive) {
            Self { value: HIDDEN.to_owned(), secret: Some(Secret::new(value.trim())), origin }
        } else {
            Self { value, secret: None, origin }
        }
    }
}

/// The value of each key that is set. Errors are added to `errors`.
pub(crate) fn settings(
    sources: &Sources,
    errors: &mut Vec<ConfigError>,
) -> BTreeMap<String, Setting> {
    let mut settings = BTreeMap::new();
    let mut declarations = BTreeMap::new();
    // Resolved last, because a later source can replace the value or declare its provider.
    let mut unresolved = BTreeMap::new();
    let mut set = |key: String, value: String, origin: Origin, errors: &mut Vec<ConfigError>| {
        if let Some(name) = providers::declaration(&key) {
            declarations.insert(name.to_owned(), value);
        } else if value.contains("${") {
            unresolved.insert(key, (value, origin));
        } else {
            unresolved.remove(&key);
            check(&key, &value, &origin, errors);
            let setting = Setting::new(&key, value, origin);
            settings.insert(key, setting);
        }
    };
    if let Some(file) = &sources.file {
        for entry in properties::parse(file.text.as_bytes()) {
            let origin = |line| Origin::File { path: file.path.clone(), line };
            match entry {
                Ok(entry) => set(entry.key, entry.value, origin(entry.line), errors),
                Err(error) => errors
                    .push(ConfigError::Syntax { origin: origin(error.line), reason: error.reason }),
            }
        }
    }
    for (variable, value) in &sources.environment {
        if let Some(key) = environment::key(variable) {
            set(key, value.clone(), Origin::Environment { variable: variable.clone() }, errors);
        }
    }
    for text in &sources.overrides {
        match text.split_once('=') {
            Some((key, value)) => {
                set(key.trim().to_owned(), value.trim().to_owned(), Origin::Override, errors);
            }
            None => errors.push(ConfigError::Syntax {
                origin: Origin::Override,
                reason: format!("`{text}` is not of the form key=value"),
            }),
        }
    }
    if let Some(dir) = &sources.data_dir {
        set("log.dirs".to_owned(), dir.clone(), Origin::DataDir, errors);
    }
    for (key, (value, origin)) in unresolved {
        match providers::resolve(&value, &declarations, sources) {
            Ok(value) => {
                check(&key, &value, &origin, errors);
                let setting = Setting::new(&key, value, origin);
                settings.insert(key, setting);
            }
            Err(reason) => errors.push(ConfigError::Rule { origin, key, reason }),
        }
    }
    settings
}

/// Checks that the key is known and the value is valid for it.
fn check(key: &str, value: &str, origin: &Origin, errors: &mut Vec<ConfigError>) {
    let origin = origin.clone();
    match broker_key(key).map(|known| known.parse(value)) {
        Some(Ok(_)) => {}
        Some(Err(error)) => errors.push(ConfigError::Value { origin, error }),
        None => {
            errors.push(ConfigError::Unknown {
                origin,
                key: key.to_owned(),
                nearest: nearest(key),
            });
        }
    }
}

/// A suggestion for an unknown key: the broker key for a topic key, or a key with a similar name.
fn nearest(key: &str) -> Option<String> {
    if let Some(synonym) = topic_key(key).and_then(|topic| topic.synonyms.first()) {
        return Some(synonym.name.to_owned());
    }
    let lowered = key.to_lowercase().replace(['_', '-'], ".");
    let distance_max = (key.len() / 4).max(2);
    // The distance is at least the difference in length. This check keeps the search fast when a file that
    // is not a configuration has millions of "keys", or a very long one.
    let length = lowered.chars().count();
    let comparable = |name: &&str| name.len().abs_diff(length) <= distance_max;
    let distance = |name: &'static str| (strsim::osa_distance(&lowered, name), name);
    let best = broker_keys().map(|known| known.name).filter(comparable).map(distance).min()?;
    (best.0 <= distance_max).then(|| best.1.to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_search_for_a_similar_key_is_fast_for_long_names() {
        assert_eq!(nearest(&"x".repeat(4 << 20)), None);
    }

    #[test]
    fn unknown_keys_have_a_suggestion() {
        for (key, suggestion) in [
            ("log.dir", Some("log.dir")),
            ("listner", Some("listeners")),
            ("LOG_DIRS", Some("log.dirs")),
            ("retention.ms", Some("log.retention.ms")),
            ("num.partition", Some("num.partitions")),
            ("zookeeper.connect", None),
        ] {
            assert_eq!(nearest(key).as_deref(), suggestion, "{key}");
        }
    }
}
