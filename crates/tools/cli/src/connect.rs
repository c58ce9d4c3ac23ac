//! The selection of the Kafka Connect cluster of a command.

use chronik_admin::explanation::Cause;
use chronik_connect::{self as connect, Cluster};

use crate::{
    context::Context,
    exit::Exit,
    failure::{Failure, Result},
};

/// The clusters of a command that needs at least one.
pub(crate) async fn required(context: &Context) -> Result<Vec<Cluster>> {
    let clusters = context.connect_clusters()?;
    if clusters.is_empty() {
        let failure = Failure::new(Exit::Configuration, "no Connect cluster is selected");
        return Err(failure.help(help_to_select(context).await));
    }
    Ok(clusters)
}

/// The cluster for a new connector, or for a question about plugins.
pub(crate) async fn only(context: &Context) -> Result<Cluster> {
    match <[Cluster; 1]>::try_from(required(context).await?) {
        Ok([only]) => Ok(only),
        Err(several) => Err(ambiguous("the profile has several Connect clusters", &several)),
    }
}

/// The cluster that has a connector. All must answer, because a change must not reach another connector of that name.
pub(crate) async fn of_connector(context: &Context, name: &str) -> Result<Cluster> {
    let clusters = match <[Cluster; 1]>::try_from(required(context).await?) {
        Ok([only]) => return Ok(only),
        Err(several) => several,
    };

    let mut found = Vec::new();
    for cluster in clusters {
        match cluster.summary(name).await {
            Ok(_) => found.push(cluster),
            Err(error) if error.cause == Cause::NotFound => {}
            Err(error) => {
                return Err(
                    Failure::from(error).help("`--connect NAME` selects one Connect cluster.")
                );
            }
        }
    }
    match <[Cluster; 1]>::try_from(found) {
        Ok([only]) => Ok(only),
        Err(none) if none.is_empty() => {
            Err(Failure::new(Exit::NotFound, format!("no Connect cluster has a connector {name}"))
                .help("`chronik connector list` shows all connectors."))
        }
        Err(several) => {
            Err(ambiguous(&format!("several Connect clusters have a connector {name}"), &several))
        }
    }
}

fn ambiguous(message: &str, clusters: &[Cluster]) -> Failure {
    let options =
        Vec::from_iter(clusters.iter().map(|cluster| format!("`--connect {}`", cluster.name())));
    Failure::usage(message).help(format!("Select one with {}.", options.join(" or ")))
}

/// It names the workers that announce themselves, if a broker responds.
pub(crate) async fn help_to_select(context: &Context) -> String {
    let announced = async { connect::announced_workers(&context.client().await.ok()?).await.ok() };
    let how = "Name a worker with `--connect URL`, or store it with `chronik profile set NAME --connect URL`.";
    match announced.await.filter(|urls| !urls.is_empty()) {
        Some(urls) => {
            format!("{how}\nThe members of this cluster's groups announce {}.", urls.join(", "))
        }
        None => how.to_owned(),
    }
}
