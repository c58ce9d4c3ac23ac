//! The idempotent producers of a caller. A request has one for itself, so no record of another request can fail its batch.
//!
//! ```text
//!  write ─► end of its user's throttle ─► turn ─► sends ─► after a second: gives up the turn, and counts as slow
//! ```

mod slow;
mod throttles;

use std::{collections::BTreeSet, pin::pin, time::Duration};

use chronik_client::{
    Appended, Client, Error, PartitionName, Producer, ProducerOptions, Record, Rejection,
};
use chronik_security::Principal;
use chronik_types::ErrorCode;
use parking_lot::Mutex;
use tokio::{
    sync::{OwnedMutexGuard, Semaphore, SemaphorePermit},
    time::{sleep, timeout},
};

pub(crate) use self::{slow::SlowWrites, throttles::Throttles};
use crate::{
    Proxy,
    error::{ApiError, Result, code},
    memory::Reservation,
};

/// Limit of the writes of one caller that have a turn, and of its idle producers, whose IDs the brokers remember.
const PRODUCERS_MAX: usize = 32;
/// The time for a turn. With the time for the acknowledgements, a client gets its answer within 30 s.
const TURN_TIMEOUT: Duration = Duration::from_secs(5);
/// The time after which a write is slow.
const SLOW_AFTER: Duration = Duration::from_secs(1);
/// The time for the acknowledgements.
const WRITE_TIMEOUT: Duration = Duration::from_secs(24);
/// The time after which a producer begins no further attempt.
const DELIVERY_TIMEOUT: Duration = Duration::from_secs(20);

/// A record with its partition.
pub(crate) type Placed = (PartitionName, Record);

/// The result of one record.
pub(crate) type Outcome = Result<Appended, Rejection>;

/// The results of the records of a write so far.
type Outcomes = Mutex<Vec<Option<Outcome>>>;

pub(crate) struct Producers {
    client: Client,
    user: Principal,
    /// The tag of a record is its index in the request.
    idle: Mutex<Vec<Producer<usize>>>,
    turns: Semaphore,
}

/// Other writes wait until it is dropped.
struct Turn<'p> {
    _of_caller: SemaphorePermit<'p>,
    _after_throttle: Option<OwnedMutexGuard<()>>,
}

impl Producers {
    pub fn new(client: Client, user: Principal) -> Self {
        Self { client, user, idle: Mutex::default(), turns: Semaphore::new(PRODUCERS_MAX) }
    }

    /// The outcome of each record. An error means that none was sent.
    pub async fn write(
        &self,
        proxy: &Proxy,
        records: &[Placed],
        memory: &Reservation,
    ) -> Result<Vec<Outcome>> {
        let slow_writes = &proxy.slow_writes;
        let turn = self.turn(proxy, memory).await?;
        let slow = slow_writes.admit(&self.user, records, memory.bytes(), proxy.now())?;

        let outcomes = Mutex::new(vec![None; records.len()]);
        let mut sending = pin!(self.send_all(proxy, records, &outcomes));
        let sent = match timeout(SLOW_AFTER, &mut sending).await {
            Ok(sent) => sent,
            Err(_) => {
                slow_writes.mark_stuck(&self.user, unanswered(records, &outcomes), proxy.now());
                let slow = slow.unwrap_or_else(|| slow_writes.add(memory.bytes()));
                drop(turn);
                tokio::select! {
                    sent = sending => sent,
                    () = sleep(WRITE_TIMEOUT - SLOW_AFTER) => Ok(()),
                    () = slow_writes.displacement(slow, &proxy.memory) => Ok(()),
                }
            }
        };

        let outcomes = std::mem::take(&mut *outcomes.lock());
        if let Err(error) = sent
            && outcomes.iter().all(Option::is_none)
        {
            return Err(error);
        }
        let unknown = || Err(ErrorCode::RequestTimedOut.into());
        Ok(outcomes.into_iter().map(|outcome| outcome.unwrap_or_else(unknown)).collect())
    }

    async fn turn(&self, proxy: &Proxy, memory: &Reservation) -> Result<Turn<'_>> {
        let deadline = proxy.now().after(TURN_TIMEOUT);
        let acquire = async || {
            let acquired = timeout(deadline.since(proxy.now()), self.turns.acquire()).await;
            acquired.ok().and_then(Result::ok).ok_or_else(too_many_writes)
        };

        // The turn comes first, because a throttle can begin during the wait for it.
        let of_caller = acquire().await?;
        let Some(throttle) = proxy.throttles.of_user(proxy, &self.user).await else {
            return Ok(Turn { _of_caller: of_caller, _after_throttle: None });
        };
        drop(of_caller);

        let waiting = proxy.slow_writes.try_add(memory.bytes());
        let _waiting = waiting.ok_or_else(|| throttle.refusal(proxy.now()))?;
        let after_throttle = throttle.pass(proxy, deadline).await?;
        Ok(Turn { _of_caller: acquire().await?, _after_throttle: Some(after_throttle) })
    }

    async fn send_all(&self, proxy: &Proxy, records: &[Placed], outcomes: &Outcomes) -> Result<()> {
        let reused = self.idle.lock().pop();
        if let Some(producer) = reused {
            self.send_missing(proxy, producer, records, outcomes).await;

            // A topic that was created again does not know the sequences of that producer, and has stored nothing.
            let is_forgotten = |outcome: &mut Outcome| {
                let cause = outcome.as_ref().err().map(|rejection| rejection.code);
                matches!(
                    cause,
                    Some(ErrorCode::OutOfOrderSequenceNumber | ErrorCode::UnknownProducerId)
                )
            };
            outcomes.lock().iter_mut().for_each(|outcome| drop(outcome.take_if(is_forgotten)));
        }

        if outcomes.lock().iter().any(Option::is_none) {
            // A request that waits for one partition delays the later ones on its connection.
            let options = ProducerOptions {
                delivery_timeout: DELIVERY_TIMEOUT,
                ..ProducerOptions::default()
            };
            let producer = Producer::new(&self.client.with_own_connections(), options)
                .await
                .map_err(without_id)?;
            self.send_missing(proxy, producer, records, outcomes).await;
        }
        Ok(())
    }

    /// Sends the records without an outcome. After a failure, the producer would refuse that partition for good.
    async fn send_missing(
        &self,
        proxy: &Proxy,
        mut producer: Producer<usize>,
        records: &[Placed],
        outcomes: &Outcomes,
    ) {
        for (index, ((partition, record), outcome)) in
            records.iter().zip(outcomes.lock().iter_mut()).enumerate()
        {
            if outcome.is_none() && producer.append(partition, record, index).is_err() {
                *outcome = Some(Err(ErrorCode::MessageTooLarge.into()));
            }
        }

        let mut is_usable = true;
        while let Some(acknowledgement) = producer.next().await {
            is_usable &= acknowledgement.result.is_ok();
            if let Ok(Appended { throttle, .. }) = acknowledgement.result {
                proxy.slow_writes.mark_working(&self.user, &acknowledgement.partition);
                if !throttle.is_zero() {
                    proxy.throttles.extend(proxy, &self.user, throttle).await;
                }
            }

            let mut outcomes = outcomes.lock();
            for (position, index) in (0..).zip(acknowledgement.tags) {
                let of_record = |batch: Appended| Appended {
                    offset: batch.offset.map(|first| first + position),
                    ..batch
                };
                if let Some(outcome) = outcomes.get_mut(index) {
                    *outcome = Some(acknowledgement.result.clone().map(of_record));
                }
            }
        }

        let mut idle = self.idle.lock();
        if is_usable && idle.len() < PRODUCERS_MAX {
            idle.push(producer);
        }
    }
}

/// The partitions of the records without an outcome.
fn unanswered<'r>(records: &'r [Placed], outcomes: &Outcomes) -> BTreeSet<&'r PartitionName> {
    let outcomes = outcomes.lock();
    let waiting = records.iter().zip(outcomes.iter()).filter(|(_, outcome)| outcome.is_none());
    waiting.map(|((partition, _), _)| partition).collect()
}

fn too_many_writes() -> ApiError {
    let text = format!(
        "{PRODUCERS_MAX} other writes of this user and address are waiting; no record was stored."
    );
    ApiError::new(code::BUSY, text)
}

/// The error for a producer that gets no ID. Brokers give one to each user who may write any topic.
fn without_id(error: Error) -> ApiError {
    match error.code() {
        Some(ErrorCode::ClusterAuthorizationFailed) => {
            ApiError::new(code::DENIED, "This needs the right Write on the topic.")
        }
        _ => error.into(),
    }
}
