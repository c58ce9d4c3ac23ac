//! The state of the registry, replayed from its records.

mod adoption;
mod ids;
mod references;
mod replay;
mod spellings;
mod versions;

use std::borrow::Cow;
use std::sync::Arc;

use imbl::{OrdMap, OrdSet};

pub use self::ids::LOST_IDS;
use self::spellings::Spellings;
use crate::StoredSchema;
use crate::api::{Association, Config, Mode, SchemaBody};
use crate::record::Key;
use crate::request::Selector;
use crate::subject::{self, ALL_CONTEXTS, GLOBAL, Name};

pub(crate) use self::ids::Context;

/// The state of the registry after a prefix of its log. Clones share their memory.
///
/// **Invariant:** if the registry wrote the log, compaction does not change its image.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SchemaImage {
    /// The subjects of all contexts. Each has a version.
    subjects: OrdMap<Name, Subject>,
    /// The indexes of the IDs.
    contexts: OrdMap<Name, Context>,
    /// Each referenced version, followed by a version that references it.
    referrers: OrdSet<(Name, i32, Name, i32)>,
    configs: OrdMap<Name, Arc<Config>>,
    modes: OrdMap<Name, Mode>,
    associations: OrdMap<Key, Arc<Association>>,
    spellings: Spellings,
    /// Versions that are skipped while their ID has another text.
    second_texts: OrdMap<(Name, i32), Version>,
    /// The keys whose last record cannot be read.
    malformed: OrdSet<Arc<[u8]>>,
    /// The figures that are not the size of a field above.
    counts: Counts,
}

/// The versions of a subject.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Subject {
    /// Ordered by number.
    versions: Arc<Vec<Version>>,
    /// The number of those that are not deleted.
    live: usize,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Version {
    pub(crate) number: i32,
    pub(crate) id: i32,
    pub(crate) is_deleted: bool,
    pub(crate) timestamp_ms: i64,
    pub(crate) schema: Arc<StoredSchema>,
}

/// Figures of an image, for metrics and problems.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Counts {
    /// Subjects with a version that is not deleted.
    pub subjects: usize,
    /// Versions that are not deleted.
    pub versions: usize,
    /// Soft-deleted versions.
    pub deleted_versions: usize,
    /// IDs, in all contexts.
    pub schemas: usize,
    /// The size of their texts, references, metadata and rules, of the subject of each version, and
    /// of the settings.
    pub bytes: u64,
    /// Keys whose last record is skipped because it cannot be read.
    pub malformed_records: u64,
    /// Versions that are skipped because their ID has another text.
    pub second_texts: u64,
    /// Records whose key has the field `seq`, which Redpanda writes.
    pub seq_keys: u64,
}

impl Subject {
    pub(crate) fn versions(&self) -> &[Version] {
        &self.versions
    }

    pub(crate) fn is_deleted(&self) -> bool {
        self.live == 0
    }
}

impl Version {
    /// The version as reads return it.
    pub(crate) fn to_body(&self, subject: &str) -> SchemaBody {
        SchemaBody {
            subject: Some(subject.to_owned()),
            version: Some(self.number),
            id: Some(self.id),
            ts: Some(self.timestamp_ms),
            deleted: Some(self.is_deleted),
            ..self.schema.to_body()
        }
    }
}

impl SchemaImage {
    /// The figures. This takes constant time.
    #[must_use]
    pub fn counts(&self) -> Counts {
        Counts {
            malformed_records: self.malformed.len() as u64,
            second_texts: self.second_texts.len() as u64,
            seq_keys: self.spellings.with_seq(),
            ..self.counts
        }
    }

    /// All versions of a subject, in ascending order.
    pub(crate) fn versions(&self, subject: &str) -> &[Version] {
        self.subjects.get(subject).map_or(&[], Subject::versions)
    }

    /// The versions that are not deleted, or all, from the newest to the oldest.
    pub(crate) fn newest_first(
        &self,
        subject: &str,
        with_deleted: bool,
    ) -> impl Iterator<Item = &Version> + Clone + use<'_> {
        let versions = self.versions(subject).iter().rev();
        versions.filter(move |version| with_deleted || !version.is_deleted)
    }

    pub(crate) fn version(&self, subject: &str, number: i32) -> Option<&Version> {
        let versions = self.versions(subject);
        versions.get(versions.binary_search_by_key(&number, |version| version.number).ok()?)
    }

    /// The newest version that is not deleted.
    pub(crate) fn latest(&self, subject: &str) -> Option<&Version> {
        self.newest_first(subject, false).next()
    }

    /// A version by its number, also if it is deleted, or the latest.
    pub(crate) fn select(&self, subject: &str, selector: Selector) -> Option<&Version> {
        match selector {
            Selector::Latest => self.latest(subject),
            Selector::Number(number) => self.version(subject, number),
        }
    }

    /// The subjects that begin with `prefix`, in its context or with `:*:` in all, in order.
    pub(crate) fn subjects_with_prefix(
        &self,
        prefix: &str,
    ) -> impl Iterator<Item = (&Name, &Subject)> + use<'_> {
        let is_all = prefix == ALL_CONTEXTS;
        let mut prefixes: Vec<Name> = match prefix.strip_prefix(ALL_CONTEXTS) {
            Some("") => vec![Name::default()],
            Some(rest) => self.contexts.keys().map(|name| format!("{name}{rest}").into()).collect(),
            None => vec![prefix.into()],
        };
        prefixes.sort();

        prefixes.into_iter().flat_map(move |prefix| {
            let context = subject::context_of(&prefix).len();
            let from = self.subjects.range(prefix.clone()..);
            from.take_while(move |(name, _)| name.starts_with(&*prefix))
                .filter(move |(name, _)| is_all || subject::context_of(name).len() == context)
        })
    }

    /// The subjects that the settings of a scope apply to.
    pub(crate) fn subjects_in<'a>(
        &'a self,
        scope: &'a str,
    ) -> impl Iterator<Item = (&'a Name, &'a Subject)> {
        let subjects =
            self.subjects_with_prefix(if scope == GLOBAL { ALL_CONTEXTS } else { scope });
        subjects.take_while(move |(name, _)| subject::is_context(scope) || ***name == *scope)
    }

    /// The subject, and if it names no context, those with its name in the other contexts. Clients
    /// that know no contexts find their schemas in this way.
    pub(crate) fn namesakes<'a>(&'a self, subject: &'a str) -> impl Iterator<Item = Cow<'a, str>> {
        let is_plain = subject::context_of(subject).is_empty();
        let contexts = is_plain.then_some(&self.contexts).into_iter().flat_map(OrdMap::keys);
        let others = contexts.filter(|context| !context.is_empty());
        std::iter::once(subject.into())
            .chain(others.map(|context| subject::qualify(context, subject)))
    }

    /// The subject that this one stands for. Aliases of aliases are not followed.
    pub(crate) fn resolve_alias<'a>(&'a self, subject: &'a str) -> Cow<'a, str> {
        if subject::is_context(subject) {
            return subject.into();
        }
        match self.config(subject).and_then(|config| config.alias.as_deref()) {
            None | Some("") => subject.into(),
            Some(alias) => subject::qualify(subject::context_of(subject), alias),
        }
    }

    /// The scope's own configuration.
    pub(crate) fn config(&self, scope: &str) -> Option<&Config> {
        self.configs.get(scope).map(|config| &**config)
    }

    /// The first stored configuration of the scope, its context and all contexts.
    pub(crate) fn effective_config(&self, scope: &str) -> Cow<'_, Config> {
        let stored = with_parents(scope).find_map(|scope| self.config(scope));
        stored.map_or_else(Cow::default, Cow::Borrowed)
    }

    pub(crate) fn configured_scopes(&self) -> impl Iterator<Item = &Name> {
        self.configs.keys()
    }

    /// The scope's own mode.
    pub(crate) fn mode(&self, scope: &str) -> Option<Mode> {
        self.modes.get(scope).copied()
    }

    pub(crate) fn effective_mode(&self, scope: &str) -> Mode {
        with_parents(scope).find_map(|scope| self.mode(scope)).unwrap_or_default()
    }

    pub(crate) fn scopes_with_mode(&self) -> impl Iterator<Item = &Name> {
        self.modes.keys()
    }

    pub(crate) fn associations(&self) -> impl Iterator<Item = &Association> {
        self.associations.values().map(|association| &**association)
    }

    pub(crate) fn associations_of<'a>(
        &'a self,
        subject: &'a str,
    ) -> impl Iterator<Item = (&'a Key, &'a Association)> {
        let from = self.associations.range(Key::Association(subject.into(), Arc::default())..);
        from.map(|(key, association)| (key, &**association))
            .take_while(move |(_, association)| association.subject == subject)
    }

    /// Whether the image has a record with this key.
    pub(crate) fn contains(&self, key: &Key) -> bool {
        match key {
            Key::Schema(subject, number) => self.version(subject, *number).is_some(),
            Key::Config(scope) => self.configs.contains_key(scope),
            Key::HighestId(name) => {
                self.context(name).is_some_and(|context| context.stored_highest_id > 0)
            }
            Key::Mode(scope) => self.modes.contains_key(scope),
            Key::Context(name) => self.context(name).is_some_and(|context| context.has_record),
            Key::Association(..) => self.associations.contains_key(key),
            Key::DeleteSubject(_) | Key::ClearSubject(_) | Key::Noop => false,
        }
    }

    pub(crate) fn spellings(&self) -> &Spellings {
        &self.spellings
    }
}

fn with_parents(scope: &str) -> impl Iterator<Item = &str> {
    [scope, subject::context_of(scope), GLOBAL].into_iter()
}
