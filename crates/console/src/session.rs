//! Sessions: the users of the console, each with an own view of the cluster.
//!
//! A login is a real one at a listener of the cluster. The client that it creates stays in memory with the session,
//! so that every request has the rights of its user.

use std::{
    collections::HashMap,
    sync::{Arc, atomic::AtomicUsize},
    time::Duration,
};

use axum::{
    Json,
    extract::{Request, State},
    http::{
        HeaderMap, HeaderValue, StatusCode,
        header::{COOKIE, ORIGIN, SET_COOKIE},
    },
    middleware::Next,
    response::{IntoResponse, Response},
};
use chronik_client::{Client, Error};
use chronik_env::Env;
use chronik_security::sasl::{ClientCredentials, Mechanism};
use chronik_types::{Monotonic, Secret};
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use tokio::sync::Semaphore;
use utoipa::ToSchema;
use utoipa_axum::{router::OpenApiRouter, routes};

use crate::{
    Options,
    api::Done,
    failure::{ApiError, Result},
    prefix,
    provider::{SharedTokens, Tokens, subject_of},
    provider_login::{self, ProviderLogins},
    view::View,
};

/// A session ends this long after its last request.
const IDLE_TIMEOUT: Duration = Duration::from_secs(60 * 60);
/// A session ends this long after the login.
pub(crate) const LIFETIME: Duration = Duration::from_secs(12 * 60 * 60);
/// Limit of the sessions. The one that was not used for the longest time makes room.
const SESSIONS_MAX: usize = 100;
/// Logins that are checked at the same time.
const LOGINS_MAX: usize = 2;
/// Random bytes of a session ID, or of another value that must not be guessed.
const ID_BYTES: usize = 32;

/// The sessions of a console.
pub(crate) struct Sessions {
    pub env: Env,
    options: Options,
    provider: Option<Arc<ProviderLogins>>,
    /// The view of all users, if the console needs no login.
    open: Option<Arc<View>>,
    logged_in: Mutex<HashMap<String, LoggedIn>>,
    logins: Semaphore,
    /// The number of series in all views.
    series: Arc<AtomicUsize>,
}

struct LoggedIn {
    view: Arc<View>,
    /// The tokens of a login at the identity provider.
    tokens: Option<SharedTokens>,
    begin: Monotonic,
    last_use: Monotonic,
}

/// The first response of the console.
#[derive(Debug, Serialize, ToSchema)]
#[cfg_attr(test, derive(ts_rs::TS))]
pub(crate) struct Session {
    /// Empty without a login or without a connection.
    cluster_id: String,
    version: String,
    /// The addresses for `chronik -b`.
    bootstrap: String,
    mode: Mode,
    login_required: bool,
    /// Whether users can log in with a password.
    accepts_passwords: bool,
    /// The host of the identity provider at which users can log in.
    provider: Option<String>,
    user: Option<String>,
    /// The reason why the login is no longer valid.
    expired: Option<ApiError>,
}

/// Whether the console can change the cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, ToSchema)]
#[cfg_attr(test, derive(ts_rs::TS))]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Mode {
    Full,
    ReadOnly,
}

#[derive(Deserialize, ToSchema)]
pub(crate) struct Login {
    user: String,
    password: String,
}

impl Sessions {
    pub fn new(env: Env, options: Options) -> Self {
        let series = Arc::new(AtomicUsize::new(0));
        let open = options
            .login
            .is_none()
            .then(|| Arc::new(View::new(&env, options.clone(), None, &series)));
        let provider = options.provider.clone();
        let provider = provider.map(|provider| ProviderLogins::new(env.clone(), provider));
        Self {
            env,
            options,
            provider: provider.map(Arc::new),
            open,
            logged_in: Mutex::default(),
            logins: Semaphore::new(LOGINS_MAX),
            series,
        }
    }

    pub fn options(&self) -> &Options {
        &self.options
    }

    pub fn provider(&self) -> Result<&Arc<ProviderLogins>> {
        self.provider.as_ref().ok_or_else(|| {
            ApiError::invalid("this console has no identity provider")
                .hint("Set console.oidc.issuer in the configuration of the node.")
        })
    }

    /// The name of the cookie. Browsers send the cookies of a host to all of its ports.
    pub fn cookie(&self) -> String {
        let address = self.options.client.bootstrap.first();
        format!("chronik-{}", address.map_or(0, |address| address.port))
    }

    /// The value of the cookie.
    pub fn id(&self, headers: &HeaderMap) -> Option<String> {
        let name = self.cookie();
        let cookies = headers.get_all(COOKIE).into_iter().filter_map(|value| value.to_str().ok());
        let mut cookies = cookies.flat_map(|value| value.split(';'));
        cookies.find_map(|cookie| {
            let (found, id) = cookie.trim().split_once('=')?;
            (found == name).then(|| id.to_owned())
        })
    }

    /// The view of the user who sends a request.
    pub async fn view(&self, headers: &HeaderMap) -> Result<Arc<View>> {
        let view = self.view_if_logged_in(headers).await?;
        view.ok_or_else(|| ApiError::new(StatusCode::UNAUTHORIZED, "log in first"))
    }

    /// The same, or `None` without a login. Fails if the login has expired.
    async fn view_if_logged_in(&self, headers: &HeaderMap) -> Result<Option<Arc<View>>> {
        if let Some(view) = &self.open {
            return Ok(Some(Arc::clone(view)));
        }
        let Some((view, tokens)) = self.find(headers) else { return Ok(None) };
        if let Some((provider, tokens)) = self.provider.clone().zip(tokens) {
            provider_login::keep_valid(provider, tokens, Arc::clone(&view)).await?;
        }
        Ok(Some(view))
    }

    fn find(&self, headers: &HeaderMap) -> Option<(Arc<View>, Option<SharedTokens>)> {
        let id = self.id(headers)?;
        let now = self.env.clock.monotonic();
        let mut sessions = self.logged_in.lock();
        sessions.retain(|_, session| {
            let is_used = now.since(session.last_use) < IDLE_TIMEOUT;
            is_used && now.since(session.begin) < LIFETIME
        });
        let session = sessions.get_mut(&id)?;
        session.last_use = now;
        Some((Arc::clone(&session.view), session.tokens.clone()))
    }

    async fn log_in(&self, login: Login) -> Result<(String, Arc<View>)> {
        let mechanisms = self.options.login.as_deref().unwrap_or_default();
        if mechanisms.is_empty() {
            return Err(ApiError::invalid("this console accepts no passwords").hint(
                "Clients log in with certificates. Add a listener with SASL for the console.",
            ));
        }
        let _permit = self.logins.acquire().await;
        let password = Secret::new(login.password);
        let mut options = self.options.clone();
        for mechanism in mechanisms {
            let user = login.user.clone();
            options.client.connection.security.login =
                Some(ClientCredentials { mechanism: *mechanism, user, password: password.clone() });
            match options.connect(&self.env).await {
                // The cluster ignores the name beside a token, so it must not decide about rights.
                Ok(client) if *mechanism == Mechanism::OAuthBearer => {
                    let claim = self.options.subject_claim.as_deref().unwrap_or_default();
                    return self.begin(subject_of(password.expose(), claim), options, client, None);
                }
                Ok(client) => return self.begin(login.user, options, client, None),
                Err(error) if is_wrong_login(&error) => {}
                Err(error) => return Err(error.into()),
            }
        }
        Err(ApiError::new(StatusCode::UNAUTHORIZED, "the user or the password is wrong"))
    }

    pub fn begin(
        &self,
        user: String,
        options: Options,
        client: Client,
        tokens: Option<Tokens>,
    ) -> Result<(String, Arc<View>)> {
        let id = random_text()?;
        let now = self.env.clock.monotonic();
        let mut sessions = self.logged_in.lock();
        // Browsers of one user share a view, so that the cluster is sampled once.
        let shared = sessions.values().find(|session| session.view.has_login(&options));
        let view = shared.map(|session| Arc::clone(&session.view)).unwrap_or_else(|| {
            Arc::new(View::new(&self.env, options, Some((user, client)), &self.series))
        });
        if sessions.len() >= SESSIONS_MAX {
            let oldest = sessions.iter().min_by_key(|(_, session)| session.last_use);
            if let Some(oldest) = oldest.map(|(id, _)| id.clone()) {
                sessions.remove(&oldest);
            }
        }
        let tokens = tokens.map(|tokens| Arc::new(tokio::sync::Mutex::new(tokens)));
        let session = LoggedIn { view: Arc::clone(&view), tokens, begin: now, last_use: now };
        sessions.insert(id.clone(), session);
        Ok((id, view))
    }

    async fn describe(&self, view: Result<Option<Arc<View>>>) -> Session {
        let (view, expired) = match view {
            Ok(view) => (view, None),
            Err(error) => (None, Some(error)),
        };
        let mut mechanisms = self.options.login.iter().flatten();
        let addresses = self.options.client.bootstrap.iter().map(ToString::to_string);
        Session {
            cluster_id: match &view {
                Some(view) => view.cluster_id().await,
                None => String::new(),
            },
            version: env!("CARGO_PKG_VERSION").to_owned(),
            bootstrap: addresses.collect::<Vec<_>>().join(","),
            mode: if self.options.is_read_only { Mode::ReadOnly } else { Mode::Full },
            login_required: self.options.login.is_some(),
            // Without a provider, the password can be a token.
            accepts_passwords: self.provider.is_none()
                || mechanisms.any(|mechanism| *mechanism != Mechanism::OAuthBearer),
            provider: self.provider.as_ref().map(|provider| provider.host().to_owned()),
            user: view.and_then(|view| view.user().map(str::to_owned)),
            expired,
        }
    }

    /// The response to a login.
    pub async fn respond(&self, id: &str, view: Arc<View>, headers: &HeaderMap) -> Response {
        let cookie = self.set_cookie(id, headers, LIFETIME);
        ([(SET_COOKIE, cookie)], Json(self.describe(Ok(Some(view))).await)).into_response()
    }

    pub fn set_cookie(&self, id: &str, headers: &HeaderMap, max_age: Duration) -> HeaderValue {
        let origin = headers.get(ORIGIN).and_then(|origin| origin.to_str().ok());
        let secure = match origin.is_some_and(|origin| origin.starts_with("https://")) {
            true => "; Secure",
            false => "",
        };
        let (name, path, seconds) = (self.cookie(), prefix::of(headers), max_age.as_secs());
        let cookie =
            format!("{name}={id}; Path={path}/; HttpOnly; SameSite=Lax; Max-Age={seconds}{secure}");
        HeaderValue::try_from(cookie).unwrap_or(HeaderValue::from_static(""))
    }
}

/// Random text of 64 characters.
pub(crate) fn random_text() -> Result<String> {
    let mut bytes = [0; ID_BYTES];
    aws_lc_rs::rand::fill(&mut bytes).map_err(|_| {
        ApiError::new(StatusCode::SERVICE_UNAVAILABLE, "the system has no random numbers")
    })?;
    Ok(bytes.iter().map(|byte| format!("{byte:02x}")).collect())
}

/// Whether the cluster has rejected the user.
pub(crate) fn is_wrong_login(error: &Error) -> bool {
    matches!(error, Error::Login(_))
}

pub(crate) fn routes() -> OpenApiRouter<Arc<Sessions>> {
    OpenApiRouter::new().routes(routes!(describe)).routes(routes!(login)).routes(routes!(logout))
}

/// Describes the console and the login of the user.
#[utoipa::path(get, path = "/session", responses((status = OK, body = Session)))]
async fn describe(State(sessions): State<Arc<Sessions>>, headers: HeaderMap) -> Json<Session> {
    Json(sessions.describe(sessions.view_if_logged_in(&headers).await).await)
}

/// Logs in with a password and sets the session cookie.
#[utoipa::path(post, path = "/login", responses((status = OK, body = Session)))]
async fn login(
    State(sessions): State<Arc<Sessions>>,
    headers: HeaderMap,
    Json(login): Json<Login>,
) -> Result<Response> {
    let (id, view) = sessions.log_in(login).await?;
    Ok(sessions.respond(&id, view, &headers).await)
}

/// Ends the session.
#[utoipa::path(post, path = "/logout", responses((status = OK, body = Done)))]
async fn logout(State(sessions): State<Arc<Sessions>>, headers: HeaderMap) -> Response {
    end(&sessions, &headers);
    let cookie = sessions.set_cookie("", &headers, Duration::ZERO);
    ([(SET_COOKIE, cookie)], Json(Done::default())).into_response()
}

fn end(sessions: &Sessions, headers: &HeaderMap) {
    if let Some(id) = sessions.id(headers) {
        sessions.logged_in.lock().remove(&id);
    }
}

/// Adds the view of the user to a request, or rejects it.
pub(crate) async fn identify(
    State(sessions): State<Arc<Sessions>>,
    mut request: Request,
    next: Next,
) -> Response {
    let view = match sessions.view(request.headers()).await {
        Ok(view) => view,
        Err(error) => return error.into_response(),
    };
    let headers = request.headers().clone();
    request.extensions_mut().insert(view);
    let response = next.run(request).await;
    if response.status() == StatusCode::UNAUTHORIZED {
        // The cluster rejects the user, who was deleted or has a new password.
        end(&sessions, &headers);
    }
    response
}

/// The mechanisms in the order of the attempts. With SCRAM, the cluster does not receive the password.
pub(crate) fn order(mechanisms: &mut [Mechanism]) {
    mechanisms.sort_by_key(|mechanism| *mechanism == Mechanism::Plain);
}

#[cfg(test)]
pub(crate) mod tests {
    use chronik_client::ConnectionOptions;
    use chronik_types::HostPort;

    use super::*;

    pub fn sessions() -> Sessions {
        let options = Options {
            client: chronik_client::Options {
                bootstrap: vec![HostPort { host: "h".to_owned(), port: 9092 }],
                connection: ConnectionOptions::new("test", Duration::from_secs(1)),
            },
            addresses: None,
            login: Some(vec![Mechanism::Plain]),
            provider: None,
            is_read_only: false,
            warnings: Vec::new(),
            own_node: None,
            subject_claim: None,
            registry: None,
        };
        Sessions::new(Env::real(), options)
    }

    #[tokio::test]
    async fn cookies_are_for_the_server_only() {
        let sessions = sessions();
        let mut headers = HeaderMap::new();
        let cookie = |headers: &HeaderMap| {
            sessions.set_cookie("a1", headers, Duration::from_secs(60)).to_str().unwrap().to_owned()
        };
        let expected = "chronik-9092=a1; Path=/; HttpOnly; SameSite=Lax; Max-Age=60";
        assert_eq!(cookie(&headers), expected);
        headers.insert(ORIGIN, HeaderValue::from_static("https://kafka.example"));
        assert_eq!(cookie(&headers), format!("{expected}; Secure"));
        headers.insert(COOKIE, HeaderValue::from_static("a=b; chronik-9092=a1; chronik-9093=a2"));
        assert_eq!(sessions.id(&headers).as_deref(), Some("a1"));
        assert!(sessions.view(&headers).await.is_err());
    }

    #[test]
    fn passwords_are_sent_only_if_necessary() {
        let mut mechanisms = Mechanism::ALL.to_vec();
        order(&mut mechanisms);
        assert_eq!(mechanisms.last(), Some(&Mechanism::Plain));
    }
}
