//! Tests of connection timeouts, on a paused clock.

use std::{sync::Arc, time::Duration};

use tokio::{
    io::AsyncWriteExt,
    time::{Instant, sleep},
};

use super::support::{Behavior, TestConnection, expect_ids, request, send};
use crate::{CloseReason, Options, RequestMemory};

const MIB: usize = 1 << 20;

/// Asserts that between 100% and 150% of `expected` has elapsed.
fn assert_elapsed(start: Instant, expected: Duration) {
    let elapsed = start.elapsed();
    assert!(
        elapsed >= expected && elapsed <= expected * 3 / 2,
        "{elapsed:?} elapsed instead of {expected:?}"
    );
}

#[tokio::test(start_paused = true)]
async fn idle_connection_is_closed() {
    let mut connection = TestConnection::new(Options::default());
    send(&mut connection.client, &[(Behavior::Echo, 1)]).await;
    expect_ids(&mut connection.client, &[1]).await;
    let start = Instant::now();
    connection.expect_closed(CloseReason::Idle).await;
    assert_elapsed(start, Duration::from_secs(600));
}

#[tokio::test(start_paused = true)]
async fn idle_timeout_does_not_apply_to_requests_in_flight() {
    let mut connection = TestConnection::new(Options::default());
    send(&mut connection.client, &[(Behavior::DeferredEcho, 1)]).await;
    sleep(Duration::from_secs(7200)).await;
    connection.service.release(1);
    expect_ids(&mut connection.client, &[1]).await;
}

#[tokio::test(start_paused = true)]
async fn idle_timeout_can_be_disabled() {
    let mut connection =
        TestConnection::new(Options { connections_max_idle: None, ..Options::default() });
    sleep(Duration::from_secs(90 * 24 * 3600)).await;
    send(&mut connection.client, &[(Behavior::Echo, 1)]).await;
    expect_ids(&mut connection.client, &[1]).await;
}

#[tokio::test(start_paused = true)]
async fn incomplete_frame_times_out() {
    for sent in [1, 4, 20] {
        let mut connection = TestConnection::new(Options::default());
        let frame = request(Behavior::Echo, 1, &[0; 100]);
        connection.client.write_all(&frame[..sent]).await.unwrap();
        let start = Instant::now();
        connection.expect_closed(CloseReason::SlowFrame).await;
        assert_elapsed(start, Duration::from_secs(30));
    }
}

#[tokio::test(start_paused = true)]
async fn frame_timeout_depends_on_the_receive_rate() {
    let frame = request(Behavior::Echo, 1, &vec![0; 200_000]);

    let TestConnection { mut client, task, .. } = TestConnection::new(Options::default());
    tokio::spawn({
        let frame = frame.clone();
        async move {
            for byte in frame {
                if client.write_all(&[byte]).await.is_err() {
                    break;
                }
                sleep(Duration::from_secs(1)).await;
            }
        }
    });
    assert_eq!(task.await.unwrap(), CloseReason::SlowFrame);

    let mut connection = TestConnection::new(Options::default());
    for part in frame.chunks(1100) {
        connection.client.write_all(part).await.unwrap();
        sleep(Duration::from_secs(1)).await;
    }
    expect_ids(&mut connection.client, &[1]).await;
}

#[tokio::test(start_paused = true)]
async fn slow_frame_is_closed_when_others_wait_for_its_memory() {
    let memory = RequestMemory::new(0, MIB);
    let options = Options {
        socket_request_max_bytes: MIB,
        memory_timeout: Duration::from_secs(300),
        ..Options::default()
    };
    let frame = request(Behavior::Echo, 1, &vec![0; MIB - 8]);

    let slow = TestConnection::with_memory(options.clone(), Arc::clone(&memory));
    let mut slow_client = slow.client;
    let slow_frame = frame.clone();
    tokio::spawn(async move {
        for part in slow_frame.chunks(2048) {
            if slow_client.write_all(part).await.is_err() {
                break;
            }
            sleep(Duration::from_secs(1)).await;
        }
    });
    // The initial buffer is full, and the slow frame holds the whole pool.
    sleep(Duration::from_secs(40)).await;
    assert!(memory.try_reserve_full(1).is_none());

    let mut fast = TestConnection::with_memory(options, memory);
    fast.client.write_all(&frame).await.unwrap();
    expect_ids(&mut fast.client, &[1]).await;
    assert_eq!(slow.task.await.unwrap(), CloseReason::SlowFrame);
}

#[tokio::test(start_paused = true)]
async fn frame_continues_when_request_memory_is_released() {
    let memory = RequestMemory::new(0, MIB);
    let options = Options { socket_request_max_bytes: MIB, ..Options::default() };
    let mut first = TestConnection::with_memory(options.clone(), Arc::clone(&memory));
    first.client.write_all(&request(Behavior::KeepPermit, 1, &vec![0; MIB - 8])).await.unwrap();
    expect_ids(&mut first.client, &[1]).await;

    let TestConnection { mut client, service, .. } =
        TestConnection::with_memory(options, Arc::clone(&memory));
    let (mut reader, mut writer) = tokio::io::split(&mut client);
    let frame = request(Behavior::Echo, 2, &vec![0; MIB - 8]);
    let writing = async {
        writer.write_all(&frame).await.unwrap();
    };
    let waiting = async {
        sleep(Duration::from_secs(30)).await;
        assert_eq!(service.calls(), [] as [i32; 0]);
        first.service.drop_kept_permits();
        expect_ids(&mut reader, &[2]).await;
    };
    tokio::join!(writing, waiting);
    assert_eq!(memory.used(), 0);
}

#[tokio::test(start_paused = true)]
async fn waiting_for_request_memory_times_out() {
    let memory = RequestMemory::new(0, MIB);
    let options = Options { socket_request_max_bytes: MIB, ..Options::default() };
    let _reserved = memory.try_reserve_full(MIB).unwrap();
    let TestConnection { mut client, task, .. } =
        TestConnection::with_memory(options, Arc::clone(&memory));
    let start = Instant::now();
    tokio::spawn(
        async move { client.write_all(&request(Behavior::Echo, 1, &vec![0; MIB - 8])).await },
    );
    assert_eq!(task.await.unwrap(), CloseReason::MemoryTimeout);
    assert_elapsed(start, Duration::from_secs(60));
    assert_eq!(memory.used(), MIB, "only the reservation of the test is left");
}

#[tokio::test(start_paused = true)]
async fn short_frames_do_not_wait_for_long_ones() {
    let memory = RequestMemory::new(0, MIB);
    let options = Options { socket_request_max_bytes: MIB, ..Options::default() };
    let _reserved = memory.try_reserve_full(MIB).unwrap();
    let mut connection = TestConnection::with_memory(options, memory);
    send(&mut connection.client, &[(Behavior::Echo, 1)]).await;
    expect_ids(&mut connection.client, &[1]).await;
}

#[tokio::test(start_paused = true)]
async fn received_frames_wait_for_request_memory() {
    let memory = RequestMemory::new(0, MIB);
    let permits: Vec<_> = std::iter::from_fn(|| memory.try_reserve_initial(8)).collect();
    let mut connection = TestConnection::with_memory(Options::default(), memory);
    let requests: Vec<_> = (1..=100).map(|id| (Behavior::Echo, id)).collect();
    send(&mut connection.client, &requests).await;
    sleep(Duration::from_secs(10)).await;
    assert_eq!(connection.requests(), 0);
    drop(permits);
    expect_ids(&mut connection.client, &(1..=100).collect::<Vec<_>>()).await;
}

#[tokio::test(start_paused = true)]
async fn first_bytes_of_a_frame_reserve_no_memory() {
    let memory = RequestMemory::new(0, MIB);
    let options = Options { socket_request_max_bytes: MIB, ..Options::default() };
    let mut incomplete = Vec::new();
    for n in 0..600 {
        let mut connection = TestConnection::with_memory(options.clone(), Arc::clone(&memory));
        let length = [100, 4_000, MIB - 8][n % 3];
        connection
            .client
            .write_all(&request(Behavior::Echo, 1, &vec![0; length])[..50])
            .await
            .unwrap();
        incomplete.push(connection);
    }
    let mut connection = TestConnection::with_memory(options, Arc::clone(&memory));
    connection.client.write_all(&request(Behavior::Echo, 1, &vec![0; MIB - 8])).await.unwrap();
    expect_ids(&mut connection.client, &[1]).await;
    assert_eq!(memory.used(), 0);
}

#[tokio::test(start_paused = true)]
async fn incomplete_frames_are_closed_when_others_wait_for_their_memory() {
    let memory = RequestMemory::new(0, MIB);
    let frame = request(Behavior::Echo, 1, &[0; 60_000]);
    let mut incomplete = Vec::new();
    while memory.try_reserve_initial(60_000).is_some() {
        let mut connection = TestConnection::with_memory(Options::default(), Arc::clone(&memory));
        connection.client.write_all(&frame[..10_000]).await.unwrap();
        sleep(Duration::from_millis(1)).await;
        incomplete.push(connection);
    }
    let start = Instant::now();
    // Short frames use another pool.
    let mut short = TestConnection::with_memory(Options::default(), Arc::clone(&memory));
    send(&mut short.client, &[(Behavior::Echo, 1)]).await;
    expect_ids(&mut short.client, &[1]).await;
    assert_eq!(start.elapsed(), Duration::ZERO);

    let mut long = TestConnection::with_memory(Options::default(), memory);
    long.client.write_all(&frame).await.unwrap();
    expect_ids(&mut long.client, &[1]).await;
    assert_elapsed(start, Duration::from_secs(4));
    for connection in incomplete {
        connection.expect_closed(CloseReason::SlowFrame).await;
    }
}

#[tokio::test(start_paused = true)]
async fn send_timeout_closes_a_peer_that_does_not_read() {
    let TestConnection { mut client, task, .. } = TestConnection::new(Options::default());
    send(&mut client, &[(Behavior::LargeResponse, 1)]).await;
    let start = Instant::now();
    assert_eq!(task.await.unwrap(), CloseReason::SendStalled);
    assert_elapsed(start, Duration::from_secs(60));
}

#[tokio::test(start_paused = true)]
async fn drain_timeout_applies_after_half_close() {
    let mut connection = TestConnection::new(Options::default());
    send(&mut connection.client, &[(Behavior::DeferredEcho, 1)]).await;
    connection.client.shutdown().await.unwrap();
    let start = Instant::now();
    connection.expect_closed(CloseReason::PeerClosed).await;
    assert_elapsed(start, Duration::from_secs(10));
}
