//! Appends by clients, idempotent and transactional producers, coordinators and replicas.

use std::sync::Arc;

use bytes::BytesMut;
use chronik_journal::WriteClass;
use chronik_log::{
    AppendError, AppendInfo, AppendOrigin, MarkerChecks, TransactionStart, VerificationGuard,
};
use chronik_protocol::batch::{
    BatchBuilder, BatchHeader, EndTransactionMarker, TransactionResult, assign_base_offset,
    end_transaction_marker,
};
use chronik_protocol::validate::ValidBatch;
use chronik_types::{
    LeaderEpoch, Offset, ProducerEpoch, ProducerId, Timestamp, TransactionProtocol,
};

use super::expected::Batch;
use super::harness::{CheckResult, JOURNAL_BYTES, ModelTest, to_text};

impl ModelTest {
    pub(super) fn timestamps(&self, count: usize) -> Vec<i64> {
        let now = chronik_env::Clock::wall(&*self.clock).0;
        (0..count).map(|_| now - self.rng.below(2_000) as i64).collect()
    }

    pub(super) fn build(&mut self, builder: BatchBuilder, timestamps: &[i64]) -> BytesMut {
        let mut builder = builder;
        for timestamp in timestamps {
            self.next_value += 1;
            let len = if self.chance(40) { 3_000 } else { self.rng.below(120) as usize };
            let mut value = vec![self.next_value as u8; len];
            value.extend_from_slice(&self.next_value.to_be_bytes());
            builder.append(Timestamp(*timestamp), None, Some(&value), &[]).unwrap();
        }
        builder.build().unwrap()
    }

    pub(super) fn epoch(&self, at: usize) -> LeaderEpoch {
        let latest = self.partitions[at].now().latest_epoch();
        LeaderEpoch(if self.chance(60) { latest + 1 } else { latest.max(0) })
    }

    /// Appends as the leader and applies the batch to the expected state.
    pub(super) fn leader_append(
        &mut self,
        (at, epoch): (usize, LeaderEpoch),
        bytes: BytesMut,
        timestamps: Vec<i64>,
        origin: AppendOrigin,
        commits: Option<bool>,
    ) -> Result<Option<AppendInfo>, AppendError> {
        let header = BatchHeader::parse(&bytes).unwrap();
        let class = WriteClass::Client;
        let Some(mut permit) =
            self.storage().try_admit(class, bytes.len() * (1 + usize::from(self.chance(2)) * 2))
        else {
            self.coverage.refused_admissions += 1;
            if !self.in_crash_loop && self.chance(3) {
                // Like the flush task of the broker.
                let _ = self.settle();
                self.storage().flush_round();
            }
            return Ok(None);
        };
        let mut expected = bytes.clone();
        let valid = ValidBatch {
            batch: bytes,
            header,
            max_timestamp: Timestamp(header.max_timestamp),
            offset_of_max_timestamp_delta: 0,
        };
        let partition = &mut self.partitions[at];
        let appended = partition.log().append_as_leader(&mut permit, valid, epoch, origin)?;
        if appended.duplicate {
            return Ok(Some(appended));
        }
        let mut state = partition.now().clone();
        assign_base_offset(&mut expected, Offset(state.end), epoch);
        let header = BatchHeader::parse(&expected).unwrap();
        assert_eq!(appended.base_offset.0, state.end, "offsets are dense");
        assert_eq!(appended.last_offset, header.last_offset());
        state.append(Batch {
            base: state.end,
            last: header.last_offset().0,
            bytes: expected.freeze(),
            header,
            timestamps,
            commits,
        });
        partition.submitted(true, state);
        self.coverage.appends += 1;
        Ok(Some(appended))
    }

    pub(super) fn append(&mut self, at: usize) -> CheckResult {
        let timestamps = self.timestamps(1 + self.rng.below(4) as usize);
        let bytes = self.build(BatchBuilder::new(), &timestamps);
        let place = (at, self.epoch(at));
        self.leader_append(place, bytes, timestamps, AppendOrigin::Client, None)
            .map(drop)
            .map_err(to_text)
    }

    pub(super) fn append_idempotent(&mut self, at: usize) -> CheckResult {
        let id = 1 + self.rng.below(3) as i64;
        let (producers, _) = self.partitions[at].now().producers();
        let known = producers.get(&id).cloned();
        let epoch = known.as_ref().map_or(0, |producer| producer.epoch);
        let last = known.as_ref().and_then(|producer| producer.batches.last()).copied();
        let next = last.map_or(0, |(_, last, ..)| if last == i32::MAX { 0 } else { last + 1 });
        let count = 1 + self.rng.below(3) as usize;
        let timestamps = self.timestamps(count);
        let choice = self.rng.below(20);
        let (epoch, sequence, count, expect) = match (choice, known.as_ref(), last) {
            // A retry of a batch that the log remembers.
            (0..4, Some(producer), Some(_)) => {
                let index = self.rng.below(producer.batches.len() as u64) as usize;
                let (first, last, base, _) = producer.batches[index];
                let records = (i64::from(last) - i64::from(first)).rem_euclid(1 << 31) + 1;
                (epoch, first, records as usize, ExpectedResult::Duplicate(base))
            }
            (4, Some(_), Some(_)) => {
                (epoch, next.wrapping_add(7) & i32::MAX, count, ExpectedResult::OutOfOrder)
            }
            (5, Some(_), _) if epoch > 0 => (epoch - 1, 0, count, ExpectedResult::Fenced),
            (6, Some(_), _) => (epoch + 1, 0, count, ExpectedResult::Appended),
            (7, Some(_), _) => (epoch + 1, 3, count, ExpectedResult::OutOfOrder),
            // An unknown producer can start at any sequence number, also just before the
            // wrap-around.
            (_, None, _) if choice < 10 => (0, i32::MAX - 2, count, ExpectedResult::Appended),
            _ => (epoch, next, count, ExpectedResult::Appended),
        };
        let timestamps =
            if count == timestamps.len() { timestamps } else { self.timestamps(count) };
        let builder = BatchBuilder::new().producer(ProducerId(id), ProducerEpoch(epoch), sequence);
        let bytes = self.build(builder, &timestamps);
        let place = (at, self.epoch(at));
        let done = self.leader_append(place, bytes, timestamps, AppendOrigin::Client, None);
        match (expect, done) {
            (_, Ok(None)) => Ok(()),
            (ExpectedResult::Appended, Ok(Some(appended))) if !appended.duplicate => Ok(()),
            (ExpectedResult::Duplicate(base), Ok(Some(appended)))
                if appended.duplicate && appended.base_offset.0 == base =>
            {
                self.coverage.duplicates += 1;
                Ok(())
            }
            (ExpectedResult::OutOfOrder, Err(AppendError::OutOfOrderSequence { .. }))
            | (ExpectedResult::Fenced, Err(AppendError::InvalidProducerEpoch { .. })) => {
                self.coverage.refused_sequences += 1;
                Ok(())
            }
            (expect, done) => Err(format!("expected {expect:?}, got {done:?}")),
        }
    }

    pub(super) fn append_transactional(&mut self, at: usize) -> CheckResult {
        let id = 20 + self.rng.below(3) as i64;
        let (producers, _) = self.partitions[at].now().producers();
        let known = producers.get(&id).cloned().unwrap_or_default();
        if (known.open.is_some() && self.chance(2)) || self.chance(20) {
            return self.append_marker(at, id, known.epoch);
        }
        let place = (at, self.epoch(at));
        let sequence = known.batches.last().map_or(0, |(_, last, ..)| last + 1);
        let start = TransactionStart {
            producer_id: ProducerId(id),
            producer_epoch: ProducerEpoch(known.epoch),
            first_sequence: sequence,
            protocol: TransactionProtocol::V1,
        };
        let is_verified = known.open.is_some() || !self.chance(8);
        let log = Arc::clone(self.partitions[at].log());
        let guard = log.begin_verification(&start, place.1).map_err(to_text)?;
        let is_confirmed =
            |guard: VerificationGuard| !is_verified || log.confirm_verification(guard, 1);
        if guard.is_some() == known.open.is_some() || !guard.is_none_or(is_confirmed) {
            return Err(format!("verification of {known:?}: {guard:?}"));
        }
        let timestamps = self.timestamps(1);
        let builder = BatchBuilder::new()
            .producer(start.producer_id, start.producer_epoch, sequence)
            .transactional();
        let bytes = self.build(builder, &timestamps);
        let done = self.leader_append(place, bytes, timestamps, AppendOrigin::Client, None);
        // Without capacity, the confirmation would remain.
        guard.into_iter().for_each(|guard| log.reject_verification(guard));
        match done {
            Ok(None) => Ok(()),
            Ok(_) if is_verified => Ok(()),
            Err(AppendError::UnverifiedTransaction) if !is_verified => Ok(()),
            done => Err(format!("verified: {is_verified}, but got {done:?}")),
        }
    }

    /// Ends a transaction, with or without a new producer epoch.
    fn append_marker(&mut self, at: usize, id: i64, epoch: i16) -> CheckResult {
        let commit = self.chance(2);
        let kind = if commit { TransactionResult::Commit } else { TransactionResult::Abort };
        let marker = EndTransactionMarker { result: kind, coordinator_epoch: 1 };
        let now = chronik_env::Clock::wall(&*self.clock);
        let (protocol, epoch) = match self.chance(2) {
            true => (TransactionProtocol::V2, ProducerEpoch(epoch + 1)),
            false => (TransactionProtocol::V1, ProducerEpoch(epoch)),
        };
        let bytes = end_transaction_marker(marker, ProducerId(id), epoch, now).unwrap();
        self.coverage.transactions += 1;
        self.next_value += 1;
        let prepare_offset = Some(Offset(self.next_value as i64));
        let origin = AppendOrigin::Marker(MarkerChecks { prepare_offset, protocol });
        let place = (at, self.epoch(at));
        self.leader_append(place, bytes, vec![now.0], origin, Some(commit))
            .map(drop)
            .map_err(to_text)
    }

    pub(super) fn append_at(&mut self, at: usize) -> CheckResult {
        let mut state = self.partitions[at].now().clone();
        let epoch = self.epoch(at);
        let mut all = BytesMut::new();
        for _ in 0..=self.rng.below(2) {
            let timestamps = self.timestamps(1 + self.rng.below(2) as usize);
            let mut bytes = self.build(BatchBuilder::new(), &timestamps);
            assign_base_offset(&mut bytes, Offset(state.end), epoch);
            all.extend_from_slice(&bytes);
            let header = BatchHeader::parse(&bytes).unwrap();
            let (base, last) = (state.end, header.last_offset().0);
            let bytes = bytes.freeze();
            state.append(Batch { base, last, bytes, header, timestamps, commits: None });
        }
        let Some(mut permit) = self.storage().try_admit(WriteClass::Client, all.len()) else {
            self.coverage.refused_admissions += 1;
            return Ok(());
        };
        let partition = &mut self.partitions[at];
        partition.log().append_at(&mut permit, all).map_err(to_text)?;
        partition.submitted(true, state);
        Ok(())
    }

    pub(super) fn begin_epoch(&mut self, at: usize) -> CheckResult {
        let partition = &mut self.partitions[at];
        let mut state = partition.now().clone();
        let full =
            self.storage.as_ref().unwrap().0.stats().journal.used_bytes > JOURNAL_BYTES / 6 * 5;
        if !state.written || full {
            // The epoch is only in memory until its first batch.
            return Ok(());
        }
        let epoch = state.latest_epoch() + 1;
        partition.log().begin_epoch(LeaderEpoch(epoch)).map_err(to_text)?;
        let end = state.end;
        state.begin_epoch(epoch, end);
        partition.submitted(false, state);
        Ok(())
    }
}

#[derive(Debug)]
enum ExpectedResult {
    Appended,
    Duplicate(i64),
    OutOfOrder,
    Fenced,
}
