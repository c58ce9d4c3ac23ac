//! Share sessions: the partitions that each member reads from this broker.
//!
//! **Invariants**
//! - A member has at most one session. It belongs to the connection that opened it, and ends with it.
//! - A new session replaces the previous one, and the member keeps its records.

#[cfg(test)]
pub(crate) mod tests;

use std::collections::BTreeMap;
use std::sync::Arc;

use chronik_types::{ErrorCode, TopicPartition};

use crate::mutations;

/// The epoch that opens a session.
const INITIAL_EPOCH: i32 = 0;
/// The epoch of the last request of a session.
pub const FINAL_EPOCH: i32 = -1;
/// The limits of partitions in one session and in all. Clients can name partitions that do not exist.
const SESSION_PARTITIONS_MAX: usize = 100_000;
const PARTITIONS_MAX: usize = 2_000_000;

/// The fields of a request that identify its session.
#[derive(Clone, Copy, Debug)]
pub struct SessionRequest<'a> {
    /// The group ID.
    pub group: &'a str,
    /// The member ID.
    pub member: &'a str,
    /// The epoch of the session.
    pub epoch: i32,
}

/// The other fields of ShareFetch that concern its session.
#[derive(Clone, Copy, Debug, Default)]
pub struct SessionUpdate<'a> {
    /// The connection of the request.
    pub connection: u64,
    /// The partitions in the request.
    pub added: &'a [TopicPartition],
    /// The partitions that the member no longer reads.
    pub forgotten: &'a [TopicPartition],
    /// Whether the request acknowledges records.
    pub has_acknowledgements: bool,
}

/// Identifies a session, and not a later one of the same member.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SessionHandle {
    /// The group ID.
    pub group: Arc<str>,
    /// The member ID.
    pub member: Arc<str>,
    key: SessionKey,
}

/// A partition of a session.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SessionPartition {
    /// The partition.
    pub tp: TopicPartition,
    /// Whether the last response reported it without an error.
    pub is_confirmed: bool,
}

/// A session that has ended. The records of its member must be released.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ClosedSession {
    /// The session.
    pub handle: SessionHandle,
    /// Its partitions.
    pub partitions: Vec<TopicPartition>,
}

#[derive(Debug)]
struct Session {
    handle: SessionHandle,
    /// The epoch of the next request.
    epoch: i32,
    /// The number of fetches, by which the partitions take turns at being first.
    fetches: usize,
    /// [`SessionPartition::is_confirmed`] of each partition.
    partitions: BTreeMap<TopicPartition, bool>,
}

/// Ordered by connection first, so that the sessions of a connection are neighbors.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct SessionKey {
    connection: u64,
    /// Unique on this broker.
    number: u64,
}

/// The sessions of a broker.
#[derive(Debug)]
pub struct ShareSessions {
    limit: usize,
    /// The number of sessions that were opened.
    opened: u64,
    /// The number of partitions in all sessions.
    partitions: usize,
    sessions: BTreeMap<SessionKey, Session>,
    /// The keys in `sessions` by group and member. No inner map is empty.
    members: BTreeMap<Arc<str>, BTreeMap<Arc<str>, SessionKey>>,
}

impl ShareSessions {
    /// No sessions. `limit` is `group.share.max.share.sessions`.
    #[must_use]
    pub fn new(limit: usize) -> Self {
        Self {
            limit,
            opened: 0,
            partitions: 0,
            sessions: BTreeMap::new(),
            members: BTreeMap::new(),
        }
    }

    /// The number of open sessions, and its limit.
    #[must_use]
    pub fn usage(&self) -> (usize, usize) {
        (self.sessions.len(), self.limit)
    }

    /// Whether a member of the group has a session.
    #[must_use]
    pub fn has_group(&self, group: &str) -> bool {
        self.members.contains_key(group)
    }

    /// Whether the session was neither closed nor replaced.
    #[must_use]
    pub fn is_open(&self, handle: &SessionHandle) -> bool {
        self.sessions.contains_key(&handle.key)
    }

    /// Opens or continues a session for ShareFetch. Returns the partitions in the order in which they are read.
    ///
    /// # Errors
    /// If the session does not exist, has another epoch, or exceeds a limit.
    pub fn begin_fetch(
        &mut self,
        request: SessionRequest<'_>,
        update: SessionUpdate<'_>,
    ) -> Result<(SessionHandle, Vec<SessionPartition>), ErrorCode> {
        let is_initial = request.epoch == INITIAL_EPOCH;
        if is_initial && update.has_acknowledgements {
            return Err(ErrorCode::InvalidRequest);
        }
        let handle = if is_initial {
            self.open(request, update.connection)?
        } else {
            self.begin_acknowledge(request)?
        };
        if request.epoch == FINAL_EPOCH {
            return Ok((handle, Vec::new()));
        }

        let session = self.sessions.get_mut(&handle.key).ok_or(ErrorCode::ShareSessionNotFound)?;
        self.partitions -= session.partitions.len();
        for tp in update.added {
            session.partitions.entry(*tp).or_default();
        }
        if !is_initial {
            for tp in update.forgotten {
                session.partitions.remove(tp);
            }
        }
        self.partitions += session.partitions.len();
        if session.partitions.len() > SESSION_PARTITIONS_MAX || self.partitions > PARTITIONS_MAX {
            self.close(&handle);
            return Err(ErrorCode::ShareSessionLimitReached);
        }

        let partitions = session.partitions.iter();
        let mut partitions: Vec<_> =
            partitions.map(|(&tp, &is_confirmed)| SessionPartition { tp, is_confirmed }).collect();
        let first = session.fetches.checked_rem(partitions.len()).unwrap_or(0);
        partitions.rotate_left(first);
        session.fetches = session.fetches.wrapping_add(1);
        Ok((handle, partitions))
    }

    /// Continues a session for ShareAcknowledge. After [`FINAL_EPOCH`], the caller must close it.
    ///
    /// # Errors
    /// If the session does not exist or has another epoch.
    pub fn begin_acknowledge(
        &mut self,
        request: SessionRequest<'_>,
    ) -> Result<SessionHandle, ErrorCode> {
        if request.epoch == INITIAL_EPOCH {
            return Err(ErrorCode::InvalidShareSessionEpoch);
        }
        let session = self.find(request).ok_or(ErrorCode::ShareSessionNotFound)?;
        if request.epoch == session.epoch {
            session.epoch = session.epoch.checked_add(1).unwrap_or(1);
        } else if request.epoch != FINAL_EPOCH {
            return Err(ErrorCode::InvalidShareSessionEpoch);
        }
        Ok(session.handle.clone())
    }

    /// Notes what a response has reported about partitions.
    pub fn confirm(&mut self, handle: &SessionHandle, reported: &[SessionPartition]) {
        let Some(session) = self.sessions.get_mut(&handle.key) else { return };
        for SessionPartition { tp, is_confirmed } in reported {
            session.partitions.entry(*tp).and_modify(|flag| *flag = *is_confirmed);
        }
    }

    /// Ends a session; `None` if it is not open.
    pub fn close(&mut self, handle: &SessionHandle) -> Option<ClosedSession> {
        let Session { handle, partitions, .. } = self.sessions.remove(&handle.key)?;
        self.partitions -= partitions.len();

        let members = self.members.get_mut(&handle.group)?;
        members.remove(&handle.member);
        if members.is_empty() {
            self.members.remove(&handle.group);
        }
        Some(ClosedSession { handle, partitions: partitions.into_keys().collect() })
    }

    /// Ends the sessions of a connection.
    pub fn close_connection(&mut self, connection: u64) -> Vec<ClosedSession> {
        let first = SessionKey { connection, number: 0 };
        let last = SessionKey { connection, number: u64::MAX };
        let sessions = self.sessions.range(first..=last);
        let handles: Vec<_> = sessions.map(|(_, session)| session.handle.clone()).collect();
        handles.iter().filter_map(|handle| self.close(handle)).collect()
    }

    fn find(&mut self, request: SessionRequest<'_>) -> Option<&mut Session> {
        self.sessions.get_mut(self.members.get(request.group)?.get(request.member)?)
    }

    fn open(
        &mut self,
        request: SessionRequest<'_>,
        mut connection: u64,
    ) -> Result<SessionHandle, ErrorCode> {
        if let Some(previous) = self.find(request).map(|session| session.handle.clone()) {
            self.close(&previous);
            if mutations::close_session_of_new_connection() {
                connection = previous.key.connection;
            }
        }
        if self.sessions.len() >= self.limit {
            return Err(ErrorCode::ShareSessionLimitReached);
        }

        self.opened += 1;
        let key = SessionKey { connection, number: self.opened };
        let handle =
            SessionHandle { group: request.group.into(), member: request.member.into(), key };
        let members = self.members.entry(Arc::clone(&handle.group)).or_default();
        let replaced = members.insert(Arc::clone(&handle.member), key);
        debug_assert!(replaced.is_none(), "a member has at most one session");

        let partitions = BTreeMap::new();
        self.sessions
            .insert(key, Session { handle: handle.clone(), epoch: 1, fetches: 0, partitions });
        Ok(handle)
    }
}
