//! `ssl.principal.mapping.rules`: maps the subject of a client certificate to a user name.
//!
//! ```text
//! RULE:pattern/replacement/[LU], …, DEFAULT
//! ```
//! A pattern must match the whole subject, and the first match applies. A subject without a match is
//! rejected. A slash within a part is written `\/`. Patterns and replacements have Java's syntax: `$1` and
//! `${name}` are groups, and a backslash quotes the next character.

use chronik_java_regex::{JavaRegex, OutOfSteps, is_line_break};

use crate::mutations;

/// The work of all rules for one subject, which its client chooses: a few milliseconds.
const STEPS_MAX: usize = 250_000;

/// The rules cannot be parsed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct InvalidRules(String);

fn invalid_syntax(problem: &str) -> InvalidRules {
    InvalidRules(format!(
        "{problem}; write RULE:pattern/replacement/, optionally followed by L or U, or DEFAULT"
    ))
}

/// Parsed mapping rules.
#[derive(Clone, Debug)]
pub struct PrincipalMapping {
    rules: Vec<MappingRule>,
}

#[derive(Clone, Debug)]
enum MappingRule {
    /// The name is the subject.
    Default,
    Replace {
        /// The pattern for the whole subject, and for its parts.
        patterns: Box<[JavaRegex; 2]>,
        replacement: Vec<ReplacementPart>,
        case: LetterCase,
    },
}

#[derive(Clone, Debug, PartialEq, Eq)]
enum ReplacementPart {
    Literal(char),
    Group(usize),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum LetterCase {
    Unchanged,
    Lower,
    Upper,
}

impl PrincipalMapping {
    /// Parses the rules.
    ///
    /// # Errors
    /// See [`InvalidRules`].
    pub fn parse(text: &str) -> Result<Self, InvalidRules> {
        let mut rules = Vec::new();
        let mut rest = text.trim();
        while !rest.is_empty() {
            let (rule, after) = parse_rule(rest)?;
            rules.push(rule);
            let after = after.trim_start();
            rest = match after.strip_prefix(',') {
                Some(next) => next.trim_start(),
                None if after.is_empty() => after,
                None => return Err(invalid_syntax(&format!("unexpected text {after:?}"))),
            };
        }
        Ok(Self { rules })
    }

    /// The user name for a subject; `None` if no rule matches, or one needs too many steps to decide that. A subject
    /// with a line break matches none.
    #[must_use]
    pub fn apply(&self, subject: &str) -> Option<String> {
        if subject.contains(is_line_break) {
            return None;
        }
        let mut steps = STEPS_MAX;
        self.rules.iter().find_map(|rule| rule.apply(subject, &mut steps).transpose())?.ok()
    }
}

fn parse_rule(text: &str) -> Result<(MappingRule, &str), InvalidRules> {
    if let Some(rest) = text.strip_prefix("DEFAULT") {
        return Ok((MappingRule::Default, rest));
    }
    let rule = text.strip_prefix("RULE:").and_then(take_part);
    let parts = rule.and_then(|(pattern, rest)| Some((pattern, take_part(rest)?)));
    let Some((pattern, (replacement, rest))) = parts else {
        return Err(invalid_syntax(&format!("{text:?} is not a rule")));
    };
    let (case, rest) = match (rest.strip_prefix('L'), rest.strip_prefix('U')) {
        (Some(rest), _) => (LetterCase::Lower, rest),
        (_, Some(rest)) => (LetterCase::Upper, rest),
        (None, None) => (LetterCase::Unchanged, rest),
    };
    let [whole, part] = [JavaRegex::whole(pattern), JavaRegex::new(pattern)]
        .map(|compiled| compiled.map_err(|error| InvalidRules(error.to_string())));
    let (whole, part) = (whole?, part?);
    let replacement = parse_replacement(replacement, &part)?;
    Ok((MappingRule::Replace { patterns: Box::new([whole, part]), replacement, case }, rest))
}

/// The text before the next slash that is not quoted, and the text after it.
fn take_part(text: &str) -> Option<(&str, &str)> {
    let mut quoted = false;
    let end = text.find(|c| {
        let ends = c == '/' && !quoted;
        quoted = c == '\\' && !quoted;
        ends
    })?;
    let (part, rest) = text.split_at_checked(end)?;
    Some((part, rest.strip_prefix('/')?))
}

/// Parses a replacement for a pattern. As in Kafka, a number includes as many
/// digits as there are groups for, and a reference to a missing group is literal text.
fn parse_replacement(
    text: &str,
    pattern: &JavaRegex,
) -> Result<Vec<ReplacementPart>, InvalidRules> {
    let groups = pattern.group_count();
    let error = || {
        InvalidRules(format!("invalid replacement `{text}`: a `$` names no group of the pattern"))
    };
    let mut parts = Vec::new();
    let mut chars = text.chars().peekable();
    while let Some(c) = chars.next() {
        match c {
            '\\' => parts.push(ReplacementPart::Literal(chars.next().ok_or_else(error)?)),
            '$' if chars.next_if_eq(&'{').is_some() => {
                let name: String = std::iter::from_fn(|| chars.next_if(|c| *c != '}')).collect();
                chars.next().ok_or_else(error)?;
                parts.push(ReplacementPart::Group(pattern.group_named(&name).ok_or_else(error)?));
            }
            '$' => {
                let mut group = next_digit(&mut chars, usize::MAX, 0).ok_or_else(error)?;
                if group > groups {
                    if groups == 0 {
                        return Err(error());
                    }
                    parts.push(ReplacementPart::Literal('$'));
                    parts.extend(group.to_string().chars().map(ReplacementPart::Literal));
                    continue;
                }
                while let Some(longer) = next_digit(&mut chars, groups, group) {
                    group = longer;
                }
                if mutations::read_group_names() && chars.next_if(|c| c.is_alphabetic()).is_some() {
                    continue;
                }
                parts.push(ReplacementPart::Group(group));
            }
            c => parts.push(ReplacementPart::Literal(c)),
        }
    }
    Ok(parts)
}

/// Extends a decimal number by the next digit, unless it would exceed `max`.
fn next_digit(
    chars: &mut std::iter::Peekable<std::str::Chars<'_>>,
    max: usize,
    number: usize,
) -> Option<usize> {
    let digit = chars.peek()?.to_digit(10)?;
    let longer = number.checked_mul(10)?.checked_add(digit as usize).filter(|n| *n <= max)?;
    chars.next();
    Some(longer)
}

impl MappingRule {
    fn apply(&self, subject: &str, steps: &mut usize) -> Result<Option<String>, OutOfSteps> {
        let Self::Replace { patterns, replacement, case } = self else {
            return Ok(Some(subject.to_owned()));
        };
        let [whole, part] = &**patterns;
        if !whole.finds(subject, steps)? {
            return Ok(None);
        }
        let name = replace_all(part, replacement, subject, steps)?;
        Ok(Some(match case {
            LetterCase::Unchanged => name,
            LetterCase::Lower => name.to_lowercase(),
            LetterCase::Upper => name.to_uppercase(),
        }))
    }
}

/// Java's `replaceAll`. It also replaces an empty match directly after another match: `.*` matches a text twice.
fn replace_all(
    pattern: &JavaRegex,
    replacement: &[ReplacementPart],
    text: &str,
    steps: &mut usize,
) -> Result<String, OutOfSteps> {
    let mut result = String::new();
    let (mut copied, mut from) = (0, 0);
    while let Some(groups) = pattern.groups_at(text, from, steps)?
        && let Some(Some(found)) = groups.first()
    {
        result.push_str(text.get(copied..found.start).unwrap_or_default());
        for part in replacement {
            match part {
                ReplacementPart::Literal(c) => result.push(*c),
                ReplacementPart::Group(group) => {
                    let bytes = groups.get(*group).cloned().flatten();
                    result.push_str(bytes.and_then(|bytes| text.get(bytes)).unwrap_or_default());
                }
            }
        }
        copied = found.end;
        from = copied + usize::from(found.is_empty());
    }
    result.push_str(text.get(copied..).unwrap_or_default());
    Ok(result)
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;

    const SUBJECT: &str = "CN=kafka-admin,OU=Ops,O=Example,C=DE";

    #[test]
    pub(crate) fn names_are_those_of_kafka() {
        for (rules, name) in [
            ("DEFAULT", Some(SUBJECT)),
            ("RULE:^CN=(.*?),OU=.*$/$1/", Some("kafka-admin")),
            ("RULE:^CN=(.*?),OU=(.*?),O=.*$/$1@$2/L", Some("kafka-admin@ops")),
            ("RULE:^CN=(.*?),.*$/$1/U, DEFAULT", Some("KAFKA-ADMIN")),
            ("RULE:^nomatch$/x/,DEFAULT", Some(SUBJECT)),
            ("RULE:.*/guest/", Some("guestguest")),
            ("RULE:(.*)/$1/", Some(SUBJECT)),
            ("RULE:CN=(.*?),O.*/$1x/", Some("kafka-adminx")),
            ("RULE:^CN=(.*?),.*$/$1$2/", Some("kafka-admin$2")),
            ("RULE:^CN=(.*?),.*$/$12/", Some("kafka-admin2")),
            ("RULE:^CN=(.*?),.*$/$01/", Some("kafka-admin")),
            (r"RULE:^.*CN=(.*?),.*$/a\/b$1/", Some("a/bkafka-admin")),
            (r"RULE:^CN=(.*?),.*$/a\\/", Some(r"a\")),
            ("RULE:^CN=(.*?)$/$1/,DEFAULT", Some("kafka-admin,OU=Ops,O=Example,C=DE")),
            ("RULE:^CN=(.*?)[,$].*/$1/L , DEFAULT", Some("kafka-admin")),
            (r"RULE:^CN=([\w-.]+),.*$/$1/", Some("kafka-admin")),
            (r"RULE:(?i)^cn=(?<user>.*?),ou=\QOps\E.*$/${user}/", Some("kafka-admin")),
            ("RULE:^CN=(.*?)(?=,|$).*$/$1/", Some("kafka-admin")),
            ("RULE:(.*)*(?=x)/slow/,DEFAULT", None),
            ("RULE:[^,]*,?/<$0>/", None),
            ("", None),
        ] {
            let mapping = PrincipalMapping::parse(rules).unwrap();
            assert_eq!(mapping.apply(SUBJECT).as_deref(), name, "{rules}");
        }
        let mapping = PrincipalMapping::parse("RULE:CN=(a)[^,]*/$1/").unwrap();
        assert_eq!(mapping.apply("CN=a\nb"), None);
    }

    #[test]
    fn invalid_and_unsupported_rules_are_rejected() {
        for rules in [
            "default",
            "RULE:x",
            "RULE:a/b",
            "RULE:a/b/X",
            "DEFAULT,foo",
            "RULE:a/$1/",
            "RULE:(a)/$/",
            "RULE:(a)/${b}/",
            "RULE:(?x)a/c/",
        ] {
            assert!(PrincipalMapping::parse(rules).is_err(), "{rules}");
        }
    }

    proptest::proptest! {
        #[test]
        fn arbitrary_rules_and_subjects_cause_no_panic(
            pattern in r"[a-c.*?()|$^]{0,6}", replacement in r"[a$0-3\\]{0,5}", subject in "[a-cé]{0,8}",
        ) {
            if let Ok(mapping) = PrincipalMapping::parse(&format!("RULE:{pattern}/{replacement}/")) {
                let _ = mapping.apply(&subject);
            }
        }
    }
}
