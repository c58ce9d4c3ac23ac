//! AlterConfigs and IncrementalAlterConfigs: changes the configuration of topics, brokers and groups.

use std::time::Duration;

use chronik_config_keys::{ConfigMap, SCHEMA_REGISTRY_MANAGED};
use chronik_controller::{
    AlterConfigs, AlterConfigsResult, ConfigChange, IncrementalAlterConfigs, Request, ResourceName,
    Response, check_static_value, is_managed, is_managed_by,
};
use chronik_core::controller::code_of;
use chronik_metadata::ConfigResource;
use chronik_protocol::messages::{
    AlterConfigsRequest, AlterConfigsResourceResponse, AlterConfigsResponse,
    IncrementalAlterConfigsRequest, IncrementalAlterConfigsResourceResponse,
    IncrementalAlterConfigsResponse,
};
use chronik_types::internal_topics::SCHEMAS;
use chronik_types::{BrokerId, ErrorCode};

use crate::Broker;
use crate::api::lockouts;
use crate::node::cordon;
use crate::request::context::RequestContext;

/// Time limit: the default `request.timeout.ms` of Kafka's clients, because the requests have no timeout
/// field.
const TIMEOUT: Duration = Duration::from_secs(30);

/// Kafka's resource types.
const TOPIC: i8 = 2;
const BROKER: i8 = 4;

/// Kafka's number of the operation that deletes a value.
const DELETE: i8 = 1;

/// Error code and message for one resource.
type ResourceResult = (ResourceName, ErrorCode, Option<String>);

/// What becomes of the stored values that a request does not name.
#[derive(Clone, Copy)]
enum Unnamed {
    Kept,
    Removed,
}

/// Handles AlterConfigs: replaces the whole configuration of a resource.
pub(crate) async fn replace(
    ctx: &RequestContext,
    request: AlterConfigsRequest<'_>,
) -> AlterConfigsResponse<'static> {
    let resources: Vec<_> = request
        .resources
        .into_iter()
        .map(|resource| {
            let name = ResourceName {
                resource_type: resource.resource_type,
                name: resource.resource_name.into_owned(),
            };
            let value = |v: Option<std::borrow::Cow<'_, str>>| v.map(|v| v.into_owned());
            let configs = resource.configs.into_iter();
            (name, configs.map(|c| (c.name.into_owned(), value(c.value))).collect())
        })
        .collect();
    let validate_only = request.validate_only;
    let make = |resources| Request::AlterConfigs(AlterConfigs { resources, validate_only });
    let responses = alter(ctx, resources, Unnamed::Removed, |(name, value)| (name, value), make)
        .await
        .into_iter()
        .map(|(resource, code, message)| AlterConfigsResourceResponse {
            error_code: code.code(),
            error_message: message.map(Into::into),
            resource_type: resource.resource_type,
            resource_name: resource.name.into(),
        })
        .collect();
    AlterConfigsResponse { responses, ..Default::default() }
}

/// Handles IncrementalAlterConfigs: changes individual values.
pub(crate) async fn incremental(
    ctx: &RequestContext,
    request: IncrementalAlterConfigsRequest<'_>,
) -> IncrementalAlterConfigsResponse<'static> {
    let resources: Vec<_> = request
        .resources
        .into_iter()
        .map(|resource| {
            let name = ResourceName {
                resource_type: resource.resource_type,
                name: resource.resource_name.into_owned(),
            };
            let changes = resource.configs.into_iter().map(|config| ConfigChange {
                name: config.name.into_owned(),
                operation: config.config_operation,
                // Java's tools send an empty value with a deletion.
                value: config.value.filter(|_| config.config_operation != DELETE).map(Into::into),
            });
            (name, changes.collect())
        })
        .collect();
    let validate_only = request.validate_only;
    let make = |resources| {
        Request::IncrementalAlterConfigs(IncrementalAlterConfigs { resources, validate_only })
    };
    let responses =
        alter(ctx, resources, Unnamed::Kept, |change| (&change.name, &change.value), make)
            .await
            .into_iter()
            .map(|(resource, code, message)| IncrementalAlterConfigsResourceResponse {
                error_code: code.code(),
                error_message: message.map(Into::into),
                resource_type: resource.resource_type,
                resource_name: resource.name.into(),
            })
            .collect();
    IncrementalAlterConfigsResponse { responses, ..Default::default() }
}

/// Forwards the changes to the controller. Rejects changes for the wrong node, and an adoption without its checks.
async fn alter<C>(
    ctx: &RequestContext,
    resources: Vec<(ResourceName, Vec<C>)>,
    unnamed: Unnamed,
    name_and_value: fn(&C) -> (&String, &Option<String>),
    make: impl FnOnce(Vec<(ResourceName, Vec<C>)>) -> Request,
) -> Vec<ResourceResult> {
    let broker = &ctx.broker;
    let mut rejected = Vec::new();
    let mut accepted = Vec::with_capacity(resources.len());
    for (resource, changes) in resources {
        let adoption = || unchecked_adoption(broker, &resource, changes.iter().map(name_and_value));
        let unknown_dir = || {
            let (_, value) =
                changes.iter().map(name_and_value).find(|(name, _)| *name == cordon::KEY)?;
            cordon::refusal(broker, node_of(&resource)?, value.as_deref()?)
        };
        let invalid_adoption = || Some((ErrorCode::InvalidRequest, adoption()?));
        let needs_restart =
            || new_static_value(broker, &resource, changes.iter().map(name_and_value));
        let refusal = wrong_node(ctx, &resource).or_else(invalid_adoption).or_else(unknown_dir);
        let locks_out = || lockout(ctx, &resource, unnamed, changes.iter().map(name_and_value));
        match refusal.or_else(needs_restart).or_else(locks_out) {
            Some((code, reason)) => rejected.push((resource, code, Some(reason))),
            None => accepted.push((resource, changes)),
        }
    }
    let names: Vec<_> = accepted.iter().map(|(name, _)| name.clone()).collect();
    let deadline = broker.after(TIMEOUT);
    let resource_result = |result: AlterConfigsResult| match result.result {
        Ok(()) => (result.resource, ErrorCode::None, None),
        Err(error) => (result.resource, error.code, error.message),
    };
    let altered: Vec<_> = match ctx.send_change(make(accepted), deadline).await {
        Ok(Response::AlterConfigs(results) | Response::IncrementalAlterConfigs(results)) => {
            results.into_iter().map(resource_result).collect()
        }
        other => {
            let code = code_of(&other);
            names.into_iter().map(|resource| (resource, code, None)).collect()
        }
    };

    let is_own_change = |(resource, code, _): &ResourceResult| {
        *code == ErrorCode::None && node_of(resource) == Some(broker.options.node_id)
    };
    if altered.iter().any(is_own_change) {
        cordon::await_controller(broker).await;
    }
    rejected.into_iter().chain(altered).collect()
}

/// The node whose configuration `resource` is.
fn node_of(resource: &ResourceName) -> Option<BrokerId> {
    resource.name.parse().ok().filter(|_| resource.resource_type == BROKER).map(BrokerId)
}

/// The error if `resource` is a node that cannot be changed here. As in Kafka, a broker accepts changes only to its own
/// configuration. A controller accepts them for each node, so that a setting that stops a broker can be removed.
fn wrong_node(ctx: &RequestContext, resource: &ResourceName) -> Option<(ErrorCode, String)> {
    let broker = &ctx.broker;
    let own = broker.options.node_id;
    let id = node_of(resource).filter(|id| *id != own)?;
    if !broker.is_controller_listener(&ctx.connection.listener.name) {
        let text =
            format!("Unexpected broker id, expected {own} or empty string, but received {id}");
        return Some((ErrorCode::InvalidRequest, text));
    }

    let is_member = || broker.metadata.members().iter().any(|member| member.node_id == id);
    let is_known = broker.image().broker(id).is_some() || is_member();
    (!is_known).then(|| (ErrorCode::BrokerIdNotRegistered, format!("No node with id {id} found.")))
}

/// The error if a change of a node would take effect only in its file. The file of another node is unknown here.
fn new_static_value<'c>(
    broker: &Broker,
    resource: &ResourceName,
    changes: impl Iterator<Item = (&'c String, &'c Option<String>)>,
) -> Option<(ErrorCode, String)> {
    let node = node_of(resource)?;
    let unknown = ConfigMap::new();
    let file =
        if node == broker.options.node_id { &broker.options.static_configs } else { &unknown };

    // AlterConfigs repeats all values that shall stay.
    let stored = broker.image().configs(&ConfigResource::Broker(node));
    let values = changes.filter_map(|(name, value)| Some((name, value.as_ref()?)));
    let mut new_values = values.filter(|(name, value)| stored.get(*name) != Some(value));
    let error = new_values.find_map(|(name, value)| check_static_value(file, name, value).err())?;
    Some((error.code, error.message.unwrap_or_default()))
}

/// The error if the author could not connect after the changes of a node or of the cluster.
fn lockout<'c>(
    ctx: &RequestContext,
    resource: &ResourceName,
    unnamed: Unnamed,
    changes: impl Iterator<Item = (&'c String, &'c Option<String>)>,
) -> Option<(ErrorCode, String)> {
    let target = match node_of(resource) {
        Some(node) => ConfigResource::Broker(node),
        None if resource.resource_type == BROKER && resource.name.is_empty() => {
            ConfigResource::DefaultBroker
        }
        None => return None,
    };

    let mut values = match unnamed {
        Unnamed::Kept => ConfigMap::clone(&ctx.broker.image().configs(&target)),
        Unnamed::Removed => ConfigMap::new(),
    };
    for (name, value) in changes {
        match value {
            Some(value) => values.insert(name.clone(), value.clone()),
            None => values.remove(name),
        };
    }

    let reason = lockouts::of_connection_limits(ctx, &target, &values)?;
    Some((ErrorCode::InvalidRequest, reason))
}

/// The error message if the changes give the topic of the schema registry to the registry.
fn unchecked_adoption<'c>(
    broker: &Broker,
    resource: &ResourceName,
    mut changes: impl Iterator<Item = (&'c String, &'c Option<String>)>,
) -> Option<String> {
    let is_adoption = resource.resource_type == TOPIC
        && resource.name == SCHEMAS
        && changes.any(|(name, value)| {
            name == SCHEMA_REGISTRY_MANAGED && is_managed_by(value.as_deref())
        })
        && broker
            .committed
            .borrow()
            .image
            .topic_named(SCHEMAS)
            .is_some_and(|topic| !is_managed(topic));
    is_adoption.then(|| {
        format!("Run `chronik schema adopt`, which checks the topic and then sets {SCHEMA_REGISTRY_MANAGED}.")
    })
}
