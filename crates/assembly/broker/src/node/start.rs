//! Node start: from the data directories to a broker that serves clients.
//!
//! ```text
//! identity, formats ► [releases of the voters ► discover the cluster] ► storage (journal recovery)
//!          ► metadata quorum
//!          ► controller ► register (no time limit) ► unfenced ► background tasks ► serve clients
//! ```
//!
//! A node that is the only voter starts without contact to other nodes.
//!
//! **Invariant:** a node changes no file before it has checked that it can run on its data: that no newer version
//! wrote it, and that the migration of much older data is permitted.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use chronik_config::{NodeAuthentication, Voter};
use chronik_core::event::Severity;
use chronik_core::metrics::CoreMetrics;
use chronik_core::node::offline_replicas::OfflineReplicas;
use chronik_core::node::options::{Endpoint, Options};
use chronik_core::node::{lost_quorum, releases};
use chronik_core::partition::cached_topics;
use chronik_core::partition::journal_reclaim::open_blocking_logs;
use chronik_core::state::CoreParts;
use chronik_core::{controller, tasks};
use chronik_env::Env;
use chronik_features::FeatureOptions;
use chronik_log::{RecoveryReport, Storage, Volume};
use chronik_net::Service;
use chronik_peer::{Authentication, ClusterSecret, IdentityCell, Peers};
use chronik_raft::bootstrap::{
    self, BootstrapDecision, BootstrapError, BootstrapOptions, DirectoryState, ProbeResponder,
    QuorumRole,
};
use chronik_raft::{Member, MetadataNode, SnapshotSettings};
use chronik_types::{BrokerId, Uuid};
use futures_util::future::{BoxFuture, FutureExt as _};
use parking_lot::Mutex;
use tokio::sync::watch;

use crate::broker::Broker;
use crate::node::broker_lifecycle::{Lifecycle, RegistrationError};
use crate::node::feature_levels::FeatureFile;
use crate::node::identity::{self, DataDirectories, Identity, IdentityError};
use crate::node::incarnations::Incarnations;
use crate::node::journal_position::noted_durable_group;
use crate::node::reserved_topics;
use crate::node::volumes::Volumes;
use crate::node::{Node, background, cordon, journal_starts, migration, refused_clone, reserve};
use crate::request::connection_dispatcher::ConnectionDispatcher;

/// The reason why a node failed to start.
#[derive(Debug, thiserror::Error)]
pub enum StartError {
    /// A data directory is not usable or belongs to another node.
    #[error(transparent)]
    Identity(#[from] IdentityError),
    /// A newer version wrote the data, or its format could not be read.
    #[error("cannot use the data directory: {0}")]
    Format(std::io::Error),
    /// The data needs a migration that the operator has not permitted.
    #[error(transparent)]
    Migration(#[from] chronik_controller::MigrationRefusal),
    /// A running voter has a release with which this node cannot be in one cluster.
    #[error("cannot join node {node}: {reason}")]
    IncompatibleVoter {
        /// The voter.
        node: BrokerId,
        /// The difference, and its remedy.
        reason: String,
    },
    /// The broker would be a way around the ACLs.
    #[error(
        "the cluster has ACLs, which this node would ignore; set \
         authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer, or give that key an empty \
         value to let each client do everything"
    )]
    NoAuthorizer,
    /// The incarnation of this start could not be written.
    #[error("cannot use the file `incarnations` in the primary directory: {0}")]
    Incarnations(std::io::Error),
    /// The volumes could not be recorded.
    #[error("cannot record the volumes in the primary directory: {0}")]
    Volumes(std::io::Error),
    /// The topics with `write.caching` could not be read.
    #[error("cannot use the file `cached-topics` in the primary directory: {0}")]
    CachedTopics(std::io::Error),
    /// The cluster could not be joined.
    #[error(transparent)]
    Bootstrap(#[from] BootstrapError),
    /// The storage could not be opened.
    #[error(transparent)]
    Storage(#[from] chronik_log::OpenError),
    /// The metadata quorum could not be started.
    #[error(transparent)]
    Metadata(#[from] chronik_raft::StartError),
    /// The controller rejected the registration of this broker.
    #[error(transparent)]
    Registration(#[from] RegistrationError),
    /// An operator has declared the data directory lost.
    #[error("{0}")]
    DeclaredLost(String),
    /// Another process runs with a copy of the data directory.
    #[error("{0}")]
    Duplicate(String),
    /// The metadata log belongs to another cluster.
    #[error(
        "the metadata log belongs to cluster {found}, but meta.properties contains {expected}; restore the data directory of this node"
    )]
    ForeignMetadata {
        /// The cluster ID in the metadata log.
        found: String,
        /// The cluster ID in `meta.properties`.
        expected: Uuid,
    },
}

/// A starting node: it has read its identity and responds to other nodes.
pub struct Starting {
    env: Env,
    options: Options,
    feature_options: FeatureOptions,
    data_directories: DataDirectories,
    features: FeatureFile,
    incarnations: Incarnations,
    peers: Peers,
    own_identity: Arc<IdentityCell>,
    bootstrap_options: BootstrapOptions,
    probe_responder: ProbeResponder,
    dispatcher: ConnectionDispatcher,
    reserved_topics: Vec<String>,
}

impl Starting {
    /// Reads the identity of the node. The caller must then serve [`Self::service`], because the start can
    /// depend on requests from other nodes.
    ///
    /// # Errors
    /// See [`StartError`].
    pub async fn prepare(
        env: Env,
        mut options: Options,
        feature_options: FeatureOptions,
    ) -> Result<Self, StartError> {
        let configured = (&*options.log_dirs, options.journal_dir.as_deref());
        let data_directories =
            DataDirectories::read(&env, options.node_id, configured, &options.static_configs)?;
        options.log_dirs.clone_from(&data_directories.paths);
        options.journal_dir.clone_from(&data_directories.journal_dir);
        let features = check_formats(&env, &options).map_err(StartError::Format)?;
        if !features.has_previous_level() {
            migration::check(&env, &options, &data_directories).await?;
        }
        refused_clone::check(&*env.disk, primary_dir(&options))?;
        reserve::release(&*env.disk, &options);
        data_directories.create(&env)?;
        let incarnations = Incarnations::begin(&env, primary_dir(&options));
        let incarnations = incarnations.map_err(StartError::Incarnations)?;
        let directory = data_directories.directories.first().copied().unwrap_or_default();
        let own_identity = Arc::new(IdentityCell::new(chronik_peer::Identity {
            cluster_id: data_directories.cluster_id,
            node_id: options.node_id,
            directory_id: directory,
            incarnation: incarnations.current(),
        }));
        if let (Some(stored), Some(id)) = (data_directories.cluster_id, options.cluster.new_id)
            && stored != id
        {
            tracing::warn!(
                "ignored: cluster.id={id}: the data directory belongs to cluster {stored}"
            );
        }
        let peer_options = chronik_peer::Options {
            frame_bytes_max: frame_bytes_max(&options),
            authentication: authentication(&options),
            release: releases::own(),
            ..chronik_peer::Options::default()
        };
        let peers = Peers::new(env.clone(), Arc::clone(&own_identity), peer_options);
        features.refuse_older_nodes(&peers);
        let bootstrap_options = BootstrapOptions {
            node_id: options.node_id,
            directory,
            endpoint: options.internal.as_ref().map(endpoint).unwrap_or_default(),
            voters: options.cluster.quorum.voters.iter().map(voter).collect(),
            excluded_voters: BTreeSet::new(),
            directory_state: bootstrap::directory_state(
                &env,
                data_directories.cluster_id,
                &snapshot_dir(&options),
            ),
        };
        let probe_responder = ProbeResponder::new(&bootstrap_options);
        let dispatcher =
            ConnectionDispatcher::new(peers.clone(), probe_responder.clone(), &options);
        Ok(Self {
            env,
            options,
            feature_options,
            data_directories,
            features,
            incarnations,
            peers,
            own_identity,
            bootstrap_options,
            probe_responder,
            dispatcher,
            reserved_topics: Vec::new(),
        })
    }

    /// Keeps the node from creating these topics automatically, until they exist or [`Node::release_topics`] is called.
    pub fn reserve_topics(&mut self, names: Vec<String>) {
        self.reserved_topics = names;
    }

    /// The service for the listeners. Requests of clients wait until the start is complete.
    #[must_use]
    pub fn service(&self) -> Arc<impl Service + use<>> {
        Arc::new(self.dispatcher.clone())
    }

    /// Completes the start. The node serves clients when this returns. `discovery` asks the bootstrap servers for the
    /// voters, and runs only if the configuration names none.
    ///
    /// # Errors
    /// See [`StartError`].
    pub fn start(
        mut self,
        discovery: BoxFuture<'static, Vec<Voter>>,
    ) -> BoxFuture<'static, Result<Node, StartError>> {
        Box::pin(async move {
            let mut voters = self.options.cluster.quorum.voters.clone();
            let mut discovery = voters.is_empty().then_some(discovery);
            // A member has the voters in its log, and must start although its bootstrap servers are down.
            let is_member =
                matches!(self.bootstrap_options.directory_state, DirectoryState::Member(_));
            if !is_member && let Some(discovery) = discovery.take() {
                voters = discovery.await;
                self.bootstrap_options.voters = voters.iter().map(voter).collect();
            }

            // After the upgrade, a voter that is too old must not keep the others from starting.
            if !self.features.has_previous_level() {
                let others =
                    voters.iter().filter(|voter| voter.id != self.options.node_id).collect();
                let checked = releases::check_voters(&self.env, &self.peers, others).await;
                checked.map_err(|(node, reason)| StartError::IncompatibleVoter { node, reason })?;
            }
            let decision = self.decide().await?;
            let identity =
                self.data_directories.write_cluster_id(&self.env, decision.cluster_id)?;
            self.own_identity.set_cluster_id(decision.cluster_id);
            let (env, options) = (self.env, self.options);
            let cached_topics = cached_topics::read(&*env.disk, primary_dir(&options))
                .map_err(StartError::CachedTopics)?;
            let has_stop_notes = self.features.has_stop_notes();
            let shared = self.data_directories.shared();
            let mut storage_options = storage_options(&options, shared, &identity);
            storage_options.journal.durable_group =
                noted_durable_group(&*env.disk, primary_dir(&options))?;
            let (primary, completions, mut report) = Volume::open(env.clone(), storage_options)?;
            let storage = Storage::new(primary.clone());
            journal_starts::count(
                &*env.disk,
                primary_dir(&options),
                &journal_dir(&options),
                options.journal_dir.is_some(),
            )
            .inspect_err(|_| storage.shutdown())?;
            if options.journal_dir.is_some() && !options.has_journal_volume(&*env.disk) {
                tracing::warn!(
                    "journal.dir is on the file system of a data directory, so large batches are written twice \
                     without a gain; mount the journal's volume, or see docs/disks.md#move-the-journal"
                );
            }
            let write_list =
                || self.data_directories.write_list(&env).inspect_err(|_| storage.shutdown());
            // A directory with the only metadata log must remain usable after the start without it has failed.
            if self.data_directories.given_up.is_empty() {
                write_list()?;
            }
            let completions = tokio::spawn(chronik_env::wake_through_io(completions.run()));
            let (stop, stopped) = watch::channel(false);

            let volumes = Volumes::open(
                env.clone(),
                storage.clone(),
                &self.data_directories,
                stopped.clone(),
                &mut report,
                &mut self.incarnations,
            )
            .await;
            let mut volumes = volumes.inspect_err(|_| storage.shutdown())?;
            log_recovery(&report);
            background::spawn_flush(&primary, &stopped);
            let quorum = chronik_raft::Options {
                node_id: options.node_id,
                member: Member {
                    directory: self.bootstrap_options.directory,
                    endpoint: self.bootstrap_options.endpoint,
                    promotable: options.cluster.roles.controller,
                },
                // The address of a controller is in the configuration of the others.
                bound_address: options
                    .internal_socket
                    .filter(|_| !options.cluster.roles.controller),
                snapshot_dir: snapshot_dir(&options),
                journal_dir: journal_dir(&options),
                timeouts: options.election,
                snapshots: SnapshotSettings::with_interval(options.cluster.snapshot_every),
                voters: voters.iter().map(|voter| voter.id).collect(),
                voters_are_configured: !options.cluster.quorum.voters.is_empty(),
                discovery: discovery
                    .map(|search| async { search.await.iter().map(voter).collect() }.boxed()),
                given_up: identity::given_up(&options.static_configs),
                decision,
                peers: self.peers.clone(),
            };
            let metadata = MetadataNode::start(env.clone(), primary, quorum).await?;
            if !self.data_directories.given_up.is_empty() {
                write_list()?;
            }
            let follow_features =
                self.features.follow(env.clone(), self.peers.clone(), metadata.committed());
            tokio::spawn(tasks::until(stopped.clone(), follow_features));
            let mut registry = prometheus_client::registry::Registry::default();
            let metrics = CoreMetrics::register(&mut registry);
            let (controller, controlling) = controller::start(
                env.clone(),
                metadata.clone(),
                self.peers.clone(),
                storage.primary().clone(),
                identity.cluster_id,
                &options,
                metrics.cluster.clone(),
            );
            let lifecycle = Lifecycle::new(
                env.clone(),
                options.clone(),
                &identity,
                metadata.clone(),
                controller.clone(),
                self.incarnations,
                (storage.clone(), report, cached_topics),
            )
            .with_stop_notes(has_stop_notes);

            let committed = metadata.committed();
            let parts = CoreParts { storage, metadata, committed, controller, metrics, stopped };
            let broker = Broker::new(
                env,
                (options, self.feature_options),
                identity.cluster_id,
                parts,
                &mut registry,
            );
            let (broker, registry) = (Arc::new(broker), Arc::new(Mutex::new(registry)));
            reserved_topics::reserve(&broker, self.reserved_topics);
            broker.monitoring.add_start_event(&report);
            for text in &self.data_directories.given_up {
                broker.add_node_event(Severity::Warn, text.clone());
            }
            self.dispatcher.quorum_started(&broker);
            // The registration needs journal space, and a flush can need open logs.
            broker.spawn(open_blocking_logs(Arc::clone(&broker.core)));
            let lifecycle = Arc::new(lifecycle);
            if broker.options.cluster.roles.broker {
                tokio::select! {
                    biased;
                    reason = self.peers.declared_lost() => return Err(StartError::DeclaredLost(reason)),
                    reason = refused_clone::refusal(&broker) => return Err(StartError::Duplicate(reason)),
                    () = ignored_acls(&broker) => return Err(StartError::NoAuthorizer),
                    joined = lifecycle.join_when(prepare_volumes(&broker, &mut volumes)) => joined?,
                }
                check_cluster(&broker)?;
                broker.joined_at.get_or_init(|| broker.now());
                if report.lossy {
                    forget_loss(&broker, volumes.journals()).await;
                }
                broker.coordinators.load_all();
            }
            background::spawn(&broker, &lifecycle);
            broker.spawn(lost_quorum::end_when_declared_lost(self.peers, broker.storage.clone()));
            broker.spawn(end_when_duplicate(Arc::clone(&broker.core)));
            self.dispatcher.serve_clients(&broker);
            Ok(Node { broker, lifecycle, registry, stop, completions, controlling })
        })
    }

    /// Determines the cluster and the quorum role of this node.
    async fn decide(&self) -> Result<BootstrapDecision, StartError> {
        let me = self.options.node_id;
        let voters = &self.bootstrap_options.voters;
        if matches!(voters.as_slice(), [only] if only.node_id == me) {
            let member = Member {
                directory: self.bootstrap_options.directory,
                endpoint: self.bootstrap_options.endpoint.clone(),
                promotable: true,
            };
            let cluster_id = self.data_directories.cluster_id.or(self.options.cluster.new_id);
            let cluster_id = cluster_id.unwrap_or_else(|| self.env.rng.uuid());
            return Ok(BootstrapDecision {
                cluster_id,
                role: QuorumRole::Initialize(BTreeMap::from([(me, member)])),
            });
        }
        if self.bootstrap_options.directory_state == DirectoryState::Empty {
            self.data_directories.write_directory_ids(&self.env)?;
        }
        let format = |cluster_id| {
            let (directories, env, identity) =
                (self.data_directories.clone(), self.env.clone(), Arc::clone(&self.own_identity));
            async move {
                let write = move || directories.write_cluster_id(&env, cluster_id);
                let written = chronik_env::blocking(write).await;
                written.map_err(std::io::Error::other)?;
                identity.set_cluster_id(cluster_id);
                Ok(())
            }
        };
        let bootstrap_options = self.bootstrap_options.clone();
        let probe_responder = &self.probe_responder;
        Ok(bootstrap::discover_cluster(
            &self.env,
            &self.peers,
            bootstrap_options,
            probe_responder,
            format,
        )
        .await?)
    }
}

/// Completes if the cluster has ACLs for which this node lacks an authorizer. An image from before the registration can
/// have entries that are deleted by now.
async fn ignored_acls(broker: &Broker) {
    let mut committed = broker.committed.clone();
    let found = committed.wait_for(|now| {
        broker.core.is_registered(&now.image) && broker.options.lacks_authorizer(&now.image)
    });
    if found.await.is_err() {
        std::future::pending::<()>().await;
    }
}

/// Checks that this version reads the stored formats, and returns the feature levels. Changes nothing.
fn check_formats(env: &Env, options: &Options) -> std::io::Result<FeatureFile> {
    let features = FeatureFile::read(env, primary_dir(options))?;
    let journal = chronik_journal::check_format(&*env.disk, &journal_dir(options));
    journal.map_err(std::io::Error::other)?;
    chronik_raft::check_snapshot_format(env, &snapshot_dir(options))?;
    Ok(features)
}

/// The size limit of messages between nodes. Each batch that the journal accepts must reach the followers.
fn frame_bytes_max(options: &Options) -> usize {
    const ENVELOPE_BYTES: u64 = 1 << 20;
    let batch = chronik_journal::submission_bytes_max(options.journal_max_bytes);
    let bytes = usize::try_from(batch + ENVELOPE_BYTES).unwrap_or(usize::MAX);
    bytes.max(chronik_peer::Options::default().frame_bytes_max)
}

/// How this node connects to others, and which connections it accepts. The dispatcher checks the rest.
fn authentication(options: &Options) -> Authentication {
    match (&options.node_authentication, &options.node_client) {
        (NodeAuthentication::Secret { secrets, optional }, _) => {
            Authentication::Secret(ClusterSecret::new(secrets, *optional))
        }
        (NodeAuthentication::Certificates(_), Some(client)) => {
            Authentication::Certificates(Arc::clone(client))
        }
        _ => Authentication::None,
    }
}

fn log_recovery(report: &RecoveryReport) {
    tracing::info!(
        clean = report.clean,
        lossy = report.lossy,
        logs = report.logs,
        replayed_bytes = report.replayed_bytes,
        "storage opened"
    );
}

/// Ends a running node that is refused as a duplicate: the clone of a node that is only a controller, or an original
/// that its clone has replaced while it did not respond.
async fn end_when_duplicate(core: Arc<chronik_core::Core>) {
    let reason = refused_clone::refusal(&core).await;
    core.storage.primary().fail(reason);
}

/// Removes the mark of `journal skip`. The registration has reported the loss, so the replicas have no claim that they
/// have not earned since.
async fn forget_loss(broker: &Broker, mut journals: Vec<PathBuf>) {
    journals.push(journal_dir(&broker.options));
    for dir in journals {
        let disk = Arc::clone(&broker.env.disk);
        if let Err(error) =
            chronik_env::blocking(move || chronik_journal::clear_lossy(&*disk, &dir)).await
        {
            tracing::warn!(%error, "the next start reports the skipped records as lost again");
        }
    }
}

/// Runs between the registration and the end of the fencing, so that no offline replica is elected.
async fn prepare_volumes(broker: &Broker, volumes: &mut Volumes) -> Result<(), StartError> {
    cordon::check_configured(broker);
    if broker.options.log_dirs.len() == 1 {
        cordon::apply(broker, &broker.image());
        return Ok(());
    }
    let mut committed = broker.committed.clone();
    let registered = committed.wait_for(|now| broker.is_registered(&now.image)).await;
    let image = registered.map_err(|_| RegistrationError::Stopped)?.image.clone();
    volumes.assume_missing(&image, broker.options.node_id)?;
    cordon::apply(broker, &image);
    OfflineReplicas::find(&broker.core).report(&broker.core).await;
    Ok(())
}

/// Checks that the metadata image has the cluster ID of `meta.properties`. The image must have caught up.
fn check_cluster(broker: &Broker) -> Result<(), StartError> {
    let expected = broker.cluster_id;
    match broker.committed.borrow().image.cluster_id() {
        Some(found) if found != expected.to_string() => {
            Err(StartError::ForeignMetadata { found: found.to_owned(), expected })
        }
        _ => Ok(()),
    }
}

fn voter(voter: &Voter) -> bootstrap::Voter {
    let address = &voter.address;
    bootstrap::Voter { node_id: voter.id, endpoint: host_port(&address.host, address.port) }
}

fn endpoint(endpoint: &Endpoint) -> String {
    host_port(&endpoint.host, endpoint.port)
}

/// IPv6 addresses need brackets.
fn host_port(host: &str, port: u16) -> String {
    if host.contains(':') { format!("[{host}]:{port}") } else { format!("{host}:{port}") }
}

/// `Starting::prepare` has moved it to the front.
pub(super) fn primary_dir(options: &Options) -> &Path {
    options.log_dirs.first().map_or(Path::new("."), |dir| dir.as_path())
}

pub(super) fn journal_dir(options: &Options) -> PathBuf {
    options.journal_dir.clone().unwrap_or_else(|| primary_dir(options).join(JOURNAL_DIR))
}

pub(super) fn snapshot_dir(options: &Options) -> PathBuf {
    primary_dir(options).join(SNAPSHOT_DIR)
}

/// The directory of the metadata snapshots in the primary directory.
pub(super) const SNAPSHOT_DIR: &str = "metadata-snapshots";
/// The default directory of the journal in the primary directory.
pub(super) const JOURNAL_DIR: &str = "journal";
/// The size of a journal file is a multiple of this.
const JOURNAL_BLOCK_BYTES: u32 = 4096;
/// The minimum size of a direct write to a segment is this part of a journal file: 256 KiB by default.
const DIRECT_WRITES_PER_FILE: u32 = 256;
/// The distance between the syncs of a log's indexes is this part of a journal file: 2 MiB by default.
const CHECKPOINTS_PER_FILE: u32 = 32;

fn storage_options(
    options: &Options,
    log_dirs: Vec<PathBuf>,
    identity: &Identity,
) -> chronik_log::Options {
    let dir = journal_dir(options);
    let directory = identity.directories.first().copied().unwrap_or_default();
    let mut journal =
        chronik_journal::JournalOptions::new(dir, identity.cluster_id, options.node_id, directory);
    // Limit the dependent defaults, because the configured sizes can be smaller.
    journal.file_bytes = options.journal_file_bytes / JOURNAL_BLOCK_BYTES * JOURNAL_BLOCK_BYTES;
    journal.first_file_bytes = journal.first_file_bytes.min(journal.file_bytes);
    journal.max_bytes = options.journal_max_bytes;
    journal.reserve_bytes = journal.reserve_bytes.min(journal.max_bytes / 4);
    journal.group_bytes_max = options.journal_group_max_bytes;
    journal.recovery_buffer_bytes = options.unflushed_bytes_max;
    journal.recycle = options.journal_recycle;
    journal.direct = options.journal_direct_io;
    journal.free_bytes_floor = options.free_bytes_floor;
    journal.data_dirs.clone_from(&log_dirs);
    let mut storage = chronik_log::Options::new(log_dirs, journal);
    storage.unflushed_bytes_max = options.unflushed_bytes_max;
    storage.unflushed_bytes_min = options.unflushed_bytes_min;
    storage.cached_bytes_max = options.cached_bytes_max;
    storage.flushers = options.concurrency.flushers;
    storage.direct_writers = options.concurrency.direct_writers;
    storage.open_files_max = options.open_files_max;
    storage.producers_per_log_max = options.producers_per_partition_max;
    storage.checkpoint_bytes = u64::from(options.journal_file_bytes / CHECKPOINTS_PER_FILE);
    // Acknowledgements must not wait for the data directories if the journal has a faster disk.
    if options.journal_dir.is_none() {
        storage.direct_write_bytes = (options.journal_file_bytes / DIRECT_WRITES_PER_FILE) as usize;
    }
    storage
}
