//! The schema registry of a command: its address and login, from the properties of Confluent's clients.
//!
//! **Invariant:** a login is sent only to a URL that the user has given for it, never to a guessed one.

use std::{sync::Arc, time::Duration};

use base64::{Engine as _, engine::general_purpose::STANDARD};
use chronik_admin::{
    service_urls::{self, ServiceUrls},
    tls,
};
use chronik_client::Tokens;
use chronik_env::Env;
pub(crate) use chronik_registry_client::HELP_TO_SELECT as HELP;
use chronik_registry_client::{HttpOptions, Registry};
use chronik_types::{HostPort, Secret};

use crate::{
    exit::Exit,
    failure::{Failure, Result},
    properties::Properties,
    security,
};

pub(crate) const URL: &str = "schema.registry.url";
pub(crate) const USER_INFO: &str = "basic.auth.user.info";
pub(crate) const LOGIN_SOURCE: &str = "basic.auth.credentials.source";
const TOKEN: &str = "bearer.auth.token";
/// The properties of TLS are those of Kafka with this prefix.
const PREFIX: &str = "schema.registry.";
/// The URL that disables the registry.
pub(crate) const NONE: &str = "none";
const DEFAULT_PORT: u16 = 8081;
/// Limit of the hosts at which a registry is guessed. Each can cost a timeout.
const GUESSES_MAX: usize = 3;
/// Time limit at a guessed address, for commands that also work without a registry.
const GUESS_TIMEOUT: Duration = Duration::from_secs(1);

/// The supported properties.
pub(crate) const PROPERTIES: &[&str] = &[
    URL,
    USER_INFO,
    LOGIN_SOURCE,
    TOKEN,
    "schema.registry.ssl.truststore.location",
    "schema.registry.ssl.truststore.password",
    "schema.registry.ssl.truststore.type",
    "schema.registry.ssl.truststore.certificates",
    "schema.registry.ssl.keystore.location",
    "schema.registry.ssl.keystore.password",
    "schema.registry.ssl.keystore.type",
    "schema.registry.ssl.keystore.key",
    "schema.registry.ssl.keystore.certificate.chain",
    "schema.registry.ssl.key.location",
    "schema.registry.ssl.certificate.location",
    "schema.registry.ssl.key.password",
    "schema.registry.ssl.endpoint.identification.algorithm",
];

/// The registry that a command uses if there is one.
pub(crate) struct OptionalRegistry {
    pub registry: Registry,
    /// Whether no URL is configured.
    pub is_guessed: bool,
}

fn invalid(message: impl Into<String>) -> Failure {
    Failure::new(Exit::Configuration, message)
}

/// Sets the URL. The login for another one is removed.
pub(crate) fn set_url(properties: &mut Properties, url: &str) {
    let old = properties.insert(URL.to_owned(), url.to_owned());
    if old.is_some_and(|old| old.trim_end_matches('/') != url.trim_end_matches('/')) {
        properties.retain(|name, _| ![USER_INFO, LOGIN_SOURCE, TOKEN].contains(&name.as_str()));
    }
}

/// The configured registry, or that at the default port of the brokers. `None` if it is disabled.
pub(crate) fn locate(
    env: &Env,
    properties: &Properties,
    brokers: &[HostPort],
    tokens: Option<Arc<Tokens>>,
    timeout: Duration,
    is_required: bool,
) -> Result<Option<OptionalRegistry>> {
    let options = match properties.get(URL).map(String::as_str) {
        Some(NONE) => return Ok(None),
        Some(_) if inherits_tokens(properties) => {
            HttpOptions { tokens, ..configured(env, properties, timeout)? }
        }
        Some(_) => configured(env, properties, timeout)?,
        None => HttpOptions {
            urls: guess(brokers),
            authorization: None,
            tokens: None,
            tls: None,
            // The name of a broker can be an alias, which is not in `http.allowed.hosts` of its node.
            host: Some("localhost"),
            timeout: if is_required { timeout } else { timeout.min(GUESS_TIMEOUT) },
        },
    };

    let is_guessed = !properties.contains_key(URL);
    match Registry::over_http(&options) {
        Ok(registry) => Ok(Some(OptionalRegistry { registry, is_guessed })),
        Err(_) if is_guessed && !is_required => Ok(None),
        Err(reason) => Err(invalid(format!("{URL}: {reason}"))),
    }
}

/// Checks that the properties of the registry, if there are any, can be used.
pub(crate) fn check(env: &Env, properties: &Properties) -> Result<()> {
    properties.keys().try_for_each(|name| require_url(name, properties))?;
    locate(env, properties, &[], None, GUESS_TIMEOUT, false).map(drop)
}

/// Fails if a property would be ignored, because a guessed address receives no login.
pub(crate) fn require_url(name: &str, properties: &Properties) -> Result<()> {
    if PROPERTIES.contains(&crate::properties::stored_name(name)) && !properties.contains_key(URL) {
        return Err(invalid(format!("{name} has no effect without {URL}")).help(HELP));
    }
    Ok(())
}

fn guess(brokers: &[HostPort]) -> Vec<String> {
    let mut urls: Vec<String> = Vec::new();
    for broker in brokers {
        let url = format!("http://{}", HostPort { port: DEFAULT_PORT, ..broker.clone() });
        if !urls.contains(&url) && urls.len() < GUESSES_MAX {
            urls.push(url);
        }
    }
    urls
}

fn configured(env: &Env, properties: &Properties, timeout: Duration) -> Result<HttpOptions> {
    let text = properties.get(URL).map_or("", String::as_str);
    let ServiceUrls { urls, login: login_of_url } = parse_urls(text)?;
    let authorization = authorization(properties, login_of_url)?;
    let has_login = authorization.is_some() || inherits_tokens(properties);
    if has_login && !text.contains("://") {
        return Err(invalid(format!(
            "{URL} has no scheme, and the login could be sent unencrypted"
        ))
        .help("Begin the URL with https:// or http://."));
    }

    let of_tls = properties
        .iter()
        .filter(|(name, _)| *name != URL)
        .filter_map(|(name, value)| Some((name.strip_prefix(PREFIX)?.to_owned(), value.clone())));
    let of_tls: Properties = of_tls.collect();
    let tls = (!of_tls.is_empty()).then(|| tls::resolve(env, &of_tls)).transpose();
    let tls = tls.map_err(|failure| Failure {
        message: format!("TLS of the schema registry: {}", failure.message),
        ..failure.into()
    })?;
    Ok(HttpOptions { urls, authorization, tokens: None, tls, host: None, timeout })
}

/// Whether the registry receives the tokens that an identity provider issues for the brokers.
fn inherits_tokens(properties: &Properties) -> bool {
    let source = properties.get(LOGIN_SOURCE);
    let has_provider = properties.contains_key(security::tokens::ISSUER)
        || properties.contains_key(security::tokens::URL);
    has_provider && source.is_some_and(|source| source.eq_ignore_ascii_case("SASL_INHERIT"))
}

/// Parses the value of [`URL`].
pub(crate) fn parse_urls(text: &str) -> Result<ServiceUrls> {
    Ok(service_urls::parse("the schema registry", DEFAULT_PORT, text)?)
}

/// The value of the header `Authorization`.
fn authorization(properties: &Properties, login_of_url: Option<String>) -> Result<Option<Secret>> {
    let source = properties.get(LOGIN_SOURCE).map(|source| source.to_ascii_uppercase());
    let of_properties = match source.as_deref() {
        None | Some("USER_INFO" | "URL") => properties.get(USER_INFO).cloned(),
        Some(_) if inherits_tokens(properties) => None,
        Some("SASL_INHERIT") => {
            let mut sasl = properties.clone();
            security::expand_login_module(&mut sasl)?;
            let login = sasl.get("sasl.username").zip(sasl.get("sasl.password"));
            let (user, password) = login.ok_or_else(|| {
                invalid(format!("{LOGIN_SOURCE} is SASL_INHERIT, but there is no SASL password"))
            })?;
            Some(format!("{user}:{password}"))
        }
        Some(other) => {
            return Err(invalid(format!("{LOGIN_SOURCE} {other} is not supported"))
                .help("Use USER_INFO, URL or SASL_INHERIT."));
        }
    };
    match login_of_url.or(of_properties) {
        Some(login) if !login.contains(':') => {
            Err(invalid("the login of the schema registry is not of the form USER:PASSWORD"))
        }
        Some(login) => Ok(Some(Secret::new(format!("Basic {}", STANDARD.encode(login))))),
        None => Ok(properties.get(TOKEN).map(|token| Secret::new(format!("Bearer {token}")))),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn properties(text: &str) -> Properties {
        let pairs = text.split(' ').filter_map(|pair| pair.split_once('='));
        pairs.map(|(name, value)| (name.to_owned(), value.to_owned())).collect()
    }

    /// The URLs and the login.
    fn resolved(properties: &Properties) -> Result<String> {
        let options = configured(&Env::real(), properties, GUESS_TIMEOUT)?;
        let header = options.authorization.as_ref().map_or("", Secret::expose);
        let login = match header.strip_prefix("Basic ") {
            Some(encoded) => String::from_utf8(STANDARD.decode(encoded).unwrap()).unwrap(),
            None => header.to_owned(),
        };
        Ok(format!("{} {login}", options.urls.join(",")))
    }

    #[test]
    fn logins_come_from_the_url_or_from_properties() {
        for (text, expected) in [
            ("a,b:1,HTTPS://c/api/", "http://a:8081,http://b:1,https://c/api "),
            ("https://ann:p%2F,@/%zz@a,https://b", "https://a,https://b ann:p/,@/%zz"),
            ("https://ann:+%+1%ff%%41%4@a", "https://a ann:+%+1\u{fffd}%A%4"),
            ("https://a basic.auth.user.info=ann:p", "https://a ann:p"),
            ("https://a bearer.auth.token=t", "https://a Bearer t"),
            ("https://a sasl.username=ann sasl.password=p", "https://a "),
            (
                "https://a sasl.username=ann sasl.password=p basic.auth.credentials.source=sasl_inherit",
                "https://a ann:p",
            ),
        ] {
            assert_eq!(resolved(&properties(&format!("{URL}={text}"))).unwrap(), expected);
        }
    }

    #[test]
    fn errors_contain_no_password() {
        for text in [
            "ftp://ann:secret@a",
            "ann:secret@a",
            "https://ann:secret@",
            "https://secret@a",
            "a basic.auth.user.info=ann:secret",
            "https://a basic.auth.user.info=secret",
        ] {
            let failure = resolved(&properties(&format!("{URL}={text}"))).unwrap_err();
            assert!(!failure.to_string().contains("secret"), "{failure}");
        }
    }

    #[test]
    fn a_login_stays_with_its_url() {
        let mut found = properties("schema.registry.url=https://a basic.auth.user.info=ann:p");
        set_url(&mut found, "https://a/");
        assert_eq!(resolved(&found).unwrap(), "https://a ann:p");
        set_url(&mut found, "https://b");
        assert_eq!(resolved(&found).unwrap(), "https://b ");
    }

    #[test]
    fn each_host_of_the_brokers_is_guessed_once() {
        let brokers =
            ["a:1", "a:2", "[::1]:1", "b:1", "c:1"].map(|one| HostPort::parse(one).unwrap());
        assert_eq!(guess(&brokers), ["http://a:8081", "http://[::1]:8081", "http://b:8081"]);
    }
}
