//! A state and a task for each selected partition that this broker leads. Idle partitions are opened for them.
//!
//! **Invariant:** both belong to one role term, and begin only while this broker is registered.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use chronik_metadata::MetadataImage;
use chronik_types::TopicPartition;
use parking_lot::Mutex;
use tokio::task::{AbortHandle, JoinSet};

use crate::Core;
use crate::error::RequestError;
use crate::partition::Partition;

/// Work on the partitions that this broker leads.
pub trait PartitionTask: Send + Sync + 'static {
    /// The state for one partition.
    type State: Send + Sync + 'static;

    /// The states. They can outlive a call of [`run`], whose successor then starts their tasks again.
    fn led(&self) -> &LedPartitions<Self::State>;

    /// The partitions with work, whichever broker leads them. May block.
    fn select(&self, image: &MetadataImage) -> Vec<TopicPartition>;

    /// The state at the start of a role term; `None` if the partition has no work after all.
    fn begin(&self, image: &MetadataImage, partition: Arc<Partition>) -> Option<Self::State>;

    /// Cancelled soon after the end of the role term, or when the partition is no longer selected.
    fn run(self: Arc<Self>, state: Arc<Self::State>) -> impl Future<Output = ()> + Send + 'static;

    /// Called after each selection, with the partitions whose logs cannot be opened, and the reasons.
    fn updated(&self, _unopened: Vec<(TopicPartition, RequestError)>, _has_changed: bool) {}
}

type States<S> = BTreeMap<TopicPartition, (Arc<Partition>, Arc<S>)>;

/// The states of the selected partitions.
pub struct LedPartitions<S>(Mutex<States<S>>);

impl<S> Default for LedPartitions<S> {
    fn default() -> Self {
        Self(Mutex::default())
    }
}

impl<S> LedPartitions<S> {
    pub fn get(&self, tp: TopicPartition) -> Option<Arc<S>> {
        self.0.lock().get(&tp).map(|(_, state)| Arc::clone(state))
    }

    /// The role terms of some can have ended since the last selection.
    pub fn all(&self) -> Vec<Arc<S>> {
        self.0.lock().values().map(|(_, state)| Arc::clone(state)).collect()
    }
}

/// Selects the partitions after each change of the image, with at least `pause` and at most `interval` between two
/// selections. The tasks end when this future is dropped.
pub async fn run<T: PartitionTask>(
    core: &Arc<Core>,
    task: Arc<T>,
    (pause, interval): (Duration, Duration),
) {
    let mut committed = core.committed.clone();
    let mut tasks = JoinSet::new();
    let mut running: BTreeMap<TopicPartition, (Arc<T::State>, AbortHandle)> = BTreeMap::new();
    loop {
        let image = committed.borrow_and_update().image.clone();
        let own = Arc::clone(core);
        let selecting = Arc::clone(&task);
        let (states, unopened) =
            chronik_env::blocking(move || select(&own, &*selecting, &image)).await;

        let mut old = std::mem::take(&mut running);
        let mut has_changed = false;
        task.led().0.lock().clone_from(&states);
        for (tp, (_, state)) in states {
            let is_same = old.get(&tp).is_some_and(|(known, _)| Arc::ptr_eq(known, &state));
            if is_same && let Some(kept) = old.remove(&tp) {
                running.insert(tp, kept);
            } else {
                let started = tasks.spawn(Arc::clone(&task).run(Arc::clone(&state)));
                running.insert(tp, (state, started));
                has_changed = true;
            }
        }

        for (_, ended) in old.values() {
            ended.abort();
        }
        task.updated(unopened, has_changed || !old.is_empty());
        drop(old);

        tokio::time::sleep(pause).await;
        if let Ok(Err(_)) =
            tokio::time::timeout(interval.saturating_sub(pause), committed.changed()).await
        {
            return;
        }
        while tasks.try_join_next().is_some() {}
    }
}

fn select<T: PartitionTask>(
    core: &Core,
    task: &T,
    image: &MetadataImage,
) -> (States<T::State>, Vec<(TopicPartition, RequestError)>) {
    let mut old = task.led().0.lock().clone();
    let selected = if core.is_registered(image) { task.select(image) } else { Vec::new() };
    let is_led = |tp: &TopicPartition| {
        image.partition(*tp).is_some_and(|state| state.leader == core.options.node_id)
    };

    let mut states = States::new();
    let mut unopened = Vec::new();
    for tp in BTreeSet::from_iter(selected.into_iter().filter(is_led)) {
        if let Some((partition, state)) = old.remove(&tp)
            && !partition.has_ended()
        {
            states.insert(tp, (partition, state));
            continue;
        }

        match core.partitions.by_id(tp) {
            Ok(partition) => {
                if let Some(state) = task.begin(image, Arc::clone(&partition)) {
                    states.insert(tp, (partition, Arc::new(state)));
                }
            }
            // Without a message, the partition has not processed the image yet.
            Err(error) if error.message.is_none() => {}
            Err(error) => unopened.push((tp, error)),
        }
    }
    (states, unopened)
}
