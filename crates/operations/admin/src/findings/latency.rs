//! Reasons why requests are slow, from their phases and the disks of the nodes.

use std::collections::BTreeMap;

use super::{Finding, enumerate, short_time};
use crate::{
    history::MinuteSummary,
    measurements::{ApiLatency, ClientUsage, DiskTimes, Latency},
    units,
};

/// What [`findings_of_latency`] checks.
pub const LATENCY_CHECKS: &[&str] =
    &["nodes", "disk syncs", "network", "memory", "followers", "heavy clients"];

/// Requests that take less on average are not slow.
const SLOW_REQUEST_MS: f64 = 20.0;
/// Disks whose median sync takes less are not slow.
const SLOW_SYNC_MS: f64 = 10.0;
const SLOW_SYNC_EFFECT: &str =
    "Each acknowledged record waits for a sync. journal.dir on a faster disk shortens it.";
/// A disk stands out if its slowest writes take this multiple of those of most other nodes.
const SLOWER_FACTOR: f64 = 4.0;
/// A client that sends fewer bytes per second is not heavy.
const HEAVY_RATE_MIN: f64 = 1e6;
/// A heavy client sends at least this share of the bytes of all clients.
const HEAVY_SHARE_MIN: f64 = 0.25;
/// The APIs whose time applications notice, the most important first.
const APIS: [&str; 3] = ["Produce", "Fetch", "OffsetCommit"];
/// The phases except the wait that a client requests, with their meaning and a command that helps.
const PHASES: [(&str, &str, &[&str]); 7] = [
    ("read", "receiving the request", &["doctor"]),
    (
        "queue",
        "waiting for memory, for space in the journal or for a transaction",
        &["events", "--since", "1h"],
    ),
    ("append", "checking and appending the records", &["top"]),
    ("journal", "the sync of the journal", &["events", "--since", "1h"]),
    ("followers", "waiting for the slowest follower", &["cluster", "status"]),
    ("process", "the work of the node", &["top"]),
    ("write", "sending the response", &["doctor"]),
];

/// The time of the most important API that has requests, and its largest part.
#[must_use]
pub fn state_of_latency(latency: &Latency) -> String {
    match important(latency).chain(&latency.apis).find_map(explain) {
        Some(Finding { text, evidence, .. }) => format!("{text} {}", evidence.unwrap_or_default()),
        None => "No request was measured in the last ten minutes.".to_owned(),
    }
}

/// The reasons for slow requests, the most urgent ones first.
#[must_use]
pub fn findings_of_latency(latency: &Latency, clients: &[ClientUsage]) -> Vec<Finding> {
    let missing =
        latency.missing.iter().map(|node| {
            Finding::new(format!("Node {node} does not respond. Its requests are missing."))
                .command(&["events", "--about", &format!("node/{node}")])
        });
    let disks = latency.disks.iter();
    let disks =
        disks.filter_map(|disk| slow_syncs(disk).or_else(|| slow_writes(disk, &latency.disks)));
    let slow = important(latency).filter(|api| work(api) >= SLOW_REQUEST_MS).filter_map(explain);
    let delays: Vec<_> = disks.chain(double_writes(&latency.disks)).chain(slow).collect();

    let has_busy_disk = latency.disks.iter().any(|disk| disk.write_p99 >= Some(SLOW_REQUEST_MS));
    let heavy = heaviest_client(clients).filter(|_| has_busy_disk || !delays.is_empty());
    missing.chain(store_replication(latency)).chain(delays).chain(heavy).collect()
}

/// The wait for the object store, which looks like slow followers.
fn store_replication(latency: &Latency) -> Option<Finding> {
    let nodes: Vec<String> = latency.store_replication_nodes.iter().map(i32::to_string).collect();
    let subject = match nodes.as_slice() {
        [] => return None,
        [node] => format!("Node {node} replicates"),
        _ => format!("The nodes {} replicate", enumerate(nodes.into_iter())),
    };
    let text = format!(
        "{subject} topics through the object store, so acks=all and consumers wait about 300 ms longer."
    );
    let evidence = "This is the price of cross.rack.replication=store. Give Java producers batch.size=262144 and linger.ms=100. An idempotent librdkafka producer can write only about 15 batches a second to each broker, so keep its batch.size and raise linger.ms. Use another producer for urgent topics; see docs/cloud-cost.md#what-you-give-up.";
    Some(Finding::new(text).evidence(evidence.to_owned()))
}

fn slow_syncs(disk: &DiskTimes) -> Option<Finding> {
    let sync = disk.sync.filter(|sync| *sync >= SLOW_SYNC_MS)?;
    let text = format!("Disk syncs on node {} take {}.", disk.node, short_time(sync));
    Some(Finding::new(text).evidence(SLOW_SYNC_EFFECT.to_owned()))
}

/// A disk at its limit has fast syncs, but some of its writes wait for long.
fn slow_writes(disk: &DiskTimes, all: &[DiskTimes]) -> Option<Finding> {
    let p99 = |disk: &DiskTimes| Some(disk.write_p99?.max(disk.sync_p99?));
    let own = p99(disk)?;
    let mut others: Vec<f64> =
        all.iter().filter(|other| other.node != disk.node).filter_map(p99).collect();
    others.sort_by(f64::total_cmp);
    let usual = *others.get(others.len() / 2)?;
    if own < SLOW_REQUEST_MS.max(usual * SLOWER_FACTOR) {
        return None;
    }

    let text = format!(
        "The slowest disk writes take {} on node {}, and {} on other nodes.",
        short_time(own),
        disk.node,
        short_time(usual)
    );
    let evidence = "The disk can be at its limit of bytes or operations, or have another user. See `iostat -x` on the machine.";
    Some(Finding::new(text).evidence(evidence.to_owned()))
}

/// The saturated disks whose throughput a second volume would about double.
fn double_writes(disks: &[DiskTimes]) -> Option<Finding> {
    let saturated = disks.iter().filter(|disk| disk.needs_journal_volume);
    let nodes: Vec<String> = saturated.map(|disk| disk.node.to_string()).collect();
    let text = match nodes.as_slice() {
        [] => return None,
        [node] => format!("The disk of node {node} is saturated, and writes most bytes twice."),
        _ => format!(
            "The disks of the nodes {} are saturated, and write most bytes twice.",
            enumerate(nodes.into_iter())
        ),
    };
    let evidence = "Small batches are written to the journal and later to a segment. A small second volume for the journal can nearly double the throughput; see docs/sizing.md#journal-volume.";
    Some(Finding::new(text).evidence(evidence.to_owned()))
}

/// The client that sends a large part of all bytes, to all nodes together.
fn heaviest_client(clients: &[ClientUsage]) -> Option<Finding> {
    let mut rates: BTreeMap<_, f64> = BTreeMap::new();
    for client in clients {
        if let (Some(id), Some(user), Some(host)) =
            (&client.client_id, &client.principal, &client.host)
        {
            *rates.entry((id, user, host)).or_default() += client.received_rate;
        }
    }

    let ((id, user, host), rate) = rates.into_iter().max_by(|a, b| a.1.total_cmp(&b.1))?;
    let share = rate / clients.iter().map(|client| client.received_rate).sum::<f64>();
    if rate < HEAVY_RATE_MIN || share < HEAVY_SHARE_MIN {
        return None;
    }

    let text = format!(
        "Client {id} of {user} at {host} writes {}/s, which is {:.0} % of all writes.",
        units::bytes(rate as i64),
        share * 100.0
    );
    let evidence = "On a busy disk, the topics that write most wait first. Their requests count in the averages.";
    Some(Finding::new(text).evidence(evidence.to_owned()).command(&["top"]))
}

/// The operations that were slow in a past minute, with their milliseconds.
pub(crate) fn findings_of_minute(minute: &MinuteSummary) -> Vec<(&str, f64, Finding)> {
    let node = minute.node;
    let disk = minute.sync_ms.filter(|sync| *sync >= SLOW_SYNC_MS).map(|sync| {
        let text = format!("Disk syncs on node {node} took {}.", short_time(sync));
        ("Disk", sync, Finding::new(text).evidence(SLOW_SYNC_EFFECT.to_owned()))
    });
    let requests = minute.apis.iter().filter(|api| work(api) >= SLOW_REQUEST_MS).map(|api| {
        let text = format!("{} requests on node {node} took {}.", api.api, short_time(work(api)));
        let evidence = explain(api).and_then(|finding| finding.evidence);
        (api.api.as_str(), work(api), Finding { evidence, ..Finding::new(text) })
    });
    disk.into_iter().chain(requests).collect()
}

fn important(latency: &Latency) -> impl Iterator<Item = &ApiLatency> {
    APIS.iter().filter_map(|name| latency.apis.iter().find(|api| api.api == *name))
}

fn work(api: &ApiLatency) -> f64 {
    PHASES.iter().filter_map(|(phase, ..)| api.phases.get(*phase)).sum()
}

fn explain(api: &ApiLatency) -> Option<Finding> {
    let measured = PHASES.iter().filter_map(|phase| Some((*api.phases.get(phase.0)?, phase)));
    let (time, (_, meaning, command)) = measured.max_by(|a, b| a.0.total_cmp(&b.0))?;
    let text = format!("{} requests take {} on average.", api.api, short_time(work(api)));
    let evidence = format!("The largest part is {meaning}: {}.", short_time(time));
    Some(Finding::new(text).evidence(evidence).command(command))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn latency(followers: f64, sync: f64, missing: &[i32]) -> Latency {
        let phases = [("journal", 0.5), ("followers", followers), ("wait", 500.0)];
        let phases = phases.map(|(phase, time)| (phase.to_owned(), time)).into();
        Latency {
            store_replication_nodes: Vec::new(),
            apis: vec![ApiLatency { api: "Produce".to_owned(), requests: 9, phases }],
            slowest: Vec::new(),
            disks: vec![DiskTimes {
                node: 3,
                sync: Some(sync),
                sync_p99: None,
                write_p99: None,
                needs_journal_volume: false,
            }],
            missing: missing.to_vec(),
        }
    }

    fn client(node: i32, id: &str, received_rate: f64) -> ClientUsage {
        ClientUsage {
            node,
            client_id: Some(id.to_owned()),
            principal: Some("User:etl".to_owned()),
            host: Some("192.0.2.7".to_owned()),
            software: None,
            connections: 1,
            request_rate: 1.0,
            received_rate,
            sent_rate: 0.0,
            segment_rate: 0.0,
            errors: 0,
            throttled: 0.0,
            fetch_pause_ms: None,
            fetch_response_ms: None,
        }
    }

    #[test]
    fn the_wait_for_the_store_is_named_before_the_slow_followers() {
        let through_store =
            Latency { store_replication_nodes: vec![1, 2], ..latency(280.0, 0.5, &[]) };
        let findings = findings_of_latency(&through_store, &[]);
        assert!(findings[0].text.starts_with("The nodes 1, 2 replicate topics through"));
        assert!(findings[0].evidence.as_ref().unwrap().contains("batch.size"));
        assert_eq!(findings_of_latency(&latency(280.0, 0.5, &[]), &[]).len(), findings.len() - 1);
    }

    #[test]
    fn the_heaviest_client_of_all_nodes_is_named_if_requests_are_slow() {
        let clients = [client(1, "import", 3e6), client(2, "import", 3e6), client(1, "shop", 4e6)];
        let text = findings_of_latency(&latency(90.0, 2.0, &[]), &clients).pop().unwrap().text;
        assert!(text.starts_with("Client import of User:etl at 192.0.2.7 writes "), "{text}");
        assert!(text.ends_with("60 % of all writes."), "{text}");

        assert_eq!(heaviest_client(&[client(1, "shop", 1e4)]), None);
    }

    #[test]
    fn a_journal_volume_is_advised_for_double_writes() {
        let mut latency = latency(0.2, 2.0, &[]);
        latency.disks[0].needs_journal_volume = true;
        let [finding] = &findings_of_latency(&latency, &[])[..] else { panic!("one finding") };
        assert_eq!(finding.text, "The disk of node 3 is saturated, and writes most bytes twice.");
        assert!(finding.evidence.as_ref().unwrap().contains("docs/sizing.md#journal-volume"));
    }

    #[test]
    fn a_requested_wait_is_not_slow() {
        let latency = latency(0.2, 0.4, &[]);
        assert_eq!(findings_of_latency(&latency, &[client(1, "import", 50e6)]), []);
        let state = "Produce requests take 0.7 ms on average. The largest part is the sync of the journal: 0.5 ms.";
        assert_eq!(state_of_latency(&latency), state);
    }

    #[test]
    fn lost_nodes_slow_disks_and_slow_requests_are_found() {
        let findings = findings_of_latency(&latency(211.5, 210.0, &[2]), &[]);
        let texts: Vec<_> = findings.iter().map(|finding| &finding.text).collect();
        let expected = [
            "Node 2 does not respond. Its requests are missing.",
            "Disk syncs on node 3 take 210 ms.",
            "Produce requests take 212 ms on average.",
        ];
        assert_eq!(texts, expected);
    }

    #[test]
    fn a_disk_at_its_limit_is_named_if_the_others_are_not() {
        let texts = |writes: [f64; 3]| {
            let disk = |(node, write)| DiskTimes {
                node,
                sync: Some(0.5),
                sync_p99: Some(1.0),
                write_p99: Some(write),
                needs_journal_volume: false,
            };
            let disks = (1..).zip(writes).map(disk).collect();
            let findings = findings_of_latency(&Latency { disks, ..latency(0.2, 0.5, &[]) }, &[]);
            Vec::from_iter(findings.into_iter().map(|finding| finding.text))
        };
        let expected = "The slowest disk writes take 190 ms on node 3, and 2.5 ms on other nodes.";
        assert_eq!(texts([2.0, 2.5, 190.0]), [expected]);
        assert!(texts([80.0, 90.0, 190.0]).is_empty() && texts([1.0, 1.0, 15.0]).is_empty());
    }
}
