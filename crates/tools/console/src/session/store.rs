//! The node that serves the console, as the place of its sessions and users.

use std::{fmt, net::IpAddr, sync::Arc};

use chronik_security::sasl::{
    HttpCredentials, HttpLogin, LoginError, ScramCredential, ScramMechanism,
};
use chronik_types::{BrokerId, Secret};

use crate::own_node::NodeResponse;

/// The nodes on which a session is valid.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Scope {
    /// All nodes. The session is in the metadata.
    Cluster,
    /// The node that has the session in its memory, because the metadata could not be written at the login.
    Node(BrokerId),
}

/// A session as nodes keep it. It is of no use without the key in the cookie.
pub struct StoredSession {
    /// A hash of the key.
    pub id: String,
    /// The name of the user.
    pub user: String,
    /// The number of changes since the login.
    pub version: u64,
    /// The end of the session unless it is extended, in milliseconds since the Unix epoch.
    pub expiry_ms: i64,
    /// The rest of the session, encrypted with the key.
    pub content: Vec<u8>,
}

/// The result of the change of a session.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PutOutcome {
    /// The session has the new version.
    Stored,
    /// Another request has changed or ended the session first.
    Outdated,
}

/// Keeps sessions, and knows the present credentials of their users.
pub trait SessionStore: Send + Sync {
    /// The ID of this node.
    fn node_id(&self) -> BrokerId;
    /// The ID of its cluster.
    fn cluster_id(&self) -> NodeResponse<'_, String>;
    /// The session with this ID, which can have expired.
    fn find(&self, scope: Scope, id: String) -> NodeResponse<'_, Option<StoredSession>>;
    /// Stores a new session, or the next version of one. After an error, the outcome is unknown.
    fn put(&self, scope: Scope, session: StoredSession) -> NodeResponse<'_, PutOutcome>;
    /// Ends a session. After an error, the node repeats the attempt by itself.
    fn remove(&self, scope: Scope, id: String) -> NodeResponse<'_, ()>;
    /// Checks the credentials with which a session begins, and records the outcome in the audit log.
    fn log_in(
        &self,
        credentials: Result<HttpCredentials, LoginError>,
        address: IpAddr,
    ) -> NodeResponse<'_, Result<HttpLogin, LoginError>>;
    /// Verifies the token of a session.
    fn verify_token(&self, token: Secret) -> NodeResponse<'_, Result<HttpLogin, LoginError>>;
    /// The passwords of a user of PLAIN, from the configuration of each listener.
    fn plain_passwords(&self, user: &str) -> Vec<Secret>;
    /// The credential of a user of SCRAM, from the metadata.
    fn scram_credential(
        &self,
        user: &str,
        mechanism: ScramMechanism,
    ) -> NodeResponse<'_, Option<Arc<ScramCredential>>>;
}

impl fmt::Debug for dyn SessionStore {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("SessionStore")
    }
}
