//! Settings of the admin listener: `admin.*`, its `ssl.*` keys, and `console.public`.

use super::{
    HttpAddress, Listener, http_address,
    listener_security::{is_authenticated, requires_certificates},
    values::Values,
};

/// The name in keys such as `listener.name.admin.ssl.keystore.location`.
pub(super) const NAME: &str = "ADMIN";
const KEY: &str = "admin.listener";
const METRICS_LOGIN: &str = "admin.metrics.login.enable";
const PUBLIC: &str = "console.public";

/// The HTTP listener for the web console, health checks and metrics.
#[derive(Clone)]
pub struct AdminListener {
    /// The address.
    pub address: HttpAddress,
    /// Who can use more than health checks and metrics.
    pub users: AdminUsers,
    /// `admin.metrics.enable`.
    pub serves_metrics: bool,
    /// With `admin.metrics.login.enable`, the names of the listeners whose passwords and tokens are accepted.
    pub metrics_login: Option<Vec<String>>,
    /// The same for the console and the catalog of tables.
    pub logins: Vec<String>,
}

/// The users of the web console.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AdminUsers {
    /// All users of this machine.
    Local,
    /// Users who log in, because a listener for clients is authenticated.
    LoggedIn,
    /// All hosts: `console.public`.
    Public,
}

/// The settings; `None` if the listener is disabled.
pub(super) fn resolve(values: &mut Values<'_>, listeners: &[Listener]) -> Option<AdminListener> {
    let users = users(values, listeners);
    let serves_metrics = values.flag("admin.metrics.enable");
    let address = http_address::resolve(values, KEY, NAME, true)?;
    let metrics_login = values.flag(METRICS_LOGIN).then(|| address.sasl_listeners(listeners));
    if metrics_login.as_ref().is_some_and(Vec::is_empty)
        && !requires_certificates(address.tls.as_deref())
    {
        let reason = format!(
            "no user could log in; give clients a listener with SASL, or use https:// in {KEY} with \
             listener.name.admin.ssl.client.auth=required"
        );
        values.reject(METRICS_LOGIN, reason);
    }
    Some(AdminListener {
        logins: address.sasl_listeners(listeners),
        address,
        users,
        serves_metrics,
        metrics_login,
    })
}

fn users(values: &mut Values<'_>, listeners: &[Listener]) -> AdminUsers {
    let mut for_clients = listeners.iter().filter(|listener| listener.is_for_clients());
    let is_public = values.flag(PUBLIC);
    let Some(listener) = for_clients.find(|listener| is_authenticated(listener)) else {
        return if is_public { AdminUsers::Public } else { AdminUsers::Local };
    };
    if is_public {
        let name = &listener.name;
        let reason =
            format!("it would bypass the authentication of listener {name}; remove the key");
        values.reject(PUBLIC, reason);
    }
    AdminUsers::LoggedIn
}
