//! The schemas that a client may read.

use std::collections::BTreeSet;

use chronik_schema::framing::{Guid, SchemaId};

use super::Failure;
use crate::image::Version;
use crate::request::Selector;
use crate::subject::{self, Name};
use crate::{Error, Operation, Right, Rights, SchemaImage, mutations};

/// An image as one client sees it.
#[derive(Clone, Copy)]
pub(crate) struct Reader<'a> {
    pub(crate) image: &'a SchemaImage,
    pub(crate) rights: Rights<'a>,
}

/// A version with its subject.
pub(crate) type Use<'a> = (&'a Name, &'a Version);

impl<'a> Reader<'a> {
    pub(super) fn may(&self, operation: Operation, scope: &str) -> bool {
        (self.rights)(operation, subject::topic_of(scope))
    }

    pub(super) fn may_describe(&self, subject: &str) -> bool {
        self.may(Operation::Describe, subject)
    }

    /// Returns the right if the client has it.
    pub(super) fn require(&self, operation: Operation, scope: &str) -> Result<Right, Failure> {
        let right = Right::on(operation, scope);
        if self.may(operation, scope) { Ok(right) } else { Err(Failure::Denied(right)) }
    }

    /// The version, also if it is deleted. Without a right to the subject, the client only gets
    /// versions that its schemas reference, and does not learn which others exist.
    pub(super) fn version(
        &self,
        subject: &str,
        selector: Selector,
    ) -> Result<Option<&'a Version>, Failure> {
        let version = self.image.select(subject, selector);
        if self.may_describe(subject)
            || version
                .is_some_and(|version| self.reaches(subject, version.number, &mut BTreeSet::new()))
        {
            return Ok(version);
        }

        let what = format!("a version of '{subject}'");
        Err(Failure::Unreadable(what, Right::on(Operation::Describe, subject)))
    }

    /// A version with this ID. `scope` selects the context, and among the subjects.
    pub(crate) fn by_id(&self, id: i32, scope: &str) -> Result<Use<'a>, Failure> {
        let preferred = self.image.find_use(SchemaId::Id(id), scope);
        let context = match (preferred, subject::split(scope)) {
            (Some((subject, version)), _) if self.may_describe(subject) => {
                return Ok((subject, version));
            }
            (Some((subject, _)), _) => subject::context_of(subject),
            (None, (context, name)) if context.is_empty() || name.is_empty() => context,
            (None, _) => return Err(Error::schema_not_found(id).into()),
        };

        let context = self.image.context(context);
        self.choose(SchemaId::Id(id), || {
            context.into_iter().flat_map(move |context| context.uses_of(id))
        })
    }

    /// A version with this GUID, in any context.
    pub(crate) fn by_guid(&self, guid: Guid) -> Result<Use<'a>, Failure> {
        let image = self.image;
        self.choose(SchemaId::Guid(guid), || {
            let contexts = image.contexts().map(|(_, context)| context);
            contexts.flat_map(move |context| {
                context.ids_of(guid).flat_map(move |id| context.uses_of(id))
            })
        })
    }

    /// One of the versions of a schema: if possible one of a readable subject, and not deleted.
    fn choose<I>(&self, id: SchemaId, uses: impl Fn() -> I) -> Result<Use<'a>, Failure>
    where
        I: Iterator<Item = (&'a Name, i32)>,
    {
        let versions =
            || uses().filter_map(|(name, number)| Some((name, self.image.version(name, number)?)));

        let mut deleted = None;
        for (name, version) in versions().filter(|(name, _)| self.may_describe(name)) {
            if !version.is_deleted {
                return Ok((name, version));
            }
            deleted = deleted.or(Some((name, version)));
        }
        if let Some(deleted) = deleted {
            return Ok(deleted);
        }

        let first = versions().next().ok_or_else(|| Error::schema_not_found(id))?;
        if mutations::read_id_without_right() {
            return Ok(first);
        }

        // No subject of the schema is readable, but a readable schema can reference it.
        let mut visited = BTreeSet::new();
        let referenced =
            versions().find(|(name, version)| self.reaches(name, version.number, &mut visited));
        referenced.ok_or_else(|| {
            Failure::Unreadable(format!("schema {id}"), Right::on(Operation::Describe, first.0))
        })
    }

    /// Whether a version of a readable subject references this one, directly or through others.
    /// `visited` has the referrers that are known not to lead to one.
    fn reaches(&self, subject: &str, number: i32, visited: &mut BTreeSet<(&'a Name, i32)>) -> bool {
        let mut pending = vec![self.image.referrers(subject, number)];
        while let Some(referrers) = pending.pop() {
            for (name, version) in referrers {
                if !visited.insert((name, version.number)) {
                    continue;
                }
                if self.may_describe(name) {
                    return true;
                }
                pending.push(self.image.referrers(name, version.number));
            }
        }
        false
    }
}
