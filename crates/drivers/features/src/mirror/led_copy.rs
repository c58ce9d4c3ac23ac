//! Copy of a partition that this broker leads: the local side of its state machine.

use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use chronik_core::Core;
use chronik_core::partition::Partition;
use chronik_core::reader::remote;
use chronik_log::{ReadLimit, Visibility};
use chronik_metadata::TopicMirror;
use chronik_mirror::{
    Cause, CauseKind, EpochEnd, LastRecord, LocalLog, PartitionCopy, is_gap_marker,
};
use chronik_protocol::batch::BatchHeader;
use chronik_types::{LeaderEpoch, Monotonic, Offset, Timestamp, TopicPartition, Uuid};
use parking_lot::Mutex;

/// Limit of the consecutive placeholders that the search for the last batch skips.
const PLACEHOLDERS_MAX: usize = 64;
/// The time for which a fetcher waits for the object store. The download continues, and a later attempt finds it.
const FETCHER_STORE_WAIT: Duration = Duration::from_millis(100);

/// A led partition with the state of its copy. It ends with the role term of the partition.
pub(crate) struct LedCopy {
    pub partition: Arc<Partition>,
    /// The ID of the topic in the source.
    pub source_id: Uuid,
    pub state: Mutex<PartitionCopy>,
    /// An epoch of the source above which the controller must raise the local one.
    pub raise_above: Mutex<Option<LeaderEpoch>>,
    /// The batch that was last read from the object store, so that repeated attempts of a promotion get through all
    /// partitions.
    downloaded: Mutex<Option<BatchHeader>>,
}

impl LedCopy {
    pub fn new(core: &Core, partition: Arc<Partition>, mirror: &TopicMirror) -> Self {
        let clock = &core.env.clock;
        let index = partition.tp.partition;
        let caught_up_ms = mirror.partitions.get(&index).map_or(0, |known| known.caught_up_ms);
        let behind =
            clock.wall().millis_since(Timestamp(caught_up_ms.max(mirror.record.created_ms)));
        let behind = Duration::from_millis(u64::try_from(behind).unwrap_or(0));
        let mut state = PartitionCopy::new(clock.monotonic(), behind);

        // The halt of an earlier leader stays, because the source may no longer show its cause.
        if let Some(halt) = mirror.halt(index) {
            let kind = CauseKind::from_name(&halt.kind).unwrap_or(CauseKind::Diverged);
            state.stop(clock.monotonic(), kind.because(&halt.text));
        }

        let source_id = mirror.record.source_topic_id.into();
        Self {
            partition,
            source_id,
            state: Mutex::new(state),
            raise_above: Mutex::default(),
            downloaded: Mutex::default(),
        }
    }

    pub fn tp(&self) -> TopicPartition {
        self.partition.tp
    }

    pub fn local(&self) -> LocalLog {
        let log = &self.partition.log;
        let settings = self.partition.settings();
        let offsets = log.offsets();
        let retention = u64::try_from(settings.log.delete_retention_ms).unwrap_or(0);
        LocalLog {
            start: self.partition.log_start_with(offsets.start),
            end: offsets.end,
            high_watermark: offsets.high_watermark,
            last_stable: offsets.last_stable,
            last_epoch: log.leader_epoch(),
            leader_epoch: self.partition.leader_epoch(),
            delete_retention: settings
                .log
                .cleanup_compact
                .then(|| Duration::from_millis(retention)),
        }
    }

    /// Updates the lag and the log start offset after the high watermark has advanced.
    pub fn observe(&self, now: Monotonic) -> LocalLog {
        let local = self.local();
        let start = self.state.lock().observe(now, &local);
        if let Some(start) = start {
            // This deletes only records that the source has deleted, and none above the high watermark.
            self.partition.follow_start(start);
        }
        local
    }

    pub fn stop(&self, now: Monotonic, cause: Cause) {
        self.state.lock().stop(now, cause);
    }

    /// The epoch and the end of the last batch that has come from the source. It needs no object store, so that the copy
    /// continues during an outage of the store.
    pub async fn copied_end(&self, core: &Core) -> Result<Option<EpochEnd>, Cause> {
        let log = &self.partition.log;
        let on_disk = log.start()..log.end();
        if let Some(last) = self.last_batch(core, on_disk, FETCHER_STORE_WAIT).await? {
            return Ok(Some(EpochEnd::of(&last)));
        }

        // Local retention can have emptied the disk. If the tier ends with a placeholder, the source has deleted its
        // offsets, and so reports no earlier end for any epoch.
        let Some(older) = self.partition.older() else { return Ok(None) };
        let offsets = older.offsets().filter(|offsets| !offsets.is_empty());
        Ok(older
            .last_epoch()
            .zip(offsets)
            .map(|(epoch, offsets)| EpochEnd { epoch, end: offsets.end }))
    }

    /// The last record that has come from the source.
    pub async fn last_record(&self, core: &Core) -> Result<Option<LastRecord>, Cause> {
        let LocalLog { start, end, .. } = self.local();
        let Some(last) = self.last_batch(core, start..end, FETCHER_STORE_WAIT).await? else {
            return Ok(None);
        };

        let offsets = last.last_offset()..last.next_offset();
        let batch = self.read(core, offsets, FETCHER_STORE_WAIT).await?;
        Ok(LastRecord::of_batch(&batch))
    }

    /// The last batch at these offsets that has come from the source. Each read below the local start waits for the
    /// object store for at most `store_wait`.
    pub async fn last_batch(
        &self,
        core: &Core,
        offsets: Range<Offset>,
        store_wait: Duration,
    ) -> Result<Option<BatchHeader>, Cause> {
        let start = offsets.start.0;
        let mut end = offsets.end.0;
        for _ in 0..PLACEHOLDERS_MAX {
            if end <= start {
                break;
            }
            let last = self.batch_at(core, Offset(end - 1)..Offset(end), store_wait).await?;
            if !last.is_placeholder() && !is_gap_marker(&last) {
                return Ok(Some(last));
            }

            // A read returns a placeholder from the requested offset on, so its first offset needs a search.
            let mut low = start;
            end -= 1;
            while low < end {
                let middle = low.midpoint(end);
                let offsets = Offset(middle)..last.next_offset();
                let batch = self.batch_at(core, offsets, store_wait).await?;
                if batch.next_offset() == last.next_offset() {
                    end = middle;
                } else {
                    low = middle + 1;
                }
            }
        }
        Ok(None)
    }

    /// The header of the first batch at these offsets, which end with a batch.
    async fn batch_at(
        &self,
        core: &Core,
        offsets: Range<Offset>,
        store_wait: Duration,
    ) -> Result<BatchHeader, Cause> {
        let from = offsets.start;
        let downloaded = *self.downloaded.lock();
        if let Some(header) = downloaded.filter(|header| header.last_offset() == from) {
            return Ok(header);
        }

        let batch = self.read(core, offsets, store_wait).await?;
        let header = BatchHeader::parse(&batch).map_err(local_error)?;

        if from < self.partition.log.start() {
            *self.downloaded.lock() = Some(header);
        }
        Ok(header)
    }

    /// The first batch at these offsets, which end with a batch.
    async fn read(
        &self,
        core: &Core,
        offsets: Range<Offset>,
        store_wait: Duration,
    ) -> Result<Bytes, Cause> {
        let from = offsets.start;
        let limit = ReadLimit { max_bytes: 1, end: offsets.end, at_least_one: true };
        let read = remote::read_and_wait(core, &self.partition, Visibility::Appended, from, limit);

        let fetched = if from >= self.partition.log.start() {
            read.await.map_err(|code| local_error(code.name()))?
        } else {
            let downloaded = tokio::time::timeout(store_wait, read).await;
            downloaded.ok().and_then(Result::ok).ok_or_else(|| unread_in_store(from))?
        };
        Ok(fetched.chunks.into_iter().next().unwrap_or_default())
    }
}

/// The cause for a record that the object store has not returned.
fn unread_in_store(offset: Offset) -> Cause {
    CauseKind::LocalPartition.because(format!(
        "The comparison with the source needs the copied record at offset {offset}, which the object store has not returned."
    ))
}

/// The cause for an error of the local log.
pub(super) fn local_error(error: impl std::fmt::Display) -> Cause {
    CauseKind::LocalPartition.because(format!("The local log cannot be used: {error}."))
}
