//! Lookups: requests without which a tool can still do its job, and the list of what it could not check.
//!
//! **Invariant:** a [`Lookup`] has no default. Its value is reached by a `match`, by [`Lookup::or_fail`], or by
//! [`Lookup::or_note`], which records the reason if there is none.

use std::time::Duration;

use chronik_client::Rejection;
use chronik_types::ErrorCode;
use serde::Serialize;
use utoipa::ToSchema;

use crate::{
    Error,
    explanation::{Cause, Explanation},
};

/// The result of a lookup. A cause is a clause without a final period.
#[derive(Clone, Debug, PartialEq, Eq)]
#[must_use]
pub enum Lookup<T> {
    /// The cluster has answered.
    Known(T),
    /// The user lacks a right.
    NotPermitted(String),
    /// The cluster has failed, or does not tell.
    Unavailable(String),
}

/// What a tool could not check, in the order of its lookups.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, ToSchema)]
pub struct Unchecked(Vec<UncheckedItem>);

/// Something that a tool could not check.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, ToSchema)]
pub struct UncheckedItem {
    /// The object of "could not check", such as `the sizes`.
    pub what: String,
    /// The kind of the cause.
    pub reason: UncheckedReason,
    /// The missing right, or the failure.
    pub cause: String,
}

/// The reason why a lookup has no value.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum UncheckedReason {
    /// The user lacks a right.
    NotPermitted,
    /// The cluster has failed, or does not tell.
    Unavailable,
}

impl<T> Lookup<T> {
    /// The value. Without one, `what` is added to `unchecked`.
    pub fn or_note(self, what: &str, unchecked: &mut Unchecked) -> Option<T> {
        let (reason, cause) = match self {
            Self::Known(value) => return Some(value),
            Self::NotPermitted(cause) => (UncheckedReason::NotPermitted, cause),
            Self::Unavailable(cause) => (UncheckedReason::Unavailable, cause),
        };
        unchecked.add(UncheckedItem { what: what.to_owned(), reason, cause });
        None
    }

    /// The value, where the result depends on it.
    ///
    /// # Errors
    /// There is none.
    pub fn or_fail(self, what: &str) -> Result<T, Error> {
        match self {
            Self::Known(value) => Ok(value),
            Self::NotPermitted(cause) => {
                let rejection = Rejection::from(ErrorCode::ClusterAuthorizationFailed);
                Err(rejection.about(format!("could not check {what} ({cause})")))
            }
            Self::Unavailable(cause) => {
                let rejection =
                    Rejection { code: ErrorCode::BrokerNotAvailable, message: Some(cause) };
                Err(rejection.about(format!("could not check {what}")))
            }
        }
    }

    /// Converts the value.
    pub fn map<U>(self, convert: impl FnOnce(T) -> U) -> Lookup<U> {
        self.and_then(|value| Lookup::Known(convert(value)))
    }

    /// Continues with a step that can lack a value too.
    pub fn and_then<U>(self, next: impl FnOnce(T) -> Lookup<U>) -> Lookup<U> {
        match self {
            Self::Known(value) => next(value),
            Self::NotPermitted(cause) => Lookup::NotPermitted(cause),
            Self::Unavailable(cause) => Lookup::Unavailable(cause),
        }
    }

    /// The lookup, unless it takes longer than `limit`.
    pub async fn within(limit: Duration, lookup: impl Future<Output = Self>) -> Self {
        let late = |_| Self::Unavailable(format!("no response within {} s", limit.as_secs_f64()));
        tokio::time::timeout(limit, lookup).await.unwrap_or_else(late)
    }

    fn failed(cause: Cause, message: &str) -> Self {
        let message = message.trim_end_matches('.').to_owned();
        match cause {
            Cause::NotAuthorized => Self::NotPermitted(message),
            _ => Self::Unavailable(message),
        }
    }
}

impl<T, E: Into<Explanation>> From<Result<T, E>> for Lookup<T> {
    fn from(result: Result<T, E>) -> Self {
        match result.map_err(Into::into) {
            Ok(value) => Self::Known(value),
            Err(Explanation { cause, message, .. }) => Self::failed(cause, &message),
        }
    }
}

impl<'a> FromIterator<&'a Self> for Unchecked {
    fn from_iter<I: IntoIterator<Item = &'a Self>>(parts: I) -> Self {
        let mut all = Self::default();
        parts.into_iter().for_each(|part| all.include(part));
        all
    }
}

impl Unchecked {
    /// Whether everything was checked.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Whether this could not be checked.
    #[must_use]
    pub fn contains(&self, what: &str) -> bool {
        self.0.iter().any(|item| item.what == what)
    }

    /// Ends a job that can do without what the cluster does not tell, but not without a right.
    ///
    /// # Errors
    /// A lookup was not permitted.
    pub fn or_fail_if_refused(&self) -> Result<(), Error> {
        let refused = self.0.iter().find(|item| item.reason == UncheckedReason::NotPermitted);
        refused.map_or(Ok(()), |item| Lookup::NotPermitted(item.cause.clone()).or_fail(&item.what))
    }

    /// Adds the items of another list.
    pub fn include(&mut self, other: &Self) {
        other.0.iter().for_each(|item| self.add(item.clone()));
    }

    /// One warning for each cause, such as `could not check the sizes: this needs Describe on the cluster.`
    #[must_use]
    pub fn warnings(&self) -> Vec<String> {
        self.clauses().map(|clause| format!("could not check {clause}.")).collect()
    }

    /// The same as sentences.
    #[must_use]
    pub fn sentences(&self) -> Vec<String> {
        self.clauses().map(|clause| format!("Could not check {clause}.")).collect()
    }

    /// A lookup for each of many topics keeps only its first cause.
    fn add(&mut self, item: UncheckedItem) {
        if !self.contains(&item.what) {
            self.0.push(item);
        }
    }

    fn clauses(&self) -> impl Iterator<Item = String> {
        let mut by_cause: Vec<(&str, Vec<&str>)> = Vec::new();
        for UncheckedItem { what, cause, .. } in &self.0 {
            match by_cause.iter_mut().find(|(known, _)| known == cause) {
                Some((_, objects)) => objects.push(what),
                None => by_cause.push((cause, vec![what])),
            }
        }
        by_cause.into_iter().map(|(cause, objects)| match objects.as_slice() {
            [first @ .., last] if !first.is_empty() => {
                format!("{} and {last}: {cause}", first.join(", "))
            }
            _ => format!("{}: {cause}", objects.concat()),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_refusal_and_a_failure_differ_and_are_named_once() {
        let lookup = |code| Lookup::<()>::from(Err(Rejection::from(code).about("topic a")));
        let refused = lookup(ErrorCode::TopicAuthorizationFailed);
        let failed = lookup(ErrorCode::LeaderNotAvailable);
        assert!(matches!(refused, Lookup::NotPermitted(_)));
        assert!(matches!(failed, Lookup::Unavailable(_)));

        let mut unchecked = Unchecked::default();
        assert_eq!(Lookup::Known(1).or_note("the number", &mut unchecked), Some(1));
        for what in ["the sizes", "the sizes", "the settings"] {
            refused.clone().or_note(what, &mut unchecked);
        }
        failed.or_note("the ends", &mut unchecked);

        let expected = [
            "Could not check the sizes and the settings: topic a: not authorized.",
            "Could not check the ends: topic a: no replica can become leader.",
        ];
        assert_eq!(unchecked.sentences(), expected);
    }
}
