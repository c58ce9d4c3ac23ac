//! History of all client operations. Checks that need only earlier events run immediately; the others run at the end
//! (`checks`).

mod groups;
pub mod log;
pub mod mirror;
mod schemas;
mod transactions;

use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, BTreeSet};

use chronik_types::{Acks, Offset, TopicPartition, Uuid};

pub use self::groups::{DeadLetter, GroupHistory, Protocol, Resource, Subscription, Task};
pub use self::schemas::SchemaHistory;
pub use self::transactions::{Ending, GroupPartition, Transaction, TransactionId};
use super::plan::GroupKind;
use super::trace;
use crate::checkers::leaders::Leaders;

/// Node ID of a broker.
pub type NodeId = u64;
/// Unique content of a record.
pub type Token = u64;
/// The token of transaction markers and dead letters, which no client has sent.
const MARKER: Token = 0;

/// Outcome of a sent record.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Outcome {
    /// The record can exist or not.
    Unknown,
    /// Rejected: it must never be readable.
    Rejected,
    /// Acknowledged at this offset.
    Acked(Offset),
    /// Acknowledged as a duplicate of an earlier attempt.
    AckedDuplicate,
}

/// A record that was sent.
#[derive(Clone, Copy, Debug)]
pub struct Sent {
    pub tp: TopicPartition,
    pub acks: Acks,
    /// For an idempotent producer.
    pub sequence: Option<Sequence>,
    /// Only in compacted topics.
    pub key: Option<Key>,
    pub transaction: Option<TransactionId>,
    pub outcome: Outcome,
}

impl Sent {
    /// A record without a producer ID.
    pub fn new(tp: TopicPartition, acks: Acks) -> Self {
        let outcome = Outcome::Unknown;
        Self { tp, acks, sequence: None, key: None, transaction: None, outcome }
    }
}

/// Position of a record among those of its producer in a partition.
#[derive(Clone, Copy, Debug)]
pub struct Sequence {
    pub producer: (i64, i16),
    pub number: i32,
}

/// Key of a record.
#[derive(Clone, Copy, Debug)]
pub struct Key {
    pub number: u8,
    /// The record deletes the key.
    pub is_tombstone: bool,
}

/// A topic that a client created.
#[derive(Clone, Debug, Default)]
pub struct Topic {
    pub name: String,
    /// Time of the acknowledged creation.
    pub created: Option<u64>,
    pub is_compacted: bool,
    /// A client has requested the deletion.
    pub delete_sent: bool,
    /// The deletion was acknowledged.
    pub deleted: bool,
}

/// Offsets that a group has committed for a partition.
#[derive(Clone, Copy, Debug, Default)]
pub struct Committed {
    /// The last acknowledged offset.
    pub acked: i64,
    /// The last sent offset.
    pub sent: i64,
    /// The last offset that a coordinator has returned.
    pub found: i64,
}

/// The record of all client operations of a run, which the checks evaluate.
#[derive(Default)]
pub struct History {
    next_token: Cell<Token>,
    pub sent: RefCell<BTreeMap<Token, Sent>>,
    /// Records that consumers have read.
    pub seen: RefCell<BTreeMap<TopicPartition, BTreeMap<Offset, Token>>>,
    offsets: RefCell<BTreeMap<(TopicPartition, Token), Offset>>,
    leaders: RefCell<BTreeMap<TopicPartition, Leaders>>,
    pub topics: RefCell<BTreeMap<Uuid, Topic>>,
    pub groups: RefCell<BTreeMap<GroupPartition, Committed>>,
    groups_with_members: RefCell<BTreeMap<GroupKind, GroupHistory>>,
    pub schemas: RefCell<SchemaHistory>,
    /// The time of the last suspension of each machine.
    pub suspended: RefCell<BTreeMap<NodeId, u64>>,
    /// The producer that received each producer ID and epoch.
    sessions: RefCell<BTreeMap<(i64, i16), String>>,
    pub transactions: RefCell<Vec<Transaction>>,
    /// The records that a `read_committed` consumer receives at the end of the run.
    pub committed: RefCell<BTreeMap<TopicPartition, BTreeMap<Offset, Token>>>,
    /// End offset of each partition at the end of the run.
    pub ends: RefCell<BTreeMap<TopicPartition, i64>>,
    /// Their log start offsets, if records were deleted.
    pub starts: RefCell<BTreeMap<TopicPartition, i64>>,
    /// Existing topics at the end of the run.
    pub final_topics: RefCell<Option<BTreeSet<Uuid>>>,
    /// Their names.
    pub final_names: RefCell<BTreeMap<Uuid, String>>,
}

impl History {
    /// A history whose tokens follow this one.
    pub fn after(token: Token) -> Self {
        Self { next_token: Cell::new(token), ..Self::default() }
    }

    /// Registers a record before it is sent.
    pub fn send(&self, sent: Sent) -> Token {
        let token = self.next_token.get() + 1;
        self.next_token.set(token);
        self.sent.borrow_mut().insert(token, sent);
        token
    }

    /// Registers the outcome of a record.
    pub fn settle(&self, token: Token, outcome: Outcome) {
        if matches!(outcome, Outcome::Acked(_) | Outcome::AckedDuplicate) {
            trace::count("acked");
        }
        let (tp, acks) = {
            let mut sent = self.sent.borrow_mut();
            let sent = sent.get_mut(&token).expect("the record was sent");
            sent.outcome = outcome;
            (sent.tp, sent.acks)
        };
        // With `acks=1`, a leader can acknowledge an append after the election of another leader.
        if let Outcome::Acked(offset) = outcome
            && acks == Acks::All
        {
            let seen = self.seen.borrow();
            let other = seen.get(&tp).and_then(|seen| seen.get(&offset)).copied();
            if other.is_some_and(|other| other != token) {
                trace::violation(format_args!(
                    "record {token} was acknowledged at {tp} {offset}, but record {} was read there",
                    other.unwrap_or_default()
                ));
            }
        }
    }

    /// Registers a record that a consumer has read.
    pub fn see(&self, who: &str, tp: TopicPartition, offset: Offset, token: Token) {
        trace::count("seen");
        let sent = self.sent.borrow().get(&token).copied();
        match sent {
            None => trace::violation(format_args!(
                "{who} read record {token} at {tp} {offset}, which was never sent"
            )),
            Some(sent) if sent.tp != tp => trace::violation(format_args!(
                "{who} read record {token} at {tp} {offset}, which was sent to {}",
                sent.tp
            )),
            Some(Sent { outcome: Outcome::Rejected, .. }) => trace::violation(format_args!(
                "{who} read record {token} at {tp} {offset}, which was rejected"
            )),
            Some(Sent { outcome: Outcome::Acked(acked), .. }) if acked != offset => {
                trace::violation(format_args!(
                    "{who} read record {token} at {tp} {offset}, acknowledged at {acked}"
                ));
            }
            Some(_) => {}
        }
        self.occupy(who, tp, offset, token);
        let earlier = self.offsets.borrow_mut().insert((tp, token), offset);
        if earlier.is_some_and(|earlier| earlier != offset) {
            trace::violation(format_args!(
                "{who} read record {token} at {tp} {offset} and before at {}",
                earlier.unwrap_or_default()
            ));
        }
    }

    /// Registers a transaction marker that a consumer has received.
    pub fn see_marker(&self, who: &str, tp: TopicPartition, offset: Offset) {
        trace::count("markers");
        self.occupy(who, tp, offset, MARKER);
    }

    fn occupy(&self, who: &str, tp: TopicPartition, offset: Offset, token: Token) {
        let before = self.seen.borrow_mut().entry(tp).or_default().insert(offset, token);
        if before.is_some_and(|before| before != token) {
            trace::violation(format_args!(
                "{who} read record {token} at {tp} {offset}, where record {} was read before",
                before.unwrap_or_default()
            ));
        }
    }

    /// Registers the leader of a partition that a broker has reported.
    pub fn leads(&self, tp: TopicPartition, epoch: i32, node: NodeId) {
        let checked =
            self.leaders.borrow_mut().entry(tp).or_default().report(epoch, node, trace::now());
        trace::check(checked.map_err(|what| format!("{tp}: {what}")));
    }

    /// The highest epoch in which a broker has reported a leader.
    pub fn latest_epoch(&self, tp: TopicPartition) -> Option<i32> {
        self.leaders.borrow().get(&tp)?.latest_epoch()
    }

    /// Registers that a node which reaches another one has acknowledged a record of the time `sent`.
    pub fn acknowledges(&self, tp: TopicPartition, node: NodeId, sent: u64) {
        let checked = self.leaders.borrow_mut().entry(tp).or_default().acknowledge(node, sent);
        trace::check(checked.map_err(|what| format!("{tp}: {what}")));
    }

    /// Registers a producer ID and epoch that a producer has received.
    pub fn begin_session(&self, who: &str, id: i64, epoch: i16) {
        let before = self.sessions.borrow_mut().insert((id, epoch), who.to_owned());
        if let Some(before) = before {
            trace::violation(format_args!(
                "producer ID {id} with epoch {epoch} was assigned to {before} and to {who}"
            ));
        }
    }

    /// Whether another producer has received the same producer ID with a higher epoch.
    pub fn is_fenced(&self, who: &str, id: i64, epoch: i16) -> bool {
        let sessions = self.sessions.borrow();
        let mut later = sessions.range((id, epoch)..=(id, i16::MAX)).skip(1);
        later.any(|(_, other)| other != who)
    }

    /// All assigned producer IDs.
    pub fn producer_ids(&self) -> BTreeSet<i64> {
        self.sessions.borrow().keys().map(|(id, _)| *id).collect()
    }

    /// Registers the final end offset of a partition.
    pub fn read_to_end(&self, tp: TopicPartition, end: i64) {
        self.ends.borrow_mut().insert(tp, end);
    }

    /// Created topics without a requested deletion.
    pub fn live_topics(&self) -> BTreeSet<Uuid> {
        let topics = self.topics.borrow();
        let live = topics.iter().filter(|(_, topic)| topic.created.is_some() && !topic.delete_sent);
        live.map(|(id, _)| *id).collect()
    }

    pub fn is_compacted(&self, tp: TopicPartition) -> bool {
        self.topics.borrow().get(&tp.topic_id.0).is_some_and(|topic| topic.is_compacted)
    }

    /// Whether a client has requested the deletion of this partition's topic.
    pub fn deletion_requested(&self, tp: TopicPartition) -> bool {
        self.topics.borrow().get(&tp.topic_id.0).is_some_and(|topic| topic.delete_sent)
    }
}
