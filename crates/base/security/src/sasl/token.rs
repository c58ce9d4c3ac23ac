//! OAUTHBEARER (RFC 7628): the client sends a signed token of an identity provider.
//!
//! **Invariants**
//! - The key decides which algorithms are possible, and only algorithms with public keys are. So neither unsigned
//!   tokens nor tokens that are signed with the text of a public key are accepted.
//!
//! **Not here:** requests to the identity provider (`chronik-broker`).

use std::{collections::BTreeSet, time::Duration};

use chronik_types::Timestamp;
use jsonwebtoken::{Validation, decode, decode_header};
use serde_json::{Map, Value};

use super::{LoginError, Step, TokenKeys, groups_claim, plain::check_authorization_id};
use crate::{Groups, InvalidGroups, Principal};

/// What a token must contain.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TokenRules {
    /// The required issuer.
    pub issuer: Option<String>,
    /// The accepted audiences; `None` accepts all. If the set is empty, a token with an audience is meant for
    /// another service.
    pub audiences: Option<BTreeSet<String>>,
    /// The claim with the name of the user.
    pub subject_claim: String,
    /// The claim with the groups of the user. Without it, tokens have no groups.
    pub groups_claim: Option<String>,
    /// The maximum difference between the clocks.
    pub clock_skew: Duration,
}

impl TokenKeys {
    /// Whether a login can succeed without a refresh of the keys. A message that is not a token needs none.
    #[must_use]
    pub fn suffice_for(&self, message: &[u8]) -> bool {
        let header = bearer(message).and_then(|(_, token)| decode_header(token).ok());
        header.is_none_or(|header| self.of(&header).next().is_some())
    }
}

/// Verifies the tokens of one listener at a point in time.
#[derive(Clone, Copy, Debug)]
pub struct TokenVerifier<'a> {
    /// The keys of the identity provider.
    pub keys: &'a TokenKeys,
    /// Whether the last attempt to read the keys has failed. The provider can then have further ones.
    pub are_keys_outdated: bool,
    /// What a token must contain.
    pub rules: &'a TokenRules,
    /// The current time.
    pub now: Timestamp,
}

/// The token is not accepted.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum InvalidToken {
    /// The listener has no identity provider.
    #[error("the listener has no identity provider")]
    NoProvider,
    /// No key has the ID of the token, and the keys can be incomplete. A later attempt can succeed.
    #[error("the node cannot read the keys of the identity provider")]
    KeysUnavailable,
    /// The token is not a JSON Web Token.
    #[error("the token is opaque, and only a signed token (JWT) can be verified")]
    Opaque,
    /// No key has the ID of the token.
    #[error("the token has no known key of a supported type")]
    UnknownKey,
    /// The token is malformed, or its signature or algorithm is not valid.
    #[error("invalid token: {0}")]
    Signature(String),
    /// A claim is missing or has another value than required.
    #[error("the claim {0} of the token is missing or not accepted")]
    Claim(String),
    /// The claim `aud` has these values, of which none is accepted.
    #[error("the token has the audience {0:?}, which is not in sasl.oauthbearer.expected.audience")]
    Audience(Vec<String>),
    /// The claim `exp` is in the past.
    #[error("the token has expired")]
    Expired,
    /// The claim `nbf` is in the future.
    #[error("the token is not valid yet; compare the clocks of the node and the provider")]
    NotYetValid,
    /// The groups of the user are not completely known.
    #[error("the claim {claim} of the token is refused, because a denial could be missed: {cause}")]
    Groups {
        /// The name of the claim.
        claim: String,
        /// The fault.
        cause: InvalidGroups,
    },
}

impl InvalidToken {
    /// Whether the token has a valid signature, so that the fault is in its claims.
    #[must_use]
    pub fn is_signed(&self) -> bool {
        matches!(
            self,
            Self::Claim(_)
                | Self::Audience(_)
                | Self::Expired
                | Self::NotYetValid
                | Self::Groups { .. }
        )
    }
}

/// The content of an accepted token.
struct VerifiedToken {
    user: String,
    groups: Groups,
    /// The remaining time.
    lifetime: Duration,
}

impl TokenVerifier<'_> {
    /// Verifies the ID token that the provider has issued to this client, in a login with this nonce.
    ///
    /// # Errors
    /// See [`InvalidToken`].
    pub fn verify_id_token(
        &self,
        token: &str,
        client_id: &str,
        nonce: &str,
    ) -> Result<(), InvalidToken> {
        let claims = self.claims(token)?;
        self.check(&claims).map_err(|error| match error {
            // The audience of an ID token is the client, and not a setting of the listener.
            InvalidToken::Audience(_) => InvalidToken::Claim("aud".to_owned()),
            other => other,
        })?;

        // A token of another client can have this one among its audiences (OpenID Connect Core, 3.1.3.7).
        if claims.get("azp").is_some_and(|party| !party.is_null() && party != client_id) {
            return Err(InvalidToken::Claim("azp".to_owned()));
        }
        match claims.get("nonce").and_then(Value::as_str) == Some(nonce) {
            true => Ok(()),
            false => Err(InvalidToken::Claim("nonce".to_owned())),
        }
    }

    fn verify(&self, token: &str) -> Result<VerifiedToken, InvalidToken> {
        let claims = self.claims(token)?;
        let (user, lifetime) = self.check(&claims)?;
        let groups = match &self.rules.groups_claim {
            Some(claim) => groups_claim::read(&claims, claim)
                .map_err(|cause| InvalidToken::Groups { claim: claim.clone(), cause })?,
            None => Groups::default(),
        };
        Ok(VerifiedToken { user, groups, lifetime })
    }

    /// The claims of a token with a valid signature.
    fn claims(&self, token: &str) -> Result<Map<String, Value>, InvalidToken> {
        let signature =
            |error: jsonwebtoken::errors::Error| InvalidToken::Signature(error.to_string());
        // A signed token has three parts. An encrypted one has five, and only its provider can read it.
        // The first part is a JSON object, whose start is `ey` or `ew` in base64.
        let has_header = token.starts_with("ey") || token.starts_with("ew");
        if token.split('.').count() != 3 || !has_header {
            return Err(InvalidToken::Opaque);
        }
        let header = decode_header(token).map_err(signature)?;
        // The times are checked below, because the crate reads the clock itself.
        let mut validation = Validation::new(header.alg);
        validation.required_spec_claims.clear();
        (validation.validate_exp, validation.validate_aud) = (false, false);
        let mut error = match self.are_keys_outdated {
            true => InvalidToken::KeysUnavailable,
            false => InvalidToken::UnknownKey,
        };
        for key in self.keys.of(&header) {
            if !key.algorithms.contains(&header.alg) {
                error = InvalidToken::Signature("another algorithm than that of the key".into());
                continue;
            }
            match decode::<Map<String, Value>>(token, &key.key, &validation) {
                Ok(token) => return Ok(token.claims),
                Err(cause) => error = signature(cause),
            }
        }
        Err(error)
    }

    fn check(&self, claims: &Map<String, Value>) -> Result<(String, Duration), InvalidToken> {
        let missing = |name: &str| InvalidToken::Claim(name.to_owned());
        let seconds = |name: &str| claims.get(name).and_then(Value::as_f64);
        let skew = self.rules.clock_skew.as_secs_f64();
        #[allow(clippy::cast_precision_loss, reason = "milliseconds since 1970 have 41 bits")]
        let now = self.now.0 as f64 / 1_000.0;
        let expires = seconds("exp").ok_or_else(|| missing("exp"))?;
        seconds("iat").ok_or_else(|| missing("iat"))?;
        if claims.get("nbf").is_some_and(|begin| !begin.is_number() && !begin.is_null()) {
            return Err(missing("nbf"));
        }
        if expires + skew <= now {
            return Err(InvalidToken::Expired);
        }
        if seconds("nbf").is_some_and(|begin| begin - skew > now) {
            return Err(InvalidToken::NotYetValid);
        }
        let issuer = claims.get("iss").and_then(Value::as_str);
        if self.rules.issuer.is_some() && self.rules.issuer.as_deref() != issuer {
            return Err(missing("iss"));
        }
        let audiences: Vec<&str> = match claims.get("aud") {
            Some(Value::Array(list)) => list.iter().filter_map(Value::as_str).collect(),
            Some(one) => one.as_str().into_iter().collect(),
            None => Vec::new(),
        };
        let is_for_us = match &self.rules.audiences {
            None => true,
            Some(accepted) if accepted.is_empty() => !claims.contains_key("aud"),
            Some(accepted) => audiences.iter().any(|audience| accepted.contains(*audience)),
        };
        if !is_for_us {
            return Err(InvalidToken::Audience(audiences.into_iter().map(str::to_owned).collect()));
        }
        let subject = claims.get(&self.rules.subject_claim).and_then(Value::as_str);
        let subject = subject.filter(|subject| !subject.trim().is_empty());
        let subject = subject.ok_or_else(|| missing(&self.rules.subject_claim))?;
        // A session without an end would have the length 0.
        let left = Duration::try_from_secs_f64(expires - now).unwrap_or_default();
        Ok((subject.to_owned(), left.max(Duration::from_millis(1))))
    }
}

/// The authorization ID and the token of the only message: `n,a=ID,␁auth=Bearer TOKEN␁…␁␁`.
fn bearer(message: &[u8]) -> Option<(&str, &str)> {
    let text = std::str::from_utf8(message).ok()?;
    let (header, fields) = text.split_once('\u{1}')?;
    let id = header.strip_prefix("n,")?.strip_suffix(',')?;
    let id = if id.is_empty() { id } else { id.strip_prefix("a=")? };
    let token = fields.split('\u{1}').find_map(|field| {
        let (scheme, token) = field.strip_prefix("auth=")?.split_once(' ')?;
        scheme.eq_ignore_ascii_case("Bearer").then_some(token.trim())
    });
    Some((id, token?))
}

/// Handles the only message.
pub(super) fn login(
    message: &[u8],
    verifier: Option<TokenVerifier<'_>>,
) -> Result<Step, LoginError> {
    let (authorization_id, token) = bearer(message).ok_or(LoginError::Malformed)?;
    let VerifiedToken { user, groups, lifetime } =
        verifier.ok_or(InvalidToken::NoProvider)?.verify(token)?;
    check_authorization_id(&user, authorization_id)?;
    let principal = Principal::authenticated(&user)?.with_groups(groups);
    Ok(Step::Complete { principal, response: Vec::new(), lifetime: Some(lifetime) })
}

#[cfg(test)]
mod tests;
