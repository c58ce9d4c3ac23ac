//! Client properties of `-X` and of profiles, with the names of Java's clients and of librdkafka.

use std::{collections::BTreeMap, time::Duration};

use chronik_types::HostPort;

use crate::{
    exit::Exit,
    failure::{Failure, Result},
    registry, security,
    similarity::nearest,
    units::parse_duration,
};

pub(crate) type Properties = BTreeMap<String, String>;

pub(crate) const BOOTSTRAP: &str = "bootstrap.servers";
const TIMEOUT: &str = "request.timeout.ms";
const DEFAULT_PORT: u16 = 9092;

/// The properties besides those of `security` and `registry`.
const GENERAL: &[&str] = &[BOOTSTRAP, "client.id", TIMEOUT];

/// Other names of properties, and the names under which they are stored.
const SYNONYMS: &[(&str, &str)] = &[
    ("metadata.broker.list", BOOTSTRAP),
    ("brokers", BOOTSTRAP),
    ("socket.timeout.ms", TIMEOUT),
    ("sasl.mechanisms", "sasl.mechanism"),
    ("sasl.oauthbearer.client.credentials.client.id", security::tokens::CLIENT_ID),
    ("sasl.oauthbearer.client.credentials.client.secret", security::tokens::CLIENT_SECRET),
    ("https.ca.location", security::tokens::TRUST_STORE),
    ("https.ca.pem", security::tokens::TRUST_PEM),
    ("ssl.ca.location", "ssl.truststore.location"),
    ("ssl.ca.pem", "ssl.truststore.certificates"),
    ("ssl.certificate.pem", "ssl.keystore.certificate.chain"),
    ("ssl.key.pem", "ssl.keystore.key"),
    ("schema.registry.basic.auth.user.info", registry::USER_INFO),
    ("schema.registry.basic.auth.credentials.source", registry::LOGIN_SOURCE),
    ("schema.registry.ssl.ca.location", "schema.registry.ssl.truststore.location"),
];

/// Properties that replace each other.
const ALTERNATIVES: &[&[&str]] = &[
    &[security::tokens::ISSUER, security::tokens::URL],
    &[security::tokens::TRUST_STORE, security::tokens::TRUST_PEM],
    &["ssl.truststore.location", "ssl.truststore.certificates"],
    &["ssl.keystore.location", "ssl.keystore.key", "ssl.key.location"],
    &["ssl.keystore.location", "ssl.keystore.certificate.chain", "ssl.certificate.location"],
];

/// Properties of other clients, and what has their effect here.
const REPLACEMENTS: &[(&[&str], &str)] = &[
    (&["group.id"], "Use `consume --group GROUP`."),
    (&["isolation.level"], "`consume --committed` skips open and aborted transactions."),
    (&["auto.offset.reset"], "Use `consume --from start` or `--from end`."),
    (&["compression.type", "compression.codec"], "Use `produce --compression TYPE`."),
    (
        &["acks", "request.required.acks", "enable.idempotence"],
        "`produce` always waits for all in-sync replicas.",
    ),
    (
        &["parse.key", "key.separator"],
        "`produce -K SEPARATOR` reads keys, and `consume -f '%k %s\\n'` prints them.",
    ),
    (
        &["print.key", "print.timestamp", "print.partition", "print.offset", "print.headers"],
        "Use `consume -f wide`, or a template such as `-f '%T %p %o %h %k %s\\n'`.",
    ),
    (&["user", "pass"], "Use sasl.username, sasl.password, sasl.mechanism and security.protocol."),
    (
        &["tls.enabled", "tls.ca", "tls.cert", "tls.key"],
        "Use security.protocol, ssl.ca.location, ssl.certificate.location and ssl.key.location.",
    ),
];

/// All accepted names.
pub(crate) fn names() -> impl Iterator<Item = &'static str> {
    let synonyms = SYNONYMS.iter().map(|(name, _)| name);
    GENERAL.iter().chain(security::PROPERTIES).chain(registry::PROPERTIES).chain(synonyms).copied()
}

/// The name under which a property is stored.
pub(crate) fn stored_name(name: &str) -> &str {
    SYNONYMS.iter().find(|(synonym, _)| *synonym == name).map_or(name, |(_, stored)| stored)
}

/// Parses the values of `-X`.
pub(crate) fn parse_all(texts: &[String]) -> Result<Vec<(String, String)>> {
    let parse = |text: &String| {
        crate::settings::parse_assignment(text)
            .map_err(|_| Failure::usage(format!("`-X {text}` is not of the form KEY=VALUE")))
    };
    texts.iter().map(parse).collect()
}

/// Sets a property, and removes those that would have precedence over it.
pub(crate) fn set(properties: &mut Properties, name: &str, value: &str) -> Result<()> {
    check_name(name)?;
    let name = stored_name(name);
    if name == TIMEOUT && parse_timeout(value).is_none() {
        let message = format!("{name}: `{value}` is not a number of milliseconds");
        return Err(Failure::new(Exit::Configuration, message));
    }

    if matches!(name, "sasl.username" | "sasl.password") {
        // A login module that cannot be used is replaced as a whole.
        let _ = security::expand_login_module(properties);
    }
    for names in ALTERNATIVES.iter().filter(|names| names.contains(&name)) {
        properties.retain(|other, _| !names.contains(&other.as_str()));
    }

    properties.insert(name.to_owned(), value.to_owned());
    Ok(())
}

pub(crate) fn check_name(name: &str) -> Result<()> {
    if names().any(|known| known == name) {
        return Ok(());
    }
    if name.starts_with("connect.") {
        return Ok(chronik_connect::settings::check_name(name)?);
    }
    let replacement = REPLACEMENTS.iter().find(|(names, _)| names.contains(&name));
    let help = match (replacement, nearest(name, names())) {
        (Some((_, help)), _) => (*help).to_owned(),
        _ if name.starts_with("sasl.oauthbearer.") => security::TOKEN_HELP.to_owned(),
        (None, Some(similar)) => format!("Did you mean {similar}?"),
        (None, None) => format!("The properties are {}.", Vec::from_iter(names()).join(", ")),
    };
    Err(Failure::new(Exit::Configuration, format!("unknown client property {name}")).help(help))
}

/// The time limit of requests.
pub(crate) fn timeout(properties: &Properties) -> Option<Duration> {
    parse_timeout(properties.get(TIMEOUT)?)
}

fn parse_timeout(text: &str) -> Option<Duration> {
    parse_duration(text).or_else(|_| parse_duration(&format!("{text}ms"))).ok()
}

/// Parses addresses separated by commas. The default port is 9092. A prefix such as `SASL_SSL://` is the default of
/// `security.protocol`.
pub(crate) fn parse_bootstrap(text: &str, properties: &mut Properties) -> Result<Vec<HostPort>> {
    let parts = text.split(',').map(str::trim).filter(|part| !part.is_empty());
    let parse = |part: &str| {
        let (prefix, part) = part.split_once("://").unwrap_or(("", part));
        match prefix.to_ascii_uppercase() {
            prefix if prefix.starts_with("HTTP") => return None,
            prefix if prefix == "SSL" || prefix == "SASL_SSL" || prefix == "SASL_PLAINTEXT" => {
                properties.entry(security::PROTOCOL.to_owned()).or_insert(prefix);
            }
            // Java's clients accept the name of any listener.
            _ => {}
        }

        match HostPort::parse(part) {
            None if !part.contains(':') => HostPort::parse(&format!("{part}:{DEFAULT_PORT}")),
            address => address,
        }
    };
    let addresses: Option<Vec<_>> = parts.map(parse).collect();
    addresses.filter(|addresses| !addresses.is_empty()).ok_or_else(|| {
        Failure::usage(format!("`{text}` is not a list of addresses"))
            .help("Use HOST:PORT, and separate several addresses by commas.")
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_port_and_the_protocol_are_optional() {
        let mut properties = Properties::new();
        let parsed = parse_bootstrap("a, sasl_ssl://b:1,[::1]:2", &mut properties).unwrap();
        let shown: Vec<_> = parsed.iter().map(ToString::to_string).collect();
        assert_eq!(shown, ["a:9092", "b:1", "[::1]:2"]);
        assert_eq!(properties[security::PROTOCOL], "SASL_SSL");
        for text in ["", ",", "a:b", "a b", "http://a:1"] {
            let failure = parse_bootstrap(text, &mut properties).unwrap_err();
            assert_eq!(failure.exit, Exit::Usage, "{text}");
        }
    }

    #[test]
    fn the_later_property_applies_whatever_its_name() {
        let mut properties = Properties::new();
        for (name, value) in [
            ("sasl.jaas.config", "a.PlainLoginModule required username=ann password=old;"),
            ("sasl.password", "new"),
            ("ssl.truststore.certificates", "old"),
            ("ssl.ca.location", "new"),
        ] {
            set(&mut properties, name, value).unwrap();
        }
        let found: Vec<_> =
            properties.iter().map(|(name, value)| format!("{name}={value}")).collect();
        assert_eq!(
            found,
            ["sasl.password=new", "sasl.username=ann", "ssl.truststore.location=new"]
        );
        assert!(set(&mut properties, "socket.timeout.ms", "soon").is_err());
    }
}
