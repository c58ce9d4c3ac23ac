//! The connector plugins that the workers have, and their keys.

use std::collections::BTreeSet;

use chronik_admin::explanation::Cause;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::{
    CLASS, Cluster, Config, Result,
    client::path,
    secrets::{PasswordKeys, Secrets},
};

pub(super) const PLUGINS: &str = "/connector-plugins";

/// A class of connectors.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct Plugin {
    /// The value of `connector.class`.
    pub class: String,
    /// `source` or `sink`.
    #[serde(rename = "type")]
    pub kind: String,
    /// The version that the plugin reports.
    pub version: Option<String>,
}

/// A key in the configuration of a plugin.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct PluginKey {
    /// The key.
    pub name: String,
    /// Such as `STRING`, `INT` or `PASSWORD`.
    #[serde(rename = "type")]
    pub kind: String,
    /// Whether it has no default.
    #[serde(default)]
    pub required: bool,
    /// The default.
    pub default_value: Option<String>,
    /// The description of the plugin's authors.
    pub documentation: Option<String>,
}

impl Cluster {
    /// The plugins of one worker, by their class.
    ///
    /// # Errors
    /// No worker responds.
    pub async fn plugins(&self) -> Result<Vec<Plugin>> {
        let mut plugins: Vec<Plugin> = self.get(PLUGINS, &Secrets::default()).await?;
        plugins.sort_by(|a, b| a.class.cmp(&b.class));
        Ok(plugins)
    }

    /// The keys that a plugin adds to those of Connect.
    ///
    /// # Errors
    /// The worker lacks the plugin, or is older than Kafka 3.2.
    pub async fn plugin_keys(&self, class: &str) -> Result<Vec<PluginKey>> {
        self.get(&path(PLUGINS, class, "/config")?, &Secrets::default()).await
    }

    /// The secrets in the configurations of one connector. Its class can differ among them.
    pub(super) async fn secrets(&self, configs: &[&Config]) -> Secrets {
        let mut classes = Vec::from_iter(configs.iter().filter_map(|config| config.get(CLASS)));
        classes.dedup();

        let mut password_keys: PasswordKeys = (!classes.is_empty()).then(Default::default);
        for class in classes {
            let (Some(known), Ok(keys)) =
                (&mut password_keys, self.plugin_keys(class.trim()).await)
            else {
                return Secrets::new(None, BTreeSet::new(), configs);
            };
            known.extend(passwords(keys));
        }

        let parts = BTreeSet::from_iter(configs.iter().copied().flatten().filter_map(part_of));
        let mut unknown_keys = BTreeSet::new();
        for (prefix, class) in parts {
            let keys = match self.plugin_keys(class).await {
                Ok(keys) => keys,
                // The worker lacks the class, which is often a typing error. The class and the keys of other parts stay
                // visible for its repair.
                Err(error) if error.cause == Cause::NotFound => {
                    let is_setting = |key: &&String| {
                        key.strip_prefix(prefix)
                            .is_some_and(|rest| rest.starts_with('.') && rest != ".type")
                    };
                    let all = configs.iter().flat_map(|config| config.keys());
                    unknown_keys.extend(all.filter(is_setting).cloned());
                    continue;
                }
                // Any of its keys can be a password.
                Err(_) => return Secrets::new(None, BTreeSet::new(), configs),
            };
            if let Some(known) = &mut password_keys {
                known.extend(passwords(keys).map(|name| format!("{prefix}.{name}")));
            }
        }
        Secrets::new(password_keys, unknown_keys, configs)
    }
}

fn passwords(keys: Vec<PluginKey>) -> impl Iterator<Item = String> {
    keys.into_iter().filter(|key| key.kind == "PASSWORD").map(|key| key.name)
}

/// The prefix of the keys and the class, if this key selects a transform, a predicate or a converter.
fn part_of<'c>((key, class): (&'c String, &'c String)) -> Option<(&'c str, &'c str)> {
    let prefix = match Vec::from_iter(key.split('.'))[..] {
        ["key" | "value" | "header", "converter"] => key,
        ["transforms" | "predicates", _, "type"] => key.strip_suffix(".type")?,
        _ => return None,
    };
    Some((prefix, class.trim()))
}
