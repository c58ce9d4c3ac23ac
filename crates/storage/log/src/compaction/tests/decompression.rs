//! Test of the length of steps in a log whose batches are far larger after decompression.

use chronik_env::SimDisk;
use chronik_journal::WriteClass;
use chronik_protocol::batch::BatchBuilder;
use chronik_protocol::compression::CompressionType;
use chronik_types::{LeaderEpoch, Offset, Timestamp};

use super::disk_log::{DiskLog, OPTIONS};
use crate::LogConfig;
use crate::compaction::{CompactionOptions, CompactionStep};

#[test]
fn a_step_ends_after_a_batch_with_an_unusual_ratio() {
    const VALUE_BYTES: u64 = 8 << 20;
    let config = LogConfig {
        segment_bytes: 1_500,
        retention_ms: -1,
        cleanup_compact: true,
        ..LogConfig::default()
    };
    let mut disk_log = DiskLog::open(SimDisk::new(1), 1_000, config).unwrap();
    let value = vec![0; VALUE_BYTES as usize];
    for offset in 0..6 {
        let builder = BatchBuilder::new().base_offset(Offset(offset)).leader_epoch(LeaderEpoch(0));
        let mut builder = builder.compression(CompressionType::Zstd, None);
        builder.append(Timestamp(1), Some(b"key"), Some(&value), &[]).unwrap();
        let batch = builder.build().unwrap();
        let mut permit = disk_log.storage.try_admit(WriteClass::Client, batch.len()).unwrap();
        disk_log.log.append_at(&mut permit, batch).unwrap();
    }
    disk_log.flush();
    let options = CompactionOptions { decompressed_batch_bytes_max: 16 << 20, ..OPTIONS };
    let mut compaction = disk_log.storage.start_compaction(&options).unwrap();
    let mut long_steps = 0;
    loop {
        match compaction.step().unwrap() {
            CompactionStep::Worked { bytes } => {
                assert!(bytes < VALUE_BYTES);
                long_steps += u32::from(bytes > VALUE_BYTES / 2);
            }
            CompactionStep::JournalPending => disk_log.sync_journal(),
            CompactionStep::Finished => break,
        }
    }
    // The first segment has at least three batches, and each is read in both passes.
    assert!(long_steps >= 6, "{long_steps}");
}
