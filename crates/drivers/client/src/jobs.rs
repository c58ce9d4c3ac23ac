//! Queues without members and sessions, by the private APIs of Chronik. Other brokers close the connection at these requests.

use std::{sync::Arc, time::Duration};

use chronik_protocol::{
    codec::Records,
    messages::{
        CountJobsRequest, OpenQueueRequest, ReceiveJobsRequest, ReceivedJob, SettleJobsRequest,
        SettledReceipt,
    },
};
use chronik_types::{ErrorCode, Uuid};

use crate::{
    client::Client,
    error::{Error, Rejection},
    metadata::{PartitionName, Topic},
    record::{ConsumedRecord, DECOMPRESSED_BYTES_MAX, extract},
    retry::Retry,
};

/// Limit of the receipts in one call.
pub const RECEIPTS_MAX: usize = SettleJobsRequest::RECEIPTS_MAX;

/// The partitions of a topic that one broker leads.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct LedPartitions {
    /// The broker.
    pub leader: i32,
    /// The name of the topic.
    pub topic: Arc<str>,
    /// Its ID.
    pub topic_id: Uuid,
    /// The indexes of the partitions.
    pub partitions: Vec<i32>,
}

/// What a worker can still take.
#[derive(Clone, Copy, Debug)]
pub struct Demand {
    /// With 0, the call locks nothing, and returns when it could.
    pub max_records: i32,
    /// The first record can be larger, unless it follows others.
    pub max_bytes: usize,
    /// The limit of such a larger record. Brokers before 0.15.0 ignore it.
    pub first_max_bytes: usize,
    /// Whether the worker gets these records together with those of another leader.
    pub follows_other_records: bool,
    /// Limit of the wait for records, or with `max_records` for the state of the partitions.
    pub wait: Duration,
}

/// The name of one delivery of a record. Only the user who has received it can use it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Receipt {
    /// The broker that has the lock.
    pub leader: i32,
    /// The topic.
    pub topic_id: Uuid,
    /// The partition.
    pub partition: i32,
    /// The record.
    pub offset: i64,
    /// The same for all jobs of one response.
    pub delivery_id: Uuid,
}

/// A locked record.
#[derive(Debug)]
pub struct Job {
    /// The record.
    pub consumed: ConsumedRecord,
    /// 1 for the first attempt.
    pub delivery_count: i16,
    /// It settles this delivery.
    pub receipt: Receipt,
}

/// The response of one leader.
#[derive(Debug)]
pub struct Received {
    /// The locked records.
    pub jobs: Vec<Job>,
    /// The time after which the leader delivers them again.
    pub lock_duration: Duration,
    /// Whether the worker must get no other records together with these.
    pub is_complete: bool,
    /// Whether the leader has withheld jobs because of a quota.
    pub is_over_quota: bool,
    /// The [`Demand::first_max_bytes`] that the next job needs, if the leader has locked none for that reason.
    pub next_job_bytes: Option<usize>,
    /// The failure of a partition. GROUP_ID_NOT_FOUND means that it needs [`Client::open_queue`].
    pub error: Option<Error>,
}

/// What happens to jobs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Settlement {
    /// They are done.
    Accept,
    /// Their attempt has failed.
    Release {
        /// Replaces the retry delay of the group.
        delay: Option<Duration>,
        /// For a later dead letter.
        reason: Option<String>,
    },
    /// They are given up.
    Reject {
        /// For the dead letter.
        reason: Option<String>,
    },
    /// Their locks start again.
    Renew,
    /// They have not reached a worker, so this was no attempt.
    Withdraw,
}

/// The numbers of records that are not done.
#[derive(Clone, Copy, Debug, Default)]
pub struct Depth {
    /// A worker can get them now.
    pub waiting: i64,
    /// They are locked.
    pub in_flight: i64,
    /// They wait for the end of a retry delay.
    pub delayed: i64,
}

impl LedPartitions {
    /// The partitions of a topic that have a leader, by that leader.
    #[must_use]
    pub fn of(topic: &Topic) -> Vec<Self> {
        let mut led = Vec::from_iter(
            topic
                .partitions
                .iter()
                .filter_map(|partition| Some((partition.leader?, partition.index))),
        );
        led.sort_unstable();

        let of_leader = |led: &[(i32, i32)]| {
            Some(Self {
                leader: led.first()?.0,
                topic: Arc::clone(&topic.name),
                topic_id: topic.id,
                partitions: led.iter().map(|(_, index)| *index).collect(),
            })
        };
        led.chunk_by(|a, b| a.0 == b.0).filter_map(of_leader).collect()
    }

    fn about(&self, group: &str) -> String {
        format!("group {group} and topic {} at broker {}", self.topic, self.leader)
    }
}

impl Client {
    /// Prepares a share group for the topic, and creates the group if necessary. Unless it has `share.auto.offset.reset`,
    /// partitions without a start offset get theirs from `first_offsets`.
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn open_queue(
        &self,
        group: &str,
        topic_id: Uuid,
        first_offsets: Vec<i64>,
    ) -> Result<(), Error> {
        let request = OpenQueueRequest { group_id: group.into(), topic_id, first_offsets };
        let attempt = || async {
            let reply = self.coordinator(group).await?.call(&request).await?;
            let response = reply.decode()?;
            Rejection::check(response.error_code, response.error_message.as_deref())
                .map_err(|rejection| rejection.about(format!("group {group}")))
        };

        let mut retry = Retry::new(self.env(), self.timeout());
        loop {
            match attempt().await {
                Err(error) if error.is_retriable() && retry.pause().await => {}
                result => return result,
            }
        }
    }

    /// Locks records at one leader. If the caller stops waiting, they stay locked until their time ends.
    ///
    /// # Errors
    /// The leader has not answered.
    pub async fn receive_jobs(
        &self,
        group: &str,
        led: &LedPartitions,
        demand: Demand,
    ) -> Result<Received, Error> {
        let request = ReceiveJobsRequest {
            group_id: group.into(),
            topic_id: led.topic_id,
            partitions: led.partitions.clone(),
            max_records: demand.max_records,
            max_bytes: i32::try_from(demand.max_bytes).unwrap_or(i32::MAX),
            max_wait_ms: millis(demand.wait),
            follows_other_records: demand.follows_other_records,
            first_max_bytes: i32::try_from(demand.first_max_bytes).unwrap_or(i32::MAX),
        };
        let leader = self.broker(led.leader).await?;
        let reply = leader.call_up_to(i16::MAX, &request, demand.wait).await?;
        let response = reply.decode()?;

        let job = |received| read_job(led, response.delivery_id, received);
        let rejection = Rejection::check(response.error_code, None).err();
        Ok(Received {
            jobs: response.jobs.iter().map(job).collect::<Result<_, _>>()?,
            lock_duration: Duration::from_millis(response.lock_duration_ms.unsigned_abs().into()),
            is_complete: response.is_complete,
            is_over_quota: response.is_over_quota,
            next_job_bytes: usize::try_from(response.next_job_bytes)
                .ok()
                .filter(|bytes| *bytes > 0),
            error: rejection.map(|rejection| rejection.about(led.about(group))),
        })
    }

    /// The result of each receipt of this leader, when its outcome is stored. INVALID_RECORD_STATE marks a stale one.
    ///
    /// # Errors
    /// The leader has refused the request, or has not answered.
    pub async fn settle_jobs(
        &self,
        group: &str,
        leader: i32,
        receipts: &[Receipt],
        settlement: &Settlement,
    ) -> Result<Vec<Result<(), Rejection>>, Error> {
        let (action, delay, reason) = match settlement {
            Settlement::Accept => (SettleJobsRequest::ACCEPT, None, &None),
            Settlement::Release { delay, reason } => (SettleJobsRequest::RELEASE, *delay, reason),
            Settlement::Reject { reason } => (SettleJobsRequest::REJECT, None, reason),
            Settlement::Renew => (SettleJobsRequest::RENEW, None, &None),
            Settlement::Withdraw => (SettleJobsRequest::WITHDRAW, None, &None),
        };
        let settled = |&Receipt { topic_id, partition, offset, delivery_id, .. }: &Receipt| {
            SettledReceipt { topic_id, partition, offset, delivery_id }
        };
        let request = SettleJobsRequest {
            group_id: group.into(),
            action,
            delay_ms: delay.map_or(-1, millis),
            reason: reason.as_deref().map(Into::into),
            receipts: receipts.iter().map(settled).collect(),
        };

        let reply = self.broker(leader).await?.call(&request).await?;
        let response = reply.decode()?;
        Rejection::check(response.error_code, None)
            .map_err(|rejection| rejection.about(format!("group {group}")))?;
        let result = |position: usize| {
            let result = response.results.get(position).ok_or(ErrorCode::UnknownServerError)?;
            Rejection::check(result.error_code, result.error_message.as_deref())
        };
        Ok((0..receipts.len()).map(result).collect())
    }

    /// The depth of a queue at one leader.
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn count_jobs(&self, group: &str, led: &LedPartitions) -> Result<Depth, Error> {
        let request = CountJobsRequest {
            group_id: group.into(),
            topic_id: led.topic_id,
            partitions: led.partitions.clone(),
        };
        let reply = self.broker(led.leader).await?.call(&request).await?;
        let response = reply.decode()?;
        Rejection::check(response.error_code, None)
            .map_err(|rejection| rejection.about(led.about(group)))?;
        Ok(Depth {
            waiting: response.waiting,
            in_flight: response.in_flight,
            delayed: response.delayed,
        })
    }
}

fn read_job(
    led: &LedPartitions,
    delivery_id: Uuid,
    received: &ReceivedJob<'_>,
) -> Result<Job, Error> {
    let partition = PartitionName::new(Arc::clone(&led.topic), received.partition);
    let batch = if let Records::Borrowed(bytes) = received.batch { bytes } else { &[] };
    // The first record is extracted whatever its size is.
    let extracted = extract(&partition, 0, batch, &[], &mut 1, 0, DECOMPRESSED_BYTES_MAX);
    let consumed = extracted.ok().and_then(|mut extracted| extracted.records.pop());
    let consumed = consumed
        .ok_or_else(|| Rejection::from(ErrorCode::CorruptMessage).about(partition.to_string()))?;

    let receipt = Receipt {
        leader: led.leader,
        topic_id: led.topic_id,
        partition: received.partition,
        offset: consumed.offset,
        delivery_id,
    };
    Ok(Job { consumed, delivery_count: received.delivery_count, receipt })
}

fn millis(time: Duration) -> i32 {
    i32::try_from(time.as_millis()).unwrap_or(i32::MAX)
}
