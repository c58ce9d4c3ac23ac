//! Journal and log metrics, read at each scrape.

use std::fmt;

use chronik_log::Storage;
use prometheus_client::collector::Collector;
use prometheus_client::encoding::{DescriptorEncoder, EncodeMetric, NoLabelSet};
use prometheus_client::metrics::MetricType;
use prometheus_client::metrics::counter::ConstCounter;
use prometheus_client::metrics::gauge::ConstGauge;
use prometheus_client::registry::Unit;

/// Reads the statistics of the storage at each scrape.
pub(crate) struct StorageMetrics {
    pub storage: Storage,
}

impl fmt::Debug for StorageMetrics {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("StorageMetrics")
    }
}

impl Collector for StorageMetrics {
    fn encode(&self, mut encoder: DescriptorEncoder<'_>) -> fmt::Result {
        let stats = self.storage.stats();
        let journal = &stats.journal;
        let counters = [
            ("journal_syncs", "Journal syncs; each makes one group durable", None, journal.syncs),
            ("journal_records", "Journal records made durable", None, journal.records),
            (
                "journal_written",
                "Bytes written to the journal, including padding",
                Some(Unit::Bytes),
                journal.bytes,
            ),
            ("journal_files_begun", "Journal files started", None, journal.files_begun),
            (
                "journal_compression_saved",
                "Bytes that the compression of the journal has saved, while the disk was saturated",
                Some(Unit::Bytes),
                journal.saved_bytes,
            ),
            ("journal_files_recycled", "Journal files reused", None, journal.files_recycled),
            (
                "bulk_written",
                "Bytes of the writes that give way to light topics",
                Some(Unit::Bytes),
                stats.bulk_bytes,
            ),
            ("flushed_logs", "Logs flushed to segments", None, stats.flushed_logs),
            ("flushed", "Bytes flushed to segments", Some(Unit::Bytes), stats.flushed_bytes),
            (
                "rebuilt_files",
                "Damaged or missing indexes, snapshots and checkpoints that were rebuilt",
                None,
                stats.rebuilt_files,
            ),
            ("compacted_logs", "Completed compactions of a log", None, stats.compacted_logs),
            (
                "compacted",
                "Bytes that compactions have read and written",
                Some(Unit::Bytes),
                stats.compacted_bytes,
            ),
        ];
        for (name, help, unit, value) in counters {
            let counter = ConstCounter::new(value);
            let kind = counter.metric_type();
            counter.encode(encoder.encode_descriptor(name, help, unit.as_ref(), kind)?)?;
        }
        let times = [
            ("journal_write", "Time of each journal write", &journal.write_times),
            ("journal_sync", "Time of each journal sync", &journal.sync_times),
        ];
        for (name, help, times) in times {
            let kind = MetricType::Histogram;
            let mut histogram =
                encoder.encode_descriptor(name, help, Some(&Unit::Seconds), kind)?;
            // The last bucket also counts longer times. Quantiles and strict parsers need its bound to be `+Inf`.
            let mut buckets: Vec<_> = times.buckets().collect();
            buckets.last_mut().into_iter().for_each(|(bound, _)| *bound = f64::INFINITY);
            let seconds = times.micros as f64 / 1e6;
            histogram.encode_histogram::<NoLabelSet>(seconds, times.count(), &buckets, None)?;
        }
        let bytes = |count: usize| u64::try_from(count).unwrap_or(u64::MAX);
        let gauges = [
            ("journal_used", "Bytes of journal files in use", journal.used_bytes),
            (
                "journal_queued",
                "Journal bytes reserved or queued, but not written",
                journal.queue_bytes,
            ),
            ("unflushed", "Bytes not flushed to segments", bytes(stats.unflushed_bytes)),
            ("cached", "Flushed bytes kept in memory for readers", bytes(stats.cached_bytes)),
            (
                "compaction_backlog",
                "Uncompacted bytes of the logs that wait for a compaction",
                stats.compaction_backlog_bytes,
            ),
        ];
        for (name, help, value) in gauges {
            gauge(&mut encoder, name, help, Some(&Unit::Bytes), value)?;
        }
        let help = "Whether the journal is written with direct I/O (1 or 0)";
        gauge(&mut encoder, "journal_direct_io", help, None, u64::from(journal.direct))?;
        let help = "Unopened logs that block the release of the oldest journal file while the journal is more than half full";
        let blocking = bytes(self.storage.logs_blocking_journal().len());
        gauge(&mut encoder, "journal_held_by_unopened_logs", help, None, blocking)?;
        let help = "Time without flush progress while memory or the journal needs a flush";
        let stalled = self.storage.flush_stalled_for().as_secs();
        gauge(&mut encoder, "flush_stalled", help, Some(&Unit::Seconds), stalled)?;
        let help =
            "Volumes that limit the throughput of bulk writes, because these delay light topics";
        gauge(&mut encoder, "paced_volumes", help, None, stats.paced_volumes)?;
        gauge(&mut encoder, "open_logs", "Open logs", None, bytes(stats.open_logs))?;
        let help = "Logs that wait for a compaction";
        let waiting = bytes(stats.compaction_backlog_logs);
        gauge(&mut encoder, "compaction_backlog_logs", help, None, waiting)?;
        let help = "Logs that cannot be compacted because a batch is corrupt";
        let uncompactable = bytes(stats.uncompactable_logs);
        gauge(&mut encoder, "uncompactable_logs", help, None, uncompactable)?;
        let help = "Logs with records that are not flushed to segments";
        gauge(&mut encoder, "dirty_logs", help, None, bytes(stats.dirty_logs))
    }
}

fn gauge(
    encoder: &mut DescriptorEncoder<'_>,
    name: &str,
    help: &str,
    unit: Option<&Unit>,
    value: u64,
) -> fmt::Result {
    let gauge = ConstGauge::new(value);
    gauge.encode(encoder.encode_descriptor(name, help, unit, gauge.metric_type())?)
}
