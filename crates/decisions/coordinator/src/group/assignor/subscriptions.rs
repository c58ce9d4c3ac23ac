//! Index of the distinct subscriptions of a group. Members, subscriptions and topics are numbered from 0.

use std::collections::{BTreeMap, HashMap};

use chronik_types::TopicId;

use super::Subscriber;

/// The distinct subscriptions of a group, and their topics.
pub(super) struct Subscriptions {
    /// The members of each subscription, in ascending order.
    pub(super) members: Vec<Vec<usize>>,
    /// The subscription of each member.
    pub(super) of_member: Vec<usize>,
    /// The subscribed topics, in the order of their first occurrence.
    pub(super) topics: Vec<SubscribedTopic>,
    topic_numbers: HashMap<TopicId, usize>,
}

/// A topic with at least one subscriber.
pub(super) struct SubscribedTopic {
    pub(super) id: TopicId,
    /// The subscriptions that contain the topic, in ascending order.
    pub(super) subscriptions: Vec<usize>,
}

impl Subscriptions {
    pub(super) fn new(members: &[Subscriber<'_>]) -> Self {
        let mut index = Self {
            members: Vec::new(),
            of_member: Vec::with_capacity(members.len()),
            topics: Vec::new(),
            topic_numbers: HashMap::new(),
        };

        // Members with equal subscriptions usually share one slice, so its address saves the
        // comparison of the topics.
        let mut by_address = HashMap::new();
        let mut by_topics = BTreeMap::new();
        for (number, member) in members.iter().enumerate() {
            let subscription =
                *by_address.entry(std::ptr::from_ref(member.topics)).or_insert_with(|| {
                    *by_topics.entry(member.topics).or_insert_with(|| index.add(member.topics))
                });
            index.of_member.push(subscription);
            if let Some(members) = index.members.get_mut(subscription) {
                members.push(number);
            }
        }
        index
    }

    fn add(&mut self, topics: &[TopicId]) -> usize {
        let subscription = self.members.len();
        self.members.push(Vec::new());
        for &id in topics {
            let number = *self.topic_numbers.entry(id).or_insert(self.topics.len());
            match self.topics.get_mut(number) {
                Some(topic) => topic.subscriptions.push(subscription),
                None => self.topics.push(SubscribedTopic { id, subscriptions: vec![subscription] }),
            }
        }
        subscription
    }

    /// The number of a topic, if this member subscribes to it.
    pub(super) fn topic_of(&self, member: usize, id: TopicId) -> Option<usize> {
        let number = *self.topic_numbers.get(&id)?;
        let subscriptions = &self.topics.get(number)?.subscriptions;
        subscriptions.binary_search(self.of_member.get(member)?).is_ok().then_some(number)
    }

    /// The subscribers of a topic: one list for each subscription.
    pub(super) fn subscribers(&self, topic: &SubscribedTopic) -> impl Iterator<Item = &[usize]> {
        topic.subscriptions.iter().filter_map(|number| self.members.get(*number)).map(Vec::as_slice)
    }

    pub(super) fn subscriber_count(&self, topic: &SubscribedTopic) -> usize {
        self.subscribers(topic).map(<[usize]>::len).sum()
    }
}
