//! The claim of a token that has the groups of its user.

use serde_json::{Map, Value};

use crate::{Groups, InvalidGroups, mutations};

/// The groups in the claim with this name. Providers omit the claim for a user without groups.
pub(super) fn read(claims: &Map<String, Value>, name: &str) -> Result<Groups, InvalidGroups> {
    if has_reference(claims, name) && !mutations::ignore_group_overage() {
        return Err(InvalidGroups::Overage);
    }

    match find(claims, name)? {
        None | Some(Value::Null) => Ok(Groups::default()),
        Some(Value::String(text)) if text.is_empty() => Ok(Groups::default()),
        // The name of one group in a directory has commas too, as in `CN=devs,OU=a`.
        Some(Value::String(text)) if text.contains(',') && !text.contains('=') => {
            Err(InvalidGroups::Joined)
        }
        Some(Value::String(group)) => Groups::new([group]),
        Some(Value::Array(list)) => {
            let names: Option<Vec<&str>> = list.iter().map(Value::as_str).collect();
            Groups::new(names.ok_or(InvalidGroups::Malformed)?)
        }
        Some(_) => Err(InvalidGroups::Malformed),
    }
}

/// The field with exactly this name, or else a nested one. Any dot can be a part of a name, as in a URL.
fn find<'a>(
    object: &'a Map<String, Value>,
    name: &str,
) -> Result<Option<&'a Value>, InvalidGroups> {
    if let Some(value) = object.get(name) {
        return Ok(Some(value));
    }

    for (key, value) in object {
        let Some(rest) = below(key, name) else { continue };
        let found = match value {
            Value::Object(inner) => find(inner, rest)?,
            Value::Null => None,
            _ => return Err(InvalidGroups::Malformed),
        };
        if found.is_some() {
            return Ok(found);
        }
    }
    Ok(None)
}

/// The rest of a name that leads into the field `key`.
fn below<'n>(key: &str, name: &'n str) -> Option<&'n str> {
    name.strip_prefix(key)?.strip_prefix('.')
}

/// Whether the provider has left groups out: as a distributed claim of OpenID Connect, or with Entra's `hasgroups`.
///
/// Entra can emit groups in another claim, such as `roles`, and a token does not show whether it does. So a reference
/// for `groups` counts for a claim of any name.
fn has_reference(claims: &Map<String, Value>, name: &str) -> bool {
    let has_flag = claims
        .get("hasgroups")
        .is_some_and(|flag| !matches!(flag, Value::Null | Value::Bool(false)));
    let concerns_groups = |key: &str| key == "groups" || key == name || below(key, name).is_some();
    let references = claims.get("_claim_names").and_then(Value::as_object);
    has_flag || references.is_some_and(|names| names.keys().any(|key| concerns_groups(key)))
}

#[cfg(test)]
pub(crate) mod tests {
    use serde_json::json;

    use super::*;
    use crate::GROUPS_MAX;

    fn groups(name: &str, claims: &Value) -> Result<String, InvalidGroups> {
        let groups = read(claims.as_object().unwrap(), name)?;
        Ok(groups.names().collect::<Vec<_>>().join("|"))
    }

    #[test]
    fn claims_are_found_by_their_name_or_path() {
        for (name, claims, expected) in [
            ("groups", json!({"groups": ["b", "a", "b"]}), "a|b"),
            ("groups", json!({"groups": ["a, b"]}), "a, b"),
            ("groups", json!({"groups": "CN=a,OU=b"}), "CN=a,OU=b"),
            ("groups", json!({"groups": ""}), ""),
            ("groups", json!({"groups": null}), ""),
            ("groups", json!({"hasgroups": false, "_claim_names": {"address": "src1"}}), ""),
            ("realm_access.roles", json!({"realm_access": {"roles": ["a"]}}), "a"),
            ("realm_access.roles", json!({"realm_access": {}}), ""),
            ("https://id.example/groups", json!({"https://id.example/groups": ["a"]}), "a"),
            ("apps.my.app.roles", json!({"apps": {"my": {}, "my.app": {"roles": "a"}}}), "a"),
            ("a.b", json!({"a.b": "exact", "a": {"b": "nested"}}), "exact"),
        ] {
            assert_eq!(groups(name, &claims), Ok(expected.to_owned()), "{claims}");
        }
    }

    #[test]
    pub(crate) fn incomplete_groups_are_refused() {
        use InvalidGroups::{Joined, Malformed, Name, Overage, TooMany};
        let many = |count: usize| (0..count).map(|n| n.to_string()).collect::<Vec<_>>();
        assert!(groups("groups", &json!({"groups": many(GROUPS_MAX)})).is_ok());

        for (name, claims, expected) in [
            ("groups", json!({"groups": many(GROUPS_MAX + 1)}), TooMany),
            ("groups", json!({"groups": ["a", 1]}), Malformed),
            ("groups", json!({"groups": {"a": true}}), Malformed),
            ("a.b", json!({"a": [{"b": "c"}]}), Malformed),
            ("groups", json!({"groups": ["a", ""]}), Name),
            ("groups", json!({"groups": "*"}), Name),
            ("groups", json!({"groups": "a,b"}), Joined),
            ("groups", json!({"_claim_names": {"groups": "src1"}}), Overage),
            ("groups", json!({"hasgroups": true}), Overage),
            ("groups", json!({"hasgroups": "true"}), Overage),
            ("roles", json!({"roles": ["a"], "_claim_names": {"groups": "src1"}}), Overage),
            ("roles", json!({"_claim_names": {"roles": "src1"}}), Overage),
            ("a.b", json!({"_claim_names": {"a": "src1"}}), Overage),
        ] {
            assert_eq!(groups(name, &claims), Err(expected), "{claims}");
        }
    }
}
