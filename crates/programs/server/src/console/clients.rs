//! The clients with which the console of a node reaches the brokers for its users.

use std::sync::Arc;

use chronik_console::Access;
use chronik_env::DecompressionBudget;
use chronik_security::Caller;
use chronik_types::CONSOLE_CLIENT_ID;

use crate::node_client::{ClientListener, NodeHandle};

pub(super) struct ConsoleClients {
    pub node: NodeHandle,
    /// The listener whose addresses the console shows.
    pub shown: ClientListener,
    pub decompression: Arc<DecompressionBudget>,
}

impl ConsoleClients {
    pub fn with_caller(&self, caller: Caller) -> Access {
        let mut client = self.shown.with_caller(&self.node, CONSOLE_CLIENT_ID, caller.clone());
        client.connection.decompression = Some(Arc::clone(&self.decompression));
        Access { caller, client }
    }
}
