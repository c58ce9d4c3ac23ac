//! Delivery of records: acquisition, waiting, settings, and records that are not for the group.

use chronik_coordinator_runtime::transaction::markers;
use chronik_coordinator_runtime::transaction::messages::TransactionMarker;
use chronik_features::queues::ShareSettings;
use chronik_log::TransactionStart;
use chronik_protocol::batch::BatchBuilder;
use chronik_protocol::validate::validate_batch;
use chronik_types::{LeaderEpoch, ProducerEpoch, ProducerId, Timestamp, TransactionProtocol};

use super::*;
use crate::testing::wait_for;

#[tokio::test]
async fn members_share_the_records_and_receive_only_their_batches() {
    let queue = Queue::start().await;
    for text in ["a", "b", "c"] {
        queue.produce(text, 2).await;
    }
    let mut first = queue.member("first");
    let mut second = queue.member("second");
    let request = ShareFetchRequest { max_records: 1, ..first.request(&[], LONG_WAIT_MS) };
    let response = first.send(&request).await;
    assert_eq!(
        (acquired(&response), values(&response)),
        (vec![(0, 1, 1)], vec!["a-0".into(), "a-1".into()])
    );
    assert_eq!(response.acquisition_lock_timeout_ms, 30_000);
    let request = second.request(&[], LONG_WAIT_MS);
    let response =
        second.send(&ShareFetchRequest { max_records: 1, share_acquire_mode: 1, ..request }).await;
    assert_eq!((acquired(&response), values(&response).len()), (vec![(2, 2, 1)], 2));
    let request =
        ShareFetchRequest { max_bytes: 1, ..first.request(&[(0, 1, ACCEPT)], LONG_WAIT_MS) };
    assert_eq!(acquired(&first.send(&request).await), [(3, 3, 1)], "one batch exceeds the limit");
    assert_eq!(first.acknowledge(&[(2, 3, ACCEPT)]).await, ErrorCode::InvalidRecordState);
    assert_eq!(second.fetch(&[(2, 2, RELEASE)]).await, [(2, 2, 2), (4, 5, 1)]);
    let summary = queue.summary().unwrap();
    assert_eq!((summary.start, summary.in_flight, summary.retried), (Offset(2), 4, 1));
    let totals = queue.leader().features.queues.totals();
    assert_eq!((totals.acquired, totals.accepted, totals.released), (7, 2, 1));
    queue.cluster.stop().await;
}

#[tokio::test]
async fn a_waiting_fetch_wakes_for_new_records_a_release_and_room_in_the_window() {
    let queue = Queue::start().await;
    queue.configure(&[("share.partition.max.record.locks", "100")]);
    let mut first = queue.member("first");
    let mut second = queue.member("second");
    assert_eq!(tokio::join!(first.fetch(&[]), queue.produce("a", 100)).0, [(0, 99, 1)]);
    queue.produce("b", 10).await;
    assert_eq!(acquired(&second.fetch_within(&[], 50).await), [], "the window is full");
    let started = tokio::time::Instant::now();
    let (ranges, _) = tokio::join!(second.fetch(&[]), first.acknowledge(&[(90, 99, RELEASE)]));
    assert_eq!(ranges, [(90, 99, 2)]);
    let (ranges, _) = tokio::join!(second.fetch(&[]), first.acknowledge(&[(0, 89, ACCEPT)]));
    assert_eq!(ranges, [(100, 109, 1)]);
    assert!(started.elapsed().as_millis() < LONG_WAIT_MS.unsigned_abs().into(), "not woken");
    queue.cluster.stop().await;
}

#[tokio::test]
async fn a_fetch_locks_nothing_while_it_waits_for_its_minimum_of_bytes() {
    let queue = Queue::start().await;
    queue.produce("a", 1).await;
    let mut first = queue.member("first");
    let mut second = queue.member("second");
    let request = ShareFetchRequest { min_bytes: 1_000, ..first.request(&[], LONG_WAIT_MS) };
    let (response, ()) = tokio::join!(first.send(&request), async {
        assert_eq!(second.fetch(&[]).await, [(0, 0, 1)]);
        queue.produce("b", 1).await;
        queue.produce("c", 200).await;
    });
    assert_eq!(acquired(&response), [(1, 201, 1)]);
    queue.cluster.stop().await;
}

#[tokio::test]
async fn a_renewed_lock_expires_and_its_record_returns_after_the_retry_delay() {
    let lock = [
        ("group.share.record.lock.duration.ms", "1000"),
        ("group.share.min.record.lock.duration.ms", "1000"),
    ];
    let queue = Queue::on(Cluster::with_group_settings(&lock).await, &[1]).await;
    queue.configure(&[("share.retry.delay.ms", "300"), ("share.record.lock.duration.ms", "60000")]);
    queue.produce("a", 2).await;
    let mut first = queue.member("first");
    let mut second = queue.member("second");
    assert_eq!(first.fetch(&[]).await, [(0, 1, 1)]);
    // The renewal uses the short default of the broker.
    queue.configure(&[("share.record.lock.duration.ms", "")]);
    let started = tokio::time::Instant::now();
    assert_eq!(first.acknowledge(&[(0, 0, RENEW)]).await, ErrorCode::None);
    assert_eq!(second.fetch(&[]).await, [(0, 0, 2)]);
    assert!((1_300..LONG_WAIT_MS.unsigned_abs().into()).contains(&started.elapsed().as_millis()));
    assert_eq!(first.acknowledge(&[(0, 0, ACCEPT)]).await, ErrorCode::InvalidRecordState);
    assert_eq!(first.acknowledge(&[(1, 1, ACCEPT)]).await, ErrorCode::None);
    queue.cluster.stop().await;
}

fn with_rules(
    queue: &Queue,
    mut builder: BatchBuilder,
    time: Timestamp,
    value: &str,
) -> ValidBatch {
    builder.append(time, None, Some(value.as_bytes()), &[]).unwrap();
    let settings = queue.leader().partitions.by_id(queue.tp).unwrap().settings();
    validate_batch(builder.build().unwrap(), &settings.rules(time, 13)).unwrap()
}

#[tokio::test]
async fn a_new_share_partition_starts_at_the_configured_position() {
    for (reset, expected) in
        [("earliest", 0), ("by_duration:PT1H", 1), ("by_duration:PT1S", 2), ("latest", 2)]
    {
        let queue =
            Queue::without_group(Cluster::start(1, Duration::from_secs(300)).await, &[1]).await;
        queue.configure(&[("share.auto.offset.reset", reset)]);
        let now = queue.leader().env.clock.wall();
        for minutes in [120, 30] {
            let time = Timestamp(now.0 - minutes * 60_000);
            queue.append(with_rules(&queue, BatchBuilder::new(), time, "old")).await;
        }
        let mut member = queue.member("first");
        let codes = async || {
            let response = member.fetch_within(&[], 20).await;
            partitions(&response).map(|part| part.error_code).collect::<Vec<_>>()
        };
        let no_state = ErrorCode::UnknownServerError.code();
        wait_for("an error", codes, |codes| codes.contains(&no_state)).await;
        queue.reset(None).await;
        let (ranges, ()) = tokio::join!(member.fetch(&[]), async {
            queue.wait_for_start(expected).await;
            let stored = share_state::describe(&queue.leader().coordinators, queue.key())
                .await
                .unwrap()
                .unwrap();
            assert_eq!(stored.start, Some(Offset(expected)), "stored before the first delivery");
            queue.produce("new", 1).await;
        });
        assert_eq!(ranges[0].0, expected, "{reset}");
        queue.cluster.stop().await;
    }
}

#[tokio::test]
async fn markers_and_aborted_records_are_archived_and_open_transactions_wait() {
    let queue = Queue::start().await;
    queue.configure(&[("share.isolation.level", "read_committed")]);
    let broker = queue.leader();
    let now = queue.leader().env.clock.wall();
    let partition = broker.partitions.by_id(queue.tp).unwrap();
    let produce = |producer, value| {
        let builder =
            BatchBuilder::new().producer(ProducerId(producer), ProducerEpoch(0), 0).transactional();
        let batch = with_rules(&queue, builder, now, value);
        let start = TransactionStart {
            producer_id: ProducerId(producer),
            producer_epoch: ProducerEpoch(0),
            first_sequence: 0,
            protocol: TransactionProtocol::V1,
        };
        let guard = partition.begin_verification(&start).unwrap().unwrap();
        assert!(partition.log.confirm_verification(guard, 1));
        append_to(broker, &partition, batch).unwrap();
    };
    let end = async |producer, is_commit| {
        let marker = TransactionMarker {
            topic_id: queue.tp.topic_id,
            partition: 0,
            leader_epoch: LeaderEpoch::NONE,
            producer_id: ProducerId(producer),
            producer_epoch: 0,
            is_commit,
            protocol: TransactionProtocol::V1,
            coordinator_epoch: 1,
            prepare_offset: Some(Offset(producer)),
        };
        assert_eq!(
            markers::write(&broker.coordinators, vec![marker], broker.deadline(LONG_WAIT_MS)).await,
            [Ok(())]
        );
    };
    produce(1, "aborted");
    produce(2, "committed");
    end(1, false).await;
    let mut member = queue.member("first");
    let (response, ()) = tokio::join!(member.fetch_within(&[], LONG_WAIT_MS), async {
        queue.wait_for_start(1).await;
        assert_eq!(queue.summary().unwrap().in_flight, 0);
        end(2, true).await;
    });
    assert_eq!(
        (acquired(&response), values(&response)),
        (vec![(1, 1, 1)], vec!["committed".into()])
    );
    assert_eq!(member.acknowledge(&[(1, 1, ACCEPT)]).await, ErrorCode::None);
    queue.wait_for_start(4).await;
    queue.cluster.stop().await;
}

#[tokio::test]
async fn deleted_records_are_not_delivered_again() {
    let queue = Queue::start().await;
    let mut member = queue.member("first");
    queue.produce("a", 5).await;
    assert_eq!(member.fetch(&[]).await, [(0, 4, 1)]);
    queue.produce("b", 5).await;
    let partitions = vec![DeleteRecordsPartition { partition_index: 0, offset: 7 }];
    let topics = vec![DeleteRecordsTopic { name: TOPIC.into(), partitions }];
    ask(queue.leader(), ADMIN, 2, &DeleteRecordsRequest { topics, timeout_ms: LONG_WAIT_MS }).await;
    assert_eq!(member.fetch(&[(0, 4, RELEASE)]).await, [(7, 9, 1)]);
    queue.wait_for_start(7).await;
    queue.cluster.stop().await;
}

#[tokio::test]
async fn a_backlog_in_segments_is_delivered_once_and_in_order() {
    let queue = Queue::on(Cluster::with_cache(1, Duration::from_secs(300), 0).await, &[1]).await;
    for _ in 0..30 {
        queue.produce(&"x".repeat(1_000), 20).await;
    }
    let storage = queue.leader().storage.clone();
    chronik_env::blocking(move || storage.flush_all()).await.unwrap();
    let mut member = queue.member("first");
    for first in (0..600).step_by(100) {
        let request = ShareFetchRequest { max_records: 100, ..member.request(&[], LONG_WAIT_MS) };
        let response = member.send(&request).await;
        assert_eq!(
            (acquired(&response), values(&response).len()),
            (vec![(first, first + 99, 1)], 100)
        );
    }
    let response = member.fetch_within(&[(5, 5, RELEASE), (590, 590, RELEASE)], LONG_WAIT_MS).await;
    assert_eq!(
        (acquired(&response), values(&response).len()),
        (vec![(5, 5, 2), (590, 590, 2)], 40)
    );
    queue.cluster.stop().await;
}

#[tokio::test]
async fn a_share_partition_without_sessions_is_unloaded_and_loaded_again() {
    let queue = Queue::start().await;
    queue.produce("a", 2).await;
    let mut member = queue.member("first");
    assert_eq!(member.fetch(&[]).await, [(0, 1, 1)]);
    assert_eq!(member.acknowledge(&[(0, 0, ACCEPT), (1, 1, RELEASE)]).await, ErrorCode::None);
    let broker = queue.leader();
    let config = ShareSettings::of(&queue.leader().features.queues, GROUP).config;
    let driver = broker.features.queues.loaded(&GROUP.into(), queue.tp).unwrap();
    assert!(
        driver.on_timer(&broker.features.queues, &config, Duration::ZERO).is_some(),
        "it has a session"
    );
    broker.features.queues.close_connection(0);
    assert_eq!(driver.on_timer(&broker.features.queues, &config, Duration::ZERO), None);
    driver.timer_changed.notify_one();
    eventually("the task ends", || Arc::strong_count(&driver) == 1).await;
    assert_eq!(queue.member("second").fetch(&[]).await, [(1, 1, 2)]);
    queue.cluster.stop().await;
}
