//! States of the records of a share group, which only the partition leaders of Chronik Stream report.

use std::collections::HashMap;

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::{AssignedLag, Description};
use crate::sum::Sum;

/// The records of a share group, by their state.
#[derive(Debug, Default, Serialize, Deserialize, ToSchema)]
pub struct Queue {
    /// The sums of the known values of all partitions; `None` instead of a lower bound of 0.
    pub total: QueueCounts,
    /// The fields of `total` that are lower bounds, because a partition does not know its value.
    #[serde(default)]
    #[schema(required)]
    pub lower_bounds: Vec<String>,
    /// The partitions with start offsets.
    pub partitions: Vec<QueuePartition>,
}

/// Numbers of records. A leader knows them while members read the partition, and for a minute afterwards.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct QueueCounts {
    /// They wait for a member.
    pub waiting: Option<i64>,
    /// Members have locked them.
    pub in_flight: Option<i64>,
    /// The part of the waiting and locked ones for which an attempt has failed.
    pub retried: Option<i64>,
    /// They were rejected or ran out of attempts since the leader has known the numbers.
    pub dead: Option<i64>,
}

/// The records of a share group in one partition.
#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
pub struct QueuePartition {
    /// The topic.
    pub topic: String,
    /// The partition index.
    pub partition: i32,
    /// The records.
    pub records: QueueCounts,
    /// Whether `share.partition.max.record.locks` prevents the delivery of new records.
    pub is_window_full: bool,
    /// The reason why the last dead letter was not written.
    pub dead_letter_error: Option<String>,
}

impl Queue {
    /// Selects the reports about the partitions of a description, which are those that the user may see. `is_complete`
    /// means that all nodes have responded, so that a partition without a report has no locks.
    #[must_use]
    pub fn new(group: &Description, reports: &[QueuePartition], is_complete: bool) -> Self {
        let reports: HashMap<_, _> =
            reports.iter().map(|state| ((state.topic.as_str(), state.partition), state)).collect();
        let partition = |AssignedLag { lag, .. }: &AssignedLag| {
            let report = reports.get(&(lag.topic.as_str(), lag.partition)).copied();
            report.cloned().unwrap_or_else(|| QueuePartition {
                topic: lag.topic.clone(),
                partition: lag.partition,
                records: QueueCounts {
                    waiting: if is_complete { lag.lag } else { None },
                    in_flight: is_complete.then_some(0),
                    retried: lag.lag.filter(|lag| *lag == 0),
                    dead: None,
                },
                ..QueuePartition::default()
            })
        };
        let partitions: Vec<_> = group.partitions.iter().map(partition).collect();

        let mut lower_bounds = Vec::new();
        let mut sum = |field: &str, value: fn(&QueueCounts) -> Option<i64>| {
            let sum: Sum = partitions.iter().map(|state| value(&state.records)).collect();
            if sum.value.is_some() && sum.unknown > 0 {
                lower_bounds.push(field.to_owned());
            }
            sum.value
        };
        let total = QueueCounts {
            waiting: sum("waiting", |records| records.waiting),
            in_flight: sum("in_flight", |records| records.in_flight),
            retried: sum("retried", |records| records.retried),
            dead: sum("dead", |records| records.dead),
        };
        Self { total, lower_bounds, partitions }
    }
}

#[cfg(test)]
mod tests {
    use chronik_client::Group;

    use super::*;
    use crate::lag::PartitionLag;

    #[test]
    fn hidden_partitions_are_left_out_and_unknown_values_are_not_zero() {
        let lag = |partition| PartitionLag {
            topic: "jobs".to_owned(),
            partition,
            committed: 0,
            end: Some(9),
            lag: Some(9),
            behind_ms: None,
            deleted: 0,
        };
        let group = Description::new("workers", Group::default(), vec![lag(0), lag(1)]);
        let records =
            QueueCounts { waiting: Some(5), in_flight: Some(4), retried: Some(2), dead: Some(1) };
        let reports = ["jobs", "secret"].map(|topic| QueuePartition {
            topic: topic.to_owned(),
            records,
            ..Default::default()
        });
        let complete = Queue::new(&group, &reports, true);
        assert_eq!(complete.total, QueueCounts { waiting: Some(14), ..records });
        assert_eq!(complete.lower_bounds, ["retried", "dead"]);
        let idle = QueuePartition {
            records: QueueCounts { retried: Some(0), ..records },
            ..reports[0].clone()
        };
        assert_eq!(Queue::new(&group, &[idle], true).total.retried, None);
        let partial = Queue::new(&group, &reports, false);
        assert_eq!((partial.total, partial.partitions[1].records), (records, Default::default()));
    }
}
