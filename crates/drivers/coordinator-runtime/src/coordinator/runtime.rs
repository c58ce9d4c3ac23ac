//! Coordinator: passes requests to shards, and loads and resigns shards when partition leaders change.

use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use chronik_coordinator::{
    ClientInfo, CompletedResponse, Request, RequestId, Response, TopicChanges, partition_of,
};
use chronik_core::partition::Partition;
use chronik_types::{ErrorCode, LeaderEpoch, Monotonic, PartitionId, TopicPartition};
use parking_lot::Mutex;
use tokio::sync::oneshot;

use crate::Coordinators;
use crate::coordinator::ExecuteActions;
use crate::coordinator::marker_queue::ShardTerm;
use crate::coordinator::running_clock::RunningClock;
use crate::coordinator::shard_driver::ShardDriver;

/// The shards of `S::TOPIC` on this broker.
pub struct Coordinator<S: ExecuteActions> {
    config: S::Config,
    clock: Arc<RunningClock>,
    next_request: AtomicU64,
    shards: Mutex<HashMap<PartitionId, Arc<ShardDriver<S>>>>,
    /// The partitions that have had a shard in this process.
    ever_led: Mutex<BTreeSet<PartitionId>>,
}

/// The start of a term in which this broker is the coordinator of a partition.
#[derive(Clone, Copy, Debug)]
pub struct TermStart {
    /// The time before the load of the shard.
    pub at: Monotonic,
    /// Whether this process has not been the coordinator of the partition before.
    pub is_first: bool,
}

impl<S: ExecuteActions> Coordinator<S> {
    pub fn new(config: S::Config, clock: Arc<RunningClock>) -> Self {
        Self {
            config,
            clock,
            next_request: AtomicU64::new(0),
            shards: Mutex::default(),
            ever_led: Mutex::default(),
        }
    }

    /// The partition for a group ID or transactional ID; `None` if the topic does not exist.
    pub fn partition_of(&self, runtime: &Coordinators, id: &str) -> Option<PartitionId> {
        Some(partition_of(id, Self::partition_count(runtime)?))
    }

    /// The number of partitions of the topic; `None` if it does not exist.
    pub fn partition_count(runtime: &Coordinators) -> Option<i32> {
        let committed = runtime.core.committed.borrow();
        i32::try_from(committed.image.topic_named(S::TOPIC)?.partitions.len()).ok()
    }

    /// The current term for a group ID or transactional ID; `None` if this broker is not its coordinator.
    pub fn term_start(&self, runtime: &Arc<Coordinators>, id: &str) -> Option<TermStart> {
        let shard = self.shard(runtime, self.partition_of(runtime, id)?).ok()?;
        Some(shard.start)
    }

    /// Sends a request to the shard of a group ID or transactional ID and waits for the response.
    pub async fn request<R: Request<S>>(
        &self,
        runtime: &Arc<Coordinators>,
        client: ClientInfo<'_>,
        id: &str,
        request: &R,
    ) -> R::Response {
        let response = match self.submit(runtime, client, id, request).await {
            Ok(pending) => pending.response().await,
            Err(code) => Err(code),
        };
        response.unwrap_or_else(|code| request.error_response(code, client.api_version))
    }

    /// Sends a request to the shard of a group ID or transactional ID.
    ///
    /// # Errors
    /// When this broker is not the coordinator.
    pub async fn submit<R: Request<S>>(
        &self,
        runtime: &Arc<Coordinators>,
        client: ClientInfo<'_>,
        id: &str,
        request: &R,
    ) -> Result<PendingResponse<R::Response>, ErrorCode> {
        let partition = self.partition_of(runtime, id).ok_or(ErrorCode::NotCoordinator)?;
        self.submit_for(runtime, client, partition, id, request).await
    }

    /// Sends a request to the shard of a partition.
    ///
    /// # Errors
    /// As [`Coordinator::submit`].
    pub async fn submit_to<R: Request<S>>(
        &self,
        runtime: &Arc<Coordinators>,
        client: ClientInfo<'_>,
        partition: PartitionId,
        request: &R,
    ) -> Result<PendingResponse<R::Response>, ErrorCode> {
        self.submit_for(runtime, client, partition, "", request).await
    }

    async fn submit_for<R: Request<S>>(
        &self,
        runtime: &Arc<Coordinators>,
        client: ClientInfo<'_>,
        partition: PartitionId,
        key: &str,
        request: &R,
    ) -> Result<PendingResponse<R::Response>, ErrorCode> {
        let shard = self.shard(runtime, partition)?;
        shard.wait_for_load(runtime).await;
        let number = self.next_request.fetch_add(1, Ordering::Relaxed);
        let id = RequestId::new(number);
        let receiver = shard.handle(runtime, key, number, request, &client).await;
        Ok(PendingResponse { id, coordinator_epoch: shard.term().coordinator_epoch, receiver })
    }

    /// Sends a request to all shards of this broker. `code_of` is the error code of a response.
    ///
    /// # Errors
    /// When a shard cannot respond. A list without its groups or transactional IDs would make them look
    /// deleted.
    pub async fn request_all<R: Request<S>>(
        &self,
        runtime: &Arc<Coordinators>,
        client: ClientInfo<'_>,
        request: &R,
        code_of: impl Fn(&R::Response) -> i16,
    ) -> Result<Vec<R::Response>, ErrorCode> {
        let mut responses = Vec::new();
        for partition in self.partitions(runtime) {
            let response = match self.submit_to(runtime, client, partition, request).await {
                Ok(pending) => pending.response().await,
                Err(code) => Err(code),
            };
            let code = match &response {
                Ok(response) => ErrorCode::from_code(code_of(response)),
                Err(code) => Some(*code),
            };
            match code.unwrap_or(ErrorCode::UnknownServerError) {
                ErrorCode::None => responses.extend(response.ok()),
                // The new coordinator lists these groups or transactional IDs.
                ErrorCode::NotCoordinator
                    if Self::leader_partition(runtime, partition).is_err() => {}
                ErrorCode::NotCoordinator => return Err(ErrorCode::CoordinatorNotAvailable),
                code => return Err(code),
            }
        }
        Ok(responses)
    }

    /// The shards on this broker.
    pub(super) fn terms(&self) -> BTreeSet<ShardTerm> {
        let shards = self.shards.lock();
        shards.values().filter(|shard| !shard.has_ended()).map(|shard| shard.term()).collect()
    }

    /// The shards that serve requests, by partition.
    pub(super) fn loaded_shards(&self) -> Vec<Arc<ShardDriver<S>>> {
        let mut shards: Vec<_> = self.shards.lock().values().cloned().collect();
        shards.retain(|shard| !shard.has_ended() && *shard.is_loaded.borrow());
        shards.sort_by_key(|shard| shard.partition.tp.partition);
        shards
    }

    /// The partitions that this broker leads and that can have state: in their log, or only in memory, as a group has
    /// before its first generation.
    pub fn partitions(&self, runtime: &Coordinators) -> Vec<PartitionId> {
        let topic = runtime.core.committed.borrow().image.topic_named(S::TOPIC).cloned();
        let Some(topic) = topic else { return Vec::new() };
        let node_id = runtime.core.options.node_id;
        let led = topic.partitions.iter().filter(|(_, state)| state.leader == node_id);
        led.map(|(partition, _)| partition)
            .filter(|partition| {
                let tp = TopicPartition { topic_id: topic.id, partition: *partition };
                let has_shard = self.shards.lock().contains_key(partition);
                has_shard || runtime.core.storage.is_written(tp)
            })
            .collect()
    }

    /// Loads all shards that have a log, so that their timers run without a request.
    pub fn load_all(&self, runtime: &Arc<Coordinators>) {
        for partition in self.partitions(runtime) {
            self.load(runtime, partition);
        }
    }

    /// Applies a change of a partition in the metadata image: resigns the shard if another broker leads
    /// the partition, and loads it if this broker does.
    pub fn on_partition_change(&self, runtime: &Arc<Coordinators>, tp: TopicPartition) {
        let ended = {
            let mut shards = self.shards.lock();
            let has_ended = shards.get(&tp.partition).is_some_and(|shard| shard.has_ended());
            if has_ended { shards.remove(&tp.partition) } else { None }
        };
        if let Some(shard) = ended {
            shard.resign(runtime);
        }
        let leader = runtime.core.committed.borrow().image.partition(tp).map(|state| state.leader);
        if leader == Some(runtime.core.options.node_id) && runtime.core.storage.is_written(tp) {
            self.load(runtime, tp.partition);
        }
    }

    /// Notifies all shards of changed topics.
    pub fn on_topics_changed(&self, changes: &Arc<TopicChanges>) {
        for shard in self.shards.lock().values() {
            shard.on_topics_changed(changes);
        }
    }

    fn load(&self, runtime: &Arc<Coordinators>, partition: PartitionId) {
        if let Err(code) = self.shard(runtime, partition)
            && code != ErrorCode::CoordinatorLoadInProgress
        {
            tracing::warn!(topic = S::TOPIC, partition, %code, "coordinator shard not loaded");
        }
    }

    /// A partition of `S::TOPIC` that this broker leads.
    ///
    /// # Errors
    /// The error code of a coordinator, if another broker leads the partition or it does not exist.
    pub fn leader_partition(
        runtime: &Coordinators,
        index: PartitionId,
    ) -> Result<Arc<Partition>, ErrorCode> {
        let partition = runtime.core.partitions.by_name(S::TOPIC, index);
        match partition.map_err(|refusal| refusal.code) {
            // A restore loads its backup.
            Ok(partition) if partition.is_copying() => Err(ErrorCode::CoordinatorLoadInProgress),
            Ok(partition) => Ok(partition),
            Err(ErrorCode::NotLeaderOrFollower) => Err(ErrorCode::NotCoordinator),
            Err(_) => Err(ErrorCode::CoordinatorNotAvailable),
        }
    }

    /// The shard of a partition that this broker leads. Starts to load it if necessary.
    pub(super) fn shard(
        &self,
        runtime: &Arc<Coordinators>,
        index: PartitionId,
    ) -> Result<Arc<ShardDriver<S>>, ErrorCode> {
        let is_usable = |shard: &&Arc<ShardDriver<S>>| !shard.has_ended();
        if let Some(shard) = self.shards.lock().get(&index).filter(is_usable) {
            return Ok(Arc::clone(shard));
        }
        let partition = Self::leader_partition(runtime, index)?;
        let is_first = !self.ever_led.lock().contains(&index);
        let start = TermStart { at: runtime.core.now(), is_first };
        let shard = Arc::new(ShardDriver::new(
            self.config.clone(),
            partition,
            Arc::clone(&self.clock),
            start,
        ));
        let previous = {
            let mut shards = self.shards.lock();
            if let Some(other) = shards.get(&index).filter(is_usable) {
                return Ok(Arc::clone(other));
            }
            self.ever_led.lock().insert(index);
            shards.insert(index, Arc::clone(&shard))
        };
        if let Some(previous) = previous {
            previous.resign(runtime);
        }
        tokio::spawn(Arc::clone(&shard).load(Arc::clone(runtime)));
        Ok(shard)
    }
}

/// A response that is not available yet.
pub struct PendingResponse<R> {
    id: RequestId<R>,
    /// The leader epoch in which the shard was loaded.
    pub coordinator_epoch: LeaderEpoch,
    receiver: oneshot::Receiver<CompletedResponse>,
}

impl<R: Response> PendingResponse<R> {
    /// Waits for the response.
    ///
    /// # Errors
    /// When another broker has become the coordinator, or the records of the request are not replicated in time.
    pub async fn response(self) -> Result<R, ErrorCode> {
        let completed = self.receiver.await.ok();
        let response = completed.and_then(|completed| completed.into_response(self.id));
        response.ok_or(ErrorCode::NotCoordinator)
    }
}
