//! SCRAM (RFC 5802): the client proves that it knows its password without sending it.
//!
//! The server stores a salt, the number of iterations and two keys. The keys are derived from the password,
//! but neither the password nor a valid proof can be computed from them.

use std::{fmt, num::NonZeroU32};

use aws_lc_rs::{digest, hmac, pbkdf2};
use base64::{Engine as _, engine::general_purpose::STANDARD};
use chronik_types::Secret;

use super::{
    Credentials, LoginError, NONCE_BYTES, Step, equal,
    plain::check_authorization_id,
    scram_message::{ClientFinal, ClientFirst},
};
use crate::{Principal, mutations};

/// The minimum number of iterations of a credential.
pub const ITERATIONS_MIN: i32 = 4_096;
/// The maximum number of iterations of a credential.
pub const ITERATIONS_MAX: i32 = 16_384;

/// A hash function of SCRAM.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum ScramMechanism {
    /// `SCRAM-SHA-256`.
    Sha256,
    /// `SCRAM-SHA-512`.
    Sha512,
}

impl ScramMechanism {
    /// The registered name.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Sha256 => "SCRAM-SHA-256",
            Self::Sha512 => "SCRAM-SHA-512",
        }
    }

    /// Kafka's number in requests.
    #[must_use]
    pub fn code(self) -> i8 {
        match self {
            Self::Sha256 => 1,
            Self::Sha512 => 2,
        }
    }

    /// The mechanism with this number.
    #[must_use]
    pub fn from_code(code: i8) -> Option<Self> {
        [Self::Sha256, Self::Sha512].into_iter().find(|mechanism| mechanism.code() == code)
    }

    pub(super) fn hmac(self, key: &[u8], text: &[u8]) -> Vec<u8> {
        let algorithm = match self {
            Self::Sha256 => hmac::HMAC_SHA256,
            Self::Sha512 => hmac::HMAC_SHA512,
        };
        hmac::sign(&hmac::Key::new(algorithm, key), text).as_ref().to_vec()
    }

    pub(super) fn hash(self, bytes: &[u8]) -> Vec<u8> {
        let algorithm = match self {
            Self::Sha256 => &digest::SHA256,
            Self::Sha512 => &digest::SHA512,
        };
        digest::digest(algorithm, bytes).as_ref().to_vec()
    }
}

/// The stored credential of a user.
#[derive(Clone, PartialEq, Eq)]
pub struct ScramCredential {
    /// Random; the same password has different keys for each user.
    pub salt: Vec<u8>,
    /// The number of iterations of the key derivation.
    pub iterations: i32,
    /// Verifies the proof of the client.
    pub stored_key: Vec<u8>,
    /// Proves to the client that the server knows its credential.
    pub server_key: Vec<u8>,
}

impl fmt::Debug for ScramCredential {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("ScramCredential")
    }
}

impl ScramCredential {
    /// The credential of a user with this salted password, which the administrator computes.
    #[must_use]
    pub fn new(
        mechanism: ScramMechanism,
        salt: Vec<u8>,
        iterations: i32,
        salted_password: &[u8],
    ) -> Self {
        let client_key = mechanism.hmac(salted_password, b"Client Key");
        let stored_key = mechanism.hash(&client_key);
        let server_key = mechanism.hmac(salted_password, b"Server Key");
        Self { salt, iterations, stored_key, server_key }
    }

    /// The credential of an unknown user. No proof matches it. Its salt does not change between attempts and
    /// nodes, as that of a known user.
    pub(super) fn of_unknown_user(mechanism: ScramMechanism, user: &str, key: &[u8]) -> Self {
        let text = format!("{} {user}", mechanism.name());
        let random = ScramMechanism::Sha256.hmac(key, text.as_bytes());
        Self {
            salt: base_36(&random),
            iterations: ITERATIONS_MIN,
            // The hash of no key.
            stored_key: vec![0; mechanism.hash(b"").len()],
            server_key: Vec::new(),
        }
    }
}

/// The salted password, as administration tools compute it.
#[must_use]
pub fn salt_password(
    mechanism: ScramMechanism,
    password: &Secret,
    salt: &[u8],
    iterations: NonZeroU32,
) -> Vec<u8> {
    let (algorithm, bytes) = match mechanism {
        ScramMechanism::Sha256 => (pbkdf2::PBKDF2_HMAC_SHA256, digest::SHA256_OUTPUT_LEN),
        ScramMechanism::Sha512 => (pbkdf2::PBKDF2_HMAC_SHA512, digest::SHA512_OUTPUT_LEN),
    };
    let mut salted = vec![0; bytes];
    pbkdf2::derive(algorithm, iterations, salt, password.expose().as_bytes(), &mut salted);
    salted
}

/// The first 130 bits of `random` as a number with base 36: the format of the salts of Kafka's tools.
#[must_use]
pub fn base_36(random: &[u8]) -> Vec<u8> {
    const DIGITS: &[u8; 36] = b"0123456789abcdefghijklmnopqrstuvwxyz";
    let mut number: Vec<u8> = random.iter().copied().take(17).collect();
    if let Some(first) = number.first_mut() {
        *first &= 0b11;
    }
    let mut digits = Vec::new();
    while number.iter().any(|byte| *byte != 0) {
        let mut remainder = 0;
        for byte in &mut number {
            let dividend = remainder << 8 | u32::from(*byte);
            // Less than 256, because the remainder is less than 36.
            *byte = (dividend / 36) as u8;
            remainder = dividend % 36;
        }
        digits.extend(DIGITS.get(remainder as usize));
    }
    digits.reverse();
    digits
}

/// The end of a nonce, which the server has created.
fn server_part(nonce: &str) -> &str {
    let encoded = NONCE_BYTES / 3 * 4;
    nonce.get(nonce.len().saturating_sub(encoded)..).unwrap_or_default()
}

/// A login after the first message.
pub(super) struct ScramExchange {
    pub(super) mechanism: ScramMechanism,
    pub(super) user: String,
    pub(super) credential: ScramCredential,
    /// The nonces of client and server.
    pub(super) nonce: String,
    /// The first messages of client and server, followed by a comma each.
    pub(super) signed: String,
}

impl fmt::Debug for ScramExchange {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ScramExchange").field("user", &self.user).finish_non_exhaustive()
    }
}

impl ScramExchange {
    /// Handles the first message. Returns the response with salt, iterations and nonce.
    pub(super) fn begin(
        mechanism: ScramMechanism,
        message: &[u8],
        credentials: &dyn Credentials,
        nonce: [u8; NONCE_BYTES],
    ) -> Result<(Self, Vec<u8>), LoginError> {
        let first = ClientFirst::parse(message)?;
        if first.token_auth {
            return Err(LoginError::DelegationToken);
        }
        check_authorization_id(&first.user, &first.authorization_id)?;
        let unknown = || {
            ScramCredential::of_unknown_user(mechanism, &first.user, credentials.unknown_user_key())
        };
        // Also computed for known users, so that both cases take the same time.
        let unknown = unknown();
        let credential = credentials.scram(mechanism, &first.user);
        if credential.is_none() && mutations::reject_unknown_users_early() {
            return Err(LoginError::InvalidCredentials(first.user));
        }
        let credential = credential.unwrap_or(unknown);
        let nonce = format!("{}{}", first.nonce, STANDARD.encode(nonce));
        let salt = STANDARD.encode(&credential.salt);
        let response = format!("r={nonce},s={salt},i={}", credential.iterations);
        let signed = format!("{},{response},", first.bare);
        Ok((Self { mechanism, user: first.user, credential, nonce, signed }, response.into_bytes()))
    }

    /// Handles the last message: verifies the proof of the client.
    pub(super) fn finish(self, message: &[u8]) -> Result<Step, LoginError> {
        let last = ClientFinal::parse(message)?;
        let Self { mechanism, user, credential, nonce, signed } = self;
        let signed = format!("{signed}{}", last.without_proof);
        let signature = mechanism.hmac(&credential.stored_key, signed.as_bytes());
        let client_key: Vec<u8> =
            last.proof.iter().zip(&signature).map(|(proof, mask)| proof ^ mask).collect();
        let proven = equal(&mechanism.hash(&client_key), &credential.stored_key)
            && last.proof.len() == signature.len();
        let same_nonce = last.nonce == nonce
            || (mutations::compare_nonce_suffix() && last.nonce.ends_with(server_part(&nonce)));
        if !proven || !same_nonce {
            return Err(LoginError::InvalidCredentials(user));
        }
        let principal = Principal::authenticated(&user)?;
        let signature = mechanism.hmac(&credential.server_key, signed.as_bytes());
        let response = format!("v={}", STANDARD.encode(signature)).into_bytes();
        Ok(Step::Complete { principal, response, lifetime: None })
    }
}
