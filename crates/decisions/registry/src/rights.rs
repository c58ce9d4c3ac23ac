//! The rights that requests need, in terms of Kafka's access control entries.

use std::fmt;

use crate::subject;

/// An operation of an access control entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Operation {
    /// Read and check schemas and settings.
    Describe,
    /// Register a version.
    Write,
    /// Delete versions.
    Delete,
    /// Change configuration or mode; on the cluster, also import schemas.
    AlterConfigs,
}

/// An operation on a topic or on the cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Right {
    /// The operation.
    pub operation: Operation,
    /// The name of the subject without its context and without `-key` or `-value`. `None` is the
    /// cluster.
    pub topic: Option<String>,
}

/// Whether the client may do an operation on a topic, or with `None` on the cluster. It is also
/// asked for what lists omit, so it must not write to the audit log.
pub type Rights<'a> = &'a dyn Fn(Operation, Option<&str>) -> bool;

/// The rights of a client in a cluster without authorization.
pub const ALL_RIGHTS: Rights<'static> = &|_, _| true;

impl Right {
    /// The right for a subject. For a context, it is one on the cluster.
    pub(crate) fn on(operation: Operation, scope: &str) -> Self {
        Self { operation, topic: subject::topic_of(scope).map(str::to_owned) }
    }
}

impl fmt::Display for Right {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let operation = match self.operation {
            Operation::Describe => "DESCRIBE",
            Operation::Write => "WRITE",
            Operation::Delete => "DELETE",
            Operation::AlterConfigs => "ALTER_CONFIGS",
        };
        match &self.topic {
            Some(topic) => write!(f, "{operation} on the topic '{topic}'"),
            None => write!(f, "{operation} on the cluster"),
        }
    }
}
