//! Series of the lag of the groups that this node coordinates.

use std::cmp::Reverse;
use std::fmt;
use std::sync::Arc;

use chronik_core::metrics::series::{Label, Labels, NAME_BYTES_MAX, OTHER, gauges, keep_first};
use chronik_core::node::options::Options;
use prometheus_client::collector::Collector;
use prometheus_client::encoding::DescriptorEncoder;

use crate::lag::{Lag, PartitionLag};

/// One measurement.
#[derive(Debug, Default)]
pub struct GroupSeries {
    topics: Vec<Row>,
    partitions: Option<Vec<Row>>,
}

#[derive(Debug)]
struct Row {
    group: Arc<str>,
    topic: Arc<str>,
    partition: Option<i32>,
    lag: Lag,
}

impl GroupSeries {
    /// The partitions of each group and topic follow each other in `lags`.
    pub fn new(lags: &[PartitionLag], options: &Options) -> Self {
        let limit = options.metric_series_max;
        let topics = lags.chunk_by(|a, b| {
            let a = &a.position;
            let b = &b.position;
            a.tp.topic_id == b.tp.topic_id && a.group == b.group
        });
        let partitions = || limited(lags.chunks(1).filter_map(Row::total), limit);
        Self {
            topics: limited(topics.filter_map(Row::total), limit),
            partitions: options.partition_metrics.then(partitions),
        }
    }
}

/// The rows with the most unread records, and the total of the others.
fn limited(rows: impl Iterator<Item = Row>, limit: usize) -> Vec<Row> {
    let (mut rows, unnamed): (Vec<_>, Vec<_>) =
        rows.partition(|row| row.group.len() <= NAME_BYTES_MAX);
    let others = keep_first(&mut rows, limit, |row| Reverse(row.lag.records));
    let lag = Lag::total(others.iter().chain(&unnamed).map(|row| row.lag)).unwrap_or(Lag::NONE);
    rows.push(Row { group: OTHER.into(), topic: OTHER.into(), partition: None, lag });
    rows
}

impl Row {
    /// The total of `lags`, with the labels of the first one; `None` if no lag is known.
    fn total(lags: &[PartitionLag]) -> Option<Self> {
        let position = &lags.first()?.position;
        Some(Self {
            group: Arc::clone(&position.group),
            topic: Arc::clone(&position.topic),
            partition: Some(position.tp.partition),
            lag: Lag::total(lags.iter().filter_map(|partition| partition.lag))?,
        })
    }

    fn topic_labels(&self) -> Labels<'_, 2> {
        [("group", Label::Text(&self.group)), ("topic", Label::Text(&self.topic))]
    }

    fn partition_labels(&self) -> Labels<'_, 3> {
        let [group, topic] = self.topic_labels();
        [group, topic, ("partition", self.partition.map_or(Label::Text(OTHER), Label::Number))]
    }
}

fn encode<const N: usize>(
    encoder: &mut DescriptorEncoder<'_>,
    prefix: &str,
    by: &str,
    rows: &[Row],
    labels: fn(&Row) -> Labels<'_, N>,
) -> fmt::Result {
    let help = format!("Offsets after the committed ones, by {by}; reported by the coordinator");
    let records = rows.iter().map(|row| (labels(row), row.lag.records));
    gauges(encoder, (&format!("{prefix}_records"), &help), records)?;

    let help = format!("Age of the oldest unread record, by {by}; reported by the coordinator");
    let seconds = rows.iter().filter_map(|row| Some((labels(row), row.lag.millis? as f64 / 1e3)));
    gauges(encoder, (&format!("{prefix}_seconds"), &help), seconds)
}

impl Collector for GroupSeries {
    fn encode(&self, mut encoder: DescriptorEncoder<'_>) -> fmt::Result {
        encode(&mut encoder, "group_lag", "group and topic", &self.topics, Row::topic_labels)?;
        let Some(rows) = &self.partitions else { return Ok(()) };
        encode(
            &mut encoder,
            "group_partition_lag",
            "group and partition",
            rows,
            Row::partition_labels,
        )
    }
}
