//! The diagnosis of outages, from the evidence of one node.

use std::collections::BTreeMap;
use std::path::Path;
use std::time::Duration;

use chronik_config_keys::ConfigMap;
use chronik_core::problem::{Kind, Problem};
use chronik_core::tasks;
use chronik_metadata::{DefaultMinIsr, MetadataImage};
use chronik_monitoring::problems::announcement::{Announcement, Announcer};
use chronik_monitoring::problems::diagnosis::{Contact, Evidence, Response, diagnose};
use chronik_monitoring::problems::kinds::{DISK_FULL, DISK_STALLED, NODE_DOWN};
use chronik_monitoring::problems::report::{NodeReport, Start};
use chronik_monitoring::problems::{local, partitions, *};
use chronik_types::{BrokerId, Monotonic, Timestamp};
use prost::Message as _;

use crate::testing::Cluster;

const NOW: Timestamp = Timestamp(1_000_000);
const NO_QUORUM: &str =
    "The metadata quorum has no leader, so topics, leaders and in-sync replicas cannot change.";

/// The report of a node that follows node 1 and does not reach `silent`.
fn follower(silent: &[i32]) -> NodeReport {
    let reached = (1..=3).filter(|node| !silent.contains(node)).collect();
    let version = "1.0".to_owned();
    let silent = silent.to_vec();
    NodeReport { version, leader: Some(1), reached, silent, ..NodeReport::default() }
}

fn leader(silent: &[i32]) -> NodeReport {
    NodeReport { has_lease: true, ..follower(silent) }
}

/// The contacts with the nodes 1 to 3, which have been in their state for a minute.
fn contacts(reports: [Option<NodeReport>; 3]) -> BTreeMap<BrokerId, Contact> {
    let contact = |report: Option<NodeReport>| Contact {
        response: report.map_or(Response::Silent, Response::Report),
        unchanged_for: Duration::from_secs(60),
    };
    (1..).map(BrokerId).zip(reports.map(contact)).collect()
}

fn list(
    observer: i32,
    contacts: &BTreeMap<BrokerId, Contact>,
    image: &MetadataImage,
) -> Vec<Problem> {
    let observer = BrokerId(observer);
    diagnose(&Evidence {
        now: NOW,
        observer,
        contacts,
        voters: &contacts.keys().copied().collect(),
        image,
        is_in_sync: partitions::are_in_sync(image),
        uneven: None,
        durability: &[],
        min_isr: DefaultMinIsr::new(image, observer, &ConfigMap::new()),
    })
}

/// The sentences, with consequences indented.
fn texts(problems: &[Problem]) -> Vec<String> {
    let text =
        |one: &Problem| format!("{}{}", if one.cause.is_some() { "  " } else { "" }, one.text);
    problems.iter().map(text).collect()
}

fn shown(observer: i32, reports: [Option<NodeReport>; 3]) -> Vec<String> {
    texts(&list(observer, &contacts(reports), &MetadataImage::default()))
}

#[test]
pub(crate) fn a_leader_without_a_lease_is_no_evidence() {
    assert_eq!(shown(2, [Some(leader(&[])), Some(follower(&[])), Some(follower(&[]))]), [""; 0]);
    assert_eq!(
        shown(2, [Some(follower(&[])), Some(follower(&[])), Some(follower(&[]))]),
        [NO_QUORUM]
    );
}

#[test]
fn all_nodes_describe_a_failing_connection_alike() {
    let expected = ["The network fails between nodes 1 and 2, although the nodes run."];
    let witness = || Some(NodeReport { lease_holder: Some(1), ..follower(&[]) });
    assert_eq!(shown(1, [Some(leader(&[2])), None, witness()]), expected);
    assert_eq!(shown(2, [None, Some(follower(&[1])), witness()]), expected);
    assert_eq!(shown(3, [Some(leader(&[2])), Some(follower(&[])), witness()]), expected);
}

#[test]
fn old_checks_of_other_nodes_do_not_blame_the_network() {
    let image = MetadataImage::default();
    let old = NodeReport { check_age_ms: 1_500, ..follower(&[]) };
    let mut just_failed = contacts([Some(leader(&[3])), Some(old), None]);
    just_failed.get_mut(&BrokerId(3)).unwrap().unchanged_for = Duration::from_secs(1);
    assert_eq!(texts(&list(1, &just_failed, &image)), ["Node 3 does not respond."]);

    let mut just_started = contacts([Some(leader(&[])), Some(follower(&[3])), Some(follower(&[]))]);
    just_started.get_mut(&BrokerId(3)).unwrap().unchanged_for = Duration::from_secs(1);
    assert_eq!(list(1, &just_started, &image), []);
}

#[test]
fn a_problem_starts_when_the_first_node_noticed_it() {
    let starts = vec![Start { id: "node_down".to_owned(), since_ms: 7 }];
    let fault = Problem::of_node(&DISK_FULL, BrokerId(2), "Full.".to_owned());
    let second = NodeReport { starts, faults: vec![fault], ..follower(&[3]) };
    let problems =
        list(1, &contacts([Some(leader(&[3])), Some(second), None]), &MetadataImage::default());
    let starts: Vec<_> = problems.iter().map(|one| (one.id.as_str(), one.since_ms)).collect();
    assert_eq!(starts, [("node_down", Some(7)), ("disk_full/2", Some(NOW.0))]);
}

#[tokio::test(flavor = "multi_thread")]
async fn consequences_follow_their_cause_also_if_the_image_cannot_change() {
    let cluster = Cluster::start(3, Duration::from_secs(30)).await;
    cluster.create_topic("first", 2, &[1, 2, 3]);
    cluster.create_topic("single", 1, &[3]);
    cluster.create_topic_with("strict", 1, &[1, 3], &[("min.insync.replicas", "2")]);
    let frozen = cluster.controller.image();
    cluster.fence(3);
    let fenced = cluster.controller.image();
    cluster.stop().await;

    let alone = list(1, &contacts([Some(follower(&[2, 3])), None, None]), &frozen);
    let offline = "  1 partition has no leader and cannot be read or written.";
    let blocked = "  3 partitions have too few in-sync replicas for writes with acks=all.";
    assert_eq!(
        texts(&alone),
        ["Nodes 2 and 3 do not respond.", &format!("  {NO_QUORUM}"), offline, blocked]
    );
    assert_eq!(alone[3].objects, ["topic/first", "topic/strict"]);

    let consequences = [
        offline,
        "  1 partition has too few in-sync replicas for writes with acks=all.",
        "  2 partitions have a replica that is not in sync.",
    ];
    for image in [&frozen, &fenced] {
        let problems = list(1, &contacts([Some(leader(&[3])), Some(follower(&[3])), None]), image);
        assert_eq!(texts(&problems), [&["Node 3 does not respond."], &consequences[..]].concat());
    }

    let faults = vec![Problem::of_node(&DISK_STALLED, BrokerId(3), "Stalled.".to_owned())];
    let third = NodeReport { faults, ..follower(&[]) };
    let problems =
        list(1, &contacts([Some(leader(&[])), Some(follower(&[])), Some(third)]), &fenced);
    let first = ["Stalled.", "  Node 3 runs, but is not active in the cluster."];
    assert_eq!(texts(&problems), [&first, &consequences[..]].concat());
}

#[test]
fn only_lasting_problems_are_announced() {
    let down = |nodes: &[i32]| {
        Problem::new(&NODE_DOWN, String::new()).nodes(nodes.iter().copied().map(BrokerId))
    };
    let mut announcer = Announcer::default();
    let mut at = |seconds, problems: &[Problem]| {
        announcer.changes(problems, Monotonic(Duration::from_secs(seconds)))
    };
    assert_eq!(at(0, &[down(&[3])]), []);
    assert_eq!(at(2, &[]), []);
    assert_eq!(at(4, &[down(&[3])]), []);
    assert_eq!(at(8, &[down(&[3])]), [Announcement::Began(down(&[3]))]);
    assert_eq!(at(10, &[down(&[3])]), []);
    assert_eq!(at(12, &[down(&[2, 3])]), [Announcement::Began(down(&[2, 3]))]);
    assert_eq!(at(14, &[]), [Announcement::Ended(down(&[2, 3]))]);
}

#[test]
fn disks_and_certificates_are_reported_before_they_fail() {
    let kind = |problem: Option<Problem>| problem.map(|problem| problem.kind).unwrap_or_default();
    let space = |free| kind(local::space(BrokerId(1), Path::new("/d"), free, 1_100, 100, true));
    let one_of_two = local::space(BrokerId(1), Path::new("/d"), 99, 1_100, 100, false).unwrap();
    assert!(one_of_two.text.ends_with("no records for the replicas there."));
    assert_eq!(
        [200, 199, 100, 99].map(space),
        ["", "disk_nearly_full", "disk_nearly_full", "disk_full"]
    );
    let day = |number: i64| Timestamp(number * 86_400_000);
    let certificate =
        |(days, now)| kind(local::certificate(BrokerId(1), "SSL", &(day(0)..day(days)), day(now)));
    let cases = [(365, 330), (365, 340), (10, 7), (10, 9), (10, 11)];
    let soon = "certificate_expiring";
    assert_eq!(cases.map(certificate), ["", soon, "", soon, "certificate_expired"]);
}

#[test]
fn a_report_matches_its_golden_file() {
    let fault = Problem {
        remedy: "remedy".to_owned(),
        command: Some("command".to_owned()),
        cause: Some("cause".to_owned()),
        ..Problem::of_node(&DISK_FULL, BrokerId(2), "text".to_owned()).topics(["t"]).since(NOW)
    };
    let report = NodeReport {
        faults: vec![fault],
        check_age_ms: 5,
        lease_holder: Some(1),
        starts: vec![Start { id: "id".to_owned(), since_ms: 7 }],
        ..leader(&[3])
    };
    chronik_golden::check("messages/health-report", "3", &report.encode_to_vec());
}

#[tokio::test]
async fn each_kind_has_an_alert_and_a_remedy_in_the_manual() {
    let manual = include_str!("../../../../../docs/operations.md");
    let alerts = include_str!("../../../../../packaging/prometheus/alerts.yml");
    let cluster = Cluster::start(1, Duration::from_secs(30)).await;
    let of_features = cluster.broker(1).core.features.iter().flat_map(|one| one.problem_kinds());
    for Kind { name, severity, .. } in kinds::KINDS.iter().chain(tasks::KINDS).chain(of_features) {
        assert!(manual.contains(&format!("| `{name}` | {} |", severity.name())), "{name}");
        assert!(alerts.contains(name), "{name}");
    }
}
