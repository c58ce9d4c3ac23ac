//! Nodes whose process may have ended, for the crash detector.

use std::collections::BTreeMap;

use chronik_types::BrokerId;
use parking_lot::Mutex;
use tokio::sync::Notify;

/// The reason to suspect a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Symptom {
    /// It has refused a connection. It can have been down for a long time.
    Refused,
    /// A connection with it has just ended.
    Disconnected,
}

/// A set with one waiting consumer. A node is in it once, so its size is limited.
#[derive(Debug, Default)]
pub(crate) struct Suspects {
    nodes: Mutex<BTreeMap<BrokerId, Symptom>>,
    added: Notify,
}

impl Suspects {
    pub fn add(&self, node: BrokerId, symptom: Symptom) {
        let mut nodes = self.nodes.lock();
        let known = nodes.entry(node).or_insert(symptom);
        *known = symptom.max(*known);
        self.added.notify_one();
    }

    /// Removes and returns a node. Waits while there is none.
    pub async fn next(&self) -> (BrokerId, Symptom) {
        loop {
            let added = self.added.notified();
            if let Some(suspect) = self.nodes.lock().pop_first() {
                return suspect;
            }
            added.await;
        }
    }
}
