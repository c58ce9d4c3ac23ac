//! Sessions: the users of the console, each with an own view of the cluster.
//!
//! A login is a real one at a listener of the cluster. Its session is stored for all nodes. Each node that the browser
//! reaches connects with the proof in the session, so that every request has the rights of its user.
//!
//! **Invariant:** each request looks up its session and checks the proof. The memory of the console is only a cache.

mod cookie;
pub(crate) mod proof;
mod renewal;
pub(crate) mod state;
pub(crate) mod store;
mod views;

use std::{sync::Arc, time::Duration};

use axum::{
    Json,
    extract::{Request, State},
    http::{HeaderMap, StatusCode, header::SET_COOKIE},
    middleware::Next,
    response::{IntoResponse, Response},
};
use chronik_client::Error;
use chronik_env::Env;
use chronik_security::sasl::{ClientCredentials, Mechanism};
use chronik_types::Secret;
use serde::{Deserialize, Serialize};
use tokio::sync::Semaphore;
use utoipa::ToSchema;
use utoipa_axum::{router::OpenApiRouter, routes};

use self::{
    cookie::{Cookie, NAME_PREFIX},
    proof::Proof,
    state::{LIFETIME, SessionKey, SessionState},
    store::{PutOutcome, Scope, SessionStore},
    views::Views,
};
use crate::{
    Options,
    api::Done,
    failure::{ApiError, Result},
    provider::{Provider, REQUESTS_MAX, subject_of},
    view::View,
};

/// Logins that are checked at the same time.
const LOGINS_MAX: usize = 2;

/// The sessions of a console.
pub(crate) struct Sessions {
    pub env: Env,
    options: Options,
    provider: Option<Provider>,
    /// The view of all users, if the console needs no login.
    open: Option<Arc<View>>,
    views: Views,
    logins: Semaphore,
    renewals: Semaphore,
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
        let open = options
            .login
            .is_none()
            .then(|| Arc::new(View::new(&env, options.clone(), None, &Arc::default())));
        let provider = options.provider.clone();
        let provider = provider.map(|provider| Provider::new(env.clone(), provider));
        let views = Views::new(env.clone());
        Self {
            env,
            options,
            provider,
            open,
            views,
            logins: Semaphore::new(LOGINS_MAX),
            renewals: Semaphore::new(REQUESTS_MAX),
        }
    }

    pub fn options(&self) -> &Options {
        &self.options
    }

    pub fn provider(&self) -> Result<&Provider> {
        self.provider.as_ref().ok_or_else(|| {
            ApiError::invalid("this console has no identity provider")
                .hint("Set console.oidc.issuer in the configuration of the node.")
        })
    }

    /// The name of a cookie that this node creates.
    pub fn cookie(&self) -> String {
        let address = self.options.client.bootstrap.first();
        format!("{NAME_PREFIX}{}", address.map_or(0, |address| address.port))
    }

    pub async fn cookie_of(&self, headers: &HeaderMap) -> Result<Cookie> {
        let cluster_id = self.store()?.cluster_id().await?;
        Ok(Cookie::of_request(headers, &cluster_id, &self.cookie()))
    }

    /// The view of the user who sends a request.
    pub async fn view(self: &Arc<Self>, headers: &HeaderMap) -> Result<Arc<View>> {
        self.view_if_logged_in(headers).await?.ok_or_else(not_logged_in)
    }

    /// Begins a session. Returns the response to its login.
    pub async fn begin(&self, user: String, proof: Proof, cookie: &Cookie) -> Result<Response> {
        let mut session = SessionState::new(user, proof, self.env.clock.wall())?;
        let view = self.view_of(&session).await?;

        if let Err(error) = self.put(&session).await {
            tracing::info!(reason = error.text(), "a console session is valid only on this node");
            // The first attempt can still be committed. With a new key, no browser can use that copy.
            session.key = SessionKey::new(Scope::Node(self.store()?.node_id()))?;
            self.put(&session).await?;
        }

        self.end_replaced(cookie).await;
        let header = cookie.set(&session.key.to_cookie(), LIFETIME);
        let described = self.describe(Ok(Some(view))).await;
        Ok(([(SET_COOKIE, header)], Json(described)).into_response())
    }

    /// Ends the session of a cookie that is about to be replaced. Otherwise no logout could end it, and an open page
    /// would keep extending it.
    pub async fn end_replaced(&self, cookie: &Cookie) {
        // The node repeats a failed attempt.
        let _ = self.end(cookie).await;
    }

    /// `None` without a login. Fails if the login is no longer valid.
    async fn view_if_logged_in(self: &Arc<Self>, headers: &HeaderMap) -> Result<Option<Arc<View>>> {
        if let Some(view) = &self.open {
            return Ok(Some(Arc::clone(view)));
        }
        let cookie = self.cookie_of(headers).await?;
        let Some(key) = self.key_of(&cookie)? else { return Ok(None) };
        let Some(session) = self.find(&key).await? else { return Ok(None) };

        let session = renewal::keep_valid(self, session).await?;
        let view = self.view_of(&session).await?;

        // A claim has just extended its session, so this does not interfere with a renewal.
        let now = self.env.clock.wall();
        if session.needs_extension(now) {
            let extended = session.next_version(session.content.proof.clone(), now);
            // After a failure, the next request tries again.
            let _ = self.put(&extended).await;
        }
        Ok(Some(view))
    }

    /// The key in a cookie. Fails if only another node has its session.
    fn key_of(&self, cookie: &Cookie) -> Result<Option<SessionKey>> {
        let Some(key) = SessionKey::parse(&cookie.content) else { return Ok(None) };
        if let Scope::Node(node) = key.scope
            && node != self.store()?.node_id()
        {
            let text = format!(
                "your session exists only on node {node}, because it began without a metadata \
                 quorum or during an upgrade"
            );
            let hint = "Open the console of that node, or log in again.";
            return Err(ApiError::new(StatusCode::UNAUTHORIZED, text).hint(hint));
        }
        Ok(Some(key))
    }

    async fn view_of(&self, session: &SessionState) -> Result<Arc<View>> {
        let proof = &session.content.proof;
        let options = proof.options(&session.user, &self.options, self.store()?).await?;
        let options = options.ok_or_else(user_changed)?;

        self.views.of(session, options).await.map_err(|error| match (error, proof) {
            (Error::Login(error), Proof::Provider(tokens)) => tokens.rejected(&error.to_string()),
            (error, _) => error.into(),
        })
    }

    fn store(&self) -> Result<&dyn SessionStore> {
        match &self.options.sessions {
            Some(store) => Ok(store.as_ref()),
            None => Err(ApiError::invalid("this console has no logins")),
        }
    }

    async fn find(&self, key: &SessionKey) -> Result<Option<SessionState>> {
        let stored = self.store()?.find(key.scope, key.id()).await?;
        Ok(stored.and_then(|stored| SessionState::open(key, stored, self.env.clock.wall())))
    }

    async fn put(&self, session: &SessionState) -> Result<PutOutcome> {
        self.store()?.put(session.key.scope, session.seal()?).await
    }

    async fn end(&self, cookie: &Cookie) -> Result<()> {
        let Some(key) = self.key_of(cookie)? else { return Ok(()) };
        self.store()?.remove(key.scope, key.id()).await.map_err(|error| {
            let text = format!("other nodes do not know of your logout yet: {}", error.text());
            ApiError::new(StatusCode::SERVICE_UNAVAILABLE, text)
                .hint("This browser is logged out. The node repeats the attempt while it runs.")
        })
    }

    /// The credentials with the first mechanism for which the cluster accepts the password.
    async fn check_password(&self, login: Login) -> Result<ClientCredentials> {
        let mechanisms = self.options.login.as_deref().unwrap_or_default();
        if mechanisms.is_empty() {
            return Err(ApiError::invalid("this console accepts no passwords").hint(
                "Clients log in with certificates. Add a listener with SASL for the console.",
            ));
        }

        let _permit = self.logins.acquire().await;
        let password = Secret::new(login.password);
        let claim = self.options.subject_claim.as_deref().unwrap_or_default();
        let mut options = self.options.clone();
        let mut refusal = "the user or the password is wrong".to_owned();
        for &mechanism in mechanisms {
            let user = match mechanism {
                // The cluster ignores the name beside a token, so it must not decide about rights.
                Mechanism::OAuthBearer => subject_of(password.expose(), claim),
                // The command line sends a token without a name, which must not count as a failed login.
                _ if login.user.is_empty() => continue,
                _ => login.user.clone(),
            };

            // The causes for which a token is refused would mislead a user who has mistyped a password.
            let is_token =
                login.user.is_empty() || (mechanism == Mechanism::OAuthBearer && !user.is_empty());
            let credentials = ClientCredentials { mechanism, user, password: password.clone() };
            options.client.connection.security.login = Some(credentials.clone());
            match options.connect(&self.env).await {
                Ok(_) => return Ok(credentials),
                Err(Error::Login(cause)) if is_token => refusal = cause.to_string(),
                Err(Error::Login(_)) => {}
                Err(error) => return Err(error.into()),
            }
        }
        Err(ApiError::new(StatusCode::UNAUTHORIZED, refusal))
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
}

fn not_logged_in() -> ApiError {
    ApiError::new(StatusCode::UNAUTHORIZED, "log in first")
}

fn user_changed() -> ApiError {
    ApiError::new(StatusCode::UNAUTHORIZED, "your user was deleted, or has a new password")
        .hint("Log in again.")
}

pub(crate) fn routes() -> OpenApiRouter<Arc<Sessions>> {
    OpenApiRouter::new().routes(routes!(describe)).routes(routes!(login)).routes(routes!(logout))
}

/// Describes the console and the login of the user.
#[utoipa::path(get, path = "/session", responses((status = OK, body = Session)))]
async fn describe(
    State(sessions): State<Arc<Sessions>>,
    headers: HeaderMap,
) -> Result<Json<Session>> {
    // A node that starts or stops knows no sessions. Its status lets a proxy try the next node.
    if sessions.open.is_none()
        && let Ok(store) = sessions.store()
    {
        store.cluster_id().await?;
    }
    Ok(Json(sessions.describe(sessions.view_if_logged_in(&headers).await).await))
}

/// Logs in with a password and sets the session cookie.
#[utoipa::path(post, path = "/login", responses((status = OK, body = Session)))]
async fn login(
    State(sessions): State<Arc<Sessions>>,
    headers: HeaderMap,
    Json(login): Json<Login>,
) -> Result<Response> {
    let credentials = sessions.check_password(login).await?;
    let user = credentials.user.clone();
    let proof = Proof::of(credentials, sessions.store()?).await?.ok_or_else(user_changed)?;

    let cookie = sessions.cookie_of(&headers).await?;
    sessions.begin(user, proof, &cookie).await
}

/// Ends the session on all nodes.
#[utoipa::path(post, path = "/logout", responses((status = OK, body = Done)))]
async fn logout(State(sessions): State<Arc<Sessions>>, headers: HeaderMap) -> Result<Response> {
    if sessions.open.is_some() {
        return Ok(Json(Done::default()).into_response());
    }

    let cookie = sessions.cookie_of(&headers).await?;
    let ended = sessions.end(&cookie).await.map(|()| Json(Done::default()));
    // The browser drops its key also after a failure.
    Ok(([(SET_COOKIE, cookie.set("", Duration::ZERO))], ended).into_response())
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
    request.extensions_mut().insert(Arc::clone(&view));
    let response = next.run(request).await;
    if response.status() == StatusCode::UNAUTHORIZED {
        // The cluster rejects the login, so the lists of its view must not be served either.
        sessions.views.forget(&view);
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
            sessions: None,
            subject_claim: None,
            registry: None,
        };
        Sessions::new(Env::real(), options)
    }

    #[test]
    fn passwords_are_sent_only_if_necessary() {
        let mut mechanisms = Mechanism::ALL.to_vec();
        order(&mut mechanisms);
        assert_eq!(mechanisms.last(), Some(&Mechanism::Plain));
    }
}
