//! The file of `apply`: its format and its checks. A section that is missing leaves its objects alone.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt::Display,
    path::{Path, PathBuf},
};

use chronik_admin::{
    failure::{Failure, Result},
    files,
};
use chronik_connect::mask_patterns;
use chronik_env::Env;
use serde::{Deserialize, de::IgnoredAny};

use super::values::{Config, count, or_empty};

const FILE_BYTES_MAX: u64 = 16 << 20;
/// Limit of the keys and values, with each use of an anchor expanded. 100,000 topics with ten settings have 3 million.
const NODES_MAX: usize = 4_000_000;

#[derive(Debug, Default, Deserialize)]
pub(super) struct WantedFile {
    pub topics: Option<Vec<WantedTopic>>,
    pub users: Option<Vec<WantedUser>>,
    pub roles: Option<Vec<WantedRole>>,
    pub acls: Option<Vec<WantedAcl>>,
    pub quotas: Option<Vec<WantedQuota>>,
    pub groups: Option<Vec<WantedGroup>>,
    pub schemas: Option<Vec<WantedSchema>>,
    pub connectors: Option<Vec<WantedConnector>>,
    /// Sections that begin with `x-` hold anchors, as in Compose files. Others are errors.
    #[serde(flatten)]
    other_sections: BTreeMap<String, IgnoredAny>,
    #[serde(skip)]
    pub path: PathBuf,
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct WantedTopic {
    pub name: String,
    #[serde(default, deserialize_with = "count")]
    pub partitions: Option<i32>,
    #[serde(default, deserialize_with = "count")]
    pub replicas: Option<i16>,
    #[serde(default, deserialize_with = "or_empty")]
    pub config: Config,
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct WantedUser {
    pub name: String,
    pub password_env: Option<String>,
    pub password_file: Option<PathBuf>,
    #[serde(default, deserialize_with = "or_empty")]
    pub mechanisms: Vec<String>,
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct WantedRole {
    pub name: String,
    #[serde(default, deserialize_with = "or_empty")]
    pub members: Vec<String>,
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct WantedAcl {
    /// A user, `Group:NAME` or `Role:NAME`.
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
    #[serde(deserialize_with = "or_empty")]
    pub limits: Config,
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct WantedGroup {
    pub name: String,
    #[serde(default, deserialize_with = "or_empty")]
    pub config: Config,
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct WantedSchema {
    pub subject: String,
    pub file: PathBuf,
    pub compatibility: Option<String>,
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct WantedConnector {
    /// By default that in its file.
    pub name: Option<String>,
    /// The name of its Connect cluster, if the profile has several.
    pub cluster: Option<String>,
    pub file: Option<PathBuf>,
    /// These keys replace those of the file. A value keeps its spelling, because `012345` can be a password.
    #[serde(default, deserialize_with = "or_empty")]
    pub config: BTreeMap<String, Option<String>>,
}

fn invalid(path: &Path, reason: impl Display) -> Failure {
    Failure::invalid(format!("{}: {reason}", path.display()))
}

/// The defaults of the parser refuse a file in which 100 topics share one anchor. The size after the expansion is limit enough.
fn yaml_options(shows_lines: bool) -> serde_saphyr::Options {
    // A map or list has one event at its start and one at its end.
    let events_max = 2 * NODES_MAX;
    serde_saphyr::options! {
        with_snippet: shows_lines,
        budget: serde_saphyr::budget! {
            enforce_alias_anchor_ratio: false,
            max_nodes: NODES_MAX,
            max_events: events_max,
            max_aliases: NODES_MAX,
            max_merge_keys: NODES_MAX,
        },
        alias_limits: serde_saphyr::alias_limits! { max_total_replayed_events: events_max },
    }
}

impl WantedFile {
    pub fn read(env: &Env, path: &Path) -> Result<Self> {
        let text =
            files::read_text(env, path, FILE_BYTES_MAX).map_err(|error| invalid(path, error))?;

        // The lines around an error can have the passwords of a connector, also if the name of their section has a slip.
        let options = yaml_options(!text.to_lowercase().contains("connector"));
        // Empty documents, such as the one after a final `---`, are skipped.
        let mut documents: Vec<Self> = serde_saphyr::from_multiple_with_options(&text, options)
            .map_err(|error| invalid(path, mask_patterns(&error.to_string())))?;
        if documents.len() > 1 {
            return Err(invalid(path, "it has several YAML documents; join their sections in one"));
        }

        let mut file = documents.pop().unwrap_or_default();
        file.check().map_err(|reason| invalid(path, reason))?;
        Ok(Self { path: path.to_owned(), ..file })
    }

    fn check(&mut self) -> Result<(), String> {
        if let Some(name) = self.other_sections.keys().find(|name| !name.starts_with("x-")) {
            return Err(format!(
                "unknown field `{name}`, expected one of topics, users, roles, acls, quotas, groups, schemas, connectors"
            ));
        }
        if self.topics.is_none() && self.has_only_topics() {
            return Err(
                "it has no topics, users, roles, acls, quotas, groups, schemas or connectors"
                    .to_owned(),
            );
        }

        let mut names = BTreeSet::new();
        let mut check_once = |name: String| match names.replace(name) {
            Some(name) => Err(format!("{name} occurs twice")),
            None => Ok(()),
        };

        let mut by_metric_name = BTreeMap::new();
        for WantedTopic { name, replicas, config, .. } in self.topics.iter_mut().flatten() {
            config.remove_units().map_err(|reason| format!("topic {name}: {reason}"))?;
            if *replicas == Some(0) {
                return Err(format!("topic {name} needs at least one replica"));
            }
            check_once(format!("topic {name}"))?;
            if let Some(other) = by_metric_name.insert(name.replace('.', "_"), name.clone()) {
                return Err(format!(
                    "topics {other} and {name} collide, because `.` counts as `_`"
                ));
            }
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
        let Self { users, roles, acls, quotas, groups, schemas, connectors, .. } = self;
        users.is_none()
            && roles.is_none()
            && acls.is_none()
            && quotas.is_none()
            && groups.is_none()
            && schemas.is_none()
            && connectors.is_none()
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
