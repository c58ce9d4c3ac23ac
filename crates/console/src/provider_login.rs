//! Logins at an identity provider: from the login page to the provider, back with a code, and renewal of the access
//! token.
//!
//! **Invariants**
//! - A response of the provider is accepted once, and only from the browser that started the login.

use std::{collections::HashMap, sync::Arc, time::Duration};

use axum::{
    Json,
    extract::State,
    http::{
        HeaderMap, StatusCode,
        header::{ORIGIN, SET_COOKIE},
    },
    response::{IntoResponse, Response},
};
use chronik_env::Env;
use chronik_types::{Monotonic, Secret};
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use utoipa_axum::{router::OpenApiRouter, routes};

use crate::{
    failure::{ApiError, Result},
    prefix,
    provider::{IdentityProvider, LoginValues, Provider, SharedTokens, Tokens},
    session::{Session, Sessions, is_wrong_login, random_text},
    view::View,
};

/// The time that a user has for the login at the provider.
const LOGIN_TIMEOUT: Duration = Duration::from_secs(10 * 60);
/// Limit of the logins that have been started. The oldest one makes room.
const LOGINS_MAX: usize = 1000;
/// The time after a failed renewal until the next attempt.
const RENEWAL_RETRY: Duration = Duration::from_secs(5);
/// The page to which the provider sends the browser. It passes the parameters on to `/login/callback`.
const CALLBACK_PAGE: &str = "/login";

/// The provider, and the logins that have been started.
pub(crate) struct ProviderLogins {
    env: Env,
    provider: Provider,
    started: Mutex<HashMap<String, (Monotonic, LoginValues)>>,
}

/// The address at which the user continues the login.
#[derive(Debug, Serialize, ToSchema)]
#[cfg_attr(test, derive(ts_rs::TS))]
pub(crate) struct ProviderAddress {
    url: String,
}

/// The parameters with which the browser returns.
#[derive(Deserialize, ToSchema)]
pub(crate) struct Callback {
    #[serde(default)]
    state: String,
    code: Option<String>,
    error: Option<String>,
    error_description: Option<String>,
}

impl ProviderLogins {
    pub fn new(env: Env, options: IdentityProvider) -> Self {
        let provider = Provider::new(env.clone(), options);
        Self { env, provider, started: Mutex::default() }
    }

    pub fn options(&self) -> &IdentityProvider {
        &self.provider.options
    }

    /// The host of the provider.
    pub fn host(&self) -> &str {
        self.provider.host()
    }

    /// Starts a login. Returns its state and the address at which the user continues.
    async fn start(&self, console_url: &str) -> Result<(String, ProviderAddress)> {
        let login = LoginValues {
            state: random_text()?,
            nonce: random_text()?,
            code_verifier: Secret::new(random_text()?),
            redirect_uri: format!("{console_url}{CALLBACK_PAGE}"),
        };
        let url = self.provider.login_url(&login).await?;
        let (now, state) = (self.env.clock.monotonic(), login.state.clone());
        let mut started = self.started.lock();
        if started.len() >= LOGINS_MAX {
            let oldest = started.iter().min_by_key(|(_, (begin, _))| *begin);
            if let Some(oldest) = oldest.map(|(state, _)| state.clone()) {
                started.remove(&oldest);
            }
        }
        started.insert(state.clone(), (now, login));
        Ok((state, ProviderAddress { url }))
    }

    /// Completes a login that was started in the browser with this state.
    async fn complete(&self, callback: Callback, state: Option<String>) -> Result<Tokens> {
        let now = self.env.clock.monotonic();
        let is_own = state.is_some_and(|state| state == callback.state);
        let login = if is_own { self.started.lock().remove(&callback.state) } else { None };
        let login = login.filter(|(begin, _)| now.since(*begin) < LOGIN_TIMEOUT);
        let (_, login) = login.ok_or_else(|| {
            let text = "this login was not started in this browser, or is already over";
            ApiError::invalid(text).hint("Log in again.")
        })?;
        match callback.code {
            Some(code) if callback.error.is_none() => self.provider.exchange(&login, &code).await,
            _ => {
                let reason = [callback.error, callback.error_description];
                let reason = reason.into_iter().flatten().collect::<Vec<_>>().join(": ");
                let text = format!("{} rejected the login: {reason}", self.host());
                Err(ApiError::new(StatusCode::UNAUTHORIZED, text))
            }
        }
    }

    /// Renews the access token of a view if it expires soon. Fails if it has expired.
    async fn renew(&self, tokens: &SharedTokens, view: &View) -> Result<()> {
        let mut tokens = tokens.lock().await;
        let now = self.env.clock.monotonic();
        if now < tokens.renew {
            return Ok(());
        }
        let renewed = match &tokens.refresh {
            Some(refresh) => self.provider.refresh(refresh).await,
            None => Err(ApiError::invalid("the provider has issued no refresh token")),
        };
        match renewed {
            Ok(renewed) => {
                view.replace_login(&renewed.credentials(&self.options().rules));
                *tokens = renewed;
                Ok(())
            }
            Err(_) if now < tokens.expire => {
                tokens.renew = now.after(RENEWAL_RETRY).min(tokens.expire);
                Ok(())
            }
            Err(error) => {
                tracing::debug!(reason = error.text(), "access token not renewed");
                tokens.refresh = None;
                let text = format!("your login at {} has expired", self.host());
                Err(ApiError::new(StatusCode::UNAUTHORIZED, text).hint("Log in again."))
            }
        }
    }
}

/// Keeps the access token of a session valid. Continues if the browser cancels its request, because providers accept
/// a refresh token only once.
pub(crate) async fn keep_valid(
    logins: Arc<ProviderLogins>,
    tokens: SharedTokens,
    view: Arc<View>,
) -> Result<()> {
    let renewal = tokio::spawn(async move { logins.renew(&tokens, &view).await });
    let failed = |_| ApiError::new(StatusCode::SERVICE_UNAVAILABLE, "the console is stopping");
    renewal.await.map_err(failed)?
}

pub(crate) fn routes() -> OpenApiRouter<Arc<Sessions>> {
    OpenApiRouter::new().routes(routes!(start)).routes(routes!(complete))
}

/// Starts a login at the provider.
///
/// The address to which the provider sends the browser follows from `Origin`, so that it needs no configuration and is
/// right behind a proxy. This is safe: browsers set the header themselves, the listener has compared it with `Host`,
/// and the provider sends codes only to addresses that are registered for the console.
#[utoipa::path(
    post, path = "/login/provider", params(("Origin" = String, Header)),
    responses((status = OK, body = ProviderAddress))
)]
async fn start(State(sessions): State<Arc<Sessions>>, headers: HeaderMap) -> Result<Response> {
    let origin = headers.get(ORIGIN).and_then(|origin| origin.to_str().ok());
    let origin = origin.ok_or_else(|| ApiError::invalid("the header Origin is missing"))?;
    let (state, address) =
        sessions.provider()?.start(&format!("{origin}{}", prefix::of(&headers))).await?;
    // The login replaces the state by the ID of the session.
    let cookie = sessions.set_cookie(&state, &headers, LOGIN_TIMEOUT);
    Ok(([(SET_COOKIE, cookie)], Json(address)).into_response())
}

/// Completes a login at the provider.
#[utoipa::path(post, path = "/login/callback", responses((status = OK, body = Session)))]
async fn complete(
    State(sessions): State<Arc<Sessions>>,
    headers: HeaderMap,
    Json(callback): Json<Callback>,
) -> Result<Response> {
    let state = sessions.id(&headers);
    let provider = sessions.provider()?;
    let tokens = provider.complete(callback, state).await?;
    let listener = provider.options().clone();
    let credentials = tokens.credentials(&listener.rules);
    let user = credentials.user.clone();
    let mut options = sessions.options().clone();
    (options.client, options.addresses) = (listener.client, listener.addresses);
    options.client.connection.security.login = Some(credentials);
    let client = options
        .connect(&sessions.env)
        .await
        .map_err(|error| if is_wrong_login(&error) { tokens.rejected() } else { error.into() })?;
    let (id, view) = sessions.begin(user, options, client, Some(tokens))?;
    Ok(sessions.respond(&id, view, &headers).await)
}
