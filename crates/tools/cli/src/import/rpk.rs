//! The files of rpk: `rpk.yaml`, the output of `rpk profile print`, and the section `rpk` of `redpanda.yaml`.

use serde::Deserialize;

use super::invalid;
use crate::{failure::Result, properties::BOOTSTRAP, registry, security::PROTOCOL};

/// The file, or a part of it that describes a cluster.
#[derive(Default, Deserialize)]
#[serde(default)]
struct Section {
    current_profile: Option<String>,
    profiles: Option<Vec<Section>>,
    rpk: Option<Box<Section>>,
    name: Option<String>,
    from_cloud: bool,
    kafka_api: Option<Api>,
    schema_registry: Option<Api>,
    /// Older versions have these two beside `kafka_api`.
    tls: Option<Tls>,
    sasl: Option<Sasl>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Api {
    #[serde(alias = "addresses")]
    brokers: Option<Brokers>,
    tls: Option<Tls>,
    sasl: Option<Sasl>,
}

#[derive(Deserialize)]
#[serde(untagged)]
enum Brokers {
    One(String),
    Many(Vec<String>),
}

/// Its presence enables TLS.
#[derive(Default, Deserialize)]
#[serde(default)]
struct Tls {
    #[serde(alias = "truststore_file")]
    ca_file: Option<String>,
    cert_file: Option<String>,
    key_file: Option<String>,
    insecure_skip_verify: bool,
}

#[derive(Deserialize)]
struct Sasl {
    user: Option<String>,
    password: Option<String>,
    #[serde(alias = "type")]
    mechanism: Option<String>,
}

pub(super) fn is_its_file(text: &str) -> bool {
    text.contains("kafka_api:") || text.contains("\"kafka_api\":")
}

/// The client properties of the current profile.
pub(super) fn parse(text: &str) -> Result<Vec<(String, String)>> {
    let file: Section = serde_saphyr::from_str(text).map_err(|error| invalid(error.to_string()))?;
    let section = match file {
        Section { profiles: Some(profiles), current_profile, .. } => {
            let current = current_profile.filter(|name| !name.is_empty());
            let is_only = current.is_none() && profiles.len() == 1;
            profiles.into_iter().find(|profile| is_only || profile.name == current).ok_or_else(
                || {
                    invalid("current_profile names none of its profiles")
                        .help("Select one with `rpk profile use`.")
                },
            )?
        }
        Section { rpk: Some(section), .. } => *section,
        file => file,
    };

    let api = section.kafka_api.unwrap_or_default();
    let sasl =
        api.sasl.or(section.sasl).filter(|sasl| sasl.user.is_some() || sasl.password.is_some());
    if section.from_cloud && sasl.is_none() {
        return Err(invalid("the profile uses the login of `rpk cloud`")
            .help("Add a user and password to it with `rpk profile set`."));
    }

    let tls = api.tls.or(section.tls);
    let protocol = match (tls.is_some(), sasl.is_some()) {
        (false, false) => "PLAINTEXT",
        (true, false) => "SSL",
        (false, true) => "SASL_PLAINTEXT",
        (true, true) => "SASL_SSL",
    };

    let brokers = api.brokers.map(|brokers| match brokers {
        Brokers::One(address) => address,
        Brokers::Many(addresses) => addresses.join(","),
    });
    let tls = tls.unwrap_or_default();
    let mut entries = vec![
        (BOOTSTRAP, brokers),
        (PROTOCOL, Some(protocol.to_owned())),
        ("ssl.ca.location", tls.ca_file),
        ("ssl.certificate.location", tls.cert_file),
        ("ssl.key.location", tls.key_file),
        (
            "enable.ssl.certificate.verification",
            tls.insecure_skip_verify.then(|| "false".to_owned()),
        ),
    ];

    if let Some(api) = section.schema_registry {
        entries.extend(of_registry(api, sasl.is_some()));
    }
    if let Some(Sasl { user, password, mechanism }) = sasl {
        let mechanism =
            mechanism.filter(|name| !name.is_empty()).unwrap_or_else(|| "SCRAM-SHA-256".to_owned());
        entries.extend([
            ("sasl.username", user),
            ("sasl.password", password),
            ("sasl.mechanism", Some(mechanism)),
        ]);
    }
    Ok(entries.into_iter().filter_map(|(name, value)| Some((name.to_owned(), value?))).collect())
}

/// The properties of the schema registry, to which rpk sends the login for the brokers.
fn of_registry(api: Api, has_login: bool) -> Vec<(&'static str, Option<String>)> {
    let addresses = match api.brokers {
        Some(Brokers::One(address)) => vec![address],
        Some(Brokers::Many(addresses)) if !addresses.is_empty() => addresses,
        _ => return Vec::new(),
    };
    let scheme = if api.tls.is_some() { "https" } else { "http" };
    let url = |address: String| {
        if address.contains("://") { address } else { format!("{scheme}://{address}") }
    };
    let tls = api.tls.unwrap_or_default();
    vec![
        (registry::URL, Some(addresses.into_iter().map(url).collect::<Vec<_>>().join(","))),
        (registry::LOGIN_SOURCE, has_login.then(|| "SASL_INHERIT".to_owned())),
        ("schema.registry.ssl.ca.location", tls.ca_file),
        ("schema.registry.ssl.certificate.location", tls.cert_file),
        ("schema.registry.ssl.key.location", tls.key_file),
    ]
}
