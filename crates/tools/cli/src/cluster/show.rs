//! Output of the cluster state: aligned columns or JSON.

use std::fmt::Write as _;

use chronik_admin::{
    quorum::{Lag, MetadataRole},
    status::{Node, Status, UnhealthyPartition},
};
use chronik_types::HostPort;
use serde_json::{Value, json};

use crate::{
    columns::{Align, Cell, Column, ids, table},
    style,
};

/// Limit of partitions in the table.
const UNHEALTHY_SHOWN_MAX: usize = 20;

const NODES: [Column<Node>; 9] = [
    Column { title: "NODE", align: Align::Left, cell: |node| node.id.to_string().into() },
    Column { title: "ROLES", align: Align::Left, cell: |node| roles(node).join(",").into() },
    Column {
        title: "STATE",
        align: Align::Left,
        cell: |node| match state(node) {
            "active" => Cell::new("active", style::GOOD),
            state @ ("fenced" | "down" | "unknown") => Cell::new(state, style::BAD),
            state => state.into(),
        },
    },
    Column {
        title: "METADATA",
        align: Align::Left,
        cell: |node| Cell::known(node.metadata.map(role_name)),
    },
    Column { title: "LAG", align: Align::Left, cell: |node| Cell::known(node.lag.map(lag_text)) },
    Column {
        title: "ADDRESS",
        align: Align::Left,
        cell: |node| Cell::known(node.address.as_ref()),
    },
    Column { title: "RACK", align: Align::Left, cell: |node| Cell::known(node.rack.as_ref()) },
    Column { title: "LEADS", align: Align::Left, cell: |node| node.leads.to_string().into() },
    Column {
        title: "IN SYNC",
        align: Align::Left,
        cell: |node| match node.in_sync < node.replicas {
            true => Cell::new(format!("{}/{}", node.in_sync, node.replicas), style::WARN),
            false => format!("{}/{}", node.in_sync, node.replicas).into(),
        },
    },
];

const UNHEALTHY: [Column<UnhealthyPartition>; 4] = [
    Column {
        title: "PARTITION",
        align: Align::Left,
        cell: |row| format!("{}-{}", row.topic, row.partition).into(),
    },
    Column { title: "LEADER", align: Align::Left, cell: |row| Cell::known(row.leader) },
    Column { title: "REPLICAS", align: Align::Left, cell: |row| ids(&row.replicas).into() },
    Column { title: "IN SYNC", align: Align::Left, cell: |row| ids(&row.isr).into() },
];

pub(super) fn text(status: &Status, width: Option<usize>) -> String {
    let leader = status.leader.map_or("no leader".to_owned(), |id| format!("leader {id}"));
    let mut text = format!("cluster {}: {leader}", status.cluster_id);
    if status.term >= 0 {
        let _ = write!(text, ", term {}", status.term);
    }
    if let Some(end) = status.log_end {
        let _ = write!(text, ", metadata log end {end}");
    }
    text.push_str("\n\n");
    text.push_str(&table(&NODES, &status.nodes, width));
    let _ = writeln!(
        text,
        "\n{} partitions, {} without a leader, {} under-replicated",
        status.partitions,
        status.offline(),
        status.under_replicated()
    );
    if !status.unhealthy.is_empty() {
        text.push('\n');
        let shown = status.unhealthy.len().min(UNHEALTHY_SHOWN_MAX);
        text.push_str(&table(&UNHEALTHY, status.unhealthy.split_at(shown).0, width));
        let more = status.unhealthy.len() - shown;
        if more > 0 {
            let _ = writeln!(text, "{more} more partitions; `--format json` lists all");
        }
    }
    text
}

fn lag_text(lag: Lag) -> String {
    match (lag.entries, lag.millis) {
        (0, _) => "0".to_owned(),
        (entries, None) => entries.to_string(),
        (entries, Some(millis)) => format!("{entries} ({millis} ms)"),
    }
}

fn roles(node: &Node) -> Vec<&'static str> {
    let roles = [(node.broker, "broker"), (node.controller, "controller")];
    roles.into_iter().filter(|(has, _)| *has).map(|(_, name)| name).collect()
}

/// The broker state. Nodes that are only controllers have none; nodes that only occur in replica lists are
/// unknown.
pub(crate) fn state(node: &Node) -> &'static str {
    match node.fenced {
        Some(true) => "fenced",
        _ if node.is_down => "down",
        Some(false) => "active",
        None if node.controller => "-",
        None => "unknown",
    }
}

fn role_name(role: MetadataRole) -> &'static str {
    match role {
        MetadataRole::Leader => "leader",
        MetadataRole::Voter => "voter",
        MetadataRole::Observer => "observer",
    }
}

pub(crate) fn json(status: &Status) -> Value {
    let nodes: Vec<Value> = status.nodes.iter().map(node_json).collect();
    let unhealthy: Vec<Value> = status.unhealthy.iter().map(unhealthy_json).collect();
    json!({
        "cluster_id": status.cluster_id,
        "leader": status.leader,
        "term": status.term,
        "metadata_log_end": status.log_end,
        "nodes": nodes,
        "partitions": {
            "total": status.partitions,
            "offline": status.offline(),
            "under_replicated": status.under_replicated(),
            "unhealthy": unhealthy,
        },
        "unchecked": status.unchecked,
    })
}

fn node_json(node: &Node) -> Value {
    json!({
        "id": node.id,
        "roles": roles(node),
        "state": state(node),
        "metadata": node.metadata.map(role_name),
        "lag_entries": node.lag.map(|lag| lag.entries),
        "lag_ms": node.lag.and_then(|lag| lag.millis),
        "address": node.address.as_ref().map(HostPort::to_string),
        "rack": node.rack,
        "leads": node.leads,
        "replicas": node.replicas,
        "in_sync": node.in_sync,
    })
}

fn unhealthy_json(partition: &UnhealthyPartition) -> Value {
    json!({
        "topic": partition.topic,
        "partition": partition.partition,
        "leader": partition.leader,
        "replicas": partition.replicas,
        "isr": partition.isr,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn status(unhealthy: i32) -> Status {
        let node = Node {
            id: 1,
            broker: true,
            controller: true,
            fenced: Some(false),
            is_down: false,
            metadata: Some(MetadataRole::Leader),
            lag: Some(Lag { entries: 0, millis: Some(0) }),
            address: HostPort::parse("localhost:9092"),
            rack: None,
            leads: 2,
            replicas: 3,
            in_sync: 3,
        };
        let stopped = Node {
            id: 2,
            controller: true,
            metadata: Some(MetadataRole::Voter),
            lag: Some(Lag { entries: 12, millis: Some(1500) }),
            replicas: 3,
            ..Node::default()
        };
        let partition = |partition| UnhealthyPartition {
            topic: "t".into(),
            partition,
            leader: (partition > 0).then_some(1),
            replicas: vec![1, 2],
            isr: if partition > 0 { vec![1] } else { vec![] },
        };
        Status {
            unchecked: chronik_admin::lookup::Unchecked::default(),
            cluster_id: "abc".into(),
            leader: Some(1),
            term: 3,
            log_end: Some(40),
            nodes: vec![node, stopped],
            partitions: 3,
            unhealthy: (0..unhealthy).map(partition).collect(),
        }
    }

    #[test]
    fn table_has_aligned_columns() {
        let expected = "\
cluster abc: leader 1, term 3, metadata log end 40

NODE  ROLES              STATE   METADATA  LAG           ADDRESS         RACK  LEADS  IN SYNC
1     broker,controller  active  leader    0             localhost:9092  -     2      3/3
2     controller         -       voter     12 (1500 ms)  -               -     0      0/3

3 partitions, 1 without a leader, 2 under-replicated

PARTITION  LEADER  REPLICAS  IN SYNC
t-0        -       1,2       -
t-1        1       1,2       1
";
        let shown = |status| anstream::adapter::strip_str(&text(&status, None)).to_string();
        assert_eq!(shown(status(2)), expected);
        assert!(shown(status(25)).ends_with("5 more partitions; `--format json` lists all\n"));
        assert!(shown(status(0)).ends_with("0 under-replicated\n"));
    }

    #[test]
    fn json_contains_all_values() {
        let shown = json(&status(25));
        assert_eq!(shown["nodes"][1]["lag_ms"], 1500);
        assert_eq!(shown["nodes"][0]["roles"], json!(["broker", "controller"]));
        assert_eq!(shown["partitions"]["unhealthy"].as_array().unwrap().len(), 25);
        assert_eq!(shown["partitions"]["offline"], 1);
    }
}
