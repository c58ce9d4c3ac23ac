//! UnregisterBroker: removes the registration of a decommissioned broker.

use std::time::Duration;

use chronik_controller::{Request, Response};
use chronik_core::controller::code_of;
use chronik_protocol::messages::{UnregisterBrokerRequest, UnregisterBrokerResponse};
use chronik_types::{BrokerId, ErrorCode};

use crate::request::context::RequestContext;

/// Time limit: the default `request.timeout.ms` of Kafka's clients, because the request has no timeout field.
const TIMEOUT: Duration = Duration::from_secs(30);

/// Handles UnregisterBroker.
pub(crate) async fn handle(
    ctx: &RequestContext,
    request: UnregisterBrokerRequest,
) -> UnregisterBrokerResponse<'static> {
    let broker = &ctx.broker;
    let deadline = broker.after(TIMEOUT);
    let unregister = Request::UnregisterBroker(BrokerId(request.broker_id));
    let (code, message) = match ctx.send_change(unregister, deadline).await {
        Ok(Response::UnregisterBroker(Ok(()))) => (ErrorCode::None, None),
        Ok(Response::UnregisterBroker(Err(error))) => (error.code, error.message),
        other => (code_of(&other), None),
    };
    UnregisterBrokerResponse {
        error_code: code.code(),
        error_message: Some(message.unwrap_or_default().into()),
        ..Default::default()
    }
}
