//! The Kafka Connect clusters of a command or a node, from the keys `connect.cluster.NAME.*`.
//!
//! **Invariant:** a login is sent only to the URLs of its cluster, and no address is guessed.

use std::{collections::BTreeMap, time::Duration};

use base64::{Engine as _, engine::general_purpose::STANDARD};
use chronik_admin::explanation::Cause;
use chronik_config_keys::{CONNECT_PREFIX, broker_key, broker_keys, connect_key};
use chronik_connect::{self as connect, Cluster, Options};
use chronik_env::Env;
use chronik_types::Secret;

use crate::{
    context::Context,
    exit::Exit,
    failure::{Failure, Result},
    output::plain,
    properties::Properties,
    registry::parse_urls_of,
    security,
};

/// The key that `--connect URL` sets.
pub(crate) const DEFAULT_URLS: &str = "connect.cluster.default.urls";
const URLS: &str = "urls";
const DEFAULT_PORT: u16 = 8083;

fn invalid(message: impl Into<String>) -> Failure {
    Failure::new(Exit::Configuration, message)
}

pub(crate) fn check_name(name: &str) -> Result<()> {
    if connect_key(name).is_some() && broker_key(name).is_some() {
        return Ok(());
    }
    let known = Vec::from_iter(
        broker_keys().map(|key| key.name).filter(|name| name.starts_with(CONNECT_PREFIX)),
    );
    Err(invalid(format!("unknown client property {name}"))
        .help(format!("A Connect cluster has {}.", known.join(", "))))
}

pub(crate) fn check_urls(properties: &Properties) -> Result<()> {
    by_cluster(properties).iter().try_for_each(|(name, keys)| parse_urls(name, keys).map(drop))
}

/// Keeps only the cluster that `--connect` names by its name or by one of its URLs. Other URLs replace all clusters.
pub(crate) fn select(properties: &mut Properties, choice: &str) -> Result<()> {
    let clusters = by_cluster(properties);
    let chosen_urls = parse_urls_of("--connect", DEFAULT_PORT, choice)?.0;
    let is_chosen = |(name, keys): &(&String, &Properties)| {
        *name == choice
            || parse_urls(name, keys)
                .is_ok_and(|(urls, _)| chosen_urls.iter().all(|url| urls.contains(url)))
    };
    let chosen = clusters.iter().find(is_chosen).map(|(name, _)| name.as_str());

    // A slip in a name must not become the name of a host.
    if chosen.is_none() && !clusters.is_empty() && !choice.contains([':', '.']) {
        let names = Vec::from_iter(clusters.keys().map(String::as_str)).join(", ");
        return Err(invalid(format!("the profile has no Connect cluster {choice}"))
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
pub fn clusters(
    env: &Env,
    properties: &BTreeMap<String, String>,
    timeout: Duration,
) -> Result<Vec<Cluster>> {
    let cluster = |(name, keys): (String, Properties)| {
        let about = |reason: &str| invalid(format!("{CONNECT_PREFIX}{name}: {reason}"));
        let (urls, login_of_url) = parse_urls(&name, &keys)?;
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
            .then(|| security::resolve_tls(env, &keys))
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

fn parse_urls(name: &str, keys: &Properties) -> Result<(Vec<String>, Option<String>)> {
    let text = keys.get(URLS).ok_or_else(|| {
        invalid(format!("Connect cluster {name} needs {CONNECT_PREFIX}{name}.{URLS}"))
    })?;
    parse_urls_of(&format!("Connect cluster {name}"), DEFAULT_PORT, text)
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

/// The clusters of a command that needs at least one.
pub(crate) async fn required(context: &Context) -> Result<Vec<Cluster>> {
    let clusters = context.connect_clusters()?;
    if clusters.is_empty() {
        return Err(invalid("no Connect cluster is selected").help(help_to_select(context).await));
    }
    Ok(clusters)
}

/// The cluster for a new connector, or for a question about plugins.
pub(crate) async fn only(context: &Context) -> Result<Cluster> {
    match <[Cluster; 1]>::try_from(required(context).await?) {
        Ok([only]) => Ok(only),
        Err(several) => Err(ambiguous("the profile has several Connect clusters", &several)),
    }
}

/// The cluster that has a connector. All must answer, because a change must not reach another connector of that name.
pub(crate) async fn of_connector(context: &Context, name: &str) -> Result<Cluster> {
    let clusters = match <[Cluster; 1]>::try_from(required(context).await?) {
        Ok([only]) => return Ok(only),
        Err(several) => several,
    };

    let mut found = Vec::new();
    for cluster in clusters {
        match cluster.summary(name).await {
            Ok(_) => found.push(cluster),
            Err(error) if error.cause == Cause::NotFound => {}
            Err(error) => {
                return Err(
                    Failure::from(error).help("`--connect NAME` selects one Connect cluster.")
                );
            }
        }
    }
    match <[Cluster; 1]>::try_from(found) {
        Ok([only]) => Ok(only),
        Err(none) if none.is_empty() => {
            Err(Failure::new(Exit::NotFound, format!("no Connect cluster has a connector {name}"))
                .help("`chronik connector list` shows all connectors."))
        }
        Err(several) => {
            Err(ambiguous(&format!("several Connect clusters have a connector {name}"), &several))
        }
    }
}

fn ambiguous(message: &str, clusters: &[Cluster]) -> Failure {
    let options =
        Vec::from_iter(clusters.iter().map(|cluster| format!("`--connect {}`", cluster.name())));
    Failure::usage(message).help(format!("Select one with {}.", options.join(" or ")))
}

/// It names the workers that announce themselves, if a broker responds.
pub(crate) async fn help_to_select(context: &Context) -> String {
    let announced = async { connect::announced_workers(&context.client().await.ok()?).await.ok() };
    let how = "Name a worker with `--connect URL`, or store it with `chronik profile set NAME --connect URL`.";
    match announced.await.filter(|urls| !urls.is_empty()) {
        Some(urls) => {
            format!("{how}\nThe members of this cluster's groups announce {}.", urls.join(", "))
        }
        None => how.to_owned(),
    }
}

impl From<connect::Error> for Failure {
    fn from(error: connect::Error) -> Self {
        let exit = match error.cause {
            Cause::Unreachable => Exit::Unreachable,
            Cause::WrongLogin | Cause::NotAuthorized => Exit::NotAuthorized,
            Cause::NotFound => Exit::NotFound,
            Cause::Other if !error.invalid_keys.is_empty() => Exit::Configuration,
            Cause::Other => Exit::Failed,
        };
        Self { exit, message: plain(&error.message), help: error.help }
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
