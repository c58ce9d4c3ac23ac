//! The metadata log of a stopped node, and the recovery of a lost quorum on it.
//!
//! **Invariants**
//! - The directories of the primary volume are locked while a [`StoppedNode`] exists.
//! - The journal is only read, so the next start still knows whether the node had stopped cleanly.
//!
//! **Not here:** the recovered image (`chronik-controller`), its snapshot (`chronik-raft`), the nodes afterwards
//! (`lost_quorum`).

use std::collections::BTreeSet;
use std::io;
use std::path::PathBuf;
use std::sync::Arc;

use chronik_config::NodeConfig;
use chronik_controller::{RecoveredImage, recover_image};
use chronik_core::node::cleanup_pause;
use chronik_env::Env;
use chronik_journal::{JournalOptions, SkipPlan};
use chronik_log::{OpenError, Volume};
use chronik_raft::{Member, StoredQuorum};
use chronik_types::{BrokerId, DirectoryId, TopicPartition};

use crate::node::feature_levels::FeatureFile;
use crate::node::identity::{DataDirectories, IdentityError};
use crate::node::journal_position::noted_durable_group;
use crate::node::start::{JOURNAL_DIR, SNAPSHOT_DIR};

/// Why the metadata of a stopped node cannot be read or recovered. Nothing has changed.
#[derive(Debug, thiserror::Error)]
#[allow(missing_docs, reason = "see the error messages")]
pub enum StoppedNodeError {
    #[error("{0}: no data of a node found; name its configuration file with `--config`")]
    NoData(PathBuf),
    #[error("{0}: the node is running; stop it first")]
    Running(PathBuf),
    #[error(transparent)]
    Identity(#[from] IdentityError),
    #[error(transparent)]
    Storage(OpenError),
    #[error(transparent)]
    Metadata(#[from] chronik_raft::StartError),
    #[error(transparent)]
    Io(#[from] io::Error),
    #[error("this directory has never joined the quorum; recover on another node")]
    NoMember,
    #[error(
        "this node cannot be a voter; add controller to its process.roles, and the node to \
         controller.quorum.voters on all nodes"
    )]
    NoController,
    #[error("node {0} is this node; --lost names the nodes that do not return")]
    OwnNode(BrokerId),
    #[error("the quorum has no node {0}; `chronik quorum inspect` lists its nodes")]
    UnknownNode(BrokerId),
    #[error(
        "the voters that are not lost are a majority; start them, or name all lost voters, \
         and those that abstain with --abstaining"
    )]
    QuorumRemains,
}

/// A node that does not run.
pub struct StoppedNode {
    env: Env,
    controller: chronik_controller::Options,
    node_id: BrokerId,
    directory: DirectoryId,
    primary: PathBuf,
    can_vote: bool,
    quorum: StoredQuorum,
    /// Holds the locks.
    _storage: Volume,
}

/// A recovery that has been checked.
pub struct QuorumRecoveryPlan {
    lost: BTreeSet<BrokerId>,
    /// The image, and what the operator must know about it.
    pub recovered: RecoveredImage,
}

impl StoppedNode {
    /// Locks the data directories and reads the metadata log.
    ///
    /// # Errors
    /// See [`StoppedNodeError`].
    pub async fn open(env: Env, config: &NodeConfig) -> Result<Self, StoppedNodeError> {
        Self::open_with(env, config, None).await
    }

    /// The same for a journal with damage: reads all entries that `skip` can save.
    pub(super) async fn open_with(
        env: Env,
        config: &NodeConfig,
        skip: Option<&SkipPlan>,
    ) -> Result<Self, StoppedNodeError> {
        let node_id = config.node_id;
        let configured = (&*config.log_dirs, config.journal.dir.as_deref());
        let data = DataDirectories::read(&env, node_id, configured, &config.static_configs)?;
        let primary = data.paths.first().cloned().unwrap_or_default();
        let shared = data.shared();
        let journal_dir = data.journal_dir.unwrap_or_else(|| primary.join(JOURNAL_DIR));

        // Opening would create the directories that a wrong configuration names.
        let identity = data.cluster_id.zip(data.directories.first().copied());
        let (cluster_id, directory) =
            identity.ok_or_else(|| StoppedNodeError::NoData(primary.clone()))?;
        if let Some(missing) = shared.iter().chain([&journal_dir]).find(|dir| !env.disk.exists(dir))
        {
            return Err(StoppedNodeError::NoData(missing.clone()));
        }
        FeatureFile::read(&env, &primary)?;

        let mut journal = JournalOptions::new(journal_dir.clone(), cluster_id, node_id, directory);
        journal.direct = config.journal.direct_io;
        journal.durable_group = noted_durable_group(&*env.disk, &primary)?;
        journal.trial = skip.map(SkipPlan::trial);
        let options = chronik_log::Options::new(shared, journal);
        // A journal that is not stepped writes nothing.
        let (storage, ..) =
            Volume::open_stepped(env.clone(), options).map_err(|error| match error {
                OpenError::Locked { path } => StoppedNodeError::Running(path),
                other => StoppedNodeError::Storage(other),
            })?;

        let mut losses = skip.into_iter().flat_map(|skip| &skip.losses);
        let loss = losses.find(|loss| loss.partition == TopicPartition::METADATA);
        let lost = loss.map_or(&[][..], |loss| &loss.offsets);
        let quorum = StoredQuorum::read(
            &env,
            storage.clone(),
            &primary.join(SNAPSHOT_DIR),
            &journal_dir,
            lost,
        )
        .await?;

        // Nodes with empty directories look for the cluster only at the configured voters.
        let voters = &config.cluster.quorum.voters;
        let is_discoverable = voters.is_empty() || voters.iter().any(|voter| voter.id == node_id);
        let can_vote = config.cluster.roles.controller && is_discoverable;
        let controller =
            chronik_controller::Options::new(node_id, Arc::new(config.static_configs.clone()));
        Ok(Self {
            env,
            controller,
            node_id,
            directory,
            primary,
            can_vote,
            quorum,
            _storage: storage,
        })
    }

    /// The metadata log.
    #[must_use]
    pub fn quorum(&self) -> &StoredQuorum {
        &self.quorum
    }

    /// Plans the continuation without the `lost` nodes, and without the votes of the `abstaining` ones. `None` if
    /// an earlier recovery has removed all named nodes.
    ///
    /// # Errors
    /// See [`StoppedNodeError`].
    pub fn plan_recovery(
        &self,
        lost: &[BrokerId],
        abstaining: &[BrokerId],
    ) -> Result<Option<QuorumRecoveryPlan>, StoppedNodeError> {
        let members = self.quorum.members();
        let image = self.quorum.image();
        if members.get(&self.node_id).is_none_or(|member| member.directory != self.directory) {
            return Err(StoppedNodeError::NoMember);
        }

        let earlier = image.quorum_recovery().map_or(&[][..], |earlier| &earlier.lost);
        let mut directories = Vec::new();
        for id in lost.iter().copied().collect::<BTreeSet<_>>() {
            match members.get(&id) {
                _ if id == self.node_id => return Err(StoppedNodeError::OwnNode(id)),
                Some(member) => directories.push((id, member.directory)),
                None if earlier.iter().any(|node| node.node_id == id.0) => {}
                None => return Err(StoppedNodeError::UnknownNode(id)),
            }
        }
        if let Some(unknown) = abstaining.iter().find(|id| !members.contains_key(id)) {
            return Err(StoppedNodeError::UnknownNode(*unknown));
        }
        if directories.is_empty() && abstaining.is_empty() {
            return Ok(None);
        }

        // A recovery can lose committed metadata, so it is refused while the other voters can still elect a leader.
        let lost: BTreeSet<_> = directories.iter().map(|(id, _)| *id).collect();
        let own = self.quorum.abstains().then_some(self.node_id);
        let without_vote = lost.iter().chain(abstaining).copied().chain(own).collect();
        if self.quorum.has_quorum_without(&without_vote) {
            return Err(StoppedNodeError::QuorumRemains);
        }
        if !self.can_vote {
            return Err(StoppedNodeError::NoController);
        }
        let recovered =
            recover_image(&self.controller, image, self.quorum.recovery_term(), &directories);
        Ok(Some(QuorumRecoveryPlan { lost, recovered }))
    }

    /// Pauses retention and compaction, because lost metadata changes can have raised a retention.
    pub(super) fn pause_cleanup(&self) -> io::Result<()> {
        cleanup_pause::begin(&*self.env.disk, &self.primary)
    }

    /// Makes the metadata that was read the start of a new log, for the only node of a cluster. It continues far above
    /// all epochs and producer IDs, which lost entries can have assigned.
    pub(super) async fn continue_alone(&self) -> io::Result<()> {
        let mut members = self.quorum.members();
        // The entry with the members can be lost. The start corrects the address.
        let own = Member { directory: self.directory, endpoint: String::new(), promotable: true };
        members.entry(self.node_id).or_insert(own);
        let recovered =
            recover_image(&self.controller, self.quorum.image(), self.quorum.recovery_term(), &[]);
        self.quorum.recover(&self.env, self.node_id, members, recovered.image).await
    }

    /// Carries out a plan, atomically.
    ///
    /// # Errors
    /// When the snapshot cannot be written.
    pub async fn recover(self, plan: &QuorumRecoveryPlan) -> Result<(), StoppedNodeError> {
        let mut members = self.quorum.members();
        members.retain(|id, _| !plan.lost.contains(id));
        let image = plan.recovered.image.clone();
        Ok(self.quorum.recover(&self.env, self.node_id, members, image).await?)
    }
}
