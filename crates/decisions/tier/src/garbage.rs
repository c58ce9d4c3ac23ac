//! Decisions of the collector: the catalogs and objects that an old catalog, the base, proves to be
//! garbage.
//!
//! **Invariant:** an object is garbage only if no pointer after the base can add it
//! ([`Sweep::candidate`], [`Sharing::check`]), and no pointer in the base reaches it ([`Reachable::check`]).
//!
//! **Not here:** the choice of the base (`catalog`), and the right to delete (`ownership`).

use std::cmp::Ordering;
use std::collections::{BTreeMap, BTreeSet};

use chronik_metadata::MetadataImage;
use chronik_metadata::record::{TakenOver, TierCatalog, TierObject};
use chronik_types::{TopicId, TopicPartition, Uuid};

use crate::names::ObjectName;
use crate::{KeepReason, Objects, Trailer, mutations};

/// The collection under one cluster ID.
#[derive(Clone, Copy, Debug)]
pub struct Sweep {
    cluster: Uuid,
    /// The number of the base, or of the catalog of the takeover.
    first_kept: u64,
    is_taken_over: bool,
}

impl Sweep {
    /// The collection under the ID of this cluster. `current` is its image after the latest listing.
    ///
    /// # Errors
    /// The reason to keep everything.
    pub fn own(
        cluster: Uuid,
        base: &TierCatalog,
        current: &MetadataImage,
    ) -> Result<Self, KeepReason> {
        if base.number <= current.tier_state().claimed {
            return Err(KeepReason::Claimed);
        }
        Ok(Self { cluster, first_kept: base.number, is_taken_over: false })
    }

    /// The collection under an ID that a restore has taken over. `listed` has the catalogs of that
    /// ID, in order.
    ///
    /// # Errors
    /// The reason to keep everything under that ID.
    pub fn taken_over(taken: &TakenOver, listed: &[TierCatalog]) -> Result<Self, KeepReason> {
        let cluster = taken.cluster_id.into();
        match listed.last().map(|last| last.number.cmp(&taken.catalog)) {
            None | Some(Ordering::Less) => Err(KeepReason::TakeoverNotListed),
            Some(Ordering::Greater) => Err(KeepReason::UsedByOtherCluster),
            Some(Ordering::Equal) => {
                Ok(Self { cluster, first_kept: taken.catalog, is_taken_over: true })
            }
        }
    }

    /// The ID with which the names begin.
    #[must_use]
    pub fn cluster(&self) -> Uuid {
        self.cluster
    }

    /// Decides whether a catalog is garbage.
    ///
    /// # Errors
    /// The reason to keep the catalog.
    pub fn check_catalog(&self, catalog: &TierCatalog) -> Result<(), KeepReason> {
        if catalog.number >= self.first_kept {
            return Err(KeepReason::RestorePoint);
        }
        Ok(())
    }

    /// The object with a listed name, if no pointer after the base can add it.
    ///
    /// # Errors
    /// The reason to keep the object, whatever the base reaches.
    pub fn candidate(&self, base: &MetadataImage, listed: &str) -> Result<ObjectName, KeepReason> {
        let name = ObjectName::parse(self.cluster, listed).ok_or(KeepReason::UnknownName)?;
        // No catalog is written during a restore, so the base has all restored pointers. No later
        // pointer can add an object with another ID.
        if self.is_taken_over {
            return Ok(name);
        }

        let generation = base.pointer(name.tp).map_or(0, |pointer| pointer.generation);
        match base.topic(name.tp.topic_id) {
            // Only the pointer of its own generation can add an object, and generations never restart.
            Some(_) if name.generation > generation && !mutations::collect_later_generation() => {
                Err(KeepReason::LaterGeneration)
            }
            // With an earlier catalog number, the topic existed before the base, so it was deleted.
            None if name.catalog >= self.first_kept && !mutations::collect_new_topic() => {
                Err(KeepReason::LaterTopic)
            }
            _ => Ok(name),
        }
    }

    /// The partition of a listed object that its next pointer could still add. The upload is running, or it was
    /// abandoned. Such an object becomes a candidate only after that generation.
    #[must_use]
    pub fn uncommitted(&self, current: &MetadataImage, listed: &str) -> Option<TopicPartition> {
        let name = ObjectName::parse(self.cluster, listed)?;
        let generation = current.pointer(name.tp).map_or(0, |pointer| pointer.generation);
        (generation.checked_add(1) == Some(name.generation)).then_some(name.tp)
    }
}

/// The topics whose objects can also belong to another topic, through a restore.
#[derive(Debug, Default)]
pub struct Sharing {
    /// The base does not show which of their objects are needed.
    kept: BTreeSet<TopicId>,
    /// For each origin, the other topics that can reach its objects in the base.
    readers: BTreeMap<TopicId, BTreeSet<TopicId>>,
}

impl Sharing {
    /// `current` must show that the collection has begun. The controller then refuses each further restore of an earlier
    /// state than the base.
    #[must_use]
    pub fn new(base: &MetadataImage, current: &MetadataImage) -> Self {
        let mut sharing = Self::default();
        for pointer in base.pointers() {
            for origin in pointer.origins() {
                sharing.readers.entry(origin).or_default().insert(pointer.tp().topic_id);
            }
        }

        for restore in current.topic_restores().filter(|_| !mutations::collect_restored_topic()) {
            sharing.kept.extend(restore.origins.iter().copied().map(TopicId::from));
        }
        // A base that has the topic protects its later pointers like those of any other.
        for deleted in current.deleted_topics().filter(|topic| base.topic(topic.id()).is_none()) {
            sharing.kept.insert(deleted.id());
            sharing.kept.extend(deleted.pointers.values().flat_map(|pointer| pointer.origins()));
        }
        sharing
    }

    /// Decides whether the base shows all that need an object.
    ///
    /// # Errors
    /// The reason to keep the object, whatever the base reaches.
    pub fn check(&self, name: &ObjectName) -> Result<(), KeepReason> {
        if self.kept.contains(&name.tp.topic_id) {
            return Err(KeepReason::Restorable);
        }
        Ok(())
    }

    /// The partitions whose pointers in the base can reach objects in this folder.
    pub fn readers(&self, folder: TopicPartition) -> impl Iterator<Item = TopicPartition> {
        let others = self.readers.get(&folder.topic_id).into_iter().flatten();
        let others = others.map(move |id| TopicPartition { topic_id: *id, ..folder });
        std::iter::once(folder).chain(others)
    }
}

/// The objects that the base reaches in one partition, as far as their lists have been read.
#[derive(Debug)]
pub struct Reachable {
    tp: TopicPartition,
    names: BTreeSet<ObjectName>,
    /// Empty, or begins with a list. `None` if the base has no pointer.
    remaining: Option<Objects>,
}

impl Reachable {
    /// Begins at the pointer of the partition in the base.
    #[must_use]
    pub fn new(base: &MetadataImage, tp: TopicPartition) -> Self {
        let remaining = base.pointer(tp).map(|pointer| Objects::new(pointer, pointer.log_start));
        let mut reachable = Self { tp, names: BTreeSet::new(), remaining };
        reachable.advance_to_list();
        reachable
    }

    /// The partition.
    #[must_use]
    pub fn tp(&self) -> TopicPartition {
        self.tp
    }

    /// The next list whose trailer is needed.
    #[must_use]
    pub fn unread_list(&self) -> Option<TierObject> {
        self.remaining.as_ref()?.first()
    }

    /// Adds the objects from the trailer of [`Self::unread_list`].
    pub fn expand(&mut self, trailer: &Trailer) {
        if let Some(remaining) = &mut self.remaining {
            remaining.expand(trailer);
        }
        self.advance_to_list();
    }

    fn advance_to_list(&mut self) {
        let Some(remaining) = &mut self.remaining else { return };
        while let Some(object) = remaining.first() {
            self.names.insert(ObjectName::of(self.tp, &object));
            if object.is_list {
                return;
            }
            remaining.skip();
        }
    }

    /// Decides whether this partition can do without a [candidate](Sweep::candidate) in one of the folders that it reads.
    ///
    /// # Errors
    /// The reason to keep the object.
    pub fn check(&self, name: &ObjectName) -> Result<(), KeepReason> {
        let is_same = name.tp.partition == self.tp.partition;
        assert!(is_same, "each object of another partition would look like garbage");

        if self.names.contains(name) {
            return Err(KeepReason::Reached);
        }
        if self.unread_list().is_some() {
            return Err(KeepReason::UnreadList);
        }
        Ok(())
    }
}
