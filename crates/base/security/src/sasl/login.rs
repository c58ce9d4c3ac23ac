//! Login of a connection: the order of the requests, and the limits of a session (KIP-368).
//!
//! ```text
//!  Handshake ──SaslHandshake──► Exchange ──SaslAuthenticate──► Authenticated ──SaslHandshake──► Exchange …
//!                                   └──failure──► Failed
//! ```
//!
//! **Invariants**
//! - Before the first login, a connection accepts no requests except ApiVersions and those of the login.
//! - A client that authenticates again keeps its mechanism and its name. Its groups can change.
//! - After the end of a session, only a new login is accepted.

use std::time::Duration;

use chronik_types::Monotonic;

use super::{Credentials, Exchange, LoginError, Mechanism, NONCE_BYTES, Step};
use crate::Principal;

/// The login of a connection.
#[derive(Debug)]
pub struct Login {
    phase: LoginPhase,
    /// The last successful login.
    session: Option<Session>,
}

/// An authenticated session.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Session {
    /// The mechanism.
    pub mechanism: Mechanism,
    /// The user.
    pub principal: Principal,
    /// The time within which the client must authenticate again.
    pub lifetime: Option<Duration>,
    started_at: Monotonic,
}

#[derive(Debug)]
enum LoginPhase {
    Handshake,
    Exchange {
        mechanism: Mechanism,
        exchange: Exchange,
        /// Whether messages have no request header, after a handshake of version 0.
        raw: bool,
    },
    Authenticated,
    Failed,
}

/// The kind of a received frame.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FrameKind {
    /// A request of the Kafka protocol.
    Request,
    /// A message of the mechanism without a request header.
    Token,
    /// The frame is not allowed in this phase; the connection must be closed.
    Rejected,
}

/// A request, as far as the login distinguishes them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RequestKind {
    /// ApiVersions.
    ApiVersions,
    /// SaslHandshake.
    SaslHandshake,
    /// SaslAuthenticate.
    SaslAuthenticate,
    /// Any other request.
    Other,
}

/// The response to a message of the client.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LoginResponse {
    /// The message of the server.
    pub message: Vec<u8>,
    /// The session, when the client is authenticated.
    pub session: Option<Session>,
}

impl Default for Login {
    fn default() -> Self {
        Self { phase: LoginPhase::Handshake, session: None }
    }
}

impl Login {
    /// The mechanism of the last successful login.
    #[must_use]
    pub fn mechanism(&self) -> Option<Mechanism> {
        self.session.as_ref().map(|session| session.mechanism)
    }

    /// The kind of a frame that looks like this request.
    #[must_use]
    pub fn classify(&self, request: RequestKind, now: Monotonic) -> FrameKind {
        use RequestKind::{ApiVersions, SaslAuthenticate, SaslHandshake};
        let expired = self.session.as_ref().is_some_and(|session| {
            session.lifetime.is_some_and(|lifetime| now.since(session.started_at) >= lifetime)
        });
        let is_allowed = match &self.phase {
            LoginPhase::Exchange { raw: true, .. } => return FrameKind::Token,
            LoginPhase::Handshake => matches!(request, ApiVersions | SaslHandshake),
            LoginPhase::Exchange { .. } => request == SaslAuthenticate,
            LoginPhase::Authenticated if expired => request == SaslHandshake,
            LoginPhase::Authenticated => true,
            LoginPhase::Failed => false,
        };
        if is_allowed { FrameKind::Request } else { FrameKind::Rejected }
    }

    /// Starts an exchange with an enabled mechanism.
    pub fn handshake(&mut self, mechanism: Mechanism, version: i16) {
        let (exchange, raw) = (Exchange::new(mechanism), version == 0);
        self.phase = LoginPhase::Exchange { mechanism, exchange, raw };
    }

    /// Ends the login after an error.
    pub fn fail(&mut self) {
        self.phase = LoginPhase::Failed;
    }

    /// Handles a message of the client; `None` if no exchange is in progress. `lifetime` returns the maximum
    /// time of a session for a mechanism.
    ///
    /// # Errors
    /// The login has failed. No further request is accepted.
    pub fn authenticate(
        &mut self,
        message: &[u8],
        credentials: &dyn Credentials,
        nonce: [u8; NONCE_BYTES],
        now: Monotonic,
        lifetime: impl FnOnce(Mechanism) -> Option<Duration>,
    ) -> Option<Result<LoginResponse, LoginError>> {
        let LoginPhase::Exchange { mechanism, exchange, .. } = &mut self.phase else { return None };
        let mechanism = *mechanism;
        let step = match exchange.step(message, credentials, nonce) {
            Ok(Step::Continue(message)) => {
                return Some(Ok(LoginResponse { message, session: None }));
            }
            Ok(Step::Complete { principal, response, lifetime }) => (principal, response, lifetime),
            Err(error) => {
                self.fail();
                return Some(Err(error));
            }
        };
        let (principal, message, credential_lifetime) = step;
        let changed = self.session.as_ref().is_some_and(|session| {
            session.mechanism != mechanism || session.principal.as_str() != principal.as_str()
        });
        if changed {
            self.fail();
            return Some(Err(LoginError::ChangedIdentity(principal.name().to_owned())));
        }
        let lifetime = [lifetime(mechanism), credential_lifetime].into_iter().flatten().min();
        let session = Session { mechanism, principal, lifetime, started_at: now };
        self.session = Some(session.clone());
        self.phase = LoginPhase::Authenticated;
        Some(Ok(LoginResponse { message, session: Some(session) }))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::sasl::{PlainUsers, ScramCredential, ScramMechanism};
    use chronik_types::Secret;

    struct Users(PlainUsers);

    impl Credentials for Users {
        fn plain_users(&self) -> &PlainUsers {
            &self.0
        }

        fn scram(&self, _: ScramMechanism, _: &str) -> Option<ScramCredential> {
            None
        }

        fn unknown_user_key(&self) -> &[u8] {
            b""
        }
    }

    fn at(seconds: u64) -> Monotonic {
        Monotonic(Duration::from_secs(seconds))
    }

    fn plain(login: &mut Login, message: &str, now: Monotonic) -> Option<bool> {
        let users = ["alice", "bob"].map(|name| (name.to_owned(), Secret::new("secret")));
        let users = Users(users.into_iter().collect());
        let lifetime = |_| Some(Duration::from_secs(10));
        let result =
            login.authenticate(message.as_bytes(), &users, [0; NONCE_BYTES], now, lifetime);
        result.map(|result| result.is_ok())
    }

    /// The requests that are accepted.
    fn accepted(login: &Login, now: Monotonic) -> Vec<RequestKind> {
        use RequestKind::{ApiVersions, Other, SaslAuthenticate, SaslHandshake};
        let all = [ApiVersions, SaslHandshake, SaslAuthenticate, Other];
        all.into_iter().filter(|kind| login.classify(*kind, now) == FrameKind::Request).collect()
    }

    #[test]
    fn requests_are_accepted_only_in_their_phase() {
        use RequestKind::{ApiVersions, SaslAuthenticate, SaslHandshake};
        let mut login = Login::default();
        assert_eq!(accepted(&login, at(0)), [ApiVersions, SaslHandshake]);
        assert_eq!(plain(&mut login, "\0alice\0secret", at(0)), None);
        login.handshake(Mechanism::Plain, 1);
        assert_eq!(accepted(&login, at(0)), [SaslAuthenticate]);
        assert_eq!(plain(&mut login, "\0alice\0secret", at(0)), Some(true));
        assert_eq!(accepted(&login, at(9)).len(), 4);
        assert_eq!(accepted(&login, at(10)), [SaslHandshake], "the session has ended");
        login.handshake(Mechanism::Plain, 1);
        assert_eq!(plain(&mut login, "\0alice\0secret", at(11)), Some(true));
        assert_eq!(accepted(&login, at(12)).len(), 4);
        login.handshake(Mechanism::Plain, 0);
        assert_eq!(login.classify(RequestKind::Other, at(12)), FrameKind::Token);
        assert_eq!(plain(&mut login, "\0alice\0wrong", at(12)), Some(false));
        assert_eq!(accepted(&login, at(12)), []);
    }

    #[test]
    fn another_user_cannot_take_over_a_session() {
        let mut login = Login::default();
        login.handshake(Mechanism::Plain, 1);
        assert_eq!(plain(&mut login, "\0alice\0secret", at(0)), Some(true));
        login.handshake(Mechanism::Plain, 1);
        assert_eq!(plain(&mut login, "\0bob\0secret", at(0)), Some(false));
        assert_eq!(accepted(&login, at(0)), []);
    }
}
