//! Features: the parts of a broker that the core knows only by this interface.

use std::fmt;
use std::ops::Range;
use std::sync::{Arc, OnceLock, Weak};

use chronik_config_keys::TopicConfig;
use chronik_controller::{Request, Response};
use chronik_metadata::{MetadataDelta, MetadataImage, Topic};
use chronik_peer::Message;
use chronik_types::{Monotonic, Offset, TopicPartition, Uuid};
use futures_util::future::BoxFuture;
use prometheus_client::encoding::DescriptorEncoder;

use crate::controller::client::ControllerError;
use crate::partition::Partition;
use crate::partition::mode::{PartitionMode, TopicMode};
use crate::problem::{Kind, Problem};

/// What a leader knows about the records of its partition. The worst state is the greatest.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Integrity {
    /// No check or read has found damage.
    Intact,
    /// The leader has not yet looked for missing objects in the object store.
    Unchecked,
    /// An object with records that have left the disk is missing or damaged.
    DamagedObject,
    /// A segment is damaged, and not yet repaired.
    DamagedSegment,
}

/// What a feature adds to a node. The core and monitoring ask all features in the order of their list.
pub trait Feature: Send + Sync {
    /// Runs its tasks, from the registration of the node until it stops.
    fn run(self: Arc<Self>) -> BoxFuture<'static, ()>;

    /// The kinds of messages from other nodes that it handles.
    fn message_kinds(&self) -> &'static [u16] {
        &[]
    }

    /// Handles such a message; `None` if it is malformed.
    fn handle<'a>(&'a self, _: &'a Message) -> BoxFuture<'a, Option<Message>> {
        Box::pin(async { None })
    }

    /// Changes how the logs of a topic are cleaned. The result depends only on the arguments.
    fn set_topic_mode(&self, _: &MetadataImage, _: &Topic, _: &TopicConfig, _: &mut TopicMode) {}

    /// Changes who writes a partition, and where its older records are. The result depends only on the arguments.
    /// The caller has locked the image, so [`Core::image`](crate::Core::image) could deadlock.
    fn set_partition_mode(
        &self,
        _: &MetadataImage,
        _: &Topic,
        _: TopicPartition,
        _: &mut PartitionMode,
    ) {
    }

    /// Handles a change from the first image to the second, which the core has applied. A feature whose modes change
    /// passes the partitions to `Partitions::apply_image`, and the topics to `Partitions::reconfigure`.
    fn image_changed(&self, _: &MetadataImage, _: &MetadataImage, _: &MetadataDelta) {}

    /// Whether a share group has workers that have not joined it. They prevent its reset and deletion, as members do.
    fn has_workers<'a>(&'a self, _: &'a str) -> BoxFuture<'a, bool> {
        Box::pin(async { false })
    }

    /// Whether the damaged segment with this base offset has records that cannot be restored.
    fn has_lost(&self, _: TopicPartition, _: Offset) -> bool {
        false
    }

    /// What it knows about the records of a led partition. If they are unchecked, their check begins.
    fn check_integrity(&self, _: &Partition) -> Integrity {
        Integrity::Intact
    }

    /// Deletes its files in the object store that a catalog proves to be garbage. Called on one broker of the cluster.
    fn collect_garbage<'a>(&'a self, _: Collection<'a>) -> BoxFuture<'a, Result<(), FeatureError>> {
        Box::pin(async { Ok(()) })
    }

    /// Describes its missing or damaged files in a catalog, for the dry run of a restore. An error is a failure of the
    /// object store, which says nothing about the files.
    fn check_stored_files<'a>(
        &'a self,
        _: &'a MetadataImage,
    ) -> BoxFuture<'a, Result<Vec<String>, FeatureError>> {
        Box::pin(async { Ok(Vec::new()) })
    }

    /// Commits its metadata from a catalog, before a restore creates the topics. A restore can repeat the call.
    fn restore<'a>(&'a self, _: &'a MetadataImage) -> BoxFuture<'a, Result<(), FeatureError>> {
        Box::pin(async { Ok(()) })
    }

    /// Records that an operator gives up these offsets, before placeholders replace them. An error prevents the
    /// replacement. Each replica can make the call, also repeatedly.
    fn prepare_give_up(
        &self,
        _: TopicPartition,
        _: Range<i64>,
    ) -> BoxFuture<'_, Result<(), FeatureError>> {
        Box::pin(async { Ok(()) })
    }

    /// All kinds of its problems.
    fn problem_kinds(&self) -> &'static [Kind];

    /// The problems on this node that are known without I/O and without a visit of partitions. Called for each report.
    fn known_problems(&self) -> Vec<Problem> {
        Vec::new()
    }

    /// The other problems. Called every few seconds, on a thread that can block.
    fn measured_problems(&self) -> Vec<Problem> {
        Vec::new()
    }

    /// Writes its metrics for a scrape.
    fn encode_metrics(&self, encoder: &mut DescriptorEncoder<'_>) -> fmt::Result;
}

/// The reason why a feature has not done its part of a collection, restore or repair. The texts are for the operator.
#[derive(Debug, thiserror::Error)]
pub enum FeatureError {
    /// A request to the object store has failed.
    #[error("{0}")]
    Store(String),
    /// The controller has not confirmed a change of the feature's metadata.
    #[error("{0}")]
    NotCommitted(String),
    #[error("the node is stopping")]
    Stopping,
}

/// The basis of one garbage collection in the object store.
#[derive(Clone, Copy)]
pub struct Collection<'a> {
    /// The image in the oldest catalog that is kept.
    pub catalog: &'a MetadataImage,
    /// The number of that catalog.
    pub number: u64,
    /// The clusters that this one has taken over. Their files are collected too.
    pub taken_over: &'a [Uuid],
}

/// The features of a node. The references are weak, because each feature has the core. Clones share the list.
#[derive(Clone, Default)]
pub struct FeatureList(Arc<OnceLock<Vec<Weak<dyn Feature>>>>);

impl FeatureList {
    /// Sets the list. Called once, before a partition is opened.
    pub fn set(&self, features: &[Arc<dyn Feature>]) {
        self.0.get_or_init(|| features.iter().map(Arc::downgrade).collect());
    }

    pub fn iter(&self) -> impl Iterator<Item = Arc<dyn Feature>> {
        self.0.get().into_iter().flatten().filter_map(Weak::upgrade)
    }

    /// Calls [`Feature::collect_garbage`] of each feature, up to the first error.
    pub async fn collect_garbage(&self, collection: Collection<'_>) -> Result<(), FeatureError> {
        for feature in self.all()? {
            feature.collect_garbage(collection).await?;
        }
        Ok(())
    }

    /// Calls [`Feature::check_stored_files`] of each feature, up to the first error.
    pub async fn check_stored_files(
        &self,
        catalog: &MetadataImage,
    ) -> Result<Vec<String>, FeatureError> {
        let mut faults = Vec::new();
        for feature in self.all()? {
            faults.extend(feature.check_stored_files(catalog).await?);
        }
        Ok(faults)
    }

    /// Calls [`Feature::restore`] of each feature, up to the first error.
    pub async fn restore(&self, catalog: &MetadataImage) -> Result<(), FeatureError> {
        for feature in self.all()? {
            feature.restore(catalog).await?;
        }
        Ok(())
    }

    /// Calls [`Feature::prepare_give_up`] of each feature, up to the first error.
    pub async fn prepare_give_up(
        &self,
        tp: TopicPartition,
        offsets: Range<i64>,
    ) -> Result<(), FeatureError> {
        for feature in self.all()? {
            feature.prepare_give_up(tp, offsets.clone()).await?;
        }
        Ok(())
    }

    /// Fails if a stopping node has dropped a feature. A restore or a repair must not succeed without its part.
    fn all(&self) -> Result<Vec<Arc<dyn Feature>>, FeatureError> {
        let features: Option<_> = self.0.get().into_iter().flatten().map(Weak::upgrade).collect();
        features.ok_or(FeatureError::Stopping)
    }
}

/// The right on the cluster that an API of a feature requires.
pub struct ClusterRight {
    pub operation: chronik_security::acl::Operation,
    /// The message for a client without it.
    pub denial: &'static str,
}

/// The authorized client of such an API.
pub trait Caller: Sync {
    /// Whether the client has this right on a topic.
    fn may(&self, operation: chronik_security::acl::Operation, topic: &str) -> bool;

    /// Whether the client may create a topic with this name.
    fn may_create(&self, topic: &str) -> bool;

    /// Whether the client may describe a group.
    fn may_describe_group(&self, group: &str) -> bool;

    /// Adds a change that has not passed the controller to the audit log and the event log.
    fn audit_change(&self, change: &crate::audit::Change, outcome: crate::audit::Outcome);

    /// Sends a change to the active controller in the name of the client, unless its rights have changed.
    fn change(
        &self,
        request: Request,
        deadline: Monotonic,
    ) -> BoxFuture<'_, Result<Response, ControllerError>>;
}
