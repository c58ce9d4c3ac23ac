//! Kafka's client properties for TLS and SASL.

pub(crate) mod tokens;

use std::sync::Arc;

use chronik_admin::tls;
use chronik_client::{Security, Tokens};
use chronik_env::Env;
use chronik_security::{
    jaas,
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
    let tls = tls.then(|| tls::resolve(env, properties)).transpose()?;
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
        });
    }
    Ok(Security {
        tls,
        login: sasl.then(|| resolve_login(properties)).transpose()?,
        ..Security::default()
    })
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
