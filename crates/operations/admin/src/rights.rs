//! The rights of this client. A tool asks for them before a lookup, so that it sends no request that would be refused.
//!
//! The answers of Chronik are not remembered, so a right that is granted later counts from the next lookup on.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
};

use chronik_client::{Client, Connection, Rejection};
use chronik_protocol::messages::{
    DescribeOwnRightsRequest, MetadataRequest, MetadataRequestTopic, RequestedAction,
};
use chronik_security::acl::{CLUSTER, Operation, ResourceType, WILDCARD};
use chronik_types::ErrorCode;
use futures_util::future::BoxFuture;

use crate::{
    Result,
    lookup::{Lookup, Unchecked},
    versions,
};

/// The first version of Metadata with authorized operations.
const WITH_OPERATIONS: i16 = 8;

/// An operation on a resource. The name `*` stands for all resources of the type.
#[derive(Clone, Copy, Debug)]
pub struct Right<'a> {
    operation: Operation,
    resource_type: ResourceType,
    name: &'a str,
}

impl<'a> Right<'a> {
    /// The right to see nodes, disks, entries, mirrors and the object store.
    pub const DESCRIBE_CLUSTER: Right<'static> = Right::cluster(Operation::Describe);

    /// A right on the cluster.
    #[must_use]
    pub const fn cluster(operation: Operation) -> Self {
        Self { operation, resource_type: ResourceType::Cluster, name: CLUSTER }
    }

    /// A right on a topic.
    #[must_use]
    pub fn topic(operation: Operation, name: &'a str) -> Self {
        Self { operation, resource_type: ResourceType::Topic, name }
    }

    /// A right on a group.
    #[must_use]
    pub fn group(operation: Operation, name: &'a str) -> Self {
        Self { operation, resource_type: ResourceType::Group, name }
    }

    /// Describe on all resources of a type. Without it, lists silently omit some.
    pub(crate) fn describe_all(resource_type: ResourceType) -> Self {
        Self { operation: Operation::Describe, resource_type, name: WILDCARD }
    }

    /// Whether the client is known to lack this right.
    ///
    /// # Errors
    /// See [`chronik_client::Error`].
    pub async fn is_refused(self, client: &Client) -> Result<bool> {
        Ok(ask(client, &[self]).await? == [Some(false)])
    }

    /// Whether the broker confirms this right, for a request that the broker does not check itself.
    ///
    /// # Errors
    /// See [`chronik_client::Error`].
    pub async fn is_granted(self, client: &Client) -> Result<bool> {
        Ok(ask(client, &[self]).await? == [Some(true)])
    }

    /// Awaits `request`, unless the client is known to lack this right.
    pub async fn look_up<T>(
        self,
        client: &Client,
        request: impl Future<Output = Result<T>>,
    ) -> Lookup<T> {
        match self.is_refused(client).await {
            Ok(true) => self.refusal(),
            Ok(false) => request.await.into(),
            Err(error) => Err(error).into(),
        }
    }

    /// Whether the client may have this right. Otherwise `what` is added to `unchecked`.
    pub async fn or_note(self, client: &Client, what: &str, unchecked: &mut Unchecked) -> bool {
        self.look_up(client, async { Ok(()) }).await.or_note(what, unchecked).is_some()
    }

    /// The result of a lookup without this right.
    pub fn refusal<T>(self) -> Lookup<T> {
        Lookup::NotPermitted(format!("this needs {self}"))
    }
}

impl fmt::Display for Right<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { operation, resource_type, name } = self;
        let kind = match resource_type {
            ResourceType::Cluster => return write!(f, "{operation:?} on the cluster"),
            ResourceType::Topic => "topic",
            ResourceType::Group => "group",
            ResourceType::TransactionalId => "transactional ID",
            ResourceType::DelegationToken => "token",
            ResourceType::User => "user",
        };
        match *name {
            WILDCARD => write!(f, "{operation:?} on all {kind}s"),
            _ => write!(f, "{operation:?} on {kind} {name}"),
        }
    }
}

/// Whether the lists of topics are complete. Otherwise `what` is added to `unchecked`.
pub async fn sees_all_topics(client: &Client, what: &str, unchecked: &mut Unchecked) -> bool {
    Right::describe_all(ResourceType::Topic).or_note(client, what, unchecked).await
}

/// Removes the items whose right the client is known to lack, and adds `what` to `unchecked` if there are any.
///
/// # Errors
/// See [`chronik_client::Error`].
pub async fn retain_permitted<T>(
    client: &Client,
    items: &mut Vec<T>,
    right_for: fn(&T) -> Right<'_>,
    what: &str,
    unchecked: &mut Unchecked,
) -> Result<()> {
    let rights: Vec<Right<'_>> = items.iter().map(right_for).collect();
    let mut answers = ask(client, &rights).await?.into_iter();

    items.retain(|item| {
        let is_refused = answers.next() == Some(Some(false));
        if is_refused {
            right_for(item).refusal::<()>().or_note(what, unchecked);
        }
        !is_refused
    });
    Ok(())
}

/// Whether the client has each of these rights; `None` where the broker does not tell.
pub(crate) fn ask<'a>(
    client: &'a Client,
    rights: &'a [Right<'a>],
) -> BoxFuture<'a, Result<Vec<Option<bool>>>> {
    Box::pin(async move {
        let mut answers = Vec::with_capacity(rights.len());
        if rights.is_empty() {
            return Ok(answers);
        }

        let broker = client.any().await?;
        let has_api = versions::is_chronik(&broker).await?;
        for part in rights.chunks(DescribeOwnRightsRequest::ACTIONS_MAX) {
            answers.extend(match has_api {
                true => ask_authorizer(&broker, part).await?,
                false => read_operations(client, &broker, part).await?,
            });
        }
        Ok(answers)
    })
}

async fn ask_authorizer(broker: &Connection, rights: &[Right<'_>]) -> Result<Vec<Option<bool>>> {
    let mut actions = Vec::with_capacity(rights.len());
    for right in rights {
        actions.push(RequestedAction {
            operation: right.operation.code(),
            resource_type: right.resource_type.code(),
            resource_name: right.name.into(),
        });
    }

    let reply = broker.call(&DescribeOwnRightsRequest { actions }).await?;
    let response = reply.decode()?;
    Rejection::check(response.error_code, response.error_message.as_deref())
        .map_err(|rejection| rejection.about("rights of the client"))?;

    let answer = |position: usize| response.results.get(position).map(|result| result.is_allowed);
    Ok((0..rights.len()).map(answer).collect())
}

/// The answers in Kafka's authorized operations, which exist for the cluster and for topics.
async fn read_operations(
    client: &Client,
    broker: &Connection,
    rights: &[Right<'_>],
) -> Result<Vec<Option<bool>>> {
    let mut topics = Vec::new();
    let mut needs_cluster = false;
    for right in rights {
        match right.resource_type {
            _ if right.name == WILDCARD => needs_cluster = true,
            ResourceType::Cluster => needs_cluster = true,
            ResourceType::Topic => topics.push(right.name),
            _ => {}
        }
    }

    let of_cluster = if needs_cluster { client.cluster_operations().await? } else { None };
    let of_topics = topic_operations(broker, &topics).await?;
    let answer = |right: &Right<'_>| match right.resource_type {
        // No request tells this without a denial. A user who may not describe the cluster hardly sees all else.
        _ if right.name == WILDCARD => {
            includes(of_cluster?, Operation::Describe).filter(|may| !may)
        }
        ResourceType::Cluster => includes(of_cluster?, right.operation),
        ResourceType::Topic => includes(*of_topics.get(right.name)?, right.operation),
        _ => None,
    };
    Ok(rights.iter().map(answer).collect())
}

async fn topic_operations(broker: &Connection, names: &[&str]) -> Result<BTreeMap<String, i32>> {
    let mut found = BTreeMap::new();
    if names.is_empty() || broker.version::<MetadataRequest<'_>>(i16::MAX) < Some(WITH_OPERATIONS) {
        return Ok(found);
    }

    let mut topics = Vec::with_capacity(names.len());
    for name in BTreeSet::from_iter(names) {
        topics.push(MetadataRequestTopic { name: Some((*name).into()), ..Default::default() });
    }
    let request = MetadataRequest {
        topics: Some(topics),
        allow_auto_topic_creation: false,
        include_topic_authorized_operations: true,
        ..Default::default()
    };

    for topic in broker.call(&request).await?.decode()?.topics {
        let operations = match ErrorCode::from_code(topic.error_code) {
            Some(ErrorCode::TopicAuthorizationFailed) => 0,
            // A topic that is described without any operation comes from a broker that does not compute them.
            Some(ErrorCode::None) if topic.topic_authorized_operations != 0 => {
                topic.topic_authorized_operations
            }
            _ => continue,
        };
        found.extend(topic.name.map(|name| (name.into_owned(), operations)));
    }
    Ok(found)
}

/// Whether Kafka's bits contain an operation.
fn includes(operations: i32, operation: Operation) -> Option<bool> {
    let has = |operation: Operation| operations & (1 << operation.code()) != 0;
    let implies_describe = matches!(
        operation,
        Operation::Describe
            | Operation::Read
            | Operation::Write
            | Operation::Delete
            | Operation::Alter
    );

    match operations {
        i32::MIN => None,
        // Without Describe, a broker reports no operation at all.
        _ if !has(Operation::Describe) && !implies_describe => None,
        _ => Some(has(operation)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn missing_operations_count_only_where_the_broker_would_have_reported_them() {
        let describe = 1 << Operation::Describe.code();
        for (operations, operation, expected) in [
            (describe, Operation::Describe, Some(true)),
            (describe, Operation::DescribeConfigs, Some(false)),
            (0, Operation::Read, Some(false)),
            (0, Operation::DescribeConfigs, None),
            (i32::MIN, Operation::Describe, None),
        ] {
            assert_eq!(includes(operations, operation), expected, "{operations} {operation:?}");
        }
    }
}
