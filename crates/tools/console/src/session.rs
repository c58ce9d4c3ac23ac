//! Sessions: the users of the console, each with an own view of the cluster.
//!
//! The node checks a login with the users of its listeners, and stores the session for all nodes. Each node that the
//! browser reaches learns the user from the proof in the session, and passes it to the brokers with the browser's address.
//!
//! **Invariant:** each request looks up its session and checks the proof. The memory of the console is only a cache.

mod cookie;
pub(crate) mod proof;
mod renewal;
pub(crate) mod state;
pub(crate) mod store;
mod views;

use std::{net::IpAddr, sync::Arc, time::Duration};

use axum::{
    Extension, Json,
    extract::{Request, State},
    http::{HeaderMap, StatusCode, header::SET_COOKIE},
    middleware::Next,
    response::{IntoResponse, Response},
};
use chronik_env::Env;
use chronik_security::{
    Caller, ClientAddress,
    sasl::{HttpCredentials, Mechanism},
};
use chronik_types::Secret;
use serde::{Deserialize, Serialize};
use tokio::sync::Semaphore;
use utoipa::ToSchema;
use utoipa_axum::{router::OpenApiRouter, routes};

use self::{
    cookie::{Cookie, NAME_PREFIX},
    proof::{Proof, failed_login},
    state::{LIFETIME, SessionKey, SessionState},
    store::{PutOutcome, Scope, SessionStore},
    views::Views,
};
use crate::{
    Options,
    api::Done,
    failure::{ApiError, Result},
    own_node::Access,
    provider::{Provider, REQUESTS_MAX, is_signed_token},
    view::View,
};

/// The sessions of a console.
pub(crate) struct Sessions {
    pub env: Env,
    options: Options,
    provider: Option<Provider>,
    views: Views,
    renewals: Semaphore,
}

/// The first response of the console.
#[derive(Debug, Serialize, ToSchema)]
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
        let provider = options.provider.clone();
        let provider = provider.map(|provider| Provider::new(env.clone(), provider));
        let views = Views::new(env.clone());
        Self { env, options, provider, views, renewals: Semaphore::new(REQUESTS_MAX) }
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
    pub async fn view(self: &Arc<Self>, headers: &HeaderMap, address: IpAddr) -> Result<Arc<View>> {
        self.view_if_logged_in(headers, address).await?.ok_or_else(not_logged_in)
    }

    /// Begins a session. Returns the response to its login.
    pub async fn begin(
        &self,
        user: String,
        proof: Proof,
        cookie: &Cookie,
        address: IpAddr,
    ) -> Result<Response> {
        let mut session = SessionState::new(user, proof, self.env.clock.wall())?;
        let view = self.view_of(&session, address).await?;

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
    async fn view_if_logged_in(
        self: &Arc<Self>,
        headers: &HeaderMap,
        address: IpAddr,
    ) -> Result<Option<Arc<View>>> {
        if self.options.login.is_none() {
            let access = self.access(Caller::anonymous(address));
            return Ok(Some(self.views.of(None, access, &self.options)));
        }
        let cookie = self.cookie_of(headers).await?;
        let Some(key) = self.key_of(&cookie)? else { return Ok(None) };
        let Some(session) = self.find(&key).await? else { return Ok(None) };

        let session = renewal::keep_valid(self, session).await?;
        let view = self.view_of(&session, address).await?;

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

    async fn view_of(&self, session: &SessionState, address: IpAddr) -> Result<Arc<View>> {
        let proof = &session.content.proof;
        let caller = proof.check(&session.user, address, self.mechanisms(), self.store()?).await?;
        Ok(self.views.of(Some(session), self.access(caller), &self.options))
    }

    fn access(&self, caller: Caller) -> Access {
        match &self.options.own_node {
            Some(node) => node.access(caller),
            // Another cluster sees only the client of this process.
            None => Access { caller, client: self.options.client.clone() },
        }
    }

    fn mechanisms(&self) -> &[Mechanism] {
        self.options.login.as_deref().unwrap_or_default()
    }

    pub fn store(&self) -> Result<&dyn SessionStore> {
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
        if let Ok(Some(session)) = self.find(&key).await {
            self.views.forget_session(&session);
        }

        self.store()?.remove(key.scope, key.id()).await.map_err(|error| {
            let text = format!("other nodes do not know of your logout yet: {}", error.text());
            ApiError::new(StatusCode::SERVICE_UNAVAILABLE, text)
                .hint("This browser is logged out. The node repeats the attempt while it runs.")
        })
    }

    /// The user of a password or a token, and the proof for its session.
    async fn check_password(&self, login: Login, address: IpAddr) -> Result<(String, Proof)> {
        if self.mechanisms().is_empty() {
            return Err(ApiError::invalid("this console accepts no passwords").hint(
                "Clients log in with certificates. Add a listener with SASL for the console.",
            ));
        }

        // The command line sends a token without a name. A name beside a token must not decide about rights.
        let password = Secret::new(login.password);
        let is_token = self.mechanisms().contains(&Mechanism::OAuthBearer)
            && (login.user.is_empty() || is_signed_token(password.expose()));
        let credentials = match is_token {
            true => HttpCredentials::token(password.expose()),
            false => Ok(HttpCredentials::password(login.user, password.clone())),
        };

        let store = self.store()?;
        let login = store.log_in(credentials, address).await?;
        let login = login.map_err(|error| failed_login(&error))?;
        let proof = Proof::of(&login, password, store).await?;
        Ok((login.principal.name().to_owned(), proof))
    }

    async fn describe(&self, view: Result<Option<Arc<View>>>) -> Session {
        let (view, expired) = match view {
            Ok(view) => (view, None),
            Err(error) => (None, Some(error)),
        };
        let mut mechanisms = self.mechanisms().iter();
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
            provider: self.provider.as_ref().map(|provider| provider.host()),
            user: view.and_then(|view| view.user().map(str::to_owned)),
            expired,
        }
    }
}

fn not_logged_in() -> ApiError {
    ApiError::new(StatusCode::UNAUTHORIZED, "log in first")
}

pub(crate) fn routes() -> OpenApiRouter<Arc<Sessions>> {
    OpenApiRouter::new().routes(routes!(describe)).routes(routes!(login)).routes(routes!(logout))
}

/// Describes the console and the login of the user.
#[utoipa::path(get, path = "/session", responses((status = OK, body = Session)))]
async fn describe(
    State(sessions): State<Arc<Sessions>>,
    Extension(ClientAddress(address)): Extension<ClientAddress>,
    headers: HeaderMap,
) -> Result<Json<Session>> {
    // A node that starts or stops knows no sessions. Its status lets a proxy try the next node.
    if sessions.options.login.is_some()
        && let Ok(store) = sessions.store()
    {
        store.cluster_id().await?;
    }
    let view = sessions.view_if_logged_in(&headers, address).await;
    Ok(Json(sessions.describe(view).await))
}

/// Logs in with a password and sets the session cookie.
#[utoipa::path(post, path = "/login", responses((status = OK, body = Session)))]
async fn login(
    State(sessions): State<Arc<Sessions>>,
    Extension(ClientAddress(address)): Extension<ClientAddress>,
    headers: HeaderMap,
    Json(login): Json<Login>,
) -> Result<Response> {
    let (user, proof) = sessions.check_password(login, address).await?;
    let cookie = sessions.cookie_of(&headers).await?;
    sessions.begin(user, proof, &cookie, address).await
}

/// Ends the session on all nodes.
#[utoipa::path(post, path = "/logout", responses((status = OK, body = Done)))]
async fn logout(State(sessions): State<Arc<Sessions>>, headers: HeaderMap) -> Result<Response> {
    if sessions.options.login.is_none() {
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
    Extension(ClientAddress(address)): Extension<ClientAddress>,
    mut request: Request,
    next: Next,
) -> Response {
    let view = match sessions.view(request.headers(), address).await {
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
            login: Some(vec![Mechanism::Plain]),
            provider: None,
            is_read_only: false,
            warnings: Vec::new(),
            own_node: None,
            sessions: None,
            registry: None,
            connect: crate::ConnectClusters::default(),
        };
        Sessions::new(Env::real(), options)
    }
}
