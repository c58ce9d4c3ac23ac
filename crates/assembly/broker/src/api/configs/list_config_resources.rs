//! ListConfigResources: all resources that can have a configuration. Version 0 lists client metrics
//! only, which are not supported.

use chronik_protocol::messages::{
    ConfigResource, ListConfigResourcesRequest, ListConfigResourcesResponse,
};
use chronik_types::ErrorCode;

use crate::request::context::RequestContext;

/// Kafka's resource types.
const TOPIC: i8 = 2;
const BROKER: i8 = 4;
const BROKER_LOGGER: i8 = 8;
const CLIENT_METRICS: i8 = 16;
const GROUP: i8 = 32;

/// Handles ListConfigResources.
pub(crate) async fn handle(
    ctx: &RequestContext,
    request: ListConfigResourcesRequest,
) -> ListConfigResourcesResponse<'static> {
    let broker = &ctx.broker;
    let all = [TOPIC, BROKER, BROKER_LOGGER, CLIENT_METRICS, GROUP];
    let requested = match (ctx.version, request.resource_types.is_empty()) {
        (0, _) => vec![CLIENT_METRICS],
        (_, true) => all.to_vec(),
        (_, false) => request.resource_types,
    };
    if requested.iter().any(|kind| !all.contains(kind)) {
        let error_code = ErrorCode::UnsupportedVersion.code();
        return ListConfigResourcesResponse { error_code, ..Default::default() };
    }
    let image = broker.image();
    let mut config_resources = Vec::new();
    let mut add = |resource_type: i8, name: String| {
        config_resources.push(ConfigResource { resource_name: name.into(), resource_type });
    };
    if requested.contains(&GROUP) {
        for (resource, _) in image.configured_resources() {
            if let chronik_metadata::ConfigResource::Group(name) = resource {
                add(GROUP, name.clone());
            }
        }
    }
    for kind in [BROKER_LOGGER, BROKER] {
        if requested.contains(&kind) {
            for registration in image.brokers() {
                add(kind, registration.id.to_string());
            }
        }
    }
    if requested.contains(&TOPIC) {
        for topic in image.topics_by_name() {
            add(TOPIC, topic.name.to_string());
        }
    }
    ListConfigResourcesResponse { config_resources, ..Default::default() }
}
