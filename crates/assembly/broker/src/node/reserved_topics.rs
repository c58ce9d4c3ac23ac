//! Topics that a setup is about to create.
//!
//! A producer that is already retrying reaches a node before its setup does. Automatic creation would give such a topic the
//! defaults of the broker, and so a retention where the setup has compaction.

use std::{collections::BTreeSet, sync::Arc};

use parking_lot::Mutex;

use crate::{Broker, Node};

/// The names that this node does not create automatically.
#[derive(Default)]
pub(crate) struct ReservedTopics(Mutex<BTreeSet<String>>);

impl ReservedTopics {
    pub fn contains(&self, name: &str) -> bool {
        self.0.lock().contains(name)
    }
}

/// Reserves each name until its topic exists. Topics that are deleted later are created automatically like any other.
pub(crate) fn reserve(broker: &Arc<Broker>, names: Vec<String>) {
    if names.is_empty() {
        return;
    }
    broker.reserved_topics.0.lock().extend(names.iter().cloned());
    broker.spawn(release_when_created(Arc::clone(broker), names));
}

async fn release_when_created(broker: Arc<Broker>, names: Vec<String>) {
    let mut committed = broker.committed.clone();
    for name in names {
        let created = committed.wait_for(|state| state.image.topic_named(&name).is_some());
        if created.await.is_err() {
            return;
        }
        broker.reserved_topics.0.lock().remove(&name);
    }
}

impl Node {
    /// Ends the reservations of [`crate::Starting::reserve_topics`], because no setup will create these topics.
    pub fn release_topics(&self) {
        self.broker.reserved_topics.0.lock().clear();
    }
}
