//! The sessions and the users of the own node, in the types of the console.

use std::sync::Arc;

use chronik_broker::features::sessions::{SessionError, Sessions};
use chronik_console::{ApiError, NodeResponse, PutOutcome, Scope, SessionStore, StoredSession};
use chronik_metadata::{ScramUser, record::ConsoleSession};
use chronik_security::sasl::{PlainUsers, ScramCredential, ScramMechanism};
use chronik_types::{BrokerId, Secret};

use super::node_data::{NodeData, unavailable};

pub(super) struct NodeSessions {
    pub node: NodeData,
    pub node_id: BrokerId,
    /// The users of the listener at which the console checks passwords.
    pub plain_users: PlainUsers,
}

impl NodeSessions {
    /// Runs `work` on the runtime of the node, also if the browser cancels its request.
    async fn run<F>(&self, work: impl FnOnce(Arc<Sessions>) -> F) -> Result<F::Output, ApiError>
    where
        F: Future<Output: Send> + Send + 'static,
    {
        self.node.read(|node| work(node.console_sessions())).await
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

    fn plain_password(&self, user: &str) -> Option<Secret> {
        let found = self.plain_users.iter().find(|(name, _)| name.as_str() == user);
        found.map(|(_, password)| password.clone())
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
