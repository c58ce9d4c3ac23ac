//! The schema registry in the history.

use chronik_registry::{Request, Response};

use super::NodeId;
use crate::checkers::schemas::Registry;
use crate::simulation::replicas::LogRecord;

/// The observations of the clients of the schema registry.
#[derive(Default)]
pub struct SchemaHistory {
    pub registry: Registry,
    /// The token of the last new text.
    pub last_token: u64,
    /// Whether the topic is not a copy, or its adoption was acknowledged.
    pub is_managed: bool,
    /// Whether the level of the strict subject is set.
    pub is_strict: bool,
    /// The requests for the whole content, with the responses of all nodes at the end of the run.
    pub content: Option<Vec<(Request, Response)>>,
    /// The committed records on each disk at the end of the run.
    pub logs: Vec<(NodeId, Vec<LogRecord>)>,
}

impl SchemaHistory {
    pub fn next_token(&mut self) -> u64 {
        self.last_token += 1;
        self.last_token
    }
}
