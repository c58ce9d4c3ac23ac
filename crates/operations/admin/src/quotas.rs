//! Quotas: limits for users, client IDs and addresses.

use std::{fmt, str::FromStr};

use chronik_client::{Client, Rejection};
use chronik_protocol::messages::{
    AlterClientQuotasRequest, AlteredQuotaEntity, DescribeClientQuotasRequest, QuotaEntityPart,
    QuotaOperation,
};
use chronik_security::acl::is_group_or_role;
use chronik_types::ErrorCode;
use serde::Serialize;
use utoipa::ToSchema;

use crate::{Result, units::parse_size};

/// How an entity is written.
pub const ENTITY: &str = "user/NAME, client/ID, user/NAME,client/ID or ip/ADDRESS; without a name, the default \
                      for all others, such as user or user/NAME,client";

/// An entity with quotas: Kafka's types and the names; `None` is the default.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Entity(pub Vec<(&'static str, Option<String>)>);

/// The names of the types on the command line and in the protocol.
const TYPES: [(&str, &str); 3] = [("user", "user"), ("client", "client-id"), ("ip", "ip")];

impl Entity {
    /// The warning for a name that is written like one in an access entry, and so matches no client.
    #[must_use]
    pub fn warning(&self) -> Option<String> {
        let is_slip = |name: &&str| {
            name.ends_with('*') || name.to_lowercase().starts_with("user:") || name.trim() != *name
        };
        let name = self.0.iter().filter_map(|(_, name)| name.as_deref()).find(is_slip)?;
        Some(format!(
            "the quota of {self} applies only to the exact name `{name}`; write {ENTITY}."
        ))
    }

    /// Whether the user is written like a group or role of an access entry.
    fn is_group_or_role(&self) -> bool {
        let user = self.0.iter().find(|(of, _)| *of == "user");
        user.and_then(|(_, name)| name.as_deref()).is_some_and(is_group_or_role)
    }
}

impl FromStr for Entity {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        // A user name can contain commas.
        let parts = match text.rsplit_once(",client") {
            Some((user, client)) if client.is_empty() || client.starts_with('/') => {
                vec![user.to_owned(), format!("client{client}")]
            }
            _ => vec![text.to_owned()],
        };
        let parse = |part: &String| {
            let (shown, name) = match part.split_once('/') {
                Some((_, "")) => return None,
                Some((shown, name)) => (shown, Some(name.to_owned())),
                None => (part.as_str(), None),
            };
            let (_, of) = TYPES.iter().find(|(known, _)| *known == shown)?;
            Some((*of, name))
        };
        let parsed: Option<_> = parts.iter().map(parse).collect();
        parsed.map(Self).ok_or_else(|| format!("use {ENTITY}"))
    }
}

impl fmt::Display for Entity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (position, (of, name)) in self.0.iter().enumerate() {
            let shown = TYPES.iter().find(|(_, known)| known == of).map_or(*of, |(shown, _)| shown);
            let separator = if position == 0 { "" } else { "," };
            write!(f, "{separator}{shown}")?;
            if let Some(name) = name {
                write!(f, "/{name}")?;
            }
        }
        Ok(())
    }
}

/// A quota of an entity.
#[derive(Clone, Debug, Serialize, ToSchema)]
pub struct Quota {
    /// The entity, such as `user/alice`.
    pub entity: String,
    /// The key, such as `producer_byte_rate`.
    pub key: String,
    /// The limit of each broker.
    pub value: f64,
}

impl Quota {
    /// Whether it is for a name such as `Role:payments`, which Kafka's tools can store. It matches no client.
    #[must_use]
    pub fn is_of_group_or_role(&self) -> bool {
        self.entity.strip_prefix("user/").is_some_and(is_group_or_role)
    }
}

/// Parses `producer_byte_rate=10MB`.
///
/// # Errors
/// The value is not a number or a size.
pub fn parse_quota(text: &str) -> Result<(String, f64), String> {
    let (key, value) = text.split_once('=').ok_or("expected KEY=VALUE")?;
    let value = value.trim().trim_end_matches("/s");
    let number = value.parse().or_else(|_| parse_size(value).map(|bytes| bytes as f64))?;
    Ok((key.trim().to_owned(), number))
}

/// Requests all quotas, ordered by entity.
///
/// # Errors
/// See [`chronik_client::Error`].
pub async fn read(client: &Client) -> Result<Vec<Quota>> {
    let reply = client.call(&DescribeClientQuotasRequest::default()).await?;
    let response = reply.decode()?;
    let checked = Rejection::check(response.error_code, response.error_message.as_deref());
    checked.map_err(|rejection| rejection.about("quotas".to_owned()))?;
    let mut quotas = Vec::new();
    for described in response.entries.unwrap_or_default() {
        let mut parts: Vec<_> = described.entity.iter().collect();
        // The user first.
        parts.sort_by_key(|part| TYPES.iter().position(|(_, known)| *known == part.entity_type));
        let part = |part: &&QuotaEntityPart<'_>| {
            let (_, of) = TYPES.iter().find(|(_, known)| *known == part.entity_type)?;
            Some((*of, part.entity_name.as_ref().map(ToString::to_string)))
        };
        let entity = Entity(parts.iter().filter_map(part).collect()).to_string();
        quotas.extend(described.values.iter().map(|quota| Quota {
            entity: entity.clone(),
            key: quota.key.to_string(),
            value: quota.value,
        }));
    }
    quotas.sort_by(|a, b| (&a.entity, &a.key).cmp(&(&b.entity, &b.key)));
    Ok(quotas)
}

/// Sets quotas, or removes those without a value.
///
/// # Errors
/// See [`chronik_client::Error`].
pub async fn alter(
    client: &Client,
    entity: &Entity,
    quotas: &[(&str, Option<f64>)],
    validate_only: bool,
) -> Result<()> {
    // A broker would store the quota for a user of that name. One that is stored can still be removed.
    let sets_a_value = quotas.iter().any(|(_, value)| value.is_some());
    if sets_a_value && entity.is_group_or_role() {
        let message =
            "roles and groups have no quotas; set one for each user, or a default for `user`";
        let rejection =
            Rejection { code: ErrorCode::InvalidRequest, message: Some(message.to_owned()) };
        return Err(rejection.about(entity.to_string()));
    }

    let part = |(of, name): &(&'static str, Option<String>)| QuotaEntityPart {
        entity_type: (*of).into(),
        entity_name: name.clone().map(Into::into),
    };
    let op = |(key, value): &(&str, Option<f64>)| QuotaOperation {
        key: (*key).to_owned().into(),
        value: value.unwrap_or_default(),
        remove: value.is_none(),
    };
    let altered = AlteredQuotaEntity {
        entity: entity.0.iter().map(part).collect(),
        ops: quotas.iter().map(op).collect(),
    };
    let request = AlterClientQuotasRequest { entries: vec![altered], validate_only };
    let reply = client.call_controller(&request).await?;
    let response = reply.decode()?;
    for result in &response.entries {
        Rejection::check(result.error_code, result.error_message.as_deref())
            .map_err(|rejection| rejection.about(entity.to_string()))?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn entities_are_shown_as_they_are_written() {
        for text in [
            "user/alice",
            "user",
            "client/a/b",
            "user/CN=a,O=b,client/app",
            "user,client",
            "ip/::1",
        ] {
            assert_eq!(text.parse::<Entity>().unwrap().to_string(), text);
        }
        for text in ["", "alice", "user/", "group/a"] {
            assert!(text.parse::<Entity>().is_err(), "{text}");
        }
    }

    #[test]
    fn values_are_numbers_or_sizes() {
        for (text, expected) in [("a=10MB", 1e7), ("a=2.5", 2.5), ("a=1000/s", 1000.0)] {
            assert_eq!(parse_quota(text), Ok(("a".to_owned(), expected)));
        }
        assert!(parse_quota("a=x").is_err() && parse_quota("a").is_err());
    }
}
