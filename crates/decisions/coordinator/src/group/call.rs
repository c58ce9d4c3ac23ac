//! State of one call on a group shard: its inputs, the timers and the effects.

use std::time::Duration;

use chronik_config_keys::GroupConfig;
use chronik_metadata::MetadataImage;
use chronik_types::internal_topics::CONSUMER_OFFSETS;
use chronik_types::{ErrorCode, Offset};

use super::classic::ClassicGroup;
use super::deadline::Timer;
use super::record::{self, DecodedRecord};
use super::state::{Group, Groups};
use super::topic_history::TopicHistory;
use super::{Effects, GroupCoordinatorConfig, GroupId, MemberId};
use crate::shard::share_of;
use crate::timers::Timers;
use crate::{Now, Record, Release, RequestId, Response};

/// The time after which a timer expires again if its records could not be appended.
const RETRY_DELAY: Duration = Duration::from_secs(1);

/// The inputs and effects of a call, except the groups.
pub(super) struct Call<'s> {
    pub(super) now: Now,
    pub(super) image: &'s MetadataImage,
    pub(super) log_end: Offset,
    pub(super) config: &'s GroupCoordinatorConfig,
    pub(super) topics: &'s TopicHistory,
    pub(super) timers: &'s mut Timers<Timer>,
    pub(super) effects: Effects,
    /// The end of the records whose state the response shows, if that is the state of one group.
    pub(super) shown_end: Option<Offset>,
}

impl Call<'_> {
    /// Responds when all records so far are replicated.
    pub(super) fn respond<R: Response>(&mut self, id: RequestId<R>, response: R) {
        self.effects.respond(id, response);
        self.effects.release = Release::WhenReplicated;
    }

    /// Responds without waiting for the records of earlier calls. The response must contain no state that a
    /// failover could revert.
    pub(super) fn respond_immediately<R: Response>(&mut self, id: RequestId<R>, response: R) {
        self.effects.respond(id, response);
    }

    pub(super) fn append(&mut self, record: Record) {
        self.effects.records.push(record);
        self.effects.release = Release::WhenReplicated;
    }

    /// Appends the record of an offset, and applies it to the group in the same way as a load.
    pub(super) fn append_offset(&mut self, group: &mut Group, record: Record) {
        let producer = self.effects.transaction.map(|producer| producer.id);
        match record::decode(self.next_offset(), &record.key, record.value.as_ref()) {
            Ok(DecodedRecord::Offset { topic, partition, value, .. }) => {
                group.offsets.replay(topic, partition, producer, value);
            }
            other => assert_eq!(Some(other), None, "an encoded offset can be decoded"),
        }
        self.append(record);
    }

    /// The offset of the next record.
    pub(super) fn next_offset(&self) -> Offset {
        self.log_end.after_records(self.effects.records.len())
    }

    /// The current configuration of a group.
    pub(super) fn group_config(&self, group: &str) -> GroupConfig {
        self.config.settings.of(self.image, group)
    }

    /// Adds an empty classic group. The expiry timer removes it if it gets neither members nor offsets.
    pub(super) fn create_group(&mut self, groups: &mut Groups, id: &str) -> Result<(), ErrorCode> {
        if groups.len() >= share_of(self.config.groups_max, self.image, CONSUMER_OFFSETS) {
            self.effects.is_full = true;
            return Err(ErrorCode::PolicyViolation);
        }
        let id = GroupId::from(id);
        self.schedule_expiry_check(&id);
        let classic = ClassicGroup::new(GroupId::clone(&id), Some(self.now.wall));
        groups.insert(GroupId::clone(&id), Group::new(id, Box::new(classic)));
        Ok(())
    }

    /// Schedules a check for expired offsets within the check interval.
    pub(super) fn schedule_expiry_check(&mut self, group: &GroupId) {
        let at = self.now.monotonic.after(self.config.offsets_retention_check_interval);
        self.timers.set_earlier(Timer::Expiry(GroupId::clone(group)), at);
    }

    /// Starts or restarts the session of a member, or of a pending member ID.
    pub(super) fn start_session(&mut self, group: &GroupId, member: &MemberId, timeout: Duration) {
        let timer = Timer::Session(GroupId::clone(group), MemberId::clone(member));
        self.timers.renew(timer, self.now.monotonic.after(timeout));
    }

    pub(super) fn end_session(&mut self, group: &GroupId, member: &MemberId) {
        self.timers.cancel(Timer::Session(GroupId::clone(group), MemberId::clone(member)));
    }

    /// Reverts the groups and the timers to their state before the call. Returns the discarded groups.
    pub(super) fn rollback(&mut self, groups: &mut Groups) -> Vec<(GroupId, Option<Group>)> {
        let check_interval = self.config.offsets_retention_check_interval;
        self.timers.rollback(self.now.monotonic, |timer| match timer {
            Timer::Expiry(_) => check_interval,
            _ => RETRY_DELAY,
        });
        groups.rollback()
    }
}
