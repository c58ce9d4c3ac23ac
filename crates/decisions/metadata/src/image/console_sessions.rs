//! The sessions of the web console, and the rules for their changes.
//!
//! **Invariants**
//! - A change has the version after the stored one. So of two nodes that change a session, one wins, and no change
//!   brings back a session after its logout.
//! - Sessions that follow [`ConsoleSessions::displaced_by`] take at most [`TOTAL_BYTES_MAX`].

use std::collections::BTreeMap;
use std::sync::Arc;

use imbl::OrdMap;

use super::MetadataImage;
use crate::record::{Change, ConsoleSession, RemoveConsoleSession};

/// A smaller session counts with this size, so that one limit restricts both their bytes and their number.
const SESSION_BYTES_MIN: usize = 16 << 10;
const TOTAL_BYTES_MAX: usize = 1_000 * SESSION_BYTES_MIN;

/// Sessions by their ID. Cloning is O(1).
#[derive(Clone, Debug, Default, PartialEq)]
pub struct ConsoleSessions(OrdMap<String, Arc<ConsoleSession>>);

impl MetadataImage {
    /// The sessions that all nodes share.
    #[must_use]
    pub fn console_sessions(&self) -> &ConsoleSessions {
        &self.console_sessions
    }
}

impl ConsoleSessions {
    /// The session with this ID, which can have expired.
    #[must_use]
    pub fn get(&self, id: &str) -> Option<&ConsoleSession> {
        self.0.get(id).map(Arc::as_ref)
    }

    /// All sessions, also expired ones.
    pub fn iter(&self) -> impl Iterator<Item = &ConsoleSession> {
        self.0.values().map(Arc::as_ref)
    }

    /// Adds or replaces a session.
    pub fn insert(&mut self, session: ConsoleSession) {
        self.0.insert(session.id.clone(), Arc::new(session));
    }

    /// Removes a session if it exists.
    pub fn remove(&mut self, id: &str) {
        self.0.remove(id);
    }

    /// The records that end all sessions.
    #[must_use]
    pub fn removals(&self) -> Vec<Change> {
        let records = self.0.keys().map(|id| RemoveConsoleSession { id: id.clone() });
        records.map(Change::RemoveConsoleSession).collect()
    }

    /// Whether this is a new session, or the next version of a stored one.
    #[must_use]
    pub fn is_next(&self, session: &ConsoleSession) -> bool {
        self.get(&session.id).map(|stored| stored.version) == session.version.checked_sub(1)
    }

    /// The IDs of the sessions that end when `new` is stored: those that have expired, and those that make room.
    #[must_use]
    pub fn displaced_by(&self, new: &ConsoleSession, now_ms: i64) -> Vec<String> {
        let others = self.iter().filter(|session| session.id != new.id);
        let (mut displaced, mut kept): (Vec<_>, Vec<_>) =
            others.partition(|session| session.expiry_ms <= now_ms);
        kept.sort_by_key(|session| session.expiry_ms);

        let mut total = counted_bytes(new) + kept.iter().copied().map(counted_bytes).sum::<usize>();
        while total > TOTAL_BYTES_MAX
            && let Some(index) = first_of_largest_user(&kept)
        {
            let session = kept.remove(index);
            total -= counted_bytes(session);
            displaced.push(session);
        }
        displaced.into_iter().map(|session| session.id.clone()).collect()
    }
}

fn counted_bytes(session: &ConsoleSession) -> usize {
    (session.user.len() + session.content.len()).max(SESSION_BYTES_MIN)
}

/// The first session of the user who takes the most room. A script that logs in again and again then ends only its own
/// sessions.
fn first_of_largest_user(sessions: &[&ConsoleSession]) -> Option<usize> {
    let mut bytes_by_user: BTreeMap<&str, usize> = BTreeMap::new();
    for session in sessions {
        *bytes_by_user.entry(session.user.as_str()).or_default() += counted_bytes(session);
    }

    let most = bytes_by_user.values().max();
    sessions.iter().position(|session| bytes_by_user.get(session.user.as_str()) == most)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn session(id: i64, user: &str, bytes: usize) -> ConsoleSession {
        ConsoleSession {
            id: id.to_string(),
            user: user.to_owned(),
            version: 0,
            expiry_ms: id,
            content: vec![0; bytes],
        }
    }

    #[test]
    fn the_user_with_the_most_sessions_makes_room() {
        let mut sessions = ConsoleSessions::default();
        sessions.insert(session(1, "ann", 0));
        for id in 2..=1_000 {
            sessions.insert(session(id, "script", 0));
        }

        assert_eq!(sessions.displaced_by(&session(1_001, "ben", 0), 0), ["2"]);
        assert_eq!(sessions.displaced_by(&session(1_001, "ben", 0), 1), ["1"], "expired");
        assert!(sessions.displaced_by(&session(1, "ann", 0), 0).is_empty(), "replaced");
    }

    #[test]
    fn snapshots_contain_the_sessions() {
        let mut image = MetadataImage::default();
        image.replay(&Change::ConsoleSession(session(1, "ann", 3)).into()).unwrap();

        let read = crate::snapshot::read(crate::snapshot::write(&image)).unwrap();
        assert_eq!(read.console_sessions().get("1"), Some(&session(1, "ann", 3)));
    }

    proptest! {
        #[test]
        fn sessions_stay_within_their_limit(
            logins in prop::collection::vec((1..40i64, 0..4u8, 0..2_000_000usize), 0..60),
        ) {
            let mut sessions = ConsoleSessions::default();
            for (id, user, bytes) in logins {
                let new = session(id, &user.to_string(), bytes);
                for displaced in sessions.displaced_by(&new, 0) {
                    sessions.remove(&displaced);
                }
                sessions.insert(new);

                let total: usize = sessions.iter().map(counted_bytes).sum();
                prop_assert!(total <= TOTAL_BYTES_MAX);
            }
        }
    }
}
