//! Soft and permanent deletion of versions, subjects and contexts.

use super::batch::{Batch, title};
use super::{Change, Decider, Outcome};
use crate::image::Version;
use crate::record::{Key, Value};
use crate::request::Selector;
use crate::{Error, Operation, Response, code, subject};

impl Decider<'_> {
    pub(super) fn delete_version(&self, subject: &str, selector: Selector) -> Outcome {
        let right = self.reader.require(Operation::Delete, subject)?;
        let mut batch = self.batch_in(subject)?;
        let version = self.image.select(subject, selector);
        let version = version.ok_or_else(|| self.missing_version(subject, selector, true))?;
        let &Version { number, id, is_deleted, .. } = version;

        let permanent = self.parameters.permanent;
        if permanent != is_deleted {
            let code = if is_deleted {
                code::VERSION_SOFT_DELETED
            } else {
                code::VERSION_NOT_SOFT_DELETED
            };
            let what = format!("Subject '{subject}' Version {number}");
            return Err(wrong_order(&what, is_deleted, code).into());
        }
        self.check_unreferenced(subject, version, permanent, |_| false)?;

        let key = Key::Schema(subject.into(), number);
        if permanent {
            // The version was soft-deleted before, and no schema references it. Its ID is not
            // assigned again, because `commit` stores the highest ID.
            batch.delete(&key);
            if self.image.versions(subject).len() == 1 {
                self.forget(&mut batch, subject);
            }
        } else {
            let deleted = Value::Schema { id, is_deleted: true, schema: version.schema.clone() };
            batch.put(&key, &deleted);
        }

        let description = format!("{} version {number} with ID {id}", verb(permanent));
        let change = Change { right, subject: subject.to_owned(), description };
        self.commit(batch, change, Response::json(&number))
    }

    pub(super) fn delete_subject(&self, subject: &str) -> Outcome {
        let right = self.reader.require(Operation::Delete, subject)?;
        let mut batch = self.batch_in(subject)?;
        let last = self.image.versions(subject).last();
        let last = last.ok_or_else(|| Error::subject_not_found(subject))?;

        let permanent = self.parameters.permanent;
        let is_deleted = self.image.latest(subject).is_none();
        if permanent != is_deleted {
            let code = if is_deleted {
                code::SUBJECT_SOFT_DELETED
            } else {
                code::SUBJECT_NOT_SOFT_DELETED
            };
            return Err(wrong_order(&title(subject), is_deleted, code).into());
        }

        let mut numbers = Vec::new();
        for version in self.image.newest_first(subject, permanent) {
            self.check_unreferenced(subject, version, permanent, |referrer| referrer == subject)?;
            numbers.push(version.number);
        }

        if permanent {
            // All versions were soft-deleted before, and no other subject references them.
            for &number in &numbers {
                batch.delete(&Key::Schema(subject.into(), number));
            }
            self.forget(&mut batch, subject);
        } else {
            // Compaction keeps only the last such record, so it covers the deleted versions too.
            batch.put(&Key::DeleteSubject(subject.into()), &Value::DeleteSubject(last.number));
        }

        numbers.reverse();
        let description = format!("{} the subject up to version {}", verb(permanent), last.number);
        let change = Change { right, subject: subject.to_owned(), description };
        self.commit(batch, change, Response::json(&numbers))
    }

    /// Deletes the other records of a subject that loses its last version.
    fn forget(&self, batch: &mut Batch, subject: &str) {
        batch.delete(&Key::DeleteSubject(subject.into()));
        for (key, _) in self.image.associations_of(subject) {
            batch.delete(key);
        }

        for key in [Key::Mode(subject.into()), Key::Config(subject.into())] {
            // A copied topic can have a subject without a name. Its keys are those of its context,
            // whose settings must stay.
            if self.image.contains(&key) && !subject::is_context(subject) {
                batch.delete(&key);
            }
        }
    }

    /// Checks that no version needs this one, except in subjects that are deleted with it.
    /// Soft-deleted versions stay readable, so they prevent a permanent deletion.
    pub(super) fn check_unreferenced(
        &self,
        subject: &str,
        version: &Version,
        permanent: bool,
        is_deleted_too: impl Fn(&str) -> bool,
    ) -> Result<(), Error> {
        let mut referrers = self.image.referrers(subject, version.number);
        let referrer = referrers
            .find(|(name, referrer)| (permanent || !referrer.is_deleted) && !is_deleted_too(name));
        let Some((name, referrer)) = referrer else { return Ok(()) };

        let referrer = if self.reader.may_describe(name) {
            format!("version {} of '{name}'", referrer.number)
        } else {
            "a schema that you may not read".to_owned()
        };
        let how = if permanent { " permanently" } else { "" };
        let message = format!(
            "Version {} of the subject '{subject}' is referenced by {referrer}. Delete that{how} \
             first.",
            version.number
        );
        Err(Error::new(code::REFERENCED, message))
    }

    /// The context keeps its settings and its highest ID.
    pub(super) fn delete_context(&self, context: &str) -> Outcome {
        let right = self.reader.require(Operation::AlterConfigs, context)?;
        let mut batch = self.batch()?;
        if self.image.subjects_in(context).next().is_some() {
            let message =
                format!("{} is not empty. Delete its subjects permanently first.", title(context));
            return Err(Error::new(code::CONTEXT_NOT_EMPTY, message).into());
        }

        batch.delete(&Key::Context(context.into()));
        let description = "deleted the context".to_owned();
        let change = Change { right, subject: context.to_owned(), description };
        self.commit(batch, change, Response { status: 204, body: String::new() })
    }
}

fn verb(permanent: bool) -> &'static str {
    if permanent { "permanently deleted" } else { "soft-deleted" }
}

/// The error for a second soft deletion, or for a permanent one without a soft one.
fn wrong_order(what: &str, is_deleted: bool, code: u32) -> Error {
    let message = if is_deleted {
        format!("{what} is soft-deleted. Add permanent=true to remove it.")
    } else {
        format!("{what} is not soft-deleted. Delete it without permanent=true first.")
    };
    Error::new(code, message)
}
