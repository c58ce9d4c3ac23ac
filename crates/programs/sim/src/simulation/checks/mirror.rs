//! Final checks of a partition that a mirror has copied and cut over.
//!
//! ```text
//! start ── records of the source ── end ── abort markers ── final offset ── records of the target
//! ```

use std::collections::BTreeSet;

use chronik_protocol::batch::ControlRecordType;
use chronik_protocol::messages::DescribedMirrorPartition;
use chronik_types::{Acks, TopicPartition};

use crate::checkers::Checked;
use crate::simulation::history::log::{Content, Log};
use crate::simulation::history::mirror::FIRST_TARGET_TOKEN;
use crate::simulation::history::{Ending, History, Outcome, Sent, Token};
use crate::simulation::plan::mirror::{COMPACTED, EXPIRING, RECREATED, UNCLEAN};
use crate::simulation::trace;

/// A partition of the target, with all that is known about it.
pub struct CopiedPartition<'a> {
    pub topic: &'a str,
    pub tp: TopicPartition,
    pub log: &'a Log,
    /// The same log, as a consumer has read it during the run.
    pub seen: &'a Log,
    /// The partition of the source with the same name and index, at the end of the run.
    pub original: Option<(TopicPartition, &'a Log)>,
    pub described: &'a DescribedMirrorPartition,
    pub is_failover: bool,
    /// The source can have deleted the records below this offset.
    pub deletable: i64,
    /// The source has acknowledged the deletion of the records below this offset.
    pub deleted: i64,
    pub source: &'a History,
    pub target: &'a History,
}

impl CopiedPartition<'_> {
    pub fn check(&self) -> Checked {
        self.read_records_stay()?;
        self.has_three_parts()?;
        self.writes_are_stored_once()?;
        let Some(original) = self.original_log()? else { return Ok(()) };
        self.is_prefix(original)?;
        self.transactions_end_alike(original)?;
        if !self.is_failover {
            self.has_all_acknowledged_records(original)?;
        }
        self.has_last_values(original)
    }

    fn read_records_stay(&self) -> Checked {
        for (offset, seen) in self.seen.entries.range(self.log.start..) {
            let found = self.log.entries.get(offset).map(|entry| (entry.content, entry.is_aborted));
            let is_compacted = found.is_none() && self.topic == COMPACTED;
            if found != Some((seen.content, seen.is_aborted)) && !is_compacted {
                return Err(format!("{seen:?} was read at {offset}, which now has {found:?}"));
            }
        }
        Ok(())
    }

    fn has_three_parts(&self) -> Checked {
        let DescribedMirrorPartition { end, final_offset, aborted_transactions, .. } =
            *self.described;
        if end < 0
            || end + i64::from(aborted_transactions) != final_offset
            || final_offset > self.log.next
        {
            return Err(format!("the log ends at {}, after {:?}", self.log.next, self.described));
        }
        if self.log.start > self.deletable && self.topic != EXPIRING {
            return Err(format!("the log starts at {}, above that of the source", self.log.start));
        }
        for (offset, entry) in &self.log.entries {
            let is_expected = match entry.content {
                Content::Record(token) if token < FIRST_TARGET_TOKEN => *offset < end,
                Content::Record(_) => *offset >= final_offset,
                Content::Marker(Some(ControlRecordType::Abort)) => true,
                Content::Marker(_) => !(end..final_offset).contains(offset),
            };
            if !is_expected {
                return Err(format!("{entry:?} is at {offset}, after {:?}", self.described));
            }
        }
        Ok(())
    }

    fn writes_are_stored_once(&self) -> Checked {
        let sent = self.target.sent.borrow();
        let mut stored = BTreeSet::new();
        for (offset, token, entry) in
            self.log.records().filter(|(_, token, _)| *token > FIRST_TARGET_TOKEN)
        {
            trace::count("written");
            matches_outcome(token, &sent[&token], offset)?;
            if !stored.insert(token) {
                return Err(format!("record {token} is stored twice"));
            }
            let ending =
                sent[&token].transaction.map(|id| self.target.transactions.borrow()[id].ending);
            if !entry.is_aborted {
                self.target.deliver("the target", token);
            } else if ending.is_none_or(|ending| ending == Ending::Committed) {
                return Err(format!("the committed record {token} at {offset} is aborted"));
            }
        }
        let is_kept =
            |sent: &Sent| sent.tp == self.tp && is_durable(sent) && self.topic != EXPIRING;
        match sent.iter().find(|(token, sent)| is_kept(sent) && !stored.contains(*token)) {
            Some((token, sent)) => Err(format!("record {token} is lost after {:?}", sent.outcome)),
            None => Ok(()),
        }
    }

    /// Checks the copied records against what their producers know. `None` if their topic no longer exists.
    fn original_log(&self) -> Result<Option<&Log>, String> {
        let sent = self.source.sent.borrow();
        let topics = self.source.topics.borrow();
        let mut origins: BTreeSet<TopicPartition> = BTreeSet::new();
        for (offset, token, entry) in
            self.log.records().filter(|(_, token, _)| *token < FIRST_TARGET_TOKEN)
        {
            trace::count("copied");
            let sent = &sent[&token];
            matches_outcome(token, sent, offset)?;
            if topics[&sent.tp.topic_id.0].name != self.topic
                || sent.tp.partition != self.tp.partition
            {
                return Err(format!("record {token} at {offset} was sent to {}", sent.tp));
            }
            if !entry.is_aborted {
                self.source.deliver("the target", token);
            }
            // Transactions of the first protocol address topics by name.
            origins.extend(sent.transaction.is_none().then_some(sent.tp));
        }
        if origins.len() > 1 {
            return Err(format!("the records are from several topics: {origins:?}"));
        }
        match self.original {
            Some((tp, log)) if origins.contains(&tp) => Ok(Some(log)),
            _ if self.topic == RECREATED && self.is_failover => Ok(None),
            Some((_, log)) if origins.is_empty() => Ok(Some(log)),
            // A deletion without a response can take effect at any time.
            None if self.topic == RECREATED => Ok(None),
            _ => Err(format!("the source no longer has {origins:?}")),
        }
    }

    /// After an unclean election the logs can differ, but no later record is equal.
    fn is_prefix(&self, original: &Log) -> Checked {
        let mut first_difference = None;
        for offset in self.log.start.max(original.start)..self.described.end {
            let copy = self.log.entries.get(&offset);
            let other = original.entries.get(&offset);
            let is_equal = match (copy, other) {
                (Some(copy), Some(other)) => {
                    copy.content == other.content
                        && (copy.has_batch_of(other) || self.topic == COMPACTED)
                }
                (None, _) if offset < self.deletable => true,
                _ => self.topic == COMPACTED && offset < original.next,
            };
            match first_difference {
                None if is_equal => {}
                None if self.topic == UNCLEAN && copy.is_some() => first_difference = Some(offset),
                None => {
                    return Err(format!(
                        "offset {offset} has {copy:?}, and in the source {other:?}"
                    ));
                }
                Some(first) if is_equal => {
                    return Err(format!(
                        "the copy has continued at {offset}, but differs from the source at {first}"
                    ));
                }
                Some(_) => {}
            }
        }
        Ok(())
    }

    /// Only a failover aborts what the source commits, and only if the marker was not copied.
    fn transactions_end_alike(&self, original: &Log) -> Checked {
        for (offset, token, entry) in self.log.records() {
            let other =
                original.entries.get(&offset).filter(|other| other.content == entry.content);
            if other.is_none_or(|other| other.is_aborted == entry.is_aborted) {
                continue;
            }
            let has_marker =
                self.log.entries.range(offset..self.described.end).any(|(_, later)| {
                    later.producer == entry.producer && matches!(later.content, Content::Marker(_))
                });
            if !entry.is_aborted || has_marker || !self.is_failover {
                return Err(format!(
                    "only one cluster has aborted record {token} at {offset}: {entry:?}"
                ));
            }
        }
        Ok(())
    }

    fn has_all_acknowledged_records(&self, original: &Log) -> Checked {
        if self.log.start < self.deleted {
            return Err(format!(
                "the log starts at {}, and in the source at {}",
                self.log.start, self.deleted
            ));
        }
        let sent = self.source.sent.borrow();
        // A later unclean election can bring back records that the source had lost.
        let mut later = original.records().filter(|(offset, ..)| *offset >= self.described.end);
        match later.find(|(_, token, _)| is_durable(&sent[token]) && self.topic != UNCLEAN) {
            Some((offset, token, _)) => {
                Err(format!("the promotion has lost record {token} at {offset}"))
            }
            None => Ok(()),
        }
    }

    /// A copy without lag has the same keys and values, and so no deleted key.
    fn has_last_values(&self, original: &Log) -> Checked {
        let has_lag = original.records().any(|(offset, ..)| offset >= self.described.end)
            || (self.is_failover && original.next > self.described.end);
        if self.topic != COMPACTED || has_lag {
            return Ok(());
        }
        trace::count("keys_compared");
        let copy = self.log.last_values(self.source);
        let other = original.last_values(self.source);
        match copy.keys().chain(other.keys()).find(|key| copy.get(*key) != other.get(*key)) {
            Some(key) => Err(format!(
                "key {key} has {:?}, and in the source {:?}",
                copy.get(key),
                other.get(key)
            )),
            None => Ok(()),
        }
    }
}

fn is_durable(sent: &Sent) -> bool {
    sent.acks == Acks::All && matches!(sent.outcome, Outcome::Acked(_) | Outcome::AckedDuplicate)
}

fn matches_outcome(token: Token, sent: &Sent, offset: i64) -> Checked {
    match sent.outcome {
        Outcome::Acked(acked) if acked.0 == offset => Ok(()),
        Outcome::Unknown | Outcome::AckedDuplicate => Ok(()),
        other => Err(format!("record {token} is at {offset}, after {other:?}")),
    }
}
