//! Tests of pipelining, response order and connection close.

use std::{
    sync::{Arc, atomic::Ordering::Relaxed},
    task::Poll,
    time::Duration,
};

use tokio::{io::AsyncWriteExt, time::sleep};

use super::support::{Behavior, TestConnection, expect_ids, send};
use crate::{CloseReason, Options};

/// Runs all tasks until they wait. The clock is paused.
async fn settle() {
    sleep(Duration::from_millis(1)).await;
}

#[tokio::test(start_paused = true)]
async fn responses_are_sent_in_request_order() {
    let mut connection = TestConnection::new(Options::default());
    let requests = [
        (Behavior::DeferredEcho, 1),
        (Behavior::Echo, 2),
        (Behavior::DeferredEcho, 3),
        (Behavior::NoResponse, 4),
        (Behavior::DeferredNoResponse, 5),
        (Behavior::Echo, 6),
    ];
    send(&mut connection.client, &requests).await;
    connection.service.wait_for_calls(6).await;
    for id in [3, 5, 1] {
        connection.service.release(id);
        settle().await;
    }
    expect_ids(&mut connection.client, &[1, 2, 3, 6]).await;
    send(&mut connection.client, &[(Behavior::Echo, 7)]).await;
    expect_ids(&mut connection.client, &[7]).await;
}

#[tokio::test(start_paused = true)]
async fn deferred_response_does_not_block_later_requests() {
    let mut connection = TestConnection::new(Options::default());
    send(&mut connection.client, &[(Behavior::DeferredEcho, 1), (Behavior::Echo, 2)]).await;
    connection.service.wait_for_calls(2).await;
    connection.service.release(1);
    expect_ids(&mut connection.client, &[1, 2]).await;
}

#[tokio::test(start_paused = true)]
async fn calls_run_one_at_a_time() {
    let mut connection = TestConnection::new(Options::default());
    send(&mut connection.client, &[(Behavior::BlockingEcho, 1), (Behavior::Echo, 2)]).await;
    settle().await;
    assert_eq!(connection.service.calls(), [1]);
    connection.service.release(1);
    expect_ids(&mut connection.client, &[1, 2]).await;
}

#[tokio::test(start_paused = true)]
async fn requests_in_flight_are_limited() {
    let mut connection = TestConnection::new(Options { in_flight_max: 3, ..Options::default() });
    let requests: Vec<_> = (1..=200).map(|id| (Behavior::DeferredEcho, id)).collect();
    send(&mut connection.client, &requests).await;
    settle().await;
    assert_eq!(connection.service.calls(), [1, 2, 3]);
    for id in 1..=200 {
        connection.service.release(id);
    }
    expect_ids(&mut connection.client, &(1..=200).collect::<Vec<_>>()).await;
}

#[tokio::test(start_paused = true)]
async fn reading_pauses_while_the_peer_does_not_read_responses() {
    let mut connection = TestConnection::new(Options::default());
    let requests: Vec<_> = (1..=20).map(|id| (Behavior::LargeResponse, id)).collect();
    send(&mut connection.client, &requests).await;
    settle().await;
    assert!(connection.requests() <= 2, "{} requests read", connection.requests());
    expect_ids(&mut connection.client, &(1..=20).collect::<Vec<_>>()).await;
}

#[tokio::test(start_paused = true)]
async fn close_connection_sends_earlier_responses_and_drops_later_requests() {
    let mut connection = TestConnection::new(Options::default());
    send(
        &mut connection.client,
        &[(Behavior::DeferredEcho, 1), (Behavior::Close, 2), (Behavior::Echo, 3)],
    )
    .await;
    connection.service.wait_for_calls(2).await;
    connection.service.release(1);
    expect_ids(&mut connection.client, &[1]).await;
    assert_eq!(connection.service.calls(), [1, 2]);
    connection.expect_closed(CloseReason::Service).await;
}

#[tokio::test(start_paused = true)]
async fn requests_before_half_close_are_handled_and_answered() {
    let mut connection = TestConnection::new(Options::default());
    let requests = [(Behavior::BlockingEcho, 1), (Behavior::NoResponse, 2), (Behavior::Echo, 3)];
    send(&mut connection.client, &requests).await;
    connection.client.shutdown().await.unwrap();
    settle().await;
    assert_eq!(connection.service.calls(), [1]);
    connection.service.release(1);
    expect_ids(&mut connection.client, &[1, 3]).await;
    connection.expect_closed(CloseReason::PeerClosed).await;
}

#[tokio::test(start_paused = true)]
async fn requests_before_connection_loss_are_handled() {
    let TestConnection { mut client, service, task, .. } = TestConnection::new(Options::default());
    let requests = [
        (Behavior::Echo, 1),
        (Behavior::BlockingEcho, 2),
        (Behavior::NoResponse, 3),
        (Behavior::NoResponse, 4),
    ];
    send(&mut client, &requests).await;
    drop(client);
    service.wait_for_calls(2).await;
    service.release(2);
    service.wait_for_calls(4).await;
    task.await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn drain_finishes_requests_in_flight() {
    let mut connection = TestConnection::new(Options::default());
    send(&mut connection.client, &[(Behavior::DeferredEcho, 1)]).await;
    connection.service.wait_for_calls(1).await;
    connection.handle.drain();
    send(&mut connection.client, &[(Behavior::Echo, 2)]).await;
    settle().await;
    connection.service.release(1);
    expect_ids(&mut connection.client, &[1]).await;
    assert_eq!(connection.service.calls(), [1]);
    connection.expect_closed(CloseReason::Shutdown).await;
}

#[tokio::test(start_paused = true)]
async fn close_does_not_wait_for_requests_in_flight() {
    let mut connection = TestConnection::new(Options::default());
    send(&mut connection.client, &[(Behavior::BlockingEcho, 1)]).await;
    connection.service.wait_for_calls(1).await;
    connection.handle.close();
    connection.expect_closed(CloseReason::Shutdown).await;
}

#[tokio::test(start_paused = true)]
async fn a_disconnected_client_waits_for_neither_a_response_nor_a_call() {
    let mut connection = TestConnection::new(Options::default());
    send(&mut connection.client, &[(Behavior::DeferredEcho, 1), (Behavior::BlockingEcho, 2)]).await;
    connection.service.wait_for_calls(2).await;
    connection.handle.disconnect_client();
    assert_eq!(super::support::response(&mut connection.client).await, None);
    connection.service.release(2);
    connection.expect_closed(CloseReason::Service).await;
}

#[tokio::test(start_paused = true)]
async fn task_yields_between_many_small_requests() {
    let mut connection = TestConnection::new(Options::default());
    let requests: Vec<_> = (0..2000).map(|id| (Behavior::Echo, id)).collect();
    send(&mut connection.client, &requests).await;
    let metrics = Arc::clone(&connection.metrics);
    let (mut polls, mut last) = (0, 0);
    let other_task = std::future::poll_fn(move |cx| {
        let handled = metrics.requests.load(Relaxed);
        assert!(handled - last <= 64, "{} requests in one poll", handled - last);
        (polls, last) = (polls + 1, handled);
        if handled == 2000 {
            return Poll::Ready(polls);
        }
        cx.waker().wake_by_ref();
        Poll::Pending
    });
    let polls = tokio::spawn(other_task).await.unwrap();
    assert!(polls > 30, "{polls} polls");
    expect_ids(&mut connection.client, &(0..2000).collect::<Vec<_>>()).await;
}
