//! Entities that have quotas: users, client IDs, both together, and addresses.

use std::{net::IpAddr, sync::Arc};

/// The name of an entity, or the default for all that have no quota of their own.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum EntityName<T> {
    /// All others.
    Default,
    /// One.
    Named(T),
}

/// An entity that has quotas.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum QuotaEntity {
    /// The clients of a user.
    User(EntityName<Arc<str>>),
    /// The clients of a user with a client ID.
    UserClient(EntityName<Arc<str>>, EntityName<Arc<str>>),
    /// The clients with a client ID.
    Client(EntityName<Arc<str>>),
    /// The connections from an address.
    Address(EntityName<IpAddr>),
}

/// One part of an entity in messages and records: Kafka's type, and the name; `None` for the default.
pub type EntityPart = (String, Option<String>);

const USER: &str = "user";
const CLIENT_ID: &str = "client-id";
const IP: &str = "ip";

/// The parts are not an entity. The message is Kafka's.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[allow(missing_docs, reason = "see the error messages")]
pub enum InvalidEntity {
    #[error("Invalid empty client quota entity")]
    Empty,
    #[error("Unhandled client quota entity type: {0}")]
    UnknownType(String),
    #[error("Empty {0} not supported")]
    EmptyName(String),
    #[error(
        "Invalid quota entity combination, IP entity should not be combined with User or ClientId"
    )]
    Combination,
    #[error("{0} is not a valid IP address; host names are not supported")]
    Address(String),
}

impl QuotaEntity {
    /// The types of entities.
    pub const TYPES: [&str; 3] = [USER, CLIENT_ID, IP];

    /// The entity with these parts. If a type occurs several times, the last name is used.
    ///
    /// # Errors
    /// [`InvalidEntity`]
    pub fn from_parts<'p>(
        parts: impl IntoIterator<Item = (&'p str, Option<&'p str>)>,
    ) -> Result<Self, InvalidEntity> {
        let (mut user, mut client_id, mut ip) = (None, None, None);
        for (part, name) in parts {
            let slot = match part {
                USER => &mut user,
                CLIENT_ID => &mut client_id,
                IP => &mut ip,
                other => return Err(InvalidEntity::UnknownType(other.to_owned())),
            };
            if name == Some("") {
                return Err(InvalidEntity::EmptyName(part.to_owned()));
            }
            *slot = Some(name);
        }
        let shared = |name: Option<&str>| match name {
            Some(name) => EntityName::Named(Arc::from(name)),
            None => EntityName::Default,
        };
        match (user, client_id, ip) {
            (Some(user), Some(client), None) => Ok(Self::UserClient(shared(user), shared(client))),
            (Some(user), None, None) => Ok(Self::User(shared(user))),
            (None, Some(client), None) => Ok(Self::Client(shared(client))),
            (None, None, Some(None)) => Ok(Self::Address(EntityName::Default)),
            (None, None, Some(Some(ip))) => match ip.parse::<IpAddr>() {
                Ok(address) => Ok(Self::Address(EntityName::Named(address.to_canonical()))),
                Err(_) => Err(InvalidEntity::Address(ip.to_owned())),
            },
            (None, None, None) => Err(InvalidEntity::Empty),
            (_, _, Some(_)) => Err(InvalidEntity::Combination),
        }
    }

    /// The parts of the entity.
    #[must_use]
    pub fn to_parts(&self) -> Vec<EntityPart> {
        fn part<T: ToString>(part: &str, name: &EntityName<T>) -> EntityPart {
            let name = match name {
                EntityName::Default => None,
                EntityName::Named(name) => Some(name.to_string()),
            };
            (part.to_owned(), name)
        }
        match self {
            Self::User(user) => vec![part(USER, user)],
            Self::UserClient(user, client) => vec![part(USER, user), part(CLIENT_ID, client)],
            Self::Client(client) => vec![part(CLIENT_ID, client)],
            Self::Address(address) => vec![part(IP, address)],
        }
    }
}
