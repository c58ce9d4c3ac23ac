//! The rights of groups and roles, on each way that a request can take.

use std::sync::Arc;

use chronik_controller::{AlterRole, CreateAcls, Request, RoleAction};
use chronik_net::Connection;
use chronik_protocol::codec::Request as ProtocolRequest;
use chronik_protocol::header::{decode_response, encode_request};
use chronik_protocol::messages::{
    AclCreation, AlterRoleRequest, CreateAclsRequest, DescribeRolesRequest, FetchPartition,
    FetchRequest, FetchTopic, MetadataRequest,
};
use chronik_security::{Groups, Principal};
use chronik_types::TopicPartition;
use serde_json::json;

use super::{acls, ask, cluster, creation_of};
use crate::SchemaRegistry;
use crate::authorization::{CLUSTER_DENIED, TOPIC_DENIED};
use crate::request::client_relay::{self, ClientRequest};
use crate::testing::{Cluster, append, connection_of, send_frame_on};

/// A broker with these entries, in which the group devs has the role pay.
async fn with_role(texts: &[&str]) -> Cluster {
    let cluster = cluster(&[]).await;
    cluster.controller.handle(Request::CreateAcls(CreateAcls { acls: acls(texts) }));
    assert_eq!(ask(&cluster, "admin", 0, &role_creation()).await.error_code, 0);
    cluster
}

fn role_creation() -> AlterRoleRequest<'static> {
    AlterRoleRequest {
        action: AlterRoleRequest::CREATE,
        name: "pay".into(),
        add: vec!["Group:devs".into()],
        remove: Vec::new(),
    }
}

fn member_removal() -> Request {
    Request::AlterRole(AlterRole {
        name: "pay".to_owned(),
        action: RoleAction::Update,
        add: Vec::new(),
        remove: vec!["Group:devs".to_owned()],
    })
}

fn ann(groups: &[&str]) -> Principal {
    Principal::authenticated("ann").unwrap().with_groups(Groups::new(groups).unwrap())
}

async fn ask_on<R: ProtocolRequest<'static>>(
    cluster: &Cluster,
    connection: &Arc<Connection>,
    version: i16,
    request: &R,
) -> R::Response<'static> {
    let frame = encode_request(1, Some("test"), version, request).unwrap();
    let bytes = send_frame_on(cluster.broker(1), connection, frame).await.unwrap();
    decode_response::<R>(Vec::leak(bytes.to_vec()), version).unwrap().1
}

/// The error code of a fetch from the topic `open`.
async fn fetch(cluster: &Cluster, connection: &Arc<Connection>, max_wait_ms: i32) -> i16 {
    let partitions = vec![FetchPartition { partition_max_bytes: 1_000, ..Default::default() }];
    let request = FetchRequest {
        session_epoch: -1,
        max_bytes: 1_000,
        min_bytes: 1,
        max_wait_ms,
        topics: vec![FetchTopic { topic: "open".into(), partitions, ..Default::default() }],
        ..Default::default()
    };
    ask_on(cluster, connection, 11, &request).await.responses[0].partitions[0].error_code
}

#[tokio::test]
async fn an_entry_for_no_possible_group_can_be_restored_but_not_created() {
    let entry = "Group:* Read topic open";
    let cluster = with_role(&[entry]).await;
    let acl = acls(&[entry]).remove(0);
    assert!(cluster.broker(1).image().acls().contains(&acl));

    let creation = AclCreation {
        resource_type: acl.resource_type.code(),
        resource_name: "other".into(),
        resource_pattern_type: acl.pattern_type.code(),
        principal: "Group:*".into(),
        host: "*".into(),
        operation: acl.operation.code(),
        permission_type: acl.permission.code(),
    };
    let response =
        ask(&cluster, "admin", 1, &CreateAclsRequest { creations: vec![creation] }).await;
    assert!(response.results[0].error_message.as_ref().unwrap().contains("Group:*"));
    cluster.stop().await;
}

#[tokio::test]
async fn a_client_without_rights_on_the_cluster_sees_only_its_own_roles() {
    let cluster = with_role(&["viewer Describe cluster kafka-cluster"]).await;
    let all = DescribeRolesRequest { only_own: false, copied_by: None };
    assert_eq!(ask(&cluster, "viewer", 0, &all).await.roles[0].members, ["Group:devs"]);
    assert_eq!(ask(&cluster, "viewer", 0, &role_creation()).await.error_code, CLUSTER_DENIED);

    let connection = connection_of(Some(ann(&["devs"])));
    assert_eq!(ask_on(&cluster, &connection, 0, &all).await.error_code, CLUSTER_DENIED);
    let own =
        ask_on(&cluster, &connection, 0, &DescribeRolesRequest { only_own: true, copied_by: None })
            .await;
    assert_eq!(own.groups, ["devs"]);
    assert_eq!(own.own_roles, ["pay"]);
    assert!(own.is_enabled && own.roles.is_empty());
    cluster.stop().await;
}

#[tokio::test]
async fn a_waiting_fetch_gets_no_records_after_a_change_of_its_role() {
    let cluster = with_role(&["Role:pay Read topic open"]).await;
    let connection = connection_of(Some(ann(&["devs"])));
    assert_eq!(fetch(&cluster, &connection, 0).await, 0);

    let topic_id = cluster.controller.image().topic_named("open").unwrap().id;
    let revoke = async {
        cluster.controller.handle(member_removal());
        append(cluster.broker(1), TopicPartition { topic_id, partition: 0 }, "new").unwrap();
    };
    let (error, ()) = tokio::join!(fetch(&cluster, &connection, 30_000), revoke);
    assert_eq!(error, TOPIC_DENIED);
    cluster.stop().await;
}

#[tokio::test]
async fn a_new_login_ends_the_rights_of_the_earlier_groups() {
    let cluster = with_role(&["Role:pay Read topic open"]).await;
    let connection = connection_of(Some(ann(&["devs"])));
    assert_eq!(fetch(&cluster, &connection, 0).await, 0);

    connection.set_principal(ann(&["others"]));
    assert_eq!(fetch(&cluster, &connection, 0).await, TOPIC_DENIED);
    cluster.stop().await;
}

#[tokio::test]
async fn the_controller_makes_no_change_for_a_member_that_was_just_removed() {
    let cluster = with_role(&["Role:pay Create topic *"]).await;
    let connection = connection_of(Some(ann(&["devs"])));
    let first = ask_on(&cluster, &connection, 7, &creation_of("first")).await;
    assert_eq!(first.topics[0].error_code, 0);

    cluster.controller.precede_next_request(member_removal());
    let second = ask_on(&cluster, &connection, 7, &creation_of("second")).await;
    assert_eq!(second.topics[0].error_code, TOPIC_DENIED);
    cluster.stop().await;
}

#[tokio::test]
pub(crate) async fn a_relayed_request_has_the_groups_of_its_client() {
    let cluster = with_role(&["ann Describe topic *", "Role:pay !Describe topic secret"]).await;
    let connection = connection_of(Some(ann(&["devs"])));
    let request = MetadataRequest { topics: None, ..Default::default() };
    let frame = encode_request(1, Some("test"), 12, &request).unwrap().split_off(4).freeze();

    let message = ClientRequest::message(&connection, frame, chronik_peer::VERSIONS.max);
    let reply = client_relay::handle(cluster.broker(1), &message).await.unwrap().body();
    let (_, response) = decode_response::<MetadataRequest<'_>>(&reply, 12).unwrap();
    let names: Vec<_> = response.topics.iter().filter_map(|topic| topic.name.as_deref()).collect();
    assert!(names.contains(&"open") && !names.contains(&"secret"), "{names:?}");
    cluster.stop().await;
}

#[tokio::test]
async fn the_registry_applies_the_grants_and_denials_of_groups() {
    let cluster =
        with_role(&["Role:pay Write topic open", "Group:interns !Write topic open"]).await;
    let registry = SchemaRegistry(Arc::clone(&cluster.broker(1).features.registry));
    let body = json!({"schema": "\"int\""}).to_string();
    let path = "/subjects/open-value/versions";

    for (user, is_denied) in
        [(ann(&[]), true), (ann(&["devs", "interns"]), true), (ann(&["devs"]), false)]
    {
        let request = chronik_registry::Request::parse("POST", path, "", body.as_bytes()).unwrap();
        let response = registry.call(&user, [127, 0, 0, 1].into(), request).await;
        assert_eq!(response.status == 403, is_denied, "{user:?}: {}", response.body);
    }
    cluster.stop().await;
}
