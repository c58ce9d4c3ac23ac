//! UpdateFeatures: changes feature levels atomically.

use std::time::Duration;

use chronik_controller::{FeatureUpdate, Request, Response, UpdateFeatures};
use chronik_core::controller::code_of;
use chronik_protocol::messages::{
    FeatureUpdateKey, UpdatableFeatureResult, UpdateFeaturesRequest, UpdateFeaturesResponse,
};
use chronik_types::ErrorCode;

use crate::request::context::RequestContext;

/// The last version with a result for each feature.
const WITH_RESULTS_MAX: i16 = 1;
const SAFE_DOWNGRADE: i8 = 2;
/// Time limit: the default `request.timeout.ms` of Kafka's clients.
const TIMEOUT: Duration = Duration::from_secs(30);

/// Handles UpdateFeatures.
pub(crate) async fn handle(
    ctx: &RequestContext,
    request: UpdateFeaturesRequest<'_>,
) -> UpdateFeaturesResponse<'static> {
    let broker = &ctx.broker;
    let update = |key: FeatureUpdateKey<'_>| FeatureUpdate {
        name: key.feature.into_owned(),
        level: key.max_version_level,
        upgrade_type: if key.allow_downgrade { SAFE_DOWNGRADE } else { key.upgrade_type },
    };
    let updates: Vec<_> = request.feature_updates.into_iter().map(update).collect();
    let names: Vec<String> = updates.iter().map(|update| update.name.clone()).collect();
    let validate_only = request.validate_only;
    let update = Request::UpdateFeatures(UpdateFeatures { updates, validate_only });
    // As in Kafka, the timeout in the request has no effect.
    let deadline = broker.after(TIMEOUT);
    let (code, message) = match ctx.send_change(update, deadline).await {
        Ok(Response::UpdateFeatures(Ok(()))) => (ErrorCode::None, None),
        Ok(Response::UpdateFeatures(Err(error))) => {
            let reason = error.message.unwrap_or_default();
            let message = format!(
                "The update failed for all features since the following feature had an error: {reason}"
            );
            (error.code, Some(message))
        }
        other => (code_of(&other), None),
    };
    let results = if code == ErrorCode::None && ctx.version <= WITH_RESULTS_MAX {
        let result = |name: String| UpdatableFeatureResult {
            feature: name.into(),
            error_code: ErrorCode::None.code(),
            error_message: Some(ErrorCode::None.name().into()),
        };
        names.into_iter().map(result).collect()
    } else {
        Vec::new()
    };
    UpdateFeaturesResponse {
        error_code: code.code(),
        error_message: message.map(Into::into),
        results,
        ..Default::default()
    }
}
