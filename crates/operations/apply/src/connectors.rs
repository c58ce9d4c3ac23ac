//! The connectors of a file. Connect validates each changed one before anything is changed.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use chronik_admin::{
    failure::{Failure, FailureKind, Result},
    text::plain,
};
use chronik_connect::{
    CONCURRENCY, Cluster, ConnectorFile, ConnectorHealth, Plan, STEADY_TIME, mask_patterns,
};
use chronik_env::Env;
use futures_util::{StreamExt as _, stream};

use super::{
    Kind, Mode, Planner,
    change::{Action, Change},
    file::{WantedConnector, WantedFile},
    values::Difference,
};

impl Planner<'_> {
    pub(super) async fn connectors(
        &mut self,
        clusters: &[Cluster],
        file: &WantedFile,
    ) -> Result<()> {
        // Workers need the brokers, which are not ready before the end of their setup.
        if self.mode == Mode::Start {
            self.plan.warnings.push(
                "a start leaves out `connectors`; run `chronik apply` when the workers are up"
                    .to_owned(),
            );
            return Ok(());
        }

        // With several clusters, only those that the file names are pruned.
        let mut named: BTreeMap<&str, BTreeSet<String>> = BTreeMap::new();
        if let [only] = clusters {
            named.entry(only.name()).or_default();
        }
        let mut existing = Vec::new();
        for wanted in file.connectors.iter().flatten() {
            let connector = read(self.client.env(), file, wanted)?;
            let name = connector
                .name()
                .ok_or_else(|| file.invalid("connectors", "one has no `name`"))?
                .to_owned();
            let cluster = cluster_of(clusters, wanted)
                .map_err(|reason| file.invalid(format!("connector {name}"), reason))?;
            if !named.entry(cluster.name()).or_default().insert(name.clone()) {
                return Err(file.invalid(format!("connector {name}"), "it occurs twice"));
            }
            let plan = cluster.plan_file(connector, self.mode == Mode::Prune).await?;
            self.check_deleted_topics(&plan).await;
            let plan = Arc::new(plan);
            if !plan.is_creation() {
                existing.push(Arc::clone(&plan));
            }
            self.connector(plan);
        }

        if self.mode != Mode::Prune {
            return Ok(());
        }
        let mut deletes_any = false;
        for cluster in clusters {
            let Some(kept) = named.get(cluster.name()) else { continue };
            for other in cluster
                .list()
                .await?
                .into_iter()
                .filter(|connector| !kept.contains(&connector.name))
            {
                deletes_any = true;
                self.plan.warnings.push(plain(&other.effect_of_deletion()));
                self.add(Change::new(
                    Kind::Delete,
                    format!("connector {}", other.name),
                    Action::DeleteConnector(cluster.clone(), other.name),
                ));
            }
        }
        if deletes_any {
            self.warn_of_idle(&existing).await;
        }
        Ok(())
    }

    /// A user can stop a failed connector that was meant to replace a deleted one. A stopped connector is no failure.
    async fn warn_of_idle(&mut self, connectors: &[Arc<Plan>]) {
        for plan in connectors {
            // An unknown state fails the check before the deletions.
            if plan.state().await.is_ok_and(|connector| connector.health == ConnectorHealth::Idle) {
                let text = format!(
                    "connector {} is paused or stopped, so it does not take over the work of a deleted one",
                    plan.name()
                );
                self.plan.warnings.push(plain(&text));
            }
        }
    }

    /// A file often lacks the topics that Connect has created.
    async fn check_deleted_topics(&mut self, connector: &Plan) {
        let deleted = Vec::from_iter(self.plan.deleted_topics.iter().map(|topic| &*topic.name));
        if deleted.is_empty() {
            return;
        }

        let name = connector.name();
        let mut used = BTreeSet::from_iter(connector.configured_among(&deleted));
        match connector.active_topics().await {
            Ok(active) => {
                used.extend(deleted.iter().filter(|topic| active.iter().any(|own| own == *topic)))
            }
            // The configuration of a source often does not name its topics.
            Err(error) => {
                let text = format!(
                    "connector {name} may use a topic that is deleted, because its topics are unknown: {error}"
                );
                self.plan.warnings.push(plain(&text));
            }
        }

        for topic in used {
            let text = format!(
                "connector {name} uses topic {topic}; add that topic to the file to keep it"
            );
            self.plan.warnings.push(plain(&text));
        }
    }

    fn connector(&mut self, plan: Arc<Plan>) {
        let object = format!("connector {}", plan.name());
        if plan.is_creation() {
            return self.add(Change::new(Kind::Create, object, Action::Connector(Some(plan))));
        }

        let mut differences = plan.differences();
        if differences.is_empty() {
            return self.plan.unchanged_connectors.push(plan);
        }

        // The removal of a key is skipped after a failure, so such a line has the request if there is one.
        differences.sort_by_key(|difference| difference.new.is_some());
        let mut request = Some(plan);
        for one in differences {
            let shown = |value: Option<String>| value.as_deref().map(plain);
            let difference =
                Difference { key: plain(&one.key), old: shown(one.old), new: shown(one.new) };
            self.add(Change::of_key(object.clone(), difference, Action::Connector(request.take())));
        }
    }
}

/// How long a connector is watched before it counts as running.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Watch {
    /// For a few seconds. A task that has just started can still fail at its first record.
    UntilSteady,
    /// Only if it seems to have failed. A run without differences then takes no longer than its requests.
    IfUnhealthy,
}

/// Fails if a connector does not reach its state, as `connector create` does.
pub(super) async fn check_states(connectors: Vec<Arc<Plan>>, watch: Watch) -> Result<()> {
    let checks = stream::iter(connectors).map(|plan| fault(plan, watch));
    let outcomes: Vec<_> = checks.buffered(CONCURRENCY).collect().await;

    let faults = Vec::from_iter(outcomes.into_iter().flatten());
    if faults.is_empty() {
        return Ok(());
    }
    Err(Failure::new(FailureKind::ConditionNotMet, plain(&faults.join("; ")))
        .help("`chronik why connector NAME` shows the cause."))
}

/// Fails unless the connectors of a file run, so that what they replace can be removed.
pub(super) async fn check_replacements(
    started: Vec<Arc<Plan>>,
    unchanged: Vec<Arc<Plan>>,
) -> Result<()> {
    // An interrupted run can have started one of the unchanged connectors a moment ago. One pause serves them all, while a
    // watch of each would take minutes for a large file.
    if started.is_empty() && !unchanged.is_empty() {
        tokio::time::sleep(STEADY_TIME).await;
    }

    check_states(started, Watch::UntilSteady).await?;
    check_states(unchanged, Watch::IfUnhealthy).await
}

async fn fault(plan: Arc<Plan>, watch: Watch) -> Option<String> {
    if watch == Watch::IfUnhealthy
        && plan.state().await.is_ok_and(|connector| connector.health < ConnectorHealth::Warn)
    {
        return None;
    }

    match plan.outcome().await {
        Ok(connector) if connector.health < ConnectorHealth::Warn => None,
        Ok(connector) => {
            Some(format!("connector {} is stored, but {}", plan.name(), connector.state_text()))
        }
        Err(error) => {
            Some(format!("connector {} is stored, but its state is unknown: {error}", plan.name()))
        }
    }
}

fn read(env: &Env, file: &WantedFile, wanted: &WantedConnector) -> Result<ConnectorFile> {
    let mut connector = wanted
        .file
        .as_ref()
        .map(|path| ConnectorFile::read(env, &file.resolve(path)))
        .transpose()?
        .unwrap_or_default();
    for (key, value) in &wanted.config {
        let no_value = || {
            let reason =
                format!("{} has no value; write \"\" for an empty one", mask_patterns(key));
            file.invalid("connectors", reason)
        };
        connector.config.insert(key.clone(), value.clone().ok_or_else(no_value)?);
    }
    if let Some(name) = &wanted.name {
        connector.set_name(name);
    }
    Ok(connector)
}

fn cluster_of<'c>(
    clusters: &'c [Cluster],
    wanted: &WantedConnector,
) -> Result<&'c Cluster, String> {
    let names = || Vec::from_iter(clusters.iter().map(Cluster::name)).join(", ");
    match (&wanted.cluster, clusters) {
        (None, [only]) => Ok(only),
        (None, _) => Err(format!("it needs `cluster` with one of {}", names())),
        (Some(name), _) => {
            let found = clusters.iter().find(|cluster| cluster.name() == name);
            found.ok_or_else(|| {
                format!("the command has no Connect cluster {name}, only {}", names())
            })
        }
    }
}
