//! Authorization: the rights that each request requires.
//!
//! ```text
//! decode ─► Authorize::authorize ─► handler ─► Restricted::restrict ─► encode
//!             removes what the client may not use    adds the errors, removes what it may not see
//! ```
//!
//! **Invariants**
//! - Every request passes [`Authorize::authorize`]: the router calls it, and an API without an implementation does
//!   not compile.
//! - Produce and Fetch authorize each partition when they use it, because a fetch can wait for records and its
//!   session has partitions that are not in the request.
//!
//! **Not here:** the evaluation of entries (`chronik-security`).

mod acls;
mod cluster;
mod configs;
mod consumer_groups;
pub(crate) mod described_groups;
mod groups;
pub(crate) mod problems;
mod quotas;
mod share_groups;
mod share_records;
pub(crate) mod streams_groups;
pub(crate) mod topics;
mod transactions;

use std::sync::LazyLock;

use chronik_core::audit::Kind;
use chronik_protocol::codec::Request;
use chronik_security::Principal;
use chronik_security::acl::{Action, CLUSTER, Operation, ResourceType};
use chronik_types::{ErrorCode, TopicId};
use parking_lot::Mutex;

use crate::mutations;
use crate::request::context::RequestContext;

/// A request whose required rights are defined.
pub(crate) trait Authorize<'a>: Request<'a> {
    /// The [`Restricted::Denied`] of the response.
    type Denied: Default + Send + 'static;

    /// Removes the parts for which the client has no rights, and returns their errors.
    ///
    /// # Errors
    /// The response, if the whole request is denied.
    fn authorize(&mut self, ctx: &RequestContext) -> Result<Self::Denied, Self::Response<'static>>;
}

/// A response that depends on the rights of the client.
pub(crate) trait Restricted {
    /// The errors of the denied parts, or the information that selects the visible ones.
    type Denied: Default + Send + 'static;

    /// Completes the response to an authorized request.
    fn restrict(&mut self, denied: Self::Denied);
}

/// Implements [`Restricted`] for responses that are the same for all authorized clients.
macro_rules! unrestricted {
    ($($response:ty),+ $(,)?) => {
        $(impl $crate::authorization::Restricted for $response {
            type Denied = ();

            fn restrict(&mut self, (): ()) {}
        })+
    };
}

/// Implements [`Authorize`] for requests that are allowed or denied as a whole.
macro_rules! whole_requests {
    ($($request:ty, $response:ident: |$ctx:ident, $this:ident| $allowed:expr,
        else $error:ident $(, $message:ident)?;)+) => {
        $(impl<'a> $crate::authorization::Authorize<'a> for $request {
            type Denied = ();

            fn authorize(
                &mut self,
                $ctx: &$crate::request::context::RequestContext,
            ) -> Result<(), Self::Response<'static>> {
                let $this = &*self;
                if $allowed {
                    return Ok(());
                }
                let error_code = chronik_types::ErrorCode::$error.code();
                // Without a message, clients show their own text for the error.
                Err($response { error_code, $($message: None,)? ..Default::default() })
            }
        })+
    };
}

pub(crate) use unrestricted;
use whole_requests;

impl RequestContext {
    /// The fingerprint of the access control entries, if they apply to the client.
    pub fn current_acls(&self) -> Option<u64> {
        let authorizer = self.broker.options.authorizer.as_ref()?;
        let is_super_user = authorizer.super_users.contains(self.principal().as_str());
        (!is_super_user).then(|| self.broker.committed.borrow().image.acls().fingerprint())
    }

    /// Whether the client may perform an operation. Without an authorizer, every client may perform all.
    pub fn allows(&self, operation: Operation, resource_type: ResourceType, name: &str) -> bool {
        if !self.is_restricted() {
            return true;
        }
        let claimed = || Principal::authenticated(self.client_id.as_deref()?).ok();
        let claimed = mutations::trust_client_ids().then(claimed).flatten();
        let action = Action { operation, resource_type, resource: name };
        let is_allowed = match &claimed {
            Some(claimed) => self.broker.allows(claimed, self.connection.peer.ip(), action),
            None => self.broker.decide(self.principal(), |acls, is_open| {
                self.connection.rights.lock().allows(acls, action, is_open)
            }),
        };
        if !is_allowed && self.broker.options.audit {
            let denial = format!("{operation:?} {resource_type:?}:{name}");
            *self.last_denial.0.lock() = Some(denial);
        }
        is_allowed
    }

    /// Whether the client may perform an operation on any topic.
    pub fn allows_any_topic(&self, operation: Operation) -> bool {
        let Some(authorizer) = &self.broker.options.authorizer else { return true };
        let principal = &self.principal_with_groups();
        let image = self.broker.image();
        let client = self.connection.peer.ip();
        // As in Kafka, this name stands for the topics that have no entries of their own.
        let other = Action { operation, resource_type: ResourceType::Topic, resource: "hardcode" };
        authorizer.super_users.contains(principal.as_str())
            || image.acls().allows(principal, client, other, authorizer.allow_without_acl)
            || image.acls().allows_any(principal, client, operation, ResourceType::Topic)
    }

    pub fn allows_topic(&self, operation: Operation, topic: &str) -> bool {
        self.allows(operation, ResourceType::Topic, topic)
    }

    pub fn allows_group(&self, operation: Operation, group: &str) -> bool {
        self.allows(operation, ResourceType::Group, group)
    }

    pub fn allows_cluster(&self, operation: Operation) -> bool {
        self.allows(operation, ResourceType::Cluster, CLUSTER)
    }

    /// The same for a topic ID. An unknown ID is allowed: the handler reports that it is unknown.
    pub fn allows_topic_id(&self, operation: Operation, id: TopicId) -> bool {
        if self.broker.options.authorizer.is_none() {
            return true;
        }
        let topic = self.broker.committed.borrow().image.topic(id).cloned();
        topic.is_none_or(|topic| self.allows_topic(operation, &topic.name))
    }

    /// Those of `operations`, as bits of Kafka's numbers, that the client may perform.
    pub fn authorized_operations(
        &self,
        operations: i32,
        resource_type: ResourceType,
        name: &str,
    ) -> i32 {
        let has = |operation: &&Operation| {
            operations & (1 << operation.code()) != 0
                && self.allows(**operation, resource_type, name)
        };
        let allowed = Operation::ALL_VALUES.iter().filter(has);
        allowed.fold(0, |bits, operation| bits | 1 << operation.code())
    }

    /// Whether an authorizer restricts clients.
    pub fn is_restricted(&self) -> bool {
        self.broker.options.authorizer.is_some()
    }

    /// The user of the client, with the groups of its last login.
    pub fn principal_with_groups(&self) -> Principal {
        self.connection.rights.lock().principal().clone()
    }

    /// The user of the client. It has no groups, so it does not suffice for a decision.
    pub fn principal(&self) -> &Principal {
        static ANONYMOUS: LazyLock<Principal> = LazyLock::new(Principal::anonymous);
        self.connection.principal().unwrap_or(&ANONYMOUS)
    }
}

/// The last action that was denied to a client. It is an event of the audit log if the request fails because of it,
/// but not if another right suffices.
#[derive(Default)]
pub(crate) struct LastDenial(Mutex<Option<String>>);

impl Clone for LastDenial {
    fn clone(&self) -> Self {
        Self::default()
    }
}

impl RequestContext {
    /// Removes the elements that are not allowed, and returns them.
    fn remove_denied<T>(&self, items: &mut Vec<T>, is_allowed: impl Fn(&T) -> bool) -> Vec<T> {
        // The usual case needs no allocation.
        if items.iter().all(&is_allowed) {
            return Vec::new();
        }
        let is_allowed = |item: &T| {
            let is_allowed = is_allowed(item);
            if !is_allowed {
                self.audit_denial();
            }
            is_allowed
        };
        let (allowed, denied) = std::mem::take(items).into_iter().partition(is_allowed);
        *items = allowed;
        denied
    }

    /// Adds the last denial to the audit log.
    pub fn audit_denial(&self) {
        if let Some(action) = self.last_denial.0.lock().take() {
            self.audit(Kind::Denied, &action);
        }
    }
}

const TOPIC_DENIED: i16 = ErrorCode::TopicAuthorizationFailed.code();
const GROUP_DENIED: i16 = ErrorCode::GroupAuthorizationFailed.code();
const CLUSTER_DENIED: i16 = ErrorCode::ClusterAuthorizationFailed.code();

#[cfg(test)]
pub(crate) mod tests;
