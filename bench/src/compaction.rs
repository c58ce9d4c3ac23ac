//! Speed of log compaction, without a broker.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, Instant};

use chronik_env::{Env, blocking};
use chronik_journal::{JournalOptions, WriteClass};
use chronik_log::{
    AppendOrigin, CompactionOptions, CompactionStep, Log, LogConfig, LogListener, Options, Volume,
};
use chronik_protocol::batch::BatchHeader;
use chronik_protocol::validate::ValidBatch;
use chronik_types::{
    BrokerId, DirectoryId, LeaderEpoch, Offset, Timestamp, TopicId, TopicPartition, Uuid,
};

use crate::failed::Failed;
use crate::keyed;
use crate::stats::cpu_time;

/// The last segment is not compacted, so it must be small.
const SEGMENT_BYTES: u64 = 64 << 20;
const WAIT_MAX: Duration = Duration::from_secs(60);
const START_TIMEOUT: Duration = Duration::from_secs(5);

#[derive(Clone, clap::Args)]
pub struct Load {
    /// An existing directory on the disk of the broker. The log is written to a new directory in it.
    #[arg(long, default_value = ".")]
    pub dir: PathBuf,
    #[command(flatten)]
    pub records: keyed::Records,
    /// As log.cleaner.dedupe.buffer.size.
    #[arg(long, default_value_t = 128 << 20)]
    pub key_map_bytes: usize,
}

/// The benchmark waits for offsets instead.
struct IgnoreEvents;

impl LogListener for IgnoreEvents {
    fn on_durable(&self, _durable_end: Offset) {}
}

pub async fn run(load: Load) -> Result<(), Failed> {
    let dir = load.dir.join(format!(".compaction-{}", std::process::id()));
    std::fs::create_dir(&dir)?;
    let measured = measure(&load, dir.clone()).await;
    std::fs::remove_dir_all(&dir)?;
    measured
}

async fn measure(load: &Load, dir: PathBuf) -> Result<(), Failed> {
    let id = Uuid([1; 16]);
    let journal = JournalOptions::new(dir.join("journal"), id, BrokerId(1), DirectoryId(id));
    let (storage, completions, _) = Volume::open(Env::real(), Options::new(vec![dir], journal))?;
    let completions = tokio::spawn(completions.run());
    let flushes = tokio::spawn(flush(storage.clone()));
    let config = LogConfig {
        cleanup_delete: false,
        cleanup_compact: true,
        segment_bytes: SEGMENT_BYTES,
        ..LogConfig::default()
    };
    let tp = TopicPartition { topic_id: TopicId(id), partition: 0 };
    let listener = Arc::new(IgnoreEvents);
    let log = storage.open_log(tp, "compacted", Arc::new(config), WriteClass::Client, listener)?;
    write(load.records, &storage, &log).await?;
    flushes.abort();
    let flushed = storage.clone();
    blocking(move || flushed.flush_all()).await?;
    let before = log.size_bytes();
    let options = CompactionOptions {
        key_map_bytes: load.key_map_bytes,
        load_factor: 0.9,
        io_bytes: 256 << 10,
        decompressed_batch_bytes_max: 64 << 20,
    };
    let compacted = storage.clone();
    let (elapsed, cpu) = blocking(move || compact(&compacted, &options)).await?;
    let rate = |time: Duration| before as f64 / 1e6 / time.as_secs_f64();
    println!(
        "{} keys, {} records of {} bytes each: {} MB before, {} MB after",
        load.records.keys,
        load.records.updates,
        load.records.bytes,
        before / 1_000_000,
        log.size_bytes() / 1_000_000
    );
    println!("{:.1} s = {:.0} MB/s of the log", elapsed.as_secs_f64(), rate(elapsed));
    println!("{:.1} s of CPU time = {:.0} MB/s per core", cpu.as_secs_f64(), rate(cpu));
    blocking(move || storage.shutdown()).await;
    completions.await?;
    Ok(())
}

async fn flush(storage: Volume) {
    loop {
        storage.flush_needed().await;
        let storage = storage.clone();
        blocking(move || storage.flush_round()).await;
    }
}

async fn write(records: keyed::Records, storage: &Volume, log: &Arc<Log>) -> Result<(), Failed> {
    let clock = Env::real().clock;
    for batch in records.batches() {
        let batch = batch?;
        let header = BatchHeader::of(&batch)?;
        let max_timestamp = Timestamp(header.max_timestamp);
        let batch = ValidBatch { batch, header, max_timestamp, offset_of_max_timestamp_delta: 0 };
        let deadline = clock.monotonic().after(WAIT_MAX);
        let mut permit = storage.admit(WriteClass::Client, batch.batch.len(), deadline).await?;
        log.append_as_leader(&mut permit, batch, LeaderEpoch(0), AppendOrigin::Client)?;
    }
    while log.durable_end() < log.end() {
        tokio::time::sleep(Duration::from_millis(1)).await;
    }
    log.advance_high_watermark(log.end());
    Ok(())
}

/// Compacts the log. Returns the elapsed time and the CPU time of this thread.
fn compact(storage: &Volume, options: &CompactionOptions) -> Result<(Duration, Duration), Failed> {
    let waiting = Instant::now();
    let mut compaction = loop {
        match storage.start_compaction(options) {
            Some(compaction) => break compaction,
            None if waiting.elapsed() > START_TIMEOUT => {
                return Err(Failed("nothing to compact".into()));
            }
            // The journal record of the last flush is not durable yet.
            None => std::thread::sleep(Duration::from_millis(1)),
        }
    };
    let (begun, cpu) = (Instant::now(), cpu_time());
    loop {
        match compaction.step()? {
            CompactionStep::Worked { .. } => {}
            CompactionStep::JournalPending => std::thread::sleep(Duration::from_millis(1)),
            CompactionStep::Finished => break,
        }
    }
    Ok((begun.elapsed(), cpu_time().saturating_sub(cpu)))
}
