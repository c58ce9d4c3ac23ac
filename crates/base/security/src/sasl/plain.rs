//! PLAIN (RFC 4616): the client sends its user name and password.

use std::collections::BTreeMap;

use aws_lc_rs::digest::{SHA256, digest};
use chronik_types::Secret;

use super::{LoginError, Step, equal};
use crate::Principal;

/// The users and passwords of a listener.
#[derive(Clone, Default)]
pub struct PlainUsers(BTreeMap<String, Secret>);

impl PlainUsers {
    /// Whether there are no users.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The names with their passwords.
    pub fn iter(&self) -> impl Iterator<Item = (&String, &Secret)> {
        self.0.iter()
    }

    /// Whether the password is that of the user. The time does not depend on whether the user exists.
    #[must_use]
    pub fn accepts(&self, user: &str, password: &str) -> bool {
        let expected = self.0.get(user);
        let hash = |text: &str| digest(&SHA256, text.as_bytes());
        let same =
            equal(hash(password).as_ref(), hash(expected.map_or("", Secret::expose)).as_ref());
        same && expected.is_some()
    }
}

impl FromIterator<(String, Secret)> for PlainUsers {
    fn from_iter<I: IntoIterator<Item = (String, Secret)>>(users: I) -> Self {
        Self(users.into_iter().collect())
    }
}

/// Handles the only message: authorization ID, user name and password, separated by zero bytes.
pub(super) fn login(message: &[u8], users: &PlainUsers) -> Result<Step, LoginError> {
    let text = std::str::from_utf8(message).map_err(|_| LoginError::Malformed)?;
    let mut parts = text.split('\0');
    let (Some(authorization_id), Some(user), Some(password), None) =
        (parts.next(), parts.next(), parts.next(), parts.next())
    else {
        return Err(LoginError::Malformed);
    };
    if !users.accepts(user, password) || password.is_empty() {
        return Err(LoginError::InvalidCredentials(user.to_owned()));
    }
    check_authorization_id(user, authorization_id)?;
    Ok(Step::Complete {
        principal: Principal::authenticated(user)?,
        response: Vec::new(),
        lifetime: None,
    })
}

/// A user cannot act as another one.
pub(super) fn check_authorization_id(user: &str, authorization_id: &str) -> Result<(), LoginError> {
    if authorization_id.is_empty() || authorization_id == user {
        return Ok(());
    }
    let authorization_id = authorization_id.to_owned();
    Err(LoginError::AuthorizationId { user: user.to_owned(), authorization_id })
}
