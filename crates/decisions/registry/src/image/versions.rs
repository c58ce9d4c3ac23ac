//! Changes of the versions of an image, with its indexes and counts.

use std::sync::Arc;

use super::{Context, SchemaImage, Subject, Version};
use crate::subject::{self, Name};

impl SchemaImage {
    /// Replays a version, unless its ID has another text.
    ///
    /// With `is_only_spelling`, compaction removes the earlier record of the version, so its text
    /// does not count. A skipped version takes effect when its ID becomes free: a reader that is
    /// overtaken by compaction misses a tombstone, and meets the record that replaced it later.
    pub(super) fn put_version(&mut self, subject: &Name, version: Version, is_only_spelling: bool) {
        let place = (subject.clone(), version.number);
        self.second_texts.remove(&place);

        let replaces = is_only_spelling || !self.is_second_text(subject, &version);
        let removed_id = if replaces { self.remove(subject, version.number) } else { None };
        if let Err(skipped) = self.insert(subject, version) {
            self.second_texts.insert(place, skipped);
        }

        if let Some(id) = removed_id {
            self.retry_second_texts(id);
        }
    }

    pub(super) fn delete_version(&mut self, subject: &Name, number: i32) {
        self.second_texts.remove(&(subject.clone(), number));
        if let Some(id) = self.remove(subject, number) {
            self.retry_second_texts(id);
        }
    }

    /// Marks the versions up to `last` as deleted.
    pub(super) fn soft_delete(&mut self, name: &Name, last: i32) {
        let skipped = self.second_texts.range((name.clone(), 0)..=(name.clone(), last.max(0)));
        let skipped: Vec<_> =
            skipped.map(|(place, version)| (place.clone(), version.clone())).collect();
        for (place, version) in skipped {
            self.second_texts.insert(place, Version { is_deleted: true, ..version });
        }

        let Some(subject) = self.subjects.get_mut(name) else { return };
        let mut deleted = 0;
        for version in Arc::make_mut(&mut subject.versions) {
            if version.number <= last && !version.is_deleted {
                version.is_deleted = true;
                deleted += 1;
            }
        }

        subject.live -= deleted;
        if deleted > 0 && subject.live == 0 {
            self.counts.subjects -= 1;
        }
        self.counts.versions -= deleted;
        self.counts.deleted_versions += deleted;
    }

    fn is_second_text(&self, subject: &str, version: &Version) -> bool {
        let context = self.context(subject::context_of(subject));
        let first = context.and_then(|context| context.schema(version.id));
        first.is_some_and(|first| !first.is_same(&version.schema))
    }

    /// Applies the skipped versions with this ID that no longer conflict with its text.
    fn retry_second_texts(&mut self, id: i32) {
        let skipped = self.second_texts.iter().filter(|(_, version)| version.id == id);
        let skipped: Vec<_> =
            skipped.map(|(place, version)| (place.clone(), version.clone())).collect();
        for (place, version) in skipped {
            let (subject, number) = &place;
            if !self.is_second_text(subject, &version) {
                self.second_texts.remove(&place);
                self.remove(subject, *number);
                let inserted = self.insert(subject, version);
                debug_assert!(inserted.is_ok(), "only a second text is refused");
            }
        }
    }

    /// Adds a version that the subject does not have, or returns it if it is a second text.
    fn insert(&mut self, name: &Name, mut version: Version) -> Result<(), Version> {
        let context_name = subject::context_of(name);
        if !self.contexts.contains_key(context_name) {
            self.contexts.insert(context_name.into(), Context::default());
        }
        let Some(context) = self.contexts.get_mut(context_name) else { return Err(version) };

        let Version { number, id, .. } = version;
        let known = if id <= context.highest_id { context.schema(id) } else { None };
        match known {
            Some(first) if first.is_same(&version.schema) => version.schema = first.clone(),
            Some(_) => return Err(version),
            None => {
                context.guids.insert((version.schema.guid(), id));
                context.highest_id = context.highest_id.max(id);
                self.counts.schemas += 1;
                self.counts.bytes += version.schema.bytes() as u64;
            }
        }

        // All indexes share one allocation of the subject's name.
        let shared = self.subjects.get_key_value(name).map(|(shared, _)| shared.clone());
        let name = shared.as_ref().unwrap_or(name);
        context.uses.insert((id, name.clone(), number), version.schema.clone());
        for reference in version.schema.references() {
            let target = version.schema.target(reference).into();
            self.referrers.insert((target, reference.version, name.clone(), number));
        }

        let live = usize::from(!version.is_deleted);
        self.counts.versions += live;
        self.counts.deleted_versions += 1 - live;
        self.counts.bytes += name.len() as u64;
        if let Some(subject) = shared.as_ref().and_then(|name| self.subjects.get_mut(name)) {
            let versions = Arc::make_mut(&mut subject.versions);
            if versions.len() == versions.capacity() {
                // Doubling would waste more memory than a short schema takes.
                versions.reserve_exact(1 + versions.len() / 4);
            }
            versions.insert(versions.partition_point(|other| other.number < number), version);
            if subject.live == 0 {
                self.counts.subjects += live;
            }
            subject.live += live;
        } else {
            self.subjects.insert(name.clone(), Subject { versions: Arc::new(vec![version]), live });
            self.counts.subjects += live;
        }
        Ok(())
    }

    /// Removes a version, and returns its ID.
    fn remove(&mut self, name: &Name, number: i32) -> Option<i32> {
        let position =
            self.versions(name).binary_search_by_key(&number, |version| version.number).ok()?;
        let subject = self.subjects.get_mut(name)?;
        let Version { id, is_deleted, schema, .. } =
            Arc::make_mut(&mut subject.versions).remove(position);

        let live = usize::from(!is_deleted);
        subject.live -= live;
        if !is_deleted && subject.live == 0 {
            self.counts.subjects -= 1;
        }
        self.counts.versions -= live;
        self.counts.deleted_versions -= 1 - live;
        self.counts.bytes -= name.len() as u64;
        if subject.versions.is_empty() {
            self.subjects.remove(name);
        }

        for reference in schema.references() {
            let target = Name::from(schema.target(reference));
            self.referrers.remove(&(target, reference.version, name.clone(), number));
        }

        // The ID loses its schema with the last version that uses it.
        let context = self.contexts.get_mut(subject::context_of(name))?;
        context.uses.remove(&(id, name.clone(), number));
        if context.schema(id).is_none() {
            context.guids.remove(&(schema.guid(), id));
            self.counts.schemas -= 1;
            self.counts.bytes -= schema.bytes() as u64;
            // The empty change removes the context if nothing is left of it.
            self.change_context(subject::context_of(name), |_| {});
        }
        Some(id)
    }
}
