//! Reconnects, and the events that end the backoff.

use std::time::Duration;

use chronik_env::net::TcpListener;
use chronik_types::{BrokerId, DirectoryId, Uuid};
use tokio::time::Instant;

use super::support::{CLUSTER, ECHO, TestNode, identity, message, test_deadline, unused_address};
use crate::{Address, CallError, Channel, Identity, Options, RejectionCode};

/// Longer than any test runs.
const ENDLESS: Duration = Duration::from_secs(3600);

fn endless_backoff() -> Options {
    Options { backoff_min: ENDLESS, backoff_max: ENDLESS, ..Options::default() }
}

#[tokio::test]
async fn a_new_address_is_tried_at_once() {
    let one = TestNode::start_as(identity(1), endless_backoff()).await;
    let two = TestNode::start(2).await;
    one.peers.set_address(two.id(), unused_address().await);
    assert!(one.call(&two, ECHO).await.is_err());
    let (response, ()) = tokio::join!(one.call(&two, ECHO), async {
        tokio::task::yield_now().await;
        one.set_address_of(&two);
    });
    assert_eq!(response, Ok(message(ECHO)));
}

#[tokio::test]
async fn a_peer_that_connects_to_this_node_is_tried_at_once() {
    let one = TestNode::start_as(identity(1), endless_backoff()).await;
    let two = TestNode::start(2).await;
    two.set_address_of(&one);
    // The attempt fails, because the address has another directory.
    let wrong = Address { directory_id: Some(DirectoryId(Uuid([9; 16]))), ..two.address.clone() };
    one.peers.set_address(two.id(), wrong);
    let rejected = one.call(&two, ECHO).await;
    let Err(CallError::Rejected(rejection)) = rejected else { panic!("{rejected:?}") };
    assert_eq!(rejection.code, RejectionCode::DirectoryMismatch);

    let retry = one.call(&two, ECHO);
    let (again, back) = tokio::join!(retry, two.call(&one, ECHO));
    assert_eq!(back, Ok(message(ECHO)));
    assert!(matches!(again, Err(CallError::Rejected(_))), "a second attempt was made");
}

#[tokio::test]
async fn a_restarted_node_is_reached_again() {
    let one = TestNode::start(1).await;
    let two = TestNode::start(2).await;
    one.set_address_of(&two);
    one.call(&two, ECHO).await.unwrap();
    let id = two.stop().await;
    let two = TestNode::start(2).await;
    assert_eq!(two.id(), id);
    one.set_address_of(&two);
    // The first call can still use the old connection.
    let deadline = Instant::now() + Duration::from_secs(10);
    while one.call(&two, ECHO).await.is_err() {
        assert!(Instant::now() < deadline);
    }
}

#[tokio::test]
async fn an_address_change_aborts_the_current_attempt() {
    let one =
        TestNode::start_as(identity(1), Options { connect_timeout: ENDLESS, ..endless_backoff() })
            .await;
    let two = TestNode::start(2).await;
    // Accepts connections and never responds.
    let silent = TcpListener::bind("127.0.0.1:0").await.unwrap();
    one.peers.set_address(two.id(), super::support::address_of(silent.local_addr().unwrap()));
    let (response, _accepted_io) = tokio::join!(one.call(&two, ECHO), async {
        let accepted_io = silent.accept().await.unwrap();
        one.set_address_of(&two);
        accepted_io
    });
    assert_eq!(response, Ok(message(ECHO)));
}

#[tokio::test]
async fn connections_are_replaced_when_the_cluster_id_becomes_known() {
    let one =
        TestNode::start_as(Identity { cluster_id: None, ..identity(1) }, Options::default()).await;
    let two = TestNode::start(2).await;
    one.set_address_of(&two);
    two.set_address_of(&one);
    one.call(&two, ECHO).await.unwrap();
    two.call(&one, ECHO).await.unwrap();
    assert_eq!(two.service.calls()[0].0.cluster_id, None);

    one.identity.set_cluster_id(CLUSTER);
    one.identity.set_cluster_id(Uuid([9; 16]));
    assert_eq!(one.identity.get().cluster_id, Some(CLUSTER));
    let deadline = Instant::now() + Duration::from_secs(10);
    loop {
        assert!(Instant::now() < deadline);
        let _ = one.call(&two, ECHO).await;
        let last = two.service.calls().pop().unwrap();
        if last.0.cluster_id == Some(CLUSTER) {
            break;
        }
    }
    // The inbound connections are replaced as well.
    let mut accepted = one.accepted.clone();
    let again = async {
        while *accepted.borrow_and_update() < 2 {
            let _ = two.call(&one, ECHO).await;
        }
    };
    tokio::time::timeout(Duration::from_secs(10), again).await.unwrap();
}

#[tokio::test]
async fn dropping_peers_closes_their_connections() {
    let two = TestNode::start(2).await;
    let one = TestNode::start(1).await;
    one.set_address_of(&two);
    one.call(&two, ECHO).await.unwrap();
    one.stop().await;
    let mut open = two.open.clone();
    let all_closed = open.wait_for(|open| *open == 0);
    tokio::time::timeout(Duration::from_secs(10), all_closed).await.unwrap().unwrap();
}

#[tokio::test]
async fn failed_calls_are_limited_by_the_backoff() {
    let one = TestNode::start(1).await;
    one.peers.set_address(BrokerId(2), unused_address().await);
    let before = Instant::now();
    for _ in 0..4 {
        let call = one.peers.call(BrokerId(2), Channel::Raft, message(ECHO), test_deadline());
        assert!(matches!(call.await, Err(CallError::NotSent(_))));
    }
    // The three waits between the attempts: at most 50, 100 and 200 ms.
    let least = Duration::from_millis((50 + 100 + 200) / 2);
    assert!(before.elapsed() >= least, "{:?}", before.elapsed());
}

#[tokio::test]
async fn a_node_counts_as_crashed_while_it_refuses_connections() {
    let one = TestNode::start(1).await;
    let two = TestNode::start(2).await;
    let mut suspicions = crate::detect_crashes(one.peers.clone(), chronik_env::Env::real().clock);
    one.peers.set_address(two.id(), unused_address().await);
    assert!(one.call(&two, ECHO).await.is_err());
    let crashed = suspicions.wait_for(|all| all.values().any(|it| it.refusing_since.is_some()));
    assert_eq!(crashed.await.unwrap()[&two.id()].disconnected_at, None);
    suspicions.wait_for(|all| all.is_empty()).await.unwrap();
}
