//! The writing of records: the choice of their partitions, a limit of their rate, and their acknowledgements.

use std::{collections::BTreeMap, time::Duration};

use chronik_admin::{Result, extent, units::plural};
use chronik_client::{
    Acknowledgement, ConsumedRecord, Error, PartitionName, Partitioner, Producer, Record,
    Rejection, Topic,
};
use chronik_env::Env;
use chronik_types::{ErrorCode, Monotonic};

use super::placement::KeyHash;

/// After a pause of the input, at most the records of this time are sent at once. Timers are too coarse for less.
const BURST_MAX: Duration = Duration::from_millis(50);

/// The partitions of a topic that exists, or that a dry run would create.
#[derive(Clone, Debug)]
pub struct TopicPartitions {
    name: String,
    all: Vec<PartitionName>,
    exists: bool,
}

impl TopicPartitions {
    /// Those of an existing topic.
    #[must_use]
    pub fn of(topic: &Topic) -> Self {
        Self { name: topic.name.to_string(), all: extent::partitions(topic), exists: true }
    }

    /// Those that a topic would get.
    #[must_use]
    pub fn planned(name: &str, count: usize) -> Self {
        let all = (0..).take(count).map(|index| PartitionName::new(name, index)).collect();
        Self { name: name.to_owned(), all, exists: false }
    }

    /// The name of the topic.
    #[must_use]
    pub fn topic(&self) -> &str {
        &self.name
    }

    /// All partitions, in order.
    #[must_use]
    pub fn all(&self) -> &[PartitionName] {
        &self.all
    }

    /// The partitions that can have records.
    #[must_use]
    pub fn readable(&self) -> &[PartitionName] {
        if self.exists { &self.all } else { &[] }
    }
}

/// A topic that gets records.
#[derive(Debug)]
pub struct Target {
    partitions: Vec<PartitionName>,
    hash: KeyHash,
    without_key: Partitioner,
}

impl Target {
    /// Takes all partitions of the topic, in order.
    #[must_use]
    pub fn new(env: &Env, partitions: Vec<PartitionName>, hash: KeyHash) -> Self {
        let without_key = Partitioner::new(partitions.len(), env.rng.u64());
        Self { partitions, hash, without_key }
    }

    /// The number of its partitions.
    #[must_use]
    pub fn partition_count(&self) -> usize {
        self.partitions.len()
    }

    /// The partition with the number `chosen`, or else that of the record.
    ///
    /// # Errors
    /// The topic lacks the chosen one.
    pub fn partition(
        &mut self,
        record: &Record,
        chosen: Option<i32>,
    ) -> Result<&PartitionName, String> {
        let index = match (chosen, &record.key) {
            (Some(index), _) => index,
            (None, Some(key)) => self.hash.partition(key, self.partitions.len()),
            (None, None) => self.without_key.choose(None, record.value.as_ref()),
        };

        let found = usize::try_from(index).ok().and_then(|index| self.partitions.get(index));
        found.ok_or_else(|| {
            let topic = self.partitions.first().map_or("", |first| &first.topic);
            let count = plural(self.partitions.len(), "partition");
            format!("partition {index} does not exist; {topic} has {count}")
        })
    }
}

/// The result of the records that a [`Writer`] has got.
#[derive(Debug, Default)]
pub struct Written {
    /// The number of acknowledged records.
    pub records: usize,
    /// Their offsets in each partition.
    pub offsets: BTreeMap<PartitionName, OffsetSpan>,
    /// The number of failed records.
    pub failed: usize,
    /// The reason of the first of them.
    pub failure: Option<Error>,
    /// For each partition of the source, the lowest offset whose copy has failed.
    pub failed_origins: BTreeMap<i32, i64>,
}

/// The place of the original of a copy.
#[derive(Clone, Copy, Debug)]
pub struct Origin {
    partition: i32,
    offset: i64,
}

/// The first and the last offset of some records; -1 if the broker has not returned them.
#[derive(Clone, Copy, Debug)]
pub struct OffsetSpan {
    /// The first.
    pub first: i64,
    /// The last.
    pub last: i64,
}

/// Sends records, and collects their results.
pub struct Writer {
    /// `None` in a dry run, which only counts.
    producer: Option<Producer<Option<Origin>>>,
    pace: Option<Pace>,
    unacknowledged: usize,
    written: Written,
}

struct Pace {
    env: Env,
    interval: Duration,
    /// The time of the next record.
    due: Monotonic,
}

impl Writer {
    /// Without a producer, it writes nothing.
    #[must_use]
    pub fn new(producer: Option<Producer<Option<Origin>>>) -> Self {
        Self { producer, pace: None, unacknowledged: 0, written: Written::default() }
    }

    /// Makes [`Self::wait_for_turn`] keep a rate of records per second.
    pub fn limit_rate(&mut self, env: &Env, rate: u32) {
        let interval = Duration::from_secs(1) / rate.max(1);
        let pace = Pace { env: env.clone(), interval, due: env.clock.monotonic() };
        self.pace = self.producer.is_some().then_some(pace);
    }

    /// The results so far.
    #[must_use]
    pub fn written(&self) -> &Written {
        &self.written
    }

    /// Waits until the rate allows the next record.
    pub async fn wait_for_turn(&mut self) {
        let Some(pace) = &mut self.pace else { return };
        let now = pace.env.clock.monotonic();
        if now.since(pace.due) > BURST_MAX {
            pace.due = now;
        }
        let wait = pace.due.since(now);
        pace.due = pace.due.after(pace.interval);

        if !wait.is_zero() {
            self.send_during(tokio::time::sleep(wait)).await;
        }
    }

    /// Sends the earlier records until `other` completes. A producer sends only while it is awaited.
    pub async fn send_during<T>(&mut self, other: impl Future<Output = T>) -> T {
        tokio::pin!(other);
        loop {
            tokio::select! {
                biased;
                () = self.acknowledge(), if self.unacknowledged > 0 => {}
                result = &mut other => return result,
            }
        }
    }

    /// Adds a record, and waits while too many are unacknowledged. [`Self::written`] tells of a failure.
    pub async fn write(&mut self, partition: &PartitionName, record: &Record) {
        self.append(partition, record, None).await;
    }

    /// The same for the copy of a record.
    pub async fn write_copy(&mut self, partition: &PartitionName, original: &ConsumedRecord) {
        let origin = Origin { partition: original.partition.partition, offset: original.offset };
        self.append(partition, &original.record, Some(origin)).await;
    }

    async fn append(&mut self, partition: &PartitionName, record: &Record, origin: Option<Origin>) {
        let Some(producer) = &mut self.producer else {
            self.written.records += 1;
            return;
        };
        if let Err(error) = producer.append(partition, record, origin) {
            let message = Some(error.to_string());
            return self.fail(
                partition,
                &[origin],
                Rejection { code: ErrorCode::MessageTooLarge, message },
            );
        }

        self.unacknowledged += 1;
        while self.producer.as_ref().is_some_and(Producer::is_full) {
            self.acknowledge().await;
        }
    }

    /// Waits for the results of all records.
    pub async fn flush(&mut self) {
        while self.unacknowledged > 0 {
            self.acknowledge().await;
        }
    }

    /// Waits for the results of all records, and returns them.
    pub async fn finish(mut self) -> Written {
        self.flush().await;
        self.written
    }

    /// Handles the next acknowledgement.
    async fn acknowledge(&mut self) {
        let Some(producer) = &mut self.producer else { return };
        let Some(Acknowledgement { partition, tags, result }) = producer.next().await else {
            self.unacknowledged = 0;
            return;
        };

        let count = tags.len();
        self.unacknowledged -= count;
        match result {
            Ok(appended) => {
                let first = appended.offset.unwrap_or(-1);
                let last = first + i64::try_from(count).unwrap_or(0) - 1;
                self.written.records += count;
                self.written.offsets.entry(partition).or_insert(OffsetSpan { first, last }).last =
                    last;
            }
            Err(rejection) => self.fail(&partition, &tags, rejection),
        }
    }

    fn fail(
        &mut self,
        partition: &PartitionName,
        origins: &[Option<Origin>],
        rejection: Rejection,
    ) {
        self.written.failed += origins.len();
        for origin in origins.iter().flatten() {
            let lowest =
                self.written.failed_origins.entry(origin.partition).or_insert(origin.offset);
            *lowest = origin.offset.min(*lowest);
        }
        self.written.failure.get_or_insert_with(|| rejection.about(partition.to_string()));
    }
}
