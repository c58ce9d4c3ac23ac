//! A partition of the model test: its log and the states in which it can be recovered.

use std::collections::VecDeque;
use std::sync::Arc;

use chronik_log::{Log, LogConfig, LogListener};
use chronik_types::{Offset, TopicId, TopicPartition, Uuid};
use parking_lot::Mutex;

use super::expected::ExpectedLog;

#[derive(Default)]
pub(super) struct Listener {
    pub(super) notified_end: Mutex<i64>,
}

impl LogListener for Listener {
    fn on_durable(&self, durable_end: Offset) {
        let mut notified_end = self.notified_end.lock();
        *notified_end = (*notified_end).max(durable_end.0);
    }
}

/// A log and the states in which it can be after a crash.
pub(super) struct Partition {
    pub(super) id: TopicPartition,
    pub(super) name: String,
    pub(super) config: Arc<LogConfig>,
    pub(super) log: Option<Arc<Log>>,
    pub(super) listener: Arc<Listener>,
    /// The first state is durable. Each later one follows one more submission; `true` marks an
    /// append.
    pub(super) history: VecDeque<(bool, ExpectedLog)>,
    pub(super) incarnation: u8,
}

impl Partition {
    pub(super) fn now(&self) -> &ExpectedLog {
        &self.history.back().unwrap().1
    }

    pub(super) fn log(&self) -> &Arc<Log> {
        self.log.as_ref().unwrap()
    }

    pub(super) fn submitted(&mut self, is_append: bool, state: ExpectedLog) {
        self.history.push_back((is_append, state));
    }

    /// Records that all submissions are durable.
    pub(super) fn all_durable(&mut self) {
        let last = self.history.pop_back().unwrap();
        self.history.clear();
        self.history.push_back(last);
    }

    /// Records that appends up to the durable end offset are durable, unless a truncation followed
    /// them.
    pub(super) fn learn_durable(&mut self) {
        let durable = self.log().durable_end().0;
        let mut known = 0;
        for (index, (is_append, state)) in self.history.iter().enumerate().rev() {
            if index == 0 || !is_append {
                break;
            }
            if state.end <= durable {
                known = index;
                break;
            }
        }
        self.history.drain(..known);
    }
}

pub(super) fn partition_id(index: usize, incarnation: u8) -> TopicPartition {
    let topic_id = TopicId(Uuid::from_entropy([index as u8 + 10 + incarnation * 10; 16]));
    TopicPartition { topic_id, partition: index as i32 }
}
