//! Quotas and SCRAM passwords in `kafka-configs`.

use std::num::NonZeroU32;

use chronik_admin::{
    lookup::Unchecked,
    quotas::{self, Entity},
    rights::Right,
    settings::Changes,
    users,
};
use chronik_cli::Failure;
use chronik_client::Client;
use chronik_security::{
    acl::Operation,
    sasl::{ITERATIONS_MAX, Mechanism, ScramMechanism},
};
use chronik_types::Secret;

use crate::{
    Result,
    output::note_unchecked,
    output::{java_number, join, note, print},
};

struct Credential {
    iterations: NonZeroU32,
    password: Secret,
}

/// The type in the protocol, for the one on the command line.
fn protocol_type(name: &str) -> &'static str {
    match name {
        "users" => "user",
        "clients" => "client-id",
        _ => "ip",
    }
}

/// `names` belong to the first of `types`; an empty name is the default.
fn entity(types: &[&str], names: &[String]) -> Entity {
    let parts = types
        .iter()
        .zip(names)
        .map(|(of, name)| (protocol_type(of), Some(name.clone()).filter(|name| !name.is_empty())));
    Entity(parts.collect())
}

pub(super) async fn alter(
    client: &Client,
    types: &[&str],
    names: &[String],
    changes: &Changes,
) -> Result {
    if names.len() != types.len() {
        return Err(Failure::other("each --entity-type needs --entity-name or --entity-default"));
    }

    // All values are parsed first, so that a mistake in the last one changes nothing.
    let mut limits = Vec::new();
    let mut credentials = Vec::new();
    for (key, value) in changes {
        let value = value.as_deref();
        if let Some(Mechanism::Scram(mechanism)) = Mechanism::from_name(key) {
            let invalid =
                || Failure::other(format!("write {key}=[iterations=4096,password=PASSWORD]"));
            let credential = value.map(|text| parse_credential(text).ok_or_else(invalid));
            credentials.push((mechanism, credential.transpose()?));
        } else {
            let invalid = |_| Failure::other(format!("{key} needs a number"));
            let limit = value.map(|text| text.parse::<f64>().map_err(invalid));
            limits.push((key.as_str(), limit.transpose()?));
        }
    }

    let entity = entity(types, names);
    match &entity.0[..] {
        _ if credentials.is_empty() => {
            warn_about_missing_quotas(client, &entity, changes).await;
            quotas::alter(client, &entity, &limits, false).await?;
        }
        [("user", Some(user))] if limits.is_empty() => {
            for (mechanism, credential) in credentials {
                change_password(client, user, mechanism, credential).await?;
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

async fn warn_about_missing_quotas(client: &Client, entity: &Entity, changes: &Changes) {
    if changes.iter().all(|(_, value)| value.is_some()) {
        return;
    }

    // The change needs no right to read.
    let mut unchecked = Unchecked::default();
    let existing =
        Right::cluster(Operation::DescribeConfigs).look_up(client, quotas::read(client)).await;
    let Some(mut existing) = existing.or_note("whether the keys were set", &mut unchecked) else {
        return note_unchecked(&unchecked);
    };

    let is_same = |Entity(parts)| {
        parts.len() == entity.0.len() && parts.iter().all(|part| entity.0.contains(part))
    };
    existing.retain(|quota| quota.entity.parse().is_ok_and(is_same));

    for (key, _) in changes.iter().filter(|(_, value)| value.is_none()) {
        if !existing.iter().any(|quota| quota.key == *key) {
            note(&format!("{key} was not set for this entity, so its deletion has no effect."));
        }
    }
}

fn parse_credential(mut text: &str) -> Option<Credential> {
    let mut iterations = users::ITERATIONS;
    if let Some(rest) = text.strip_prefix("iterations=") {
        let (count, rest) = rest.split_once(',')?;
        iterations = count.parse().ok()?;
        text = rest;
    }

    let password = Secret::new(text.strip_prefix("password=")?);
    (iterations.get() <= ITERATIONS_MAX.unsigned_abs())
        .then_some(Credential { iterations, password })
}

async fn change_password(
    client: &Client,
    user: &str,
    mechanism: ScramMechanism,
    credential: Option<Credential>,
) -> Result {
    let Some(Credential { iterations, password }) = credential else {
        return Ok(users::delete(client, user, &[mechanism]).await?);
    };
    Ok(users::set_password_with(client, user, &password, &[mechanism], iterations).await?)
}

pub(super) async fn describe(client: &Client, types: &[&str], names: &[String]) -> Result {
    let Entity(named) = entity(types, names);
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
