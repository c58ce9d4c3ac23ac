//! Acknowledgements of a follower, collected until a group commit is complete.

use std::collections::BTreeMap;

use chronik_types::TopicPartition;

use crate::messages::{PartitionAck, ToLeader};

/// The acknowledgements for one leader: the newest of each partition, sent in one message.
#[derive(Debug, Default)]
pub struct AckBatch {
    acks: BTreeMap<TopicPartition, PartitionAck>,
}

impl AckBatch {
    /// Adds an acknowledgement, if there is one. It replaces an earlier one of the same partition.
    pub fn extend(&mut self, ack: Option<PartitionAck>) {
        self.acks.extend(ack.map(|ack| (ack.tp, ack)));
    }

    /// Takes the message to send. `None` if there are no acknowledgements.
    pub fn take(&mut self) -> Option<ToLeader> {
        if self.acks.is_empty() {
            return None;
        }
        Some(ToLeader::Acks(std::mem::take(&mut self.acks).into_values().collect()))
    }
}
