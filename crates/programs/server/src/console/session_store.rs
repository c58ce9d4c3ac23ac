//! The sessions and the users of the own node, in the types of the console.

use std::{
    net::IpAddr,
    sync::{Arc, OnceLock},
};

use chronik_broker::{
    HttpLogins, Node,
    features::sessions::{SessionError, Sessions},
};
use chronik_console::{ApiError, NodeResponse, PutOutcome, Scope, SessionStore, StoredSession};
use chronik_metadata::{ScramUser, record::ConsoleSession};
use chronik_security::sasl::{
    HttpCredentials, HttpLogin, LoginError, ScramCredential, ScramMechanism,
};
use chronik_types::{BrokerId, Secret};

use super::node_data::unavailable;
use crate::node_client::{ClientListener, NodeHandle};

pub(super) struct NodeSessions {
    pub node: NodeHandle,
    pub node_id: BrokerId,
    /// The listeners whose users can log in.
    pub listeners: Vec<ClientListener>,
    /// The number of passwords that are hashed at a time.
    pub hashing_threads: usize,
    /// Set by the first login after the start of the node.
    pub logins: OnceLock<Arc<HttpLogins>>,
}

impl NodeSessions {
    /// Runs `work` on the runtime of the node, also if the browser cancels its request.
    async fn run<F>(&self, work: impl FnOnce(Arc<Sessions>) -> F) -> Result<F::Output, ApiError>
    where
        F: Future<Output: Send> + Send + 'static,
    {
        Ok(self.node.run(|node| work(node.console_sessions())).await?)
    }

    /// The checks run in the request, so that a browser that leaves also ends its wait for a hash.
    async fn logins(&self) -> Result<Arc<HttpLogins>, ApiError> {
        let create = |node: &Node| {
            let names = self.listeners.iter().map(|listener| listener.settings.name.clone());
            let logins = node.http_logins(&Vec::from_iter(names), self.hashing_threads);
            Arc::new(logins.requiring_groups())
        };
        Ok(self.node.read(|node| Arc::clone(self.logins.get_or_init(|| create(node)))).await?)
    }
}

impl SessionStore for NodeSessions {
    fn node_id(&self) -> BrokerId {
        self.node_id
    }

    fn cluster_id(&self) -> NodeResponse<'_, String> {
        Box::pin(self.run(|sessions| async move { sessions.cluster_id().to_string() }))
    }

    fn find(&self, scope: Scope, id: String) -> NodeResponse<'_, Option<StoredSession>> {
        Box::pin(self.run(move |sessions| async move {
            let found = match scope {
                Scope::Cluster => sessions.find_shared(&id).await,
                Scope::Node(_) => sessions.find_local(&id),
            };
            found.map(from_record)
        }))
    }

    fn put(&self, scope: Scope, session: StoredSession) -> NodeResponse<'_, PutOutcome> {
        let record = to_record(session);
        let result = self.run(move |sessions| async move {
            match scope {
                Scope::Cluster => sessions.put_shared(record).await,
                Scope::Node(_) => sessions.put_local(record),
            }
        });
        Box::pin(async move {
            match result.await? {
                Ok(()) => Ok(PutOutcome::Stored),
                Err(SessionError::Outdated) => Ok(PutOutcome::Outdated),
                Err(error) => Err(unavailable(&error.to_string())),
            }
        })
    }

    fn remove(&self, scope: Scope, id: String) -> NodeResponse<'_, ()> {
        let result = self.run(move |sessions| async move {
            match scope {
                Scope::Cluster => sessions.remove_shared(id).await,
                Scope::Node(_) => {
                    sessions.remove_local(&id);
                    Ok(())
                }
            }
        });
        Box::pin(async move { result.await?.map_err(|error| unavailable(&error.to_string())) })
    }

    fn log_in(
        &self,
        credentials: Result<HttpCredentials, LoginError>,
        address: IpAddr,
    ) -> NodeResponse<'_, Result<HttpLogin, LoginError>> {
        Box::pin(async move { Ok(self.logins().await?.begin_session(credentials, address).await) })
    }

    fn verify_token(&self, token: Secret) -> NodeResponse<'_, Result<HttpLogin, LoginError>> {
        Box::pin(async move { Ok(self.logins().await?.verify_token(token.expose()).await) })
    }

    fn plain_passwords(&self, user: &str) -> Vec<Secret> {
        let settings = self.listeners.iter().filter_map(|listener| listener.settings.sasl.as_ref());
        let users = settings.flat_map(|sasl| sasl.plain_users.iter());
        users.filter(|(name, _)| *name == user).map(|(_, password)| password.clone()).collect()
    }

    fn scram_credential(
        &self,
        user: &str,
        mechanism: ScramMechanism,
    ) -> NodeResponse<'_, Option<Arc<ScramCredential>>> {
        let user = ScramUser::new(user, mechanism);
        Box::pin(self.run(move |sessions| async move { sessions.scram_credential(&user) }))
    }
}

fn from_record(record: ConsoleSession) -> StoredSession {
    let ConsoleSession { id, user, version, expiry_ms, content } = record;
    StoredSession { id, user, version, expiry_ms, content }
}

fn to_record(session: StoredSession) -> ConsoleSession {
    let StoredSession { id, user, version, expiry_ms, content } = session;
    ConsoleSession { id, user, version, expiry_ms, content }
}
