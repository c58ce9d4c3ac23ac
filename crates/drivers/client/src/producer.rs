//! Producer: collects records into batches and sends them to the partition leaders.
//!
//! **Invariants**
//! - Each partition has at most one batch in flight, which keeps the order after retries. Records that
//!   arrive meanwhile form the next batch.
//! - With acks=all, a batch that is sent again has the same sequence number, so that the leader detects
//!   duplicates.
//! - After a failed batch that may have been appended, the further records of its partition fail at once, with the
//!   same error. To continue, the caller creates a new producer.

use std::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    time::Duration,
};

use bytes::Bytes;
use chronik_protocol::{
    batch::BuildError, compression::CompressionType, messages::InitProducerIdRequest,
};
use chronik_types::{Acks, ErrorCode, ProducerEpoch, ProducerId};
use tokio::task::JoinSet;

use crate::{
    batch::{Batch, size},
    client::Client,
    error::{Error, Rejection},
    metadata::PartitionName,
    produce::{Appended, produce},
    record::Record,
    retry::Retry,
    routing::Results,
    tasks::join_next,
};

/// Pause before batches are sent again while no broker is reachable.
const UNREACHABLE_PAUSE: Duration = Duration::from_millis(500);

/// Options of a producer.
#[derive(Clone, Copy, Debug)]
pub struct ProducerOptions {
    /// The required acknowledgements. With [`Acks::All`], retries cause no duplicates, if the broker has producer IDs.
    pub acks: Acks,
    /// The compression type of the batches.
    pub compression: CompressionType,
    /// Size limit of a batch before compression, except for a single larger record.
    pub batch_bytes: usize,
    /// Size of the unacknowledged records from which on [`Producer::is_full`] is true.
    pub buffer_bytes: usize,
    /// Time limit from the first attempt to send a batch to its acknowledgement.
    pub delivery_timeout: Duration,
    /// Whether a record that is too large also fails the later ones of its partition, as each other failure does.
    pub stops_at_large_record: bool,
}

impl Default for ProducerOptions {
    fn default() -> Self {
        Self {
            acks: Acks::All,
            compression: CompressionType::None,
            batch_bytes: 1_000_000,
            buffer_bytes: 32 << 20,
            delivery_timeout: Duration::from_secs(120),
            stops_at_large_record: false,
        }
    }
}

/// The result of a batch. `T` is a value that the caller assigns to each record.
#[derive(Debug)]
pub struct Acknowledgement<T> {
    /// The partition.
    pub partition: PartitionName,
    /// The values of the records, in the order of their offsets.
    pub tags: Vec<T>,
    /// The response of the leader.
    pub result: Result<Appended, Rejection>,
}

/// Sends records. The caller alternates between [`Producer::append`] and [`Producer::next`].
pub struct Producer<T> {
    client: Client,
    options: ProducerOptions,
    identity: (ProducerId, ProducerEpoch),
    queues: BTreeMap<PartitionName, Queue<T>>,
    /// Partitions with waiting records and no batch in flight.
    sendable: BTreeSet<PartitionName>,
    buffered_bytes: usize,
    tasks: JoinSet<Results<PartitionName, Appended>>,
    acknowledged: VecDeque<Acknowledgement<T>>,
    on_retry: Option<RetryReport>,
}

type RetryReport = Box<dyn FnMut(&PartitionName, &Rejection) + Send + Sync>;

/// The records of one partition.
struct Queue<T> {
    waiting: VecDeque<Batch<T>>,
    in_flight: Option<Batch<T>>,
    next_sequence: i32,
    /// The error of a batch that may have been appended.
    broken: Option<Rejection>,
}

impl<T> Default for Queue<T> {
    fn default() -> Self {
        Self { waiting: VecDeque::new(), in_flight: None, next_sequence: 0, broken: None }
    }
}

impl<T> Producer<T> {
    /// A producer. With [`Acks::All`], it requests a producer ID.
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn new(client: &Client, options: ProducerOptions) -> Result<Self, Error> {
        let identity = match options.acks {
            Acks::All if client.any().await?.supports::<InitProducerIdRequest<'_>>() => {
                request_identity(client).await?
            }
            Acks::All | Acks::None | Acks::Leader => (ProducerId::NONE, ProducerEpoch::NONE),
        };
        Ok(Self {
            client: client.clone(),
            options,
            identity,
            queues: BTreeMap::new(),
            sendable: BTreeSet::new(),
            buffered_bytes: 0,
            tasks: JoinSet::new(),
            acknowledged: VecDeque::new(),
            on_retry: None,
        })
    }

    /// Calls `report` when a batch has failed for the time limit of the client, and is sent again.
    pub fn on_retry(
        &mut self,
        report: impl FnMut(&PartitionName, &Rejection) + Send + Sync + 'static,
    ) {
        self.on_retry = Some(Box::new(report));
    }

    /// Whether the caller should wait for acknowledgements before it appends more records.
    #[must_use]
    pub fn is_full(&self) -> bool {
        self.buffered_bytes >= self.options.buffer_bytes
    }

    /// Appends a record to the next batch of its partition. [`Producer::next`] sends it.
    ///
    /// # Errors
    /// The record is larger than 2 GiB.
    pub fn append(
        &mut self,
        partition: &PartitionName,
        record: &Record,
        tag: T,
    ) -> Result<(), BuildError> {
        let bytes = size(record);
        let limit = self.options.batch_bytes;
        let mut queue = self.queues.remove(partition).unwrap_or_default();
        if !queue.waiting.back().is_some_and(|batch| batch.has_room(bytes, limit)) {
            queue.waiting.push_back(Batch::new(self.options.compression));
        }
        let appended = match queue.waiting.back_mut() {
            Some(batch) => batch.append(record, tag),
            None => Ok(()),
        };
        if appended.is_ok() {
            self.buffered_bytes += bytes;
        }
        self.put_back(partition.clone(), queue);
        appended
    }

    fn put_back(&mut self, partition: PartitionName, queue: Queue<T>) {
        if queue.in_flight.is_none() && !queue.waiting.is_empty() {
            self.sendable.insert(partition.clone());
        }
        self.queues.insert(partition, queue);
    }

    /// Sends waiting records, and waits for the next acknowledgement; `None` without unacknowledged records.
    /// The caller can stop waiting at any time.
    pub async fn next(&mut self) -> Option<Acknowledgement<T>> {
        loop {
            self.send();
            if let Some(acknowledged) = self.acknowledged.pop_front() {
                return Some(acknowledged);
            }
            for (partition, result) in join_next(&mut self.tasks).await? {
                self.complete(partition, result);
            }
        }
    }

    /// Starts one task for each leader.
    fn send(&mut self) {
        let mut parts: BTreeMap<Option<i32>, Vec<(PartitionName, Bytes)>> = BTreeMap::new();
        let now = self.client.env().clock.monotonic();
        while let Some(partition) = self.sendable.pop_first() {
            let Some(queue) = self.queues.get_mut(&partition) else { continue };
            if let Some(rejection) = queue.broken.clone() {
                // These batches are never sent, so a retry cannot help, even if the code is retriable.
                for batch in std::mem::take(&mut queue.waiting) {
                    self.acknowledge(partition.clone(), batch, Err(rejection.clone()));
                }
                continue;
            }

            let Some(mut batch) = queue.waiting.pop_front() else { continue };
            batch.deadline.get_or_insert(now.after(self.options.delivery_timeout));
            let built = batch.build(self.identity, queue.next_sequence).map_err(|error| {
                Rejection { code: ErrorCode::InvalidRecord, message: Some(error.to_string()) }
            });
            queue.in_flight = Some(batch);
            match built {
                Ok(bytes) => {
                    let leader = self.client.known_leader(&partition);
                    parts.entry(leader).or_default().push((partition, bytes));
                }
                Err(rejection) => self.complete(partition, Err(rejection)),
            }
        }
        for part in parts.into_values() {
            self.tasks.spawn(send_part(self.client.clone(), part, self.options.acks));
        }
    }

    /// Handles the result of the batch in flight.
    fn complete(&mut self, partition: PartitionName, result: Result<Appended, Rejection>) {
        let Some(mut queue) = self.queues.remove(&partition) else { return };
        if let Some(batch) = queue.in_flight.take() {
            self.complete_batch(&partition, &mut queue, batch, result);
        }
        self.put_back(partition, queue);
    }

    fn complete_batch(
        &mut self,
        partition: &PartitionName,
        queue: &mut Queue<T>,
        batch: Batch<T>,
        result: Result<Appended, Rejection>,
    ) {
        let code = result.as_ref().map_or_else(|rejection| rejection.code, |_| ErrorCode::None);
        let is_too_large =
            matches!(code, ErrorCode::MessageTooLarge | ErrorCode::RecordListTooLarge);
        let now = self.client.env().clock.monotonic();
        let in_time = batch.deadline.is_none_or(|deadline| now < deadline);
        if code.is_retriable() && in_time {
            if let (Some(report), Err(rejection)) = (&mut self.on_retry, &result) {
                report(partition, rejection);
            }
            queue.waiting.push_front(batch);
            return;
        }
        if is_too_large && batch.tags.len() > 1 {
            let [first, second] = batch.split(self.options.compression);
            queue.waiting.push_front(second);
            queue.waiting.push_front(first);
            return;
        }
        let result = match result {
            // The leader has appended the batch, and does not know its offset any more.
            Err(_) if code == ErrorCode::DuplicateSequenceNumber => Ok(Appended::default()),
            result => result,
        };
        match &result {
            Ok(_) => queue.next_sequence = add(queue.next_sequence, batch.tags.len()),
            Err(_) if is_too_large && !self.options.stops_at_large_record => {}
            Err(rejection) => queue.broken = Some(rejection.clone()),
        }
        self.acknowledge(partition.clone(), batch, result);
    }

    /// Releases a batch, and keeps its final result for [`Producer::next`].
    fn acknowledge(
        &mut self,
        partition: PartitionName,
        batch: Batch<T>,
        result: Result<Appended, Rejection>,
    ) {
        self.buffered_bytes = self.buffered_bytes.saturating_sub(batch.bytes);
        self.acknowledged.push_back(Acknowledgement { partition, tags: batch.tags, result });
    }
}

/// Sends batches whose leader was the same. Every partition gets a result.
async fn send_part(
    client: Client,
    part: Vec<(PartitionName, Bytes)>,
    acks: Acks,
) -> Results<PartitionName, Appended> {
    let partitions: Vec<_> = part.iter().map(|(partition, _)| partition.clone()).collect();
    let timeout = client.timeout();
    let sending = client.call_leaders(part, |leader, part| produce(leader, part, acks, timeout));
    let error = match sending.await {
        Ok(results) => return results,
        Err(error) => error,
    };
    let is_unreachable = matches!(error, Error::Unreachable(_));
    if is_unreachable {
        tokio::time::sleep(UNREACHABLE_PAUSE).await;
    }
    let code = match is_unreachable || error.is_retriable() {
        true => ErrorCode::NetworkException,
        false => error.code().unwrap_or(ErrorCode::UnknownServerError),
    };
    let rejection = Rejection { code, message: Some(error.to_string()) };
    partitions.into_iter().map(|partition| (partition, Err(rejection.clone()))).collect()
}

async fn request_identity(client: &Client) -> Result<(ProducerId, ProducerEpoch), Error> {
    let request = InitProducerIdRequest {
        transactional_id: None,
        transaction_timeout_ms: i32::MAX,
        ..Default::default()
    };
    let mut retry = Retry::new(client.env(), client.timeout());
    loop {
        let reply = client.call(&request).await?;
        let response = reply.decode()?;
        match Rejection::check(response.error_code, None) {
            Ok(()) => {
                let epoch = ProducerEpoch(response.producer_epoch);
                return Ok((ProducerId(response.producer_id), epoch));
            }
            Err(rejection) if rejection.code.is_retriable() && retry.pause().await => {}
            Err(rejection) => return Err(rejection.about("producer ID")),
        }
    }
}

/// Sequence numbers continue with 0 after `i32::MAX`.
fn add(sequence: i32, records: usize) -> i32 {
    ((i64::from(sequence) + records as i64) % (1 << 31)) as i32
}
