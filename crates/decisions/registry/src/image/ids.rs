//! The IDs and GUIDs of an image.

use std::sync::Arc;

use chronik_schema::framing::{Guid, SchemaId};
use imbl::{OrdMap, OrdSet};

use super::{SchemaImage, Version};
use crate::StoredSchema;
use crate::subject::{self, Name};

/// The number of IDs that are left out when schemas can have been lost. At least half of them follow the highest known ID.
/// Imported IDs of Confluent Cloud begin at 100,001, and can all be among the lost ones.
pub const LOST_IDS: i32 = 1_000_000;

/// The IDs of a context.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Context {
    /// The schema of each ID, once for each subject and version that has it.
    pub(super) uses: OrdMap<(i32, Name, i32), Arc<StoredSchema>>,
    /// The GUID of each ID. After an import, a GUID can have several.
    pub(super) guids: OrdSet<(Guid, i32)>,
    /// The highest ID in any replayed record.
    pub(super) highest_id: i32,
    /// The value of the record `HighestId`.
    pub(super) stored_highest_id: i32,
    /// Whether the record `Context` exists.
    pub(super) has_record: bool,
}

impl Context {
    pub(crate) fn schema(&self, id: i32) -> Option<&Arc<StoredSchema>> {
        let ((next_id, ..), schema) = self.uses.get_next(&(id, Name::default(), 0))?;
        (*next_id == id).then_some(schema)
    }

    /// The subjects and versions with this ID.
    pub(crate) fn uses_of(&self, id: i32) -> impl Iterator<Item = (&Name, i32)> + use<'_> {
        let from = self.uses.range((id, Name::default(), 0)..);
        from.take_while(move |((used_id, ..), _)| *used_id == id)
            .map(|((_, subject, number), _)| (subject, *number))
    }

    pub(crate) fn ids_of(&self, guid: Guid) -> impl Iterator<Item = i32> + use<'_> {
        self.guids.range((guid, 0)..=(guid, i32::MAX)).map(|(_, id)| *id)
    }

    /// The highest ID that was ever assigned.
    pub(crate) fn highest_id(&self) -> i32 {
        self.highest_id
    }

    /// Whether the highest ID is only in records that compaction can remove.
    pub(crate) fn would_lose_highest_id(&self) -> bool {
        self.highest_id > self.stored_highest_id && self.schema(self.highest_id).is_none()
    }

    /// Whether `GET /contexts` has it. A deleted context keeps its highest ID.
    pub(crate) fn is_listed(&self) -> bool {
        self.has_record || !self.uses.is_empty()
    }
}

impl SchemaImage {
    /// `first`, or a higher ID if schemas that were registered after those of this image can have reached it.
    #[must_use]
    pub fn first_unused_id(&self, first: i32) -> i32 {
        let highest = self.contexts.values().map(Context::highest_id).max().unwrap_or(0);
        if highest.saturating_add(LOST_IDS / 2) < first {
            return first;
        }

        // Skip the rest of the current block of `LOST_IDS` IDs, and the whole next block.
        (highest / LOST_IDS + 2).saturating_mul(LOST_IDS).saturating_add(1)
    }

    /// The schema with this GUID, or with this ID in the context of `subject` (`""` is the default
    /// context). The schema that [belongs to](Self::belongs_to) the subject takes precedence. Rights
    /// are not checked.
    #[must_use]
    pub fn schema(&self, id: SchemaId, subject: &str) -> Option<&Arc<StoredSchema>> {
        let subject = subject::normalize(subject);
        let subject = self.resolve_alias(&subject);
        if let Some((_, version)) = self.find_use(id, &subject) {
            return Some(&version.schema);
        }

        match id {
            SchemaId::Id(id) => self.context(subject::context_of(&subject))?.schema(id),
            SchemaId::Guid(guid) => self
                .contexts
                .values()
                .find_map(|context| context.schema(context.ids_of(guid).next()?)),
        }
    }

    /// Whether a version of the subject, or of the one that it is an alias of, has this schema.
    /// Soft-deleted versions count, and so does a subject with the same name in another context.
    #[must_use]
    pub fn belongs_to(&self, id: SchemaId, subject: &str) -> bool {
        self.find_use(id, &self.resolve_alias(&subject::normalize(subject))).is_some()
    }

    /// The schema of the newest version of a subject that is not deleted.
    #[must_use]
    pub fn latest_schema(&self, subject: &str) -> Option<&Arc<StoredSchema>> {
        let subject = subject::normalize(subject);
        let versions = self.versions(&self.resolve_alias(&subject));
        versions.iter().rfind(|version| !version.is_deleted).map(|version| &version.schema)
    }

    /// The newest version with this schema in the first of the subject's namesakes that has one.
    pub(crate) fn find_use(&self, id: SchemaId, subject: &str) -> Option<(&Name, &Version)> {
        if subject::is_context(subject) {
            return None;
        }

        self.namesakes(subject).find_map(|subject| {
            let context = self.context(subject::context_of(&subject))?;
            let newest = |id| {
                let (key, _) = context.uses.get_prev(&(id, Name::from(&*subject), i32::MAX))?;
                (key.0 == id && *key.1 == *subject).then_some(key)
            };
            let (_, name, number) = match id {
                SchemaId::Id(id) => newest(id)?,
                SchemaId::Guid(guid) => context.ids_of(guid).find_map(newest)?,
            };
            Some((name, self.version(name, *number)?))
        })
    }

    pub(crate) fn context(&self, name: &str) -> Option<&Context> {
        self.contexts.get(name)
    }

    /// All contexts, the default one first.
    pub(crate) fn contexts(&self) -> impl Iterator<Item = (&Name, &Context)> {
        self.contexts.iter()
    }
}
