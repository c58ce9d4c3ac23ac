//! The line that stands for a change in a plan, a warning or a log.

use std::fmt;

use chronik_admin::text::plain;
use serde::Serialize;

/// What a change does with its object.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Kind {
    /// The object is new.
    Create,
    /// One of its values changes.
    Set,
    /// The object is deleted.
    Delete,
}

/// A change as text, such as `~ orders partitions 2 -> 4`. It has no passwords and no control characters.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Line {
    /// The meaning of its sign.
    pub kind: Kind,
    /// The sign and the object, such as `~ orders`.
    pub heading: String,
    /// The rest, in which each word follows a space.
    pub details: String,
}

impl Line {
    pub(crate) fn new(kind: Kind, object: &str, details: &str) -> Self {
        let sign = match kind {
            Kind::Create => '+',
            Kind::Set => '~',
            Kind::Delete => '-',
        };
        Self { kind, heading: format!("{sign} {}", plain(object)), details: plain(details) }
    }
}

impl fmt::Display for Line {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}{}", self.heading, self.details)
    }
}

/// The details of a key whose value changes; `None` is the default.
pub(crate) fn change_of_key(key: &str, old: Option<&str>, new: Option<&str>) -> String {
    format!(" {key} {} -> {}", old.unwrap_or("default"), new.unwrap_or("default"))
}
