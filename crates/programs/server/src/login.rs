//! The caller of a request to the schema registry or the HTTP proxy.

use std::net::IpAddr;

use axum::http::{HeaderMap, header::AUTHORIZATION};
use chronik_broker::HttpLogins;
use chronik_security::{Caller, Credential, Principal, sasl::LoginError};

use crate::listener::Peer;

/// The reason why a request has no caller.
pub(crate) enum Refusal {
    /// The text for the client.
    Unauthenticated(String),
    /// The listener has requested no certificate, or the client has sent none, and no password can be valid.
    NoCertificate,
    /// The login cannot be checked now, for this reason.
    Unavailable(String),
}

const NO_CREDENTIALS: &str = "Unauthorized: send the name and password of a SASL user of this \
                              cluster (Basic), or a token (Bearer)";

/// `logins` is `None` if clients need no login. As with SASL, a password or token has precedence over a certificate.
pub(crate) async fn caller(
    logins: Option<&HttpLogins>,
    peer: &Peer,
    address: IpAddr,
    headers: &HeaderMap,
) -> Result<Caller, Refusal> {
    let with_certificate = |principal: &Principal| Caller {
        principal: principal.clone(),
        address,
        credential: Credential::Static,
    };
    let Some(logins) = logins else {
        return Ok(peer.certificate().map_or_else(|| Caller::anonymous(address), with_certificate));
    };

    let header = if logins.has_users() { headers.get(AUTHORIZATION) } else { None };
    match (header, peer.certificate()) {
        (Some(header), _) => {
            let login = logins
                .log_in(header.as_bytes(), address)
                .await
                .map_err(|error| failed_login(&error))?;
            Ok(Caller { principal: login.principal, address, credential: login.credential })
        }
        (None, Some(principal)) => {
            logins.certificate_accepted(principal, address);
            Ok(with_certificate(principal))
        }
        (None, None) if logins.has_users() => {
            Err(Refusal::Unauthenticated(NO_CREDENTIALS.to_owned()))
        }
        (None, None) => Err(Refusal::NoCertificate),
    }
}

fn failed_login(error: &LoginError) -> Refusal {
    if error.is_temporary() {
        return Refusal::Unavailable(error.to_string());
    }
    let cause = error.public_cause();
    let cause = cause.as_deref().unwrap_or("invalid user name, password or token");
    Refusal::Unauthenticated(format!("Unauthorized: {cause}"))
}
