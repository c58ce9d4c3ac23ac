//! The questions of tools about rights.

use chronik_core::audit::Kind;
use chronik_protocol::codec::{Encode, Writer};
use chronik_protocol::header::encode_request;
use chronik_protocol::messages::*;
use chronik_security::acl::{Operation, ResourceType};
use chronik_types::ErrorCode;

use super::{ask, cluster};
use crate::authorization::CLUSTER_DENIED;

fn reading(topic: &'static str) -> RequestedAction<'static> {
    RequestedAction {
        operation: Operation::Read.code(),
        resource_type: ResourceType::Topic.code(),
        resource_name: topic.into(),
    }
}

fn question(user: &'static str) -> DescribeDecisionRequest<'static> {
    DescribeDecisionRequest {
        user: Some(user.into()),
        groups: Vec::new(),
        role: None,
        host: None,
        operation: Operation::Read.code(),
        resource_type: ResourceType::Topic.code(),
        resource_name: "open".into(),
    }
}

#[tokio::test]
async fn a_client_learns_its_own_rights_without_a_denial() {
    let cluster = cluster(&["alice Read topic open", "alice Read topic missing"]).await;

    let actions = ["open", "secret", "missing"].map(reading).to_vec();
    let results = ask(&cluster, "alice", 0, &DescribeOwnRightsRequest { actions }).await.results;
    assert_eq!(Vec::from_iter(results.iter().map(|one| one.is_allowed)), [true, false, true]);
    assert!(cluster.broker(1).audit_log.actions(Kind::Denied).is_empty());

    let too_many = vec![reading("open"); DescribeOwnRightsRequest::ACTIONS_MAX + 1];
    let unknown = vec![RequestedAction { operation: 99, ..reading("open") }];
    for actions in [too_many, unknown] {
        let response = ask(&cluster, "alice", 0, &DescribeOwnRightsRequest { actions }).await;
        assert_eq!(response.error_code, ErrorCode::InvalidRequest.code());
    }
    cluster.stop().await;
}

#[tokio::test]
async fn the_decision_about_another_user_needs_describe_on_the_cluster() {
    let entries =
        ["viewer Describe cluster kafka-cluster", "alice Read topic open", "bob !Read topic open"];
    let cluster = cluster(&entries).await;

    for (user, is_allowed, deciding) in [
        ("alice", true, Some("User:alice")),
        ("bob", false, Some("User:bob")),
        ("eve", false, None),
        ("admin", true, None),
    ] {
        let response = ask(&cluster, "viewer", 0, &question(user)).await;
        let entry = response.entries.iter().find(|entry| entry.decides);
        assert_eq!(response.is_allowed, is_allowed, "{user}");
        assert_eq!(entry.map(|entry| &*entry.principal), deciding, "{user}");
        assert_eq!(response.is_super_user, user == "admin");
    }

    let by_name = DescribeDecisionRequest { host: Some("localhost".into()), ..question("alice") };
    let response = ask(&cluster, "viewer", 0, &by_name).await;
    assert_eq!(response.error_code, ErrorCode::InvalidRequest.code());

    assert_eq!(ask(&cluster, "alice", 0, &question("admin")).await.error_code, CLUSTER_DENIED);
    assert_eq!(
        cluster.broker(1).audit_log.actions(Kind::Denied),
        ["Describe Cluster:kafka-cluster"]
    );
    cluster.stop().await;
}

#[test]
fn the_messages_keep_their_layout() {
    const FILE: &str = "messages/rights-0";
    fn body(message: &impl Encode) -> Vec<u8> {
        let mut writer = Writer::new();
        message.encode(&mut writer, 0).unwrap();
        writer.finish().concat().to_vec()
    }

    let own = DescribeOwnRightsRequest { actions: vec![reading("open")] };
    let frame = encode_request(1, Some("test"), 0, &own).unwrap();
    chronik_golden::check(FILE, "DescribeOwnRights request", &frame);
    let results = vec![OwnRight { is_allowed: true }];
    let response = DescribeOwnRightsResponse { results, ..Default::default() };
    chronik_golden::check(FILE, "DescribeOwnRights response", &body(&response));

    let request = DescribeDecisionRequest {
        groups: vec!["devs".into()],
        role: Some("pay".into()),
        host: Some("10.0.0.1".into()),
        ..question("ann")
    };
    let frame = encode_request(1, Some("test"), 0, &request).unwrap();
    chronik_golden::check(FILE, "DescribeDecision request", &frame);
    let entry = CoveringEntry {
        pattern_type: 4,
        resource_name: "op".into(),
        principal: "Role:pay".into(),
        host: "*".into(),
        operation: 2,
        permission_type: 3,
        decides: true,
    };
    let response = DescribeDecisionResponse {
        is_allowed: true,
        is_open: true,
        entries: vec![entry],
        path: vec!["User:ann".into(), "Role:pay".into()],
        ..Default::default()
    };
    chronik_golden::check(FILE, "DescribeDecision response", &body(&response));
}
