//! The connections that the requests of one caller share. They only save time: a new session gives the same answers.

use std::{collections::HashMap, net::IpAddr, sync::Arc, time::Duration};

use axum::{extract::FromRequestParts, http::request::Parts};
use chronik_admin::rights::Right;
use chronik_client::{Client, Rejection, Topic, Topics};
use chronik_registry_client::Registry;
use chronik_security::{
    Caller, Credential, Principal,
    acl::{Action, Operation, ResourceType},
};
use chronik_types::{ErrorCode, Monotonic, Timestamp};
use parking_lot::Mutex;
use prometheus_client::metrics::gauge::Gauge;

use crate::{
    Cluster, Proxy,
    error::{ApiError, Result, code},
    forward::OtherNodes,
    producers::Producers,
    queues::QueueConnections,
};

/// After this time, a caller gets a new session. That bounds what a client remembers about topics.
const AGE_MAX: Duration = Duration::from_secs(600);
const SESSIONS_MAX: usize = 1_000;
/// Limits of the streams, waiting reads and consumer instances together.
const READERS_MAX: usize = 10_000;
const READERS_OF_CALLER_MAX: usize = 1_000;
const TOPIC_NAME_BYTES_MAX: usize = 249;
const GROUP_NAME_BYTES_MAX: usize = 1_024;

/// A token with less time would end during its request.
pub(crate) const TOKEN_MS_MIN: i64 = 500;

/// A user at an address. Rights can depend on both.
type CallerKey = (Principal, IpAddr);

/// Replicas of a service can share an address, and each has its own token, with whose end its connections end.
type SessionKey = (CallerKey, Option<Timestamp>);

pub(crate) struct Sessions {
    open: Mutex<HashMap<SessionKey, Session>>,
    readers: Arc<Mutex<HashMap<CallerKey, usize>>>,
    reader_count: Gauge,
}

/// The client of a caller.
#[derive(Clone)]
pub(crate) struct Session {
    pub client: Client,
    pub producers: Arc<Producers>,
    pub queues: Arc<QueueConnections>,
    pub registry: Registry,
    pub other_nodes: Arc<OtherNodes>,
    /// The connections end with its credential.
    pub caller: Caller,
    cluster: Arc<dyn Cluster>,
    began: Monotonic,
}

/// The place of a reader in those limits. It is free again when this is dropped.
pub(crate) struct ReaderPlace {
    readers: Arc<Mutex<HashMap<CallerKey, usize>>>,
    reader_count: Gauge,
    key: CallerKey,
}

impl Sessions {
    pub fn new(reader_count: Gauge) -> Self {
        Self { open: Mutex::default(), readers: Arc::default(), reader_count }
    }

    async fn of_caller(&self, proxy: &Proxy, caller: &Caller) -> Result<Session> {
        // The login allows for the skew of clocks, but a broker serves no expired token. Clients get a new one after the status 401.
        let token_ms =
            token_expiry(caller).map(|expiry| expiry.millis_since(proxy.env.clock.wall()));
        if token_ms.is_some_and(|left| left < TOKEN_MS_MIN) {
            return Err(ApiError::new(code::UNAUTHENTICATED, "The token has expired."));
        }

        let now = proxy.env.clock.monotonic();
        let is_young = |session: &Session| now.since(session.began) < AGE_MAX;
        let key = ((caller.principal.clone(), caller.address), token_expiry(caller));
        let known = self.open.lock().get(&key).cloned();
        if let Some(session) =
            known.filter(|session| is_young(session) && session.caller == *caller)
        {
            return Ok(session);
        }

        let client = Client::connect(&proxy.env, proxy.cluster.client_options(caller)).await?;
        let producers = Arc::new(Producers::new(client.clone(), caller.principal.clone()));
        let session = Session {
            client,
            producers,
            queues: Arc::default(),
            registry: proxy.cluster.registry(caller),
            other_nodes: Arc::default(),
            caller: caller.clone(),
            cluster: Arc::clone(&proxy.cluster),
            began: now,
        };

        let mut open = self.open.lock();
        open.retain(|_, session| is_young(session));
        if open.len() >= SESSIONS_MAX
            && let Some(oldest) =
                open.iter().min_by_key(|(_, session)| session.began).map(|(key, _)| key.clone())
        {
            open.remove(&oldest);
        }
        open.insert(key, session.clone());
        Ok(session)
    }

    pub fn add_reader(&self, session: &Session) -> Result<ReaderPlace> {
        let mut readers = self.readers.lock();
        let of_caller = readers.get(&session.key()).copied().unwrap_or(0);
        if of_caller >= READERS_OF_CALLER_MAX || self.reader_count.get() >= READERS_MAX as i64 {
            let text = format!(
                "A node has at most {READERS_MAX} streams, waiting reads and consumer instances, \
                 and {READERS_OF_CALLER_MAX} for each user and address."
            );
            return Err(ApiError::new(code::BUSY, text));
        }

        readers.insert(session.key(), of_caller + 1);
        self.reader_count.inc();
        Ok(ReaderPlace {
            readers: Arc::clone(&self.readers),
            reader_count: self.reader_count.clone(),
            key: session.key(),
        })
    }
}

impl Drop for ReaderPlace {
    fn drop(&mut self) {
        let mut readers = self.readers.lock();
        if let Some(count @ 2..) = readers.remove(&self.key) {
            readers.insert(self.key.clone(), count - 1);
        }
        self.reader_count.dec();
    }
}

impl FromRequestParts<Arc<Proxy>> for Session {
    type Rejection = ApiError;

    async fn from_request_parts(parts: &mut Parts, proxy: &Arc<Proxy>) -> Result<Self> {
        let missing = || ApiError::new(code::UNAUTHENTICATED, "The request has no caller.");
        proxy.sessions.of_caller(proxy, parts.extensions.get::<Caller>().ok_or_else(missing)?).await
    }
}

impl Session {
    fn key(&self) -> CallerKey {
        (self.caller.principal.clone(), self.caller.address)
    }

    /// Fails if the caller lacks this right. It needs no request, so a route checks it before it reads a body.
    pub async fn require_on_topic(&self, operation: Operation, topic: &str) -> Result<()> {
        check_topic_name(topic)?;
        let action = Action { operation, resource_type: ResourceType::Topic, resource: topic };
        self.require(action, Right::topic(operation, topic)).await
    }

    /// The same for a group.
    pub async fn require_on_group(&self, operation: Operation, group: &str) -> Result<()> {
        check_group_name(group)?;
        let action = Action { operation, resource_type: ResourceType::Group, resource: group };
        self.require(action, Right::group(operation, group)).await
    }

    async fn require(&self, action: Action<'_>, right: Right<'_>) -> Result<()> {
        if !self.cluster.authorize(&self.caller, action).await? {
            return Err(ApiError::new(code::DENIED, format!("This needs {right}.")));
        }
        Ok(())
    }

    /// A topic that exists. No request of a reader creates one.
    pub async fn topic(&self, name: &str) -> Result<Topic> {
        self.look_up(name, Topics::Named(&[name])).await
    }

    /// `request` asks for the topic with this name.
    pub async fn look_up(&self, name: &str, request: Topics<'_>) -> Result<Topic> {
        check_topic_name(name)?;
        let metadata = self.client.metadata(request).await?;
        usable(name, metadata.topics.first()).cloned()
    }
}

pub(crate) fn token_expiry(caller: &Caller) -> Option<Timestamp> {
    match caller.credential {
        Credential::Token { expiry } => Some(expiry),
        Credential::Static | Credential::Scram(_) => None,
    }
}

pub(crate) fn check_topic_name(name: &str) -> Result<()> {
    let is_legal = |byte: u8| byte.is_ascii_alphanumeric() || b"._-".contains(&byte);
    if name.is_empty() || name.len() > TOPIC_NAME_BYTES_MAX || !name.bytes().all(is_legal) {
        return Err(ApiError::bad_request(format!(
            "The name of a topic has 1 to {TOPIC_NAME_BYTES_MAX} characters: the letters A to Z and a to z, digits, \
             `.`, `_` and `-`."
        )));
    }
    Ok(())
}

fn check_group_name(name: &str) -> Result<()> {
    if name.len() > GROUP_NAME_BYTES_MAX {
        return Err(ApiError::bad_request(format!(
            "The name of a group has at most {GROUP_NAME_BYTES_MAX} bytes here."
        )));
    }
    Ok(())
}

/// The entry of the metadata for this name, if it has partitions.
pub(crate) fn usable<'t>(name: &str, found: Option<&'t Topic>) -> Result<&'t Topic> {
    match found {
        Some(topic) if !topic.error.is_error() && !topic.partitions.is_empty() => Ok(topic),
        other => {
            let cause = other.map(|topic| topic.error).filter(|cause| cause.is_error());
            let cause = cause.unwrap_or(ErrorCode::LeaderNotAvailable);
            Err(Rejection::from(cause).about(format!("topic {name}")).into())
        }
    }
}
