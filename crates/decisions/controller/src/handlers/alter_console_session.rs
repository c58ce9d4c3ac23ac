//! AlterConsoleSession: stores or removes a session of the web console. Only brokers send it.
//!
//! **Invariant:** each change can be repeated after an unknown outcome.

use chronik_metadata::record::{Change, ConsoleSession, RemoveConsoleSession};
use chronik_types::ErrorCode;

use crate::error::ApiError;
use crate::metadata_update::MetadataUpdate;

/// Limit of one session. A token with 1,000 groups of 300 characters fits.
const SESSION_BYTES_MAX: usize = 512 << 10;

/// The change of a session.
#[derive(Clone, Debug)]
pub enum AlterConsoleSession {
    /// Stores a new session, or the next version of one. Any other version fails with `InvalidUpdateVersion`.
    Put(SessionVersion),
    /// Removes the session with this ID, if it exists.
    Remove(String),
}

/// A version of a session that a broker wants to store.
#[derive(Clone, Debug)]
pub struct SessionVersion {
    /// The session.
    pub session: ConsoleSession,
    /// The time of the broker. Sessions that have expired by then are removed.
    pub now_ms: i64,
}

impl AlterConsoleSession {
    /// The approximate size of its record.
    pub(crate) fn bytes(&self) -> usize {
        match self {
            Self::Put(SessionVersion { session, .. }) => {
                session.id.len() + session.user.len() + session.content.len()
            }
            Self::Remove(id) => id.len(),
        }
    }
}

pub(super) fn handle(
    update: &mut MetadataUpdate,
    request: AlterConsoleSession,
) -> Result<(), ApiError> {
    if request.bytes() > SESSION_BYTES_MAX {
        let message = format!("The session has more than {SESSION_BYTES_MAX} bytes.");
        return Err(ApiError::new(ErrorCode::InvalidRequest, message));
    }

    match request {
        AlterConsoleSession::Put(version) => put(update, version),
        AlterConsoleSession::Remove(id) => {
            if update.image().console_sessions().get(&id).is_some() {
                update.push(removal(id));
            }
            Ok(())
        }
    }
}

fn put(update: &mut MetadataUpdate, version: SessionVersion) -> Result<(), ApiError> {
    let SessionVersion { session, now_ms } = version;

    let sessions = update.image().console_sessions();
    // The content has a random nonce, so only a repeated request is equal.
    if sessions.get(&session.id) == Some(&session) {
        return Ok(());
    }
    if !sessions.is_next(&session) {
        return Err(ApiError::bare(ErrorCode::InvalidUpdateVersion));
    }

    let displaced = sessions.displaced_by(&session, now_ms);
    update.push_all(displaced.into_iter().map(removal));
    update.push(Change::ConsoleSession(session));
    Ok(())
}

fn removal(id: String) -> Change {
    Change::RemoveConsoleSession(RemoveConsoleSession { id })
}

#[cfg(test)]
mod tests {
    use super::*;

    use crate::request::{Request, Response};
    use crate::testing::Cluster;

    fn send(cluster: &mut Cluster, request: AlterConsoleSession) -> Result<(), ErrorCode> {
        match cluster.commit_request(Request::AlterConsoleSession(request)) {
            Response::AlterConsoleSession(result) => result.map_err(|error| error.code),
            other => panic!("{other:?}"),
        }
    }

    fn version(version: u64, content: &[u8]) -> AlterConsoleSession {
        let session = ConsoleSession {
            id: "a".to_owned(),
            user: "ann".to_owned(),
            version,
            expiry_ms: 1,
            content: content.to_vec(),
        };
        AlterConsoleSession::Put(SessionVersion { session, now_ms: 0 })
    }

    #[test]
    fn one_of_two_changes_wins_and_none_follows_a_logout() {
        let mut cluster = Cluster::new_cluster(&[]);
        let outdated = Err(ErrorCode::InvalidUpdateVersion);
        for (request, expected) in [
            (version(0, b"login"), Ok(())),
            (version(1, b"node 1"), Ok(())),
            (version(1, b"node 1"), Ok(())),
            (version(1, b"node 2"), outdated),
            (version(2, &vec![0; SESSION_BYTES_MAX]), Err(ErrorCode::InvalidRequest)),
            (AlterConsoleSession::Remove("a".to_owned()), Ok(())),
            (AlterConsoleSession::Remove("a".to_owned()), Ok(())),
            (version(2, b"node 1"), outdated),
        ] {
            assert_eq!(send(&mut cluster, request), expected);
        }
        assert_eq!(cluster.committed.console_sessions().get("a"), None);
    }
}
