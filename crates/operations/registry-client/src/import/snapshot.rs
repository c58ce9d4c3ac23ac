//! The versions and settings of a registry.

use std::collections::{BTreeMap, BTreeSet};

use chronik_admin::explanation::Cause;
use chronik_registry::api::{Config, Mode, SchemaBody};
use futures_util::{StreamExt as _, TryStreamExt as _, stream};

use crate::{CONCURRENCY, Registry, Result, Version, context_of, referenced_subject};

/// The scope whose settings apply to all contexts.
pub(super) const GLOBAL: &str = ":.__GLOBAL:";

/// Identifies a version in a registry.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Key {
    pub subject: String,
    pub version: i32,
}

/// A version with its schema.
pub(super) struct Stored {
    pub id: i32,
    pub is_deleted: bool,
    pub body: SchemaBody,
}

/// All that a user can read in a registry.
#[derive(Default)]
pub struct Snapshot {
    pub(super) versions: BTreeMap<Key, Stored>,
    /// The subjects and contexts whose settings are read.
    pub(super) scopes: BTreeSet<String>,
    pub(super) configs: BTreeMap<String, Config>,
    pub(super) modes: BTreeMap<String, Mode>,
}

impl Snapshot {
    /// Reads a registry, only with GET requests. With `source`, it reads the settings of the scopes that this has.
    ///
    /// # Errors
    /// A request has failed.
    pub async fn read(registry: &Registry, source: Option<&Self>) -> Result<Self> {
        let subjects = registry.subjects(true).await?;
        let scopes = match source {
            Some(source) => source.scopes.clone(),
            None => scopes(registry, &subjects).await?,
        };

        let numbers = stream::iter(&subjects).map(|subject| async move {
            let all = registry.versions(subject, true).await?;
            let live = registry.versions(subject, false).await?;
            let numbers = all.union(&live).map(|number| (*number, !live.contains(number)));
            Result::<_>::Ok(Vec::from_iter(numbers.map(|version| (subject.clone(), version))))
        });
        let numbers: Vec<_> = numbers.buffered(CONCURRENCY).try_concat().await?;

        let versions = stream::iter(numbers).map(|(subject, (number, is_deleted))| async move {
            let body = registry.version(&subject, Version::Number(number)).await;
            let body = body.map_err(|error| error.about(format!("{subject} version {number}")))?;
            let stored = Stored { id: body.id.unwrap_or_default(), is_deleted, body };
            Result::<_>::Ok((Key { subject, version: number }, stored))
        });
        let versions = versions.buffered(CONCURRENCY).try_collect().await?;

        let settings = stream::iter(scopes.clone()).map(|scope| async move {
            let config = if_supported(&scope, registry.own_config(&scope).await)?;
            let mode = if_supported(&scope, registry.own_mode(&scope).await)?;
            Result::<_>::Ok((scope, config, mode))
        });
        let settings: Vec<_> = settings.buffered(CONCURRENCY).try_collect().await?;

        let mut snapshot = Self { versions, scopes, ..Self::default() };
        for (scope, config, mode) in settings {
            if let Some(config) = config {
                snapshot.configs.insert(scope.clone(), config);
            }
            if let Some(mode) = mode {
                snapshot.modes.insert(scope, mode);
            }
        }
        Ok(snapshot)
    }

    /// All versions in the order of their IDs, except that each follows those that it references.
    pub(super) fn in_order(&self) -> Vec<(&Key, &Stored)> {
        // A depth-first search. Each version returns to the stack once, below its references.
        let mut pending: Vec<_> = self.versions.iter().map(|entry| (entry, false)).collect();
        pending.sort_by_key(|((key, stored), _)| std::cmp::Reverse((stored.id, *key)));

        let mut visited = BTreeSet::new();
        let mut ordered = Vec::new();
        while let Some(((key, stored), are_references_ordered)) = pending.pop() {
            if are_references_ordered {
                ordered.push((key, stored));
            } else if visited.insert(key) {
                pending.push(((key, stored), true));
                let referenced = stored.body.references.iter().filter_map(|reference| {
                    let subject = referenced_subject(&key.subject, reference);
                    self.versions.get_key_value(&Key { subject, version: reference.version })
                });
                pending.extend(referenced.map(|entry| (entry, false)));
            }
        }
        ordered
    }
}

/// The subjects and all contexts, also those without subjects.
async fn scopes(registry: &Registry, subjects: &BTreeSet<String>) -> Result<BTreeSet<String>> {
    let listed = registry.get::<Option<Vec<String>>>("/contexts".to_owned()).await;
    let listed = if_supported("", listed)?.unwrap_or_default();
    let listed = listed.iter().map(|name| context_of(&format!(":{name}:")).to_owned());
    let contexts = subjects.iter().map(|subject| context_of(subject)).chain(["", GLOBAL]);
    Ok(subjects.iter().cloned().chain(contexts.map(str::to_owned)).chain(listed).collect())
}

/// `None` if the registry lacks the route or rejects the name of a context. Not all have contexts and modes.
fn if_supported<T>(scope: &str, result: Result<Option<T>>) -> Result<Option<T>> {
    let Err(error) = result else { return result };
    // Hosted registries reserve the global context.
    let is_reserved = scope == GLOBAL && error.cause == Cause::NotAuthorized;
    if error.is_unsupported() || is_reserved {
        return Ok(None);
    }
    Err(if scope.is_empty() { error } else { error.about(format!("settings of {scope}")) })
}
