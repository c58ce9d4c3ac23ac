//! End of the schema registry: each node must accept a write, and all must have the same content.

use std::collections::BTreeSet;

use chronik_registry::Response;
use chronik_registry::api::SchemaBody;
use chronik_types::internal_topics::SCHEMAS;

use super::client::{Client, request};
use super::{BACKOFF, copy};
use crate::checkers::Checked;
use crate::simulation::history::Topic;
use crate::simulation::samples::{self, CHANGING};
use crate::simulation::trace;
use crate::simulation::workload::settle::{RECOVERY_TIMEOUT_MS, end_of};

/// The most versions that one response lists.
const PAGE: usize = 1_000;

pub async fn run(client: &mut Client) {
    let begin = trace::now();
    while let Err(reason) = attempt(client).await {
        if trace::now() > begin + RECOVERY_TIMEOUT_MS {
            return trace::violation(format_args!("the schema registry does not settle: {reason}"));
        }
        tokio::time::sleep(BACKOFF * 10).await;
    }
}

async fn attempt(client: &mut Client) -> Checked {
    // With `metadata.acks=leader`, an acknowledged adoption can be lost.
    if client.stage.plan.fast_path && client.plan().copies > 0 {
        copy::adopt(client).await;
    }
    for node in 1..=client.stage.plan.nodes {
        let subject = CHANGING[node as usize % 3];
        let token = client.history().next_token();
        let version = client.register(node, subject, token).await;
        let version = version.ok_or_else(|| format!("node {node} accepts no registration"))?;
        // Then no version has the highest ID.
        if !client.remove(node, subject, Some(version.number), true).await {
            return Err(format!("node {node} accepts no deletion"));
        }
    }
    let mut content = Vec::new();
    let mut lists = [Vec::new(), Vec::new()];
    for (list, deleted) in lists.iter_mut().zip([false, true]) {
        let mut is_full = true;
        while is_full {
            let target = format!("/schemas?offset={}&limit={PAGE}&deleted={deleted}", list.len());
            let response = read_everywhere(client, &target).await?;
            let page: Vec<SchemaBody> = serde_json::from_str(&response.body).expect("is a list");
            is_full = page.len() == PAGE;
            list.extend(page);
            content.push((request("GET", &target, &[]), response));
        }
    }
    for target in samples::subjects().map(|subject| format!("/config/{subject}")) {
        let response = read_everywhere(client, &target).await?;
        content.push((request("GET", &target, &[]), response));
    }
    register_log(client).await?;
    trace::check(check_versions(client, lists));
    client.history().content = Some(content);
    Ok(())
}

/// The response that all nodes have for a request.
async fn read_everywhere(client: &Client, target: &str) -> Result<Response, String> {
    let mut first: Option<Response> = None;
    for machine in &client.stage.machines {
        let response = machine.call_registry(request("GET", target, &[])).await;
        let response = response.filter(|response| response.status < 500);
        let response = response.ok_or_else(|| format!("node {} cannot read", machine.id))?;
        let first = first.get_or_insert_with(|| response.clone());
        if *first != response {
            let difference = samples::difference(&first.body, &response.body);
            return Err(format!("nodes 1 and {} differ in {target}: {difference}", machine.id));
        }
    }
    Ok(first.expect("there is a node"))
}

/// Adds `_schemas` to the logs whose replicas are compared.
async fn register_log(client: &mut Client) -> Checked {
    let cluster = &mut client.cluster;
    cluster.refresh().await;
    let tp = cluster.partition_of(SCHEMAS).ok_or("the topic is unknown")?;
    let leader = cluster.leader(tp).filter(|_| cluster.topics[&tp.topic_id.0].in_sync);
    let leader = leader.ok_or("not all replicas are in sync")?;
    let end = end_of(cluster, tp, leader).await.ok_or("the end offset is unknown")?;
    let history = &client.stage.history;
    history.read_to_end(tp, end);
    history.final_names.borrow_mut().insert(tp.topic_id.0, SCHEMAS.to_owned());
    let topic = Topic { name: SCHEMAS.to_owned(), is_compacted: true, ..Topic::default() };
    history.topics.borrow_mut().insert(tp.topic_id.0, topic);
    Ok(())
}

/// Checks the lists of all versions, the first without soft-deleted ones.
fn check_versions(client: &Client, lists: [Vec<SchemaBody>; 2]) -> Checked {
    let [live, all] = lists
        .map(|list| list.iter().map(|body| client.see(body)).collect::<Result<BTreeSet<_>, _>>());
    client.history().registry.check_end(&live?, &all?)
}
