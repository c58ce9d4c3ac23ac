//! Logins of HTTP requests, with the users and identity providers of the listeners for clients.
//!
//! **Invariants**
//! - A limited number of threads hashes passwords, and the addresses of clients take turns. A password that has matched
//!   needs no turn until its credential changes.
//! - Every failed login ends after the same time since its request, so that it does not reveal which users exist.

use std::collections::{BTreeSet, HashMap};
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};
use std::net::SocketAddr;
use std::sync::Arc;

use chronik_config::Sasl;
use chronik_core::Core;
use chronik_core::audit::Kind;
use chronik_metadata::ScramUser;
use chronik_net::client_network;
use chronik_security::Principal;
use chronik_security::acl::{Action, CLUSTER, Operation, ResourceType};
use chronik_security::sasl::{
    HttpCredentials, HttpLogin, InvalidToken, LoginError, Mechanism, Password, ScramCredential,
    ScramMechanism,
};
use chronik_types::Secret;
use parking_lot::Mutex;
use tokio::sync::Semaphore;

use super::token_keys::ProviderKeys;
use crate::{Broker, Node};

/// The number of queues over which the addresses of clients are spread.
const QUEUES: usize = 64;

/// Checks the credentials of HTTP requests.
pub struct HttpLogins {
    broker: Arc<Broker>,
    listeners: Vec<Arc<Sasl>>,
    providers: Vec<Arc<ProviderKeys>>,
    scram_mechanisms: BTreeSet<ScramMechanism>,
    /// The fingerprint of the last password that has matched, for each user.
    matched: Mutex<HashMap<ScramUser, Vec<u8>>>,
    /// Only the first request of each queue waits for `hashing`.
    queues: Vec<tokio::sync::Mutex<()>>,
    hashing: Arc<Semaphore>,
}

impl Node {
    /// Logins with the users of these listeners. At most `threads` passwords are hashed at a time.
    #[must_use]
    pub fn http_logins(&self, listeners: &[String], threads: usize) -> HttpLogins {
        let broker = &self.broker;
        let providers = listeners.iter().filter_map(|name| broker.token_keys.get(name).cloned());
        // Two listeners can accept the same token. Without its groups, a denial would be missed.
        let mut providers: Vec<_> = providers.collect();
        providers.sort_by_key(|provider| provider.groups_claim().is_none());

        let listeners = listeners.iter().filter_map(|name| broker.options.sasl.get(name));
        let mechanisms = listeners.clone().flat_map(|sasl| &sasl.mechanisms);
        let scram_mechanisms = mechanisms.filter_map(|(mechanism, _)| match mechanism {
            Mechanism::Scram(mechanism) => Some(*mechanism),
            Mechanism::Plain | Mechanism::OAuthBearer => None,
        });
        HttpLogins {
            broker: Arc::clone(broker),
            providers,
            scram_mechanisms: scram_mechanisms.collect(),
            listeners: listeners.cloned().collect(),
            matched: Mutex::default(),
            queues: (0..QUEUES).map(|_| tokio::sync::Mutex::new(())).collect(),
            hashing: Arc::new(Semaphore::new(threads)),
        }
    }
}

impl HttpLogins {
    /// Whether any password or token can be valid.
    #[must_use]
    pub fn has_users(&self) -> bool {
        !self.listeners.is_empty()
    }

    /// The names of the claims from which the groups of tokens are read.
    #[must_use]
    pub fn groups_claims(&self) -> BTreeSet<String> {
        self.providers
            .iter()
            .filter_map(|provider| provider.groups_claim())
            .map(str::to_owned)
            .collect()
    }

    /// The login in the value of an `Authorization` header.
    ///
    /// # Errors
    /// The login has failed. The client may see only [`LoginError::public_cause`].
    pub async fn log_in(&self, header: &[u8], peer: SocketAddr) -> Result<HttpLogin, LoginError> {
        let Core { env, options, client_log, .. } = &*self.broker.core;
        let received = env.clock.monotonic();
        let (action, result) = match HttpCredentials::parse(header) {
            Ok(HttpCredentials::Password(password)) => {
                let user = self.check_password(password, peer).await;
                ("HTTP Basic", user.map(|principal| HttpLogin { principal, token_expiry: None }))
            }
            Ok(HttpCredentials::Token(token)) => ("HTTP Bearer", self.check_token(&token).await),
            Err(error) => ("", Err(error)),
        };

        match &result {
            Ok(login) => {
                self.broker.audit(Kind::Login, login.principal.as_str(), peer.ip(), action)
            }
            Err(error) => {
                self.broker.audit(Kind::FailedLogin, "", peer.ip(), &format!("HTTP: {error}"));
                if client_log.allows(&*env.clock) {
                    tracing::warn!(%peer, %error, "HTTP login failed");
                }
                let end = received.after(options.failed_login_delay);
                tokio::time::sleep(end.since(env.clock.monotonic())).await;
            }
        }
        result
    }

    /// Whether the user has the right to describe the cluster.
    #[must_use]
    pub fn may_describe_cluster(&self, principal: &Principal, peer: SocketAddr) -> bool {
        let operation = Operation::Describe;
        let resource_type = ResourceType::Cluster;
        self.broker.allows(
            principal,
            peer.ip(),
            Action { operation, resource_type, resource: CLUSTER },
        )
    }

    /// Records the login of a client with a certificate.
    pub fn certificate_accepted(&self, principal: &Principal, peer: SocketAddr) {
        self.broker.audit(Kind::Login, principal.as_str(), peer.ip(), "HTTP certificate");
    }

    async fn check_token(&self, token: &Secret) -> Result<HttpLogin, LoginError> {
        let mut result = Err(InvalidToken::NoProvider.into());
        // The current keys of all providers come first, so that a valid token causes no request to another provider.
        for may_refresh in [false, true] {
            for provider in &self.providers {
                if may_refresh {
                    provider.prepare_for(token.expose().as_bytes()).await;
                }
                result = provider.verifier(&provider.current()).log_in(token);
                // A token whose groups are refused must not pass at a listener that ignores groups.
                if matches!(result, Ok(_) | Err(LoginError::Token(InvalidToken::Groups { .. }))) {
                    return result;
                }
            }
        }
        result
    }

    async fn check_password(
        &self,
        password: Password,
        peer: SocketAddr,
    ) -> Result<Principal, LoginError> {
        let password = Arc::new(password);
        let is_valid = self.listeners.iter().any(|sasl| password.is_of(&sasl.plain_users))
            || self.has_matched(&password)
            || self.hash(&password, peer).await;
        match is_valid {
            true => Ok(Principal::authenticated(&password.user)?),
            false => Err(LoginError::InvalidCredentials(password.user.clone())),
        }
    }

    fn credential(&self, user: &ScramUser) -> Option<Arc<ScramCredential>> {
        self.broker.committed.borrow().image.scram_credential(user).cloned()
    }

    fn has_matched(&self, password: &Password) -> bool {
        self.scram_mechanisms.iter().any(|mechanism| {
            let user = ScramUser::new(&password.user, *mechanism);
            let fingerprint = self.credential(&user).map(|stored| password.fingerprint(&stored));
            fingerprint.is_some() && self.matched.lock().get(&user) == fingerprint.as_ref()
        })
    }

    /// Whether the password matches a SCRAM credential of its user.
    async fn hash(&self, password: &Arc<Password>, peer: SocketAddr) -> bool {
        let hash = BuildHasherDefault::<DefaultHasher>::new().hash_one(client_network(peer.ip()));
        let Some(queue) = self.queues.get((hash % QUEUES as u64) as usize) else { return false };
        let _turn = queue.lock().await;

        for mechanism in self.scram_mechanisms.iter().copied() {
            let Ok(permit) = Arc::clone(&self.hashing).acquire_owned().await else { return false };
            // Another client of this user can have logged in during the wait.
            if self.has_matched(password) {
                return true;
            }

            let user = ScramUser::new(&password.user, mechanism);
            let credential = self.credential(&user);
            let password = Arc::clone(password);
            let hashed = chronik_env::blocking(move || {
                // The thread continues if the client disconnects.
                let _permit = permit;
                let matches = password.matches(mechanism, credential.as_deref());
                if matches { credential.map(|stored| password.fingerprint(&stored)) } else { None }
            });
            if let Some(fingerprint) = hashed.await {
                self.remember(user, fingerprint);
                return true;
            }
        }
        false
    }

    /// Also removes deleted users, whenever the number of users has doubled.
    fn remember(&self, user: ScramUser, fingerprint: Vec<u8>) {
        let mut matched = self.matched.lock();
        if matched.insert(user, fingerprint).is_none() && matched.len().is_power_of_two() {
            matched.retain(|user, _| self.credential(user).is_some());
        }
    }
}
