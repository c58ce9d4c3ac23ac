//! Outbox of a follower session: the subscriptions that have records or watermarks to send.
//!
//! A leader has one outbox for each session of a follower, for all its streams. It
//! holds offsets, never record buffers. The cost is proportional to the number of changed partitions:
//! each is in a queue at most once, and returns to the end of the queue while it has more records to
//! send.
//!
//! # Usage
//!
//! ```text
//! subscription accepted   subscribe(tp, …, next, stream) ─► slot  next: the follower's log end offset
//! partition changed       mark_data, mark_watermark               called under the lock of the partition
//! sending                 next(stream) ─► PendingSend             read from its offset, as credit allows
//!                         on_sent(pending, next, end)             queues it again if next < end
//!                         switch_stream(pending, to, durable)     the other stream has to send the records
//!                         take_watermarks(max, read)              watermarks not sent with records
//! acknowledged            on_acknowledged(slot, …)                completes a switch to the other stream
//! ```
//!
//! **Invariants**
//! - A subscription is sent each offset once, in order, and on one stream at a time. It changes the stream
//!   only when the follower has acknowledged all sent records, so that one stream cannot overtake the other.
//! - A slot is in each queue at most once. Entries of ended subscriptions are skipped.
//!
//! **Not here:** reading and sending records; credit ([`crate::Credit`]).

use std::collections::{BTreeMap, VecDeque};

use chronik_types::{LeaderEpoch, Offset, TopicPartition};

use crate::messages::{PartitionWatermark, StreamKind};
use crate::mutations;
use crate::subscription::SubscriptionId;

/// The index of a subscription in an outbox.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct OutboxSlot(u32);

/// A subscription with records to send.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PendingSend {
    /// Its slot.
    pub slot: OutboxSlot,
    /// The partition.
    pub tp: TopicPartition,
    /// The leader epoch.
    pub leader_epoch: LeaderEpoch,
    /// The subscription.
    pub subscription: SubscriptionId,
    /// The next offset to send.
    pub from: Offset,
}

#[derive(Clone, Copy, Debug)]
struct Entry {
    tp: TopicPartition,
    leader_epoch: LeaderEpoch,
    subscription: SubscriptionId,
    /// The next offset to send.
    next: Offset,
    stream: StreamKind,
    /// The stream to change to when all sent records are acknowledged. Until then nothing is sent.
    switching_to: Option<StreamKind>,
    /// Whether it is in the queue of its stream.
    queued: bool,
    /// Whether it is in the queue of watermarks.
    watermark_queued: bool,
}

/// The subscriptions of one follower session that have records or watermarks to send.
#[derive(Debug, Default)]
pub struct Outbox {
    entries: Vec<Option<Entry>>,
    free: Vec<u32>,
    slots: BTreeMap<TopicPartition, OutboxSlot>,
    live: VecDeque<OutboxSlot>,
    catch_up: VecDeque<OutboxSlot>,
    store: VecDeque<OutboxSlot>,
    watermarks: VecDeque<OutboxSlot>,
}

impl Outbox {
    /// Adds an accepted subscription; `next` is the follower's log end offset. An earlier subscription of
    /// the same partition ends.
    pub fn subscribe(
        &mut self,
        tp: TopicPartition,
        leader_epoch: LeaderEpoch,
        subscription: SubscriptionId,
        next: Offset,
        stream: StreamKind,
    ) -> OutboxSlot {
        self.end(tp);
        let entry = Entry {
            tp,
            leader_epoch,
            subscription,
            next,
            stream,
            switching_to: None,
            queued: false,
            watermark_queued: false,
        };
        let slot = match self.free.pop() {
            Some(index) => OutboxSlot(index),
            None => {
                self.entries.push(None);
                OutboxSlot(u32::try_from(self.entries.len() - 1).unwrap_or(u32::MAX))
            }
        };
        if let Some(free) = self.entries.get_mut(slot.0 as usize) {
            *free = Some(entry);
        }
        self.slots.insert(tp, slot);
        slot
    }

    /// Ends the subscription of a partition and returns it.
    pub fn end(&mut self, tp: TopicPartition) -> Option<SubscriptionId> {
        let slot = self.slots.remove(&tp)?;
        let entry = self.entries.get_mut(slot.0 as usize)?.take()?;
        self.free.push(slot.0);
        Some(entry.subscription)
    }

    /// Ends this subscription. Returns `false` if it has already ended.
    pub fn unsubscribe(&mut self, tp: TopicPartition, subscription: SubscriptionId) -> bool {
        let entry = self.slot(tp).and_then(|slot| self.entry(slot));
        if entry.is_none_or(|entry| entry.subscription != subscription) {
            return false;
        }
        self.end(tp).is_some()
    }

    /// All subscriptions.
    pub fn subscriptions(&self) -> impl Iterator<Item = (TopicPartition, SubscriptionId)> + '_ {
        self.entries.iter().flatten().map(|entry| (entry.tp, entry.subscription))
    }

    /// The slot of the subscription to a partition.
    #[must_use]
    pub fn slot(&self, tp: TopicPartition) -> Option<OutboxSlot> {
        self.slots.get(&tp).copied()
    }

    /// Marks a subscription that has records to send. Returns the stream whose sender has to be woken.
    pub fn mark_data(
        &mut self,
        slot: OutboxSlot,
        subscription: SubscriptionId,
    ) -> Option<StreamKind> {
        let entry = self.entry_mut(slot, subscription)?;
        if entry.switching_to.is_some() {
            return None;
        }
        let stream = entry.stream;
        if !std::mem::replace(&mut entry.queued, true) {
            self.queue(stream).push_back(slot);
        }
        Some(stream)
    }

    /// Marks a subscription whose high watermark or log start offset changed.
    pub fn mark_watermark(&mut self, slot: OutboxSlot, subscription: SubscriptionId) {
        let Some(entry) = self.entry_mut(slot, subscription) else { return };
        if !std::mem::replace(&mut entry.watermark_queued, true) {
            self.watermarks.push_back(slot);
        }
    }

    /// Takes the next subscription from the queue of a stream. [`Outbox::on_sent`] and
    /// [`Outbox::mark_data`] queue it again.
    pub fn next(&mut self, stream: StreamKind) -> Option<PendingSend> {
        while let Some(slot) = self.queue(stream).pop_front() {
            let Some(entry) = self.entries.get_mut(slot.0 as usize).and_then(Option::as_mut) else {
                continue;
            };
            // The subscription that was queued here has ended or changed its stream.
            if entry.stream != stream || !std::mem::replace(&mut entry.queued, false) {
                continue;
            }
            return Some(PendingSend {
                slot,
                tp: entry.tp,
                leader_epoch: entry.leader_epoch,
                subscription: entry.subscription,
                from: entry.next,
            });
        }
        None
    }

    /// Marks everything below `next` as sent, together with the current watermarks. `end` is the
    /// leader's log end offset. If there are more records, the subscription is queued again, after all
    /// others.
    pub fn on_sent(&mut self, pending: &PendingSend, next: Offset, end: Offset) {
        let Some(entry) = self.entry_mut(pending.slot, pending.subscription) else { return };
        if next > entry.next {
            entry.next = next;
            // Consumers of the follower must not wait for the store a second time.
            entry.watermark_queued &= entry.stream == StreamKind::Store;
        }
        if entry.next < end {
            self.mark_data(pending.slot, pending.subscription);
        }
    }

    /// Changes the stream of a subscription: to the catch-up stream when its next records are no longer
    /// in memory, otherwise to the live or the store stream. Nothing is sent until the follower has acknowledged
    /// all sent records; `durable` is its last acknowledgement. If the change is already complete,
    /// returns the stream whose sender has to be woken.
    pub fn switch_stream(
        &mut self,
        pending: &PendingSend,
        to: StreamKind,
        durable: Offset,
    ) -> Option<StreamKind> {
        let entry = self.entry_mut(pending.slot, pending.subscription)?;
        entry.switching_to = (entry.stream != to).then_some(to);
        entry.queued = false;
        self.on_acknowledged(pending.slot, pending.subscription, durable)
    }

    /// Handles an acknowledgement of everything below `durable`. If this completes a change of the
    /// stream, returns the stream whose sender has to be woken.
    pub fn on_acknowledged(
        &mut self,
        slot: OutboxSlot,
        subscription: SubscriptionId,
        durable: Offset,
    ) -> Option<StreamKind> {
        let entry = self.entry_mut(slot, subscription)?;
        if durable < entry.next && !mutations::switch_stream_before_acknowledged() {
            return None;
        }
        entry.stream = entry.switching_to.take()?;
        self.mark_data(slot, subscription)
    }

    /// Takes up to `max` subscriptions whose watermarks were marked and not sent with records. `read`
    /// returns the current watermarks, or `None` if there is nothing to send.
    pub fn take_watermarks(
        &mut self,
        max: usize,
        mut read: impl FnMut(TopicPartition, SubscriptionId) -> Option<PartitionWatermark>,
    ) -> Vec<PartitionWatermark> {
        let mut taken = Vec::new();
        while taken.len() < max {
            let Some(slot) = self.watermarks.pop_front() else { break };
            let Some(entry) = self.entries.get_mut(slot.0 as usize).and_then(Option::as_mut) else {
                continue;
            };
            if std::mem::replace(&mut entry.watermark_queued, false) {
                taken.extend(read(entry.tp, entry.subscription));
            }
        }
        taken
    }

    fn queue(&mut self, stream: StreamKind) -> &mut VecDeque<OutboxSlot> {
        match stream {
            StreamKind::Live => &mut self.live,
            StreamKind::CatchUp => &mut self.catch_up,
            StreamKind::Store => &mut self.store,
        }
    }

    fn entry(&self, slot: OutboxSlot) -> Option<&Entry> {
        self.entries.get(slot.0 as usize)?.as_ref()
    }

    fn entry_mut(&mut self, slot: OutboxSlot, subscription: SubscriptionId) -> Option<&mut Entry> {
        let entry = self.entries.get_mut(slot.0 as usize)?.as_mut()?;
        (entry.subscription == subscription).then_some(entry)
    }
}
