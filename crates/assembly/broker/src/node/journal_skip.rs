//! `chronik journal skip` for a whole node: decides which records each damaged log keeps.
//!
//! **Invariants**
//! - A log with a gap would pass for a complete copy of its leader's. So a replicated one ends at its first loss, unless
//!   an operator decides otherwise. The only replica of a partition loses nothing but the damaged records.
//! - The damage is accepted last. Until then the node does not start, and the command can be repeated.
//!
//! **Not here:** the entries of a journal (`chronik-journal`), the text of the command (`chronik-server`).

use std::collections::BTreeSet;
use std::io;
use std::path::PathBuf;

use chronik_config::NodeConfig;
use chronik_env::Env;
use chronik_journal::{LogLoss, SkipPlan};
use chronik_metadata::MetadataImage;
use chronik_types::internal_topics::METADATA_TOPIC;
use chronik_types::{BrokerId, TopicPartition};

use crate::node::stopped::{StoppedNode, StoppedNodeError};

/// The other copies of a log, according to the metadata of the stopped node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OtherCopies {
    /// There are none.
    None,
    /// Another replica was in sync.
    Complete,
    /// There can be others, but none is known to have all records.
    Uncertain,
}

/// The skip of the damage in all journals of a stopped node.
pub struct JournalSkip {
    env: Env,
    node_id: BrokerId,
    log_dirs: Vec<PathBuf>,
    /// The primary journal is first.
    journals: Vec<SkipPlan>,
    /// The skip does not depend on readable metadata.
    node: Result<StoppedNode, StoppedNodeError>,
    image: MetadataImage,
    is_only_node: bool,
    /// Whether logs with [`OtherCopies::Uncertain`] keep their records behind a loss.
    keeps_uncertain: bool,
}

impl JournalSkip {
    /// Reads the metadata that the skip of `journals` leaves. Changes nothing.
    pub async fn plan(
        env: Env,
        config: &NodeConfig,
        journals: Vec<SkipPlan>,
        keeps_uncertain: bool,
    ) -> Self {
        let node = StoppedNode::open_with(env.clone(), config, journals.first()).await;
        let quorum = node.as_ref().ok().map(StoppedNode::quorum);
        let image = quorum.map(|quorum| quorum.image().clone()).unwrap_or_default();

        let mut nodes: BTreeSet<BrokerId> =
            config.cluster.quorum.voters.iter().map(|voter| voter.id).collect();
        nodes.extend(quorum.into_iter().flat_map(|quorum| quorum.members().into_keys()));
        nodes.extend(image.brokers().map(|broker| broker.id));
        nodes.remove(&config.node_id);
        let is_known = image.broker(config.node_id).is_some()
            || config.cluster.quorum.bootstrap_servers.is_empty();
        let is_only_node = nodes.is_empty() && is_known;

        Self {
            env,
            node_id: config.node_id,
            log_dirs: config.log_dirs.clone(),
            journals,
            node,
            image,
            is_only_node,
            keeps_uncertain,
        }
    }

    /// The journals with new damage.
    pub fn journals(&self) -> impl Iterator<Item = &SkipPlan> {
        self.journals.iter().filter(|journal| !journal.damage.is_empty())
    }

    /// The logs that have lost records.
    pub fn losses(&self) -> impl Iterator<Item = &LogLoss> {
        self.journals().flat_map(|journal| &journal.losses)
    }

    /// Why the metadata cannot be read, if it cannot.
    #[must_use]
    pub fn metadata_error(&self) -> Option<String> {
        match &self.node {
            Ok(node) => node.quorum().damage().map(str::to_owned),
            Err(error) => Some(error.to_string()),
        }
    }

    /// `topic-partition`, with the ID of a topic whose name is unknown.
    #[must_use]
    pub fn name(&self, tp: TopicPartition) -> String {
        match self.image.topic(tp.topic_id) {
            Some(topic) => format!("{}-{}", topic.name, tp.partition),
            None if tp == TopicPartition::METADATA => format!("{METADATA_TOPIC}-0"),
            None => format!("{}-{}", tp.topic_id, tp.partition),
        }
    }

    /// The other copies of the log of a partition.
    #[must_use]
    pub fn other_copies(&self, tp: TopicPartition) -> OtherCopies {
        let has_other = |brokers: &[BrokerId]| brokers.iter().any(|id| *id != self.node_id);
        match self.image.partition(tp) {
            _ if self.is_only_node => OtherCopies::None,
            _ if tp == TopicPartition::METADATA => OtherCopies::Complete,
            Some(state) if !has_other(&state.replicas) => OtherCopies::None,
            Some(state) if has_other(&state.isr) || has_other(state.elr()) => OtherCopies::Complete,
            _ => OtherCopies::Uncertain,
        }
    }

    /// Whether the log of a partition keeps its records behind a loss.
    #[must_use]
    pub fn keeps_later_records(&self, tp: TopicPartition) -> bool {
        match self.other_copies(tp) {
            // No other copy can replace the later records.
            OtherCopies::None => tp != TopicPartition::METADATA || self.metadata_error().is_none(),
            // The log is cut at its first loss, and gets the rest again from the complete copy.
            OtherCopies::Complete => false,
            OtherCopies::Uncertain => self.keeps_uncertain,
        }
    }

    /// Whether a log has intact records behind a loss that no other replica is known to have.
    #[must_use]
    pub fn needs_choice(&self) -> bool {
        self.losses().any(|loss| {
            let has_later = loss.offsets.first().is_some_and(|lost| lost.end <= loss.last_offset);
            has_later && self.other_copies(loss.partition) == OtherCopies::Uncertain
        })
    }

    /// Whether a log whose flush record is lost gets a rebuilt one. A complete copy is better, because segments show
    /// neither the exact log start offset nor what compaction has removed.
    #[must_use]
    pub fn keeps_segments(&self, tp: TopicPartition) -> bool {
        self.other_copies(tp) != OtherCopies::Complete
    }

    /// The logs that the node will not use any more: the journal has lost all their entries, or the only copy of the
    /// metadata has lost their topic. Reads the data directories.
    #[must_use]
    pub fn stray_logs(&self) -> BTreeSet<String> {
        let in_journals = || self.journals.iter().flat_map(|journal| &journal.partitions).copied();
        let mut strays = BTreeSet::new();
        if self.replaces_metadata() {
            let is_unknown = |tp: &TopicPartition| {
                *tp != TopicPartition::METADATA && self.image.partition(*tp).is_none()
            };
            strays.extend(in_journals().filter(is_unknown).map(|tp| self.name(tp)));
        }

        if self.journals().any(|journal| journal.has_unknown_entries)
            && self.metadata_error().is_none()
        {
            let known: BTreeSet<String> = in_journals().map(|tp| self.name(tp)).collect();
            let is_log = |name: &str| {
                name.rsplit_once('-').is_some_and(|(_, number)| number.parse::<u32>().is_ok())
            };
            let entries = self
                .log_dirs
                .iter()
                .flat_map(|dir| self.env.disk.read_dir(dir).unwrap_or_default());
            strays.extend(
                entries
                    .map(|entry| entry.name)
                    .filter(|name| is_log(name) && !known.contains(name)),
            );
        }
        strays
    }

    /// Whether a snapshot of the intact entries replaces the metadata log, which cannot have a gap. Retention and
    /// compaction then pause, also without a visible gap: the last changes can be lost.
    #[must_use]
    pub fn replaces_metadata(&self) -> bool {
        let metadata = TopicPartition::METADATA;
        let can_lack_entries = self.losses().any(|loss| loss.partition == metadata)
            || self.journals.first().is_some_and(|primary| primary.has_unknown_entries);
        // Without any entry, the start refuses to continue with no topics.
        let has_entries = self.image.brokers().next().is_some() || self.image.topic_count() > 0;
        can_lack_entries && has_entries && self.keeps_later_records(metadata)
    }

    /// Lets the node start without the damage.
    ///
    /// # Errors
    /// When a file cannot be written.
    pub async fn carry_out(&self) -> io::Result<()> {
        if let Ok(node) = &self.node
            && self.replaces_metadata()
        {
            node.pause_cleanup()?;
            node.continue_alone().await?;
        }

        // The damage is accepted last, so that the node cannot start after only a part of these steps.
        let keeps_records = |tp| tp != TopicPartition::METADATA && self.keeps_later_records(tp);
        let keeps_segments = |tp| self.keeps_segments(tp);
        for journal in self.journals() {
            journal
                .accept(&*self.env.disk, &keeps_records, &keeps_segments)
                .map_err(io::Error::other)?;
        }
        Ok(())
    }
}
