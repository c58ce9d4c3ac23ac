//! The Kafka Connect clusters of a command or a node, from the keys `connect.cluster.NAME.*`.
//!
//! **Invariant:** a login is sent only to the URLs of its cluster, and no address is guessed.

use std::{collections::BTreeMap, time::Duration};

use base64::{Engine as _, engine::general_purpose::STANDARD};
use chronik_admin::{
    failure::{Failure, Result},
    service_urls::{self, ServiceUrls},
    tls,
};
use chronik_config_keys::{CONNECT_PREFIX, broker_key, broker_keys, connect_key};
use chronik_env::Env;
use chronik_types::Secret;

use super::{Cluster, Options};

/// The key that `--connect URL` sets.
pub const DEFAULT_URLS: &str = "connect.cluster.default.urls";
const URLS: &str = "urls";
const DEFAULT_PORT: u16 = 8083;

type Properties = BTreeMap<String, String>;

/// Checks the name of a property that begins with `connect.cluster.`.
///
/// # Errors
/// A Connect cluster has no such key.
pub fn check_name(name: &str) -> Result<()> {
    if connect_key(name).is_some() && broker_key(name).is_some() {
        return Ok(());
    }
    let known = Vec::from_iter(
        broker_keys().map(|key| key.name).filter(|name| name.starts_with(CONNECT_PREFIX)),
    );
    Err(Failure::invalid(format!("unknown client property {name}"))
        .help(format!("A Connect cluster has {}.", known.join(", "))))
}

/// Checks the URLs of all clusters, without their logins and stores.
///
/// # Errors
/// A cluster has no URL, or an invalid one.
pub fn check_urls(properties: &Properties) -> Result<()> {
    by_cluster(properties).iter().try_for_each(|(name, keys)| parse_urls(name, keys).map(drop))
}

/// Keeps only the cluster that `--connect` names by its name or by one of its URLs. Other URLs replace all clusters.
///
/// # Errors
/// The choice is neither a name nor a URL.
pub fn select(properties: &mut Properties, choice: &str) -> Result<()> {
    let clusters = by_cluster(properties);
    let chosen_urls = service_urls::parse("--connect", DEFAULT_PORT, choice)?.urls;
    let is_chosen = |(name, keys): &(&String, &Properties)| {
        *name == choice
            || parse_urls(name, keys)
                .is_ok_and(|own| chosen_urls.iter().all(|url| own.urls.contains(url)))
    };
    let chosen = clusters.iter().find(is_chosen).map(|(name, _)| name.as_str());

    // A slip in a name must not become the name of a host.
    if chosen.is_none() && !clusters.is_empty() && !choice.contains([':', '.']) {
        let names = Vec::from_iter(clusters.keys().map(String::as_str)).join(", ");
        return Err(Failure::invalid(format!("the profile has no Connect cluster {choice}"))
            .help(format!("It has {names}. A URL begins with http://.")));
    }
    properties.retain(|key, _| connect_key(key).is_none_or(|(cluster, _)| Some(cluster) == chosen));
    if chosen.is_none() {
        properties.insert(DEFAULT_URLS.to_owned(), choice.to_owned());
    }
    Ok(())
}

/// The clusters that these properties define, by their names. `timeout` limits a read.
///
/// # Errors
/// A URL, a login or a store is invalid.
pub fn clusters(env: &Env, properties: &Properties, timeout: Duration) -> Result<Vec<Cluster>> {
    let cluster = |(name, keys): (String, Properties)| {
        let about = |reason: &str| Failure::invalid(format!("{CONNECT_PREFIX}{name}: {reason}"));
        let ServiceUrls { urls, login: login_of_url } = parse_urls(&name, &keys)?;
        let authorization = authorization(&keys, login_of_url).map_err(about)?;
        let has_tls = keys.keys().any(|key| key.starts_with("ssl."));
        if (authorization.is_some() || has_tls)
            && keys.get(URLS).is_some_and(|text| text.matches("://").count() < urls.len())
        {
            return Err(about(
                "a URL has no scheme, so it would not use TLS; begin it with https:// or http://",
            ));
        }

        let tls = has_tls
            .then(|| tls::resolve(env, &keys))
            .transpose()
            .map_err(|failure| about(&failure.message))?;
        Cluster::new(env, Options { name: name.clone(), urls, authorization, tls, timeout })
            .map_err(|reason| about(&reason))
    };
    by_cluster(properties).into_iter().map(cluster).collect()
}

/// The keys of each cluster, without their prefix.
fn by_cluster(properties: &Properties) -> BTreeMap<String, Properties> {
    let mut clusters: BTreeMap<String, Properties> = BTreeMap::new();
    for (name, value) in properties {
        if let Some((cluster, key)) = connect_key(name) {
            clusters.entry(cluster.to_owned()).or_default().insert(key.to_owned(), value.clone());
        }
    }
    clusters
}

fn parse_urls(name: &str, keys: &Properties) -> Result<ServiceUrls> {
    let text = keys.get(URLS).ok_or_else(|| {
        Failure::invalid(format!("Connect cluster {name} needs {CONNECT_PREFIX}{name}.{URLS}"))
    })?;
    service_urls::parse(&format!("Connect cluster {name}"), DEFAULT_PORT, text)
}

/// The value of the header `Authorization`.
fn authorization(
    keys: &Properties,
    login_of_url: Option<String>,
) -> Result<Option<Secret>, &'static str> {
    let login = login_of_url.or_else(|| keys.get("basic.auth.user.info").cloned());
    match (login, keys.get("bearer.auth.token")) {
        (Some(_), Some(_)) => Err("it has a login and a token; remove one of them"),
        (Some(login), None) if !login.contains(':') => {
            Err("the login is not of the form USER:PASSWORD")
        }
        (Some(login), None) => Ok(Some(Secret::new(format!("Basic {}", STANDARD.encode(login))))),
        (None, token) => Ok(token.map(|token| Secret::new(format!("Bearer {token}")))),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_login_stays_with_its_cluster() {
        let keys_after = |choice: &str| {
            let pairs = [
                ("default.urls", "https://a,https://b"),
                ("default.basic.auth.user.info", "ann:p"),
                ("x.urls", "c"),
            ];
            let mut properties = Properties::from(
                pairs.map(|(key, value)| (format!("{CONNECT_PREFIX}{key}"), value.to_owned())),
            );
            select(&mut properties, choice).map(|()| Vec::from_iter(properties.into_values()))
        };

        assert_eq!(keys_after("https://b/").unwrap(), ["ann:p", "https://a,https://b"]);
        assert_eq!(keys_after("x").unwrap(), ["c"]);
        assert_eq!(keys_after("https://b,https://other").unwrap(), ["https://b,https://other"]);
        assert!(keys_after("y").is_err());
    }
}
