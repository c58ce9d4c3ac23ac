//! Series by topic and partition: traffic and size; and the space of the disks.
//!
//! **Invariant:** topics without traffic and without a log on this node have no series and cost nothing.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::fmt;
use std::sync::Arc;

use chronik_core::Core;
use chronik_core::metrics::series::{Label, OTHER, counters, gauges, keep_first};
use chronik_core::metrics::traffic::{TopicCounters, TopicTraffic};
use chronik_metadata::MetadataImage;
use chronik_types::{TopicId, TopicPartition};
use prometheus_client::collector::Collector;
use prometheus_client::encoding::DescriptorEncoder;

/// One measurement.
#[derive(Debug, Default)]
pub struct TopicSeries {
    /// A scrape reads the current values, so that rates are exact.
    traffic: Vec<Arc<TopicCounters>>,
    other_traffic: TopicTraffic,
    sizes: Vec<(Arc<str>, u64)>,
    partitions: Option<Vec<PartitionRow>>,
    disks: Vec<DiskRow>,
}

/// The space of the disk of a data or journal directory.
#[derive(Debug)]
struct DiskRow {
    dir: String,
    free_bytes: u64,
    total_bytes: u64,
}

#[derive(Debug)]
struct PartitionRow {
    topic: Arc<str>,
    /// `None` for the sum of the others.
    partition: Option<i32>,
    bytes: u64,
    /// The high watermark, if this node is the leader.
    end: Option<i64>,
}

/// The state between measurements.
#[derive(Default)]
pub struct TopicMeter {
    /// The totals of each topic, and whether it has its own series.
    last: HashMap<TopicId, (TopicTraffic, bool)>,
    /// Only increases, also when topics enter or leave it.
    other_traffic: TopicTraffic,
    /// The sizes of logs that are not open, which require a read of their directory and do not change.
    unopened: HashMap<TopicPartition, u64>,
}

impl TopicMeter {
    /// Blocks on the disk.
    pub fn measure(&mut self, core: &Core) -> TopicSeries {
        let image = core.image();
        let limit = core.options.metric_series_max;
        let traffic = self.traffic(core.metrics.traffic.topics(&image), limit);
        let mut partitions = self.partitions(core, &image);

        let mut by_topic: BTreeMap<Arc<str>, u64> = BTreeMap::new();
        for row in &partitions {
            *by_topic.entry(Arc::clone(&row.topic)).or_default() += row.bytes;
        }
        let mut sizes: Vec<_> = by_topic.into_iter().collect();
        let others = keep_first(&mut sizes, limit, |(_, bytes)| Reverse(*bytes));
        sizes.push((OTHER.into(), others.iter().map(|(_, bytes)| bytes).sum()));

        let partitions = core.options.partition_metrics.then(|| {
            let others = keep_first(&mut partitions, limit, |row| Reverse(row.bytes));
            let bytes = others.iter().map(|row| row.bytes).sum();
            partitions.push(PartitionRow {
                topic: OTHER.into(),
                partition: None,
                bytes,
                end: None,
            });
            partitions
        });

        let other_traffic = self.other_traffic;
        TopicSeries { traffic, other_traffic, sizes, partitions, disks: disks(core) }
    }

    /// The topics with the most bytes since the start. The new traffic of the others is added to their sum.
    fn traffic(&mut self, all: Vec<Arc<TopicCounters>>, limit: usize) -> Vec<Arc<TopicCounters>> {
        let mut listed: Vec<_> = all.into_iter().map(|topic| (topic.totals(), topic)).collect();
        let others = keep_first(&mut listed, limit, |(totals, _)| Reverse(totals.bytes()));

        let last = std::mem::take(&mut self.last);
        for (topics, is_listed) in [(&listed, true), (&others, false)] {
            for (totals, topic) in topics {
                let new = (TopicTraffic::default(), is_listed);
                let (before, was_listed) = last.get(&topic.id).copied().unwrap_or(new);
                if !was_listed {
                    self.other_traffic.add(totals.since(before));
                }
                self.last.insert(topic.id, (*totals, is_listed));
            }
        }
        listed.into_iter().map(|(_, topic)| topic).collect()
    }

    fn partitions(&mut self, core: &Core, image: &MetadataImage) -> Vec<PartitionRow> {
        let known = std::mem::take(&mut self.unopened);
        let row = |tp: TopicPartition| {
            let topic = Arc::clone(&image.topic(tp.topic_id)?.name);
            let log = core.storage.log(tp);
            let bytes = match &log {
                Some(log) => log.size_bytes(),
                None => {
                    let read = || core.storage.log_size(tp, &topic).bytes;
                    *self.unopened.entry(tp).or_insert(known.get(&tp).copied().unwrap_or_else(read))
                }
            };

            let leads = image.partition(tp)?.leader == core.options.node_id;
            let end = if leads { log.map(|log| log.high_watermark().0) } else { None };
            Some(PartitionRow { topic, partition: Some(tp.partition), bytes, end })
        };
        core.storage.written_logs().into_iter().filter_map(row).collect()
    }
}

fn disks(core: &Core) -> Vec<DiskRow> {
    let options = &core.options;
    let disk = &core.env.disk;
    let dirs: BTreeSet<_> = options.log_dirs.iter().chain(&options.journal_dir).collect();
    let space = dirs.into_iter().filter_map(|dir| {
        Some(DiskRow {
            dir: dir.display().to_string(),
            free_bytes: disk.free_bytes(dir).ok()?,
            total_bytes: disk.total_bytes(dir).ok()?,
        })
    });
    space.collect()
}

/// Limits a size to `i64::MAX`, because the encoder fails at a larger gauge.
fn signed(bytes: u64) -> i64 {
    i64::try_from(bytes).unwrap_or(i64::MAX)
}

impl PartitionRow {
    fn labels(&self) -> [(&'static str, Label<'_>); 2] {
        let partition = self.partition.map_or(Label::Text(OTHER), Label::Number);
        [("topic", Label::Text(&self.topic)), ("partition", partition)]
    }
}

impl Collector for TopicSeries {
    fn encode(&self, mut encoder: DescriptorEncoder<'_>) -> fmt::Result {
        let encoder = &mut encoder;
        let topic = |name| [("topic", Label::Text(name))];
        let listed = self.traffic.iter().map(|topic| (&*topic.name, topic.totals()));
        let traffic: Vec<_> = listed.chain([(OTHER, self.other_traffic)]).collect();
        let of = |value: fn(&TopicTraffic) -> u64| {
            traffic.iter().map(move |(name, totals)| (topic(*name), value(totals)))
        };
        let help = "Bytes of record batches appended by clients, by topic";
        counters(encoder, ("topic_produced_bytes", help), of(|totals| totals.produced_bytes))?;
        let help = "Records appended by clients, by topic";
        counters(encoder, ("topic_produced_records", help), of(|totals| totals.produced_records))?;
        let help = "Bytes of record batches sent to clients other than the console, by topic";
        counters(encoder, ("topic_consumed_bytes", help), of(|totals| totals.consumed_bytes))?;

        let sizes = self.sizes.iter().map(|(name, bytes)| (topic(name), signed(*bytes)));
        gauges(
            encoder,
            ("topic_size_bytes", "Bytes of the replicas on this node, by topic"),
            sizes,
        )?;

        if let Some(rows) = &self.partitions {
            let sizes = rows.iter().map(|row| (row.labels(), signed(row.bytes)));
            gauges(encoder, ("partition_size_bytes", "Bytes of the replica on this node"), sizes)?;
            let ends = rows.iter().filter_map(|row| Some((row.labels(), row.end?)));
            let help = "High watermark of a partition led by this broker";
            gauges(encoder, ("partition_end_offset", help), ends)?;
        }

        let dir = |dir| [("dir", Label::Text(dir))];
        let free = self.disks.iter().map(|row| (dir(&row.dir), signed(row.free_bytes)));
        let help = "Free space of the disk of a data or journal directory";
        gauges(encoder, ("disk_free_bytes", help), free)?;
        let total = self.disks.iter().map(|row| (dir(&row.dir), signed(row.total_bytes)));
        let help = "Size of the disk of a data or journal directory";
        gauges(encoder, ("disk_total_bytes", help), total)
    }
}
