//! Records of passwords, access control entries and quotas.

use std::fmt;

use chronik_security::acl::Acl;
use chronik_security::quota::{Quota, QuotaEntity};

/// The SCRAM credential of a user.
#[derive(Clone, PartialEq, Eq, ::prost::Message)]
#[prost(skip_debug)]
pub struct ScramCredential {
    /// The user name.
    #[prost(string, tag = "1")]
    pub user: String,
    /// Kafka's number of the mechanism: 1 SCRAM-SHA-256, 2 SCRAM-SHA-512.
    #[prost(int32, tag = "2")]
    pub mechanism: i32,
    /// The number of iterations of the key derivation.
    #[prost(int32, tag = "3")]
    pub iterations: i32,
    /// The salt.
    #[prost(bytes = "vec", tag = "4")]
    pub salt: Vec<u8>,
    /// The key that verifies the client.
    #[prost(bytes = "vec", tag = "5")]
    pub stored_key: Vec<u8>,
    /// The key that authenticates the server.
    #[prost(bytes = "vec", tag = "6")]
    pub server_key: Vec<u8>,
}

impl fmt::Debug for ScramCredential {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ScramCredential").field("user", &self.user).finish_non_exhaustive()
    }
}

/// Identifies a SCRAM credential.
#[derive(Clone, PartialEq, Eq, ::prost::Message)]
pub struct RemoveScramCredential {
    /// The user name.
    #[prost(string, tag = "1")]
    pub user: String,
    /// Kafka's number of the mechanism.
    #[prost(int32, tag = "2")]
    pub mechanism: i32,
}

/// The key from which the salts of unknown users are derived.
#[derive(Clone, PartialEq, Eq, ::prost::Message)]
#[prost(skip_debug)]
pub struct UnknownUserKey {
    /// Random bytes.
    #[prost(bytes = "vec", tag = "1")]
    pub key: Vec<u8>,
}

impl fmt::Debug for UnknownUserKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("UnknownUserKey")
    }
}

/// An access control entry. Types, operation and permission are Kafka's numbers.
#[derive(Clone, PartialEq, Eq, ::prost::Message)]
pub struct AccessControlEntry {
    /// The resource type.
    #[prost(int32, tag = "1")]
    pub resource_type: i32,
    /// The pattern type.
    #[prost(int32, tag = "2")]
    pub pattern_type: i32,
    /// The resource.
    #[prost(string, tag = "3")]
    pub resource: String,
    /// The principal with its type, such as `User:alice`.
    #[prost(string, tag = "4")]
    pub principal: String,
    /// The host; `*` for all.
    #[prost(string, tag = "5")]
    pub host: String,
    /// The operation.
    #[prost(int32, tag = "6")]
    pub operation: i32,
    /// The permission.
    #[prost(int32, tag = "7")]
    pub permission: i32,
}

impl From<&Acl> for AccessControlEntry {
    fn from(acl: &Acl) -> Self {
        Self {
            resource_type: acl.resource_type.code().into(),
            pattern_type: acl.pattern_type.code().into(),
            resource: acl.resource.to_string(),
            principal: acl.principal.to_string(),
            host: acl.host.to_string(),
            operation: acl.operation.code().into(),
            permission: acl.permission.code().into(),
        }
    }
}

/// A quota of a user, a client ID, both together, or an address.
#[derive(Clone, PartialEq, ::prost::Message)]
pub struct ClientQuota {
    /// The parts of the entity.
    #[prost(message, repeated, tag = "1")]
    pub entity: Vec<QuotaEntityPart>,
    /// Kafka's configuration key.
    #[prost(string, tag = "2")]
    pub key: String,
    /// The value; `None` removes the quota.
    #[prost(double, optional, tag = "3")]
    pub value: Option<f64>,
}

/// One part of an entity with quotas.
#[derive(Clone, PartialEq, Eq, ::prost::Message)]
pub struct QuotaEntityPart {
    /// Kafka's entity type: `user`, `client-id` or `ip`.
    #[prost(string, tag = "1")]
    pub entity_type: String,
    /// The name; `None` for the default.
    #[prost(string, optional, tag = "2")]
    pub name: Option<String>,
}

impl ClientQuota {
    /// The record that sets or removes a quota.
    #[must_use]
    pub fn new(entity: &QuotaEntity, quota: Quota, value: Option<f64>) -> Self {
        let part = |(entity_type, name)| QuotaEntityPart { entity_type, name };
        let entity = entity.to_parts().into_iter().map(part).collect();
        Self { entity, key: quota.key().to_owned(), value }
    }
}
