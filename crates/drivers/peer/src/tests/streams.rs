//! Streams: order, backpressure and termination.

use std::time::Duration;

use bytes::Bytes;
use tokio::{io::AsyncReadExt, time::Instant};

use super::support::{ECHO, ServedConnection, TestNode, is_pending, message, test_deadline};
use crate::{
    Channel, ConnectionPurpose, Message, Options, PeerStream, StreamClosed, TrySendError,
    frame::FrameType,
};

/// Creates a stream between two nodes and returns both ends.
async fn pair(options: Options) -> (TestNode, TestNode, PeerStream, PeerStream) {
    let one = TestNode::start_as(super::support::identity(1), options.clone()).await;
    let mut two = TestNode::start_as(super::support::identity(2), options).await;
    one.set_address_of(&two);
    let local = one.open(&two).await.unwrap();
    let (channel, first, remote) = two.streams.recv().await.unwrap();
    assert_eq!((channel, first), (Channel::Live, message(ECHO)));
    assert_eq!((&local.peer, &remote.peer), (&two.identity.get(), &one.identity.get()));
    (one, two, local, remote)
}

fn numbered(number: u32, bytes: usize) -> Message {
    Message::new(7, number.to_be_bytes().to_vec()).with_payload(vec![Bytes::from(vec![1; bytes])])
}

fn number(message: &Message) -> u32 {
    u32::from_be_bytes(message.head[..].try_into().unwrap())
}

#[tokio::test]
async fn messages_arrive_in_order_in_both_directions() {
    let (_one, _two, local, remote) = pair(Options::default()).await;
    let exchange = async |mut stream: PeerStream| {
        let sends = async {
            for n in 0..500 {
                stream.sender.send(numbered(n, (n as usize * 37) % 9000)).await.unwrap();
            }
        };
        let receives = async {
            for n in 0..500 {
                let message = stream.receiver.next().await.unwrap();
                assert_eq!(number(&message), n);
                assert_eq!(message.body().len(), (n as usize * 37) % 9000);
            }
        };
        tokio::join!(sends, receives);
    };
    tokio::join!(exchange(local), exchange(remote));
}

#[tokio::test]
async fn a_dropped_sender_ends_the_stream_after_its_messages() {
    let (_one, _two, local, mut remote) = pair(Options::default()).await;
    let PeerStream { mut sender, mut receiver, .. } = local;
    sender.send(numbered(1, 100_000)).await.unwrap();
    drop(sender);
    assert_eq!(number(&remote.receiver.next().await.unwrap()), 1);
    assert_eq!(remote.receiver.next().await, None);
    assert_eq!(remote.receiver.next().await, None);
    remote.sender.send(numbered(2, 0)).await.unwrap();
    assert_eq!(number(&receiver.next().await.unwrap()), 2);
    drop(remote);
    assert_eq!(receiver.next().await, None);
}

#[tokio::test]
async fn messages_sent_before_dropping_the_stream_arrive() {
    let (_one, _two, mut local, mut remote) = pair(Options::default()).await;
    // Unread data on the closing side must not discard the sent data.
    remote.sender.send(numbered(0, 1_000_000)).await.unwrap();
    local.sender.send(numbered(1, 3_000_000)).await.unwrap();
    drop(local);
    assert_eq!(number(&remote.receiver.next().await.unwrap()), 1);
    assert_eq!(remote.receiver.next().await, None);
    while remote.sender.send(numbered(2, 1000)).await.is_ok() {
        tokio::task::yield_now().await;
    }
}

#[tokio::test]
async fn stopping_a_node_ends_its_streams() {
    let (_one, two, mut local, mut remote) = pair(Options::default()).await;
    two.stop().await;
    assert_eq!(remote.receiver.next().await, None);
    assert_eq!(local.receiver.next().await, None);
    assert_eq!(local.sender.send(numbered(1, 1)).await, Err(StreamClosed));
    assert!(matches!(local.sender.try_send(numbered(1, 1)), Err(TrySendError::Closed(_))));
}

#[tokio::test(start_paused = true)]
async fn backpressure_stops_the_sender_but_not_the_pings() {
    let limit = 100_000;
    let options = Options {
        send_queue_bytes_max: limit,
        receive_queue_bytes_max: limit,
        ..Options::default()
    };
    let mut served = ServedConnection::start(ConnectionPurpose::Stream, options).await;
    served.script.send(FrameType::StreamMessage, 0, &message(ECHO)).await;
    let (_, _, mut stream) = served.streams.recv().await.unwrap();

    let before = Instant::now();
    // Sending: the peer reads nothing, so only the 64 KiB buffer and the queue are filled.
    let mut sent = 0;
    while let Ok(()) = stream.sender.try_send(numbered(sent, 10_000)) {
        sent += 1;
        tokio::task::yield_now().await;
    }
    assert!((15..=45).contains(&sent), "{sent} messages of 10,000 bytes are queued");
    let mut sender = stream.sender;
    let mut blocked = tokio::spawn(async move { sender.send(numbered(sent, 10_000)).await });
    assert!(is_pending(&mut blocked).await);
    for n in 0..sent {
        assert_eq!(number(&served.script.expect(FrameType::StreamMessage).await.message), n);
    }
    blocked.await.unwrap().unwrap();
    assert_eq!(before.elapsed(), Duration::ZERO, "no timer was involved");

    // Receiving: messages that the service does not read stay in the socket.
    let mut sent_to_service = 0;
    let before = loop {
        let item = numbered(sent_to_service, 10_000);
        let mut sending = Box::pin(served.script.send(FrameType::StreamMessage, 0, &item));
        if is_pending(&mut sending).await {
            // The connection stays open for much longer than the keepalive timeout.
            tokio::time::sleep(Duration::from_secs(60)).await;
            let before = Instant::now();
            assert_eq!(number(&stream.receiver.next().await.unwrap()), 0);
            sending.await;
            break before;
        }
        sent_to_service += 1;
    };
    assert!(
        (10..=25).contains(&sent_to_service),
        "{sent_to_service} messages of 10,000 bytes are queued"
    );
    for n in 1..=sent_to_service {
        assert_eq!(number(&stream.receiver.next().await.unwrap()), n);
    }
    assert_eq!(before.elapsed(), Duration::ZERO, "no timer was involved");
}

#[tokio::test]
async fn a_message_larger_than_the_queue_is_sent_alone() {
    let options =
        Options { send_queue_bytes_max: 10, receive_queue_bytes_max: 10, ..Options::default() };
    let (_one, _two, mut local, mut remote) = pair(options).await;
    let send = async {
        for n in 0..20 {
            local.sender.send(numbered(n, 100_000)).await.unwrap();
        }
    };
    let receive = async {
        for n in 0..20 {
            assert_eq!(number(&remote.receiver.next().await.unwrap()), n);
        }
    };
    tokio::join!(send, receive);
}

#[tokio::test]
async fn a_message_above_the_frame_size_limit_ends_the_stream() {
    let options = Options { frame_bytes_max: 10_000, ..Options::default() };
    let (_one, _two, mut local, mut remote) = pair(options).await;
    assert_eq!(local.sender.send(numbered(1, 10_000)).await, Err(StreamClosed));
    assert_eq!(remote.receiver.next().await, None);
}

#[tokio::test(start_paused = true)]
async fn a_stream_without_a_first_message_is_closed() {
    let mut served = ServedConnection::start(ConnectionPurpose::Stream, Options::default()).await;
    served.task.await.unwrap();
    assert_eq!(served.script.io.read(&mut [0]).await.unwrap(), 0);
    assert!(served.streams.try_recv().is_err());
}

#[tokio::test]
async fn opening_a_stream_to_an_unknown_node_fails() {
    let one = TestNode::start(1).await;
    let open =
        one.peers.open(chronik_types::BrokerId(9), Channel::Live, message(ECHO), test_deadline());
    assert!(matches!(open.await, Err(crate::OpenError::Unreachable(_))));
}

#[tokio::test(start_paused = true)]
async fn after_a_drop_incoming_messages_are_discarded_until_the_peer_ends() {
    let mut served = ServedConnection::start(ConnectionPurpose::Stream, Options::default()).await;
    served.script.send(FrameType::StreamMessage, 0, &message(ECHO)).await;
    let (_, _, mut stream) = served.streams.recv().await.unwrap();
    stream.sender.send(numbered(1, 10)).await.unwrap();
    drop(stream);
    assert_eq!(number(&served.script.expect(FrameType::StreamMessage).await.message), 1);
    served.script.expect(FrameType::StreamEnd).await;
    // No ping is sent either: this side is closed.
    assert!(served.script.receive().await.unwrap().is_none());
    for n in 0..1000 {
        served.script.send(FrameType::StreamMessage, 0, &numbered(n, 10_000)).await;
    }
    served.script.send(FrameType::StreamEnd, 0, &Message::default()).await;
    served.task.await.unwrap();
}
