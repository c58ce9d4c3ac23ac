//! Logins at the catalog, and its signed tokens: one for the catalog, and one for the files of each table.

use aws_lc_rs::hmac;
use axum::{
    Json,
    extract::Query,
    http::{StatusCode, Uri},
    response::{IntoResponse, Response},
};
use base64::{
    Engine as _,
    engine::general_purpose::{STANDARD, URL_SAFE_NO_PAD},
};
use chronik_security::Principal;
use chronik_types::Uuid;
use serde::{Deserialize, Serialize};
use serde_json::json;

use super::{Call, Error};

const PREFIX: &str = "chronik.";
const HOUR_MS: i64 = 3_600_000;
/// The validity of a token for files, and the time after a login for which its token is renewed without the password.
const SESSION_MS: i64 = 12 * HOUR_MS;

#[derive(Serialize, Deserialize)]
struct Claims {
    /// `None` without a login.
    user: Option<String>,
    /// The ID of the table whose files the token opens; `None` for the catalog.
    table: Option<String>,
    login_ms: i64,
    expiry_ms: i64,
}

impl Claims {
    fn new(user: &Principal, table: Option<Uuid>, login_ms: i64, expiry_ms: i64) -> Self {
        let user = (*user != Principal::anonymous()).then(|| user.name().to_owned());
        Self { user, table: table.map(|id| id.to_string()), login_ms, expiry_ms }
    }

    fn principal(&self) -> Option<Principal> {
        match &self.user {
            Some(name) => Principal::authenticated(name).ok(),
            None => Some(Principal::anonymous()),
        }
    }

    fn sign(&self, key: &[u8]) -> String {
        let content = URL_SAFE_NO_PAD.encode(json!(self).to_string());
        let signature = hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, key), content.as_bytes());
        format!("{PREFIX}{content}.{}", URL_SAFE_NO_PAD.encode(signature))
    }

    /// The claims of a valid token for this table, or for the catalog.
    fn verify(token: &str, key: &[u8], table: Option<Uuid>, now_ms: i64) -> Option<Self> {
        // Until the cluster has created its key, anyone could sign a token with the empty one.
        if key.is_empty() {
            return None;
        }

        let (content, signature) = token.strip_prefix(PREFIX)?.split_once('.')?;
        let signature = URL_SAFE_NO_PAD.decode(signature).ok()?;
        let key = hmac::Key::new(hmac::HMAC_SHA256, key);
        hmac::verify(&key, content.as_bytes(), &signature).ok()?;

        let claims: Self = serde_json::from_slice(&URL_SAFE_NO_PAD.decode(content).ok()?).ok()?;
        let is_valid = now_ms < claims.expiry_ms && claims.table == table.map(|id| id.to_string());
        is_valid.then_some(claims)
    }
}

impl Call {
    async fn verify(&self, token: &str, table: Option<Uuid>) -> Option<Claims> {
        let tables = &self.catalog.tables;
        // Another node can just have created the key.
        if tables.known_token_key().is_empty() {
            tables.catch_up().await;
        }
        Claims::verify(token, &tables.known_token_key(), table, tables.now_ms())
    }

    fn own_token(&self) -> Option<&str> {
        let (scheme, token) = self.header("authorization")?.split_once(' ')?;
        Some(token.trim())
            .filter(|token| scheme.eq_ignore_ascii_case("bearer") && token.starts_with(PREFIX))
    }

    /// The user of a password, of a token of an identity provider, or of a certificate.
    async fn log_in(&self, header: Option<&[u8]>) -> Option<Principal> {
        let Some(logins) = &self.catalog.logins else { return Some(Principal::anonymous()) };
        match header {
            Some(header) if logins.has_users() => logins.log_in(header, self.peer.address).await,
            _ => self.peer.certificate().cloned(),
        }
    }

    /// The user of a request to the catalog.
    pub(super) async fn user(&self) -> Result<Principal, Error> {
        let user = match self.own_token() {
            Some(token) if self.catalog.logins.is_some() => {
                self.verify(token, None).await.and_then(|claims| claims.principal())
            }
            _ => {
                self.log_in(self.headers.get("authorization").map(|header| header.as_bytes())).await
            }
        };
        let message = "log in with the name and password of a user of this cluster, or with a \
                       valid token; `chronik table connect` prints the settings";
        user.ok_or_else(|| {
            Error::new(StatusCode::UNAUTHORIZED, "NotAuthorizedException", message.to_owned())
        })
    }

    pub(super) async fn file_token(&self, user: &Principal, table: Uuid) -> Result<String, Error> {
        let tables = &self.catalog.tables;
        if self.catalog.logins.is_none() {
            return Ok("none".to_owned());
        }
        let key = tables.token_key().await.map_err(Error::unavailable)?;
        let now_ms = tables.now_ms();
        Ok(Claims::new(user, Some(table), now_ms, now_ms + SESSION_MS).sign(&key))
    }

    /// The user of a request for a file of this table.
    pub(super) async fn file_user(&self, table: Uuid) -> Option<Principal> {
        match &self.catalog.logins {
            Some(_) => {
                self.verify(self.header("x-amz-security-token")?, Some(table)).await?.principal()
            }
            None => Some(Principal::anonymous()),
        }
    }
}

#[derive(Deserialize)]
struct Form {
    client_id: Option<String>,
    client_secret: Option<String>,
}

/// The credentials in the form of a request, as the value of a header `Authorization`.
fn authorization_of_form(body: &str) -> Option<String> {
    // A form has the syntax of a query.
    let uri: Uri = format!("/?{}", body.trim()).parse().ok()?;
    let Query(form) = Query::<Form>::try_from_uri(&uri).ok()?;
    let user = form.client_id?;
    let password = form.client_secret?;
    Some(format!("Basic {}", STANDARD.encode(format!("{user}:{password}"))))
}

/// OAuth's client credentials, or the exchange of a token that is still valid.
pub(super) async fn tokens(call: Call, body: String) -> Result<Response, Error> {
    let of_form = authorization_of_form(&body);
    let header = of_form.as_deref().or(call.header("authorization"));

    let tables = &call.catalog.tables;
    let now_ms = tables.now_ms();
    let login = match call.own_token() {
        // An exchange keeps the time of the login, so that a session cannot be extended forever.
        Some(token) if of_form.is_none() => call
            .verify(token, None)
            .await
            .and_then(|claims| Some((claims.principal()?, claims.login_ms))),
        _ => call.log_in(header.map(str::as_bytes)).await.map(|user| (user, now_ms)),
    };

    let Some((user, login_ms)) = login.filter(|(_, login_ms)| now_ms - login_ms < SESSION_MS)
    else {
        let error = json!({
            "error": "invalid_client",
            "error_description": "the name or the password is wrong, or the token is too old",
        });
        return Ok((StatusCode::UNAUTHORIZED, Json(error)).into_response());
    };

    let token = Claims::new(&user, None, login_ms, now_ms + HOUR_MS)
        .sign(&tables.token_key().await.map_err(Error::unavailable)?);
    let body = json!({
        "access_token": token,
        "token_type": "bearer",
        "expires_in": HOUR_MS / 1000,
        "issued_token_type": "urn:ietf:params:oauth:token-type:access_token",
    });
    Ok(([("cache-control", "no-store")], Json(body)).into_response())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_token_is_valid_only_for_its_key_its_table_and_its_time() {
        let ann = Principal::authenticated("ann").unwrap();
        let table = Some(Uuid([1; 16]));
        let token = Claims::new(&ann, table, 0, 10).sign(b"key");
        let user = |token: &str, key: &[u8], table, now_ms| {
            Claims::verify(token, key, table, now_ms)?.principal()
        };
        assert_eq!(user(&token, b"key", table, 9), Some(ann.clone()));
        assert_eq!(user(&token, b"key", table, 10), None);
        assert_eq!(user(&token, b"other", table, 9), None);
        assert_eq!(user(&token, b"key", Some(Uuid([2; 16])), 9), None);
        assert_eq!(user(&token, b"key", None, 9), None);
        assert_eq!(user(&Claims::new(&ann, table, 0, 10).sign(b""), b"", table, 9), None);
    }
}
