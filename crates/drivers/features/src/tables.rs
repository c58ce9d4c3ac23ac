//! Tables: one broker adds the records of a topic to its Iceberg table, and each broker serves the catalog.
//!
//! | owner | task | module |
//! |---|---|---|
//! | the writer of a table | rounds, merges, commits | `writer`, `round`, `replace`, `rewrite`, `commit`, `files` |
//! | one broker | the new format for idle tables | `migration` |
//! | each partition leader | reads for writers | `leader` |
//! | each broker | the catalog, commands | `catalog`, `api`, `progress` |
//! | the writer, and commands | missing and damaged files | `damage` |
//! | each broker, for a command | rows that an operator erases | `erasure` |
//! | the repair of a log or a tier | records that an operator gives up | `given_up` |
//! | the collector of the tier | all deletions | `collector` |
//!
//! **Invariants**
//! - A pointer is committed only after all its files are stored, together with the positions of its rows.
//! - Two brokers can both be the writer for a moment. The controller accepts one commit for each generation.
//! - Without a table, there is no timer and no message.
//!
//! **Not here:** columns, formats and decisions (`chronik-table`), HTTP and logins (`chronik-server`).

pub mod api;
mod catalog;
mod collector;
mod commit;
mod damage;
pub mod erasure;
mod error;
mod fallbacks;
mod files;
mod first_rows;
mod given_up;
mod leader;
pub mod messages;
mod migration;
mod progress;
mod replace;
mod report;
mod rewrite;
mod round;
mod stopped;
mod writer;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use chronik_config_keys::TopicConfig;
use chronik_controller::{AlterTable, ApiError, Request, Response, TableChange, has_running_table};
use chronik_core::Core;
use chronik_core::control::kind;
use chronik_core::controller::client::ControllerError;
use chronik_core::controller::code_of;
use chronik_core::feature::{Collection, Feature, FeatureError};
use chronik_core::partition::mode::{PartitionMode, TopicMode};
use chronik_core::problem::{Kind, Problem};
use chronik_metadata::{MetadataDelta, MetadataImage, Topic};
use chronik_peer::Message;
use chronik_table::names::Namer;
use chronik_types::{BrokerEpoch, BrokerId, Offset, TopicId, TopicPartition};
use futures_util::future::BoxFuture;
use parking_lot::Mutex;
use prometheus_client::encoding::DescriptorEncoder;
use tokio::sync::{Notify, Semaphore};

pub use self::catalog::{Loaded, TableCatalog};
use self::writer::Writer;
use crate::mutations;
use crate::registry::Registry;
use crate::store::Store;

/// The tables that have a round at the same time.
const ROUNDS_MAX: usize = 2;
/// The time limit of a request to the controller.
const CONTROLLER_TIMEOUT: Duration = Duration::from_secs(10);
/// The longest wait for the committed metadata. Queries go on without a quorum.
const QUORUM_TIMEOUT: Duration = Duration::from_secs(2);
/// How often a command attempts its commit. A commit of the writer or of another node can come first.
const COMMIT_ATTEMPTS: usize = 20;

/// Options of tables.
#[derive(Clone)]
pub struct TableOptions {
    /// `memory.table.bytes`.
    pub memory_bytes: usize,
    /// `table.threads`.
    pub threads: usize,
    /// The URI of the store in the files of new tables, without a slash at its end.
    pub root: String,
    /// Whether the store is a folder in a data directory.
    pub is_local: bool,
    /// Whether readers use the bucket with their own keys.
    pub is_direct: bool,
    /// The URL of the catalog of this node; empty without an admin listener.
    pub catalog_url: String,
    /// Whether its users must log in.
    pub needs_login: bool,
}

impl Default for TableOptions {
    fn default() -> Self {
        Self {
            memory_bytes: 256 << 20,
            threads: 1,
            root: "s3://sthree-chronik".to_owned(),
            is_local: false,
            is_direct: false,
            catalog_url: String::new(),
            needs_login: false,
        }
    }
}

/// The state of tables on a broker.
pub struct Tables {
    core: Arc<Core>,
    store: Arc<Store>,
    registry: Arc<Registry>,
    options: TableOptions,
    /// The topics that have a running table, or had one at the last search for writers.
    candidates: Mutex<BTreeSet<TopicId>>,
    /// Wakes the task that starts and ends the writers.
    changed: Notify,
    writers: Mutex<BTreeMap<TopicId, Arc<Writer>>>,
    /// A permit stands for the memory of one round or merge.
    rounds: Semaphore,
    threads: Arc<Semaphore>,
}

impl Tables {
    pub fn new(
        core: &Arc<Core>,
        store: &Arc<Store>,
        registry: &Arc<Registry>,
        options: TableOptions,
    ) -> Self {
        Self {
            core: Arc::clone(core),
            store: Arc::clone(store),
            registry: Arc::clone(registry),
            candidates: Mutex::default(),
            changed: Notify::new(),
            writers: Mutex::default(),
            rounds: Semaphore::new(ROUNDS_MAX),
            threads: Arc::new(Semaphore::new(options.threads.max(1))),
            options,
        }
    }

    /// The memory of one round or merge.
    fn round_bytes(&self) -> usize {
        self.options.memory_bytes / ROUNDS_MAX
    }

    /// The limit of the input of a merge. Its output takes the other half.
    fn merge_bytes(&self) -> u64 {
        self.round_bytes() as u64 / 2
    }

    /// The time, in milliseconds since the Unix epoch.
    fn now_ms(&self) -> i64 {
        self.core.env.clock.wall().0
    }

    /// Computes on one of `table.threads`.
    async fn compute<T: Send + 'static>(&self, work: impl FnOnce() -> T + Send + 'static) -> T {
        let thread = Arc::clone(&self.threads).acquire_owned().await;
        chronik_env::background(move || {
            let _thread = thread;
            work()
        })
        .await
    }

    /// Computes new files on one of `table.threads`, and advances the namer past their names.
    async fn encode<T: Send + 'static>(
        &self,
        namer: &mut Namer,
        work: impl FnOnce(&mut Namer) -> T + Send + 'static,
    ) -> T {
        let mut moved = namer.clone();
        let (result, advanced) = self.compute(move || (work(&mut moved), moved)).await;
        *namer = advanced;
        result
    }

    /// The writer of the table of a topic: by rendezvous hashing, an active broker with a replica.
    fn writer_of(&self, image: &MetadataImage, topic: &Topic) -> Option<BrokerId> {
        if self.options.is_local {
            // A broker that was added later does not have the folder.
            let first_broker = image.brokers().next()?;
            return first_broker.is_active().then_some(first_broker.id);
        }

        let has_replica =
            |id: &BrokerId| topic.partitions.iter().any(|(_, state)| state.replicas.contains(id));
        image
            .brokers()
            .filter(|broker| broker.is_active())
            .map(|broker| broker.id)
            .filter(has_replica)
            .max_by_key(|id| rendezvous_weight(topic.id, *id))
    }

    /// The names of all tables, also of those that their writer has yet to create.
    fn names(&self, image: &MetadataImage) -> Vec<String> {
        let candidates = self.candidates.lock().clone();
        let running = candidates
            .iter()
            .filter_map(|id| image.topic(*id))
            .filter(|topic| has_running_table(topic));
        let names = running
            .map(|topic| topic.name.to_string())
            .chain(image.tables().map(|table| table.pointer.name.clone()));
        names.collect::<BTreeSet<_>>().into_iter().collect()
    }

    /// Starts and ends the writers of this broker.
    fn assign(self: &Arc<Self>) {
        let mut candidates = self.candidates.lock();
        let image = self.core.image();
        candidates.retain(|id| image.topic(*id).is_some_and(|topic| has_running_table(topic)));

        let mut assigned = BTreeSet::new();
        if self.core.is_registered(&image) && image.running_restore().is_none() {
            for topic in candidates.iter().filter_map(|id| image.topic(*id)) {
                let is_own = self.writer_of(&image, topic) == Some(self.core.options.node_id);
                if is_own && !image.is_restoring(topic.id) {
                    assigned.insert(topic.id);
                }
            }
        }

        // A writer needs no handover. The controller accepts only one commit for each generation,
        // and the files of an unfinished commit are left to the collector.
        let mut writers = self.writers.lock();
        for (_, writer) in writers.extract_if(.., |id, _| !assigned.contains(id)) {
            writer.stop();
        }
        for id in assigned {
            writers.entry(id).or_insert_with(|| Writer::start(self, id));
        }
    }
}

/// A pseudo-random number for a topic and a broker, which is the same on all nodes.
fn rendezvous_weight(topic_id: TopicId, broker: BrokerId) -> u64 {
    let mut bits = u128::from_be_bytes(topic_id.0.0) as u64 ^ u64::from(broker.0.unsigned_abs());
    for multiplier in [0xbf58_476d_1ce4_e5b9, 0x94d0_49bb_1331_11eb] {
        bits = (bits ^ (bits >> 29)).wrapping_mul(multiplier);
    }
    bits
}

async fn run(tables: Arc<Tables>) {
    let image = tables.core.image();
    tables
        .candidates
        .lock()
        .extend(image.topics().filter(|topic| has_running_table(topic)).map(|topic| topic.id));
    drop(image);
    if !tables.core.options.cluster.roles.broker {
        return;
    }

    tables.core.spawn(migration::run(Arc::clone(&tables)));
    tables.core.spawn(stopped::run(Arc::clone(&tables)));
    loop {
        tables.assign();
        tables.changed.notified().await;
    }
}

fn request(core: &Core, change: TableChange) -> Request {
    let broker_epoch = core.controller.broker_epoch().borrow().unwrap_or(BrokerEpoch(-1));
    Request::AlterTable(AlterTable { broker_id: core.options.node_id, broker_epoch, change })
}

/// The result of a request to change a table. After a success, the committed image of this broker shows its effect.
fn outcome(response: Result<Response, ControllerError>) -> Result<(), ApiError> {
    match response {
        Ok(Response::AlterTable(result)) => result,
        other => {
            Err(ApiError::new(code_of(&other), "The controller has not confirmed the change."))
        }
    }
}

async fn send(core: &Core, change: TableChange) -> Result<(), ApiError> {
    outcome(core.controller.send(request(core, change), core.after(CONTROLLER_TIMEOUT)).await)
}

/// Waits briefly until this node has all metadata that is committed now. Without a quorum, queries go on.
async fn catch_up_with_quorum(core: &Core) {
    let _ = core.controller.catch_up(core.after(QUORUM_TIMEOUT)).await;
}

/// Whether the restore of this cluster was allowed to skip records.
fn is_restored_in_part(image: &MetadataImage) -> bool {
    image.tier_state().restore.as_ref().is_some_and(|restore| restore.skips_missing)
}

/// Creates the tables of a catalog. A table is usually ahead of the backup of its topic.
async fn restore(core: &Core, catalog: &MetadataImage) -> Result<(), ApiError> {
    let commits: Vec<_> = catalog.tables().flat_map(chronik_metadata::Table::to_commits).collect();
    for mut commit in commits {
        for position in &mut commit.positions {
            let tp = TopicPartition {
                topic_id: commit.pointer.topic_id.into(),
                partition: position.partition,
            };
            *position = chronik_table::position::restored(
                *position,
                catalog.pointer(tp).map(Arc::as_ref),
                is_restored_in_part(catalog),
            );
        }
        send(core, TableChange::Restore(Box::new(commit))).await?;
    }
    Ok(())
}

impl Feature for Tables {
    fn run(self: Arc<Self>) -> BoxFuture<'static, ()> {
        Box::pin(run(self))
    }

    fn message_kinds(&self) -> &'static [u16] {
        &[kind::READ_FOR_TABLE, kind::ASK_TABLE_WRITER]
    }

    fn handle<'a>(&'a self, message: &'a Message) -> BoxFuture<'a, Option<Message>> {
        Box::pin(messages::handle(self, message))
    }

    fn set_topic_mode(
        &self,
        _: &MetadataImage,
        topic: &Topic,
        _: &TopicConfig,
        mode: &mut TopicMode,
    ) {
        mode.has_reader |= has_running_table(topic) && !mutations::skip_table_holds();
    }

    fn set_partition_mode(
        &self,
        image: &MetadataImage,
        topic: &Topic,
        tp: TopicPartition,
        mode: &mut PartitionMode,
    ) {
        let position = image.table_of(topic).and_then(|table| table.position(tp.partition));
        mode.reader_position = position.map(|position| Offset(position.offset));
    }

    fn image_changed(&self, old: &MetadataImage, image: &MetadataImage, changes: &MetadataDelta) {
        // A new position of a table lets retention and compaction of its partition advance.
        for topic in changes.tables.iter().filter_map(|name| image.topic_named(name)) {
            for (partition, _) in topic.partitions.iter() {
                let position = |image: &MetadataImage| {
                    image.table_of(topic).and_then(|table| table.position(partition))
                };
                if position(old) != position(image) {
                    self.core
                        .partitions
                        .apply_image(TopicPartition { topic_id: topic.id, partition });
                }
            }
        }

        let touched =
            changes.created.iter().chain(changes.changed.iter().map(|change| &change.new));
        let mut candidates = self.candidates.lock();
        candidates.extend(touched.filter(|topic| has_running_table(topic)).map(|topic| topic.id));

        let mut topics = changes
            .created
            .iter()
            .chain(&changes.deleted)
            .chain(changes.changed.iter().map(|change| &change.new));
        let is_cluster_changed = !changes.brokers.is_empty()
            || !changes.suspended.is_empty()
            || old.running_restore().is_some();
        if !candidates.is_empty()
            && (is_cluster_changed || topics.any(|topic| candidates.contains(&topic.id)))
        {
            self.changed.notify_one();
        }
    }

    fn collect_garbage<'a>(
        &'a self,
        collection: Collection<'a>,
    ) -> BoxFuture<'a, Result<(), FeatureError>> {
        Box::pin(async move {
            collector::collect(self, collection)
                .await
                .map_err(|cause| FeatureError::Store(cause.text))
        })
    }

    fn check_stored_files<'a>(
        &'a self,
        catalog: &'a MetadataImage,
    ) -> BoxFuture<'a, Result<Vec<String>, FeatureError>> {
        Box::pin(async move {
            damage::search_catalog(&self.store, catalog)
                .await
                .map_err(|cause| FeatureError::Store(cause.text))
        })
    }

    fn restore<'a>(
        &'a self,
        catalog: &'a MetadataImage,
    ) -> BoxFuture<'a, Result<(), FeatureError>> {
        Box::pin(async move {
            let restored = restore(&self.core, catalog).await;
            restored.map_err(|error| {
                FeatureError::NotCommitted(format!("The tables are not created: {error}"))
            })
        })
    }

    fn prepare_give_up(
        &self,
        tp: TopicPartition,
        offsets: Range<i64>,
    ) -> BoxFuture<'_, Result<(), FeatureError>> {
        Box::pin(async move {
            let announced = given_up::announce(&self.core, tp, offsets).await;
            announced.map_err(|cause| {
                FeatureError::NotCommitted(format!(
                    "the loss cannot be recorded in the table of the topic ({cause}); \
                     repeat the command"
                ))
            })
        })
    }

    fn problem_kinds(&self) -> &'static [Kind] {
        report::KINDS
    }

    fn known_problems(&self) -> Vec<Problem> {
        report::problems(self)
    }

    fn encode_metrics(&self, encoder: &mut DescriptorEncoder<'_>) -> fmt::Result {
        report::encode_metrics(self, encoder)
    }
}
