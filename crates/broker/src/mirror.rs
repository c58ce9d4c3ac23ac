//! Mirrors: the tasks that copy topics, groups and rights of another cluster (the source), and cut them over.
//!
//! | owner | task | module |
//! |---|---|---|
//! | each partition leader | records; the final offset | `records`, `fetcher`; `cutover` |
//! | each group coordinator | committed offsets | `groups` |
//! | the active broker with the lowest ID | topics, settings, ACLs, quotas; the watch after the cutover | `topics`, `rights` |
//! | the broker of the request | the conditions of a promotion | `promotion` |
//!
//! **Invariants**
//! - No request changes the source, and no task deletes a local topic.
//! - A task that is late has no effect: leader epochs, the state of the topic and the ID of the mirror fence it.
//!
//! **Not here:** decisions about batches and settings (`chronik-mirror`), states (`chronik-controller`).

mod cutover;
pub(crate) mod definition;
mod fetch_session;
mod fetcher;
mod groups;
mod led_copy;
pub(crate) mod promotion;
mod records;
pub(crate) mod report;
mod rights;
mod source;
mod state;
mod topics;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use chronik_controller::{AlterMirror, MirrorChange, Refusals, Request, Response};
use chronik_metadata::{MetadataImage, record};
use chronik_mirror::{Cause, CauseKind};
use parking_lot::Mutex;
use tokio::task::JoinSet;

use self::source::Source;
use self::state::{RunningMirror, Task};
use crate::Broker;

/// The time limit of a request to the controller.
const CONTROLLER_TIMEOUT: Duration = Duration::from_secs(10);
/// Limit of the partitions, or of other small items, in one request to the controller.
pub(crate) const ITEMS_PER_REQUEST: usize = 2_000;

/// The mirrors on this broker, by name.
#[derive(Default)]
pub(crate) struct Mirrors(Mutex<BTreeMap<String, Arc<RunningMirror>>>);

impl Mirrors {
    pub fn all(&self) -> Vec<Arc<RunningMirror>> {
        self.0.lock().values().cloned().collect()
    }

    fn get(&self, name: &str) -> Option<Arc<RunningMirror>> {
        self.0.lock().get(name).cloned()
    }
}

/// What the tasks for one version of a definition share.
struct Context {
    broker: Arc<Broker>,
    definition: Arc<record::Mirror>,
    state: Arc<RunningMirror>,
    source: Source,
}

/// Runs the tasks of each mirror, and starts them again when its definition changes.
pub(crate) async fn run(broker: Arc<Broker>) {
    let mut committed = broker.committed.clone();
    let mut running: BTreeMap<String, (Arc<record::Mirror>, JoinSet<()>)> = BTreeMap::new();
    loop {
        let image = committed.borrow_and_update().image.clone();
        let current = |name: &str| image.mirror(name).map(|mirror| &mirror.definition);
        running.retain(|name, (old, _)| {
            current(name).is_some_and(|new| (new.id, new.version) == (old.id, old.version))
        });
        broker
            .mirrors
            .0
            .lock()
            .retain(|name, state| current(name).is_some_and(|new| state.id == new.id.into()));
        for definition in image.mirrors().map(|mirror| &mirror.definition) {
            if !running.contains_key(&definition.name) {
                running.insert(
                    definition.name.clone(),
                    (Arc::clone(definition), start(&broker, definition)),
                );
            }
        }
        if committed.changed().await.is_err() {
            return;
        }
    }
}

/// The tasks end when the result is dropped.
fn start(broker: &Arc<Broker>, definition: &Arc<record::Mirror>) -> JoinSet<()> {
    let state = {
        let mut mirrors = broker.mirrors.0.lock();
        let state = mirrors.entry(definition.name.clone());
        Arc::clone(state.or_insert_with(|| Arc::new(RunningMirror::new(definition))))
    };
    state.clear_causes();
    let source = Source::new(broker, definition);
    let ctx = Arc::new(Context {
        broker: Arc::clone(broker),
        definition: Arc::clone(definition),
        state,
        source,
    });
    let mut tasks = JoinSet::new();
    tasks.spawn(records::run(Arc::clone(&ctx)));
    tasks.spawn(cutover::fix_final_offsets(Arc::clone(&ctx)));
    tasks.spawn(cutover::adopt_schemas(Arc::clone(&ctx)));
    tasks.spawn(groups::settle(Arc::clone(&ctx)));
    tasks.spawn(definition::follow_secrets(Arc::clone(&ctx)));
    if !definition.is_paused {
        tasks.spawn(groups::copy(Arc::clone(&ctx)));
        tasks.spawn(topics::run(Arc::clone(&ctx)));
        tasks.spawn(cutover::watch_source(Arc::clone(&ctx)));
        if definition.copies_acls && !definition.has_ended {
            tasks.spawn(rights::run(ctx));
        }
    }
    tasks
}

/// The request to the controller for a change of this mirror.
pub(crate) fn request(definition: &record::Mirror, change: MirrorChange) -> Request {
    Request::AlterMirror(AlterMirror {
        name: definition.name.clone(),
        id: definition.id.into(),
        change,
    })
}

impl Context {
    fn name(&self) -> &str {
        &self.definition.name
    }

    fn image(&self) -> MetadataImage {
        self.broker.committed.borrow().image.clone()
    }

    /// Waits for an image that fulfils a condition, for ever if the node stops.
    async fn image_with(&self, mut condition: impl FnMut(&MetadataImage) -> bool) -> MetadataImage {
        let mut committed = self.broker.committed.clone();
        let found = committed
            .wait_for(|now| self.broker.is_registered(&now.image) && condition(&now.image));
        match found.await.map(|now| now.image.clone()) {
            Ok(image) => image,
            Err(_) => std::future::pending().await,
        }
    }

    /// Whether this broker has the tasks that concern the whole mirror.
    fn is_manager(&self, image: &MetadataImage) -> bool {
        self.broker.is_manager(image)
    }

    /// Waits until this broker is the manager. Meanwhile, another one reports the causes of the task.
    async fn as_manager(&self, task: Task) -> MetadataImage {
        if !self.is_manager(&self.image()) {
            self.state.set_causes(task, Vec::new());
        }
        self.image_with(|image| self.is_manager(image)).await
    }

    /// Sends a change to the controller.
    async fn send(&self, change: MirrorChange) -> Result<Refusals, Cause> {
        let deadline = self.broker.env.clock.monotonic().after(CONTROLLER_TIMEOUT);
        let reason =
            match self.broker.controller.send(request(&self.definition, change), deadline).await {
                Ok(Response::AlterMirror(Ok(refusals))) => return Ok(refusals),
                Ok(Response::AlterMirror(Err(error))) => error.to_string(),
                Ok(_) => "unexpected response".to_owned(),
                Err(error) => error.to_string(),
            };
        tracing::debug!(mirror = self.name(), reason, "change of a mirror not stored");
        Err(CauseKind::LocalPartition
            .because(format!("The controller has not stored a change: {reason}.")))
    }

    /// Sends items in several requests.
    async fn send_all<T: Clone>(
        &self,
        items: &[T],
        change: fn(Vec<T>) -> MirrorChange,
    ) -> Result<Refusals, Cause> {
        let mut refusals = Refusals::new();
        for part in items.chunks(ITEMS_PER_REQUEST) {
            refusals.extend(self.send(change(part.to_vec())).await?);
        }
        Ok(refusals)
    }
}

/// Splits items so that the weights of each part add up to [`ITEMS_PER_REQUEST`] at most, or it has one item.
pub(crate) fn split_by_weight<T>(items: impl IntoIterator<Item = (T, usize)>) -> Vec<Vec<T>> {
    let (mut parts, mut total): (Vec<Vec<T>>, usize) = (Vec::new(), 0);
    for (item, weight) in items {
        total += weight;
        match parts.last_mut().filter(|_| total <= ITEMS_PER_REQUEST) {
            Some(part) => part.push(item),
            None => {
                parts.push(vec![item]);
                total = weight;
            }
        }
    }
    parts
}
