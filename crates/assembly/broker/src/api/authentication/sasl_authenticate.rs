//! SaslAuthenticate: carries the messages of a login.
//!
//! **Invariants**
//! - Every failed login has the same response after the same time since its request, so that it reveals
//!   neither users nor the part of a password that is correct. Then the connection is closed.
//!   The exceptions are in [`LoginError::public_cause`].
//! - A token that cannot be verified now gets no response. Clients give up after a refusal, but connect again after a close.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use chronik_core::audit::Kind;
use chronik_metadata::{MetadataImage, ScramUser};
use chronik_net::{CloseReason, Connection, ServiceResponse};
use chronik_protocol::codec::Chunks;
use chronik_protocol::messages::{SaslAuthenticateRequest, SaslAuthenticateResponse};
use chronik_security::sasl::{
    Credentials, LoginError, LoginResponse, Mechanism, PlainUsers, ScramCredential, ScramMechanism,
    TokenVerifier,
};
use chronik_types::{ErrorCode, Monotonic};

use crate::Broker;
use crate::authentication::token_keys::{KnownKeys, ProviderKeys};
use crate::request::context::RequestContext;
use crate::request::handler::Deferred;

/// Handles SaslAuthenticate.
pub(crate) async fn handle(
    ctx: &RequestContext,
    request: SaslAuthenticateRequest<'_>,
) -> Deferred<impl Future<Output = SaslAuthenticateResponse<'static>> + Send + 'static> {
    let (broker, connection) = (&ctx.broker, &ctx.connection);
    let result = authenticate(broker, connection, &request.auth_bytes, ctx.received).await;
    let error = |code: ErrorCode, message: &str| SaslAuthenticateResponse {
        error_code: code.code(),
        error_message: Some(message.to_owned().into()),
        ..Default::default()
    };
    let (response, has_failed) = match result {
        Some(Ok(LoginResponse { message, session })) => {
            let lifetime = session.and_then(|session| session.lifetime);
            let response = SaslAuthenticateResponse {
                error_message: None,
                auth_bytes: message.into(),
                session_lifetime_ms: lifetime.map_or(0, millis),
                ..Default::default()
            };
            (response, false)
        }
        Some(Err(failure)) if failure.is_temporary() => return Deferred::CloseConnection,
        Some(Err(failure)) => {
            let cause = failure.public_cause();
            let cause = cause.as_deref().unwrap_or("invalid user name or password");
            let message = format!("Authentication failed: {cause}");
            (error(ErrorCode::SaslAuthenticationFailed, &message), true)
        }
        None => {
            let message =
                "SaslAuthenticate request received without a preceding SaslHandshake request";
            (error(ErrorCode::IllegalSaslState, message), false)
        }
    };
    Deferred::Response(delayed(ctx, response, has_failed))
}

/// Handles a message without request header, after a handshake of version 0. A failure has no response.
pub(crate) async fn handle_token(
    broker: &Arc<Broker>,
    connection: &Arc<Connection>,
    token: &[u8],
) -> ServiceResponse {
    let received = broker.now();
    match authenticate(broker, connection, token, received).await {
        Some(Ok(LoginResponse { message, .. })) => {
            ServiceResponse::Ready(Chunks::from(vec![Bytes::from(message)]))
        }
        Some(Err(_)) | None => {
            connection.drain_with(CloseReason::Login);
            let end = failure_time(broker, received);
            ServiceResponse::Deferred(Box::pin(async move {
                tokio::time::sleep(end).await;
                None
            }))
        }
    }
}

async fn authenticate(
    broker: &Arc<Broker>,
    connection: &Arc<Connection>,
    message: &[u8],
    now: Monotonic,
) -> Option<Result<LoginResponse, LoginError>> {
    let sasl = broker.options.sasl.get(&connection.listener.name)?;
    let provider = broker.token_keys.get(&connection.listener.name);
    if let Some(provider) = provider {
        provider.prepare_for(message).await;
    }
    let credentials = ListenerCredentials {
        plain_users: &sasl.plain_users,
        image: broker.image(),
        tokens: provider.map(|provider| (&**provider, provider.current())),
    };
    let lifetime = |mechanism: Mechanism| {
        let enabled = sasl.mechanisms.iter().find(|(known, _)| *known == mechanism);
        enabled.and_then(|(_, lifetime)| *lifetime)
    };
    let nonce = broker.env.rng.bytes();
    let result =
        connection.login.lock().authenticate(message, &credentials, nonce, now, lifetime)?;
    let address = connection.peer.ip();
    if let Err(error) = &result {
        broker.audit(Kind::FailedLogin, "", address, &error.to_string());
    }
    match &result {
        Ok(LoginResponse { session: Some(session), .. }) => {
            let (user, mechanism) = (session.principal.as_str(), session.mechanism.name());
            broker.audit(Kind::Login, user, address, mechanism);
            if let Mechanism::Scram(mechanism) = session.mechanism {
                let user = ScramUser::new(session.principal.name(), mechanism);
                broker.scram_sessions.add(user.clone(), connection);
                // The exchange has a copy of the credential, which can have been deleted before `add`.
                if broker.committed.borrow().image.scram_credential(&user).is_none() {
                    connection.drain_with(CloseReason::UserDeleted);
                }
            }
            connection.set_principal(session.principal.clone());
        }
        Ok(_) => {}
        Err(error) if broker.client_log.allows(&*broker.env.clock) => {
            tracing::warn!(peer = %connection.peer, %error, "login failed");
        }
        Err(_) => {}
    }
    Some(result)
}

/// The response of a login step. After a failure, it is delayed, and the connection is closed after it.
pub(super) fn delayed<R: Send + 'static>(
    ctx: &RequestContext,
    response: R,
    has_failed: bool,
) -> impl Future<Output = R> + Send + 'static {
    let delay = has_failed.then(|| {
        ctx.connection.drain_with(CloseReason::Login);
        failure_time(&ctx.broker, ctx.received)
    });
    async move {
        if let Some(delay) = delay {
            tokio::time::sleep(delay).await;
        }
        response
    }
}

/// The remaining time until the response to a failed login that arrived at `received`.
fn failure_time(broker: &Broker, received: Monotonic) -> Duration {
    let end = received.after(broker.options.failed_login_delay);
    end.since(broker.now())
}

fn millis(duration: Duration) -> i64 {
    i64::try_from(duration.as_millis()).unwrap_or(i64::MAX)
}

/// The users of a listener.
struct ListenerCredentials<'b> {
    plain_users: &'b PlainUsers,
    image: MetadataImage,
    tokens: Option<(&'b ProviderKeys, KnownKeys)>,
}

impl Credentials for ListenerCredentials<'_> {
    fn plain_users(&self) -> &PlainUsers {
        self.plain_users
    }

    fn scram(&self, mechanism: ScramMechanism, user: &str) -> Option<ScramCredential> {
        let user = ScramUser::new(user, mechanism);
        self.image.scram_credential(&user).map(|credential| ScramCredential::clone(credential))
    }

    fn unknown_user_key(&self) -> &[u8] {
        self.image.unknown_user_key()
    }

    fn tokens(&self) -> Option<TokenVerifier<'_>> {
        let (provider, keys) = self.tokens.as_ref()?;
        Some(provider.verifier(keys))
    }
}
