//! Keepalive timeouts, invalid input and overload.

use std::{sync::Arc, time::Duration};

use bytes::BytesMut;
use tokio::{
    io::{AsyncReadExt, AsyncWrite, AsyncWriteExt, duplex},
    time::{Instant, sleep, timeout},
};

use super::support::{BLOCKING, ECHO, ScriptedPeer, ServedConnection, hello, message};
use crate::{
    CallError, ConnectionPurpose, Hello, Message, Options, call_client::run_connection,
    call_queue::CallQueue, connection::FramedConnection, frame::FrameType,
};

const KEEPALIVE_TIMEOUT: Duration = Duration::from_secs(2);

fn is_shortly_after(timeout_after: Duration, elapsed: Duration) -> bool {
    (timeout_after..=timeout_after + timeout_after / 8 + Duration::from_millis(2))
        .contains(&elapsed)
}

#[tokio::test(start_paused = true)]
async fn a_silent_peer_is_disconnected() {
    for purpose in [ConnectionPurpose::Calls, ConnectionPurpose::Stream] {
        let mut served = ServedConnection::start(purpose, Options::default()).await;
        if purpose == ConnectionPurpose::Stream {
            served.script.send(FrameType::StreamMessage, 0, &message(ECHO)).await;
        }
        let before = Instant::now();
        let stream = served.streams.recv();
        let stream = if purpose == ConnectionPurpose::Stream { stream.await } else { None };
        served.script.expect_disconnect().await;
        assert!(is_shortly_after(KEEPALIVE_TIMEOUT, before.elapsed()), "{:?}", before.elapsed());
        if let Some((_, _, mut stream)) = stream {
            assert_eq!(stream.receiver.next().await, None);
        }
        served.task.await.unwrap();
    }
}

#[tokio::test(start_paused = true)]
async fn calls_to_a_timed_out_peer_are_unknown() {
    let options = Options::default();
    let queue = Arc::new(CallQueue::new(&options));
    let (mut peer, local_io) = duplex(4096);
    let connection = FramedConnection::new(
        local_io,
        BytesMut::new(),
        crate::VERSIONS.max,
        options.keepalive_timeout,
        &options,
    );
    let before = Instant::now();
    let client = run_connection(&queue, connection, std::future::pending());
    let mut call = queue.enqueue(message(ECHO)).await.unwrap();
    let (response, _) = tokio::join!(call.response(), client);
    assert!(matches!(response, Err(CallError::Unknown(text)) if text.contains("timed out")));
    assert!(is_shortly_after(KEEPALIVE_TIMEOUT, before.elapsed()));
    assert!(peer.read_u8().await.is_ok());
}

#[tokio::test(start_paused = true)]
async fn any_received_data_keeps_the_connection_open() {
    let mut served = ServedConnection::start(ConnectionPurpose::Calls, Options::default()).await;
    for _ in 0..20 {
        sleep(KEEPALIVE_TIMEOUT - Duration::from_millis(1)).await;
        served.script.send(FrameType::Ping, 0, &Message::default()).await;
    }
    served.script.send(FrameType::Request, 1, &message(ECHO)).await;
    served.script.expect(FrameType::Response).await;

    // A frame that arrives slowly, one byte at a time.
    let frame =
        crate::frame::EncodedFrame::new(FrameType::Request, 2, &message(ECHO), 1000).unwrap();
    for byte in frame.parts().flatten() {
        sleep(KEEPALIVE_TIMEOUT - Duration::from_millis(1)).await;
        served.script.io.write_all(&[*byte]).await.unwrap();
    }
    served.script.expect(FrameType::Response).await;
}

#[tokio::test(start_paused = true)]
async fn an_idle_side_sends_four_pings_per_shorter_timeout() {
    for (peer_timeout, local_timeout) in [
        (KEEPALIVE_TIMEOUT, KEEPALIVE_TIMEOUT),
        (Duration::from_millis(400), KEEPALIVE_TIMEOUT),
        (KEEPALIVE_TIMEOUT, KEEPALIVE_TIMEOUT / 4),
    ] {
        let hello_with_timeout =
            Hello { keepalive_timeout: peer_timeout, ..hello(2, 1, ConnectionPurpose::Calls) };
        let options = Options { keepalive_timeout: local_timeout, ..Options::default() };
        let mut served = ServedConnection::with_hello(&hello_with_timeout, options).await;
        // Pings are also sent while a call is in progress.
        served.script.send(FrameType::Request, 1, &message(BLOCKING)).await;
        let ping_interval_max = peer_timeout.min(local_timeout) / 4 + Duration::from_millis(5);
        for _ in 0..100 {
            let frame = timeout(ping_interval_max, served.script.receive())
                .await
                .expect("timed out")
                .unwrap();
            assert_eq!(frame.unwrap().frame_type, FrameType::Ping);
            served.script.send(FrameType::Ping, 0, &Message::default()).await;
        }
    }
}

/// Sends frames faster than they can be processed.
async fn flood(mut io: impl AsyncWrite + Unpin, frame: &[u8]) {
    let many = frame.repeat((4 << 20) / frame.len());
    while io.write_all(&many).await.is_ok() {}
}

#[tokio::test]
async fn a_flooded_node_still_responds_and_sends_pings() {
    // Real time; the machine can be busy.
    let timeout_after = Duration::from_secs(1);
    for (purpose, frame_type) in [
        (ConnectionPurpose::Calls, FrameType::Request),
        (ConnectionPurpose::Stream, FrameType::StreamMessage),
    ] {
        let options = Options { keepalive_timeout: timeout_after, ..Options::default() };
        let mut served =
            ServedConnection::with_hello_over(16 << 20, &hello(2, 1, purpose), options).await;
        served.script.send(frame_type, 1, &message(ECHO)).await;
        if purpose == ConnectionPurpose::Stream {
            let (_, _, mut stream) = served.streams.recv().await.unwrap();
            tokio::spawn(async move { while stream.receiver.next().await.is_some() {} });
        }
        let (reads, writes) = tokio::io::split(served.script.io);
        let flooded = frame(frame_type, |_| {});
        let flooding = tokio::spawn(async move { flood(writes, &flooded).await });
        let mut script = ScriptedPeer::new(tokio::io::join(reads, tokio::io::sink()));
        let until = Instant::now() + timeout_after * 3;
        while Instant::now() < until {
            // A node that the flood stops sends nothing at all.
            let received = timeout(timeout_after * 20, script.receive()).await;
            let received = received.expect("no data from the node");
            assert!(received.unwrap().is_some(), "the connection stays open");
        }
        flooding.abort();
    }
}

/// Sends `bytes` on a connection of this purpose and expects it to be closed at once.
async fn expect_connection_closed(purpose: ConnectionPurpose, bytes: &[u8]) {
    let mut served = ServedConnection::start(purpose, Options::default()).await;
    let _stream = if purpose == ConnectionPurpose::Stream {
        served.script.send(FrameType::StreamMessage, 0, &message(ECHO)).await;
        served.streams.recv().await
    } else {
        None
    };
    let before = Instant::now();
    let _ = served.script.io.write_all(bytes).await;
    served.task.await.unwrap();
    assert_eq!(before.elapsed(), Duration::ZERO, "closed at once and not by a timeout");
}

fn frame(frame_type: FrameType, change: impl FnOnce(&mut Vec<u8>)) -> Vec<u8> {
    let frame = crate::frame::EncodedFrame::new(frame_type, 1, &message(ECHO), 1000).unwrap();
    let mut bytes: Vec<u8> = frame.parts().flatten().copied().collect();
    change(&mut bytes);
    bytes
}

#[tokio::test(start_paused = true)]
async fn invalid_and_unexpected_frames_end_the_connection() {
    for purpose in [ConnectionPurpose::Calls, ConnectionPurpose::Stream] {
        let valid_type = if purpose == ConnectionPurpose::Calls {
            FrameType::Request
        } else {
            FrameType::StreamMessage
        };
        for bytes in [
            frame(valid_type, |bytes| bytes[30] ^= 1),
            frame(valid_type, |bytes| bytes[0] ^= 1),
            frame(valid_type, |bytes| bytes[4..8].copy_from_slice(&23u32.to_le_bytes())),
            frame(valid_type, |bytes| bytes[4..8].copy_from_slice(&u32::MAX.to_le_bytes())),
            frame(valid_type, |bytes| bytes[8] = 0),
            frame(valid_type, |bytes| bytes[8] = 99),
            frame(valid_type, |bytes| bytes[9] = 1),
            frame(valid_type, |bytes| bytes[12..16].copy_from_slice(&u32::MAX.to_le_bytes())),
            frame(FrameType::GoAway, |_| {}),
            frame(FrameType::Response, |_| {}),
            b"GET / HTTP/1.1\r\nHost: localhost\r\n\r\n".to_vec(),
        ] {
            expect_connection_closed(purpose, &bytes).await;
        }
    }
    expect_connection_closed(ConnectionPurpose::Calls, &frame(FrameType::StreamMessage, |_| {}))
        .await;
    expect_connection_closed(ConnectionPurpose::Stream, &frame(FrameType::Request, |_| {})).await;
    let mut after_the_end = frame(FrameType::StreamEnd, |_| {});
    after_the_end.extend(frame(FrameType::StreamMessage, |_| {}));
    expect_connection_closed(ConnectionPurpose::Stream, &after_the_end).await;
}

#[tokio::test(start_paused = true)]
async fn calls_above_the_limit_are_read_when_earlier_ones_complete() {
    let options = Options { calls_in_flight_max: 3, ..Options::default() };
    let mut served = ServedConnection::start(ConnectionPurpose::Calls, options).await;
    for id in 1..=5u16 {
        served.script.send(FrameType::Request, id.into(), &message(BLOCKING + id)).await;
    }
    served.service.wait_for_calls(3).await;
    // Nothing is read, so the peer does not time out.
    sleep(KEEPALIVE_TIMEOUT * 10).await;
    assert_eq!(served.service.calls().len(), 3);
    let before = Instant::now();
    served.service.release(BLOCKING + 2);
    assert_eq!(served.script.expect(FrameType::Response).await.id, 2);
    served.service.wait_for_calls(4).await;
    assert_eq!(served.service.calls().len(), 4);
    assert_eq!(before.elapsed(), Duration::ZERO, "no timer was involved");

    let options = Options { calls_in_flight_max: 1, ..Options::default() };
    let mut served = ServedConnection::start(ConnectionPurpose::Calls, options).await;
    served.script.send(FrameType::Request, 1, &message(BLOCKING)).await;
    served.script.send(FrameType::Request, 2, &message(ECHO)).await;
    served.service.wait_for_calls(1).await;
    let before = Instant::now();
    served.service.release(BLOCKING);
    served.service.wait_for_calls(2).await;
    assert_eq!(before.elapsed(), Duration::ZERO, "no timer was involved");
}
