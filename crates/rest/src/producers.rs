//! The idempotent producers of a caller. A request has one for itself, so no record of another request can fail its batch.

use std::time::Duration;

use chronik_client::{
    Appended, Client, Error, PartitionName, Producer, ProducerOptions, Record, Rejection,
};
use chronik_types::ErrorCode;
use parking_lot::Mutex;
use tokio::{sync::Semaphore, time::timeout};

use crate::error::{ApiError, Result, code};

/// Limit of the writes of one caller that are in flight. It also bounds the producer IDs that brokers remember.
const PRODUCERS_MAX: usize = 32;
/// The time for a free producer.
const TURN_TIMEOUT: Duration = Duration::from_secs(5);
/// The time for the acknowledgements. With the wait for a producer, a client gets its answer within 30 s.
const WRITE_TIMEOUT: Duration = Duration::from_secs(24);
/// The time after which a producer begins no further attempt.
const DELIVERY_TIMEOUT: Duration = Duration::from_secs(20);

/// The result of one record.
pub(crate) type Outcome = Result<Appended, Rejection>;

pub(crate) struct Producers {
    client: Client,
    /// The tag of a record is its index in the request.
    idle: Mutex<Vec<Producer<usize>>>,
    turns: Semaphore,
}

impl Producers {
    pub fn new(client: Client) -> Self {
        Self { client, idle: Mutex::default(), turns: Semaphore::new(PRODUCERS_MAX) }
    }

    /// The outcome of each record. An error means that none was sent.
    pub async fn write(&self, records: &[(PartitionName, Record)]) -> Result<Vec<Outcome>> {
        let Ok(Ok(_turn)) = timeout(TURN_TIMEOUT, self.turns.acquire()).await else {
            let text = format!(
                "{PRODUCERS_MAX} other writes of this user and address are waiting; no record was stored."
            );
            return Err(ApiError::new(code::BUSY, text));
        };

        let mut outcomes = vec![None; records.len()];
        if let Ok(Err(error)) = timeout(WRITE_TIMEOUT, self.send_all(records, &mut outcomes)).await
            && outcomes.iter().all(Option::is_none)
        {
            return Err(error);
        }
        let unknown = || Err(ErrorCode::RequestTimedOut.into());
        Ok(outcomes.into_iter().map(|outcome| outcome.unwrap_or_else(unknown)).collect())
    }

    async fn send_all(
        &self,
        records: &[(PartitionName, Record)],
        outcomes: &mut [Option<Outcome>],
    ) -> Result<()> {
        let reused = self.idle.lock().pop();
        if let Some(producer) = reused {
            self.send_missing(producer, records, outcomes).await;

            // A topic that was created again does not know the sequences of that producer, and has stored nothing.
            let is_forgotten = |outcome: &mut Outcome| {
                let cause = outcome.as_ref().err().map(|rejection| rejection.code);
                matches!(
                    cause,
                    Some(ErrorCode::OutOfOrderSequenceNumber | ErrorCode::UnknownProducerId)
                )
            };
            outcomes.iter_mut().for_each(|outcome| drop(outcome.take_if(is_forgotten)));
        }

        if outcomes.iter().any(Option::is_none) {
            // A request that waits for one partition delays the later ones on its connection.
            let options = ProducerOptions {
                delivery_timeout: DELIVERY_TIMEOUT,
                ..ProducerOptions::default()
            };
            let producer = Producer::new(&self.client.with_own_connections(), options)
                .await
                .map_err(without_id)?;
            self.send_missing(producer, records, outcomes).await;
        }
        Ok(())
    }

    /// Sends the records without an outcome. After a failure, the producer would refuse that partition for good.
    async fn send_missing(
        &self,
        mut producer: Producer<usize>,
        records: &[(PartitionName, Record)],
        outcomes: &mut [Option<Outcome>],
    ) {
        for (index, ((partition, record), outcome)) in
            records.iter().zip(outcomes.iter_mut()).enumerate()
        {
            if outcome.is_none() && producer.append(partition, record, index).is_err() {
                *outcome = Some(Err(ErrorCode::MessageTooLarge.into()));
            }
        }

        let mut is_usable = true;
        while let Some(acknowledgement) = producer.next().await {
            is_usable &= acknowledgement.result.is_ok();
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
        if is_usable {
            self.idle.lock().push(producer);
        }
    }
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
