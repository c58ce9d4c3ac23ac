//! SASL: the mechanisms with which clients log in.
//!
//! ```text
//! SaslHandshake(mechanism) ─► Exchange ─► step(message) ─► Continue(response) ─► step … ─► Complete
//!                                                      └─► LoginError
//! ```
//!
//! **Invariants**
//! - An exchange accepts each message once. After a failure or completion it accepts none.
//! - Unknown users take the same steps and time as wrong passwords.

mod client;
pub(crate) mod groups_claim;
mod http;
mod login;
mod login_parameters;
mod plain;
mod scram;
mod scram_message;
mod token;
mod token_keys;

pub use client::{ClientCredentials, ClientExchange, InvalidServer};
pub use http::{HttpCredentials, HttpLogin, Password};
pub use login::{FrameKind, Login, LoginResponse, RequestKind, Session};
pub use login_parameters::{InvalidParameter, LoginParameters};
pub use plain::PlainUsers;
pub use scram::{
    ITERATIONS_MAX, ITERATIONS_MIN, ScramCredential, ScramMechanism, base_36, salt_password,
};

pub use token::{InvalidToken, TokenRules, TokenVerifier};
pub use token_keys::TokenKeys;

use std::time::Duration;

use crate::Principal;
use scram::ScramExchange;

/// Bytes of a server nonce.
pub const NONCE_BYTES: usize = 18;

/// A SASL mechanism.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Mechanism {
    /// `PLAIN`: the client sends its password.
    Plain,
    /// `SCRAM-SHA-256` or `SCRAM-SHA-512`: the client proves that it knows its password.
    Scram(ScramMechanism),
    /// `OAUTHBEARER`: the client sends a token of an identity provider.
    OAuthBearer,
}

impl Mechanism {
    /// All mechanisms.
    pub const ALL: [Self; 4] = [
        Self::Plain,
        Self::Scram(ScramMechanism::Sha256),
        Self::Scram(ScramMechanism::Sha512),
        Self::OAuthBearer,
    ];

    /// The registered name.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Plain => "PLAIN",
            Self::Scram(mechanism) => mechanism.name(),
            Self::OAuthBearer => "OAUTHBEARER",
        }
    }

    /// The mechanism with this name.
    #[must_use]
    pub fn from_name(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|mechanism| mechanism.name() == name)
    }
}

/// The credentials of all users.
pub trait Credentials {
    /// The users of the mechanism PLAIN.
    fn plain_users(&self) -> &PlainUsers;

    /// The SCRAM credential of a user.
    fn scram(&self, mechanism: ScramMechanism, user: &str) -> Option<ScramCredential>;

    /// The key from which the salts of unknown users are derived.
    fn unknown_user_key(&self) -> &[u8];

    /// Verifies tokens; `None` if the listener has no identity provider.
    fn tokens(&self) -> Option<TokenVerifier<'_>> {
        None
    }
}

/// The result of a message.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Step {
    /// The response; the client sends another message.
    Continue(Vec<u8>),
    /// The client is authenticated.
    Complete {
        /// The user.
        principal: Principal,
        /// The last response.
        response: Vec<u8>,
        /// The remaining time of the credential, if it expires.
        lifetime: Option<Duration>,
    },
}

/// A failed login. The text is for the log output of the server only, because it can reveal which users exist.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum LoginError {
    /// The user does not exist, or the password is wrong.
    #[error("invalid credentials of user {0:?}")]
    InvalidCredentials(String),
    /// The client did not follow the mechanism.
    #[error("malformed message")]
    Malformed,
    /// The client wants to act as another user.
    #[error("user {user:?} requested to act as {authorization_id:?}")]
    AuthorizationId {
        /// The user that logs in.
        user: String,
        /// The requested user.
        authorization_id: String,
    },
    /// The client logs in with a delegation token.
    #[error("delegation tokens are not supported; use a SCRAM user instead")]
    DelegationToken,
    /// The client authenticated again, but with another mechanism or name.
    #[error("re-authentication as user {0:?}, with another name or mechanism than before")]
    ChangedIdentity(String),
    /// The token is not accepted.
    #[error(transparent)]
    Token(#[from] InvalidToken),
    /// The name is reserved.
    #[error(transparent)]
    Name(#[from] crate::InvalidName),
}

impl LoginError {
    /// The cause, if the client may see it. The fault of a token reveals nothing about other users.
    #[must_use]
    pub fn public_cause(&self) -> Option<String> {
        matches!(self, Self::DelegationToken | Self::Token(_)).then(|| self.to_string())
    }

    /// Whether the credentials can be valid, so that the client must try again instead of giving up.
    #[must_use]
    pub fn is_temporary(&self) -> bool {
        *self == Self::Token(InvalidToken::KeysUnavailable)
    }
}

/// The exchange of messages of one login.
#[derive(Debug)]
pub struct Exchange {
    state: ExchangeState,
}

#[derive(Debug)]
enum ExchangeState {
    Plain,
    Token,
    ScramFirst(ScramMechanism),
    ScramFinal(Box<ScramExchange>),
    Ended,
}

impl Exchange {
    /// Starts a login.
    #[must_use]
    pub fn new(mechanism: Mechanism) -> Self {
        let state = match mechanism {
            Mechanism::Plain => ExchangeState::Plain,
            Mechanism::Scram(mechanism) => ExchangeState::ScramFirst(mechanism),
            Mechanism::OAuthBearer => ExchangeState::Token,
        };
        Self { state }
    }

    /// Handles a message of the client. `nonce` must be unpredictable.
    ///
    /// # Errors
    /// See [`LoginError`]. The login has then failed.
    pub fn step(
        &mut self,
        message: &[u8],
        credentials: &dyn Credentials,
        nonce: [u8; NONCE_BYTES],
    ) -> Result<Step, LoginError> {
        match std::mem::replace(&mut self.state, ExchangeState::Ended) {
            ExchangeState::Plain => plain::login(message, credentials.plain_users()),
            ExchangeState::Token => token::login(message, credentials.tokens()),
            ExchangeState::ScramFirst(mechanism) => {
                let (exchange, response) =
                    ScramExchange::begin(mechanism, message, credentials, nonce)?;
                self.state = ExchangeState::ScramFinal(Box::new(exchange));
                Ok(Step::Continue(response))
            }
            ExchangeState::ScramFinal(exchange) => exchange.finish(message),
            ExchangeState::Ended => Err(LoginError::Malformed),
        }
    }
}

/// Compares two secrets in a time that does not depend on their content.
fn equal(left: &[u8], right: &[u8]) -> bool {
    use aws_lc_rs::constant_time::verify_slices_are_equal;
    verify_slices_are_equal(left, right).is_ok()
}

#[cfg(test)]
pub(crate) mod tests;
