//! Names of subjects and contexts.
//!
//! A context is written as the prefix of its subjects: `:.name:`, or nothing for the default one.
//! A *scope* is a subject or a context, as settings have one.

use std::borrow::Cow;
use std::sync::Arc;

use crate::{Error, code};

/// A normalized scope. The indexes of an image share it.
pub(crate) type Name = Arc<str>;

/// The context whose settings apply to all others.
pub(crate) const GLOBAL: &str = ":.__GLOBAL:";
/// All contexts, in the prefix of a list.
pub(crate) const ALL_CONTEXTS: &str = ":*:";
/// The subject whose configuration record has the highest ID of its context.
pub(crate) const HIGHEST_ID: &str = "__highest_id";
/// The longest name of a new subject, with its context.
const NAME_BYTES_MAX: usize = 1024;
/// The most characters of an invalid name in its error message.
const SHOWN_CHARS_MAX: usize = 100;

/// The context and the name within it.
pub(crate) fn split(scope: &str) -> (&str, &str) {
    let end = scope.strip_prefix(":.").and_then(|rest| rest.find(':')).map_or(0, |at| at + 3);
    scope.split_at_checked(end).unwrap_or(("", scope))
}

pub(crate) fn context_of(scope: &str) -> &str {
    split(scope).0
}

pub(crate) fn is_context(scope: &str) -> bool {
    split(scope).1.is_empty()
}

/// The one spelling of a scope: the default context has no prefix, the others end with a colon.
pub(crate) fn normalize(mut scope: &str) -> Cow<'_, str> {
    while let Some(rest) = scope.strip_prefix(":.:") {
        scope = rest;
    }
    match scope {
        ":." => "".into(),
        _ if scope.starts_with(":.") && context_of(scope).is_empty() => format!("{scope}:").into(),
        _ => scope.into(),
    }
}

/// The scope that `name` means within a context. A context in `name` takes precedence.
pub(crate) fn qualify<'a>(context: &str, name: &'a str) -> Cow<'a, str> {
    if context.is_empty() || name.starts_with(":.") {
        normalize(name)
    } else {
        format!("{context}{name}").into()
    }
}

/// The context that is written as `name`, `.name` or `:.name:`.
pub(crate) fn parse_context(text: &str) -> Option<String> {
    let name = text.strip_prefix(':').unwrap_or(text);
    let name = name.strip_suffix(':').unwrap_or(name);
    let name = name.strip_prefix('.').unwrap_or(name);
    (!name.contains(':')).then(|| normalize(&format!(":.{name}:")).into_owned())
}

/// The context as lists and records name it: `.name`, or `.` for the default one.
pub(crate) fn context_name(context: &str) -> &str {
    if context.is_empty() { "." } else { context.trim_matches(':') }
}

/// The topic whose access control entries apply to a subject. A context has none.
pub(crate) fn topic_of(scope: &str) -> Option<&str> {
    let name = split(scope).1;
    let topic = name.strip_suffix("-value").or_else(|| name.strip_suffix("-key")).unwrap_or(name);
    (!name.is_empty()).then_some(topic)
}

/// Checks the name of a scope that gets a setting.
pub(crate) fn check_scope(scope: &str) -> Result<(), Error> {
    let reason = if scope.len() > NAME_BYTES_MAX {
        format!("it has more than {NAME_BYTES_MAX} bytes")
    } else if scope.contains(char::is_control) {
        "it contains a control character".to_owned()
    } else if scope.starts_with(ALL_CONTEXTS) {
        format!("{ALL_CONTEXTS} is only valid in subjectPrefix")
    } else if [HIGHEST_ID, "__GLOBAL", "__EMPTY"].contains(&split(scope).1) {
        "the name is reserved".to_owned()
    } else {
        return Ok(());
    };
    Err(invalid(scope, &reason))
}

/// Checks the name of a subject that gets a version.
pub(crate) fn check_subject(subject: &str) -> Result<(), Error> {
    check_scope(subject)?;
    if is_context(subject) {
        Err(invalid(subject, "no name follows the context"))
    } else if context_of(subject) == GLOBAL {
        Err(invalid(subject, "this context has only settings"))
    } else {
        Ok(())
    }
}

fn invalid(scope: &str, reason: &str) -> Error {
    let start: String = scope.chars().take(SHOWN_CHARS_MAX).collect();
    Error::new(code::INVALID_SUBJECT, format!("The subject {start:?} is invalid: {reason}."))
}
