//! The share partitions of a group. The group records each initialization and deletion before the broker changes the state,
//! and again afterwards, so that a new coordinator can complete it.
//!
//! ```text
//! subscription, reset ─► initializing ─► initialized ─► deleting ─► (not listed)
//! ```
//!
//! **Invariant:** every share partition with state is listed, unless its topic has been deleted.

use std::collections::BTreeSet;
use std::sync::Arc;

use chronik_metadata::MetadataImage;
use chronik_protocol::records::RecordKey;
use chronik_types::{ErrorCode, LeaderEpoch, TopicId, TopicPartition};

use super::{Share, ShareGroup, record};
use crate::group::assignor::Assignment;
use crate::group::call::Call;
use crate::group::modern::{self, JOIN_EPOCH};
use crate::group::state::Groups;
use crate::group::{Effects, GroupAction, GroupError, GroupId, GroupShard};
use crate::share_state::{SharePartitionKey, coordinator_epoch};
use crate::{AppendFailure, CallContext, ClientInfo, Request, RequestId, Response};

pub(super) const KIND: i16 = RecordKey::SHARE_GROUP_STATE_PARTITION_METADATA;

/// The share partitions of a group, by the progress of their state. Deleted topics stay listed
/// until the next change.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Lists {
    pub(super) initializing: Assignment,
    pub(super) initialized: Assignment,
    /// Sorted. If such a topic is also initializing, its deletion comes first.
    pub(super) deleting: Arc<[TopicId]>,
}

/// Reads or changes the lists of the share partitions of a group. The response shows them after the change.
#[derive(Clone, Copy, Debug)]
pub struct ChangeSharePartitions<'r> {
    /// The ID of the group.
    pub group_id: &'r str,
    /// The change.
    pub change: ShareChange<'r>,
}

/// A change of the lists of share partitions.
#[derive(Clone, Copy, Debug)]
pub enum ShareChange<'r> {
    /// No change.
    None,
    /// Lists partitions whose start offsets an operator sets. The group must be empty, and is created if necessary.
    Reset(&'r [TopicPartition]),
    /// The same for a restored topic, or for one that is read without members. No member loses state, so the group need not
    /// be empty.
    Restore(&'r [TopicPartition]),
    /// Starts the deletion of these topics, or of all. The group must be empty.
    Delete(Option<&'r [TopicId]>),
    /// Reports work that is complete.
    Done {
        /// The epoch of the [`SharePartitions`] that have listed the work.
        coordinator_epoch: LeaderEpoch,
        /// Topics without state.
        deleted: &'r [TopicId],
        /// Partitions with state.
        initialized: &'r [TopicPartition],
    },
}

/// The share partitions of a group in topics that exist. All lists are sorted.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SharePartitions {
    /// The group epoch.
    pub group_epoch: i32,
    /// The leader epoch of the group's partition of `__consumer_offsets`. It fences the work of
    /// former coordinators.
    pub coordinator_epoch: LeaderEpoch,
    /// Topics whose state must be deleted.
    pub deleting: Vec<TopicId>,
    /// Partitions that need state, after the deletion of their topic.
    pub initializing: Vec<TopicPartition>,
    /// Partitions with state.
    pub initialized: Vec<TopicPartition>,
}

impl Response for Result<SharePartitions, ErrorCode> {
    fn append_failed(&mut self, failure: AppendFailure) {
        *self = Err(failure.code());
    }
}

impl Request<GroupShard> for ChangeSharePartitions<'_> {
    type Response = Result<SharePartitions, ErrorCode>;

    fn handle(
        &self,
        shard: &mut GroupShard,
        ctx: CallContext<'_>,
        id: RequestId<Self::Response>,
        _: &ClientInfo<'_>,
    ) -> Effects {
        shard.try_call(
            ctx,
            id,
            |call, groups| self.apply(call, groups).map(Ok),
            |error| Err(error.code),
        )
    }

    fn error_response(&self, code: ErrorCode, _: i16) -> Self::Response {
        Err(code)
    }
}

impl ChangeSharePartitions<'_> {
    fn apply(
        self,
        call: &mut Call<'_>,
        groups: &mut Groups,
    ) -> Result<SharePartitions, GroupError> {
        let id = self.group_id;
        if id.is_empty() {
            return Err(ErrorCode::InvalidGroupId.into());
        }

        let current_epoch =
            coordinator_epoch(call.image, id).map_or(LeaderEpoch::NONE, |(_, epoch)| epoch);
        let group = match self.change {
            // A request without a valid partition creates no group.
            ShareChange::Reset([]) if !groups.contains_key(id) => {
                return Ok(Lists::default().describe(0, current_epoch));
            }
            ShareChange::Reset(_) | ShareChange::Restore(_) => {
                modern::open::<Share>(call, groups, id, JOIN_EPOCH)?
            }
            _ => modern::find_mut::<Share>(groups, id)?,
        };

        let lists = group.own.lists.clone();
        match self.change {
            ShareChange::None => {}
            ShareChange::Reset(_) | ShareChange::Delete(_) if group.member_count() > 0 => {
                return Err(ErrorCode::NonEmptyGroup.into());
            }
            ShareChange::Restore(partitions) if group.member_count() > 0 => {
                initialize(group, call, partitions.iter().copied());
            }
            ShareChange::Reset(partitions) | ShareChange::Restore(partitions) => {
                // Stores a new group.
                group.advance_epoch(call, None);
                initialize(group, call, partitions.iter().copied());
            }
            ShareChange::Delete(topics) => {
                // The group is empty, so no member reads these partitions. Without the hash, the
                // next heartbeat lists them again if a member subscribes to them.
                store(group, call, &lists.deleting(topics));
                group.own.listed_hash = None;
                request_work(group, call);
            }
            // Another coordinator can have listed the same topics again.
            ShareChange::Done { coordinator_epoch, .. } if coordinator_epoch != current_epoch => {
                return Err(ErrorCode::NotCoordinator.into());
            }
            ShareChange::Done { deleted, initialized, .. } => {
                store(group, call, &lists.after(deleted, initialized));
                group.own.is_target_complete = false;
            }
        }

        Ok(group.own.lists.existing(call.image).describe(group.group_epoch(), current_epoch))
    }
}

impl Lists {
    /// The lists without deleted topics.
    fn existing(&self, image: &MetadataImage) -> Self {
        let exists = |tp: &TopicPartition| image.topic(tp.topic_id).is_some();
        Self {
            initializing: self.initializing.iter().filter(exists).collect(),
            initialized: self.initialized.iter().filter(exists).collect(),
            deleting: self
                .deleting
                .iter()
                .copied()
                .filter(|id| image.topic(*id).is_some())
                .collect(),
        }
    }

    /// The lists at the start of a deletion of these topics, or of all.
    fn deleting(&self, topics: Option<&[TopicId]>) -> Self {
        let topics: Option<BTreeSet<_>> = topics.map(|topics| topics.iter().collect());
        let stays = |id: &TopicId| topics.as_ref().is_some_and(|topics| !topics.contains(id));
        let listed = self.initializing.topics().chain(self.initialized.topics()).map(|(id, _)| id);
        let deleting: BTreeSet<_> =
            listed.filter(|id| !stays(id)).chain(self.deleting.iter().copied()).collect();

        Self {
            initializing: self.initializing.iter().filter(|tp| stays(&tp.topic_id)).collect(),
            initialized: self.initialized.iter().filter(|tp| stays(&tp.topic_id)).collect(),
            deleting: deleting.into_iter().collect(),
        }
    }

    /// The lists after these deletions and initializations. A partition stays initializing while
    /// its topic is still to be deleted.
    fn after(&self, deleted: &[TopicId], initialized: &[TopicPartition]) -> Self {
        let deleted = BTreeSet::from_iter(deleted);
        let done = BTreeSet::from_iter(initialized);
        let deleting: Arc<[_]> =
            self.deleting.iter().copied().filter(|id| !deleted.contains(id)).collect();

        let is_done = |tp: &TopicPartition| {
            done.contains(tp) && deleting.binary_search(&tp.topic_id).is_err()
        };
        Self {
            initializing: self.initializing.iter().filter(|tp| !is_done(tp)).collect(),
            initialized: self
                .initialized
                .iter()
                .chain(self.initializing.iter().filter(is_done))
                .collect(),
            deleting: Arc::clone(&deleting),
        }
    }

    fn describe(&self, group_epoch: i32, coordinator_epoch: LeaderEpoch) -> SharePartitions {
        SharePartitions {
            group_epoch,
            coordinator_epoch,
            deleting: self.deleting.to_vec(),
            initializing: self.initializing.iter().collect(),
            initialized: self.initialized.iter().collect(),
        }
    }
}

/// Starts the initialization of the subscribed partitions that are not listed. The group epoch must be up to date.
pub(super) fn initialize_subscribed(group: &mut ShareGroup, call: &mut Call<'_>) {
    let hash = Some(group.metadata_hash());
    if group.own.listed_hash == hash {
        return;
    }
    group.own.listed_hash = hash;

    let image = call.image;
    let topics = group.own.topics.clone();
    let partitions = topics.names().filter_map(|name| image.topic_named(name)).flat_map(|topic| {
        topic
            .partitions
            .iter()
            .map(|(partition, _)| TopicPartition { topic_id: topic.id, partition })
    });
    initialize(group, call, partitions);
}

fn initialize(
    group: &mut ShareGroup,
    call: &mut Call<'_>,
    partitions: impl Iterator<Item = TopicPartition>,
) {
    let lists = group.own.lists.clone();
    let new = partitions.filter(|tp| !lists.initialized.contains(*tp));
    let initializing: Assignment = lists.initializing.iter().chain(new).collect();
    if initializing != lists.initializing {
        store(group, call, &Lists { initializing, ..lists });
        request_work(group, call);
    }
}

fn store(group: &mut ShareGroup, call: &mut Call<'_>, lists: &Lists) {
    let lists = lists.existing(call.image);
    if lists != group.own.lists {
        let value = record::encode_lists(&lists, call.image);
        group.append(call, KIND, None, Some(value));
        group.own.lists = lists;
    }
}

/// Asks the broker for the initializations and deletions, if there are any.
pub(super) fn request_work(group: &ShareGroup, call: &mut Call<'_>) {
    let lists = &group.own.lists;
    if !lists.initializing.is_empty() || !lists.deleting.is_empty() {
        call.effects.act(GroupAction::SettleSharePartitions(GroupId::clone(&group.id)));
    }
}

impl GroupShard {
    /// The initialized share partitions of all share groups in the topics of `image`, sorted.
    #[must_use]
    pub fn share_partitions(&self, image: &MetadataImage) -> Vec<SharePartitionKey> {
        let groups = self.groups.values().filter_map(|group| group.get::<ShareGroup>());
        let keys = groups.flat_map(|group| {
            let key = |tp| SharePartitionKey { group: GroupId::clone(&group.id), tp };
            group.own.lists.initialized.iter().map(key)
        });
        keys.filter(|key| image.topic(key.tp.topic_id).is_some()).collect()
    }
}
