//! Calls that succeed.

use std::time::Duration;

use bytes::Bytes;

use super::support::{
    BLOCKING, ECHO, TestNode, deadline_in, message, test_deadline, unused_address,
};
use crate::{CallError, Channel, Message};

async fn pair() -> (TestNode, TestNode) {
    let (one, two) = (TestNode::start(1).await, TestNode::start(2).await);
    one.set_address_of(&two);
    (one, two)
}

#[tokio::test]
async fn a_call_returns_the_response_and_identifies_the_caller() {
    let (one, two) = pair().await;
    assert_eq!(one.call(&two, ECHO).await, Ok(message(ECHO)));
    assert_eq!(two.service.calls(), [(one.identity.get(), message(ECHO))]);
}

#[tokio::test]
async fn calls_run_concurrently() {
    let (one, two) = pair().await;
    let blocked = one.call(&two, BLOCKING);
    let other = async {
        two.service.wait_for_calls(1).await;
        assert_eq!(one.call(&two, ECHO).await, Ok(message(ECHO)));
        two.service.release(BLOCKING);
    };
    let (blocked, ()) = tokio::join!(blocked, other);
    assert_eq!(blocked, Ok(message(BLOCKING)));
}

#[tokio::test]
async fn calls_on_one_channel_share_a_connection() {
    let (one, two) = pair().await;
    for _ in 0..3 {
        for channel in [Channel::Raft, Channel::Control] {
            let response = one.peers.call(two.id(), channel, message(ECHO), test_deadline());
            assert_eq!(response.await, Ok(message(ECHO)));
        }
    }
    assert_eq!(*two.accepted.borrow(), 2);
}

#[tokio::test]
async fn concurrent_calls_get_their_own_responses() {
    let (one, two) = pair().await;
    let calls = (0..2_000u32).map(|number| {
        let request = Message::new(ECHO, number.to_be_bytes().to_vec());
        let (peers, to) = (one.peers.clone(), two.id());
        async move {
            let response =
                peers.call(to, Channel::Control, request, test_deadline()).await.unwrap();
            assert_eq!(response.head[..], number.to_be_bytes());
        }
    });
    futures_util::future::join_all(calls).await;
}

#[tokio::test]
async fn large_payloads_arrive_complete_in_both_directions() {
    let (one, two) = pair().await;
    let part = |seed: u32, bytes: u32| -> Bytes {
        (0..bytes).map(|n| (n.wrapping_mul(seed) >> 5) as u8).collect::<Vec<_>>().into()
    };
    let payload = vec![part(3, 10), part(5, 3_000_000), Bytes::new(), part(7, 2_000), part(9, 5)];
    let request = message(ECHO).with_payload(payload.clone());
    let response = one.peers.call(two.id(), Channel::Raft, request, test_deadline()).await.unwrap();
    assert!(response.body() == payload.concat());
    assert_eq!(response.payload.len(), 1);
}

#[tokio::test]
async fn a_removed_node_is_not_called() {
    let (one, two) = pair().await;
    one.call(&two, ECHO).await.unwrap();
    one.peers.remove(two.id());
    assert!(matches!(one.call(&two, ECHO).await, Err(CallError::NotSent(_))));
    assert!(one.peers.addresses().is_empty());
    one.set_address_of(&two);
    assert_eq!(one.call(&two, ECHO).await, Ok(message(ECHO)));
}

#[tokio::test]
async fn call_at_reaches_a_node_by_address() {
    let (one, two) = (TestNode::start(1).await, TestNode::start(2).await);
    let call =
        |kind, deadline| one.peers.call_at(&two.address, Channel::Raft, message(kind), deadline);
    assert_eq!(call(ECHO, test_deadline()).await, Ok((two.identity.get(), message(ECHO))));
    let late = call(BLOCKING, deadline_in(Duration::from_millis(50))).await;
    assert!(matches!(late, Err(CallError::Unknown(_))), "{late:?}");
    let unused = unused_address().await;
    let unused = one.peers.call_at(&unused, Channel::Raft, message(ECHO), test_deadline()).await;
    assert!(matches!(unused, Err(CallError::NotSent(_))), "{unused:?}");
    let mut open = two.open.clone();
    open.wait_for(|open| *open == 0).await.unwrap();
    assert!(one.peers.addresses().is_empty());
}
