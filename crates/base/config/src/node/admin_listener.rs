//! Settings of the admin listener: `admin.*`, its `ssl.*` keys, and `console.public`.

use super::{
    HttpAddress, Listener, http_address,
    listener_security::{is_authenticated, requires_certificates},
    values::Values,
};

/// The name in keys such as `listener.name.admin.ssl.keystore.location`.
pub(super) const NAME: &str = "ADMIN";
pub(super) const KEY: &str = "admin.listener";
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
    /// `admin.metrics.login.enable`.
    pub metrics_login: MetricsLogin,
    /// The names of the listeners whose passwords and tokens are accepted.
    pub logins: Vec<String>,
}

/// The part of `/metrics` that needs a login.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MetricsLogin {
    /// No series.
    None,
    /// The series that name topics, groups or mirrors.
    Names,
    /// All series.
    All,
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
    let address = http_address::resolve(values, KEY, NAME, true, listeners)?;
    let logins = address.sasl_listeners(listeners);

    let metrics_login = match values.set_flag(METRICS_LOGIN) {
        Some(true) => MetricsLogin::All,
        None if users == AdminUsers::LoggedIn => MetricsLogin::Names,
        Some(false) | None => MetricsLogin::None,
    };
    if metrics_login == MetricsLogin::All
        && logins.is_empty()
        && !requires_certificates(address.tls.as_deref())
    {
        let reason = format!(
            "no user could log in; give clients a listener with SASL, or use https:// in {KEY} with \
             listener.name.admin.ssl.client.auth=required"
        );
        values.reject(METRICS_LOGIN, reason);
    }
    Some(AdminListener { logins, address, users, serves_metrics, metrics_login })
}

fn users(values: &mut Values<'_>, listeners: &[Listener]) -> AdminUsers {
    let mut for_clients = listeners.iter().filter(|listener| listener.is_for_clients());
    // A node that is only a controller has no logins, and must not be the way around those of the brokers.
    if for_clients.clone().next().is_none() && values.set_text("authorizer.class.name").is_some() {
        return AdminUsers::LoggedIn;
    }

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
