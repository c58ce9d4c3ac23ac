//! Share session with one leader: its epoch and partitions, and the exchange of a request and its response.

use std::{
    collections::{BTreeMap, BTreeSet, btree_map},
    sync::Arc,
    time::Duration,
};

use chronik_protocol::{
    codec::Records,
    messages::{
        AcknowledgePartition, AcknowledgeTopic, ShareAcknowledgeRequest, ShareFetchPartition,
        ShareFetchRequest, ShareFetchTopic, ShareForgottenTopic,
    },
};
use chronik_types::{TopicId, Uuid};

use super::{
    Confirmations, Delivery, PartitionKey, Partitions, ShareOptions,
    acknowledgements::Acknowledgements, acquired::Acquired, heartbeats::Member,
};
use crate::{
    client::Client,
    connection::Connection,
    error::{Error, Rejection},
    metadata::PartitionName,
};

const FINAL_EPOCH: i32 = -1;
/// The first version with renewals and exact limits.
const RENEW_FROM: i16 = 2;
/// Limit of the decompressed records of a response, except for the last one. The rest is released.
const EXTRACTED_BYTES_MAX: usize = 128 << 20;

/// The state of a session between requests.
pub(super) struct Session {
    pub id: u64,
    /// The epoch of the next request.
    epoch: i32,
    /// `None` before the first response.
    connection: Option<Connection>,
    /// The partitions that the leader has in the session.
    partitions: Partitions,
    acknowledgements: Acknowledgements,
    in_flight: Option<Purpose>,
}

impl Session {
    pub fn new(id: u64) -> Self {
        Self {
            id,
            epoch: 0,
            connection: None,
            partitions: Partitions::new(),
            acknowledgements: Acknowledgements::default(),
            in_flight: None,
        }
    }

    pub fn is_busy(&self) -> bool {
        self.in_flight.is_some()
    }

    /// The number of records that the request in flight can acquire.
    pub fn requested_records(&self) -> i32 {
        match self.in_flight {
            Some(Purpose::Fetch(demand)) => demand.options.max_records,
            _ => 0,
        }
    }

    pub fn has_acknowledgements(&self) -> bool {
        self.acknowledgements.partitions().next().is_some()
    }

    pub fn acknowledge(&mut self, topic_id: TopicId, name: &PartitionName, offset: i64, kind: i8) {
        let key = (topic_id, name.partition);
        // A partition that was removed returns to the session with its acknowledgement.
        self.partitions.entry(key).or_insert_with(|| name.clone());
        self.acknowledgements.add(key, offset..=offset, kind);
    }

    /// Applies the result of the request in flight.
    ///
    /// # Errors
    /// The session has ended, with this number of outcomes that were not sent.
    pub fn complete(&mut self, exchanged: &mut Exchanged) -> Result<(), u64> {
        debug_assert!(self.is_busy(), "a share session has a result without a request in flight");
        let Some(connection) = exchanged.connection.take() else {
            return Err(self.acknowledgements.take_all());
        };

        self.in_flight = None;
        self.connection = Some(connection);
        if !exchanged.is_unsent {
            self.epoch = self.epoch.checked_add(1).unwrap_or(1);
        }
        self.acknowledgements.append(std::mem::take(&mut exchanged.unread));
        Ok(())
    }
}

#[derive(Clone, Copy)]
pub(super) enum Purpose {
    Fetch(Demand),
    Acknowledge,
    Close,
}

/// What a fetch asks for.
#[derive(Clone, Copy)]
pub(super) struct Demand {
    pub options: ShareOptions,
    /// The time for which the broker waits for records.
    pub wait: Duration,
}

/// A request of a session.
pub(super) struct Exchange {
    member: Arc<Member>,
    purpose: Purpose,
    session: u64,
    epoch: i32,
    connection: Option<Connection>,
    /// The partitions of the session.
    partitions: Partitions,
    /// The partitions that join the session with this request.
    added: Vec<PartitionKey>,
    /// The partitions that leave the session with this request.
    removed: Vec<PartitionKey>,
    acknowledgements: Acknowledgements,
}

/// The result of a request.
#[derive(Default)]
pub(super) struct Exchanged {
    /// `None` if the session has ended.
    connection: Option<Connection>,
    /// The leader does not support the request.
    is_unsent: bool,
    /// Acquired offsets that are not delivered.
    pub unread: Acknowledgements,
    pub deliveries: Vec<Delivery>,
    pub confirmations: Confirmations,
    /// The partitions whose acknowledgements the leader has rejected.
    pub refused: Vec<(PartitionKey, Rejection)>,
    pub lock_duration: Option<Duration>,
    /// The partitions that cannot be fetched from this leader.
    pub failed: Vec<PartitionKey>,
    /// The reason why a partition or the session has failed.
    pub error: Option<Error>,
}

impl Exchange {
    /// The next request of a session; `None` while one is in flight.
    pub fn begin(
        session: &mut Session,
        member: Arc<Member>,
        purpose: Purpose,
        assigned: Option<&Partitions>,
    ) -> Option<Self> {
        if session.is_busy() {
            return None;
        }

        session.in_flight = Some(purpose);
        let acknowledgements = std::mem::take(&mut session.acknowledgements);

        let mut added = Vec::new();
        let mut removed = Vec::new();
        if let (Purpose::Fetch(..), Some(assigned)) = (purpose, assigned) {
            // A partition that is no longer assigned stays until its acknowledgements are sent.
            for key in session.partitions.keys() {
                if !assigned.contains_key(key) && !acknowledgements.contains(*key) {
                    removed.push(*key);
                }
            }
            session.partitions.retain(|key, _| removed.binary_search(key).is_err());

            for (key, name) in assigned {
                if session.partitions.insert(*key, name.clone()).is_none() {
                    added.push(*key);
                }
            }
        }

        Some(Self {
            member,
            purpose,
            session: session.id,
            epoch: if matches!(purpose, Purpose::Close) { FINAL_EPOCH } else { session.epoch },
            connection: session.connection.clone(),
            partitions: session.partitions.clone(),
            added,
            removed,
            acknowledgements,
        })
    }

    pub async fn run(mut self, client: &Client, leader: i32) -> Exchanged {
        let mut result = Exchanged::default();
        let sent = async {
            let connection = match self.connection.take() {
                Some(connection) => connection,
                None => client.broker(leader).await?,
            };
            match self.purpose {
                Purpose::Fetch(demand) => self.fetch(&connection, demand, &mut result).await?,
                Purpose::Acknowledge | Purpose::Close => {
                    self.acknowledge(&connection, &mut result).await?
                }
            }
            Ok::<_, Error>(connection)
        };

        match sent.await {
            // An incremental response omits partitions without news.
            Ok(connection) => {
                result.confirmations.confirmed += self.acknowledgements.take_all();
                if self.epoch != FINAL_EPOCH {
                    result.connection = Some(connection);
                }
            }
            Err(error) => {
                result.confirmations.fail(self.acknowledgements.take_all(), &error);
                result.error = Some(error);
            }
        }
        result
    }

    async fn fetch(
        &mut self,
        connection: &Connection,
        demand: Demand,
        result: &mut Exchanged,
    ) -> Result<(), Error> {
        let Demand { options, wait } = demand;
        let version = connection.version::<ShareFetchRequest<'_>>(i16::MAX);
        let keys = self.added.iter().copied().chain(self.acknowledgements.partitions());
        let topics = by_topic(keys, |key| ShareFetchPartition {
            partition_index: key.1,
            acknowledgement_batches: self.acknowledgements.batches(key),
        });
        let topics = topics.map(|(topic_id, partitions)| ShareFetchTopic { topic_id, partitions });
        let removed = by_topic(self.removed.iter().copied(), |key| key.1)
            .map(|(topic_id, partitions)| ShareForgottenTopic { topic_id, partitions });

        let member = Arc::clone(&self.member);
        let request = ShareFetchRequest {
            group_id: Some(member.group.as_str().into()),
            member_id: Some(member.id.as_str().into()),
            share_session_epoch: self.epoch,
            max_wait_ms: wait.as_millis() as i32,
            min_bytes: 1,
            max_bytes: super::RESPONSE_BYTES,
            max_records: options.max_records,
            batch_size: options.max_records,
            share_acquire_mode: i8::from(options.is_exact && version >= Some(RENEW_FROM)),
            is_renew_ack: false,
            topics: topics.collect(),
            forgotten_topics_data: removed.collect(),
        };

        let reply = connection.call_up_to(i16::MAX, &request, wait).await?;
        let response = reply.decode()?;
        self.check(response.error_code, response.error_message.as_deref())?;

        let lock_ms = u64::try_from(response.acquisition_lock_timeout_ms).ok();
        result.lock_duration = lock_ms.filter(|ms| *ms > 0).map(Duration::from_millis);

        let mut bytes_left = EXTRACTED_BYTES_MAX;
        for topic in &response.responses {
            for data in &topic.partitions {
                let key = (TopicId(topic.topic_id), data.partition_index);
                let message = data.acknowledge_error_message.as_deref();
                self.confirm(key, Rejection::check(data.acknowledge_error_code, message), result);

                let Some(name) = self.partitions.get(&key) else { continue };
                let bytes = if let Records::Borrowed(bytes) = data.records { bytes } else { &[] };
                let acquired = Acquired { key, name, ranges: &data.acquired_records, bytes };
                let read = Rejection::check(data.error_code, data.error_message.as_deref())
                    .map_err(|rejection| rejection.about(name.to_string()))
                    .and_then(|()| acquired.deliver(self.session, &mut bytes_left, result));
                if let Err(error) = read {
                    result.failed.push(key);
                    // A lasting error must reach the caller, so no later error replaces it.
                    if !result.error.as_ref().is_some_and(super::is_lasting) {
                        result.error = Some(error);
                    }
                }
            }
        }
        Ok(())
    }

    async fn acknowledge(
        &mut self,
        connection: &Connection,
        result: &mut Exchanged,
    ) -> Result<(), Error> {
        let is_renew_ack = self.acknowledgements.has_renewals();
        let version = connection.version::<ShareAcknowledgeRequest<'_>>(i16::MAX);
        result.is_unsent = is_renew_ack && version < Some(RENEW_FROM);
        if result.is_unsent {
            return Ok(());
        }

        let topics = by_topic(self.acknowledgements.partitions(), |key| AcknowledgePartition {
            partition_index: key.1,
            acknowledgement_batches: self.acknowledgements.batches(key),
        });
        let topics = topics.map(|(topic_id, partitions)| AcknowledgeTopic { topic_id, partitions });
        let member = Arc::clone(&self.member);
        let request = ShareAcknowledgeRequest {
            group_id: Some(member.group.as_str().into()),
            member_id: Some(member.id.as_str().into()),
            share_session_epoch: self.epoch,
            is_renew_ack,
            topics: topics.collect(),
        };

        let reply = connection.call(&request).await?;
        let response = reply.decode()?;
        self.check(response.error_code, response.error_message.as_deref())?;

        for topic in &response.responses {
            for partition in &topic.partitions {
                let check =
                    Rejection::check(partition.error_code, partition.error_message.as_deref());
                self.confirm((TopicId(topic.topic_id), partition.partition_index), check, result);
            }
        }
        Ok(())
    }

    fn check(&self, code: i16, message: Option<&str>) -> Result<(), Error> {
        let about = || format!("group {}", self.member.group);
        Rejection::check(code, message).map_err(|rejection| rejection.about(about()))
    }

    fn confirm(&mut self, key: PartitionKey, check: Result<(), Rejection>, result: &mut Exchanged) {
        let records = self.acknowledgements.take(key);
        match check {
            Ok(()) => result.confirmations.confirmed += records,
            Err(rejection) => {
                result.confirmations.fail(records, &rejection);
                result.refused.push((key, rejection));
            }
        }
    }
}

/// An item for each distinct partition, by topic.
fn by_topic<T>(
    keys: impl Iterator<Item = PartitionKey>,
    item: impl Fn(PartitionKey) -> T,
) -> btree_map::IntoIter<Uuid, Vec<T>> {
    let mut topics: BTreeMap<Uuid, Vec<T>> = BTreeMap::new();
    for key in keys.collect::<BTreeSet<_>>() {
        topics.entry(key.0.0).or_default().push(item(key));
    }
    topics.into_iter()
}
