//! Configuration errors and their origin.

use std::{fmt, path::PathBuf};

use chronik_config_keys::InvalidValue;

/// The source of a value.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Origin {
    /// A configuration file.
    File {
        /// The path as given.
        path: PathBuf,
        /// The line number, starting with 1.
        line: usize,
    },
    /// A `KAFKA_*` variable.
    Environment {
        /// Its name.
        variable: String,
    },
    /// `--override`.
    Override,
    /// `--data-dir`.
    DataDir,
    /// A default of the container image.
    Image,
    /// The default of the key.
    Default,
}

impl fmt::Display for Origin {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::File { path, line } => write!(f, "{}:{line}", path.display()),
            Self::Environment { variable } => write!(f, "environment {variable}"),
            Self::Override => f.write_str("--override"),
            Self::DataDir => f.write_str("--data-dir"),
            Self::Image => f.write_str("default of the image"),
            Self::Default => f.write_str("default"),
        }
    }
}

/// An error in a configuration.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ConfigError {
    /// A syntax error in the source.
    #[error("{origin}: {reason}")]
    Syntax {
        /// The source of the value.
        origin: Origin,
        /// The reason.
        reason: String,
    },
    /// There is no key with this name.
    #[error("{origin}: unknown key `{key}`{}", hint(nearest.as_deref()))]
    Unknown {
        /// The source of the value.
        origin: Origin,
        /// The name as given.
        key: String,
        /// A key with a similar name.
        nearest: Option<String>,
    },
    /// The value is invalid for its key.
    #[error("{origin}: {error}")]
    Value {
        /// The source of the value.
        origin: Origin,
        /// The error, with Kafka's message.
        error: InvalidValue,
    },
    /// The values of several keys are inconsistent, or request an unsupported feature.
    #[error("{origin}: `{key}`: {reason}")]
    Rule {
        /// The source of the value.
        origin: Origin,
        /// The key to change.
        key: String,
        /// The reason, and what to set instead.
        reason: String,
    },
}

fn hint(nearest: Option<&str>) -> String {
    nearest.map_or_else(String::new, |nearest| format!("; did you mean `{nearest}`?"))
}
