//! Logins at the catalog, and its signed tokens: one for the catalog, and one for the files of each table.

use axum::{
    Json,
    extract::Query,
    http::{StatusCode, Uri},
    response::{IntoResponse, Response},
};
use base64::{Engine as _, engine::general_purpose::STANDARD};
use chronik_broker::HttpLogins;
use chronik_security::{Credential, Principal};
use chronik_types::Uuid;
use serde::Deserialize;
use serde_json::json;

use super::token::{Claims, Origin, PREFIX, Reader, StoredPassword};
use super::{Call, Error};

const HOUR_MS: i64 = 3_600_000;
/// The validity of a token for files, and the time after a login for which its token is renewed without the password.
const SESSION_MS: i64 = 12 * HOUR_MS;

/// A login that has failed.
#[derive(Default)]
struct Refused {
    /// The cause, if the client may see it.
    cause: Option<String>,
    /// Whether the same login can succeed later.
    is_temporary: bool,
}

impl Call {
    async fn verify(&self, token: &str, table: Option<Uuid>) -> Result<Reader, Refused> {
        let tables = &self.catalog.tables;
        // Another node can just have created the key.
        if tables.known_token_key().is_empty() {
            tables.catch_up().await;
        }

        let configured =
            self.catalog.logins.as_ref().map(HttpLogins::groups_claims).unwrap_or_default();
        let claims = Claims::verify(token, &tables.known_token_key(), table, tables.now_ms());
        let reader =
            claims.and_then(|claims| claims.reader(&configured)).ok_or_else(Refused::default)?;

        // Another node can know of a new password earlier.
        if !self.has_current_password(&reader) {
            tables.catch_up().await;
        }
        self.has_current_password(&reader).then_some(reader).ok_or_else(Refused::default)
    }

    fn has_current_password(&self, reader: &Reader) -> bool {
        let stored = reader.password.as_ref().zip(self.catalog.logins.as_ref());
        stored.is_none_or(|(password, logins)| password.is_current(logins, &reader.principal))
    }

    fn own_token(&self) -> Option<&str> {
        let (scheme, token) = self.header("authorization")?.split_once(' ')?;
        Some(token.trim())
            .filter(|token| scheme.eq_ignore_ascii_case("bearer") && token.starts_with(PREFIX))
    }

    /// The user of a password, of a token of an identity provider, or of a certificate.
    async fn log_in(&self, header: Option<&[u8]>) -> Result<Reader, Refused> {
        let login_ms = self.catalog.tables.now_ms();
        let local =
            |principal| Reader { principal, origin: Origin::Local, login_ms, password: None };
        let Some(logins) = &self.catalog.logins else { return Ok(local(Principal::anonymous())) };
        let Some(header) = header.filter(|_| logins.has_users()) else {
            return self.peer.certificate().cloned().map(local).ok_or_else(Refused::default);
        };

        let login = logins.log_in(header, self.address).await;
        let login = login.map_err(|error| Refused {
            cause: error.public_cause(),
            is_temporary: error.is_temporary(),
        })?;
        let origin = match login.credential {
            Credential::Token { expiry } => {
                Origin::Provider { groups_claims: logins.groups_claims(), expiry_ms: expiry.0 }
            }
            Credential::Static | Credential::Scram(_) => Origin::Local,
        };
        let password = match login.credential {
            Credential::Scram(mechanism) => Some(
                StoredPassword::find(logins, &login.principal, mechanism)
                    .ok_or_else(Refused::default)?,
            ),
            Credential::Static | Credential::Token { .. } => None,
        };
        Ok(Reader { principal: login.principal, origin, login_ms, password })
    }

    /// The user of a request to the catalog.
    pub(super) async fn user(&self) -> Result<Reader, Error> {
        let user = match self.own_token() {
            Some(token) if self.catalog.logins.is_some() => self.verify(token, None).await,
            _ => {
                self.log_in(self.headers.get("authorization").map(|header| header.as_bytes())).await
            }
        };
        let message = "log in with the name and password of a user of this cluster, or with a \
                       valid token; `chronik table connect` prints the settings";
        user.map_err(|refused| {
            let message = refused.cause.unwrap_or_else(|| message.to_owned());
            match refused.is_temporary {
                true => Error::unavailable(message),
                false => Error::new(StatusCode::UNAUTHORIZED, "NotAuthorizedException", message),
            }
        })
    }

    pub(super) async fn file_token(&self, user: &Reader, table: Uuid) -> Result<String, Error> {
        let tables = &self.catalog.tables;
        if self.catalog.logins.is_none() {
            return Ok("none".to_owned());
        }
        let key = tables.token_key().await.map_err(Error::unavailable)?;
        Ok(Claims::new(user, Some(table), tables.now_ms() + SESSION_MS).sign(&key))
    }

    /// The user of a request for a file of this table.
    pub(super) async fn file_user(&self, table: Uuid) -> Option<Principal> {
        match &self.catalog.logins {
            Some(_) => {
                let token = self.header("x-amz-security-token")?;
                Some(self.verify(token, Some(table)).await.ok()?.principal)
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
        Some(token) if of_form.is_none() => call.verify(token, None).await,
        _ => call.log_in(header.map(str::as_bytes)).await,
    };

    let reader = match login {
        Ok(reader) if now_ms - reader.login_ms < SESSION_MS => reader,
        Ok(_) => return Ok(invalid_client(&Refused::default())),
        Err(Refused { cause, is_temporary: true }) => {
            return Err(Error::unavailable(cause.unwrap_or_default()));
        }
        Err(refused) => return Ok(invalid_client(&refused)),
    };

    let claims = Claims::new(&reader, None, now_ms + HOUR_MS);
    let token = claims.sign(&tables.token_key().await.map_err(Error::unavailable)?);
    let body = json!({
        "access_token": token,
        "token_type": "bearer",
        "expires_in": (claims.expiry_ms - now_ms) / 1000,
        "issued_token_type": "urn:ietf:params:oauth:token-type:access_token",
    });
    Ok(([("cache-control", "no-store")], Json(body)).into_response())
}

fn invalid_client(refused: &Refused) -> Response {
    let usual = "the name or the password is wrong, or the token is too old";
    let description = refused.cause.as_deref().unwrap_or(usual);
    let error = json!({"error": "invalid_client", "error_description": description});
    (StatusCode::UNAUTHORIZED, Json(error)).into_response()
}
