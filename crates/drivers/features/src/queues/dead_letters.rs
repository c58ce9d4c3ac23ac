//! Dead letters (KIP-1191): a record in a topic for each record that a group has rejected or failed to process.
//!
//! ```text
//! archiving (written) ─► batch of letters ─► leader of the dead-letter partition ─► replicated ─► archived
//! ```
//!
//! **Invariants**
//! - A record is archived only after its letter is replicated, or if no retry can write it. After a failure, a letter
//!   can be in the topic twice.
//! - An offset whose record compaction has removed is archived without a letter.
//! - Letters go only to topics that an operator has marked for them.

mod letters;

use std::sync::Arc;
use std::time::Duration;

use chronik_config_keys::{DeadLetterConfig, TopicConfig};
use chronik_core::Core;
use chronik_core::control::kind;
use chronik_core::controller::auto_create;
use chronik_core::error::read_error_code;
use chronik_core::event::{Event, Severity};
use chronik_core::leader_append::{Confirmation, LeaderAppend, Target};
use chronik_core::reader::remote;
use chronik_log::{AppendOrigin, ReadError, ReadLimit, Visibility};
use chronik_share::Counts;
use chronik_types::{Backoff, ErrorCode, Monotonic, Offset, TopicId, TopicPartition};
use letters::{Letter, LetterSource};

use crate::mutations;
use crate::queues::driver::ShareDriver;
use crate::queues::{Queues, ShareSettings, group_config};

/// The topic key that permits dead letters.
const ENABLE_KEY: &str = "errors.deadletterqueue.group.enable";
/// The number of letters in one batch.
const LETTERS_MAX: usize = 2_000;
/// The size of one read of the original records.
const READ_BYTES: usize = 1 << 20;
/// The waits between attempts.
const BACKOFF: Backoff = Backoff::new(Duration::from_millis(50), Duration::from_secs(2));
/// The time for which a refused letter is reported although later ones are written.
const REFUSAL_MEMORY: Duration = Duration::from_secs(600);

/// The content of the message is the partition.
pub(super) const APPEND: LeaderAppend<(TopicId, i32)> = LeaderAppend {
    kind: kind::APPEND_DEAD_LETTERS,
    timeout: Duration::from_secs(5),
    confirmation: |_| Confirmation::Replicated,
    target: led_partition,
};

fn led_partition(core: &Core, &(topic_id, partition): &(TopicId, i32)) -> Target {
    let partition = core
        .partitions
        .by_id(TopicPartition { topic_id, partition })
        .map_err(|error| error.code)?;
    let settings = partition.settings();
    match settings.internal || settings.config.schema_registry_managed {
        true => Err(ErrorCode::InvalidTopicException),
        false => Ok((partition, AppendOrigin::Client)),
    }
}

/// The reason why letters were not written.
enum LetterError {
    /// A later attempt can succeed, so the records keep waiting.
    Temporary(String),
    /// The topic accepts no letters.
    Permanent(String),
    /// The topic has refused the batch, because of at least one of its letters.
    Refused(String),
}

/// The last letters that were not written.
pub(super) struct LetterFailure {
    pub text: String,
    reason: String,
    /// The time before which other letters do not end the failure.
    until: Monotonic,
}

/// Writes the dead letters of a share partition. Never ends.
pub(super) async fn run(queues: &Arc<Queues>, driver: &ShareDriver) {
    let mut backoff = BACKOFF;
    let mut limit = LETTERS_MAX;
    loop {
        let letters = driver.read(|share| Letter::each(share.dead_letters()).take(limit).collect());
        let mut letters: Vec<Letter> = letters.unwrap_or_default();
        if letters.is_empty() {
            driver.dead_letters_due.notified().await;
            continue;
        }
        if mutations::archive_before_dead_letter() {
            archive(queues, driver, &letters);
        }

        let mut counts = Counts::default();
        // Boxed, because most share partitions have no dead letters.
        match Box::pin(write(queues, driver, &mut letters)).await {
            Ok(written) => {
                counts.dead_letters_written = written as u64;
                let now = queues.core.now();
                driver.dead_letter_error.lock().take_if(|failure| failure.until <= now);
                limit = (limit * 2).min(LETTERS_MAX);
            }
            // The batch is halved until the refused letter is alone, so that only this letter is dropped.
            Err(LetterError::Refused(_)) if letters.len() > 1 => {
                limit = letters.len() / 2;
                continue;
            }
            Err(LetterError::Refused(reason)) => {
                counts.dead_letters_dropped = 1;
                let offset = letters.first().map_or(Offset::UNKNOWN, |letter| letter.offset);
                let effect = format!("are dropped, such as that of offset {offset}");
                report(queues, driver, Severity::Bad, &effect, reason, REFUSAL_MEMORY);
            }
            Err(LetterError::Permanent(reason)) => {
                counts.dead_letters_dropped = letters.len() as u64;
                report(queues, driver, Severity::Bad, "are dropped", reason, Duration::ZERO);
            }
            Err(LetterError::Temporary(reason)) => {
                // The first failures are not reported, because each change of a leader causes some.
                if backoff.is_longest() {
                    report(queues, driver, Severity::Warn, "wait", reason, Duration::ZERO);
                }
                tokio::time::sleep(backoff.step()).await;
                continue;
            }
        }

        // The records can be archived: their letters are replicated, or no retry could write them and the
        // loss has been reported. `write` has removed the letters that it has not tried.
        debug_assert!(!letters.is_empty(), "each round completes at least its first letter");
        backoff.reset();
        queues.count(&counts);
        archive(queues, driver, &letters);
    }
}

fn archive(queues: &Queues, driver: &ShareDriver, letters: &[Letter]) {
    let config = ShareSettings::of(queues, &driver.key.group).config;
    driver.update(queues, &config, |share, _| {
        letters.iter().for_each(|letter| share.archive(letter.offset..letter.offset.next()));
    });
}

/// Notes a failure for at least the time `memory`, and adds an event unless the previous one had the same reason.
fn report(
    queues: &Queues,
    driver: &ShareDriver,
    severity: Severity,
    effect: &str,
    reason: String,
    memory: Duration,
) {
    let group = &driver.key.group;
    let topic = &driver.partition.topic;
    let index = driver.key.tp.partition;
    let problem = format!("{effect}: {reason}");
    let text = format!("Dead letters of group {group} for {topic}-{index} {problem}.");

    let until = queues.core.after(memory);
    let failure = LetterFailure { text: text.clone(), reason: reason.clone(), until };
    let previous = driver.dead_letter_error.lock().replace(failure);
    if previous.is_none_or(|previous| previous.reason != reason) {
        tracing::warn!(?group, %topic, partition = index, ?problem, "dead letters not written");
        let about = vec![format!("group/{group}"), format!("topic/{topic}")];
        queues.core.add_event(Event { about, severity, text });
    }
}

/// Writes one batch of letters, and returns their number. `letters` is shortened to those that the result concerns.
async fn write(
    queues: &Arc<Queues>,
    driver: &ShareDriver,
    letters: &mut Vec<Letter>,
) -> Result<usize, LetterError> {
    let Some(config) = group_config(queues, &driver.key.group).dead_letters() else {
        return Err(LetterError::Permanent("the group no longer has a dead-letter topic".into()));
    };
    let Destination { tp: target, max_bytes } =
        destination(queues, &config, driver.key.tp.partition).await?;
    let originals = read_originals(queues, driver, letters)
        .await
        .map_err(|code| LetterError::Temporary(format!("their records cannot be read ({code})")))?;

    let source = LetterSource {
        group: Arc::clone(&driver.key.group),
        topic: Arc::clone(&driver.partition.topic),
        partition: driver.key.tp.partition,
        now: queues.core.env.clock.wall(),
        max_bytes,
        originals,
        copies_records: config.copies_records,
        copies_headers: config.copies_headers,
    };
    let read_bytes = source.originals.iter().map(bytes::Bytes::len).sum();
    let all = letters.clone();
    let bytes_max = queues.core.options.decompressed_batch_max_bytes;
    let build = move |limit| source.build(&all, limit);
    let decompression = &queues.core.options.decompression;
    let built = decompression.run(read_bytes, bytes_max, build, |built| built.is_over_limit).await;
    // If not even the first letter fits, it stays in the list and counts as refused.
    letters.truncate((built.letters + built.without_record).max(1));

    let appended = match built.batch {
        Some(batch) => {
            let leader = queues.core.image().partition(target).map(|state| state.leader);
            APPEND
                .send(&queues.core, leader, &(target.topic_id, target.partition), batch.freeze())
                .await
        }
        None if built.without_record > 0 => Ok(()),
        None => Err(ErrorCode::MessageTooLarge),
    };

    let name = format!("{}-{}", config.topic, target.partition);
    appended.map(|()| built.letters).map_err(|code| match code {
        ErrorCode::MessageTooLarge | ErrorCode::RecordListTooLarge | ErrorCode::InvalidRecord => {
            let remedy =
                "check its max.message.bytes; a compacted topic accepts only letters with a key";
            LetterError::Refused(format!("{name} rejects them ({code}); {remedy}"))
        }
        _ => LetterError::Temporary(format!("{name} cannot be written ({code})")),
    })
}

/// A partition of a dead-letter topic.
struct Destination {
    tp: TopicPartition,
    /// The size limit of its batches.
    max_bytes: usize,
}

/// The partition for the letters of a source partition. Creates the topic if that is enabled.
async fn destination(
    queues: &Arc<Queues>,
    config: &DeadLetterConfig,
    source: i32,
) -> Result<Destination, LetterError> {
    let DeadLetterConfig { topic: name, topic_prefix, creates_topic, .. } = config;
    let unusable = |reason: &str| Err(LetterError::Permanent(format!("topic {name} {reason}")));
    if name.starts_with("__") {
        return unusable("has a name that is reserved for internal topics");
    }
    if !name.starts_with(topic_prefix) {
        return unusable(&format!(
            "must begin with {topic_prefix} (errors.deadletterqueue.topic.name.prefix)"
        ));
    }

    if *creates_topic && !queues.core.exists(name, 0) {
        auto_create::create_topic(&queues.core, name, (ENABLE_KEY, "true")).await;
    }
    let image = queues.core.image();
    let Some(topic) = image.topic_named(name) else {
        return match creates_topic {
            true => Err(LetterError::Temporary(format!("topic {name} could not be created"))),
            false => unusable(&format!("does not exist; create it with {ENABLE_KEY}=true")),
        };
    };

    let options = queues.core.options.controller();
    let effective =
        options.with_layers(&image, &topic.configs, |layers| TopicConfig::resolve(&layers));
    if !effective.errors_deadletterqueue_group_enable {
        return unusable(&format!("needs {ENABLE_KEY}=true"));
    }

    let count = i32::try_from(topic.partitions.len()).unwrap_or(i32::MAX);
    let tp =
        TopicPartition { topic_id: topic.id, partition: source.checked_rem(count).unwrap_or(0) };
    let max_bytes = effective.max_message_bytes.min(effective.segment_bytes);
    Ok(Destination { tp, max_bytes: usize::try_from(max_bytes).unwrap_or(0) })
}

/// Reads the batches with the records of the first letters, and removes the other letters. Records that are deleted
/// or lost have no batch.
async fn read_originals(
    queues: &Queues,
    driver: &ShareDriver,
    letters: &mut Vec<Letter>,
) -> Result<Vec<bytes::Bytes>, ErrorCode> {
    let log = &driver.partition.log;
    let from = letters.first().map_or(Offset::ZERO, |letter| letter.offset);
    let limit = ReadLimit { max_bytes: READ_BYTES, end: log.end(), at_least_one: true };
    let (chunks, end) = match queues.core.reader.read(log, Visibility::Appended, from, limit).await
    {
        Ok((fetched, _)) => (fetched.chunks, fetched.next_offset),
        Err(ReadError::OutOfRange { start, .. }) if from >= start => (Vec::new(), start),
        Err(ReadError::OutOfRange { .. }) => match remote::locate(&driver.partition, from)? {
            Ok(older) => {
                let fetched = remote::wait_for(|| older.read(from, limit)).await?;
                (fetched.chunks, fetched.next_offset)
            }
            Err(start) => (Vec::new(), start),
        },
        Err(error) => match read_error_code(&queues.core, driver.key.tp, &error) {
            ErrorCode::CorruptMessage => (Vec::new(), from),
            code => return Err(code),
        },
    };

    // The first letter always stays, so that a record that cannot be read does not block the later ones.
    letters.retain(|letter| letter.offset == from || letter.offset < end);
    Ok(chunks)
}
