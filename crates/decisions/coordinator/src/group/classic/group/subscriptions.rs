//! Subscriptions of a group: the topics to which its members subscribe.

use std::collections::BTreeSet;

use chronik_protocol::records::{ConsumerProtocolSubscription, decode_consumer_protocol};

use super::{CONSUMER_PROTOCOL_TYPE, ClassicGroup};
use crate::group::modern::{TopicNames, contains_topic, topic_names};

impl ClassicGroup {
    pub(crate) fn uses_consumer_protocol(&self) -> bool {
        self.protocol_type.as_deref() == Some(CONSUMER_PROTOCOL_TYPE)
    }

    /// Whether a member can be subscribed to the topic. If the metadata of a consumer cannot be decoded, the
    /// group counts as subscribed to every topic, so that no offset is removed while it is in use.
    pub(crate) fn may_read(&self, topic: &str) -> bool {
        match &self.subscribed {
            Some(topics) => contains_topic(topics, topic),
            None => self.uses_consumer_protocol(),
        }
    }

    pub(crate) fn has_known_subscriptions(&self) -> bool {
        self.subscribed.is_some()
    }

    /// Decodes the subscriptions of this generation from the metadata of the members.
    pub(crate) fn update_subscriptions(&mut self) {
        self.subscribed = self.decode_subscriptions();
    }

    fn decode_subscriptions(&self) -> Option<TopicNames> {
        if !self.uses_consumer_protocol() {
            return None;
        }
        let mut topics = BTreeSet::new();
        for member in self.members.values() {
            let metadata = member.metadata(self.protocol.as_deref()?)?;
            let sent: ConsumerProtocolSubscription<'_> = decode_consumer_protocol(metadata).ok()?;
            topics.extend(sent.topics);
        }
        Some(topic_names(topics))
    }
}
