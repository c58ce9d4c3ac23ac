//! `setup.file`, and the login with which the node applies it.

use std::path::PathBuf;

use chronik_security::{
    Principal,
    sasl::{ClientCredentials, Mechanism},
};

use super::{Authorizer, Listener, listener_security::requires_certificates, values::Values};
use crate::BootstrapUser;

const KEY: &str = "setup.file";

/// The file that a node applies as a client of its own listener.
#[derive(Clone)]
pub struct SetupFile {
    /// `setup.file`.
    pub path: PathBuf,
    /// The position of the listener in the configuration.
    pub listener: usize,
    /// `None` if the listener needs no login.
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
    let usable = listeners.iter().enumerate();
    let usable = usable
        .filter(|(_, one)| one.is_for_clients() && !requires_certificates(one.tls.as_deref()));
    let mut all = usable.flat_map(|(listener, one)| {
        logins(one, users).into_iter().map(move |login| (listener, login))
    });
    let found = all.find_map(|(listener, login)| {
        let principal = match &login {
            Some(login) => Principal::authenticated(&login.user).ok()?,
            None => Principal::anonymous(),
        };
        let has_all_rights =
            authorizer.is_none_or(|one| one.super_users.contains(principal.as_str()));
        has_all_rights.then(|| SetupFile { path: path.clone(), listener, login, principal })
    });
    if found.is_none() {
        let reason = "the node needs the login of a super user, at a listener without client certificates; name one in \
                      super.users and in bootstrap.scram.credentials, or run `chronik apply` instead";
        values.reject(KEY, reason.to_owned());
    }
    found
}

/// The logins at a listener whose passwords are in the configuration. Those of PLAIN come first, because they are
/// always current.
fn logins(listener: &Listener, users: &[BootstrapUser]) -> Vec<Option<ClientCredentials>> {
    let Some(sasl) = &listener.sasl else { return vec![None] };
    let plain = sasl.plain_users.iter().map(|(user, password)| (Mechanism::Plain, user, password));
    let scram =
        users.iter().map(|user| (Mechanism::Scram(user.mechanism), &user.name, &user.password));
    let is_enabled =
        |mechanism: &Mechanism| sasl.mechanisms.iter().any(|(one, _)| one == mechanism);
    let enabled = plain.chain(scram).filter(|(mechanism, ..)| is_enabled(mechanism));
    let login = |(mechanism, user, password): (Mechanism, &String, &chronik_types::Secret)| {
        Some(ClientCredentials { mechanism, user: user.clone(), password: password.clone() })
    };
    enabled.map(login).collect()
}
