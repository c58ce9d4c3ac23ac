//! Streams groups: the feature, the rights, and the creation of internal topics.

use chronik_controller::{FeatureUpdate, Request, UpdateFeatures};
use chronik_core::audit::Kind;
use chronik_protocol::messages::*;
use chronik_types::ErrorCode;
use chronik_types::internal_topics::CONSUMER_OFFSETS;

use super::{ask, cluster};
use crate::authorization::{GROUP_DENIED, TOPIC_DENIED};
use crate::testing::{Cluster, wait_for};

/// Joins a group whose topology reads a topic and has the changelog `store`, with this replication factor.
async fn join(
    cluster: &Cluster,
    user: &str,
    (group, source): (&'static str, &'static str),
    replication_factor: i16,
) -> StreamsGroupHeartbeatResponse<'static> {
    let topic_configs =
        vec![StreamsKeyValue { key: "cleanup.policy".into(), value: "compact".into() }];
    let subtopologies = vec![StreamsGroupHeartbeatSubtopology {
        subtopology_id: "0".into(),
        source_topics: vec![source.into()],
        state_changelog_topics: vec![StreamsTopicInfo {
            name: "store".into(),
            partitions: 0,
            replication_factor,
            topic_configs,
        }],
        ..Default::default()
    }];
    let request = StreamsGroupHeartbeatRequest {
        group_id: group.into(),
        member_id: "member".into(),
        rebalance_timeout_ms: 1_000,
        topology: Some(StreamsGroupHeartbeatTopology { epoch: 0, subtopologies }),
        active_tasks: Some(Vec::new()),
        standby_tasks: Some(Vec::new()),
        warmup_tasks: Some(Vec::new()),
        ..Default::default()
    };
    let heartbeat = async || ask(cluster, user, 1, &request).await;
    wait_for("the shard is loaded", heartbeat, |response| {
        !ErrorCode::from_code(response.error_code).unwrap().is_retriable()
    })
    .await
}

fn last_status(response: StreamsGroupHeartbeatResponse<'_>) -> String {
    response.status.unwrap().pop().unwrap().status_detail.into_owned()
}

#[tokio::test(flavor = "multi_thread")]
async fn internal_topics_are_created_with_the_rights_of_the_member() {
    let cluster = cluster(&[
        "* Read group app",
        "* Describe topic open",
        "reader Describe topic store",
        "creator All topic store",
    ])
    .await;
    cluster.create_topic(CONSUMER_OFFSETS, 1, &[1]);
    let app = ("app", "open");
    assert_eq!(
        join(&cluster, "admin", app, 0).await.error_code,
        ErrorCode::UnsupportedVersion.code()
    );
    let updates = vec![FeatureUpdate { name: "streams.version".into(), level: 1, upgrade_type: 1 }];
    cluster
        .controller
        .handle(Request::UpdateFeatures(UpdateFeatures { updates, validate_only: false }));
    let mut committed = cluster.broker(1).committed.clone();
    committed
        .wait_for(|committed| committed.image.feature("streams.version") == Some(1))
        .await
        .unwrap();

    assert_eq!(join(&cluster, "creator", ("other", "open"), 0).await.error_code, GROUP_DENIED);
    assert_eq!(join(&cluster, "creator", ("app", "secret"), 0).await.error_code, TOPIC_DENIED);
    assert_eq!(join(&cluster, "stranger", app, 0).await.error_code, TOPIC_DENIED);
    for source in [CONSUMER_OFFSETS, "a b"] {
        let response = join(&cluster, "admin", ("app", source), 0).await;
        assert_eq!(response.error_code, ErrorCode::StreamsInvalidTopology.code());
    }

    let denied = last_status(join(&cluster, "reader", app, 0).await);
    assert_eq!(
        denied,
        "Internal topics are missing: store; Unauthorized to CREATE on topics store."
    );
    let audit_log = &cluster.broker(1).audit_log;
    assert!(audit_log.actions(Kind::Denied).iter().any(|action| action == "Create Topic:store"));
    let failed = last_status(join(&cluster, "admin", ("replicated", "open"), 3).await);
    assert!(
        failed.contains("Creation failed: store (") && failed.contains("eplication factor"),
        "{failed}"
    );
    assert!(cluster.controller.image().topic_named("store").is_none());

    assert_eq!(
        last_status(join(&cluster, "creator", app, 0).await),
        "Internal topics are missing: store"
    );
    let image = cluster.controller.image();
    assert_eq!(image.topic_named("store").unwrap().configs["cleanup.policy"], "compact");

    let group_ids = vec!["replicated".into(), "app".into()];
    let describe = StreamsGroupDescribeRequest { group_ids, ..Default::default() };
    for (user, expected) in
        [("reader", [GROUP_DENIED, 0]), ("stranger", [GROUP_DENIED, TOPIC_DENIED])]
    {
        let groups = ask(&cluster, user, 1, &describe).await.groups;
        assert!(groups.iter().map(|group| group.error_code).eq(expected), "{groups:?}");
        assert_eq!(groups[1].topology.is_some(), user == "reader");
    }
    cluster.stop().await;
}
