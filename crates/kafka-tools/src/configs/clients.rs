//! Quotas and SCRAM passwords in `kafka-configs`.

use chronik_admin::{
    quotas::{self, Entity},
    settings::Changes,
    users,
};
use chronik_cli::Failure;
use chronik_client::Client;
use chronik_security::sasl::{ITERATIONS_MAX, Mechanism, ScramMechanism};
use chronik_types::Secret;

use crate::{Result, join, print};

/// The type in the protocol, for the one on the command line.
fn protocol_type(name: &str) -> &'static str {
    match name {
        "users" => "user",
        "clients" => "client-id",
        _ => "ip",
    }
}

/// `names` belong to the first of `types`; an empty one is the default. Without `changes`, the entities are described.
pub(super) async fn run(
    client: &Client,
    types: &[&str],
    names: &[String],
    changes: Option<Changes>,
) -> Result {
    let named = types.iter().zip(names);
    let named: Vec<_> = named
        .map(|(of, name)| (protocol_type(of), Some(name.clone()).filter(|name| !name.is_empty())))
        .collect();
    let Some(changes) = changes else { return describe(client, types, &named).await };
    if names.len() != types.len() {
        return Err(Failure::other("each --entity-type needs --entity-name or --entity-default"));
    }
    let (mut limits, mut passwords) = (Vec::new(), Vec::new());
    for (key, value) in &changes {
        if let Some(Mechanism::Scram(mechanism)) = Mechanism::from_name(key) {
            passwords.push((mechanism, value.as_deref()));
        } else {
            let value = value.as_deref().map(str::parse::<f64>).transpose();
            limits.push((
                key.as_str(),
                value.map_err(|_| Failure::other(format!("{key} needs a number")))?,
            ));
        }
    }
    match (&named[..], passwords.is_empty()) {
        (_, true) => quotas::alter(client, &Entity(named.clone()), &limits, false).await?,
        ([("user", Some(user))], false) if limits.is_empty() => {
            for (mechanism, value) in passwords {
                change_password(client, user, mechanism, value).await?;
            }
        }
        _ => {
            return Err(Failure::other(
                "a password needs one user with a name, and a command without quotas",
            ));
        }
    }
    let of = types.first().copied().unwrap_or_default();
    match names.first().filter(|name| !name.is_empty()) {
        Some(name) => {
            print(&format!("Completed updating config for {} {name}.", of.trim_end_matches('s')))
        }
        None => print(&format!("Completed updating default config for {of} in the cluster.")),
    }
}

async fn change_password(
    client: &Client,
    user: &str,
    mechanism: ScramMechanism,
    value: Option<&str>,
) -> Result {
    let Some(value) = value else { return Ok(users::delete(client, user, &[mechanism]).await?) };
    let parse = || {
        let (iterations, rest) = match value.strip_prefix("iterations=") {
            Some(rest) => {
                rest.split_once(',').and_then(|(count, rest)| Some((count.parse().ok()?, rest)))?
            }
            None => (users::ITERATIONS, value),
        };
        let password = rest
            .strip_prefix("password=")
            .filter(|_| iterations.get() <= ITERATIONS_MAX.unsigned_abs())?;
        Some((iterations, Secret::new(password)))
    };
    let invalid = || {
        Failure::other(format!("write {}=[iterations=4096,password=PASSWORD]", mechanism.name()))
    };
    let (iterations, password) = parse().ok_or_else(invalid)?;
    Ok(users::set_password_with(client, user, &password, &[mechanism], iterations).await?)
}

async fn describe(
    client: &Client,
    types: &[&str],
    named: &[(&'static str, Option<String>)],
) -> Result {
    for quotas in quotas::read(client).await?.chunk_by(|a, b| a.entity == b.entity) {
        let Some(Entity(parts)) = quotas.first().and_then(|quota| quota.entity.parse().ok()) else {
            continue;
        };
        let has_types = parts.len() == types.len()
            && types.iter().all(|of| parts.iter().any(|(one, _)| *one == protocol_type(of)));
        if has_types && named.iter().all(|part| parts.contains(part)) {
            let names = parts.iter().map(|(of, name)| {
                let of = if *of == "user" { "user-principal" } else { of };
                name.as_ref()
                    .map_or_else(|| format!("the default {of}"), |name| format!("{of} '{name}'"))
            });
            let values =
                quotas.iter().map(|quota| format!("{}={}", quota.key, java_number(quota.value)));
            print(&format!("Quota configs for {} are {}", join(names, ", "), join(values, ", ")))?;
        }
    }
    if types != ["users"] {
        return Ok(());
    }
    for (user, credentials) in users::read_with_iterations(client).await? {
        if named.iter().all(|(_, name)| name.as_ref() == Some(&user)) {
            let values = credentials
                .iter()
                .map(|(mechanism, count)| format!("{}=iterations={count}", mechanism.name()));
            print(&format!(
                "SCRAM credential configs for user-principal '{user}' are {}",
                join(values, ", ")
            ))?;
        }
    }
    Ok(())
}

/// A positive number as Java prints it: `1024.0` and `1.0E7`.
fn java_number(value: f64) -> String {
    let text = if value < 1e7 { format!("{value:?}") } else { format!("{value:E}") };
    if text.contains('.') { text } else { text.replace('E', ".0E") }
}
