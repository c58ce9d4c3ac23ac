//! The creation of a connector, or a change of its keys: what differs, whether Connect accepts it, and the request.

use std::collections::BTreeMap;

use chronik_admin::explanation::Cause;
use serde::{Deserialize, Serialize, de::IgnoredAny};
use serde_json::json;
use utoipa::ToSchema;

use super::{
    CLASS, Cluster, Config, ConnectorFile, ConnectorSummary, Error, MASK, NAME, Result,
    client::{connector_path, path},
    error::excerpt,
    plugins::PLUGINS,
    remedy::DEAD_LETTER_TOPIC,
    secrets::Secrets,
    state::{Entry, PAUSED, RUNNING, STOPPED},
    subscription::Subscription,
};

/// The status with which a worker before Kafka 3.8 refuses PATCH.
const METHOD_NOT_ALLOWED: u16 = 405;

/// Keys with their new values; `None` removes a key.
type Changes = BTreeMap<String, Option<String>>;

/// A key that changes, with masks in the place of secrets. So both values can look the same.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, ToSchema)]
pub struct ConnectorDifference {
    /// The key.
    pub key: String,
    /// Null if it is not set.
    pub old: Option<String>,
    /// Null if it is removed.
    pub new: Option<String>,
}

/// A configuration that Connect has found valid, and has not stored yet.
pub struct Plan {
    cluster: Cluster,
    name: String,
    /// `None` for a new connector.
    old: Option<Config>,
    new: Config,
    /// The state that the connector will have.
    state: String,
    secrets: Secrets,
}

#[derive(Deserialize)]
struct Validation {
    configs: Vec<ValidatedKey>,
}

#[derive(Deserialize)]
struct ValidatedKey {
    value: Option<Verdict>,
}

#[derive(Deserialize)]
struct Verdict {
    name: String,
    errors: Vec<String>,
}

impl Cluster {
    /// Plans a new connector.
    ///
    /// # Errors
    /// It exists, or its configuration is invalid.
    pub async fn plan_creation(&self, file: ConnectorFile) -> Result<Plan> {
        let name = file.check()?.to_owned();
        match self.entry(&name).await {
            Err(error) if error.cause == Cause::NotFound => self.plan_new(&name, file).await,
            Err(error) => Err(error),
            Ok(_) => Err(Error::invalid(format!("connector {name} exists already"))
                .help("`chronik connector alter` changes its keys, and `chronik apply` makes it match a file.")),
        }
    }

    /// Plans a change of some keys. The others keep their values, also those that users see only as masks.
    ///
    /// # Errors
    /// The connector does not exist, or its new configuration is invalid.
    pub async fn plan_change(&self, name: &str, changes: Changes) -> Result<Plan> {
        if changes.get(NAME).is_some_and(|new| new.as_deref() != Some(name)) {
            return Err(Error::invalid(
                "a connector cannot be renamed, because its offsets belong to its name",
            ));
        }

        let entry = self.entry(name).await?;
        let old = entry.config();
        let new = changed(old.clone(), &changes);
        self.plan(name, Some(old), new, entry.own_state()).await
    }

    /// Plans what makes a connector match a file. Keys that the file lacks are removed only if `prunes` is set.
    ///
    /// # Errors
    /// The new configuration is invalid.
    pub async fn plan_file(&self, file: ConnectorFile, prunes: bool) -> Result<Plan> {
        let name = file.check()?.to_owned();
        let entry = match self.entry(&name).await {
            Err(error) if error.cause == Cause::NotFound => {
                return self.plan_new(&name, file).await;
            }
            entry => entry?,
        };

        let old = entry.config();
        let mut new = if prunes { Config::new() } else { old.clone() };
        new.extend(file.config);
        new.insert(NAME.to_owned(), name.clone());
        self.plan(&name, Some(old), new, entry.own_state()).await
    }

    async fn plan_new(&self, name: &str, mut file: ConnectorFile) -> Result<Plan> {
        file.set_name(name);
        let state = file.initial_state.as_deref().unwrap_or(RUNNING);
        if ![RUNNING, PAUSED, STOPPED].contains(&state) {
            return Err(Error::invalid(format!(
                "`initial_state` must be {RUNNING}, {PAUSED} or {STOPPED}"
            )));
        }
        self.plan(name, None, file.config, state).await
    }

    async fn plan(
        &self,
        name: &str,
        old: Option<Config>,
        new: Config,
        state: &str,
    ) -> Result<Plan> {
        let configs = Vec::from_iter(old.iter().chain([&new]));
        let secrets = self.secrets(&configs).await;
        let state = if [PAUSED, STOPPED].contains(&state) { state } else { RUNNING };
        let plan = Plan {
            cluster: self.clone(),
            name: name.to_owned(),
            old,
            new,
            state: state.to_owned(),
            secrets,
        };

        if !plan.changes().is_empty() {
            plan.refuse_masks()?;
            plan.validate().await?;
        }
        Ok(plan)
    }
}

impl Plan {
    /// The name of the connector.
    #[must_use]
    pub fn name(&self) -> &str {
        &self.name
    }

    /// Whether the connector is new.
    #[must_use]
    pub fn is_creation(&self) -> bool {
        self.old.is_none()
    }

    /// The keys that change, which are all keys of a new connector.
    #[must_use]
    pub fn differences(&self) -> Vec<ConnectorDifference> {
        let difference = |(key, new): (String, Option<String>)| {
            let old = self.old.as_ref().and_then(|old| old.get(&key));
            let masked = |value: &String| self.secrets.mask_value(&key, value);
            ConnectorDifference { old: old.map(masked), new: new.as_ref().map(masked), key }
        };
        self.changes().into_iter().map(difference).collect()
    }

    /// Those of `topics` that the new configuration selects, or has as its dead letter queue.
    #[must_use]
    pub fn configured_among<'t>(&self, topics: &[&'t str]) -> Vec<&'t str> {
        let value = |key: &str| self.new.get(key).map(|text| text.trim());
        let subscription = Subscription::new(value);
        let is_read = subscription.matcher();
        let dead_letters = value(DEAD_LETTER_TOPIC);
        topics
            .iter()
            .copied()
            .filter(|topic| is_read(topic) || dead_letters == Some(topic))
            .collect()
    }

    /// The topics that the connector has written or read so far.
    ///
    /// # Errors
    /// The workers do not track topics, or do not respond.
    pub async fn active_topics(&self) -> Result<Vec<String>> {
        if self.is_creation() {
            return Ok(Vec::new());
        }
        self.cluster.active_topics(&self.name).await
    }

    /// Stores the configuration.
    ///
    /// # Errors
    /// Connect refuses it, or does not confirm it.
    pub async fn apply(&self) -> Result<()> {
        let Self { cluster, name, secrets, .. } = self;
        if self.is_creation() {
            let mut body = json!({"name": name, "config": self.new});
            // Workers before Kafka 3.7 do not know this field.
            if let Some(fields) = body.as_object_mut().filter(|_| self.state != RUNNING) {
                fields.insert("initial_state".to_owned(), self.state.as_str().into());
            }
            cluster.send::<IgnoredAny>("POST", "/connectors", Some(&body), secrets).await?;

            // The next request must find the connector. It exists, whatever the result of this wait is.
            let is_unknown = |entry: &Result<Entry>| {
                entry.as_ref().is_err_and(|error| error.cause == Cause::NotFound)
            };
            let _ = cluster.current_entry(name, is_unknown).await;
            return Ok(());
        }

        // Only the changed keys are sent, so that a change of another key by someone else stays.
        let changes = self.changes();
        let target = connector_path(name, "/config")?;
        match cluster.send::<IgnoredAny>("PATCH", &target, Some(&json!(changes)), secrets).await {
            Err(error) if error.status == Some(METHOD_NOT_ALLOWED) => {
                let merged = changed(cluster.entry(name).await?.config(), &changes);
                cluster
                    .send::<IgnoredAny>("PUT", &target, Some(&json!(merged)), secrets)
                    .await
                    .map(drop)
            }
            result => result.map(drop),
        }
    }

    /// The present state of the connector.
    ///
    /// # Errors
    /// It does not exist, or no worker responds.
    pub async fn state(&self) -> Result<ConnectorSummary> {
        self.cluster.summary(&self.name).await
    }

    /// The state after [`Self::apply`], when the tasks have started with the new configuration.
    ///
    /// # Errors
    /// No worker responds.
    pub async fn outcome(&self) -> Result<ConnectorSummary> {
        self.cluster.settled(&self.name, &self.state).await
    }

    fn changes(&self) -> Changes {
        let old_value = |key: &String| self.old.as_ref().and_then(|old| old.get(key));
        let set = self.new.iter().filter(|(key, value)| old_value(key) != Some(*value));
        let removed =
            self.old.iter().flat_map(Config::keys).filter(|key| !self.new.contains_key(*key));
        set.map(|(key, value)| (key.clone(), Some(value.clone())))
            .chain(removed.map(|key| (key.clone(), None)))
            .collect()
    }

    /// A user who copies a configuration from a page would replace its passwords by their masks.
    fn refuse_masks(&self) -> Result<()> {
        let masked = self
            .changes()
            .into_iter()
            .filter(|(_, value)| value.as_ref().is_some_and(|value| value.contains(MASK)));
        let reason = format!(
            "{MASK} only stands for a secret; enter the whole value, or leave the key unchanged"
        );
        self.refuse(masked.map(|(key, _)| (key, reason.clone())).collect())
    }

    async fn validate(&self) -> Result<()> {
        let Some(class) = self.new.get(CLASS).map(|class| class.trim()) else {
            return self.refuse(BTreeMap::from([(
                CLASS.to_owned(),
                "each connector needs this key".to_owned(),
            )]));
        };
        let target = path(PLUGINS, class, "/config/validate")?;
        let validation: Validation =
            match self.cluster.send("PUT", &target, Some(&json!(self.new)), &self.secrets).await {
                Ok(validation) => validation,
                Err(error) => return self.explain_failed_validation(class, error).await,
            };

        let mut invalid_keys = BTreeMap::new();
        for mut verdict in validation.configs.into_iter().filter_map(|key| key.value) {
            verdict.errors.dedup();
            if !verdict.errors.is_empty() {
                invalid_keys.insert(
                    excerpt(&verdict.name),
                    excerpt(&self.secrets.mask_text(&verdict.errors.join(" "))),
                );
            }
        }
        self.refuse(invalid_keys)
    }

    /// Connect has no verdict about a class that it lacks, but an error with a list of all plugins.
    async fn explain_failed_validation(&self, class: &str, error: Error) -> Result<()> {
        let short_name = class.rsplit('.').next().unwrap_or(class);
        let is_missing = error.status.is_some()
            && self.cluster.plugins().await.is_ok_and(|plugins| {
                let is_alias = short_name == class;
                !plugins.iter().any(|plugin| {
                    plugin.class == class || (is_alias && plugin.class.contains(short_name))
                })
            });
        if !is_missing {
            return Err(error.help("The validation has failed, so nothing was changed."));
        }

        let reason = "the worker has no such plugin; `chronik connector plugins` lists those in its plugin.path";
        self.refuse(BTreeMap::from([(CLASS.to_owned(), reason.to_owned())]))
    }

    /// Fails if there are any.
    fn refuse(&self, invalid_keys: BTreeMap<String, String>) -> Result<()> {
        if invalid_keys.is_empty() {
            return Ok(());
        }
        let lines: String =
            invalid_keys.iter().map(|(key, reason)| format!("\n  {key}: {reason}")).collect();
        let message = format!(
            "the configuration of connector {} is invalid; nothing was changed{lines}",
            self.name
        );
        Err(Error { invalid_keys, ..Error::invalid(message) })
    }
}

fn changed(mut config: Config, changes: &Changes) -> Config {
    for (key, value) in changes {
        match value {
            Some(value) => config.insert(key.clone(), value.clone()),
            None => config.remove(key),
        };
    }
    config
}
