//! `bootstrap.scram.credentials`: the first users of a new cluster, in the format of `kafka-storage`.
//!
//! ```text
//! SCRAM-SHA-512=[name=admin,password=secret],SCRAM-SHA-256=[name="b,c",password="x",iterations=8192]
//! ```

use std::num::NonZeroU32;

use chronik_security::sasl::{ITERATIONS_MAX, ITERATIONS_MIN, ScramMechanism};
use chronik_types::Secret;

/// A user that is created together with the cluster.
#[derive(Clone)]
pub struct BootstrapUser {
    /// The user name.
    pub name: String,
    /// The mechanism.
    pub mechanism: ScramMechanism,
    /// The password.
    pub password: Secret,
    /// The number of iterations of the key derivation.
    pub iterations: NonZeroU32,
}

/// Parses the value. The error contains no part of it, because it has passwords.
pub(crate) fn parse(text: &str) -> Result<Vec<BootstrapUser>, &'static str> {
    const SYNTAX: &str = "write SCRAM-SHA-512=[name=NAME,password=PASSWORD]; a value with a comma or a \
                          bracket needs quotation marks, and iterations must be 4096 to 16384";
    let mut users = Vec::new();
    let mut rest = text.trim();
    while !rest.is_empty() {
        let (user, after) = user(rest).ok_or(SYNTAX)?;
        users.push(user);
        rest = after.trim_start_matches([',', ' ', '\n', '\t']);
    }
    Ok(users)
}

fn user(text: &str) -> Option<(BootstrapUser, &str)> {
    let (mechanism, mut rest) = text.split_once("=[")?;
    let mechanism = [ScramMechanism::Sha256, ScramMechanism::Sha512]
        .into_iter()
        .find(|known| known.name() == mechanism.trim())?;
    let (mut name, mut password, mut iterations) =
        (None, None, u32::try_from(ITERATIONS_MIN).ok()?);
    loop {
        let (key, after) = rest.split_once('=')?;
        let (value, after) = value(after)?;
        match key.trim() {
            "name" => name = Some(value).filter(|name| !name.is_empty()),
            "password" => password = Some(Secret::new(value)),
            "iterations" => {
                let range = ITERATIONS_MIN..=ITERATIONS_MAX;
                let number = value.parse().ok().filter(|number| range.contains(number))?;
                iterations = u32::try_from(number).ok()?;
            }
            _ => return None,
        }
        if let Some(after) = after.strip_prefix(']') {
            let iterations = NonZeroU32::new(iterations)?;
            let user = BootstrapUser { name: name?, mechanism, password: password?, iterations };
            return Some((user, after));
        }
        rest = after.strip_prefix(',')?;
    }
}

/// A value, which can be in quotation marks, and the text after it.
fn value(text: &str) -> Option<(String, &str)> {
    let Some(quoted) = text.strip_prefix('"') else {
        let end = text.find([',', ']'])?;
        let (value, rest) = text.split_at_checked(end)?;
        return Some((value.to_owned(), rest));
    };
    let mut value = String::new();
    let mut chars = quoted.chars();
    loop {
        match chars.next()? {
            '"' => return Some((value, chars.as_str())),
            '\\' => value.push(chars.next()?),
            c => value.push(c),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn users_are_parsed_as_by_kafka_storage() {
        let text = r#"SCRAM-SHA-512=[name=admin,password=a b], SCRAM-SHA-256=[name="b,]",password="x\"y",iterations=8192]"#;
        let users = parse(text).unwrap();
        let shown: Vec<_> = users
            .iter()
            .map(|user| {
                (&*user.name, user.mechanism.code(), user.password.expose(), user.iterations.get())
            })
            .collect();
        assert_eq!(shown, [("admin", 2, "a b", 4096), ("b,]", 1, "x\"y", 8192)]);
        for invalid in [
            "admin",
            "PLAIN=[name=a,password=b]",
            "SCRAM-SHA-256=[name=a]",
            "SCRAM-SHA-256=[name=,password=b]",
            "SCRAM-SHA-256=[name=a,password=b,iterations=1]",
            "SCRAM-SHA-256=[name=a,password=b",
        ] {
            assert!(parse(invalid).is_err(), "{invalid}");
        }
    }
}
