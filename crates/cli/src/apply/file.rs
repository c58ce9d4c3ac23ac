//! The file of `apply`: its format and its checks. A section that is missing leaves its objects alone.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt::Display,
    path::{Path, PathBuf},
};

use chronik_env::Env;
use serde::Deserialize;
use serde_json::Value;

use super::Mode;
use crate::{
    exit::Exit,
    failure::{Failure, Result},
    files,
    settings::Setting,
    units::plain_setting,
};

const FILE_BYTES_MAX: u64 = 16 << 20;

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct WantedFile {
    pub topics: Option<Vec<WantedTopic>>,
    pub users: Option<Vec<WantedUser>>,
    pub acls: Option<Vec<WantedAcl>>,
    pub quotas: Option<Vec<WantedQuota>>,
    pub groups: Option<Vec<WantedGroup>>,
    pub schemas: Option<Vec<WantedSchema>>,
    #[serde(skip)]
    pub path: PathBuf,
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct WantedTopic {
    pub name: String,
    pub partitions: Option<i32>,
    pub replicas: Option<i16>,
    #[serde(default)]
    pub config: Config,
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct WantedUser {
    pub name: String,
    pub password_env: Option<String>,
    pub password_file: Option<PathBuf>,
    #[serde(default)]
    pub mechanisms: Vec<String>,
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct WantedAcl {
    pub user: String,
    pub operations: Vec<String>,
    pub resource: String,
    pub host: Option<String>,
    #[serde(default)]
    pub deny: bool,
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct WantedQuota {
    pub entity: String,
    pub limits: Config,
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct WantedGroup {
    pub name: String,
    #[serde(default)]
    pub config: Config,
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct WantedSchema {
    pub subject: String,
    pub file: PathBuf,
    pub compatibility: Option<String>,
}

/// Keys with their values. Numbers and booleans need no quotation marks.
#[derive(Debug, Default, Deserialize)]
pub(super) struct Config(BTreeMap<String, Value>);

/// A key with its old and its new value; `None` is the default.
pub(super) type Difference = (String, Option<String>, Option<String>);

impl Config {
    pub fn pairs(&self) -> Vec<(String, String)> {
        self.0.iter().map(|(key, value)| (key.clone(), text(value))).collect()
    }

    /// Converts values such as `7d` to the numbers that the cluster reports.
    fn remove_units(&mut self) -> Result<(), String> {
        for (key, value) in &mut self.0 {
            if value.is_null() {
                return Err(format!("{key} has no value"));
            }
            *value = plain_setting(key, &text(value))?.into();
        }
        Ok(())
    }

    pub fn differences(&self, current: &[Setting], mode: Mode) -> Vec<Difference> {
        let mut differences = Vec::new();
        for (key, new) in self.pairs() {
            let old = chronik_admin::settings::value(current, &key);
            let is_kept =
                mode == Mode::Start && current.iter().any(|one| one.key == key && one.is_own());
            if old != Some(new.as_str()) && !is_kept {
                differences.push((key, old.map(str::to_owned), Some(new)));
            }
        }
        let is_superfluous =
            |one: &&Setting| mode == Mode::Prune && one.is_own() && !self.0.contains_key(&one.key);
        let superfluous = current.iter().filter(is_superfluous);
        differences.extend(superfluous.map(|one| (one.key.clone(), one.value.clone(), None)));
        differences
    }
}

fn text(value: &Value) -> String {
    match value {
        Value::String(text) => text.clone(),
        Value::Array(values) => values.iter().map(text).collect::<Vec<_>>().join(","),
        value => value.to_string(),
    }
}

fn invalid(path: &Path, reason: impl Display) -> Failure {
    Failure::new(Exit::Configuration, format!("{}: {reason}", path.display()))
}

impl WantedFile {
    pub fn read(env: &Env, path: &Path) -> Result<Self> {
        let text =
            files::read_text(env, path, FILE_BYTES_MAX).map_err(|error| invalid(path, error))?;
        let mut file: Self = serde_saphyr::from_str(&text).map_err(|error| invalid(path, error))?;
        file.check().map_err(|reason| invalid(path, reason))?;
        Ok(Self { path: path.to_owned(), ..file })
    }

    fn check(&mut self) -> Result<(), String> {
        if self.topics.is_none() && self.has_only_topics() {
            return Err("it has no topics, users, acls, quotas, groups or schemas".to_owned());
        }
        let mut names = BTreeSet::new();
        let mut check_once = |name: String| match names.replace(name) {
            Some(name) => Err(format!("{name} occurs twice")),
            None => Ok(()),
        };
        for WantedTopic { name, replicas, config, .. } in self.topics.iter_mut().flatten() {
            config.remove_units().map_err(|reason| format!("topic {name}: {reason}"))?;
            if *replicas == Some(0) {
                return Err(format!("topic {name} needs at least one replica"));
            }
            check_once(format!("topic {name}"))?;
        }
        for WantedGroup { name, config } in self.groups.iter_mut().flatten() {
            config.remove_units().map_err(|reason| format!("group {name}: {reason}"))?;
            check_once(format!("group {name}"))?;
        }
        let users = self.users.iter().flatten().map(|user| format!("user {}", user.name));
        let quotas = self.quotas.iter().flatten().map(|quota| format!("quota {}", quota.entity));
        users.chain(quotas).try_for_each(check_once)
    }

    pub fn has_only_topics(&self) -> bool {
        let Self { users, acls, quotas, groups, schemas, .. } = self;
        users.is_none()
            && acls.is_none()
            && quotas.is_none()
            && groups.is_none()
            && schemas.is_none()
    }

    /// A path in this file, which is relative to its directory.
    pub fn resolve(&self, path: &Path) -> PathBuf {
        self.path.parent().unwrap_or(Path::new("")).join(path)
    }

    /// An error in the entry for an object.
    pub fn invalid(&self, object: impl Display, reason: impl Display) -> Failure {
        invalid(&self.path, format_args!("{object}: {reason}"))
    }
}
