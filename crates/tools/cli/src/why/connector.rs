//! `chronik why connector`, and the part of `why group` about the sink that has the group.

use std::sync::Arc;

use chronik_admin::{
    command_line::command,
    findings::Finding,
    lookup::{Lookup, Unchecked},
};
use chronik_connect::{
    CHECKS, Cluster, ConnectorDiagnosis, ConnectorSummary, Kafka, announced_workers,
};
use chronik_registry_client::Decoder;
use futures_util::future::join_all;

use super::Diagnosis;
use crate::{connect, context::Context, failure::Result};

/// The start of the name of a sink's group, unless the sink has chosen another one.
const GROUP_PREFIX: &str = "connect-";

pub(super) async fn diagnose(context: &Context, name: &str) -> Result<Diagnosis> {
    let cluster = connect::of_connector(context, name).await?;
    let (connector, mut diagnosis) = examine(context, &cluster, name).await?;
    if !diagnosis.explains_standstill {
        diagnosis.findings.extend(next_step(&connector, diagnosis.lag));
    }
    Ok(in_common_form(name, diagnosis))
}

async fn examine(
    context: &Context,
    cluster: &Cluster,
    name: &str,
) -> Result<(ConnectorSummary, ConnectorDiagnosis)> {
    let description = cluster.describe(name, true).await?;
    let registry = context.optional_registry()?;
    let decoder =
        registry.map(|found| Decoder::new(found.registry, Arc::clone(&context.env.clock)));
    let connected = context.client().await;
    let kafka = match &connected {
        Ok(client) => Lookup::Known(Kafka { client, decoder: decoder.as_ref() }),
        Err(failure) => Lookup::Unavailable(failure.message.clone()),
    };

    let diagnosis = cluster.diagnose(&description, kafka).await;
    Ok((description.summary, diagnosis))
}

/// Where to look if all tasks run.
fn next_step(connector: &ConnectorSummary, lag: Option<i64>) -> Option<Finding> {
    let Some(group) = &connector.group else {
        let text = "All tasks run. A source also keeps that state while it retries a connection, which only the log of its worker shows.";
        return Some(Finding { text: text.to_owned(), evidence: None, command: None });
    };
    (lag > Some(0)).then(|| Finding {
        text: "All tasks run. The trend of its group shows whether the sink keeps up.".to_owned(),
        evidence: Some("A sink commits only once a minute by default, so its lag includes records that it has written.".to_owned()),
        command: Some(command(&["why", "group", group, "--for", "2m"])),
    })
}

fn in_common_form(name: &str, diagnosis: ConnectorDiagnosis) -> Diagnosis {
    Diagnosis {
        about: format!("connector/{name}"),
        state: diagnosis.state,
        findings: diagnosis.findings,
        checks: CHECKS.to_vec(),
        unchecked: diagnosis.unchecked,
        history: None,
    }
}

/// The findings about the sink of a group.
pub(super) struct SinkDiagnosis {
    pub diagnosis: Diagnosis,
    /// Whether they explain the lag of the group.
    pub explains_standstill: bool,
}

/// The diagnosis of the sink that has this group, if a selected Connect cluster has one with findings.
pub(super) async fn of_group(
    context: &Context,
    group: &str,
    unchecked: &mut Unchecked,
) -> Result<Option<SinkDiagnosis>> {
    let clusters = context.connect_clusters()?;
    let lists = join_all(clusters.iter().map(Cluster::list)).await;
    for (cluster, listed) in clusters.iter().zip(lists) {
        let connectors =
            Lookup::from(listed).or_note("its connector", unchecked).unwrap_or_default();
        let sink =
            connectors.into_iter().find(|connector| connector.group.as_deref() == Some(group));
        // Another Kafka cluster can have a sink of the same name.
        if let Some(sink) = sink
            && cluster
                .uses_other_kafka(
                    &context.client().await?.metadata(chronik_client::Topics::None).await?,
                )
                .await
                != Ok(true)
        {
            let (_, diagnosis) = examine(context, cluster, &sink.name).await?;
            let explains_standstill = diagnosis.explains_standstill;
            let diagnosis = in_common_form(&sink.name, diagnosis);
            let has_findings = !diagnosis.findings.is_empty();
            return Ok(has_findings.then_some(SinkDiagnosis { diagnosis, explains_standstill }));
        }
    }
    Ok(None)
}

/// How to see the tasks behind a group whose name is that of a sink, if no Connect cluster is selected.
pub(super) async fn hint_without_cluster(
    context: &Context,
    group: &str,
) -> Result<Option<Finding>> {
    let Some(name) = group.strip_prefix(GROUP_PREFIX) else { return Ok(None) };
    if !context.connect_clusters()?.is_empty() {
        return Ok(None);
    }

    // It is only a help to find the URL.
    let workers = announced_workers(&context.client().await?).await.unwrap_or_default();
    let url = workers.first().map_or("URL", String::as_str);
    Ok(Some(Finding {
        text: format!(
            "The group seems to belong to connector {name}. Only Kafka Connect knows whether its tasks have failed."
        ),
        evidence: (!workers.is_empty()).then(|| {
            format!("The members of this cluster's groups announce {}.", workers.join(", "))
        }),
        command: Some(command(&["why", "connector", name, "--connect", url])),
    }))
}
