//! Access control lists: entries, filters, and the decision whether an operation is allowed.
//!
//! A matching DENY entry denies. Otherwise a matching ALLOW entry allows, and without one the operation is denied.
//! An entry can name the user, one of its groups, or a role of either.
//!
//! **Not here:** super users and the rights that each request requires (`chronik-broker`).

mod client_rights;
mod explain;
mod host;
mod index;
mod principals;
mod roles;
mod ruling;

use std::sync::Arc;

pub use client_rights::ClientRights;
pub use explain::{Explanation, explain};
pub use host::{Host, InvalidHost};
pub use index::AclIndex;
pub use principals::{
    GROUP_TYPE, InvalidPrincipal, ROLE_TYPE, USER_TYPE, check_group_or_role, check_member,
    check_role_name, intended_principal, is_group_or_role,
};
pub(crate) use principals::{NAME_BYTES_MAX, is_valid_name};
pub use roles::{RoleEntry, Roles};
pub use ruling::{Inquiry, Ruling};

macro_rules! codes {
    ($(#[$doc:meta])* $name:ident { $($(#[$variant_doc:meta])* $variant:ident = $code:literal,)+ }) => {
        $(#[$doc])*
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub enum $name {
            $($(#[$variant_doc])* $variant = $code,)+
        }

        impl $name {
            /// All values.
            pub const ALL_VALUES: &[Self] = &[$(Self::$variant,)+];

            /// Kafka's number.
            #[must_use]
            pub fn code(self) -> i8 {
                self as i8
            }

            /// The value with this number.
            #[must_use]
            pub fn from_code(code: i8) -> Option<Self> {
                Self::ALL_VALUES.iter().copied().find(|value| value.code() == code)
            }
        }
    };
}

codes! {
    /// The type of a resource.
    ResourceType {
        /// A topic.
        Topic = 2,
        /// A group.
        Group = 3,
        /// The cluster, whose name is always `kafka-cluster`.
        Cluster = 4,
        /// A transactional ID.
        TransactionalId = 5,
        /// A delegation token.
        DelegationToken = 6,
        /// A user, for delegation tokens.
        User = 7,
    }
}

codes! {
    /// An operation on a resource.
    Operation {
        /// Every operation; in entries only.
        All = 2,
        /// Read.
        Read = 3,
        /// Write.
        Write = 4,
        /// Create.
        Create = 5,
        /// Delete.
        Delete = 6,
        /// Alter.
        Alter = 7,
        /// Describe.
        Describe = 8,
        /// Operations between nodes.
        ClusterAction = 9,
        /// Read configurations.
        DescribeConfigs = 10,
        /// Change configurations.
        AlterConfigs = 11,
        /// Write with an idempotent producer.
        IdempotentWrite = 12,
        /// Create delegation tokens.
        CreateTokens = 13,
        /// Describe delegation tokens.
        DescribeTokens = 14,
        /// Use two-phase commit.
        TwoPhaseCommit = 15,
    }
}

codes! {
    /// How an entry names its resources.
    PatternType {
        /// The name of one resource, or `*` for all.
        Literal = 3,
        /// The start of the names. `*` has no special meaning.
        Prefixed = 4,
    }
}

codes! {
    /// Whether an entry denies or allows.
    Permission {
        /// Deny.
        Deny = 2,
        /// Allow.
        Allow = 3,
    }
}

/// The name of the cluster as a resource.
pub const CLUSTER: &str = "kafka-cluster";

/// Matches every resource, principal or host.
pub const WILDCARD: &str = "*";

/// One entry.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Acl {
    /// The type of its resources.
    pub resource_type: ResourceType,
    /// How `resource` is compared.
    pub pattern_type: PatternType,
    /// The name of its resources.
    pub resource: Arc<str>,
    /// The principal with its type, such as `User:alice`, `User:*`, `Group:devs` or `Role:payments`.
    pub principal: Arc<str>,
    /// The text of a [`Host`]. Any other text matches no client.
    pub host: Arc<str>,
    /// The operation.
    pub operation: Operation,
    /// Whether it denies or allows.
    pub permission: Permission,
}

/// Selects entries; `None` matches every value.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct AclFilter {
    /// The resource type.
    pub resource_type: Option<ResourceType>,
    /// How `resource` is compared.
    pub pattern: PatternFilter,
    /// The resource.
    pub resource: Option<String>,
    /// The principal.
    pub principal: Option<String>,
    /// The host.
    pub host: Option<String>,
    /// The operation.
    pub operation: Option<Operation>,
    /// The permission.
    pub permission: Option<Permission>,
}

/// The comparison of the resource in a filter.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum PatternFilter {
    /// Entries of all pattern types with this name.
    #[default]
    Any,
    /// Entries that apply to the resource with this name.
    Match,
    /// Entries of one pattern type with this name.
    Exact(PatternType),
}

impl AclFilter {
    /// Whether an entry is selected.
    #[must_use]
    pub fn matches(&self, acl: &Acl) -> bool {
        fn same<T: PartialEq>(filter: &Option<T>, value: &T) -> bool {
            filter.as_ref().is_none_or(|filter| filter == value)
        }
        let text = |filter: &Option<String>, value: &str| {
            filter.as_deref().is_none_or(|filter| filter == value)
        };
        let pattern = match self.pattern {
            PatternFilter::Exact(pattern) => pattern == acl.pattern_type,
            PatternFilter::Any | PatternFilter::Match => true,
        };
        let resource = match (&self.resource, self.pattern) {
            (Some(name), PatternFilter::Match) => match acl.pattern_type {
                PatternType::Literal => *acl.resource == **name || &*acl.resource == WILDCARD,
                PatternType::Prefixed => name.starts_with(&*acl.resource),
            },
            (name, _) => text(name, &acl.resource),
        };
        pattern
            && resource
            && same(&self.resource_type, &acl.resource_type)
            && text(&self.principal, &acl.principal)
            && text(&self.host, &acl.host)
            && same(&self.operation, &acl.operation)
            && same(&self.permission, &acl.permission)
    }
}

/// A request for a decision.
#[derive(Clone, Copy, Debug)]
pub struct Action<'a> {
    /// The operation.
    pub operation: Operation,
    /// The type of the resource.
    pub resource_type: ResourceType,
    /// The name of the resource.
    pub resource: &'a str,
}

#[cfg(test)]
pub(crate) mod tests;
