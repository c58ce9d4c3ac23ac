//! Broker sessions: the time of the last heartbeat of each broker. Only the active controller has them,
//! in memory.
//!
//! **Invariants**
//! - A session expires only after the controller has been able to receive heartbeats for a full session
//!   timeout without interruption. Activation, a returned leader lease and a pause of the controller
//!   restart all sessions; otherwise a controller that was paused would fence the whole cluster.
//! - The session of the previous quorum leader is an exception: it starts at the last contact that this
//!   node had with it as a follower. At least half of the session timeout remains at activation, because
//!   this node may have been paused, or the previous leader may have lost only its leadership.

use std::collections::BTreeMap;
use std::time::Duration;

use chronik_metadata::MetadataImage;
use chronik_types::{BrokerEpoch, BrokerId, Monotonic};

use crate::default_replicas::ExpectedBrokers;
use crate::disk_faults::DiskChecks;
use crate::file_settings::ReportedFiles;
use crate::mutations;
use crate::slow_disks::SlowDisks;

/// The time after which a fencing that has to wait is tried again.
const RECHECK_INTERVAL: Duration = Duration::from_millis(20);

/// What the controller knows about the registered process of a broker.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Presence {
    /// It has sent a request within half of the session timeout.
    Heard,
    /// It has not, but the controller has not listened for that long.
    Unknown,
    /// It is silent, or has ended.
    Absent,
}

/// The evidence that a process has ended before its session.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Ending {
    /// Its address refuses connections.
    Crash,
    /// Another process has its disk.
    Restart,
}

#[derive(Debug)]
pub(crate) struct Sessions {
    timeout: Duration,
    /// The start of the uninterrupted time in which heartbeats could be received.
    receiving_since: Monotonic,
    /// The last time at which the controller was running.
    last_running: Monotonic,
    contacts: BTreeMap<BrokerId, (BrokerEpoch, Monotonic)>,
    /// The previous quorum leader, and the start of its session.
    previous_leader: Option<(BrokerId, Monotonic)>,
    ended: BTreeMap<BrokerId, Ending>,
    /// Set while brokers wait to be fenced: the time of the next attempt.
    fence_at: Option<Monotonic>,
    pub(crate) disk_checks: DiskChecks,
    pub(crate) slow_disks: SlowDisks,
    pub(crate) files: ReportedFiles,
    pub(crate) expected_brokers: ExpectedBrokers,
}

impl Sessions {
    pub(crate) fn new(timeout: Duration, now: Monotonic) -> Self {
        Self {
            timeout,
            receiving_since: now,
            last_running: now,
            contacts: BTreeMap::new(),
            previous_leader: None,
            ended: BTreeMap::new(),
            fence_at: None,
            disk_checks: DiskChecks::default(),
            slow_disks: SlowDisks::default(),
            files: ReportedFiles::default(),
            expected_brokers: ExpectedBrokers::default(),
        }
    }

    /// Sets the last contact with the previous quorum leader, right after [`Self::new`].
    pub(crate) fn set_previous_leader(&mut self, leader: BrokerId, last_contact: Monotonic) {
        let Monotonic(activated) = self.receiving_since;
        let earliest = Monotonic(activated.saturating_sub(self.timeout / 2));
        self.previous_leader = Some((leader, last_contact.clamp(earliest, self.receiving_since)));
    }

    /// Restarts all sessions.
    pub(crate) fn restart(&mut self, now: Monotonic) {
        self.last_running = now;
        self.restart_sessions(now);
    }

    /// Records that the controller is running. After a long pause, in which it could not receive
    /// heartbeats, all sessions restart.
    pub(crate) fn observe(&mut self, now: Monotonic) {
        let was_paused = now.since(self.last_running) > self.timeout / 2;
        if was_paused {
            self.restart_sessions(now);
        }
        self.last_running = self.last_running.max(now);
    }

    fn restart_sessions(&mut self, now: Monotonic) {
        if !mutations::fence_on_stale_sessions() {
            self.receiving_since = now;
            self.previous_leader = None;
        }
    }

    /// Records that a request from the broker was received.
    pub(crate) fn touch(&mut self, id: BrokerId, epoch: BrokerEpoch, now: Monotonic) {
        self.contacts.insert(id, (epoch, now));
        self.ended.remove(&id);
    }

    /// Ends the session of a broker, so that it is fenced at the next deadline. Returns whether that is news.
    pub(crate) fn end(&mut self, id: BrokerId, ending: Ending, now: Monotonic) -> bool {
        self.fence_at = Some(now);
        self.ended.insert(id, ending).is_none()
    }

    /// Whether a new process of the broker waits for its registration.
    pub(crate) fn has_restarted(&self, id: BrokerId) -> bool {
        self.ended.get(&id) == Some(&Ending::Restart)
    }

    pub(crate) fn presence(&self, id: BrokerId, now: Monotonic) -> Presence {
        if self.ended.contains_key(&id) || self.is_silent(id, now) {
            return Presence::Absent;
        }
        match self.contacts.get(&id) {
            Some((_, at)) if now.since(*at) < self.timeout / 2 => Presence::Heard,
            _ => Presence::Unknown,
        }
    }

    /// The unfenced brokers of `image` whose sessions have expired or ended.
    pub(crate) fn dead(&self, image: &MetadataImage, now: Monotonic) -> Vec<BrokerId> {
        let mut dead = self.expired(image, now);
        dead.extend(self.ended.keys().filter(|id| image.is_active(**id)));
        dead.sort_unstable();
        dead.dedup();
        dead
    }

    /// Records whether the fencing of the dead brokers has to be tried again.
    pub(crate) fn set_fencing_postponed(&mut self, is_postponed: bool, now: Monotonic) {
        self.fence_at = is_postponed.then(|| now.after(RECHECK_INTERVAL));
    }

    /// Whether a request from the broker was received after `since`.
    pub(crate) fn has_contact_after(&self, id: BrokerId, since: Monotonic) -> bool {
        self.contacts.get(&id).is_some_and(|(_, at)| *at > since)
    }

    pub(crate) fn remove(&mut self, id: BrokerId) {
        self.contacts.remove(&id);
    }

    /// Whether the session of this incarnation is valid.
    pub(crate) fn is_valid(&self, id: BrokerId, epoch: BrokerEpoch, now: Monotonic) -> bool {
        self.contacts
            .get(&id)
            .is_some_and(|(known, at)| *known == epoch && now.since(*at) < self.timeout)
    }

    /// The unfenced brokers of `image` whose sessions have expired.
    pub(crate) fn expired(&self, image: &MetadataImage, now: Monotonic) -> Vec<BrokerId> {
        let is_expired = |id| now.since(self.last_contact(id)) >= self.timeout;
        let unfenced = image.brokers().filter(|broker| !broker.fenced);
        unfenced.map(|broker| broker.id).filter(|id| is_expired(*id)).collect()
    }

    /// Whether no request from the broker was received for half of the timeout.
    pub(crate) fn is_silent(&self, id: BrokerId, now: Monotonic) -> bool {
        now.since(self.last_contact(id)) >= self.timeout / 2
    }

    /// The time of the next check: when the first session expires, and often enough to distinguish a
    /// pause of the controller from an idle time.
    pub(crate) fn next_deadline(&self, image: &MetadataImage) -> Monotonic {
        if let Some(at) = self.fence_at {
            return at;
        }
        let expiry = image
            .brokers()
            .filter(|broker| !broker.fenced)
            .map(|broker| self.last_contact(broker.id).after(self.timeout));
        let next_check = self.last_running.after(self.timeout / 4);
        expiry.min().map_or(next_check, |expiry| expiry.min(next_check))
    }

    fn last_contact(&self, id: BrokerId) -> Monotonic {
        let previous_leader = self.previous_leader.filter(|(leader, _)| *leader == id);
        let start = previous_leader.map_or(self.receiving_since, |(_, at)| at);
        let contact = self.contacts.get(&id).map(|(_, at)| *at);
        contact.map_or(start, |at| at.max(start))
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use chronik_metadata::record::{Change, RegisterBroker};

    use super::*;

    const TIMEOUT: Duration = Duration::from_secs(9);

    fn at(seconds: u64) -> Monotonic {
        Monotonic(Duration::from_secs(seconds))
    }

    fn image() -> MetadataImage {
        let mut image = MetadataImage::default();
        for broker_id in [1, 2] {
            let record = RegisterBroker { broker_id, ..Default::default() };
            image.replay(&Change::RegisterBroker(record).into()).unwrap();
        }
        image
    }

    fn run(sessions: &mut Sessions, seconds: std::ops::RangeInclusive<u64>) {
        seconds.for_each(|second| sessions.observe(at(second)));
    }

    #[test]
    fn a_session_expires_after_the_timeout_and_not_before() {
        let mut sessions = Sessions::new(TIMEOUT, at(0));
        run(&mut sessions, 0..=5);
        sessions.touch(BrokerId(1), BrokerEpoch(0), at(5));
        run(&mut sessions, 6..=8);
        assert!(sessions.expired(&image(), at(8)).is_empty());
        run(&mut sessions, 9..=9);
        assert_eq!(sessions.expired(&image(), at(9)), [BrokerId(2)]);
        assert_eq!(sessions.expired(&image(), at(14)), [BrokerId(1), BrokerId(2)]);
    }

    #[test]
    pub(crate) fn a_controller_that_was_paused_fences_no_broker() {
        let mut sessions = Sessions::new(TIMEOUT, at(0));
        sessions.touch(BrokerId(1), BrokerEpoch(0), at(1));
        sessions.observe(at(100));
        assert!(sessions.expired(&image(), at(100)).is_empty());
        run(&mut sessions, 101..=108);
        assert!(sessions.expired(&image(), at(108)).is_empty());
        run(&mut sessions, 109..=109);
        assert_eq!(sessions.expired(&image(), at(109)).len(), 2);
    }

    #[test]
    fn a_returned_lease_restarts_sessions() {
        let mut sessions = Sessions::new(TIMEOUT, at(0));
        run(&mut sessions, 0..=8);
        sessions.restart(at(8));
        run(&mut sessions, 9..=16);
        assert!(sessions.expired(&image(), at(16)).is_empty());
        assert_eq!(sessions.expired(&image(), at(17)).len(), 2);
    }

    #[test]
    fn the_session_of_the_previous_leader_starts_at_the_last_contact() {
        let start = |last_contact| {
            let mut sessions = Sessions::new(TIMEOUT, at(100));
            sessions.set_previous_leader(BrokerId(2), at(last_contact));
            sessions
        };
        // (last contact, expired at; not expired a second before)
        for (last_contact, expiry) in [(98, 107), (96, 105), (90, 105), (0, 105), (200, 109)] {
            let mut sessions = start(last_contact);
            run(&mut sessions, 100..=expiry - 1);
            assert!(
                sessions.expired(&image(), at(expiry - 1)).is_empty(),
                "last contact at {last_contact}"
            );
            assert!(sessions.next_deadline(&image()) <= at(expiry));
            run(&mut sessions, expiry..=expiry);
            assert!(
                sessions.expired(&image(), at(expiry)).contains(&BrokerId(2)),
                "{last_contact}"
            );
        }
        // The broker is alive and sends a heartbeat to the new controller.
        let mut sessions = start(98);
        run(&mut sessions, 100..=101);
        sessions.touch(BrokerId(2), BrokerEpoch(0), at(101));
        run(&mut sessions, 102..=109);
        assert_eq!(sessions.expired(&image(), at(109)), [BrokerId(1)]);
        assert_eq!(sessions.expired(&image(), at(110)).len(), 2);
        // After a pause of the controller the last contact has no effect.
        let mut sessions = start(98);
        sessions.restart(at(101));
        run(&mut sessions, 102..=109);
        assert!(sessions.expired(&image(), at(109)).is_empty());
        let mut sessions = start(98);
        sessions.observe(at(106));
        run(&mut sessions, 107..=114);
        assert!(sessions.expired(&image(), at(114)).is_empty());
    }

    #[test]
    fn the_next_deadline_is_the_first_expiry_or_the_next_check() {
        let mut sessions = Sessions::new(TIMEOUT, at(0));
        let next = sessions.next_deadline(&image());
        assert_eq!(next, Monotonic(TIMEOUT / 4));
        run(&mut sessions, 0..=8);
        assert_eq!(sessions.next_deadline(&image()), at(9));
    }
}
