//! Records of the sessions of the web console (`docs/formats/console-sessions.md`).

use std::fmt;

/// A session of the web console.
#[derive(Clone, PartialEq, Eq, ::prost::Message)]
#[prost(skip_debug)]
pub struct ConsoleSession {
    /// A hash of the key in the cookie.
    #[prost(string, tag = "1")]
    pub id: String,
    /// The name of the user.
    #[prost(string, tag = "2")]
    pub user: String,
    /// The number of changes since the login.
    #[prost(uint64, tag = "3")]
    pub version: u64,
    /// The end of the session unless it is extended, in milliseconds since the Unix epoch.
    #[prost(int64, tag = "4")]
    pub expiry_ms: i64,
    /// The state of the console, encrypted with the key in the cookie.
    #[prost(bytes = "vec", tag = "5")]
    pub content: Vec<u8>,
}

/// The end of a session.
#[derive(Clone, PartialEq, Eq, ::prost::Message)]
pub struct RemoveConsoleSession {
    /// The ID of the session.
    #[prost(string, tag = "1")]
    pub id: String,
}

impl fmt::Debug for ConsoleSession {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ConsoleSession").field("user", &self.user).finish_non_exhaustive()
    }
}
