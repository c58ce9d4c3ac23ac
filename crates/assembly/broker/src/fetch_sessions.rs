//! Incremental fetch sessions (KIP-227): the broker stores the partitions of a consumer, so that requests
//! and responses contain only changes. Pure: time is an argument.
//!
//! **Invariants**
//! - `Session::epoch` is the epoch that the next request of the session must contain. It wraps from
//!   `i32::MAX` to 1.
//! - There are never more sessions than slots. A full cache evicts only a session that was idle for
//!   [`EVICTION_IDLE`]. If there is none, the response has session ID 0 and the client sends full requests.
//! - Partitions that returned data move to the end of their session, so that no partition starves.
//! - The partitions of a session are visited under its own lock, so that requests of others do not wait for that.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;
use std::time::Duration;

use chronik_security::Principal;
use chronik_types::{ErrorCode, LeaderEpoch, Monotonic, Offset, TopicId};
use parking_lot::{Mutex, RwLock};

use crate::mutations;

/// The idle time after which a new session can evict an old one.
pub(crate) const EVICTION_IDLE: Duration = Duration::from_secs(120);

/// A topic as requests identify it: by ID from version 13 on, by name before.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) enum TopicKey {
    Name(Arc<str>),
    Id(TopicId),
}

/// The request for one partition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct FetchPartition {
    pub topic: TopicKey,
    pub partition: i32,
    /// The current epoch according to the client; `NONE` skips the check.
    pub current_leader_epoch: LeaderEpoch,
    pub fetch_offset: Offset,
    /// The epoch of the client's record before `fetch_offset`; `NONE` if unknown.
    pub last_fetched_epoch: LeaderEpoch,
    pub max_bytes: i32,
}

/// The parts of a partition's response that decide whether the session includes it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct PartitionResult {
    pub error: bool,
    pub bytes: usize,
    pub high_watermark: i64,
    pub log_start: i64,
    pub diverging: bool,
    pub preferred_replica: bool,
}

/// The session type of a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum SessionKind {
    /// A full fetch without a session.
    Sessionless,
    /// A full fetch that requests a new session.
    Full,
    /// A fetch in the session with this ID.
    Incremental(i32),
}

/// The session fields of a request.
#[derive(Clone, Copy, Debug)]
pub(crate) struct SessionRequest {
    pub id: i32,
    pub epoch: i32,
    pub by_topic_id: bool,
}

type Key = (TopicKey, i32);

#[derive(Debug)]
struct CachedPartition {
    request: FetchPartition,
    /// The values in the last response; `None` before the first one.
    high_watermark: Option<i64>,
    log_start: Option<i64>,
}

#[derive(Debug)]
struct Session {
    epoch: i32,
    by_topic_id: bool,
    last_used: Monotonic,
    /// The partitions in the order in which they are read.
    order: BTreeMap<u64, CachedPartition>,
    /// The key of each partition in `order`.
    positions: HashMap<Key, u64>,
    next_position: u64,
    /// The user that opened the session.
    owner: Principal,
}

/// The fetch sessions of this broker.
#[derive(Debug)]
pub(crate) struct FetchSessions {
    slots: usize,
    sessions: RwLock<HashMap<i32, Arc<Mutex<Session>>>>,
}

impl FetchSessions {
    /// A cache of `slots` sessions (`max.incremental.fetch.session.cache.slots`).
    pub fn new(slots: usize) -> Self {
        Self { slots, sessions: RwLock::default() }
    }

    fn get(&self, id: i32) -> Option<Arc<Mutex<Session>>> {
        self.sessions.read().get(&id).cloned()
    }

    /// Whether a user can continue the session with this ID. A session that does not exist has no owner.
    pub fn is_of(&self, id: i32, user: &Principal) -> bool {
        self.get(id).is_none_or(|session| session.lock().owner == *user)
            || mutations::share_fetch_sessions()
    }

    /// Starts a request. Returns the partitions to fetch, in order.
    ///
    /// # Errors
    /// The top-level error code of the response if the session does not exist or does not match.
    pub fn begin(
        &self,
        now: Monotonic,
        request: SessionRequest,
        partitions: Vec<FetchPartition>,
        forgotten: &[Key],
    ) -> Result<(SessionKind, Vec<FetchPartition>), ErrorCode> {
        if request.epoch == 0 || request.epoch == -1 {
            if request.id != 0 {
                let closed = self.sessions.write().remove(&request.id);
                drop(closed);
            }
            let kind =
                if request.epoch == 0 { SessionKind::Full } else { SessionKind::Sessionless };
            return Ok((kind, partitions));
        }
        let session = self.get(request.id).ok_or(ErrorCode::FetchSessionIdNotFound)?;
        let mut session = session.lock();
        if session.by_topic_id != request.by_topic_id {
            return Err(ErrorCode::FetchSessionTopicIdError);
        }
        if session.epoch != request.epoch {
            return Err(ErrorCode::InvalidFetchSessionEpoch);
        }
        session.epoch = next_epoch(session.epoch);
        session.last_used = now;
        for key in forgotten {
            session.forget(key);
        }
        for part in partitions {
            session.add(part);
        }
        let all = session.order.values().map(|cached| cached.request.clone()).collect();
        Ok((SessionKind::Incremental(request.id), all))
    }

    /// Completes a request. Returns the session ID for the response, and for each partition whether the
    /// response includes it. `draw` generates random numbers for a new session ID.
    pub fn finish(
        &self,
        (now, user): (Monotonic, &Principal),
        kind: SessionKind,
        by_topic_id: bool,
        parts: &[(FetchPartition, PartitionResult)],
        mut draw: impl FnMut() -> i32,
    ) -> (i32, Vec<bool>) {
        match kind {
            SessionKind::Sessionless => (0, vec![true; parts.len()]),
            SessionKind::Full => {
                let id = self.open((now, user), by_topic_id, parts, &mut draw);
                (id, vec![true; parts.len()])
            }
            SessionKind::Incremental(id) => match self.get(id) {
                Some(session) => {
                    let mut session = session.lock();
                    (
                        id,
                        parts
                            .iter()
                            .map(|(request, result)| session.include(request, *result))
                            .collect(),
                    )
                }
                // Another request closed the session meanwhile. The next request returns the error.
                None => (id, vec![true; parts.len()]),
            },
        }
    }

    fn open(
        &self,
        (now, user): (Monotonic, &Principal),
        by_topic_id: bool,
        parts: &[(FetchPartition, PartitionResult)],
        draw: &mut impl FnMut() -> i32,
    ) -> i32 {
        let mut session = Session {
            epoch: 1,
            by_topic_id,
            last_used: now,
            order: BTreeMap::new(),
            positions: HashMap::new(),
            next_position: 0,
            owner: user.clone(),
        };
        for (request, result) in parts {
            session.add(request.clone());
            session.include(request, PartitionResult { bytes: 0, ..*result });
        }
        let mut sessions = self.sessions.write();
        if sessions.len() >= self.slots {
            // A locked session is in use.
            let last_used = sessions
                .iter()
                .filter_map(|(id, session)| Some((session.try_lock()?.last_used, *id)));
            let Some((_, oldest)) =
                last_used.min().filter(|(at, _)| now.since(*at) >= EVICTION_IDLE)
            else {
                return 0;
            };
            sessions.remove(&oldest);
        }
        let id = loop {
            let id = draw() & i32::MAX;
            if id != 0 && !sessions.contains_key(&id) {
                break id;
            }
        };
        sessions.insert(id, Arc::new(Mutex::new(session)));
        id
    }
}

impl Session {
    fn add(&mut self, request: FetchPartition) {
        let key = (request.topic.clone(), request.partition);
        if let Some(cached) = self.positions.get(&key).and_then(|at| self.order.get_mut(at)) {
            cached.request = request;
            return;
        }
        let cached = CachedPartition { request, high_watermark: None, log_start: None };
        self.push(key, cached);
    }

    fn push(&mut self, key: Key, cached: CachedPartition) {
        self.positions.insert(key, self.next_position);
        self.order.insert(self.next_position, cached);
        self.next_position += 1;
    }

    fn forget(&mut self, key: &Key) {
        if let Some(at) = self.positions.remove(key) {
            self.order.remove(&at);
        }
    }

    /// Whether the response must include the partition. Stores the new values.
    fn include(&mut self, request: &FetchPartition, result: PartitionResult) -> bool {
        let key = (request.topic.clone(), request.partition);
        let Some(at) = self.positions.get(&key).copied() else { return true };
        let Some(cached) = self.order.get_mut(&at) else { return true };
        let changed = cached.high_watermark != Some(result.high_watermark)
            || cached.log_start != Some(result.log_start);
        cached.high_watermark = Some(result.high_watermark);
        cached.log_start = Some(result.log_start);
        if result.error {
            // Include the partition in the next response, even if the error is the same.
            cached.high_watermark = None;
        }
        if result.bytes > 0
            && let Some(cached) = self.order.remove(&at)
        {
            self.push(key, cached);
        }
        changed || result.error || result.diverging || result.preferred_replica || result.bytes > 0
    }
}

fn next_epoch(epoch: i32) -> i32 {
    epoch.checked_add(1).unwrap_or(1)
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOW: Monotonic = Monotonic(Duration::ZERO);

    fn request(partition: i32, offset: i64) -> FetchPartition {
        FetchPartition {
            topic: TopicKey::Name("t".into()),
            partition,
            current_leader_epoch: LeaderEpoch::NONE,
            fetch_offset: Offset(offset),
            last_fetched_epoch: LeaderEpoch::NONE,
            max_bytes: 1024,
        }
    }

    fn result(bytes: usize, high_watermark: i64) -> PartitionResult {
        PartitionResult {
            error: false,
            bytes,
            high_watermark,
            log_start: 0,
            diverging: false,
            preferred_replica: false,
        }
    }

    fn session(id: i32, epoch: i32) -> SessionRequest {
        SessionRequest { id, epoch, by_topic_id: false }
    }

    fn open(sessions: &FetchSessions, now: Monotonic, id: i32) -> i32 {
        let (kind, parts) = sessions
            .begin(now, session(0, 0), vec![request(0, 0), request(1, 0)], &[])
            .expect("full");
        assert_eq!(kind, SessionKind::Full);
        let results: Vec<_> = parts.into_iter().map(|part| (part, result(0, 5))).collect();
        sessions.finish((now, &Principal::anonymous()), kind, false, &results, || id).0
    }

    #[test]
    fn incremental_response_contains_only_changed_partitions() {
        let sessions = FetchSessions::new(2);
        let id = open(&sessions, NOW, 7);
        assert_eq!(id, 7);
        let (kind, parts) = sessions.begin(NOW, session(7, 1), vec![], &[]).expect("known");
        assert_eq!(parts.len(), 2);
        let results = vec![(request(0, 0), result(0, 5)), (request(1, 0), result(10, 6))];
        let (_, included) =
            sessions.finish((NOW, &Principal::anonymous()), kind, false, &results, || 0);
        assert_eq!(included, [false, true]);
    }

    #[test]
    fn partitions_with_data_move_to_the_end() {
        let sessions = FetchSessions::new(2);
        open(&sessions, NOW, 7);
        let (kind, _) = sessions.begin(NOW, session(7, 1), vec![], &[]).expect("known");
        sessions.finish(
            (NOW, &Principal::anonymous()),
            kind,
            false,
            &[(request(0, 0), result(9, 5))],
            || 0,
        );
        let (_, parts) =
            sessions.begin(NOW, session(7, 2), vec![request(0, 3)], &[]).expect("known");
        assert_eq!(parts, [request(1, 0), request(0, 3)]);
    }

    #[test]
    fn unknown_session_wrong_epoch_and_wrong_topic_key_have_different_errors() {
        let sessions = FetchSessions::new(2);
        open(&sessions, NOW, 7);
        let begin = |session| sessions.begin(NOW, session, vec![], &[]).map(|(kind, _)| kind);
        assert_eq!(begin(session(8, 1)), Err(ErrorCode::FetchSessionIdNotFound));
        assert_eq!(begin(session(7, 2)), Err(ErrorCode::InvalidFetchSessionEpoch));
        let by_id = SessionRequest { by_topic_id: true, ..session(7, 1) };
        assert_eq!(begin(by_id), Err(ErrorCode::FetchSessionTopicIdError));
        assert_eq!(begin(session(7, 1)), Ok(SessionKind::Incremental(7)));
        assert_eq!(begin(session(7, -1)), Ok(SessionKind::Sessionless), "closes the session");
        assert_eq!(begin(session(7, 2)), Err(ErrorCode::FetchSessionIdNotFound));
    }

    #[test]
    fn forgotten_partitions_are_not_fetched() {
        let sessions = FetchSessions::new(2);
        open(&sessions, NOW, 7);
        let forgotten = [(TopicKey::Name("t".into()), 0)];
        let (_, parts) = sessions.begin(NOW, session(7, 1), vec![], &forgotten).expect("known");
        assert_eq!(parts, [request(1, 0)]);
    }

    #[test]
    fn full_cache_evicts_only_idle_sessions() {
        let sessions = FetchSessions::new(1);
        assert_eq!(open(&sessions, NOW, 7), 7);
        assert_eq!(open(&sessions, NOW, 8), 0, "no slot, so no session");
        assert_eq!(open(&sessions, NOW.after(EVICTION_IDLE), 8), 8);
        assert_eq!(sessions.sessions.read().keys().collect::<Vec<_>>(), [&8]);
    }

    #[test]
    fn session_epoch_wraps_to_1() {
        assert_eq!(next_epoch(i32::MAX), 1);
    }

    #[test]
    fn error_is_repeated_until_resolved() {
        let sessions = FetchSessions::new(1);
        open(&sessions, NOW, 7);
        for epoch in 1..4 {
            let (kind, _) = sessions.begin(NOW, session(7, epoch), vec![], &[]).expect("known");
            let failed = PartitionResult { error: true, ..result(0, -1) };
            let (_, included) = sessions.finish(
                (NOW, &Principal::anonymous()),
                kind,
                false,
                &[(request(0, 0), failed)],
                || 0,
            );
            assert_eq!(included, [true]);
        }
    }
}
