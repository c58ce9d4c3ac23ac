//! Tests of forwarded requests.

use std::time::Duration;

use chronik_controller::{AllocateProducerIds, Request};
use chronik_core::control::{self, kind};
use chronik_core::controller::forwarding::{forward, *};
use chronik_peer::{Message, VERSIONS};
use chronik_types::BrokerId;

use crate::testing::{Cluster, wait_for};

const TIMEOUT: Duration = Duration::from_millis(1500);

fn message(request: &AuthorizedRequest, version: u32) -> Message {
    let (content, payload) = forward(request, TIMEOUT);
    control::encode(kind::FORWARD, &content, version).with_payload(payload.into_iter().collect())
}

#[tokio::test]
pub(crate) async fn a_node_cannot_act_for_another_broker() {
    let cluster = Cluster::start(1, Duration::from_secs(30)).await;
    let broker = cluster.broker(1);
    let broker_id = broker.options.node_id;
    let broker_epoch = broker.controller.broker_epoch().borrow().unwrap();
    let request = Request::AllocateProducerIds(AllocateProducerIds { broker_id, broker_epoch });
    let request = AuthorizedRequest { request, acls: None, principal: None };
    for version in VERSIONS.min..=VERSIONS.max {
        let message = message(&request, version);
        let outcome = async |from| {
            let response = broker.controller.handle_forwarded(BrokerId(from), &message).await;
            assert_eq!(response.version, version);
            decode_outcome(&response)
        };
        let has_leader = |outcome: &ForwardOutcome| *outcome != ForwardOutcome::NotController;
        wait_for("the quorum has a leader", async || outcome(1).await, has_leader).await;
        assert!(matches!(outcome(1).await, ForwardOutcome::Completed { .. }));
        assert_eq!(outcome(2).await, ForwardOutcome::Unsupported);
    }
}

#[test]
fn a_request_keeps_its_principal_and_timeout() {
    for principal in [None, Some("User:ann".into())] {
        let request = Request::UnregisterBroker(BrokerId(3));
        let sent = AuthorizedRequest { request, acls: Some(7), principal };
        let received = decode_request(&message(&sent, VERSIONS.max)).unwrap();
        assert_eq!(format!("{received:?}"), format!("{:?}", (sent, TIMEOUT)));
    }
}

#[test]
fn an_outcome_that_does_not_decode_is_unknown() {
    for version in VERSIONS.min..=VERSIONS.max {
        let valid = control::encode(kind::FORWARDED, &ForwardOutcome::NotController, version);
        assert_eq!(decode_outcome(&valid), ForwardOutcome::NotController);
        for head in [&[][..], &[1], &[2, 0], &[0xFF]] {
            let message = Message { head: head.into(), ..valid.clone() };
            assert_eq!(decode_outcome(&message), ForwardOutcome::Unknown);
        }
        let other_kind = Message { kind: kind::FORWARD, ..valid };
        assert_eq!(decode_outcome(&other_kind), ForwardOutcome::Unknown);
    }
}
