//! Random log of keyed records, with idempotent and transactional producers, and the model of its
//! content.

use std::collections::BTreeMap;

use bytes::{Bytes, BytesMut};
use chronik_env::Rng;
use chronik_protocol::batch::{
    BatchBuilder, BatchHeader, EndTransactionMarker, TransactionResult, assign_base_offset,
    end_transaction_marker,
};
use chronik_protocol::compression::CompressionType;
use chronik_types::{LeaderEpoch, Offset, ProducerEpoch, ProducerId, Timestamp};

use crate::append::parse_marker;
use crate::producers::Producers;
use crate::producers::transactions::{AbortedTransaction, aborted};

pub(crate) type Values = BTreeMap<u8, u64>;

/// A record of the model.
#[derive(Clone)]
struct Record {
    offset: i64,
    key: u8,
    /// `None` for a tombstone.
    value: Option<u64>,
    /// Index in `transactions`.
    transaction: Option<usize>,
}

#[derive(Clone)]
pub(crate) struct GeneratedLog {
    pub batches: Vec<(BatchHeader, Bytes)>,
    pub aborted: Vec<AbortedTransaction>,
    pub producers: Producers,
    pub end: Offset,
    epoch: i32,
    records: Vec<Record>,
    /// Whether each transaction was committed; `None` while it is open.
    transactions: Vec<Option<bool>>,
    /// The open transaction of each transactional producer, and its next sequence number.
    open: BTreeMap<i64, usize>,
    next_value: u64,
}

impl GeneratedLog {
    pub fn new(rng: &Rng, batches: u64) -> Self {
        let mut log = Self {
            batches: Vec::new(),
            aborted: Vec::new(),
            producers: Producers::default(),
            end: Offset::ZERO,
            epoch: 0,
            records: Vec::new(),
            transactions: Vec::new(),
            open: BTreeMap::new(),
            next_value: 0,
        };
        log.extend(rng, batches);
        log
    }

    /// `earlier` with more batches.
    pub fn continued(earlier: &Self, rng: &Rng, batches: u64) -> Self {
        let mut log = earlier.clone();
        log.extend(rng, batches);
        log
    }

    fn extend(&mut self, rng: &Rng, batches: u64) {
        let log = self;
        for index in 0..batches {
            log.epoch += i32::from(rng.below(30) == 0);
            let oldest = log.open.iter().min_by_key(|(_, transaction)| **transaction);
            if let Some((&id, _)) = oldest.filter(|_| index % 8 == 7) {
                log.end_transaction(rng, id);
                continue;
            }
            match rng.below(10) {
                0..4 => log.append(rng, None, false),
                4..6 => log.append(rng, Some(1 + rng.below(2) as i64), false),
                _ => {
                    // The first transactional producer stops early.
                    let id = if index > batches / 2 { 11 } else { 10 } + rng.below(2) as i64;
                    if log.open.contains_key(&id) && rng.below(2) == 0 {
                        log.end_transaction(rng, id);
                    } else {
                        log.append(rng, Some(id), true);
                    }
                }
            }
        }
    }

    /// All transactions below this offset have ended.
    pub fn stable_end(&self) -> Offset {
        self.producers.first_open_transaction().unwrap_or(self.end)
    }

    /// The final value of each key for a reader that starts at `start`.
    pub fn final_values(&self, start: i64) -> Values {
        let stable_end = self.stable_end().0;
        let is_committed = |record: &&Record| {
            record.transaction.is_none_or(|index| self.transactions[index] == Some(true))
        };
        let visible = self.records.iter().filter(|r| (start..stable_end).contains(&r.offset));
        let mut values = Values::new();
        for record in visible.filter(is_committed) {
            match record.value {
                Some(value) => values.insert(record.key, value),
                None => values.remove(&record.key),
            };
        }
        values
    }

    fn append(&mut self, rng: &Rng, producer: Option<i64>, transactional: bool) {
        let codec = if rng.below(4) == 0 { CompressionType::Lz4 } else { CompressionType::None };
        let mut builder = BatchBuilder::new().compression(codec, None);
        if let Some(id) = producer {
            let known = self.producers.iter().find(|(known, _)| *known == id);
            let last = known.and_then(|(_, producer)| producer.batches.last().copied());
            let sequence = last.map_or(0, |batch| batch.last_sequence + 1);
            builder = builder.producer(ProducerId(id), ProducerEpoch(0), sequence);
        }
        let mut transaction = None;
        if let Some(id) = producer.filter(|_| transactional) {
            builder = builder.transactional();
            let new = self.transactions.len();
            transaction = Some(*self.open.entry(id).or_insert(new));
            if transaction == Some(new) {
                self.transactions.push(None);
            }
        }
        for delta in 0..1 + rng.below(3) as i64 {
            self.next_value += 1;
            let key = rng.below(20) as u8;
            let value = (rng.below(4) > 0).then_some(self.next_value);
            let bytes = value.map(u64::to_be_bytes);
            let bytes = bytes.as_ref().map(<[u8; 8]>::as_slice);
            let time = Timestamp(500 + rng.below(100) as i64);
            builder.append(time, Some(&[key]), bytes, &[]).unwrap();
            let offset = self.end.0 + delta;
            self.records.push(Record { offset, key, value, transaction });
        }
        self.push(builder.build().unwrap());
    }

    fn end_transaction(&mut self, rng: &Rng, id: i64) {
        let commits = rng.below(2) == 0;
        let result = if commits { TransactionResult::Commit } else { TransactionResult::Abort };
        let marker = EndTransactionMarker { result, coordinator_epoch: self.epoch };
        let (id_, epoch, now) = (ProducerId(id), ProducerEpoch(0), Timestamp(500));
        self.push(end_transaction_marker(marker, id_, epoch, now).unwrap());
        let transaction = self.open.remove(&id).unwrap();
        self.transactions[transaction] = Some(commits);
    }

    fn push(&mut self, mut batch: BytesMut) {
        assign_base_offset(&mut batch, self.end, LeaderEpoch(self.epoch));
        let header = BatchHeader::of(&batch).unwrap();
        self.end = header.next_offset();
        if let Some(ended) = self.producers.apply(&header, parse_marker(&header, &batch), 0) {
            self.aborted.extend(aborted(&ended, self.producers.first_open_transaction()));
        }
        self.batches.push((header, batch.freeze()));
    }
}
