//! Settings of the web console: `console.*`.

use chronik_security::sasl::{LoginParameters, Mechanism};
use chronik_types::Secret;

use super::{Listener, values::Values};

/// What the web console can do.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ConsoleMode {
    /// Show and change the cluster.
    Full,
    /// Show the cluster.
    ReadOnly,
    /// There is no console.
    Off,
}

/// The console as a client of an identity provider, at which its users log in.
#[derive(Clone)]
pub struct OidcClient {
    /// `console.oidc.issuer`.
    pub issuer: String,
    /// `console.oidc.client.id`.
    pub id: String,
    /// `console.oidc.client.secret`; `None` for a public client.
    pub secret: Option<Secret>,
    /// `console.oidc.scope`.
    pub scope: String,
    /// `console.oidc.parameters`.
    pub parameters: LoginParameters,
}

/// `console.mode`.
pub(super) fn mode(values: &Values<'_>) -> ConsoleMode {
    match values.text("console.mode").as_str() {
        "off" => ConsoleMode::Off,
        "read-only" => ConsoleMode::ReadOnly,
        _ => ConsoleMode::Full,
    }
}

/// `console.oidc.*`.
pub(super) fn oidc_client(values: &mut Values<'_>, listeners: &[Listener]) -> Option<OidcClient> {
    const ISSUER: &str = "console.oidc.issuer";
    const ID: &str = "console.oidc.client.id";
    const SECRET: &str = "console.oidc.client.secret";
    const PARAMETERS: &str = "console.oidc.parameters";
    let parameters = values.set_text(PARAMETERS);
    let (issuer, id) = (values.set_text(ISSUER), values.set_text(ID));
    let secret = values.secret(SECRET);
    let Some(issuer) = issuer else {
        if id.is_some() || secret.is_some() || parameters.is_some() {
            let reason = "it is not set, but another key of console.oidc is; set the URL of the identity provider";
            values.reject(ISSUER, reason.to_owned());
        }
        return None;
    };
    if !["https://", "http://"].iter().any(|scheme| issuer.starts_with(scheme)) {
        values.reject(ISSUER, "it does not start with https:// or http://".to_owned());
    }
    let accepts_tokens = |listener: &Listener| {
        let mut mechanisms = listener.sasl.iter().flat_map(|sasl| &sasl.mechanisms);
        listener.is_for_clients()
            && mechanisms.any(|(mechanism, _)| *mechanism == Mechanism::OAuthBearer)
    };
    if !listeners.iter().any(accepts_tokens) {
        let reason = "no listener for clients accepts the tokens of the identity provider; add OAUTHBEARER to \
                      sasl.enabled.mechanisms of a listener with SASL";
        values.reject(ISSUER, reason.to_owned());
    }
    if id.is_none() {
        let reason = "set the ID that the identity provider has given to the console";
        values.reject(ID, reason.to_owned());
    }

    let parameters = LoginParameters::parse(&parameters.unwrap_or_default());
    let parameters = parameters.inspect_err(|error| values.reject(PARAMETERS, error.to_string()));
    let scope = values.text("console.oidc.scope");
    Some(OidcClient { issuer, id: id?, secret, scope, parameters: parameters.ok()? })
}
