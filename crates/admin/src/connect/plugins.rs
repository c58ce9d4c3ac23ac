//! The connector plugins that the workers have, and their keys.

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
#[cfg_attr(feature = "typescript", derive(ts_rs::TS))]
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
#[cfg_attr(feature = "typescript", derive(ts_rs::TS))]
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
                return Secrets::new(None, configs);
            };
            known.extend(keys.into_iter().filter(|key| key.kind == "PASSWORD").map(|key| key.name));
        }
        Secrets::new(password_keys, configs)
    }
}
