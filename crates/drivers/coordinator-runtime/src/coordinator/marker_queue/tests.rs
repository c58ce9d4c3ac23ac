use chronik_coordinator::transaction::ProducerIdentity;
use chronik_metadata::record::{AddPartitions, Change, PartitionChange, Topic, WireUuid};
use chronik_types::{Offset, ProducerEpoch, ProducerId, TransactionProtocol};

use super::*;

const TOPIC_ID: WireUuid = WireUuid { high: 1, low: 1 };

/// An image with the topic `t`, whose partitions have these leaders.
fn image(leaders: &[i32]) -> MetadataImage {
    let mut image = MetadataImage::default();
    let topic = Topic { topic_id: TOPIC_ID, name: "t".to_owned() };
    image.replay(&Change::Topic(topic).into()).unwrap();
    let partitions = AddPartitions {
        topic_id: TOPIC_ID,
        first_partition: 0,
        replication_factor: 1,
        replicas: vec![1; leaders.len()],
        out_of_sync: vec![],
        leader_epoch: 0,
    };
    image.replay(&Change::AddPartitions(partitions).into()).unwrap();
    for (partition, leader) in (0..).zip(leaders) {
        let leader = Some(*leader);
        let change =
            PartitionChange { topic_id: TOPIC_ID, partition, leader, ..Default::default() };
        image.replay(&Change::PartitionChange(change).into()).unwrap();
    }
    image
}

/// The markers of a transaction in these partitions of `topic`.
fn markers(topic: &str, partitions: impl IntoIterator<Item = i32>) -> Vec<QueuedMarker> {
    let topic: Arc<str> = topic.into();
    let shard = ShardTerm { partition: 3, coordinator_epoch: LeaderEpoch(7) };
    let markers = TransactionMarkers {
        transactional_id: "x".into(),
        producer: ProducerIdentity { id: ProducerId(5), epoch: ProducerEpoch(2) },
        result: TransactionResult::Commit,
        protocol: TransactionProtocol::V2,
        prepare_offset: Offset(90),
        partitions: partitions.into_iter().map(|p| (Arc::clone(&topic), p)).collect(),
    };
    split(shard, markers).collect()
}

/// Adds the markers. Returns the partitions whose markers are unnecessary.
fn add(queue: &mut MarkerQueue, image: &MetadataImage, markers: Vec<QueuedMarker>) -> Vec<i32> {
    let unnecessary = markers.into_iter().filter_map(|marker| queue.add(marker, image));
    unnecessary.map(|marker| marker.written().partition).collect()
}

/// The receiver and the partitions of each message.
fn contents(messages: &[MarkerMessage]) -> Vec<(i32, Vec<i32>)> {
    let partitions =
        |message: &MarkerMessage| message.markers.iter().map(|marker| marker.partition).collect();
    messages.iter().map(|message| (message.lane.broker.0, partitions(message))).collect()
}

#[test]
fn markers_go_to_the_leaders_of_their_partitions() {
    let mut queue = MarkerQueue::default();
    let unnecessary = add(&mut queue, &image(&[1, 2, 1]), markers("t", 0..3));
    assert!(unnecessary.is_empty());
    assert_eq!(contents(&queue.take_messages()), [(1, vec![0, 2]), (2, vec![1])]);
    assert!(!queue.schedule_retry());
}

#[test]
fn markers_of_deleted_partitions_are_unnecessary() {
    let mut queue = MarkerQueue::default();
    assert_eq!(add(&mut queue, &image(&[1]), markers("t", 0..2)), [1]);
    assert_eq!(add(&mut queue, &image(&[1]), markers("deleted", 0..1)), [0]);
}

#[test]
pub(crate) fn a_marker_waits_until_its_partition_has_a_leader() {
    let mut queue = MarkerQueue::default();
    assert!(add(&mut queue, &image(&[-1]), markers("t", 0..1)).is_empty());
    assert!(queue.take_messages().is_empty());
    assert!(queue.schedule_retry());
    assert!(!queue.schedule_retry(), "one delay for all");
    queue.retry_due();
    let waiting = queue.take_waiting();
    add(&mut queue, &image(&[2]), waiting);
    assert_eq!(contents(&queue.take_messages()), [(2, vec![0])]);
}

#[test]
fn repeated_markers_delay_no_others() {
    let image = image(&[1, 1, 1, 1]);
    let mut queue = MarkerQueue::default();
    for partition in [0, 1] {
        add(&mut queue, &image, markers("t", [partition]));
        let message = queue.take_messages().pop().unwrap();
        queue.completed(message.lane, message.queued);
        // The message with the repeated marker never ends.
        let waiting = queue.take_waiting();
        add(&mut queue, &image, waiting);
        assert_eq!(contents(&queue.take_messages()), [(1, vec![partition])]);
    }
    for partition in [2, 3] {
        add(&mut queue, &image, markers("t", [partition]));
        let messages = queue.take_messages();
        assert_eq!(contents(&messages), [(1, vec![partition])]);
        queue.completed(messages[0].lane, []);
    }
}

#[test]
fn markers_wait_for_earlier_messages_and_share_the_next() {
    let image = image(&[1; 4]);
    let mut queue = MarkerQueue::default();
    let mut sent = Vec::new();
    for partition in 0..4 {
        add(&mut queue, &image, markers("t", [partition]));
        sent.extend(queue.take_messages());
    }
    assert_eq!(contents(&sent), [(1, vec![0]), (1, vec![1])]);
    queue.completed(sent[0].lane, []);
    assert_eq!(contents(&queue.take_messages()), [(1, vec![2, 3])]);
}

#[test]
fn messages_are_limited() {
    let count = i32::try_from(MARKERS_MAX).unwrap() + 1;
    let leaders = vec![1; MARKERS_MAX + 1];
    let mut queue = MarkerQueue::default();
    add(&mut queue, &image(&leaders), markers("t", 0..count));
    let sizes: Vec<usize> = queue.take_messages().iter().map(|m| m.markers.len()).collect();
    assert_eq!(sizes, [MARKERS_MAX, 1]);
}

#[test]
fn the_mutation_of_the_queue_is_detected() {
    assert!(chronik_types::mutations::is_detected_by(
        "skip_partitions_without_leader",
        a_marker_waits_until_its_partition_has_a_leader
    ));
}
