//! SASL settings of a listener: `sasl.*`.

use std::time::Duration;

use chronik_security::sasl::{Mechanism, PlainUsers};

use super::{
    identity_provider::{self, IdentityProvider},
    values::ListenerValues,
};
use chronik_security::jaas::{self, LoginModule, Section};

const MECHANISMS: &str = "sasl.enabled.mechanisms";
const JAAS: &str = "sasl.jaas.config";
const PACKAGE: &str = "org.apache.kafka.common.security.";
const PLAIN_MODULE: &str = "org.apache.kafka.common.security.plain.PlainLoginModule";
const SCRAM_MODULE: &str = "org.apache.kafka.common.security.scram.ScramLoginModule";
const TOKEN_MODULE: &str = "org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule";

/// SASL settings of one listener.
#[derive(Clone)]
pub struct Sasl {
    /// The enabled mechanisms, in order, with the time after which a client must authenticate again
    /// (`connections.max.reauth.ms`).
    pub mechanisms: Vec<(Mechanism, Option<Duration>)>,
    /// The users of the mechanism PLAIN.
    pub plain_users: PlainUsers,
    /// The identity provider of the mechanism OAUTHBEARER.
    pub identity_provider: Option<IdentityProvider>,
}

/// The settings of the listener `name`. `jaas` contains the sections of the JAAS file.
pub(super) fn resolve(values: &mut ListenerValues<'_, '_>, name: &str, jaas: &[Section]) -> Sasl {
    let mechanisms = mechanisms(values, name);
    if values.secret(JAAS).is_some() {
        values.notice(format!(
            "{JAAS} without a mechanism has no effect on listener {name}; set \
             listener.name.{}.plain.{JAAS}",
            name.to_lowercase()
        ));
    }
    let mut plain_users = PlainUsers::default();
    let mut provider = None;
    for (mechanism, _) in &mechanisms {
        let modules = modules(values, name, *mechanism, jaas);
        reject_java_classes(values, *mechanism, &modules);
        if *mechanism == Mechanism::OAuthBearer {
            let own = modules.iter().filter(|module| module.class == TOKEN_MODULE);
            let options: Vec<_> = own.flat_map(|module| &module.options).collect();
            provider =
                identity_provider::resolve(&mut values.for_mechanism(*mechanism), name, &options);
        }
        if *mechanism == Mechanism::Plain {
            plain_users = users(&modules);
            if plain_users.is_empty() {
                let reason = format!(
                    "listener {name} has the mechanism PLAIN, but no users; set \
                     listener.name.{}.plain.{JAAS}={PLAIN_MODULE} required user_NAME=\"PASSWORD\";",
                    name.to_lowercase()
                );
                values.reject(JAAS, reason);
            }
        }
    }
    Sasl { mechanisms, plain_users, identity_provider: provider }
}

fn mechanisms(
    values: &mut ListenerValues<'_, '_>,
    name: &str,
) -> Vec<(Mechanism, Option<Duration>)> {
    let names = values.list(MECHANISMS);
    let mut mechanisms = Vec::new();
    for text in &names {
        match Mechanism::from_name(text) {
            Some(mechanism) => {
                let reauth = values.for_mechanism(mechanism).number("connections.max.reauth.ms");
                let reauth = u64::try_from(reauth).ok().filter(|ms| *ms > 0);
                mechanisms.push((mechanism, reauth.map(Duration::from_millis)));
            }
            None => values.reject(MECHANISMS, unsupported_mechanism(text)),
        }
    }
    if names.is_empty() {
        let reason = format!(
            "listener {name} requires a login, but has no mechanism; set SCRAM-SHA-512. Kafka's default, \
             GSSAPI (Kerberos), is not supported"
        );
        values.reject(MECHANISMS, reason);
    }
    mechanisms
}

fn unsupported_mechanism(name: &str) -> String {
    match name {
        "GSSAPI" => "GSSAPI (Kerberos) is not supported; use SCRAM-SHA-512".to_owned(),
        _ => {
            format!(
                "the mechanism {name} is not supported; use SCRAM-SHA-512, PLAIN or OAUTHBEARER"
            )
        }
    }
}

/// The login modules of a mechanism: from the configuration, or else from the JAAS file.
fn modules(
    values: &mut ListenerValues<'_, '_>,
    name: &str,
    mechanism: Mechanism,
    jaas: &[Section],
) -> Vec<LoginModule> {
    let mut values = values.for_mechanism(mechanism);
    if let Some(text) = values.own_secret(JAAS) {
        return match jaas::parse_value(text.expose()) {
            Ok(module) => vec![module],
            Err(error) => {
                values.reject(JAAS, error.to_string());
                Vec::new()
            }
        };
    }
    let own = format!("{}.KafkaServer", name.to_lowercase());
    let section = |name: &str| jaas.iter().find(|section| section.name == name);
    let section = section(&own).or_else(|| section("KafkaServer"));
    let modules = section.map(|section| section.modules.clone()).unwrap_or_default();
    // Java replaces these in files. Otherwise the placeholder itself would be the password.
    let mut options = modules.iter().flat_map(|module| &module.options);
    if mechanism == Mechanism::Plain
        && let Some((option, _)) =
            options.find(|(name, value)| name.starts_with("user_") && value.expose().contains("${"))
    {
        let reason = format!(
            "{option} in the JAAS file names a Java system property; write the password there, or \
             set listener.name.{}.plain.{JAAS} with ${{env:NAME}}",
            name.to_lowercase()
        );
        values.reject(JAAS, reason);
    }
    modules
}

/// Rejects Java classes that would decide which clients are accepted.
fn reject_java_classes(
    values: &mut ListenerValues<'_, '_>,
    mechanism: Mechanism,
    modules: &[LoginModule],
) {
    let mut values = values.for_mechanism(mechanism);
    const MODULES: [&str; 3] = [PLAIN_MODULE, SCRAM_MODULE, TOKEN_MODULE];
    if let Some(other) = modules.iter().find(|module| !MODULES.contains(&module.class.as_str())) {
        let reason = format!("the Java class {} cannot be loaded", other.class);
        values.reject(JAAS, reason);
    }
    const HANDLER: &str = "sasl.server.callback.handler.class";
    // The classes of Kafka that check clients in the same way.
    let own: &[&str] = match mechanism {
        Mechanism::Plain => &["plain.internals.PlainServerCallbackHandler"],
        Mechanism::Scram(_) => &["scram.internals.ScramServerCallbackHandler"],
        Mechanism::OAuthBearer => &[
            "oauthbearer.OAuthBearerValidatorCallbackHandler",
            "oauthbearer.secured.OAuthBearerValidatorCallbackHandler",
        ],
    };
    if let Some(class) = values.set_text(HANDLER)
        && !class.strip_prefix(PACKAGE).is_some_and(|name| own.contains(&name))
    {
        let reason = format!("the Java class {class} cannot be loaded; remove the key");
        values.reject(HANDLER, reason);
    }
}

/// The options `user_NAME="PASSWORD"`.
fn users(modules: &[LoginModule]) -> PlainUsers {
    let options = modules.iter().filter(|module| module.class == PLAIN_MODULE);
    let options = options.flat_map(|module| &module.options);
    options
        .filter_map(|(name, password)| {
            Some((name.strip_prefix("user_")?.to_owned(), password.clone()))
        })
        .collect()
}
