//! ApiVersions: the APIs, versions and features that this node supports.

use std::borrow::Cow;

use chronik_controller::FEATURES;
use chronik_metadata::MetadataImage;
use chronik_net::ClientSoftware;
use chronik_protocol::api::{ApiKey, SUPPORTED_APIS};
use chronik_protocol::messages::{
    ApiVersion, ApiVersionsRequest, ApiVersionsResponse, FinalizedFeatureKey, SupportedFeatureKey,
};
use chronik_types::{BrokerId, ErrorCode};

use crate::request::context::RequestContext;

/// Handles ApiVersions.
pub(crate) async fn handle(
    ctx: &RequestContext,
    request: ApiVersionsRequest<'_>,
) -> ApiVersionsResponse<'static> {
    let broker = &ctx.broker;
    if ctx.version >= 3 {
        let (name, version) = (&request.client_software_name, &request.client_software_version);
        if !is_software_word(name) || !is_software_word(version) {
            let error_code = ErrorCode::InvalidRequest.code();
            return ApiVersionsResponse { error_code, ..Default::default() };
        }
        let software = ClientSoftware { name: name.to_string(), version: version.to_string() };
        ctx.connection.set_software(software);
    }
    let on_controllers = broker.is_controller_listener(&ctx.connection.listener.name);
    if let Err(code) =
        check_target(&request, &broker.cluster_id.to_string(), broker.options.node_id)
        && !on_controllers
    {
        return ApiVersionsResponse { error_code: code.code(), ..Default::default() };
    }

    // This is the first request on each connection of a command.
    ctx.catch_up_for_command().await;

    let api_keys = SUPPORTED_APIS
        .iter()
        .filter(|(key, _)| !on_controllers || key.is_controller_api())
        .map(|(key, api)| ApiVersion {
            api_key: *key as i16,
            min_version: api.advertised_min,
            max_version: api.max,
        })
        .collect();
    let committed = broker.committed.borrow();
    ApiVersionsResponse {
        error_code: ErrorCode::None.code(),
        api_keys,
        supported_features: supported(ctx.version),
        finalized_features_epoch: committed.end().0.saturating_sub(1),
        finalized_features: finalized(&committed.image),
        ..Default::default()
    }
}

/// Checks that the client reached the node that it expects (KIP-1242). Otherwise, the addresses of the client are outdated,
/// and it has to start again with its bootstrap servers.
fn check_target(
    request: &ApiVersionsRequest<'_>,
    cluster_id: &str,
    node_id: BrokerId,
) -> Result<(), ErrorCode> {
    match (&request.cluster_id, request.node_id) {
        (None, -1) => Ok(()),
        (None, _) | (Some(_), -1) => Err(ErrorCode::InvalidRequest),
        (Some(cluster), node) if *cluster == cluster_id && BrokerId(node) == node_id => Ok(()),
        (Some(_), _) => Err(ErrorCode::RebootstrapRequired),
    }
}

/// The supported features. Features with a minimum level of 0 are included only from version 4 on, because
/// older clients treat this level as an error (KAFKA-17011).
fn supported(version: i16) -> Vec<SupportedFeatureKey<'static>> {
    let included = FEATURES.iter().filter(|feature| version >= 4 || feature.min > 0);
    included
        .map(|feature| SupportedFeatureKey {
            name: Cow::Borrowed(feature.name),
            min_version: feature.min,
            max_version: feature.max,
        })
        .collect()
}

fn finalized(image: &MetadataImage) -> Vec<FinalizedFeatureKey<'static>> {
    let feature = |(name, level): (&str, i16)| FinalizedFeatureKey {
        name: Cow::Owned(name.to_owned()),
        max_version_level: level,
        min_version_level: level,
    };
    image.features().map(feature).collect()
}

/// Letters and digits, with dashes and dots between them (KIP-511).
fn is_software_word(word: &str) -> bool {
    let inner = |c: char| c.is_ascii_alphanumeric() || c == '-' || c == '.';
    let edge = |c: Option<char>| c.is_some_and(|c| c.is_ascii_alphanumeric());
    edge(word.chars().next()) && edge(word.chars().next_back()) && word.chars().all(inner)
}

/// The response to an unsupported version of ApiVersions: the error, and the supported versions of
/// ApiVersions only (KIP-511).
pub(crate) fn unsupported() -> ApiVersionsResponse<'static> {
    let api = ApiKey::ApiVersions.api();
    ApiVersionsResponse {
        error_code: ErrorCode::UnsupportedVersion.code(),
        api_keys: vec![ApiVersion {
            api_key: ApiKey::ApiVersions as i16,
            min_version: api.advertised_min,
            max_version: api.max,
        }],
        ..Default::default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn software_words_follow_the_pattern_of_kip_511() {
        for good in ["a", "librdkafka", "2.10.0", "a-b.c"] {
            assert!(is_software_word(good), "{good}");
        }
        for bad in ["", "-", "a-", ".a", "a b", "a/b", "ä"] {
            assert!(!is_software_word(bad), "{bad}");
        }
    }

    #[test]
    fn features_with_minimum_level_0_are_omitted_for_old_clients() {
        assert_eq!(supported(3).len(), 2);
        assert_eq!(supported(4).len(), FEATURES.len());
    }
}
