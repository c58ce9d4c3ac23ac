//! Logins at an identity provider: from the login page to the provider, and back with a code.
//!
//! **Invariants**
//! - A response of the provider is accepted only from the browser that started the login. The provider accepts its
//!   code once.
//! - A pending login is only in the cookie. So any node completes it, and anonymous requests store nothing.

use std::{sync::Arc, time::Duration};

use axum::{
    Extension, Json,
    extract::State,
    http::{
        HeaderMap, StatusCode,
        header::{ORIGIN, SET_COOKIE},
    },
    response::{IntoResponse, Response},
};
use base64::{Engine as _, engine::general_purpose::URL_SAFE_NO_PAD};
use chronik_security::{ClientAddress, sasl::HttpCredentials};
use chronik_types::{Secret, Timestamp};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use utoipa_axum::{router::OpenApiRouter, routes};

use crate::{
    failure::{ApiError, Result},
    prefix,
    provider::LoginValues,
    session::{
        Session, Sessions,
        proof::Proof,
        state::{after, derive_text, random_text},
    },
};

/// The time that a user has for the login at the provider.
const LOGIN_TIMEOUT: Duration = Duration::from_secs(10 * 60);
/// The page to which the provider sends the browser. It passes the parameters on to `/login/callback`.
const CALLBACK_PAGE: &str = "/login";

/// The address at which the user continues the login.
#[derive(Debug, Serialize, ToSchema)]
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

/// The content of the cookie during a login: `END.RANDOM.REDIRECT_URI`.
fn pending_login(console_url: &str, now: Timestamp) -> Result<String> {
    let redirect_uri = URL_SAFE_NO_PAD.encode(format!("{console_url}{CALLBACK_PAGE}"));
    Ok(format!("{}.{}.{redirect_uri}", after(now, LOGIN_TIMEOUT), random_text()?))
}

/// The values of a pending login; `None` if the cookie has none, or its time is over.
///
/// Each value depends on the whole cookie, so a changed cookie does not fit the code of the provider.
fn login_values(cookie: &str, now: Timestamp) -> Option<LoginValues> {
    let (end_ms, rest) = cookie.split_once('.')?;
    let (_random, redirect_uri) = rest.split_once('.')?;
    if end_ms.parse::<i64>().ok()? <= now.0 {
        return None;
    }

    Some(LoginValues {
        state: derive_text(cookie, "state"),
        nonce: derive_text(cookie, "nonce"),
        code_verifier: Secret::new(derive_text(cookie, "code_verifier")),
        redirect_uri: String::from_utf8(URL_SAFE_NO_PAD.decode(redirect_uri).ok()?).ok()?,
    })
}

fn not_started() -> ApiError {
    let text = "this login was not started in this browser, or is already over";
    ApiError::invalid(text).hint("Log in again.")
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
    let provider = sessions.provider()?;
    let cookie = sessions.cookie_of(&headers).await?;

    let now = sessions.env.clock.wall();
    let pending = pending_login(&format!("{origin}{}", prefix::of(&headers)), now)?;
    let login = login_values(&pending, now).ok_or_else(not_started)?;
    let address = ProviderAddress { url: provider.login_url(&login).await? };
    sessions.end_replaced(&cookie).await;
    Ok(([(SET_COOKIE, cookie.set(&pending, LOGIN_TIMEOUT))], Json(address)).into_response())
}

/// Completes a login at the provider.
#[utoipa::path(post, path = "/login/callback", responses((status = OK, body = Session)))]
async fn complete(
    State(sessions): State<Arc<Sessions>>,
    Extension(ClientAddress(address)): Extension<ClientAddress>,
    headers: HeaderMap,
    Json(callback): Json<Callback>,
) -> Result<Response> {
    let provider = sessions.provider()?;
    let cookie = sessions.cookie_of(&headers).await?;
    let login = login_values(&cookie.content, sessions.env.clock.wall());
    let login = login.filter(|login| login.state == callback.state).ok_or_else(not_started)?;

    let Callback { code, error, error_description, .. } = callback;
    let Some(code) = code.filter(|_| error.is_none()) else {
        let reason: Vec<String> = [error, error_description].into_iter().flatten().collect();
        let text = format!("{} rejected the login: {}", provider.host(), reason.join(": "));
        return Err(ApiError::new(StatusCode::UNAUTHORIZED, text));
    };

    let tokens = provider.exchange(login, code).await?;
    let credentials = HttpCredentials::token(&tokens.access);
    let proof = Proof::Provider(tokens);
    let login = sessions.store()?.log_in(credentials, address).await?;
    let login = login.map_err(|error| proof.refused(&error))?;
    sessions.begin(login.principal.name().to_owned(), proof, &cookie, address).await
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::session::state::SessionKey;

    #[test]
    fn a_pending_login_ends_and_cannot_be_prolonged() {
        let cookie = pending_login("https://a.example/kafka", Timestamp(0)).unwrap();
        let login = login_values(&cookie, Timestamp(599_999)).unwrap();
        assert_eq!(login.redirect_uri, "https://a.example/kafka/login");
        assert!(login.state != login.nonce && login.state != login.code_verifier.expose());
        assert!(SessionKey::parse(&cookie).is_none());

        assert!(login_values(&cookie, Timestamp(600_000)).is_none());
        let prolonged = login_values(&format!("1{cookie}"), Timestamp(600_000)).unwrap();
        assert_ne!(prolonged.code_verifier.expose(), login.code_verifier.expose());
    }
}
