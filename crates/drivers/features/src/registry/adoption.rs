//! Adoption: the registry takes over a topic `_schemas` that clients have written.

use std::sync::Arc;
use std::time::Duration;

use chronik_config_keys::{ConfigMap, SCHEMA_FIRST_ID, SCHEMA_REGISTRY_MANAGED};
use chronik_controller::{
    ConfigChange, IncrementalAlterConfigs, Request, ResourceName, Response as ControllerResponse,
    is_managed,
};
use chronik_core::audit::Outcome;
use chronik_core::controller::forwarding::AuthorizedRequest;
use chronik_registry::{Error, LOST_IDS, Operation, Response, Right, code};
use chronik_types::Offset;
use chronik_types::internal_topics::SCHEMAS;
use serde::Serialize;

use super::catch_up::{catch_up, log_end};
use super::requests::{Client, not_current};
use crate::registry::{Registry, STATUS_OK};

/// The time limit of each call to the controller or the leader.
const TIMEOUT: Duration = Duration::from_secs(10);
/// Kafka's resource type for topics.
const TOPIC: i8 = 2;
/// Kafka's operation that sets the value of a key.
const SET: i8 = 0;
/// The settings of an adopted topic.
const MANAGED: [(&str, &str); 4] = [
    (SCHEMA_REGISTRY_MANAGED, "true"),
    ("cleanup.policy", "compact"),
    ("unclean.leader.election.enable", "false"),
    ("write.caching", "false"),
];

/// The result of an adoption, and the body of its response.
#[derive(Debug, Serialize)]
pub(crate) struct Adoption {
    /// Whether the registry now writes the topic.
    managed: bool,
    subjects: usize,
    versions: usize,
    warnings: Vec<String>,
}

/// Serves the request of a client.
pub(super) async fn serve(client: &Client, is_dry_run: bool) -> Result<Response, Error> {
    if !client.allows(Operation::AlterConfigs, None) {
        client.audit_denial(&Right { operation: Operation::AlterConfigs, topic: None });
        let message = "Adoption requires the right ALTER_CONFIGS on the cluster.";
        return Err(Error::new(code::DENIED, message));
    }

    let author = Arc::clone(client.principal.as_shared());
    let adoption = adopt(&client.registry, Some(author), is_dry_run).await?;
    if !is_dry_run {
        client.audit_change(&format!("adopted the topic {SCHEMAS}"), Outcome::Done);
    }
    Ok(Response { status: STATUS_OK, body: serde_json::to_string(&adoption).unwrap_or_default() })
}

/// Checks the topic, and makes it managed and compacted. A repetition changes nothing.
///
/// # Errors
/// The reason and the remedy.
pub(crate) async fn adopt(
    registry: &Registry,
    author: Option<Arc<str>>,
    is_dry_run: bool,
) -> Result<Adoption, Error> {
    let refuse = |reason: String| Error::new(code::NOT_PERMITTED, reason);
    let end = tokio::time::timeout(TIMEOUT, log_end(registry)).await;
    let image = registry.core.image();
    let end = end.map_err(|_| not_current(registry))?;
    let (Some(end), Some(topic)) = (end, image.topic_named(SCHEMAS)) else {
        return Err(refuse(format!(
            "There is no topic {SCHEMAS} to adopt. Copy it first; a new registry needs no adoption."
        )));
    };
    let replayed = catch_up(registry).await.ok_or_else(|| not_current(registry))?;

    let counts = replayed.image.counts();
    let subjects = counts.subjects;
    let versions = counts.versions;
    if is_managed(topic) {
        return Ok(Adoption { managed: true, subjects, versions, warnings: Vec::new() });
    }

    if topic.partitions.len() != 1 {
        return Err(refuse(format!(
            "The topic {SCHEMAS} has {} partitions, but its records need one order. Delete it, create it with one \
             partition and cleanup.policy=compact, and copy it again.",
            topic.partitions.len()
        )));
    }
    if replayed.prefix.end < end.log_end {
        return Err(refuse(format!(
            "The topic {SCHEMAS} has an open transaction or records that are not replicated. Stop its writers, and \
             try again; `chronik transaction list` shows transactions."
        )));
    }

    let mut warnings = replayed.image.check_adoption().map_err(refuse)?;
    if end.log_start > Offset::ZERO {
        warnings.push(format!(
            "The records before offset {} were deleted, so schemas can be missing.",
            end.log_start
        ));
    }
    if !is_dry_run {
        let mut changes = MANAGED.map(|(key, value)| (key, value.to_owned())).to_vec();
        // After a failover, the source can have assigned IDs that the copy lacks.
        let is_failover = topic.mirror.as_ref().is_some_and(|mirror| mirror.record.is_failover);
        if is_failover {
            let first = replayed.image.first_unused_id(first_id_after_loss(&topic.configs));
            changes.push((SCHEMA_FIRST_ID, first.to_string()));
        }
        configure(registry, changes, author).await?;
    }
    Ok(Adoption { managed: !is_dry_run, subjects, versions, warnings })
}

fn first_id(configs: &ConfigMap) -> i32 {
    configs.get(SCHEMA_FIRST_ID).and_then(|value| value.trim().parse().ok()).unwrap_or(1)
}

/// The first ID in a copy of the topic that can lack the last schemas, without regard to its records.
pub(crate) fn first_id_after_loss(configs: &ConfigMap) -> i32 {
    first_id(configs).saturating_add(LOST_IDS)
}

/// Raises the first ID of a restored topic well above the IDs in its records. A repetition changes nothing.
pub(crate) async fn skip_lost_ids(registry: &Registry) -> Result<(), Error> {
    let image = registry.core.image();
    let topic = image
        .topic_named(SCHEMAS)
        .filter(|topic| is_managed(topic) && topic.configs.contains_key(SCHEMA_FIRST_ID));
    let Some(topic) = topic else { return Ok(()) };
    let replayed = catch_up(registry).await.ok_or_else(|| not_current(registry))?;
    let first = replayed.image.first_unused_id(first_id(&topic.configs));
    configure(registry, vec![(SCHEMA_FIRST_ID, first.to_string())], None).await
}

async fn configure(
    registry: &Registry,
    changes: Vec<(&str, String)>,
    author: Option<Arc<str>>,
) -> Result<(), Error> {
    let set = |(name, value): (&str, String)| ConfigChange {
        name: name.to_owned(),
        operation: SET,
        value: Some(value),
    };
    let resource = ResourceName { resource_type: TOPIC, name: SCHEMAS.to_owned() };
    let resources = vec![(resource, changes.into_iter().map(set).collect())];
    let request = Request::IncrementalAlterConfigs(IncrementalAlterConfigs {
        resources,
        validate_only: false,
    });
    let request = AuthorizedRequest { request, acls: None, principal: author };

    let deadline = registry.core.after(TIMEOUT);
    match registry.core.controller.send_authorized(request, deadline).await {
        Ok(ControllerResponse::IncrementalAlterConfigs(results)) => {
            let changed = results.into_iter().try_for_each(|resource| resource.result);
            changed.map_err(|error| Error::new(code::NOT_PERMITTED, error.to_string()))
        }
        _ => Err(Error::new(code::TIMEOUT, "The controller did not respond. Try again.")),
    }
}
