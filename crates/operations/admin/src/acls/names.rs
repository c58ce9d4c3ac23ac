//! Names in arguments and output: principals, operations and resources.

use std::{fmt, str::FromStr};

use chronik_security::{
    Principal,
    acl::{
        Acl, CLUSTER, Host, Operation, PatternType, ResourceType, WILDCARD, check_group_or_role,
        is_group_or_role,
    },
};

/// The types of resources, as in arguments.
const TYPES: [(&str, ResourceType); 4] = [
    ("topic", ResourceType::Topic),
    ("group", ResourceType::Group),
    ("transactional-id", ResourceType::TransactionalId),
    ("cluster", ResourceType::Cluster),
];

/// Parses `ann`, `User:ann`, `Group:devs` or `Role:payments`. `*` is every user.
///
/// # Errors
/// The name is invalid.
pub fn parse_principal(text: &str) -> Result<String, String> {
    check_group_or_role(text).map_err(|error| error.to_string())?;
    parse_stored_principal(text)
}

/// The same for existing entries. These can name a group or role that matches no client, such as `Group:*`.
///
/// # Errors
/// The name of a user is invalid.
pub fn parse_stored_principal(text: &str) -> Result<String, String> {
    if is_group_or_role(text) {
        return Ok(text.to_owned());
    }

    let name = text.strip_prefix("User:").unwrap_or(text);
    if name == WILDCARD {
        return Ok("User:*".to_owned());
    }
    if name == Principal::anonymous().name() {
        return Ok(Principal::anonymous().as_str().to_owned());
    }
    let principal = Principal::authenticated(name).map_err(|error| error.to_string())?;
    Ok(principal.as_str().to_owned())
}

/// The word for an operation, such as `describe-configs`.
#[must_use]
pub fn operation_name(operation: Operation) -> String {
    let mut name = String::new();
    for letter in format!("{operation:?}").chars() {
        if letter.is_ascii_uppercase() && !name.is_empty() {
            name.push('-');
        }
        name.push(letter.to_ascii_lowercase());
    }
    name
}

/// Parses the word for an operation, also in Kafka's spellings `DescribeConfigs` and `DESCRIBE_CONFIGS`.
///
/// # Errors
/// No operation has this name.
pub fn parse_operation(text: &str) -> Result<Operation, String> {
    let mut all = Operation::ALL_VALUES.iter().copied();
    let wanted = text.to_lowercase().replace(['_', '-'], "");
    all.find(|operation| operation_name(*operation).replace('-', "") == wanted).ok_or_else(|| {
        let names: Vec<_> = Operation::ALL_VALUES.iter().copied().map(operation_name).collect();
        format!("use one of {}", names.join(", "))
    })
}

/// Resources as they are written in arguments: `topic:orders`, `topic:orders*`, `topic:*` or `cluster`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Resource {
    /// The type.
    pub resource_type: ResourceType,
    /// Whether `name` is a prefix.
    pub pattern: PatternType,
    /// The name or prefix.
    pub name: String,
}

impl Resource {
    /// The resource of an entry.
    #[must_use]
    pub fn of(acl: &Acl) -> Self {
        Self {
            resource_type: acl.resource_type,
            pattern: acl.pattern_type,
            name: acl.resource.to_string(),
        }
    }

    /// Whether an entry has exactly this resource.
    #[must_use]
    pub fn is_of(&self, acl: &Acl) -> bool {
        (self.resource_type, self.pattern) == (acl.resource_type, acl.pattern_type)
            && *self.name == *acl.resource
    }
}

impl FromStr for Resource {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let invalid =
            || "use topic:NAME, topic:PREFIX*, group:NAME, transactional-id:NAME or cluster";
        let (word, name) = text.split_once(':').unwrap_or((text, ""));
        let found = TYPES.iter().find(|(known, _)| *known == word);
        let (_, resource_type) = *found.ok_or_else(invalid)?;
        let (pattern, name) = match (resource_type, name.strip_suffix(WILDCARD)) {
            (ResourceType::Cluster, _) if name.is_empty() => (PatternType::Literal, CLUSTER),
            (ResourceType::Cluster, _) => return Err(invalid().to_owned()),
            (_, Some("")) => (PatternType::Literal, WILDCARD),
            (_, Some(prefix)) => (PatternType::Prefixed, prefix),
            (_, None) if name.is_empty() => return Err(invalid().to_owned()),
            (_, None) => (PatternType::Literal, name),
        };
        Ok(Self { resource_type, pattern, name: name.to_owned() })
    }
}

impl fmt::Display for Resource {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let known = TYPES.iter().find(|(_, resource_type)| *resource_type == self.resource_type);
        match (known, self.pattern) {
            (Some((word, ResourceType::Cluster)), _) => f.write_str(word),
            (Some((word, _)), PatternType::Literal) => write!(f, "{word}:{}", self.name),
            (Some((word, _)), PatternType::Prefixed) => write!(f, "{word}:{}*", self.name),
            // Entries for delegation tokens, which only other clusters have.
            (None, _) => write!(f, "{:?}:{}", self.resource_type, self.name),
        }
    }
}

/// Checks the host of a new entry. Clusters also store hosts that match no client, such as names.
///
/// # Errors
/// It is not an address, a range of addresses, or `*`.
pub fn parse_host(text: &str) -> Result<String, String> {
    let text = text.trim();
    Host::parse(text).map(|_| text.to_owned()).map_err(|error| error.to_string())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn resources_are_written_as_they_are_read() {
        for (text, pattern, name) in [
            ("topic:orders", PatternType::Literal, "orders"),
            ("topic:orders*", PatternType::Prefixed, "orders"),
            ("group:*", PatternType::Literal, "*"),
            ("transactional-id:a:b", PatternType::Literal, "a:b"),
            ("cluster", PatternType::Literal, CLUSTER),
        ] {
            let resource: Resource = text.parse().unwrap();
            assert_eq!((resource.pattern, resource.name.as_str()), (pattern, name), "{text}");
            assert_eq!(resource.to_string(), text);
        }
        for text in ["orders", "topic:", "topic", "cluster:a", "user:a", ""] {
            assert!(text.parse::<Resource>().is_err(), "{text}");
        }
    }

    #[test]
    fn every_operation_has_a_word() {
        assert_eq!(parse_operation("describe-configs"), Ok(Operation::DescribeConfigs));
        assert_eq!(parse_operation("IDEMPOTENT_WRITE"), Ok(Operation::IdempotentWrite));
        for operation in Operation::ALL_VALUES {
            assert_eq!(parse_operation(&operation_name(*operation)), Ok(*operation));
        }
        assert!(parse_operation("reads").unwrap_err().contains("read, write"));
    }

    #[test]
    fn users_can_have_a_type() {
        assert_eq!(parse_principal("ann").unwrap(), "User:ann");
        assert_eq!(parse_principal("User:CN=a,O=b").unwrap(), "User:CN=a,O=b");
        assert_eq!(parse_principal("*").unwrap(), "User:*");
        assert!(parse_principal("").is_err());
    }

    #[test]
    fn groups_and_roles_are_no_users() {
        for text in ["Group:devs", "Group:/eu/Data Team", "Role:payments", "User:Group:devs"] {
            assert_eq!(parse_principal(text).unwrap(), text);
        }
        for text in ["Group:", "Group:*", "Role:a b"] {
            assert!(parse_principal(text).is_err(), "{text}");
            assert_eq!(parse_stored_principal(text).unwrap(), text);
        }
    }
}
