//! Credentials in the HTTP header `Authorization`, for the users of the SASL mechanisms.

use std::num::NonZeroU32;

use base64::{Engine as _, engine::general_purpose::STANDARD};
use chronik_types::{Secret, Timestamp};

use super::{
    LoginError, PlainUsers, ScramCredential, ScramMechanism, TokenVerifier, equal, salt_password,
};
use crate::{Credential, Principal};

/// The value of the header.
pub enum HttpCredentials {
    /// `Basic` (RFC 7617).
    Password(Password),
    /// `Bearer` (RFC 6750), as the message of OAUTHBEARER.
    Token(Secret),
}

/// The result of accepted credentials.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HttpLogin {
    /// The user with its groups.
    pub principal: Principal,
    /// What the user has logged in with.
    pub credential: Credential,
}

/// The name and password of a user.
pub struct Password {
    /// The name.
    pub user: String,
    password: Secret,
}

impl HttpCredentials {
    /// Parses the value of the header.
    ///
    /// # Errors
    /// The scheme is unknown, or its value is malformed.
    pub fn parse(header: &[u8]) -> Result<Self, LoginError> {
        let parts = std::str::from_utf8(header).ok().and_then(|text| text.split_once(' '));
        let (scheme, value) = parts.ok_or(LoginError::Malformed)?;
        let value = value.trim();
        if scheme.eq_ignore_ascii_case("Bearer") {
            return Self::token(value);
        }

        if !scheme.eq_ignore_ascii_case("Basic") {
            return Err(LoginError::Malformed);
        }
        let decoded = STANDARD.decode(value).ok();
        let text = decoded.and_then(|bytes| String::from_utf8(bytes).ok()).map(Secret::new);
        let parts = text.as_ref().and_then(|text| text.expose().split_once(':'));
        let (user, password) = parts.ok_or(LoginError::Malformed)?;
        Ok(Self::password(user.to_owned(), Secret::new(password)))
    }

    /// The credentials with this name and password.
    #[must_use]
    pub fn password(user: String, password: Secret) -> Self {
        Self::Password(Password { user, password })
    }

    /// The credentials with this token.
    ///
    /// # Errors
    /// The token has control characters, which would add fields to the message.
    pub fn token(token: &str) -> Result<Self, LoginError> {
        if token.contains(char::is_control) {
            return Err(LoginError::Malformed);
        }
        Ok(Self::Token(Secret::new(format!("n,,\u{1}auth=Bearer {token}\u{1}\u{1}"))))
    }
}

impl Password {
    /// Whether it belongs to one of the users of PLAIN.
    #[must_use]
    pub fn is_of(&self, users: &PlainUsers) -> bool {
        let password = self.password.expose();
        users.accepts(&self.user, password) && !password.is_empty()
    }

    /// Whether the credential was derived from this password. This takes milliseconds, also for an unknown user.
    #[must_use]
    pub fn matches(&self, mechanism: ScramMechanism, credential: Option<&ScramCredential>) -> bool {
        let unknown = ScramCredential::of_unknown_user(mechanism, &self.user, &[]);
        let ScramCredential { salt, iterations, stored_key, .. } = credential.unwrap_or(&unknown);
        let Some(count) = u32::try_from(*iterations).ok().and_then(NonZeroU32::new) else {
            return false;
        };

        let salted = salt_password(mechanism, &self.password, salt, count);
        let derived = ScramCredential::new(mechanism, Vec::new(), *iterations, &salted);
        equal(&derived.stored_key, stored_key)
    }

    /// A fast hash of password and credential, with which a match is recognized again until either changes.
    #[must_use]
    pub fn fingerprint(&self, credential: &ScramCredential) -> Vec<u8> {
        ScramMechanism::Sha256.hmac(&credential.server_key, self.password.expose().as_bytes())
    }
}

impl TokenVerifier<'_> {
    /// The login with [`HttpCredentials::Token`].
    ///
    /// # Errors
    /// The token is not accepted.
    pub fn log_in(self, message: &Secret) -> Result<HttpLogin, LoginError> {
        match super::token::login(message.expose().as_bytes(), Some(self))? {
            super::Step::Complete { principal, lifetime, .. } => {
                let left_ms =
                    i64::try_from(lifetime.unwrap_or_default().as_millis()).unwrap_or(i64::MAX);
                let expiry = Timestamp(self.now.0.saturating_add(left_ms));
                Ok(HttpLogin { principal, credential: Credential::Token { expiry } })
            }
            super::Step::Continue(_) => Err(LoginError::Malformed),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn password(text: &str) -> Password {
        let header = format!("bAsIc  {}", STANDARD.encode(text));
        match HttpCredentials::parse(header.as_bytes()) {
            Ok(HttpCredentials::Password(password)) => password,
            _ => panic!("{text}"),
        }
    }

    #[test]
    fn malformed_headers_are_rejected() {
        let headers: [&[u8]; 7] = [
            b"",
            b"Basic",
            b"Basic !",
            b"Basic YW5u",
            b"Basic /zph",
            b"Digest YTpi",
            b"Bearer a\x01b",
        ];
        for header in headers {
            assert!(HttpCredentials::parse(header).is_err(), "{header:?}");
        }
    }

    #[test]
    fn a_password_matches_only_its_own_credential() {
        let users = [("ann", "p:ä"), ("bob", "")];
        let users = users.into_iter().map(|(user, text)| (user.to_owned(), Secret::new(text)));
        let users: PlainUsers = users.collect();
        let right = password("ann:p:ä");
        let wrong = password("ann:p");
        assert!(right.is_of(&users) && !wrong.is_of(&users) && !password("bob:").is_of(&users));
        for mechanism in [ScramMechanism::Sha256, ScramMechanism::Sha512] {
            let [own, other] = ["p:ä", "new"].map(|text| {
                let salted = salt_password(mechanism, &Secret::new(text), b"s", NonZeroU32::MIN);
                ScramCredential::new(mechanism, b"s".to_vec(), 1, &salted)
            });
            assert!(right.matches(mechanism, Some(&own)) && !wrong.matches(mechanism, Some(&own)));
            assert!(!right.matches(mechanism, Some(&other)) && !right.matches(mechanism, None));
            assert_ne!(right.fingerprint(&own), right.fingerprint(&other));
            assert_ne!(right.fingerprint(&own), wrong.fingerprint(&own));
        }
    }
}
