//! The share session of one caller with one leader, and the receipts of the records that it has locked.
//!
//! **Invariants**
//! - A receipt is compared under the same mutex as the request that uses it. So after the session has locked a record again,
//!   the worker of the earlier delivery cannot finish it.
//! - Requests run in their own tasks, so that a client which leaves does not end the session of the others.

use std::{
    collections::{BTreeMap, HashMap},
    sync::Arc,
    time::Duration,
};

use chronik_client::{Client, Error, PartitionName, Rejection, ShareSession};
use chronik_env::Env;
use chronik_types::{ErrorCode, Monotonic, Uuid};
use tokio::{sync::Mutex, time::timeout};

use super::{Queue, SessionReceipt as Receipt, settling::Action};
use crate::{
    Proxy,
    error::{ApiError, Result, code},
    queues::{
        jobs::{LockedJob, Taken},
        unconfirmed::{Unconfirmed, unknown_outcome},
    },
    sessions::{ReaderPlace, Session},
};

/// A session without locks ends after this time. The group then gives the partitions of this node to its other members.
const IDLE_MAX: Duration = Duration::from_secs(15);
/// The time for which a fetch waits behind other requests. If their leader is silent, it goes on to the next one.
const FETCH_TURN_TIMEOUT: Duration = Duration::from_secs(1);
const SETTLE_TURN_TIMEOUT: Duration = Duration::from_secs(15);
/// A leader must load or check the state of a partition that is new in a session, and has no records before that.
const FIRST_FETCH_WAIT: Duration = Duration::from_millis(200);
/// The time for which a receipt outlives its lock. The leader decides when that has ended.
const RECEIPT_GRACE: Duration = Duration::from_secs(5);
const RECEIPTS_MAX: usize = 10_000;

pub(super) struct LeaderSession {
    pub id: Uuid,
    pub queue: Arc<Queue>,
    env: Env,
    node: i32,
    client: Client,
    topic_id: Uuid,
    leader: i32,
    state: Arc<Mutex<State>>,
    _place: ReaderPlace,
}

struct State {
    session: ShareSession,
    /// Those of the last fetch.
    partitions: Vec<PartitionName>,
    /// By partition and offset.
    locks: HashMap<(i32, i64), Lock>,
    last_serial: u64,
    lock_duration: Duration,
    last_fetch: Monotonic,
}

struct Lock {
    serial: u64,
    began: Monotonic,
}

impl LeaderSession {
    pub fn new(
        proxy: &Proxy,
        caller: &Session,
        queue: &Arc<Queue>,
        topic_id: Uuid,
        leader: i32,
    ) -> Result<Self> {
        let state = State {
            session: ShareSession::new(&caller.client, &queue.name.group, topic_id, leader),
            partitions: Vec::new(),
            locks: HashMap::new(),
            last_serial: 0,
            lock_duration: Duration::ZERO,
            last_fetch: proxy.now(),
        };
        Ok(Self {
            id: proxy.env.rng.uuid(),
            queue: Arc::clone(queue),
            env: proxy.env.clone(),
            node: proxy.node_id,
            client: caller.client.clone(),
            topic_id,
            leader,
            state: Arc::new(Mutex::new(state)),
            _place: proxy.sessions.add_reader(caller)?,
        })
    }

    /// Whether it is in use or has a lock.
    pub fn is_needed(&self, now: Monotonic) -> bool {
        let Ok(mut state) = self.state.try_lock() else { return true };
        state.forget_expired(now);
        !state.locks.is_empty() || now.since(state.last_fetch) < IDLE_MAX
    }

    /// Locks the records that are available now. It fails only if there are none, and must not be cancelled.
    pub async fn take(&self, partitions: Vec<PartitionName>, max_records: i32) -> Result<Taken> {
        let turn = timeout(FETCH_TURN_TIMEOUT, Arc::clone(&self.state).lock_owned()).await;
        let mut state = turn.map_err(|_| self.silent())?;
        self.fetch(&mut state, partitions, max_records).await
    }

    async fn fetch(
        &self,
        state: &mut State,
        partitions: Vec<PartitionName>,
        max_records: i32,
    ) -> Result<Taken> {
        let now = self.env.clock.monotonic();
        state.last_fetch = now;
        if state.locks.len() >= RECEIPTS_MAX {
            state.forget_expired(now);
        }
        if state.locks.len() >= RECEIPTS_MAX {
            let text = format!(
                "This user and address has {RECEIPTS_MAX} open receipts at broker {}; finish some first.",
                self.leader
            );
            return Err(ApiError::new(code::BUSY, text));
        }
        if state.session.has_ended() {
            state.session =
                ShareSession::new(&self.client, &self.queue.name.group, self.topic_id, self.leader);
            state.partitions.clear();
            state.locks.clear();
        }

        let wait = if state.partitions == partitions { Duration::ZERO } else { FIRST_FETCH_WAIT };
        let acquired = state.session.acquire(&partitions, max_records, wait).await;
        state.partitions = partitions;
        let is_lasting = acquired.has_lasting_error();
        if let Some(error) = acquired.error.filter(|_| acquired.deliveries.is_empty()) {
            return Err(if is_lasting {
                error.into()
            } else {
                ApiError::new(code::UNAVAILABLE, error.to_string())
            });
        }

        // An earlier lock can have begun with a longer setting.
        state.lock_duration = state.lock_duration.max(acquired.lock_duration);
        let mut jobs = Vec::with_capacity(acquired.deliveries.len());
        for delivery in acquired.deliveries {
            state.last_serial += 1;
            let receipt = Receipt {
                node: self.node,
                session: self.id,
                partition: delivery.consumed.partition.partition,
                offset: delivery.consumed.offset,
                serial: state.last_serial,
            };
            state.locks.insert(
                (receipt.partition, receipt.offset),
                Lock { serial: receipt.serial, began: now },
            );
            jobs.push(LockedJob {
                consumed: delivery.consumed,
                delivery_count: delivery.delivery_count,
                receipt: receipt.into(),
            });
        }
        Ok(Taken { jobs, lock_duration: acquired.lock_duration, ..Taken::default() })
    }

    /// Returns when the leader has stored the outcomes. The receipts must be distinct.
    pub async fn settle(self: Arc<Self>, receipts: Vec<Receipt>, action: Action) -> Unconfirmed {
        let Ok(mut state) =
            timeout(SETTLE_TURN_TIMEOUT, Arc::clone(&self.state).lock_owned()).await
        else {
            return Unconfirmed::failed(receipts, self.silent());
        };
        let all = receipts.clone();
        let task =
            tokio::spawn(async move { self.acknowledge(&mut state, receipts, action).await });
        task.await.unwrap_or_else(|_| Unconfirmed::failed(all, ApiError::stopping()))
    }

    async fn acknowledge(
        &self,
        state: &mut State,
        receipts: Vec<Receipt>,
        action: Action,
    ) -> Unconfirmed {
        let (current, outdated): (Vec<_>, Vec<_>) =
            receipts.into_iter().partition(|receipt| state.holds(receipt));
        let mut unconfirmed = Unconfirmed::stale(outdated);

        let mut requests = Vec::from_iter((!current.is_empty()).then_some(current));
        while let Some(request) = requests.pop() {
            let refused = match self.send(state, &request, action).await {
                Ok(refused) => refused,
                Err(error) => {
                    unconfirmed.add(Unconfirmed::failed(request, unknown_outcome(&error)));
                    continue;
                }
            };

            for (receipts, error) in refused {
                match error.code() {
                    // One lock that has ended fails the others of its partition.
                    Some(ErrorCode::InvalidRecordState) if receipts.len() > 1 => {
                        requests.extend(receipts.into_iter().map(|receipt| vec![receipt]));
                    }
                    Some(
                        ErrorCode::InvalidRecordState
                        | ErrorCode::UnknownTopicOrPartition
                        | ErrorCode::UnknownTopicId,
                    ) => {
                        unconfirmed.add(Unconfirmed::stale(receipts).because(error));
                    }
                    // These locks go on.
                    Some(
                        ErrorCode::CoordinatorNotAvailable | ErrorCode::TopicAuthorizationFailed,
                    ) => {
                        unconfirmed.add(Unconfirmed::failed(receipts, error.into()));
                    }
                    // The leader has given up the partition, perhaps while it stored the outcome.
                    _ => {
                        receipts.iter().for_each(|receipt| state.forget(receipt));
                        unconfirmed.add(Unconfirmed::failed(receipts, unknown_outcome(&error)));
                    }
                }
            }
        }
        unconfirmed
    }

    /// Sends one request, and updates the locks. Returns the receipts of each partition that the leader has refused.
    async fn send(
        &self,
        state: &mut State,
        receipts: &[Receipt],
        action: Action,
    ) -> Result<Vec<(Vec<Receipt>, Error)>, Error> {
        let topic: Arc<str> = self.queue.name.topic.as_str().into();
        let name = |partition: i32| PartitionName::new(Arc::clone(&topic), partition);
        let records = Vec::from_iter(
            receipts.iter().map(|receipt| (name(receipt.partition), receipt.offset)),
        );
        let now = self.env.clock.monotonic();
        let rejections = state.session.acknowledge(&records, action.outcome()).await?;

        let mut refused: BTreeMap<i32, Vec<Receipt>> = BTreeMap::new();
        for receipt in receipts {
            if rejections.contains_key(&receipt.partition) {
                refused.entry(receipt.partition).or_default().push(*receipt);
            } else if action == Action::Renew {
                state.locks.insert(
                    (receipt.partition, receipt.offset),
                    Lock { serial: receipt.serial, began: now },
                );
            } else {
                state.forget(receipt);
            }
        }

        let with_receipts = |(partition, rejection): (i32, Rejection)| {
            Some((refused.remove(&partition)?, rejection.about(name(partition).to_string())))
        };
        Ok(rejections.into_iter().filter_map(with_receipts).collect())
    }

    fn silent(&self) -> ApiError {
        ApiError::new(
            code::UNAVAILABLE,
            format!("Broker {} is slow to answer earlier requests.", self.leader),
        )
    }
}

impl State {
    fn holds(&self, receipt: &Receipt) -> bool {
        let lock = self.locks.get(&(receipt.partition, receipt.offset));
        !self.session.has_ended() && lock.is_some_and(|lock| lock.serial == receipt.serial)
    }

    fn forget(&mut self, receipt: &Receipt) {
        self.locks.remove(&(receipt.partition, receipt.offset));
    }

    fn forget_expired(&mut self, now: Monotonic) {
        let age_max = self.lock_duration + RECEIPT_GRACE;
        self.locks.retain(|_, lock| now.since(lock.began) < age_max);
    }
}
