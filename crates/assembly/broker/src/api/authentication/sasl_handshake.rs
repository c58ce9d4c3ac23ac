//! SaslHandshake: selects the mechanism of a login.

use chronik_protocol::messages::{SaslHandshakeRequest, SaslHandshakeResponse};
use chronik_security::sasl::Mechanism;
use chronik_types::ErrorCode;

use crate::api::authentication::sasl_authenticate::delayed;
use crate::request::context::RequestContext;
use crate::request::handler::Deferred;

/// Handles SaslHandshake.
pub(crate) async fn handle(
    ctx: &RequestContext,
    request: SaslHandshakeRequest<'_>,
) -> Deferred<impl Future<Output = SaslHandshakeResponse<'static>> + Send + 'static> {
    let settings = ctx.broker.options.sasl.get(&ctx.connection.listener.name);
    let enabled: Vec<_> = settings
        .iter()
        .flat_map(|sasl| &sasl.mechanisms)
        .map(|(mechanism, _)| *mechanism)
        .collect();
    let selected =
        Mechanism::from_name(&request.mechanism).filter(|selected| enabled.contains(selected));
    let error = match selected {
        // As in Kafka, the listener does not use SASL.
        _ if enabled.is_empty() => ErrorCode::IllegalSaslState,
        Some(mechanism) => {
            ctx.connection.login.lock().handshake(mechanism, ctx.version);
            ErrorCode::None
        }
        None => {
            ctx.connection.login.lock().fail();
            ErrorCode::UnsupportedSaslMechanism
        }
    };
    let response = SaslHandshakeResponse {
        error_code: error.code(),
        mechanisms: enabled.iter().map(|mechanism| mechanism.name().into()).collect(),
    };
    let has_failed = error == ErrorCode::UnsupportedSaslMechanism;
    Deferred::Response(delayed(ctx, response, has_failed))
}
