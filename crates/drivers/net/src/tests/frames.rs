//! Tests of framing: all sizes, all splits, and invalid bytes.

use std::{future::poll_fn, time::Duration};

use bytes::Bytes;
use proptest::prelude::*;
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    time::sleep,
};

use super::support::{Behavior, TestConnection, expect_ids, request, response, send};
use crate::{CloseReason, Options, RequestMemory, frame_reader::FrameReader};

/// Sends `frames` in writes of the sizes `writes`, and expects an echo of each.
async fn assert_echoed(frames: &[Vec<u8>], writes: &[usize]) {
    let TestConnection { client, .. } = TestConnection::new(Options::default());
    let (mut reader, mut writer) = tokio::io::split(client);
    let stream: Vec<u8> =
        (0..).zip(frames).flat_map(|(id, payload)| request(Behavior::Echo, id, payload)).collect();
    let writing = async {
        let mut rest = &stream[..];
        for bytes in writes {
            let (now, later) = rest.split_at(*bytes.min(&rest.len()));
            writer.write_all(now).await.unwrap();
            tokio::task::yield_now().await;
            rest = later;
        }
        writer.write_all(rest).await.unwrap();
    };
    let reading = async {
        for (id, payload) in (0..).zip(frames) {
            let (got_id, got) = response(&mut reader).await.unwrap();
            assert_eq!(got_id, id);
            assert!(got == *payload, "payload of {id} differs");
        }
    };
    tokio::join!(writing, reading);
}

fn run(test: impl Future<Output = ()>) {
    tokio::runtime::Builder::new_current_thread().enable_time().build().unwrap().block_on(test);
}

#[test]
fn a_browser_gets_the_http_response() {
    run(async {
        let http_response = Bytes::from_static(b"HTTP/1.1 400 Bad Request\r\n\r\n");
        let options = Options { http_response: http_response.clone(), ..Options::default() };
        let TestConnection { mut client, .. } = TestConnection::new(options);
        client.write_all(b"GET / HTTP/1.1\r\nHost: localhost\r\n\r\n").await.unwrap();
        let mut received = Vec::new();
        client.read_to_end(&mut received).await.unwrap();
        assert_eq!(received, http_response);
    });
}

/// Payloads with sizes around the limits: header, one read, initial buffer, several buffers.
fn payload() -> impl Strategy<Value = Vec<u8>> {
    let size = prop_oneof![
        8 => 0usize..200,
        2 => 32_000usize..33_500,
        2 => 65_000usize..66_500,
        1 => 300_000usize..300_100,
    ];
    (size, any::<u8>()).prop_map(|(size, seed)| {
        (0..size).map(|i| (i as u8).wrapping_mul(31).wrapping_add(seed)).collect()
    })
}

/// Random bytes; in half of the cases after a valid length prefix.
fn random_bytes() -> impl Strategy<Value = Vec<u8>> {
    let bytes = prop::collection::vec(any::<u8>(), 0..300);
    (prop::option::of(8u32..200), bytes).prop_map(|(length, bytes)| {
        let mut all = length.map_or(vec![], |length| length.to_be_bytes().to_vec());
        all.extend(bytes);
        all
    })
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(48))]

    #[test]
    fn frames_arrive_with_any_split(
        frames in prop::collection::vec(payload(), 1..8),
        writes in prop::collection::vec(prop_oneof![1usize..12, 1usize..70_000], 0..60),
    ) {
        run(assert_echoed(&frames, &writes));
    }

    #[test]
    fn random_bytes_close_the_connection(bytes in random_bytes()) {
        run(async {
            let TestConnection { mut client, task, .. } = TestConnection::new(Options::default());
            client.write_all(&bytes).await.unwrap();
            client.shutdown().await.unwrap();
            let reason = task.await.unwrap();
            let expected = [CloseReason::FrameLength, CloseReason::PeerClosed, CloseReason::Service];
            assert!(expected.contains(&reason), "{reason:?}");
        });
    }
}

#[test]
fn frames_arrive_in_single_bytes() {
    run(assert_echoed(&[vec![1; 30], vec![], vec![2; 5]], &[1; 70]));
}

#[test]
fn frame_that_needs_several_buffers_arrives() {
    let payload: Vec<u8> = (0..20_000_000u32).map(|i| (i >> 3) as u8).collect();
    run(assert_echoed(&[vec![7; 9], payload, vec![8; 9]], &[]));
}

#[tokio::test(start_paused = true)]
async fn invalid_length_closes_after_earlier_responses() {
    let max = 1000;
    let options = Options { socket_request_max_bytes: max, ..Options::default() };
    for length in [0, 7, -1, i32::MIN, i32::MAX, 1001] {
        let mut connection = TestConnection::new(options.clone());
        send(&mut connection.client, &[(Behavior::DeferredEcho, 1)]).await;
        connection.client.write_all(&i32::to_be_bytes(length)).await.unwrap();
        send(&mut connection.client, &[(Behavior::Echo, 2)]).await;
        connection.service.wait_for_calls(1).await;
        connection.service.release(1);
        expect_ids(&mut connection.client, &[1]).await;
        assert_eq!(connection.service.calls(), [1]);
        connection.expect_closed(CloseReason::FrameLength).await;
    }
}

#[tokio::test(start_paused = true)]
async fn maximum_length_is_accepted() {
    let options = Options { socket_request_max_bytes: 1000, ..Options::default() };
    let mut connection = TestConnection::new(options);
    connection.client.write_all(&request(Behavior::Echo, 1, &[0; 992])).await.unwrap();
    expect_ids(&mut connection.client, &[1]).await;
}

#[tokio::test(start_paused = true)]
async fn read_time_is_that_between_the_first_and_the_last_byte() {
    let (mut client, mut server) = tokio::io::duplex(64);
    let mut reader = FrameReader::new(1..=9, RequestMemory::new(1 << 24, 9), Bytes::new());
    let writing = async {
        client.write_all(&[0, 0, 0, 2, 7]).await.unwrap();
        sleep(Duration::from_secs(3)).await;
        client.write_all(&[7, 0, 0, 0, 1, 7]).await.unwrap();
    };
    let reading = async {
        let mut times = Vec::new();
        while times.len() < 2 {
            let frame = poll_fn(|cx| reader.poll_frame(cx, &mut server)).await.unwrap().unwrap();
            times.push(frame.read_time.as_secs());
        }
        times
    };
    let ((), times) = tokio::join!(writing, reading);
    assert_eq!(times, [3, 0], "the second frame arrived at once");
}
