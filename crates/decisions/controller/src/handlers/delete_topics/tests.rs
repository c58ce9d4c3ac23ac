use chronik_types::ErrorCode::{
    InvalidRequest, TopicDeletionDisabled, UnknownTopicId, UnknownTopicOrPartition,
};

use super::*;
use crate::request::{Request, Response};
use crate::testing::{Cluster, error_of, id, topic};

fn named(name: &str) -> TopicReference {
    TopicReference { name: Some(name.to_owned()), ..TopicReference::default() }
}

fn by_id(n: u8) -> TopicReference {
    TopicReference { name: None, topic_id: id(n) }
}

#[test]
fn topics_are_deleted_by_name_or_id_or_rejected_with_kafkas_errors() {
    let mut cluster = Cluster::of(1);
    for n in 1..=4 {
        cluster.create(topic(n, &format!("t{n}"), 1, 1)).unwrap();
    }
    let both = TopicReference { name: Some("t3".to_owned()), topic_id: id(3) };
    let topics = vec![
        named("t1"),
        by_id(2),
        both,
        TopicReference::default(),
        named("none"),
        by_id(99),
        named("t4"),
        named("t4"),
    ];
    let request = Request::DeleteTopics(DeleteTopics { topics, ..Default::default() });
    let Response::DeleteTopics(Ok(results)) = cluster.commit_request(request) else { panic!() };
    let seen: Vec<_> = results
        .iter()
        .map(|r| (r.name.as_deref(), r.result.as_ref().err().map(|error| error.code)))
        .collect();
    assert_eq!(
        seen,
        [
            (Some("t1"), None),
            (Some("t2"), None),
            (Some("t3"), Some(InvalidRequest)),
            (None, Some(InvalidRequest)),
            (Some("none"), Some(UnknownTopicOrPartition)),
            (None, Some(UnknownTopicId)),
            (Some("t4"), Some(InvalidRequest)),
        ]
    );
    let left: Vec<_> = cluster.committed.topics_by_name().map(|t| t.name.to_string()).collect();
    assert_eq!(left, ["t3", "t4"]);
}

#[test]
fn a_topic_referenced_by_name_and_by_id_is_not_deleted() {
    let mut cluster = Cluster::of(1);
    cluster.create(topic(1, "t", 1, 1)).unwrap();
    let topics = vec![named("t"), by_id(1)];
    let request = Request::DeleteTopics(DeleteTopics { topics, ..Default::default() });
    let Response::DeleteTopics(Ok(results)) = cluster.commit_request(request) else { panic!() };
    let [result] = results.as_slice() else { panic!("{results:?}") };
    assert_eq!((result.name.as_deref(), result.topic_id), (Some("t"), id(1)));
    assert_eq!(result.result.as_ref().unwrap_err().code, InvalidRequest);
    assert!(cluster.committed.topic_named("t").is_some());
}

#[test]
fn topic_deletion_can_be_disabled() {
    let mut cluster = Cluster::with(1, &[("delete.topic.enable", "false")]);
    cluster.create(topic(1, "t", 1, 1)).unwrap();
    let request =
        Request::DeleteTopics(DeleteTopics { topics: vec![named("t")], ..Default::default() });
    let Response::DeleteTopics(result) = cluster.commit_request(request) else { panic!() };
    assert_eq!(error_of(result).0, TopicDeletionDisabled);
}
