//! Mirrors: the tasks that copy topics, groups and rights of another cluster (the source), and cut them over.
//!
//! | owner | task | module |
//! |---|---|---|
//! | each partition leader | records; the final offset | `records`, `fetcher`; `cutover` |
//! | each group coordinator | committed offsets | `groups`, `detached`, `remaining_groups`, `moving_groups` |
//! | the active broker with the lowest ID | topics, settings, ACLs, quotas; the watch after the cutover | `topics`, `rights`, `exemptions` |
//! | the broker of the request | the conditions of a promotion; the rights that it keeps | `promotion`; `local_rights` |
//!
//! **Invariants**
//! - No request changes the source, and no task deletes a local topic.
//! - A task that is late has no effect: leader epochs, the state of the topic and the ID of the mirror fence it.
//!
//! **Not here:** decisions about batches and settings (`chronik-mirror`), states (`chronik-controller`).

pub mod api;
mod cutover;
pub(crate) mod definition;
mod detached;
mod exemptions;
mod fetch_session;
mod fetcher;
mod groups;
mod leader_obstacles;
mod led_copy;
mod local_rights;
mod metrics;
mod missing_apis;
mod moving_groups;
pub(crate) mod problems;
pub(crate) mod promotion;
mod quotas;
mod records;
mod remaining_groups;
pub mod report;
mod rights;
mod roles;
mod rounds;
mod source;
mod state;
mod topics;

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use chronik_config_keys::TopicConfig;
use chronik_controller::{
    AlterMirror, MirrorChange, Refusals, Request, Response, read_only_message,
};
use chronik_coordinator_runtime::Coordinators;
use chronik_core::Core;
use chronik_core::control::kind;
use chronik_core::controller::client::ITEMS_PER_REQUEST;
use chronik_core::feature::Feature;
use chronik_core::partition::mode::{PartitionMode, TopicMode, WriteMode};
use chronik_core::problem::{Kind, Problem};
use chronik_metadata::record::{self, MirrorState};
use chronik_metadata::{MetadataDelta, MetadataImage, Topic};
use chronik_mirror::{Cause, CauseKind};
use chronik_peer::Message;
use chronik_types::TopicPartition;
use futures_util::future::BoxFuture;
use parking_lot::Mutex;
use prometheus_client::encoding::DescriptorEncoder;
use tokio::task::JoinSet;

use self::source::Source;
use self::state::{RunningMirror, Task};
use crate::mutations;
use crate::registry::Registry;

/// The time limit of a request to the controller.
const CONTROLLER_TIMEOUT: Duration = Duration::from_secs(10);

/// The mirrors on this broker.
pub struct Mirrors {
    core: Arc<Core>,
    coordinators: Arc<Coordinators>,
    registry: Arc<Registry>,
    /// By name.
    running: Mutex<BTreeMap<String, Arc<RunningMirror>>>,
}

impl Mirrors {
    pub fn new(coordinators: &Arc<Coordinators>, registry: &Arc<Registry>) -> Self {
        Self {
            core: Arc::clone(&coordinators.core),
            coordinators: Arc::clone(coordinators),
            registry: Arc::clone(registry),
            running: Mutex::default(),
        }
    }

    fn all(&self) -> Vec<Arc<RunningMirror>> {
        self.running.lock().values().cloned().collect()
    }

    fn get(&self, name: &str) -> Option<Arc<RunningMirror>> {
        self.running.lock().get(name).cloned()
    }
}

/// What the tasks for one version of a definition share.
struct Context {
    core: Arc<Core>,
    mirrors: Arc<Mirrors>,
    definition: Arc<record::Mirror>,
    state: Arc<RunningMirror>,
    source: Source,
}

/// The tasks for one version of a definition. They end when this is dropped.
struct Started {
    definition: Arc<record::Mirror>,
    _tasks: JoinSet<()>,
}

/// Runs the tasks of each mirror, and starts them again when its definition changes.
async fn run(mirrors: Arc<Mirrors>) {
    if !mirrors.core.options.cluster.roles.broker {
        return;
    }

    let mut committed = mirrors.core.committed.clone();
    let mut running: BTreeMap<String, Started> = BTreeMap::new();
    loop {
        let image = committed.borrow_and_update().image.clone();
        let current = |name: &str| image.mirror(name).map(|mirror| &mirror.definition);
        running.retain(|name, started| {
            let old = &started.definition;
            current(name).is_some_and(|new| new.id == old.id && new.version == old.version)
        });
        // The state outlasts a new version, but not a new mirror with the same name.
        mirrors
            .running
            .lock()
            .retain(|name, state| current(name).is_some_and(|new| state.id == new.id.into()));

        for definition in image.mirrors().map(|mirror| &mirror.definition) {
            if !running.contains_key(&definition.name) {
                let tasks = start(&mirrors, definition);
                let started = Started { definition: Arc::clone(definition), _tasks: tasks };
                running.insert(definition.name.clone(), started);
            }
        }

        if committed.changed().await.is_err() {
            return;
        }
    }
}

/// The tasks end when the result is dropped.
fn start(mirrors: &Arc<Mirrors>, definition: &Arc<record::Mirror>) -> JoinSet<()> {
    let state = {
        let mut running = mirrors.running.lock();
        let state = running.entry(definition.name.clone());
        Arc::clone(state.or_insert_with(|| Arc::new(RunningMirror::new(definition))))
    };
    state.clear_causes();

    let source = Source::new(&mirrors.core, definition);
    let ctx = Arc::new(Context {
        core: Arc::clone(&mirrors.core),
        mirrors: Arc::clone(mirrors),
        definition: Arc::clone(definition),
        state,
        source,
    });

    let mut tasks = JoinSet::new();
    tasks.spawn(records::run(Arc::clone(&ctx)));
    tasks.spawn(cutover::fix_final_offsets(Arc::clone(&ctx)));
    tasks.spawn(on_manager(&ctx, Task::Adoption, cutover::adopt_schemas));
    tasks.spawn(groups::settle(Arc::clone(&ctx)));
    tasks.spawn(on_manager(&ctx, Task::Secrets, definition::follow_secrets));
    if !definition.is_paused {
        tasks.spawn(groups::copy(Arc::clone(&ctx)));
        tasks.spawn(remaining_groups::run(Arc::clone(&ctx)));
        tasks.spawn(on_manager(&ctx, Task::Topics, topics::run));
        tasks.spawn(on_manager(&ctx, Task::Watch, cutover::watch_source));
        if definition.copies_acls && !definition.has_ended {
            tasks.spawn(on_manager(&ctx, Task::Rights, rights::run));
        }
    }
    tasks
}

/// A task that concerns the whole mirror. The broker that runs it reports its causes.
fn on_manager<F: Future<Output = ()>>(
    ctx: &Arc<Context>,
    task: Task,
    run: fn(Arc<Context>) -> F,
) -> impl Future<Output = ()> + use<F> {
    let ctx = Arc::clone(ctx);
    async move {
        ctx.core
            .once_per_cluster(|| run(Arc::clone(&ctx)), || ctx.state.set_causes(task, Vec::new()))
            .await
    }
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
        self.core.image()
    }

    /// Waits for an image that fulfils a condition, for ever if the node stops.
    async fn image_with(&self, mut condition: impl FnMut(&MetadataImage) -> bool) -> MetadataImage {
        let mut committed = self.core.committed.clone();
        let fulfilled =
            committed.wait_for(|now| self.core.is_registered(&now.image) && condition(&now.image));
        match fulfilled.await.map(|now| now.image.clone()) {
            Ok(image) => image,
            Err(_) => std::future::pending().await,
        }
    }

    /// Sends a change to the controller.
    async fn send(&self, change: MirrorChange) -> Result<Refusals, Cause> {
        let deadline = self.core.after(CONTROLLER_TIMEOUT);
        let reason =
            match self.core.controller.send(request(&self.definition, change), deadline).await {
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

impl Feature for Mirrors {
    fn run(self: Arc<Self>) -> BoxFuture<'static, ()> {
        Box::pin(run(self))
    }

    fn message_kinds(&self) -> &'static [u16] {
        &[kind::DESCRIBE_MIRROR]
    }

    fn handle<'a>(&'a self, message: &'a Message) -> BoxFuture<'a, Option<Message>> {
        Box::pin(report::handle(self, message))
    }

    fn set_topic_mode(
        &self,
        _: &MetadataImage,
        topic: &Topic,
        _: &TopicConfig,
        mode: &mut TopicMode,
    ) {
        mode.is_copy |= topic.written_by().is_some();
    }

    fn set_partition_mode(
        &self,
        _: &MetadataImage,
        topic: &Topic,
        _: TopicPartition,
        mode: &mut PartitionMode,
    ) {
        if let Some(mirror) = topic.written_by() {
            let is_copying = topic.mirror_state().is_some_and(is_copying);
            mode.writes = if is_copying { WriteMode::Copy } else { WriteMode::Frozen };
            mode.refusal = read_only_message(mirror, &topic.name, "its records");
        }
    }

    fn image_changed(&self, _: &MetadataImage, image: &MetadataImage, changes: &MetadataDelta) {
        for topic in changes.changed.iter() {
            if topic.old.mirror_state() == topic.new.mirror_state() {
                continue;
            }
            for (partition, _) in topic.new.partitions.iter() {
                self.core
                    .partitions
                    .apply_image(TopicPartition { topic_id: topic.new.id, partition });
            }
            self.core.partitions.reconfigure(image, topic.new.id);
        }
    }

    fn problem_kinds(&self) -> &'static [Kind] {
        problems::KINDS
    }

    fn measured_problems(&self) -> Vec<Problem> {
        problems::of(self)
    }

    fn encode_metrics(&self, encoder: &mut DescriptorEncoder<'_>) -> fmt::Result {
        metrics::encode(self, encoder)
    }
}

/// Whether the leaders of a topic in this state copy records.
fn is_copying(state: MirrorState) -> bool {
    state == MirrorState::Copying
        || (state == MirrorState::Stopping && mutations::fetch_after_stopping())
}
