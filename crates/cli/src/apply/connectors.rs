//! The connectors of a file. Connect validates each changed one before anything is changed.

use std::collections::{BTreeMap, BTreeSet};

use chronik_admin::connect::{Cluster, ConnectorFile, Plan};
use chronik_env::Env;

use super::{
    Mode, Planner,
    change::{Action, Change, Kind},
    file::{WantedConnector, WantedFile},
    values::Difference,
};
use crate::{connector::read_file, failure::Result, output::plain};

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
            self.connector(cluster.plan_file(connector, self.mode == Mode::Prune).await?);
        }

        if self.mode != Mode::Prune {
            return Ok(());
        }
        for cluster in clusters {
            let Some(kept) = named.get(cluster.name()) else { continue };
            for other in cluster
                .list()
                .await?
                .into_iter()
                .filter(|connector| !kept.contains(&connector.name))
            {
                self.plan.warnings.push(plain(&other.effect_of_deletion()));
                self.add(Change::new(
                    Kind::Delete,
                    format!("connector {}", other.name),
                    Action::DeleteConnector(cluster.clone(), other.name),
                ));
            }
        }
        Ok(())
    }

    fn connector(&mut self, plan: Plan) {
        let object = format!("connector {}", plan.name());
        if plan.is_creation() {
            return self.add(Change::new(
                Kind::Create,
                object,
                Action::Connector(Some(Box::new(plan))),
            ));
        }

        // The removal of a key is skipped after a failure, so such a line has the request if there is one.
        let mut differences = plan.differences();
        differences.sort_by_key(|difference| difference.new.is_some());
        let mut request = Some(Box::new(plan));
        for one in differences {
            let shown = |value: Option<String>| value.as_deref().map(plain);
            let difference =
                Difference { key: plain(&one.key), old: shown(one.old), new: shown(one.new) };
            self.add(Change::of_key(object.clone(), difference, Action::Connector(request.take())));
        }
    }
}

fn read(env: &Env, file: &WantedFile, wanted: &WantedConnector) -> Result<ConnectorFile> {
    if let Some(key) = wanted.config.key_without_text() {
        return Err(file.invalid(
            "connectors",
            format!("{key} has no text as its value; write \"\" for an empty one"),
        ));
    }

    let mut connector = wanted
        .file
        .as_ref()
        .map(|path| read_file(env, &file.resolve(path)))
        .transpose()?
        .unwrap_or_default();
    connector.config.extend(wanted.config.pairs());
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
