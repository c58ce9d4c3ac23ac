//! Logins on the side of the client.

use std::{fmt, num::NonZeroU32};

use base64::{Engine as _, engine::general_purpose::STANDARD};
use chronik_types::Secret;

use super::{Mechanism, NONCE_BYTES, ScramMechanism, equal, salt_password};

/// Maximum number of iterations that a server can request; each takes the CPU of the client.
const SERVER_ITERATIONS_MAX: u32 = 1 << 20;

/// The user of a client.
#[derive(Clone)]
pub struct ClientCredentials {
    /// The mechanism.
    pub mechanism: Mechanism,
    /// The name.
    pub user: String,
    /// The password, or the token of the mechanism OAUTHBEARER.
    pub password: Secret,
}

impl fmt::Debug for ClientCredentials {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ClientCredentials").field("user", &self.user).finish_non_exhaustive()
    }
}

/// The server sent an unexpected message or does not know the password.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum InvalidServer {
    /// The message does not follow the mechanism.
    #[error("the broker sent a malformed {0} message")]
    Malformed(&'static str),
    /// The broker has another password, or is not the broker of the cluster.
    #[error("the broker did not prove that it knows the password")]
    Unproven,
}

/// The exchange of messages of one login.
pub struct ClientExchange {
    state: State,
}

enum State {
    First { mechanism: ScramMechanism, password: Secret, nonce: String, bare: String },
    Final { mechanism: ScramMechanism, signature: Vec<u8> },
    Complete,
}

impl ClientExchange {
    /// Starts a login. Returns the first message. `nonce` must be unpredictable.
    #[must_use]
    pub fn begin(credentials: &ClientCredentials, nonce: [u8; NONCE_BYTES]) -> (Self, Vec<u8>) {
        let ClientCredentials { mechanism, user, password } = credentials;
        let (state, message) = match mechanism {
            Mechanism::Plain => (State::Complete, format!("\0{user}\0{}", password.expose())),
            Mechanism::OAuthBearer => {
                let token = password.expose();
                (State::Complete, format!("n,,\u{1}auth=Bearer {token}\u{1}\u{1}"))
            }
            Mechanism::Scram(mechanism) => {
                let nonce = STANDARD.encode(nonce);
                let user = user.replace('=', "=3D").replace(',', "=2C");
                let bare = format!("n={user},r={nonce}");
                let message = format!("n,,{bare}");
                let password = password.clone();
                (State::First { mechanism: *mechanism, password, nonce, bare }, message)
            }
        };
        (Self { state }, message.into_bytes())
    }

    /// Handles a message of the server. Returns the next message; `None` after the last one.
    ///
    /// # Errors
    /// See [`InvalidServer`].
    pub fn step(&mut self, message: &[u8]) -> Result<Option<Vec<u8>>, InvalidServer> {
        match std::mem::replace(&mut self.state, State::Complete) {
            State::First { mechanism, password, nonce, bare } => {
                let malformed = InvalidServer::Malformed(mechanism.name());
                let (last, signature) =
                    prove(mechanism, &password, &nonce, &bare, message).ok_or(malformed)?;
                self.state = State::Final { mechanism, signature };
                Ok(Some(last.into_bytes()))
            }
            State::Final { mechanism, signature } => {
                let text = message.strip_prefix(b"v=").and_then(|text| STANDARD.decode(text).ok());
                let received = text.ok_or(InvalidServer::Malformed(mechanism.name()))?;
                if equal(&received, &signature) { Ok(None) } else { Err(InvalidServer::Unproven) }
            }
            State::Complete => Ok(None),
        }
    }
}

/// Computes the last message of the client, and the signature that the server must send.
fn prove(
    mechanism: ScramMechanism,
    password: &Secret,
    client_nonce: &str,
    bare: &str,
    first: &[u8],
) -> Option<(String, Vec<u8>)> {
    let first = std::str::from_utf8(first).ok()?;
    let mut attributes = first.split(',');
    let nonce = attributes.next()?.strip_prefix("r=")?;
    let salt = STANDARD.decode(attributes.next()?.strip_prefix("s=")?).ok()?;
    let iterations: NonZeroU32 = attributes.next()?.strip_prefix("i=")?.parse().ok()?;
    if iterations.get() > SERVER_ITERATIONS_MAX
        || !nonce.starts_with(client_nonce)
        || nonce.len() == client_nonce.len()
    {
        return None;
    }
    let salted = salt_password(mechanism, password, &salt, iterations);
    let client_key = mechanism.hmac(&salted, b"Client Key");
    // `biws` is the encoded header `n,,`.
    let without_proof = format!("c=biws,r={nonce}");
    let signed = format!("{bare},{first},{without_proof}");
    let mask = mechanism.hmac(&mechanism.hash(&client_key), signed.as_bytes());
    let proof: Vec<u8> = client_key.iter().zip(mask).map(|(key, mask)| key ^ mask).collect();
    let server_key = mechanism.hmac(&salted, b"Server Key");
    let signature = mechanism.hmac(&server_key, signed.as_bytes());
    Some((format!("{without_proof},p={}", STANDARD.encode(proof)), signature))
}
