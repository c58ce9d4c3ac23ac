//! `setup.file`, and the user as whom the node applies it.

use std::path::PathBuf;

use chronik_security::{Principal, acl::USER_TYPE};

use super::{Authorizer, Listener, values::Values};

const KEY: &str = "setup.file";

/// The file that a node applies with all rights.
#[derive(Clone)]
pub struct SetupFile {
    /// `setup.file`.
    pub path: PathBuf,
    /// The position of a listener for clients in the configuration.
    pub listener: usize,
    /// The author of the changes. It needs no login, because its client runs inside the node.
    pub principal: Principal,
}

pub(super) fn resolve(
    values: &mut Values<'_>,
    listeners: &[Listener],
    authorizer: Option<&Authorizer>,
) -> Option<SetupFile> {
    let path = PathBuf::from(values.set_text(KEY)?);
    let Some(listener) = listeners.iter().position(Listener::is_for_clients) else {
        values.notices.push(format!("{KEY} has no effect on a node without clients"));
        return None;
    };

    let Some(principal) = with_all_rights(authorizer) else {
        let reason = "the node applies the file as a super user; name one in super.users, or run \
                      `chronik apply` instead";
        values.reject(KEY, reason.to_owned());
        return None;
    };
    Some(SetupFile { path, listener, principal })
}

/// The first super user by name. Without an authorizer, each client has all rights.
fn with_all_rights(authorizer: Option<&Authorizer>) -> Option<Principal> {
    let anonymous = Principal::anonymous();
    let Some(authorizer) = authorizer else { return Some(anonymous) };

    let mut names = authorizer.super_users.iter().filter_map(|user| user.strip_prefix(USER_TYPE));
    let named = names.find_map(|name| Principal::authenticated(name).ok());
    named.or_else(|| authorizer.super_users.contains(anonymous.as_str()).then_some(anonymous))
}
