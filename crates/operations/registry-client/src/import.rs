//! The copy of one registry into another, with the same IDs and versions.
//!
//! A plan is the difference between two snapshots. Therefore an import keeps no state, and can be repeated after an
//! interruption or after changes in the source. Until it is complete, the mode IMPORT keeps clients from taking IDs.

mod snapshot;

use std::collections::{BTreeMap, BTreeSet};

use chronik_admin::explanation::Cause;
use chronik_registry::api::{Config, Mode, SchemaBody};
use serde::Serialize;

pub use self::snapshot::Snapshot;
use self::snapshot::{GLOBAL, Key, Stored};
use super::{Error, Registry, Result, context_of};

/// The changes that give a target all that a source has.
pub struct Plan<'a> {
    source: &'a Snapshot,
    target: &'a Snapshot,
    additions: Vec<(&'a Key, &'a Stored)>,
    deletions: Vec<&'a Key>,
    /// The modes at the end; `None` removes one.
    modes: BTreeMap<&'a str, Option<Mode>>,
}

/// The size of a source, and of the changes in the target.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Summary {
    /// The subjects of the source, soft-deleted ones included.
    pub subjects: usize,
    /// Their versions.
    pub versions: usize,
    /// The versions that the target lacks.
    pub copied_versions: usize,
    /// The versions that are soft-deleted in the source, but not yet in the target.
    pub deleted_versions: usize,
    /// The subjects and contexts whose configuration differs.
    pub configurations: usize,
    /// The subjects and contexts whose mode changes.
    pub modes: usize,
}

impl Summary {
    /// Whether the target changes.
    #[must_use]
    pub fn has_changes(&self) -> bool {
        self.copied_versions + self.deleted_versions + self.configurations + self.modes > 0
    }
}

impl<'a> Plan<'a> {
    /// Compares two snapshots. With `keeps_import_mode`, the target accepts no schemas of clients afterwards.
    #[must_use]
    pub fn new(source: &'a Snapshot, target: &'a Snapshot, keeps_import_mode: bool) -> Self {
        let ordered = source.in_order();
        let is_deletion = |(key, stored): &&(&Key, &Stored)| {
            stored.is_deleted && target.versions.get(*key).is_none_or(|there| !there.is_deleted)
        };
        // In reverse order, each version is deleted before the versions that it references.
        let deletions = ordered.iter().rev().filter(is_deletion).map(|(key, _)| *key).collect();
        let additions: Vec<_> =
            ordered.into_iter().filter(|(key, _)| !target.versions.contains_key(*key)).collect();

        let mode = |scope: &'a String| {
            let theirs = source.modes.get(scope).copied();
            let own = target.modes.get(scope).copied();
            let mode = match theirs {
                _ if scope == GLOBAL => own,
                _ if keeps_import_mode && is_context(scope) => Some(Mode::Import),
                Some(Mode::ReadOnly | Mode::ReadOnlyOverride) if !is_context(scope) => theirs,
                // The target can be the source under another address.
                Some(Mode::Import) if additions.is_empty() => own,
                _ => own.filter(|mode| *mode != Mode::Import),
            };
            (scope.as_str(), mode)
        };
        let modes = source.scopes.iter().map(mode).collect();
        Self { source, target, additions, deletions, modes }
    }

    /// The versions that cannot be copied, because the target has given their number or ID to another schema.
    #[must_use]
    pub fn conflicts(&self) -> Vec<String> {
        let by_id = self.target.versions.iter();
        let by_id: BTreeMap<_, _> = by_id
            .map(|(key, there)| ((context_of(&key.subject), there.id), (key, there)))
            .collect();

        let conflict = |(key, stored): (&Key, &Stored)| {
            let Key { subject, version: number } = key;
            let id = stored.id;
            if let Some(there) = self.target.versions.get(key).filter(|there| there.id != id) {
                let other = there.id;
                return Some(format!(
                    "{subject} version {number} has ID {id}, but here ID {other}"
                ));
            }

            let (Key { subject: owner, version }, there) = by_id.get(&(context_of(subject), id))?;
            (!is_same_text(&stored.body, &there.body)).then(|| {
                format!(
                    "{subject} version {number} has ID {id}, which here is another schema: {owner} \
                     version {version}"
                )
            })
        };
        self.source.versions.iter().filter_map(conflict).collect()
    }

    /// The contexts that are read-only in the source. That mode usually serves the migration, and is not copied.
    #[must_use]
    pub fn frozen_contexts(&self) -> Vec<&'a str> {
        let is_frozen = |(scope, mode): &(&String, &Mode)| {
            is_context(scope) && matches!(mode, Mode::ReadOnly | Mode::ReadOnlyOverride)
        };
        self.source.modes.iter().filter(is_frozen).map(|(scope, _)| scope.as_str()).collect()
    }

    /// The numbers of the changes.
    #[must_use]
    pub fn summary(&self) -> Summary {
        let subjects: BTreeSet<_> = self.source.versions.keys().map(|key| &key.subject).collect();
        Summary {
            subjects: subjects.len(),
            versions: self.source.versions.len(),
            copied_versions: self.additions.len(),
            deleted_versions: self.deletions.len(),
            configurations: self.configs(self.target).count(),
            modes: self.changed_modes(self.target).count(),
        }
    }

    /// The configurations of the source that have a field which `target` lacks.
    fn configs(&self, target: &Snapshot) -> impl Iterator<Item = (&'a String, &'a Config)> {
        self.source.configs.iter().filter(move |(scope, config)| {
            let there = target.configs.get(*scope).map(Config::to_update).unwrap_or_default();
            let fields = config.to_update();
            let mut fields = fields.as_object().into_iter().flatten();
            fields.any(|(name, value)| there.get(name) != Some(value))
        })
    }

    fn changed_modes(&self, target: &Snapshot) -> impl Iterator<Item = (&'a str, Option<Mode>)> {
        let modes = self.modes.iter().map(|(scope, mode)| (*scope, *mode));
        modes.filter(move |(scope, mode)| target.modes.get(*scope) != mode.as_ref())
    }

    /// Changes the target. Returns the errors of single versions and settings; with any, it stays in the mode IMPORT.
    ///
    /// # Errors
    /// The target does not respond, or denies the import.
    pub async fn apply(&self, registry: &Registry) -> Result<Vec<Error>> {
        self.enter_import_mode(registry).await?;

        let mut errors = Vec::new();
        for (key, stored) in &self.additions {
            let body = SchemaBody {
                id: Some(stored.id),
                version: Some(key.version),
                schema_type: stored.body.schema_type.clone(),
                references: stored.body.references.clone(),
                metadata: stored.body.metadata.clone(),
                rule_set: stored.body.rule_set.clone(),
                schema: stored.body.schema.clone(),
                ..SchemaBody::default()
            };
            collect(&mut errors, &title(key), registry.register(&key.subject, &body, false).await)?;
        }
        // A deleted version could not be referenced when the import is repeated.
        if !errors.is_empty() {
            return Ok(errors);
        }

        // The source has deleted these versions. The deletion is soft, so their records stay
        // readable.
        for key in &self.deletions {
            collect(
                &mut errors,
                &title(key),
                registry.delete(&key.subject, Some(key.version), false).await,
            )?;
        }

        // Some registries remove the settings of a subject together with its last version.
        let imported = Snapshot::read(registry, Some(self.source)).await?;
        for (key, stored) in &self.additions {
            if imported.versions.get(*key).is_none_or(|there| there.id != stored.id) {
                let text = format!("the registry has not stored it with ID {}", stored.id);
                errors.push(Error::new(Cause::Other, text).about(title(key)));
            }
        }

        for (scope, config) in self.configs(&imported) {
            let object = format!("configuration of {scope}");
            collect(&mut errors, &object, registry.set_config(scope, config).await)?;
        }

        if errors.is_empty() {
            self.set_final_modes(registry, &imported).await?;
        }
        Ok(errors)
    }

    /// Sets the modes of the subjects first, because the mode of a context lets clients in again.
    async fn set_final_modes(&self, registry: &Registry, imported: &Snapshot) -> Result<()> {
        let mut modes: Vec<_> = self.changed_modes(imported).collect();
        modes.sort_by_key(|(scope, _)| is_context(scope));
        for (scope, mode) in modes {
            match mode {
                Some(mode) => registry.set_mode(scope, mode, true).await?,
                None => registry.unset_mode(scope).await?,
            }
        }
        Ok(())
    }

    /// Sets the mode of the contexts that change, and of their changing subjects that have a mode of their own.
    async fn enter_import_mode(&self, registry: &Registry) -> Result<()> {
        let keys = self.additions.iter().map(|(key, _)| *key).chain(self.deletions.iter().copied());
        let configured = self.configs(self.target).map(|(scope, _)| scope.as_str());
        let changing = keys.map(|key| key.subject.as_str()).chain(configured);
        let mut scopes = BTreeSet::new();
        for scope in changing.filter(|scope| *scope != GLOBAL) {
            scopes.insert(context_of(scope));
            if self.target.modes.contains_key(scope) {
                scopes.insert(scope);
            }
        }

        for scope in scopes {
            if self.target.modes.get(scope) != Some(&Mode::Import) {
                registry.set_mode(scope, Mode::Import, true).await?;
            }
        }
        Ok(())
    }
}

fn is_context(scope: &str) -> bool {
    context_of(scope) == scope
}

fn title(key: &Key) -> String {
    format!("{} version {}", key.subject, key.version)
}

/// Other registries change the white space of an imported text.
fn is_same_text(one: &SchemaBody, other: &SchemaBody) -> bool {
    let is_kept = |byte: &u8| !byte.is_ascii_whitespace();
    one.schema.bytes().filter(is_kept).eq(other.schema.bytes().filter(is_kept))
}

/// Keeps the error of one object, and returns one that the next request would have too.
fn collect<T>(errors: &mut Vec<Error>, object: &str, result: Result<T>) -> Result<()> {
    match result {
        Err(error) if error.is_outage() || error.status >= Some(500) => return Err(error),
        Err(error) => errors.push(error.about(object)),
        Ok(_) => {}
    }
    Ok(())
}
