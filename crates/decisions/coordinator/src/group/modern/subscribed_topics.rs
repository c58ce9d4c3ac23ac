//! Topics to which the members of a group subscribe, and the hash that shows when they change.

use std::collections::HashMap;
use std::hash::Hasher as _;
use std::sync::Arc;

use chronik_metadata::{BatchId, MetadataImage};
use chronik_types::TopicId;
use siphasher::sip::SipHasher13;

use crate::group::call::Call;
use crate::persistent_map::PersistentMap;

/// Names of topics, sorted and without duplicates.
pub(in crate::group) type TopicNames = Arc<[Arc<str>]>;

pub(in crate::group) fn topic_names(names: impl IntoIterator<Item: AsRef<str>>) -> TopicNames {
    let mut names: Vec<Arc<str>> = names.into_iter().map(|name| name.as_ref().into()).collect();
    names.sort_unstable();
    names.dedup();
    names.into()
}

pub(in crate::group) fn contains_topic(names: &TopicNames, topic: &str) -> bool {
    names.binary_search_by(|name| (**name).cmp(topic)).is_ok()
}

/// The union of lists of topics. Cloning is O(1) after [`Self::hash`].
#[derive(Clone, Debug, Default)]
pub(in crate::group) struct SubscribedTopics {
    /// The number of uses of each list.
    lists: PersistentMap<TopicNames, usize>,
    /// The number of different lists with each topic.
    names: PersistentMap<Arc<str>, usize>,
    /// The last hash, with the last change of topics before it.
    hash: Option<(BatchId, u64)>,
    /// The topics that were added or removed since then.
    toggled: Vec<Arc<str>>,
}

impl SubscribedTopics {
    /// Replaces a list by an equal one of the union, so that members share it.
    pub fn intern(&self, list: &mut TopicNames) {
        if let Some((shared, _)) = self.lists.get_key_value(&*list) {
            *list = Arc::clone(shared);
        }
    }

    /// Replaces one use of a list; `None` only adds or only removes one.
    pub fn replace(&mut self, old: Option<&TopicNames>, new: Option<&TopicNames>) {
        if old.zip(new).is_some_and(|(old, new)| Arc::ptr_eq(old, new)) {
            return;
        }

        // The counts of names change only at the first and the last use of a list.
        let mut toggled = Vec::new();
        if let Some(new) = new
            && self.lists.increment(new)
        {
            toggled.extend(new.iter().filter(|name| self.names.increment(name)));
        }
        if let Some(old) = old
            && self.lists.decrement(old)
        {
            toggled.extend(old.iter().filter(|name| self.names.decrement(name)));
        }

        if self.hash.is_some() {
            self.toggled.extend(toggled.into_iter().cloned());
        }
    }

    pub fn contains(&self, topic: &str) -> bool {
        self.names.contains_key(topic)
    }

    /// All topics, ordered by name. They need not exist.
    pub fn names(&self) -> impl Iterator<Item = &Arc<str>> {
        self.names.keys()
    }

    /// The hash of the IDs, names and partition counts of the topics that exist; 0 if none does. It is computed
    /// again only after a change of topics.
    pub fn hash(&mut self, call: &Call<'_>) -> i64 {
        // With XOR, the same operation adds a topic to the hash and removes it.
        let toggle = |hash: u64, name: &Arc<str>| hash ^ topic_hash(call.image, name);
        let changed_at = call.topics.changed_at();
        let toggled = std::mem::take(&mut self.toggled);
        let hash = match self.hash {
            Some((at, hash)) if at == changed_at => toggled.iter().fold(hash, toggle),
            _ => self.names().fold(0, toggle),
        };
        self.hash = Some((changed_at, hash));
        hash.cast_signed()
    }
}

/// Records contain the result. If the function changes, all groups rebalance once.
fn topic_hash(image: &MetadataImage, name: &str) -> u64 {
    let Some(topic) = image.topic_named(name) else { return 0 };
    let mut hasher = SipHasher13::new();
    hasher.write(&topic.id.0.0);
    hasher.write(&(topic.partitions.len() as u64).to_be_bytes());
    hasher.write(name.as_bytes());
    hasher.finish()
}

/// The IDs of the subscribed topics of each member, for an assignor. Equal subscriptions are resolved once.
#[derive(Debug)]
pub(in crate::group) struct Subscriptions {
    distinct: Vec<Vec<TopicId>>,
    /// The index in `distinct` for each member.
    members: Vec<usize>,
}

impl Subscriptions {
    /// Each member subscribes to the union of its lists, which are [interned](SubscribedTopics::intern).
    pub fn resolve<'m, const N: usize>(
        image: &MetadataImage,
        members: impl Iterator<Item = [Option<&'m TopicNames>; N]>,
    ) -> Self {
        let mut distinct = Vec::new();
        let mut by_address = HashMap::new();
        let index = |lists: [Option<&TopicNames>; N]| {
            let addresses = lists.map(|list| list.map(|list| list.as_ptr()));
            *by_address.entry(addresses).or_insert_with(|| {
                distinct.push(topic_ids(image, &lists));
                distinct.len() - 1
            })
        };
        let members = members.map(index).collect();
        Self { distinct, members }
    }

    /// The topics of each member, in order.
    pub fn iter(&self) -> impl Iterator<Item = &[TopicId]> {
        self.members.iter().filter_map(|index| self.distinct.get(*index)).map(Vec::as_slice)
    }
}

/// The IDs of the existing topics in these lists, sorted and without duplicates.
fn topic_ids(image: &MetadataImage, lists: &[Option<&TopicNames>]) -> Vec<TopicId> {
    let names = lists.iter().flatten().flat_map(|list| list.iter());
    let topics = names.filter_map(|name| image.topic_named(name));
    let mut ids: Vec<_> = topics.map(|topic| topic.id).collect();
    ids.sort_unstable();
    ids.dedup();
    ids
}
