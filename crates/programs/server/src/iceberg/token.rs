//! The signed tokens of the catalog.
//!
//! **Invariants**
//! - If groups are read, a token that derives from one of the identity provider ends no later than that one. This also
//!   holds for a user without groups, who can have joined a denied group since.
//! - A token that derives from a SCRAM password ends with that password.
//! - A token is refused if this node could have found other groups in the login from which it derives.

use std::collections::BTreeSet;

use aws_lc_rs::hmac;
use base64::{Engine as _, engine::general_purpose::URL_SAFE_NO_PAD};
use chronik_broker::HttpLogins;
use chronik_security::{Groups, Principal, sasl::ScramMechanism};
use chronik_types::Uuid;
use serde::{Deserialize, Serialize};
use serde_json::json;

pub(super) const PREFIX: &str = "chronik.";

/// A user that has logged in at the catalog. An exchange of its token changes no field.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Reader {
    pub principal: Principal,
    pub origin: Origin,
    pub login_ms: i64,
    /// `None` for a login without SCRAM.
    pub password: Option<StoredPassword>,
}

/// Identifies the SCRAM credential of a login, also among later ones of the same user.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct StoredPassword {
    /// Kafka's number.
    mechanism: i8,
    /// In Base64.
    salt: String,
}

impl StoredPassword {
    /// The credential that the user has now.
    pub fn find(logins: &HttpLogins, user: &Principal, mechanism: ScramMechanism) -> Option<Self> {
        let salt = logins.salt(user.name(), mechanism)?;
        Some(Self { mechanism: mechanism.code(), salt: URL_SAFE_NO_PAD.encode(salt) })
    }

    /// Whether the user still has this credential.
    pub fn is_current(&self, logins: &HttpLogins, user: &Principal) -> bool {
        let mechanism = ScramMechanism::from_code(self.mechanism);
        mechanism.and_then(|mechanism| Self::find(logins, user, mechanism)).as_ref() == Some(self)
    }
}

/// The credentials of a login.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Origin {
    /// The token is of a release that did not record them.
    #[default]
    Unknown,
    /// A password, a certificate or none. These never have groups.
    Local,
    /// A token of an identity provider.
    Provider {
        /// The names of the claims from which the node has read groups.
        groups_claims: BTreeSet<String>,
        expiry_ms: i64,
    },
}

#[derive(Serialize, Deserialize)]
pub(super) struct Claims {
    /// `None` without a login.
    user: Option<String>,
    #[serde(default)]
    groups: Vec<String>,
    #[serde(default)]
    origin: Origin,
    password: Option<StoredPassword>,
    /// The ID of the table whose files the token opens; `None` for the catalog.
    table: Option<String>,
    login_ms: i64,
    pub expiry_ms: i64,
}

impl Claims {
    /// The claims of a token that ends at `latest_ms`, or earlier with the groups of its reader.
    pub fn new(reader: &Reader, table: Option<Uuid>, latest_ms: i64) -> Self {
        let Reader { principal, origin, login_ms, password } = reader;
        let expiry_ms = match origin {
            Origin::Provider { groups_claims, expiry_ms } if !groups_claims.is_empty() => {
                latest_ms.min(*expiry_ms)
            }
            _ => latest_ms,
        };
        Self {
            user: (*principal != Principal::anonymous()).then(|| principal.name().to_owned()),
            groups: principal.groups().names().map(str::to_owned).collect(),
            origin: origin.clone(),
            password: password.clone(),
            table: table.map(|id| id.to_string()),
            login_ms: *login_ms,
            expiry_ms,
        }
    }

    /// The reader at a node that reads groups from the `configured` claims; `None` if it must log in again.
    pub fn reader(self, configured: &BTreeSet<String>) -> Option<Reader> {
        let has_all_groups = match &self.origin {
            Origin::Unknown => configured.is_empty(),
            Origin::Local => true,
            Origin::Provider { groups_claims, .. } => groups_claims == configured,
        };
        if !has_all_groups {
            return None;
        }

        let user = match &self.user {
            Some(name) => Principal::authenticated(name).ok()?,
            None => Principal::anonymous(),
        };
        let principal = user.with_groups(Groups::new(&self.groups).ok()?);
        Some(Reader {
            principal,
            origin: self.origin,
            login_ms: self.login_ms,
            password: self.password,
        })
    }

    pub fn sign(&self, key: &[u8]) -> String {
        let content = URL_SAFE_NO_PAD.encode(json!(self).to_string());
        let signature = hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, key), content.as_bytes());
        format!("{PREFIX}{content}.{}", URL_SAFE_NO_PAD.encode(signature))
    }

    /// The claims of a valid token for this table, or for the catalog.
    pub fn verify(token: &str, key: &[u8], table: Option<Uuid>, now_ms: i64) -> Option<Self> {
        // Until the cluster has created its key, anyone could sign a token with the empty one.
        if key.is_empty() {
            return None;
        }

        let (content, signature) = token.strip_prefix(PREFIX)?.split_once('.')?;
        let signature = URL_SAFE_NO_PAD.decode(signature).ok()?;
        let key = hmac::Key::new(hmac::HMAC_SHA256, key);
        hmac::verify(&key, content.as_bytes(), &signature).ok()?;

        let claims: Self = serde_json::from_slice(&URL_SAFE_NO_PAD.decode(content).ok()?).ok()?;
        let is_valid = now_ms < claims.expiry_ms && claims.table == table.map(|id| id.to_string());
        is_valid.then_some(claims)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ann(origin: Origin) -> Reader {
        Reader {
            principal: Principal::authenticated("ann").unwrap(),
            origin,
            login_ms: 0,
            password: None,
        }
    }

    fn names(claims: &[&str]) -> BTreeSet<String> {
        claims.iter().map(ToString::to_string).collect()
    }

    fn provider(claims: &[&str]) -> Origin {
        Origin::Provider { groups_claims: names(claims), expiry_ms: 5 }
    }

    #[test]
    fn a_token_is_valid_only_for_its_key_its_table_and_its_time() {
        let ann = ann(Origin::Local);
        let table = Some(Uuid([1; 16]));
        let token = Claims::new(&ann, table, 10).sign(b"key");
        let user = |token: &str, key: &[u8], table, now_ms| {
            Claims::verify(token, key, table, now_ms)?.reader(&names(&[]))
        };
        assert_eq!(user(&token, b"key", table, 9), Some(ann.clone()));
        assert_eq!(user(&token, b"key", table, 10), None);
        assert_eq!(user(&token, b"other", table, 9), None);
        assert_eq!(user(&token, b"key", Some(Uuid([2; 16])), 9), None);
        assert_eq!(user(&token, b"key", None, 9), None);
        assert_eq!(user(&Claims::new(&ann, table, 10).sign(b""), b"", table, 9), None);
    }

    #[test]
    fn no_derived_token_keeps_groups_for_longer_than_that_of_the_provider() {
        let mut first = ann(provider(&["groups"]));
        assert_eq!(Claims::new(&first, None, 10).expiry_ms, 5);
        assert_eq!(Claims::new(&ann(provider(&[])), None, 10).expiry_ms, 10);

        first.principal = first.principal.with_groups(Groups::new(["devs"]).unwrap());
        let token = Claims::new(&first, None, 3).sign(b"key");
        let claims = Claims::verify(&token, b"key", None, 2).unwrap();
        let second = claims.reader(&names(&["groups"])).unwrap();
        assert_eq!(second, first);
        assert_eq!(Claims::new(&second, Some(Uuid([1; 16])), 10).expiry_ms, 5);
    }

    #[test]
    fn a_token_from_before_the_claim_was_configured_is_refused() {
        let configured = names(&["groups"]);
        let is_accepted =
            |origin| Claims::new(&ann(origin), None, 10).reader(&configured).is_some();
        assert!(is_accepted(Origin::Local) && is_accepted(provider(&["groups"])));
        assert!(!is_accepted(provider(&[])) && !is_accepted(provider(&["roles"])));

        let text = r#"{"user":"ann","table":null,"login_ms":0,"expiry_ms":10}"#;
        let of_earlier_release = || serde_json::from_str::<Claims>(text).unwrap();
        assert!(of_earlier_release().reader(&names(&[])).is_some());
        assert!(of_earlier_release().reader(&configured).is_none());
    }
}
