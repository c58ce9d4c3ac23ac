//! Locked jobs on their way from a leader to a worker.
//!
//! **Invariants**
//! - A job that is not completely written to its worker returns to its leader, without using up an attempt.
//! - A job above the usual size of a response has its memory before it is locked. Smaller ones get theirs when they arrive.

use std::{collections::BTreeSet, time::Duration};

use axum::{
    http::header::CONTENT_TYPE,
    response::{IntoResponse as _, Response},
};
use chronik_client::{
    ConsumedRecord, Error,
    jobs::{Demand, LedPartitions, Settlement},
};
use chronik_types::ErrorCode;
use serde::Serialize;
use tokio::{runtime::Handle, sync::watch};
use utoipa::ToSchema;

use super::{receipt::Receipt, settle::Worker};
use crate::{
    body, delivery,
    error::{ApiError, Result, code},
    memory::{self, Reservation},
    shown::{ShownRecord, View},
};

pub(super) struct LockedJob {
    pub consumed: ConsumedRecord,
    pub delivery_count: i16,
    pub receipt: Receipt,
}

/// The answer of one leader.
#[derive(Default)]
pub(super) struct Taken {
    pub jobs: Vec<LockedJob>,
    pub lock_duration: Duration,
    /// Whether the worker must get no other records together with these.
    pub is_complete: bool,
    /// Whether the group has lost its state in a partition.
    pub needs_opening: bool,
    /// The reason why the leader has perhaps not returned all that it has.
    pub failure: Option<ApiError>,
    pub unsent: Option<Unsent>,
    /// For the jobs and their JSON.
    pub reservation: Option<Reservation>,
}

/// Gives its jobs back when it is dropped.
pub(super) struct Unsent {
    worker: Worker,
    receipts: BTreeSet<Receipt>,
    runtime: Handle,
    /// A stop of the node waits for it.
    presence: watch::Receiver<()>,
}

/// A locked record.
#[derive(Serialize, ToSchema)]
pub(super) struct Job<'r> {
    #[serde(flatten)]
    record: ShownRecord<'r>,
    #[schema(value_type = String)]
    receipt: Receipt,
    /// 1 for the first attempt.
    delivery_count: i16,
    lock_duration_ms: u64,
    /// Why key and value are Base64. A failed request would hide the record from all workers.
    #[serde(skip_serializing_if = "Option::is_none")]
    error: Option<String>,
    /// 40801 if the value does not have the format. Otherwise its schema was not readable.
    #[serde(skip_serializing_if = "Option::is_none")]
    error_code: Option<u32>,
}

impl Taken {
    /// Keeps the first jobs that get memory. The guard gives the others back.
    pub fn reserved(mut self, mut reservation: Reservation) -> Self {
        let mut bytes = 0;
        for (index, job) in self.jobs.iter().enumerate() {
            bytes += memory::for_record(job.consumed.memory_bytes());
            if let Err(error) = reservation.grow_to(bytes) {
                self.jobs.truncate(index);
                self.is_complete = true;
                self.failure = Some(error);
                break;
            }
        }
        Self { reservation: Some(reservation), ..self }
    }
}

impl Unsent {
    pub fn new(worker: Worker) -> Self {
        let presence = worker.proxy.queues.unsent.subscribe();
        Self { worker, receipts: BTreeSet::new(), runtime: Handle::current(), presence }
    }

    /// Takes on the jobs of `taken`, and becomes its part.
    pub fn guard(mut self, taken: Taken) -> Taken {
        self.receipts.extend(taken.jobs.iter().map(|job| job.receipt));
        Taken { unsent: Some(self), ..taken }
    }
}

impl Drop for Unsent {
    fn drop(&mut self) {
        if self.receipts.is_empty() {
            return;
        }
        let receipts = std::mem::take(&mut self.receipts);
        let worker = self.worker.clone();
        let presence = self.presence.clone();
        self.runtime.spawn(async move {
            // After a failure, the locks expire.
            let _ = worker.settle(receipts, &Settlement::Withdraw).await;
            drop(presence);
        });
    }
}

/// Locks the jobs that one leader has now. It must not be cancelled, because nothing would give them back.
pub(super) async fn take(
    worker: &Worker,
    led: &LedPartitions,
    mut demand: Demand,
    reservation: &mut Reservation,
) -> Result<Taken> {
    let connections = worker.session.queues.of_group(&worker.session.client, &worker.group);
    let received = loop {
        let received = connections.receiving.receive_jobs(&worker.group, led, demand).await;
        let received = received.map_err(of_leader)?;

        // Another worker can take that job meanwhile, and the next one can be larger still.
        let withheld = received.next_job_bytes.filter(|bytes| *bytes > demand.first_max_bytes);
        let Some(bytes) = withheld else { break received };
        reservation.grow_to(memory::for_record(bytes + size_of::<ConsumedRecord>()))?;
        demand.first_max_bytes = bytes;
    };

    let over_quota = received.is_over_quota.then(|| {
        ApiError::new(code::BUSY, "This user has exceeded its quota consumer_byte_rate; try again.")
    });
    let locked = |job: chronik_client::jobs::Job| LockedJob {
        consumed: job.consumed,
        delivery_count: job.delivery_count,
        receipt: job.receipt.into(),
    };
    Ok(Taken {
        jobs: received.jobs.into_iter().map(locked).collect(),
        lock_duration: received.lock_duration,
        is_complete: received.is_complete,
        needs_opening: received.error.as_ref().and_then(Error::code)
            == Some(ErrorCode::GroupIdNotFound),
        failure: over_quota.or(received.error.map(of_leader)),
        ..Taken::default()
    })
}

/// A leader can lack a partition that is new or has moved, or the state of a group that was just deleted.
pub(super) fn of_leader(error: Error) -> ApiError {
    match error.code() {
        Some(ErrorCode::UnknownTopicOrPartition | ErrorCode::GroupIdNotFound) => {
            ApiError::new(code::UNAVAILABLE, error.to_string())
        }
        _ => error.into(),
    }
}

/// The response has the first jobs that fit its limit and the memory, and at least one.
pub(super) async fn respond(
    worker: &Worker,
    view: &View,
    mut taken: Vec<Taken>,
) -> Result<Response> {
    let proxy = &worker.proxy;
    let mut reservation = proxy.memory.reservation();
    for of_leader in taken.iter_mut().filter_map(|one| one.reservation.take()) {
        reservation.absorb(of_leader);
    }

    let mut text = vec![b'['];
    let mut sent = BTreeSet::new();

    'leaders: for one in &taken {
        for locked in &one.jobs {
            let job = Job::new(view, locked, one.lock_duration).await;
            let length = body::json_length(&job);
            if !sent.is_empty() && text.len() + length + b",]".len() > body::BYTES_MAX {
                break 'leaders;
            }
            match reservation.grow_for_text(&locked.consumed, length) {
                Ok(()) => {}
                Err(error) if sent.is_empty() => return Err(error),
                Err(_) => break 'leaders,
            }
            text.extend((!sent.is_empty()).then_some(b','));
            body::append_json(&mut text, &job, length);
            sent.insert(locked.receipt);
        }
    }
    text.push(b']');
    proxy.metrics.records_read.inc_by(sent.len() as u64);

    // The records end here, before their memory is free for others.
    let guards = Vec::from_iter(taken.into_iter().filter_map(|one| one.unsent));
    let response = ([(CONTENT_TYPE, view.format.media_type())], reservation.attach(text));
    Ok(delivery::then(response.into_response(), async move {
        for mut unsent in guards {
            unsent.receipts.retain(|receipt| !sent.contains(receipt));
        }
    }))
}

impl<'r> Job<'r> {
    async fn new(view: &View, locked: &'r LockedJob, lock_duration: Duration) -> Self {
        let (record, error) = match view.show(&locked.consumed).await {
            Ok(record) => (record, None),
            Err(error) => (view.show_as_base64(&locked.consumed), Some(error)),
        };
        Self {
            record,
            receipt: locked.receipt,
            delivery_count: locked.delivery_count,
            lock_duration_ms: lock_duration.as_millis() as u64,
            error_code: error.as_ref().map(|error| error.error_code),
            error: error.map(|error| error.message),
        }
    }
}
