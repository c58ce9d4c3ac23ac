//! `setup.file`, and the login with which the node applies it.

use std::path::PathBuf;

use chronik_security::{
    Principal,
    sasl::{ClientCredentials, Mechanism},
};

use super::{Authorizer, Listener, listener_security::requires_certificates, values::Values};
use crate::BootstrapUser;

const KEY: &str = "setup.file";

/// The file that a node applies as a super user.
#[derive(Clone)]
pub struct SetupFile {
    /// `setup.file`.
    pub path: PathBuf,
    /// The position of the listener in the configuration.
    pub listener: usize,
    /// For brokers that accept no callers before an upgrade is finished; `None` if the listener needs no login.
    pub login: Option<ClientCredentials>,
    /// The user of the login, who has all rights.
    pub principal: Principal,
}

pub(super) fn resolve(
    values: &mut Values<'_>,
    listeners: &[Listener],
    authorizer: Option<&Authorizer>,
    users: &[BootstrapUser],
) -> Option<SetupFile> {
    let path = PathBuf::from(values.set_text(KEY)?);
    if !listeners.iter().any(Listener::is_for_clients) {
        values.notices.push(format!("{KEY} has no effect on a node without clients"));
        return None;
    }

    for (index, listener) in listeners.iter().enumerate() {
        if !listener.is_for_clients() || requires_certificates(listener.tls.as_deref()) {
            continue;
        }
        for login in logins(listener, users) {
            let Some(principal) = principal_of(login.as_ref()) else { continue };
            let has_all_rights = authorizer
                .is_none_or(|authorizer| authorizer.super_users.contains(principal.as_str()));
            if has_all_rights {
                return Some(SetupFile { path, listener: index, login, principal });
            }
        }
    }

    let reason = "the node needs the login of a super user, at a listener without client \
        certificates; name one in super.users and in bootstrap.scram.credentials, or run \
        `chronik apply` instead";
    values.reject(KEY, reason.to_owned());
    None
}

/// The principal of a client with this login; `None` if the name of the user is not valid.
fn principal_of(login: Option<&ClientCredentials>) -> Option<Principal> {
    match login {
        Some(login) => Principal::authenticated(&login.user).ok(),
        None => Some(Principal::anonymous()),
    }
}

/// The logins at a listener whose passwords are in the configuration. Those of PLAIN come first, because they are
/// always current.
fn logins(listener: &Listener, users: &[BootstrapUser]) -> Vec<Option<ClientCredentials>> {
    let Some(sasl) = &listener.sasl else { return vec![None] };
    let plain = sasl.plain_users.iter().map(|(user, password)| (Mechanism::Plain, user, password));
    let scram =
        users.iter().map(|user| (Mechanism::Scram(user.mechanism), &user.name, &user.password));

    let mut logins = Vec::new();
    for (mechanism, user, password) in plain.chain(scram) {
        if sasl.mechanisms.iter().any(|(enabled, _)| *enabled == mechanism) {
            let login =
                ClientCredentials { mechanism, user: user.clone(), password: password.clone() };
            logins.push(Some(login));
        }
    }
    logins
}
