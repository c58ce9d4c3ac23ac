//! Request processing that all APIs share, before and after the handler.
//!
//! ```text
//! accept: decode ─► authorize ─► handler ─► restrict ─► respond: encode, metrics
//!                                                           └ quotas
//! ```
//!
//! A handler is an `async fn(&RequestContext, XRequest<'_>)` that returns an `XResponse`, or a
//! [`Deferred`] one. As in Kafka, the next request of the connection is processed when the handler
//! has returned.
//!
//! **Invariants**
//! - Every decoded request passes [`accept`] and its authorization (`crate::authorization`).
//! - Every response passes [`respond`], which throttles clients that exceed a quota.

use std::future::Future;
use std::pin::pin;

use chronik_net::ServiceResponse;
use chronik_protocol::codec::{Chunks, Encode, Reader, Request};
use chronik_protocol::header;

use crate::authorization::{Authorize, Restricted};
use crate::request::context::RequestContext;
use crate::request::processing_time;

/// The output of a handler: a response message or a [`Deferred`] one.
pub(crate) trait HandlerOutput {
    /// The response message.
    type Message: Restricted;

    /// Completes the request. `denied` comes from its authorization.
    fn into_service_response(
        self,
        ctx: RequestContext,
        denied: <Self::Message as Restricted>::Denied,
    ) -> ServiceResponse;
}

impl<M: Encode + Restricted> HandlerOutput for M {
    type Message = M;

    fn into_service_response(mut self, ctx: RequestContext, denied: M::Denied) -> ServiceResponse {
        self.restrict(denied);
        respond(&ctx, self).map_or(ServiceResponse::CloseConnection, ServiceResponse::Ready)
    }
}

/// The result of a handler that does not delay later requests of its connection. Work that
/// must follow the order of the requests, such as an append, is complete when the handler returns.
pub(crate) enum Deferred<F> {
    /// The response is sent when this future completes.
    Response(F),
    /// The client expects no response (`acks=0`).
    NoResponse,
    /// The connection is closed: the only way to report an error to a client that expects no response.
    CloseConnection,
}

impl<F, M> HandlerOutput for Deferred<F>
where
    F: Future<Output = M> + Send + 'static,
    M: Encode + Restricted,
{
    type Message = M;

    fn into_service_response(self, ctx: RequestContext, denied: M::Denied) -> ServiceResponse {
        let earlier = processing_time::so_far(&*ctx.broker.env.clock);
        match self {
            Self::Response(response) => ServiceResponse::Deferred(Box::pin(async move {
                let clock = ctx.broker.request_clock();
                let mut response = pin!(response);
                let respond = pin!(async {
                    let mut response = response.as_mut().await;
                    response.restrict(denied);
                    respond(&ctx, response)
                });
                processing_time::measured(clock, earlier, respond).await
            })),
            Self::NoResponse => {
                record_metrics(&ctx);
                ctx.finish_phases();
                ServiceResponse::NoResponse
            }
            Self::CloseConnection => close(&ctx),
        }
    }
}

/// Decodes a request. `None` if it is malformed, which closes the connection. As in Kafka, bytes after the
/// message are ignored: librdkafka sends some with Metadata 13.
pub(super) fn accept<'b, R: Request<'b>>(ctx: &RequestContext, body: &'b [u8]) -> Option<R> {
    debug_assert_eq!(R::KEY, ctx.api_key, "the handler of another API");
    R::decode(&mut Reader::new(body), ctx.version)
        .inspect_err(|error| {
            if ctx.broker.client_log.allows(&*ctx.broker.env.clock) {
                tracing::info!(
                    peer = %ctx.connection.peer, api = ctx.api_key.name(), version = ctx.version,
                    %error, "malformed request, closing the connection"
                );
            }
        })
        .ok()
}

/// Decodes a request and checks the rights of the client.
///
/// # Errors
/// The response, if the request is malformed or denied as a whole.
pub(super) fn authorize<'b, R: Authorize<'b>>(
    ctx: &RequestContext,
    body: &'b [u8],
) -> Result<(R, R::Denied), ServiceResponse> {
    let mut request: R = accept(ctx, body).ok_or_else(|| close(ctx))?;
    match request.authorize(ctx) {
        Ok(denied) => Ok((request, denied)),
        Err(response) => {
            ctx.audit_denial();
            Err(respond(ctx, response)
                .map_or(ServiceResponse::CloseConnection, ServiceResponse::Ready))
        }
    }
}

/// Encodes a response with its header. `None` if this version cannot represent the response, which is a bug
/// and closes the connection.
pub(super) fn respond(ctx: &RequestContext, mut response: impl Encode) -> Option<Chunks> {
    ctx.throttle(&mut response);
    let encoded = header::encode_response_with_errors(
        ctx.api_key,
        ctx.version,
        ctx.correlation_id,
        &response,
    );
    record_metrics(ctx);
    encoded
        .map(|(response, error_codes)| {
            ctx.broker.monitoring.metrics.responses.add(ctx.api_key, &error_codes);
            response
        })
        .inspect(|response| {
            let bytes = response.total_bytes() as u64;
            ctx.count_usage(|usage| usage.sent_bytes += bytes);
        })
        .map(|response| ctx.measure_write(response))
        .inspect_err(|error| {
            tracing::error!(
                api = ctx.api_key.name(), version = ctx.version, %error,
                "failed to encode a response"
            );
        })
        .ok()
}

/// Closes the connection instead of sending a response.
pub(super) fn close(ctx: &RequestContext) -> ServiceResponse {
    record_metrics(ctx);
    ServiceResponse::CloseConnection
}

fn record_metrics(ctx: &RequestContext) {
    let duration = ctx.broker.now().since(ctx.received);
    ctx.broker.monitoring.metrics.request_completed(ctx.api_key, duration);
}
