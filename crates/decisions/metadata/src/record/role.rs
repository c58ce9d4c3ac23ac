//! The record of roles.

use std::sync::Arc;

use chronik_security::acl;

/// A role, or one of its members.
#[derive(Clone, PartialEq, Eq, ::prost::Message)]
pub struct RoleEntry {
    /// The name of the role, without a type.
    #[prost(string, tag = "1")]
    pub role: String,
    /// The member with its type, such as `Group:devs`; `None` for the role itself.
    #[prost(string, optional, tag = "2")]
    pub member: Option<String>,
}

impl From<&acl::RoleEntry> for RoleEntry {
    fn from(entry: &acl::RoleEntry) -> Self {
        Self { role: entry.role.to_string(), member: entry.member.as_deref().map(str::to_owned) }
    }
}

impl From<&RoleEntry> for acl::RoleEntry {
    fn from(record: &RoleEntry) -> Self {
        Self { role: record.role.as_str().into(), member: record.member.as_deref().map(Arc::from) }
    }
}
