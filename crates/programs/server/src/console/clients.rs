//! The clients with which the console of a node reaches the brokers for its users.

use std::sync::Arc;

use chronik_client::{Options, Security};
use chronik_config::Listener;
use chronik_console::{Access, ListenerLogin};
use chronik_env::{DecompressionBudget, Env};
use chronik_security::{Caller, sasl::Mechanism};
use chronik_types::CONSOLE_CLIENT_ID;

use super::mechanisms;
use crate::node_client::{ClientListener, NodeHandle};

pub(super) struct ConsoleClients {
    pub env: Env,
    pub node: NodeHandle,
    /// The listener whose addresses the console shows.
    pub shown: ClientListener,
    /// The listeners whose users can log in, the preferred one first.
    pub login_listeners: Vec<ClientListener>,
    pub decompression: Arc<DecompressionBudget>,
}

impl ConsoleClients {
    pub fn with_caller(&self, caller: Caller) -> Access {
        let client = self.shown.with_caller(&self.node, CONSOLE_CLIENT_ID, caller.clone());
        self.access(caller, client)
    }

    /// The access until the upgrade is finished. The registry gets the address that the brokers see, so that entries with
    /// a host change their effect only once.
    pub fn with_login(&self, caller: Caller, login: Option<ListenerLogin>) -> Access {
        let accepting = login.as_ref().and_then(|login| {
            self.login_listeners.iter().find(|listener| accepts(&listener.settings, login))
        });
        let listener = accepting.unwrap_or(&self.shown);

        let mut security = Security::default();
        if let Some(login) = login {
            security.login = Some(login.credentials);
            security.salted_password = login.salted_password;
        }
        let client = listener.with_login(&self.env, &self.node, CONSOLE_CLIENT_ID, security);
        self.access(Caller { address: listener.local_address(), ..caller }, client)
    }

    fn access(&self, caller: Caller, mut client: Options) -> Access {
        client.connection.decompression = Some(Arc::clone(&self.decompression));
        Access { caller, client }
    }
}

fn accepts(listener: &Listener, login: &ListenerLogin) -> bool {
    let credentials = &login.credentials;
    match credentials.mechanism {
        Mechanism::OAuthBearer => login.listener.as_ref() == Some(&listener.name),
        Mechanism::Plain => listener.sasl.as_ref().is_some_and(|sasl| {
            sasl.plain_users.accepts(&credentials.user, credentials.password.expose())
        }),
        scram @ Mechanism::Scram(_) => mechanisms(listener).any(|mechanism| mechanism == scram),
    }
}
