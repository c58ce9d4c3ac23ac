//! Settings of the mechanism OAUTHBEARER: `sasl.oauthbearer.*`.
//!
//! **Invariant:** a setting with which Kafka would reject a token has that effect, or is rejected itself.

use std::time::Duration;

use chronik_env::Env;
use chronik_security::key_store::{STORE_BYTES_MAX, parse_store};
use chronik_security::sasl::TokenRules;
use chronik_types::Secret;

use super::{tls::Store, values::ListenerValues};

const URL: &str = "sasl.oauthbearer.jwks.endpoint.url";

/// An identity provider, whose tokens clients use to log in.
#[derive(Clone)]
pub struct IdentityProvider {
    /// `sasl.oauthbearer.jwks.endpoint.url`: an http, https or file URL of its keys.
    pub keys_url: String,
    /// `ssl.truststore.*` of the login module: the authorities of that URL, instead of those of the system.
    /// The console trusts them too.
    pub trust_store: Option<Store>,
    /// `sasl.oauthbearer.jwks.endpoint.refresh.ms`.
    pub refresh_interval: Duration,
    /// `sasl.oauthbearer.jwks.endpoint.retry.backoff.ms`.
    pub retry_backoff: Duration,
    /// `sasl.oauthbearer.jwks.endpoint.retry.backoff.max.ms`.
    pub retry_backoff_max: Duration,
    /// What a token must contain.
    pub rules: TokenRules,
}

impl IdentityProvider {
    /// The URL of the keys for logs and messages: without its login and its query, which can be credentials.
    #[must_use]
    pub fn shown_url(&self) -> String {
        chronik_config_keys::without_credentials(&self.keys_url)
    }

    /// The certificates that the trust store has now, in DER; none without a store. Blocks.
    ///
    /// # Errors
    /// The store cannot be read.
    pub fn authorities(&self, env: &Env) -> Result<Vec<Vec<u8>>, String> {
        let contents = match &self.trust_store {
            None => return Ok(Vec::new()),
            Some(Store::File { path, password }) => {
                let at = |error: &dyn std::fmt::Display| format!("{}: {error}", path.display());
                let bytes = env.disk.read(path, STORE_BYTES_MAX).map_err(|error| at(&error))?;
                parse_store(&bytes, password.as_ref(), None).map_err(|error| at(&error))?
            }
            Some(Store::Pem(text)) => parse_store(text.expose().as_bytes(), None, None)
                .map_err(|error| error.to_string())?,
        };
        Ok(contents.into_trusted().map(|certificate| certificate.to_vec()).collect())
    }
}

/// The settings of the listener `name`. `options` are those of its login module.
pub(super) fn resolve(
    values: &mut ListenerValues<'_, '_>,
    name: &str,
    options: &[&(String, Secret)],
) -> Option<IdentityProvider> {
    let keys_url = keys_url(values, name)?;
    check_options(values, name, options.iter().map(|(name, _)| name.as_str()), &keys_url);

    let mut time = |key, unit: Duration| {
        let number = values.number(key);
        if number < 0 {
            values.reject(key, "it must not be negative".to_owned());
        }
        unit.saturating_mul(u32::try_from(number).unwrap_or(u32::MAX))
    };
    let clock_skew = time("sasl.oauthbearer.clock.skew.seconds", Duration::from_secs(1));

    // Without a pause, requests to the provider would follow each other forever.
    let mut pause = |key| time(key, Duration::from_millis(1)).max(Duration::from_millis(10));
    let mut refresh_interval = pause("sasl.oauthbearer.jwks.endpoint.refresh.ms");
    if keys_url.starts_with("file:") {
        // Kafka stops accepting a key as soon as it is removed from the file.
        refresh_interval = refresh_interval.min(Duration::from_secs(10));
    }

    Some(IdentityProvider {
        refresh_interval,
        retry_backoff: pause("sasl.oauthbearer.jwks.endpoint.retry.backoff.ms"),
        retry_backoff_max: pause("sasl.oauthbearer.jwks.endpoint.retry.backoff.max.ms"),
        rules: rules(values, name, clock_skew),
        trust_store: trust_store(options),
        keys_url,
    })
}

fn trust_store(options: &[&(String, Secret)]) -> Option<Store> {
    let option = |name: &str| options.iter().find(|(key, _)| key == name).map(|(_, value)| value);
    let file = option("ssl.truststore.location").map(|path| Store::File {
        path: path.expose().into(),
        password: option("ssl.truststore.password").cloned(),
    });
    file.or_else(|| option("ssl.truststore.certificates").cloned().map(Store::Pem))
}

fn keys_url(values: &mut ListenerValues<'_, '_>, name: &str) -> Option<String> {
    let Some(url) = values.set_text(URL) else {
        let reason = format!(
            "listener {name} has the mechanism OAUTHBEARER; set the URL of the keys with which \
             the identity provider signs its tokens"
        );
        values.reject(URL, reason);
        return None;
    };

    let (scheme, rest) = url.split_once(':').unwrap_or_default();
    let scheme = scheme.to_lowercase();
    match (scheme.as_str(), rest.starts_with("//")) {
        ("https" | "http", true) => Some(format!("{scheme}:{rest}")),
        ("file", true) if rest.starts_with("///") => Some(format!("file:{rest}")),
        // The form that Java writes.
        ("file", false) if rest.starts_with('/') => Some(format!("file://{rest}")),
        _ => {
            values.reject(URL, "it does not start with https://, http:// or file:///".to_owned());
            None
        }
    }
}

fn rules(values: &mut ListenerValues<'_, '_>, name: &str, clock_skew: Duration) -> TokenRules {
    const ISSUER: &str = "sasl.oauthbearer.expected.issuer";
    const AUDIENCE: &str = "sasl.oauthbearer.expected.audience";
    const ANY_ISSUER: &str = "sasl.oauthbearer.allow.unverified.issuer";
    const ANY_AUDIENCE: &str = "sasl.oauthbearer.allow.unverified.audience";
    let issuer = values.set_text(ISSUER);
    let audiences = values.set_list(AUDIENCE);

    let is_waived = |waiver: &'static str| {
        values.set_text(waiver).is_some_and(|text| text.eq_ignore_ascii_case("true"))
    };
    let is_any_issuer = is_waived(ANY_ISSUER);
    let is_any_audience = audiences.is_empty() && is_waived(ANY_AUDIENCE);

    // The tenants of a provider can share its keys.
    if issuer.is_none() && !is_any_issuer {
        let reason = format!(
            "listener {name} would accept the tokens of each issuer that has one of the keys, such as another \
             tenant; set it to the claim iss of your tokens, or set {ANY_ISSUER}=true"
        );
        values.reject(ISSUER, reason);
    }

    // Without both keys, Kafka does not start. This node accepts no token that is meant for another service.
    if audiences.is_empty() && !is_any_audience {
        match values.set_text(ANY_AUDIENCE) {
            Some(_) => values.reject(ANY_AUDIENCE, format!("listener {name} then needs {AUDIENCE}; set it")),
            None => values.notice(format!(
                "listener {name} rejects all tokens that name an audience; set {AUDIENCE}, or {ANY_AUDIENCE}=true"
            )),
        }
    }

    TokenRules {
        issuer,
        audiences: if is_any_audience { None } else { Some(audiences) },
        subject_claim: values.text("sasl.oauthbearer.sub.claim.name"),
        groups_claim: groups_claim(values),
        clock_skew,
    }
}

/// Rejects the notations of other products, which would give no user a group, so that denials would be missed.
fn groups_claim(values: &mut ListenerValues<'_, '_>) -> Option<String> {
    const KEY: &str = "sasl.oauthbearer.groups.claim.name";
    let name = values.set_text(KEY)?;
    if name.starts_with('$') || name.contains(['"', '\'', ',', '[']) {
        let reason =
            "name one claim without quotes or JsonPath, such as groups or realm_access.roles";
        values.reject(KEY, reason.to_owned());
    }
    Some(name)
}

/// Rejects the options of a login module that other validators than ours evaluate. Those for the login of the broker
/// itself, such as `clientId`, are not needed.
fn check_options<'o>(
    values: &mut ListenerValues<'_, '_>,
    name: &str,
    options: impl Iterator<Item = &'o str>,
    keys_url: &str,
) {
    const CHECKS: [&str; 4] = ["unsecuredValidator", "oauth.", "sasl.", "publicKeyPath"];
    for option in options {
        // The protocol only selects the implementation in Java.
        let is_unsupported = |name: &str| !name.starts_with("truststore.") && name != "protocol";
        let remedy = if CHECKS.iter().any(|prefix| option.starts_with(prefix)) {
            "tokens are checked only as the keys sasl.oauthbearer.* of the configuration say"
        } else if option.strip_prefix("ssl.").is_some_and(is_unsupported)
            && keys_url.starts_with("https:")
        {
            "only ssl.truststore.* applies to the connection to the identity provider"
        } else {
            continue;
        };
        let reason = format!(
            "the option {option} of listener {name} would have no effect; remove it: {remedy}"
        );
        values.reject("sasl.jaas.config", reason);
    }
}
