//! States of the records of a share group at this leader, for the console.

use chronik_core::control::{self, kind};
use chronik_peer::Message;

use crate::queues::Queues;

/// The records of a share group in one partition.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct QueueReport {
    /// The topic.
    pub topic: String,
    /// The partition index.
    pub partition: i32,
    /// Records that wait for a member; `None` while the leader does not know its high watermark.
    pub waiting: Option<i64>,
    /// Records that members have locked.
    pub in_flight: u64,
    /// The part of the waiting and locked records for which an attempt has failed.
    pub retried: u64,
    /// Records that were given up since the share partition was loaded.
    pub dead: u64,
    /// Whether no new offset can be acquired.
    pub is_window_full: bool,
    /// The reason why the last dead letter was not written.
    pub dead_letter_error: Option<String>,
}

/// Handles [`kind::DESCRIBE_QUEUES`]; `None` if the message is malformed.
pub(crate) fn handle(queues: &Queues, message: &Message) -> Option<Message> {
    let group: String = control::decode_request(kind::DESCRIBE_QUEUES, message).ok()?;
    Some(control::encode(kind::QUEUES, &describe(queues, &group), message.version))
}

/// The loaded share partitions of a group.
pub fn describe(queues: &Queues, group: &str) -> Vec<QueueReport> {
    let image = queues.core.image();
    let reports = queues.reports(Some(group)).into_iter().filter_map(|report| {
        let records = report.records;
        let partition = queues.core.partitions.by_id(report.tp).ok()?;
        let taken =
            i64::try_from(records.completed + records.in_flight + records.archiving).ok()?;
        let waiting = partition.log.high_watermark().since(records.start).saturating_sub(taken);
        Some(QueueReport {
            topic: image.topic(report.tp.topic_id)?.name.to_string(),
            partition: report.tp.partition,
            waiting: partition.is_high_watermark_current().then_some(waiting.max(0)),
            in_flight: records.in_flight,
            retried: records.retried,
            dead: report.dead,
            is_window_full: records.is_window_full,
            dead_letter_error: report.dead_letter_error,
        })
    });
    reports.collect()
}

chronik_core::messages! {
    struct QueueReport {
        1 = topic, 2 = partition, 3 = waiting, 4 = in_flight, 5 = retried, 6 = dead, 7 = is_window_full,
        8 = dead_letter_error,
    }
}
