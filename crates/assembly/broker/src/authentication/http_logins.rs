//! Logins of HTTP requests, with the users and identity providers of the listeners for clients.
//!
//! **Invariants**
//! - A limited number of threads hashes passwords, and the addresses of clients take turns. A password that has matched
//!   needs no turn until its credential changes.
//! - Every failed login ends after the same time since its request, so that it does not reveal which users exist.

use std::collections::{BTreeSet, HashMap};
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};
use std::net::IpAddr;
use std::sync::Arc;

use chronik_config::Sasl;
use chronik_core::Core;
use chronik_core::audit::Kind;
use chronik_metadata::ScramUser;
use chronik_net::client_network;
use chronik_security::acl::{Action, CLUSTER, Operation, ResourceType};
use chronik_security::sasl::{
    HttpCredentials, HttpLogin, InvalidToken, LoginError, Mechanism, Password, ScramCredential,
    ScramMechanism,
};
use chronik_security::{Credential, Principal};
use chronik_types::{Monotonic, Secret};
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

    /// Accepts tokens only through the listeners that read groups, if there are any. A session outlasts its login, and
    /// must not lose its denials while one listener lacks a key.
    #[must_use]
    pub fn requiring_groups(mut self) -> Self {
        if !self.groups_claims().is_empty() {
            self.providers.retain(|provider| provider.groups_claim().is_some());
        }
        self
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
    pub async fn log_in(&self, header: &[u8], address: IpAddr) -> Result<HttpLogin, LoginError> {
        let received = self.broker.now();
        let result = self.check(HttpCredentials::parse(header), address).await;
        let action = |credential| match credential {
            Credential::Static | Credential::Scram(_) => "HTTP Basic",
            Credential::Token { .. } => "HTTP Bearer",
        };
        self.conclude(result, action, address, received).await
    }

    /// The login with which a session of the console begins. The audit log names its mechanism, as for a Kafka client.
    ///
    /// # Errors
    /// As [`Self::log_in`].
    pub async fn begin_session(
        &self,
        credentials: Result<HttpCredentials, LoginError>,
        address: IpAddr,
    ) -> Result<HttpLogin, LoginError> {
        let received = self.broker.now();
        let result = self.check(credentials, address).await;
        let action = |credential| match credential {
            Credential::Static => Mechanism::Plain.name(),
            Credential::Scram(mechanism) => mechanism.name(),
            Credential::Token { .. } => Mechanism::OAuthBearer.name(),
        };
        self.conclude(result, action, address, received).await
    }

    /// Verifies the token of a session, which is no new login.
    ///
    /// # Errors
    /// As [`Self::log_in`].
    pub async fn verify_token(&self, token: &str) -> Result<HttpLogin, LoginError> {
        match HttpCredentials::token(token)? {
            HttpCredentials::Token(message) => self.check_token(&message).await,
            HttpCredentials::Password(_) => Err(LoginError::Malformed),
        }
    }

    /// The salt of a user's SCRAM credential. It is no secret, and each new credential has another one.
    #[must_use]
    pub fn salt(&self, name: &str, mechanism: ScramMechanism) -> Option<Vec<u8>> {
        self.credential(&ScramUser::new(name, mechanism)).map(|stored| stored.salt.clone())
    }

    /// Whether the user has the right to describe the cluster.
    #[must_use]
    pub fn may_describe_cluster(&self, principal: &Principal, address: IpAddr) -> bool {
        let operation = Operation::Describe;
        let resource_type = ResourceType::Cluster;
        self.broker.allows(
            principal,
            address,
            Action { operation, resource_type, resource: CLUSTER },
        )
    }

    /// Records the login of a client with a certificate.
    pub fn certificate_accepted(&self, principal: &Principal, address: IpAddr) {
        self.broker.audit(Kind::Login, principal.as_str(), address, "HTTP certificate");
    }

    async fn check(
        &self,
        credentials: Result<HttpCredentials, LoginError>,
        address: IpAddr,
    ) -> Result<HttpLogin, LoginError> {
        match credentials? {
            HttpCredentials::Password(password) => self.check_password(password, address).await,
            HttpCredentials::Token(token) => self.check_token(&token).await,
        }
    }

    /// Records the outcome of a login, and delays a failure.
    async fn conclude(
        &self,
        result: Result<HttpLogin, LoginError>,
        action: fn(Credential) -> &'static str,
        address: IpAddr,
        received: Monotonic,
    ) -> Result<HttpLogin, LoginError> {
        let Core { env, options, client_log, .. } = &*self.broker.core;
        match &result {
            Ok(HttpLogin { principal, credential }) => {
                self.broker.audit(Kind::Login, principal.as_str(), address, action(*credential));
            }
            Err(error) => {
                self.broker.audit(Kind::FailedLogin, "", address, &format!("HTTP: {error}"));
                if client_log.allows(&*env.clock) {
                    tracing::warn!(peer = %address, %error, "HTTP login failed");
                }
                let end = received.after(options.failed_login_delay);
                tokio::time::sleep(end.since(env.clock.monotonic())).await;
            }
        }
        result
    }

    async fn check_token(&self, token: &Secret) -> Result<HttpLogin, LoginError> {
        // The current keys of all providers come first, so that a valid token causes no request to another provider.
        if let Ok(accepted) = self.verify_with_current_keys(token) {
            return Ok(accepted);
        }
        for provider in &self.providers {
            provider.prepare_for(token.expose().as_bytes()).await;
        }
        self.verify_with_current_keys(token)
    }

    fn verify_with_current_keys(&self, token: &Secret) -> Result<HttpLogin, LoginError> {
        let mut errors = Vec::new();
        for provider in &self.providers {
            match provider.verifier(&provider.current()).log_in(token) {
                Ok(login) => return Ok(login),
                // A token whose groups are refused must not pass at a listener that ignores groups.
                Err(error @ LoginError::Token(InvalidToken::Groups { .. })) => return Err(error),
                Err(error) => errors.push(error),
            }
        }

        // The provider that has signed the token knows the cause best. Else one without keys can be its issuer.
        let rank = |error: &LoginError| match error {
            LoginError::Token(invalid) if invalid.is_signed() => 0,
            _ if error.is_temporary() => 1,
            _ => 2,
        };
        Err(errors.into_iter().min_by_key(rank).unwrap_or(InvalidToken::NoProvider.into()))
    }

    async fn check_password(
        &self,
        password: Password,
        address: IpAddr,
    ) -> Result<HttpLogin, LoginError> {
        let password = Arc::new(password);
        let credential = if self.listeners.iter().any(|sasl| password.is_of(&sasl.plain_users)) {
            Some(Credential::Static)
        } else if let Some(mechanism) = self.matched_mechanism(&password) {
            Some(Credential::Scram(mechanism))
        } else {
            self.hash(&password, address).await.map(Credential::Scram)
        };

        let credential =
            credential.ok_or_else(|| LoginError::InvalidCredentials(password.user.clone()))?;
        Ok(HttpLogin { principal: Principal::authenticated(&password.user)?, credential })
    }

    fn credential(&self, user: &ScramUser) -> Option<Arc<ScramCredential>> {
        self.broker.committed.borrow().image.scram_credential(user).cloned()
    }

    /// The mechanism of the credential that this password has matched before.
    fn matched_mechanism(&self, password: &Password) -> Option<ScramMechanism> {
        self.scram_mechanisms.iter().copied().find(|mechanism| {
            let user = ScramUser::new(&password.user, *mechanism);
            let fingerprint = self.credential(&user).map(|stored| password.fingerprint(&stored));
            fingerprint.is_some() && self.matched.lock().get(&user) == fingerprint.as_ref()
        })
    }

    /// The mechanism of the SCRAM credential of its user that the password matches.
    async fn hash(&self, password: &Arc<Password>, address: IpAddr) -> Option<ScramMechanism> {
        let hash = BuildHasherDefault::<DefaultHasher>::new().hash_one(client_network(address));
        let queue = self.queues.get((hash % QUEUES as u64) as usize)?;
        let _turn = queue.lock().await;

        for mechanism in self.scram_mechanisms.iter().copied() {
            let permit = Arc::clone(&self.hashing).acquire_owned().await.ok()?;
            // Another client of this user can have logged in during the wait.
            if let Some(mechanism) = self.matched_mechanism(password) {
                return Some(mechanism);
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
                return Some(mechanism);
            }
        }
        None
    }

    /// Also removes deleted users, whenever the number of users has doubled.
    fn remember(&self, user: ScramUser, fingerprint: Vec<u8>) {
        let mut matched = self.matched.lock();
        if matched.insert(user, fingerprint).is_none() && matched.len().is_power_of_two() {
            matched.retain(|user, _| self.credential(user).is_some());
        }
    }
}
