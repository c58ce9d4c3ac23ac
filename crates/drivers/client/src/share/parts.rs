//! Membership and sessions of a share group on their own, for a caller that needs the result of each request.
//!
//! Leaders do not compare a session with the members or the assignment of its group. So one membership serves any number of
//! sessions, and each of them can read all partitions of its leader.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use chronik_types::{ErrorCode, TopicId, Uuid};

use super::{
    Delivery, Outcome, Partitions, ShareOptions,
    acknowledgements::RENEW,
    heartbeats::{Heartbeats, Member},
    is_lasting,
    session::{Demand, Exchange, Exchanged, Purpose, Session},
};
use crate::{
    client::Client,
    error::{Error, Rejection},
    metadata::PartitionName,
};

/// Size limit of a response, except for a single larger batch.
const RESPONSE_BYTES: i32 = 1 << 20;

/// A member of a share group. It makes the coordinator prepare the state of its topic, and keeps the group from being reset.
pub struct ShareMembership(Heartbeats);

impl ShareMembership {
    /// Joins the group, and waits until it has prepared the topic, for at most the time limit of the client.
    ///
    /// # Errors
    /// As [`ShareConsumer::join`](super::ShareConsumer::join).
    pub async fn join(client: &Client, group: &str, topic: &str) -> Result<Self, Error> {
        let mut heartbeats = Heartbeats::start(client, group, vec![topic.to_owned()]).await?;
        let prepared = async {
            while heartbeats.assignment().is_empty() {
                heartbeats.changed().await?;
            }
            Ok::<_, Error>(())
        };
        tokio::time::timeout(client.timeout(), prepared).await.unwrap_or(Ok(()))?;
        Ok(Self(heartbeats))
    }

    /// Whether the coordinator has rejected the member for a lasting reason.
    #[must_use]
    pub fn has_ended(&self) -> bool {
        self.0.has_ended()
    }

    /// Leaves the group. After an error the membership expires.
    pub async fn leave(mut self) {
        self.0.leave().await;
    }
}

/// A session with one leader for one topic. It has its own connection, whose end releases its records.
///
/// A method must not be cancelled, because the session would then have ended.
pub struct ShareSession {
    client: Client,
    leader: i32,
    topic_id: TopicId,
    member: Arc<Member>,
    state: Session,
}

/// The result of a fetch.
#[derive(Default)]
pub struct Acquisition {
    /// The records.
    pub deliveries: Vec<Delivery>,
    /// The time after which the leader delivers them again.
    pub lock_duration: Duration,
    /// The reason why the session or one of its partitions has failed.
    pub error: Option<Error>,
}

impl Acquisition {
    /// Whether another attempt has the same error.
    #[must_use]
    pub fn has_lasting_error(&self) -> bool {
        self.error.as_ref().is_some_and(is_lasting)
    }
}

impl ShareSession {
    /// The first request opens it.
    #[must_use]
    pub fn new(client: &Client, group: &str, topic_id: Uuid, leader: i32) -> Self {
        let id = client.env().rng.uuid().to_string();
        Self {
            client: client.with_own_connections(),
            leader,
            topic_id: TopicId(topic_id),
            member: Arc::new(Member { group: group.to_owned(), id, topics: Vec::new() }),
            state: Session::new(0),
        }
    }

    /// Whether a request has failed, so that the session has lost its records and can send no other.
    #[must_use]
    pub fn has_ended(&self) -> bool {
        self.state.is_busy()
    }

    /// Locks at most this many records. A group without `share.auto.offset.reset` begins at the first record.
    pub async fn acquire(
        &mut self,
        partitions: &[PartitionName],
        max_records: i32,
        wait: Duration,
    ) -> Acquisition {
        let keyed = partitions.iter().map(|name| ((self.topic_id, name.partition), name.clone()));
        let partitions: Partitions = keyed.collect();
        let options = ShareOptions { max_records, is_exact: true };
        let demand =
            Demand { options, wait, bytes_max: RESPONSE_BYTES, defaults_to_earliest: true };
        let fetched = self.exchange(Purpose::Fetch(demand), Some(&partitions)).await;

        // Offsets without records are reported at once. After the end of their lock, they would fail another request.
        if self.state.has_acknowledgements() {
            self.exchange(Purpose::Acknowledge, None).await;
        }
        Acquisition {
            deliveries: fetched.deliveries,
            lock_duration: fetched.lock_duration.unwrap_or_default(),
            error: fetched.error,
        }
    }

    /// Stores the outcome of records, or renews their locks if it is `None`. Returns the rejected partitions by their index.
    /// One record that the session does not hold fails all records of its partition.
    ///
    /// # Errors
    /// The request has failed, and the session has ended.
    pub async fn acknowledge(
        &mut self,
        records: &[(PartitionName, i64)],
        outcome: Option<Outcome>,
    ) -> Result<BTreeMap<i32, Rejection>, Error> {
        let kind = outcome.map_or(RENEW, |outcome| outcome as i8);
        for (partition, offset) in records {
            self.state.acknowledge(self.topic_id, partition, *offset, kind);
        }

        let exchanged = self.exchange(Purpose::Acknowledge, None).await;
        match exchanged.error {
            Some(error) => Err(error),
            None => Ok(exchanged
                .refused
                .into_iter()
                .map(|((_, index), rejection)| (index, rejection))
                .collect()),
        }
    }

    async fn exchange(&mut self, purpose: Purpose, partitions: Option<&Partitions>) -> Exchanged {
        let member = Arc::clone(&self.member);
        let Some(exchange) = Exchange::begin(&mut self.state, member, purpose, partitions) else {
            let ended = Rejection::from(ErrorCode::ShareSessionNotFound)
                .about(format!("broker {}", self.leader));
            return Exchanged::failed(ended);
        };

        let mut exchanged = exchange.run(&self.client, self.leader).await;
        if self.state.complete(&mut exchanged).is_err() {
            // Without its connection, the leader releases the records now, and not at the end of their locks.
            self.client = self.client.with_own_connections();
            self.state.forget_connection();
        }
        exchanged
    }
}
