//! Kafka's client properties for TLS and SASL.

pub(crate) mod tokens;

use std::{io, path::Path, sync::Arc};

use chronik_client::{ClientTls, Security, TlsSettings, Tokens};
use chronik_env::Env;
use chronik_security::{
    jaas,
    key_store::{STORE_BYTES_MAX, StoreContents, parse_store},
    sasl::{ClientCredentials, Mechanism},
};
use chronik_types::Secret;

use crate::{
    exit::Exit,
    failure::{Failure, Result},
    properties::Properties,
};

/// The supported properties. The types of stores are recognized by their content.
pub(crate) const PROPERTIES: &[&str] = &[
    PROTOCOL,
    "sasl.mechanism",
    "sasl.jaas.config",
    "sasl.username",
    "sasl.password",
    tokens::ISSUER,
    tokens::URL,
    tokens::CLIENT_ID,
    tokens::CLIENT_SECRET,
    tokens::SCOPE,
    tokens::PARAMETERS,
    tokens::EXTENSIONS,
    tokens::TRUST_STORE,
    tokens::TRUST_PASSWORD,
    tokens::TRUST_PEM,
    tokens::AWS_REGION,
    tokens::AWS_CREDENTIALS,
    "ssl.truststore.location",
    "ssl.truststore.password",
    "ssl.truststore.type",
    "ssl.truststore.certificates",
    "ssl.keystore.location",
    "ssl.keystore.password",
    "ssl.keystore.type",
    "ssl.keystore.key",
    "ssl.keystore.certificate.chain",
    "ssl.key.location",
    "ssl.certificate.location",
    "ssl.key.password",
    "enable.ssl.certificate.verification",
    "ssl.endpoint.identification.algorithm",
];

/// The properties with the key and the certificates of the client.
const KEY_SOURCES: &[&str] = &[
    "ssl.keystore.location",
    "ssl.keystore.key",
    "ssl.key.location",
    "ssl.keystore.certificate.chain",
    "ssl.certificate.location",
];

pub(crate) const PROTOCOL: &str = "security.protocol";
pub(crate) const TOKEN_HELP: &str = "With OAUTHBEARER, set sasl.oauthbearer.token.endpoint.url, .client.id and .client.secret, or sasl.password to a token. People use `chronik login`.";

fn invalid(message: impl Into<String>) -> Failure {
    Failure::new(Exit::Configuration, message)
}

/// Whether a property is one of TLS or SASL.
pub(crate) fn needs_protocol(name: &str) -> bool {
    name.starts_with("ssl.") || name.starts_with("sasl.")
}

/// Fails if a property would be ignored, because the protocol is `PLAINTEXT` by default.
pub(crate) fn require_protocol(name: &str, properties: &Properties) -> Result<()> {
    if needs_protocol(name) && !properties.contains_key(PROTOCOL) {
        return Err(invalid(format!("{name} has no effect without {PROTOCOL}"))
            .help(format!("Add `-X {PROTOCOL}=` with SSL, SASL_SSL or SASL_PLAINTEXT.")));
    }
    Ok(())
}

/// Reads the properties and the stores. `profile` selects the tokens of `chronik login`.
pub(crate) fn resolve(
    env: &Env,
    properties: &Properties,
    profile: Option<&str>,
) -> Result<Security> {
    let protocol = properties.get(PROTOCOL).map_or("PLAINTEXT", String::as_str);
    let (tls, sasl) = match protocol.to_ascii_uppercase().as_str() {
        "PLAINTEXT" => (false, false),
        "SSL" => (true, false),
        "SASL_PLAINTEXT" => (false, true),
        "SASL_SSL" => (true, true),
        _ => {
            return Err(invalid(format!("security.protocol {protocol} does not exist"))
                .help("Use PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL."));
        }
    };
    let tls = tls.then(|| resolve_tls(env, properties)).transpose()?;
    let source = sasl.then(|| tokens::resolve(env, properties, profile)).transpose()?;
    if let Some(source) = source.flatten() {
        let login = ClientCredentials {
            mechanism: Mechanism::OAuthBearer,
            user: String::new(),
            password: Secret::new(""),
        };
        return Ok(Security {
            tls,
            login: Some(login),
            tokens: Some(Arc::new(Tokens::new(source))),
            salted_password: None,
        });
    }
    Ok(Security {
        tls,
        login: sasl.then(|| resolve_login(properties)).transpose()?,
        ..Security::default()
    })
}

pub(crate) fn resolve_tls(env: &Env, properties: &Properties) -> Result<ClientTls> {
    let value = |key: &str| properties.get(key).map(String::as_str).filter(|text| !text.is_empty());
    if value("enable.ssl.certificate.verification")
        .is_some_and(|text| !["true", "t", "1"].contains(&&*text.to_lowercase()))
    {
        return Err(invalid("the certificates of brokers are always verified").help(
            "Set enable.ssl.certificate.verification=true, and name the certificate of the broker or of its \
             authority in ssl.ca.location. ssl.endpoint.identification.algorithm=none accepts any host name.",
        ));
    }
    // The sources of one store are joined, because a key and its certificates can be in different ones.
    let read = |keys: &[&str], password: &str| -> Result<Option<StoreContents>> {
        let (mut parts, mut names) = (Vec::new(), Vec::new());
        for (key, value) in keys.iter().filter_map(|key| Some((key, value(key)?))) {
            if key.ends_with(".location") {
                let bytes = read_store(env, Path::new(value));
                parts.push(bytes.map_err(|error| invalid(format!("{key}: {value}: {error}")))?);
                names.push(format!("{key}: {value}"));
            } else {
                parts.push(value.into());
                names.push((*key).to_owned());
            }
        }
        if parts.is_empty() {
            return Ok(None);
        }
        // One file can have both the key and the certificates.
        parts.dedup();
        let [password, key_password] =
            [password, "ssl.key.password"].map(|key| properties.get(key).map(Secret::new));
        let contents = parse_store(&parts.join(&b'\n'), password.as_ref(), key_password.as_ref());
        contents.map(Some).map_err(|error| invalid(format!("{}: {error}", names.join(", "))))
    };
    let trusted: &[&str] = match value("ssl.truststore.location") {
        _ if value("ssl.truststore.certificates").is_some() => &["ssl.truststore.certificates"],
        // librdkafka's word for the certificates of the operating system.
        Some("probe") => &[],
        _ => &["ssl.truststore.location"],
    };
    let algorithm = properties.get("ssl.endpoint.identification.algorithm");
    let settings = TlsSettings {
        trusted: read(trusted, "ssl.truststore.password")?,
        key: read(KEY_SOURCES, "ssl.keystore.password")?,
        any_host_name: algorithm
            .is_some_and(|name| name.is_empty() || name.eq_ignore_ascii_case("none")),
    };
    if settings.key.iter().flat_map(|store| &store.keys).any(|entry| entry.chain.is_empty()) {
        return Err(invalid("the key of the client has no certificate")
            .help("Set ssl.certificate.location."));
    }
    ClientTls::new(settings).map_err(|error| invalid(format!("TLS: {error}")))
}

/// The content of a file, or as in librdkafka the certificates in a directory.
fn read_store(env: &Env, path: &Path) -> io::Result<Vec<u8>> {
    let read = |path: &Path| {
        let bytes = env.disk.read(path, STORE_BYTES_MAX)?;
        let text = chronik_config::properties::decode(&bytes);
        // A binary store has no line that begins a section of PEM.
        let is_pem = text.lines().any(|line| line.starts_with("-----BEGIN "));
        Ok(if is_pem { text.into_bytes() } else { bytes })
    };
    let Ok(entries) = env.disk.read_dir(path) else { return read(path) };
    let files = entries.iter().filter_map(|entry| read(&path.join(&entry.name)).ok());
    let is_certificate = |bytes: &Vec<u8>| {
        bytes.is_ascii() && parse_store(bytes, None, None).is_ok_and(|store| store.keys.is_empty())
    };
    Ok(files.filter(is_certificate).collect::<Vec<_>>().join(&b'\n'))
}

/// Replaces `sasl.jaas.config` by the user and password in it. Returns the class of its login module.
pub(crate) fn expand_login_module(properties: &mut Properties) -> Result<Option<String>> {
    let Some(text) = properties.remove("sasl.jaas.config") else { return Ok(None) };
    let module = jaas::parse_value(&text);
    let module = module.map_err(|error| invalid(format!("sasl.jaas.config: {error}")))?;
    for (name, value) in module.options {
        match name.as_str() {
            "username" | "password" => {
                properties.insert(format!("sasl.{name}"), value.expose().to_owned());
            }
            "clientId" | "clientSecret" | "scope" => {
                let key = match name.as_str() {
                    "clientId" => tokens::CLIENT_ID,
                    "clientSecret" => tokens::CLIENT_SECRET,
                    _ => tokens::SCOPE,
                };
                properties.entry(key.to_owned()).or_insert_with(|| value.expose().to_owned());
            }
            "ssl.truststore.location"
            | "ssl.truststore.password"
            | "ssl.truststore.certificates" => {
                let key = format!("sasl.oauthbearer.{name}");
                properties.entry(key).or_insert_with(|| value.expose().to_owned());
            }
            "awsProfileName" | "awsRoleArn" => {
                return Err(invalid(format!("sasl.jaas.config: {name} is not supported"))
                    .help(format!("Remove it, and set {}.", tokens::AWS_CREDENTIALS)));
            }
            _ if name.starts_with("extension_") => {
                let all = properties.entry(tokens::EXTENSIONS.to_owned()).or_default();
                *all =
                    format!("{all},{}={}", name.trim_start_matches("extension_"), value.expose())
                        .trim_start_matches(',')
                        .to_owned();
            }
            "tokenauth" if value.expose().eq_ignore_ascii_case("true") => {
                return Err(invalid("sasl.jaas.config: delegation tokens are not supported"));
            }
            _ => {}
        }
    }
    Ok(Some(module.class))
}

fn resolve_login(properties: &Properties) -> Result<ClientCredentials> {
    let name = properties.get("sasl.mechanism").map_or("PLAIN", String::as_str);
    let mechanism = Mechanism::from_name(&name.to_ascii_uppercase()).ok_or_else(|| {
        let known = Mechanism::ALL.map(Mechanism::name).join(", ");
        invalid(format!("sasl.mechanism {name} is not supported"))
            .help(format!("Use {known}, or AWS_MSK_IAM."))
    })?;
    let mut properties = properties.clone();
    expand_login_module(&mut properties)?;
    let mut user = properties.remove("sasl.username");
    let mut help = "Set sasl.username and sasl.password, or sasl.jaas.config.";
    if mechanism == Mechanism::OAuthBearer {
        // The token contains the name.
        user = user.or_else(|| Some(String::new()));
        help = TOKEN_HELP;
    }
    let (Some(user), Some(password)) = (user, properties.get("sasl.password")) else {
        let message = "the cluster requires a login, but the user or password is missing";
        return Err(invalid(message).help(help));
    };
    Ok(ClientCredentials { mechanism, user, password: Secret::new(password) })
}
