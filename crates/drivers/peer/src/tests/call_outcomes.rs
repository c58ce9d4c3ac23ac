//! Outcomes of calls without a response: not sent or unknown.

use std::{sync::Arc, time::Duration};

use bytes::{Bytes, BytesMut};
use chronik_types::BrokerId;
use tokio::{
    io::{AsyncReadExt, DuplexStream, duplex},
    task::JoinHandle,
};

use super::support::{
    BLOCKING, ECHO, ScriptedPeer, ServedConnection, TestNode, deadline_in, is_pending, message,
    test_deadline, unused_address,
};
use crate::{
    CallError, Channel, ConnectionPurpose, Message, Options, call_client::run_connection,
    call_queue::CallQueue, connection::FramedConnection, frame::FrameType,
};

/// The client side of one connection, over an in-memory stream with a buffer of `buffer_bytes`.
struct ClientConnection {
    queue: Arc<CallQueue>,
    script: ScriptedPeer<DuplexStream>,
    task: JoinHandle<String>,
}

impl ClientConnection {
    fn start(buffer_bytes: usize) -> Self {
        let options = Options::default();
        let queue = Arc::new(CallQueue::new(&options));
        let (io, local_io) = duplex(buffer_bytes);
        let task = tokio::spawn({
            let queue = Arc::clone(&queue);
            let connection = FramedConnection::new(
                local_io,
                BytesMut::new(),
                crate::VERSIONS.max,
                options.keepalive_timeout,
                &options,
            );
            async move { run_connection(&queue, connection, std::future::pending()).await }
        });
        Self { queue, script: ScriptedPeer::new(io), task }
    }

    /// Sends a call of this size and returns its outcome.
    fn call(&self, bytes: usize) -> JoinHandle<Result<Message, CallError>> {
        let queue = Arc::clone(&self.queue);
        let request = Message::new(ECHO, vec![0; bytes]);
        tokio::spawn(async move { queue.enqueue(request).await?.response().await })
    }

    async fn disconnect(self) {
        drop(self.script);
        self.task.await.unwrap();
    }
}

fn is_not_sent(outcome: &Result<Message, CallError>) -> bool {
    matches!(outcome, Err(CallError::NotSent(_)))
}

fn is_unknown(outcome: &Result<Message, CallError>) -> bool {
    matches!(outcome, Err(CallError::Unknown(_)))
}

#[tokio::test(start_paused = true)]
async fn after_a_disconnect_only_completely_written_calls_are_unknown() {
    let mut client = ClientConnection::start(200);
    let whole = client.call(10);
    client.script.expect(FrameType::Request).await;
    let half = client.call(1000);
    let mut part = [0; 100];
    client.script.io.read_exact(&mut part).await.unwrap();
    let mut queued = client.call(10);
    assert!(is_pending(&mut queued).await);

    let queue = Arc::clone(&client.queue);
    client.disconnect().await;
    assert!(is_unknown(&whole.await.unwrap()));
    assert!(is_not_sent(&half.await.unwrap()));
    assert!(is_pending(&mut queued).await, "the next connection can send it");
    queue.connection_failed(CallError::NotSent("no listener".into()));
    assert!(is_not_sent(&queued.await.unwrap()));
}

#[tokio::test(start_paused = true)]
async fn a_call_without_its_last_byte_is_not_sent() {
    // The size of header and head, minus one byte.
    let client = ClientConnection::start(24 + 1000 - 1);
    let mut call = client.call(1000);
    assert!(is_pending(&mut call).await);
    client.disconnect().await;
    assert!(is_not_sent(&call.await.unwrap()));

    let client = ClientConnection::start(24 + 1000);
    let mut call = client.call(1000);
    assert!(is_pending(&mut call).await);
    client.disconnect().await;
    assert!(is_unknown(&call.await.unwrap()));
}

#[tokio::test(start_paused = true)]
async fn a_call_that_times_out_in_the_queue_is_not_sent() {
    let mut client = ClientConnection::start(100);
    let mut stuck = client.call(1000);
    assert!(is_pending(&mut stuck).await);
    let queue = Arc::clone(&client.queue);
    let call = queue.enqueue(message(ECHO)).await.unwrap();
    let mut next = client.call(1);
    assert!(is_pending(&mut next).await);
    assert!(matches!(call.timed_out(), CallError::NotSent(_)));
    client.script.expect(FrameType::Request).await;
    let frame = client.script.expect(FrameType::Request).await;
    assert_eq!((frame.id, frame.message.head.len()), (3, 1));
}

#[tokio::test(start_paused = true)]
async fn a_call_that_times_out_during_its_write_is_unknown() {
    let client = ClientConnection::start(100);
    let queue = Arc::clone(&client.queue);
    let call = queue.enqueue(Message::new(ECHO, vec![0; 1000])).await.unwrap();
    let mut other = client.call(1);
    assert!(is_pending(&mut other).await);
    assert!(matches!(call.timed_out(), CallError::Unknown(_)));
}

#[tokio::test]
async fn a_timed_out_call_is_unknown_and_affects_no_other_call() {
    let (one, two) = (TestNode::start(1).await, TestNode::start(2).await);
    one.set_address_of(&two);
    let deadline = deadline_in(Duration::from_millis(20));
    let late = one.peers.call(two.id(), Channel::Control, message(BLOCKING), deadline).await;
    assert!(is_unknown(&late), "{late:?}");
    two.service.release(BLOCKING);
    assert_eq!(one.call(&two, ECHO).await, Ok(message(ECHO)));
    assert_eq!(*two.accepted.borrow(), 1);
}

#[tokio::test]
async fn a_call_without_a_connection_is_not_sent() {
    let one = TestNode::start(1).await;
    let to = BrokerId(2);
    let call = |deadline| one.peers.call(to, Channel::Control, message(ECHO), deadline);
    assert!(is_not_sent(&call(test_deadline()).await), "no address");
    one.peers.set_address(to, unused_address().await);
    let rejected = call(test_deadline()).await;
    let Err(CallError::NotSent(text)) = rejected else { panic!("{rejected:?}") };
    assert!(text.contains("node 2 at 127.0.0.1:"), "{text}");
    // The next attempt is not due yet.
    assert!(is_not_sent(&call(deadline_in(Duration::ZERO)).await));
}

#[tokio::test]
async fn a_call_above_the_frame_size_limit_is_not_sent() {
    let options = Options { frame_bytes_max: 1000, ..Options::default() };
    let one = TestNode::start_as(super::support::identity(1), options).await;
    let two = TestNode::start(2).await;
    one.set_address_of(&two);
    let request = message(ECHO).with_payload(vec![Bytes::from(vec![0; 1000])]);
    assert!(is_not_sent(&one.peers.call(two.id(), Channel::Raft, request, test_deadline()).await));
}

#[tokio::test]
async fn a_draining_peer_responds_to_accepted_calls() {
    let (one, two) = (TestNode::start(1).await, TestNode::start(2).await);
    one.set_address_of(&two);
    let blocked = one.call(&two, BLOCKING);
    let rest = async {
        two.service.wait_for_calls(1).await;
        two.drain();
        two.service.release(BLOCKING);
    };
    let (blocked, ()) = tokio::join!(blocked, rest);
    assert_eq!(blocked, Ok(message(BLOCKING)));
}

#[tokio::test(start_paused = true)]
async fn calls_above_a_go_away_are_not_sent_and_earlier_ones_complete() {
    let mut client = ClientConnection::start(10_000);
    let mut calls = Vec::new();
    for _ in 0..3 {
        calls.push(client.call(1));
        client.script.expect(FrameType::Request).await;
    }
    client.script.send(FrameType::GoAway, 1, &Message::default()).await;
    assert!(is_not_sent(&calls.pop().unwrap().await.unwrap()));
    assert!(is_not_sent(&calls.pop().unwrap().await.unwrap()));
    let mut queued = client.call(1);
    assert!(is_pending(&mut queued).await, "it is queued for the next connection");
    client.script.send(FrameType::Response, 1, &message(ECHO)).await;
    assert_eq!(calls.pop().unwrap().await.unwrap(), Ok(message(ECHO)));
    client.disconnect().await;
    assert!(is_pending(&mut queued).await);
}

#[tokio::test(start_paused = true)]
async fn a_draining_node_accepts_no_further_call() {
    let mut served = ServedConnection::start(ConnectionPurpose::Calls, Options::default()).await;
    served.script.send(FrameType::Request, 5, &message(BLOCKING)).await;
    served.service.wait_for_calls(1).await;
    served.draining.send_replace(true);
    assert_eq!(served.script.expect(FrameType::GoAway).await.id, 5);
    served.script.send(FrameType::Request, 6, &message(ECHO)).await;
    served.service.release(BLOCKING);
    assert_eq!(served.script.expect(FrameType::Response).await.id, 5);
    served.script.expect_disconnect().await;
    served.task.await.unwrap();
    assert_eq!(served.service.calls().len(), 1);
}

#[tokio::test(start_paused = true)]
async fn callers_wait_while_the_queue_is_full() {
    let mut client = ClientConnection::start(100);
    let bytes = Options::default().send_queue_bytes_max / 2;
    let mut calls = [client.call(10), client.call(bytes), client.call(bytes), client.call(bytes)];
    for call in &mut calls {
        assert!(is_pending(call).await);
    }
    // The second call is being written, the third is queued, the fourth waits for space in the
    // queue.
    assert_eq!(client.queue.queued(), 1);
    for id in 1..=4 {
        client.script.expect(FrameType::Request).await;
        client.script.send(FrameType::Response, id, &message(ECHO)).await;
    }
    for call in calls {
        assert_eq!(call.await.unwrap(), Ok(message(ECHO)));
    }
}
