//! Sessions, invalid requests, rights and quotas.

use chronik_config::Authorizer;
use chronik_controller::{AlterClientQuotas, CreateAcls, DeleteAcls, QuotaChanges};
use chronik_security::acl::AclFilter;
use chronik_security::quota::Quota;

use super::*;
use crate::authorization::tests::acls;

#[tokio::test]
async fn the_end_of_a_session_or_its_connection_releases_the_records() {
    let queue = Queue::start().await;
    queue.produce("a", 3).await;
    let mut first = queue.member("first");
    let mut second = queue.member("second");
    assert_eq!(first.fetch(&[]).await, [(0, 2, 1)]);
    first.epoch = -1;
    assert_eq!(first.acknowledge(&[(0, 0, ACCEPT)]).await, ErrorCode::None);
    first.epoch = 1;
    assert_eq!(first.acknowledge(&[(1, 1, ACCEPT)]).await, ErrorCode::ShareSessionNotFound);
    assert_eq!(second.fetch(&[]).await, [(1, 2, 2)]);
    // All requests of these tests have connection 0.
    queue.leader().features.queues.close_connection(0);
    assert_eq!(queue.member("third").fetch(&[]).await, [(1, 2, 3)]);
    queue.cluster.stop().await;
}

#[tokio::test]
async fn a_fetch_of_a_replaced_session_acquires_nothing() {
    let queue = Queue::start().await;
    let mut old = queue.member("first");
    let mut new = queue.member("first");
    let (ranges, ()) = tokio::join!(old.fetch(&[]), async {
        queue.wait_for_start(0).await;
        assert_eq!(acquired(&new.fetch_within(&[], 0).await), []);
        queue.produce("a", 1).await;
    });
    assert_eq!((ranges, new.fetch(&[]).await), (vec![], vec![(0, 0, 1)]));
    queue.cluster.stop().await;
}

#[tokio::test]
async fn a_response_has_only_new_partitions_and_those_with_records_or_errors() {
    let queue = Queue::start().await;
    let mut member = queue.member("first");
    let mut request = member.request(&[], 0);
    request.topics[0]
        .partitions
        .push(ShareFetchPartition { partition_index: 7, ..Default::default() });
    let errors = |response| {
        partitions(&response)
            .map(|part| (part.partition_index, part.error_code))
            .collect::<Vec<_>>()
    };
    assert_eq!(errors(member.send(&request).await), [(0, 0), (7, 3)]);
    assert_eq!(errors(member.fetch_within(&[], 0).await), [(7, 3)]);
    let forgotten_topics_data =
        vec![ShareForgottenTopic { topic_id: queue.tp.topic_id.0, partitions: vec![7] }];
    let request = ShareFetchRequest { forgotten_topics_data, ..member.request(&[], 0) };
    assert_eq!(errors(member.send(&request).await), []);
    queue.cluster.stop().await;
}

#[tokio::test]
async fn invalid_requests_get_the_errors_of_kafka() {
    use ErrorCode::{InvalidRequest, InvalidShareSessionEpoch, ShareSessionLimitReached};
    let cluster = Cluster::with_group_settings(&[("group.share.max.share.sessions", "1")]).await;
    let queue = Queue::on(cluster, &[1]).await;
    queue.produce("a", 5).await;
    let mut member = queue.member("first");
    assert_eq!(member.fetch(&[]).await, [(0, 4, 1)]);
    let valid = || queue.member("second").request(&[], 0);
    for (request, expected) in [
        (ShareFetchRequest { group_id: None, ..valid() }, InvalidRequest),
        (ShareFetchRequest { member_id: Some("".into()), ..valid() }, InvalidRequest),
        (ShareFetchRequest { member_id: Some("m".repeat(37).into()), ..valid() }, InvalidRequest),
        (ShareFetchRequest { is_renew_ack: true, ..valid() }, InvalidRequest),
        (queue.member("second").request(&[(0, 0, ACCEPT)], 0), InvalidRequest),
        (
            ShareFetchRequest { share_session_epoch: 9, ..queue.member("first").request(&[], 0) },
            InvalidShareSessionEpoch,
        ),
        (valid(), ShareSessionLimitReached),
    ] {
        assert_eq!(code(member.send(&request).await.error_code), expected, "{request:?}");
    }
    assert_eq!(queue.leader().features.queues.session_report().refused, 1);
    for acknowledged in
        [&[(0, i64::MAX, ACCEPT)][..], &[(2, 4, ACCEPT), (0, 3, ACCEPT)], &[(0, 0, 9)]]
    {
        assert_eq!(member.acknowledge(acknowledged).await, InvalidRequest);
    }
    let response = member.fetch_within(&[(0, 0, RENEW)], 0).await;
    assert_eq!(code(response.responses[0].partitions[0].acknowledge_error_code), InvalidRequest);
    assert_eq!(queue.summary().unwrap().in_flight, 5);
    let updates = vec![FeatureUpdate { name: "share.version".into(), level: 0, upgrade_type: 3 }];
    queue
        .cluster
        .controller
        .handle(Request::UpdateFeatures(UpdateFeatures { updates, validate_only: false }));
    assert_eq!(member.acknowledge(&[(0, 0, ACCEPT)]).await, ErrorCode::UnsupportedVersion);
    queue.cluster.stop().await;
}

#[tokio::test]
async fn group_and_topic_require_the_right_to_read_also_while_a_fetch_waits() {
    let super_users = [format!("User:{ADMIN}")].into();
    let cluster = Cluster::restricted(Authorizer { super_users, allow_without_acl: false }).await;
    let queue = Queue::on(cluster, &[1]).await;
    let allow = |entry| {
        queue.cluster.controller.handle(Request::CreateAcls(CreateAcls { acls: acls(&[entry]) }))
    };
    let mut member = Member { user: "alice", ..queue.member("first") };
    assert_eq!(
        code(member.fetch_within(&[], 0).await.error_code),
        ErrorCode::GroupAuthorizationFailed
    );
    assert_eq!(member.acknowledge(&[(0, 0, ACCEPT)]).await, ErrorCode::GroupAuthorizationFailed);
    allow("alice Read group workers");
    member.epoch = 0;
    assert_eq!(
        partition_error(&member.fetch_within(&[], 0).await),
        ErrorCode::TopicAuthorizationFailed
    );
    assert_eq!(member.acknowledge(&[(0, 0, ACCEPT)]).await, ErrorCode::TopicAuthorizationFailed);
    allow("alice Read topic jobs");
    let (response, ()) = tokio::join!(member.fetch_within(&[], LONG_WAIT_MS), async {
        queue.wait_for_start(0).await;
        queue
            .cluster
            .controller
            .handle(Request::DeleteAcls(DeleteAcls { filters: vec![AclFilter::default()] }));
        allow("alice Read group workers");
        queue.produce("a", 1).await;
    });
    assert_eq!(partition_error(&response), ErrorCode::TopicAuthorizationFailed);
    assert_eq!(queue.summary().unwrap().in_flight, 0);
    queue.cluster.stop().await;
}

#[tokio::test]
async fn a_throttled_fetch_neither_locks_records_nor_uses_up_an_attempt() {
    let queue = Queue::start().await;
    queue.produce("a", 100).await;
    let quotas = vec![(Quota::ConsumerByteRate.key().to_owned(), Some(1.0))];
    let entities =
        vec![QuotaChanges { entity: vec![("user".into(), Some("alice".into()))], quotas }];
    queue
        .cluster
        .controller
        .handle(Request::AlterClientQuotas(AlterClientQuotas { entities, validate_only: false }));
    eventually("the quota applies", || queue.leader().quotas.has(Quota::ConsumerByteRate)).await;
    let response =
        Member { user: "alice", ..queue.member("first") }.fetch_within(&[], LONG_WAIT_MS).await;
    assert!(response.throttle_time_ms > 0 && response.responses.is_empty(), "{response:?}");
    assert_eq!(queue.member("second").fetch(&[]).await, [(0, 99, 1)]);
    queue.cluster.stop().await;
}
