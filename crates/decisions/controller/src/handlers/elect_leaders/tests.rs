use super::*;
use crate::request::{Request, Response};
use crate::testing::Cluster;

fn elect(
    cluster: &mut Cluster,
    election: ElectionType,
    partitions: Option<Vec<(String, Vec<i32>)>>,
) -> Vec<(String, i32, String)> {
    let request = ElectLeaders { election, partitions, best: Vec::new() };
    let Response::ElectLeaders(results) = cluster.commit_request(Request::ElectLeaders(request))
    else {
        panic!()
    };
    let text = |result: Result<(), ApiError>| match result {
        Ok(()) => "ok".to_owned(),
        Err(error) => error.code.name().to_owned(),
    };
    results.into_iter().map(|r| (r.topic, r.partition, text(r.result))).collect()
}

#[test]
fn preferred_leaders_are_elected_when_they_are_in_sync_again() {
    let mut cluster = Cluster::of(2);
    let partition = cluster.create_on(1, &[1, 2]);
    let one = || Some(vec![("t1".to_owned(), vec![0, 7]), ("none".to_owned(), vec![0])]);
    let outcomes = |results: Vec<(String, i32, String)>| {
        results.into_iter().map(|(_, _, outcome)| outcome).collect::<Vec<_>>()
    };
    let unknown = "UNKNOWN_TOPIC_OR_PARTITION";
    let results = elect(&mut cluster, ElectionType::Preferred, one());
    assert_eq!(outcomes(results), ["ELECTION_NOT_NEEDED", unknown, unknown]);
    cluster.fence(1);
    assert_eq!(cluster.leader_state(partition), (2, 1, vec![2]));
    cluster.send_heartbeat(1);
    let results = elect(&mut cluster, ElectionType::Preferred, one());
    assert_eq!(outcomes(results), ["PREFERRED_LEADER_NOT_AVAILABLE", unknown, unknown]);
    assert!(elect(&mut cluster, ElectionType::Unclean, None).is_empty());
}

#[test]
fn an_unclean_election_elects_an_active_replica() {
    let mut cluster = Cluster::of(2);
    let partition = cluster.create_on(1, &[1, 2]);
    cluster.fence(2);
    cluster.fence(1);
    cluster.send_heartbeat(2);
    assert_eq!(cluster.leader_state(partition), (-1, 1, vec![1]));
    let results = elect(&mut cluster, ElectionType::Unclean, None);
    assert_eq!(results, [("t1".to_owned(), 0, "ok".to_owned())]);
    assert_eq!(cluster.leader_state(partition), (2, 2, vec![2]));
    assert!(cluster.partition(partition).recovering);
}
