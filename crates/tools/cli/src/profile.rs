//! Profiles: named clusters with their settings, in a file of the user.

use std::{collections::BTreeMap, path::PathBuf};

use chronik_client::LoginFile;
use chronik_env::{Env, env_var, http};
use clap_complete::CompletionCandidate;
use serde::{Deserialize, Serialize};

use crate::{
    exit::Exit,
    failure::{Failure, Result},
    files,
};

/// Size limit of the file.
const FILE_BYTES_MAX: u64 = 1 << 20;

/// The content of the file.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Profiles {
    /// The profile that applies without `-P`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub current: Option<String>,
    /// The profiles, by name.
    #[serde(default)]
    pub profiles: BTreeMap<String, Profile>,
}

/// A cluster with its settings.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Profile {
    /// Addresses of one or more brokers, separated by commas.
    pub bootstrap: String,
    /// Restriction of changes.
    #[serde(default, skip_serializing_if = "Protection::is_none")]
    pub protection: Protection,
    /// Kafka client properties, as with `-X`.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub properties: BTreeMap<String, String>,
}

/// Restriction of changes to a cluster.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, clap::ValueEnum)]
#[serde(rename_all = "kebab-case")]
pub enum Protection {
    /// Destructive commands ask for confirmation.
    #[default]
    None,
    /// Every change asks for confirmation.
    Protected,
    /// Changes are rejected.
    ReadOnly,
}

impl Protection {
    #[allow(clippy::trivially_copy_pass_by_ref, reason = "signature of serde")]
    fn is_none(&self) -> bool {
        *self == Self::None
    }
}

/// The file: `$XDG_CONFIG_HOME/chronik/profiles.toml`.
fn path() -> Option<PathBuf> {
    let folder = env_var("XDG_CONFIG_HOME").filter(|folder| !folder.is_empty()).map(PathBuf::from);
    let folder = folder.or_else(|| Some(PathBuf::from(env_var("HOME")?).join(".config")));
    Some(folder?.join("chronik").join("profiles.toml"))
}

/// The file with the tokens of `chronik login`: `logins/NAME.json` beside the profiles.
pub(crate) fn login_file(env: &Env, profile: &str) -> Result<LoginFile> {
    let profiles = path().ok_or_else(no_folder)?;

    // The name of a profile can contain slashes.
    let mut name = String::new();
    http::encode(profile, &mut name);
    let path = profiles.with_file_name("logins").join(format!("{name}.json"));
    Ok(LoginFile { env: env.clone(), path })
}

fn no_folder() -> Failure {
    Failure::new(Exit::Configuration, "neither XDG_CONFIG_HOME nor HOME is set")
}

impl Profiles {
    /// Reads the file. A missing file contains no profiles.
    pub fn read(env: &Env) -> Result<Self> {
        let Some(path) = path() else { return Ok(Self::default()) };
        let invalid = |reason: String| {
            Failure::new(Exit::Configuration, format!("{}: {reason}", path.display()))
        };
        let text = match files::read_text(env, &path, FILE_BYTES_MAX) {
            Ok(text) => text,
            Err(error) if error.kind() == std::io::ErrorKind::NotFound => {
                return Ok(Self::default());
            }
            Err(error) => return Err(invalid(error.to_string())),
        };
        toml::from_str(&text).map_err(|error| invalid(error.to_string()))
    }

    /// Replaces the file.
    pub fn write(&self, env: &Env) -> Result<()> {
        let failed = |reason: String| Failure::new(Exit::Configuration, reason);
        let path = path().ok_or_else(no_folder)?;
        let text = toml::to_string(self).map_err(|error| failed(error.to_string()))?;
        // Profiles can contain passwords.
        rustix::process::umask(rustix::fs::Mode::RWXU.complement());
        let write = || {
            if let Some(folder) = path.parent() {
                env.disk.create_dir_all(folder)?;
            }
            env.disk.write_atomically(&path, text.as_bytes())
        };
        write().map_err(|error: std::io::Error| failed(format!("{}: {error}", path.display())))
    }

    /// The profile with this name.
    pub fn get(&self, name: &str) -> Result<&Profile> {
        self.profiles.get(name).ok_or_else(|| {
            let known: Vec<&str> = self.profiles.keys().map(String::as_str).collect();
            let help = match known.is_empty() {
                true => {
                    format!("Create it with `chronik profile set {name} --bootstrap HOST:PORT`.")
                }
                false => format!("The profiles are {}.", known.join(", ")),
            };
            Failure::new(Exit::Configuration, format!("profile {name} does not exist")).help(help)
        })
    }
}

/// The names of all profiles, for shell completion.
pub(crate) fn candidates() -> Vec<CompletionCandidate> {
    let profiles = Profiles::read(&Env::real()).unwrap_or_default();
    profiles.profiles.into_keys().map(CompletionCandidate::new).collect()
}
