//! Lists. They omit what the client may not read.

use std::collections::{BTreeMap, BTreeSet};

use chronik_schema::framing::Guid;
use serde::Serialize;
use serde_json::json;

use super::{Decider, Failure, Outcome, outdated, respond};
use crate::api::{Association, SchemaBody, SubjectVersion};
use crate::image::Version;
use crate::request::{Associated, Selector};
use crate::subject::{self, ALL_CONTEXTS, Name};
use crate::{Error, Operation, code};

/// The most versions in a response of `GET /schemas`.
const SCHEMAS_MAX: usize = 1000;
/// The most text in it.
const SCHEMAS_BYTES_MAX: usize = 64 << 20;

impl Decider<'_> {
    /// An outdated image can be empty, so an empty list from it would mislead.
    fn list<T: Serialize>(&self, items: impl Iterator<Item = T>) -> Outcome {
        let items: Vec<T> = self.parameters.page(items).collect();
        if items.is_empty() && !self.environment.is_current {
            return Err(outdated().into());
        }
        respond(&items)
    }

    pub(super) fn list_subjects(&self, prefix: &str) -> Outcome {
        let subjects = self.image.subjects_with_prefix(prefix);
        let selected =
            subjects.filter(|(_, subject)| self.parameters.selects(subject.is_deleted()));
        self.list(selected.map(|(name, _)| &**name).filter(|name| self.reader.may_describe(name)))
    }

    pub(super) fn list_versions(&self, subject: &str) -> Outcome {
        self.reader.require(Operation::Describe, subject)?;
        let parameters = self.parameters;
        let with_deleted = parameters.deleted || parameters.deleted_only;
        if self.image.newest_first(subject, with_deleted).next().is_none() {
            return Err(Error::subject_not_found(subject).into());
        }

        self.list(self.image.versions(subject).iter().filter_map(|version| {
            if parameters.deleted_as_negative && version.is_deleted {
                return Some(-version.number);
            }
            let is_listed =
                parameters.deleted_as_negative || parameters.selects(version.is_deleted);
            is_listed.then_some(version.number)
        }))
    }

    /// The IDs of the schemas that reference a version.
    pub(super) fn list_referrers(&self, subject: &str, selector: Selector) -> Outcome {
        let (subject, version) = self.find_version(subject, selector, true)?;
        let referrers = self.image.referrers(&subject, version.number);
        let referrers = referrers.filter(|(name, version)| self.shows(name, version));
        let ids: BTreeSet<_> =
            referrers.map(|(name, version)| (subject::context_of(name), version.id)).collect();
        self.list(ids.into_iter().map(|(_, id)| id))
    }

    /// Whether a list may contain this version.
    fn shows(&self, subject: &Name, version: &Version) -> bool {
        (self.parameters.deleted || !version.is_deleted) && self.reader.may_describe(subject)
    }

    pub(super) fn list_subjects_of_id(&self, id: i32, scope: &str) -> Outcome {
        let mut uses = self.uses_of_id(id, scope)?;
        uses.dedup_by(|one, other| one.subject == other.subject);
        self.list(uses.into_iter().map(|entry| entry.subject))
    }

    pub(super) fn list_versions_of_id(&self, id: i32, scope: &str) -> Outcome {
        self.list(self.uses_of_id(id, scope)?.into_iter())
    }

    fn uses_of_id(&self, id: i32, scope: &str) -> Result<Vec<SubjectVersion>, Failure> {
        let (subject, _) = self.reader.by_id(id, scope)?;
        let context = self.image.context(subject::context_of(subject));
        let uses = context.into_iter().flat_map(|context| context.uses_of(id));
        let shown = uses.filter(|&(name, number)| {
            self.image.version(name, number).is_some_and(|version| self.shows(name, version))
        });
        Ok(shown
            .map(|(name, version)| SubjectVersion { subject: name.to_string(), version })
            .collect())
    }

    pub(super) fn list_ids_of_guid(&self, guid: Guid) -> Outcome {
        self.list(self.image.contexts().flat_map(|(name, context)| {
            let ids = context.ids_of(guid).filter(move |id| self.reader.by_id(*id, name).is_ok());
            ids.map(move |id| json!({"context": subject::context_name(name), "id": id}))
        }))
    }

    /// The default context, and those with a readable subject, or all with a right to the cluster.
    pub(super) fn list_contexts(&self) -> Outcome {
        let is_visible = |name: &str| {
            self.reader.may_describe(name)
                || self
                    .image
                    .subjects_in(name)
                    .any(|(subject, _)| self.reader.may_describe(subject))
        };
        let others = (self.image.contexts())
            .filter(|(name, context)| !name.is_empty() && context.is_listed() && is_visible(name));
        let names = std::iter::once(".").chain(others.map(|(name, _)| subject::context_name(name)));
        self.list(names.filter(|name| name.starts_with(&self.parameters.context_prefix)))
    }

    pub(super) fn list_schemas(&self, prefix: &str) -> Outcome {
        let parameters = self.parameters;
        let aliases = if parameters.aliases { self.aliases(prefix) } else { BTreeMap::new() };
        let aliased = aliases.keys().map(String::as_str).filter(|name| !has_prefix(name, prefix));
        let subjects = self.image.subjects_with_prefix(prefix).map(|(name, _)| &**name);
        let subjects = subjects.chain(aliased).filter(|name| self.reader.may_describe(name));
        let subjects = subjects.filter(|name| self.listed_associations(name).is_some());
        let versions = subjects
            .flat_map(|name| self.listed_versions(name).map(move |version| (name, version)));

        let page: Vec<_> = parameters.page(versions).take(SCHEMAS_MAX).collect();
        let bytes: usize = page.iter().map(|(_, version)| version.schema.bytes()).sum();
        if bytes > SCHEMAS_BYTES_MAX {
            let message = format!(
                "The list has more than {} MiB. Use a smaller limit.",
                SCHEMAS_BYTES_MAX >> 20
            );
            return Err(Error::new(code::TOO_LARGE, message).into());
        }
        if page.is_empty() && !self.environment.is_current {
            return Err(outdated().into());
        }

        let bodies = page.into_iter().map(|(name, version)| SchemaBody {
            aliases: aliases.get(name).cloned().unwrap_or_default(),
            associations: self.listed_associations(name).unwrap_or_default(),
            ..version.to_body(name)
        });
        respond(&bodies.collect::<Vec<_>>())
    }

    /// The versions of a subject that the parameters of `GET /schemas` select.
    fn listed_versions(&self, subject: &str) -> impl Iterator<Item = &Version> {
        let parameters = self.parameters;
        let all = self.image.versions(subject);
        let latest = all.iter().rposition(|version| parameters.deleted || !version.is_deleted);
        let skipped = if parameters.latest_only { latest.unwrap_or(0) } else { 0 };

        all.iter().skip(skipped).filter(move |version| {
            if version.is_deleted && !parameters.deleted {
                return false;
            }
            let mut rules = version.schema.rule_set().into_iter().flat_map(|set| set.rules());
            parameters.rule_type.is_empty()
                || rules.any(|rule| rule.executor == parameters.rule_type)
        })
    }

    /// The aliases with this prefix, by the subject that they stand for.
    fn aliases(&self, prefix: &str) -> BTreeMap<String, Vec<String>> {
        let mut aliases = BTreeMap::<_, Vec<_>>::new();
        for alias in self.image.configured_scopes().filter(|name| has_prefix(name, prefix)) {
            let subject = self.image.resolve_alias(alias);
            if *subject != **alias && self.reader.may_describe(alias) {
                aliases.entry(subject.into_owned()).or_default().push(alias.to_string());
            }
        }
        aliases
    }

    /// The associations that `GET /schemas` shows for a subject, or `None` if they exclude it.
    fn listed_associations(&self, subject: &str) -> Option<Vec<Association>> {
        let parameters = self.parameters;
        if parameters.resource_type.is_none()
            && parameters.association_types.is_empty()
            && parameters.lifecycles.is_empty()
        {
            return Some(Vec::new());
        }

        let all = self.image.associations_of(subject).map(|(_, association)| association);
        let mut matching: Vec<_> =
            all.filter(|association| self.has_types(association)).cloned().collect();
        if matching.is_empty() {
            let lists_unassociated = parameters.lifecycles.iter().any(|name| name == "NONE");
            return if lists_unassociated { Some(Vec::new()) } else { None };
        }

        matching
            .retain(|association| is_any_or_empty(&association.lifecycle, &parameters.lifecycles));
        (!matching.is_empty()).then_some(matching)
    }

    fn has_types(&self, association: &Association) -> bool {
        is_any_or_empty(&association.resource_type, self.parameters.resource_type.as_slice())
            && is_any_or_empty(&association.association_type, &self.parameters.association_types)
    }

    /// Serializers ask for them first, so an outdated image serves them also if there are none.
    pub(super) fn list_associations(&self, associated: &Associated, subject: &str) -> Outcome {
        let selected = self.image.associations().filter(|association| {
            let is_associated = match associated {
                Associated::Subject => association.subject == subject,
                Associated::ResourceId(id) => association.resource_id == *id,
                Associated::Resource { namespace, name } => {
                    (namespace == "-" || *namespace == association.resource_namespace)
                        && (name == "-" || *name == association.resource_name)
                }
            };
            is_associated
                && self.has_types(association)
                && is_any_or_empty(&association.lifecycle, &self.parameters.lifecycles)
                && self.reader.may_describe(&association.subject)
        });
        respond(&self.parameters.page(selected).collect::<Vec<_>>())
    }
}

fn is_any_or_empty(value: &String, values: &[String]) -> bool {
    values.is_empty() || values.contains(value)
}

fn has_prefix(subject: &str, prefix: &str) -> bool {
    let (context, name) = subject::split(subject);
    match prefix.strip_prefix(ALL_CONTEXTS) {
        Some(rest) => name.starts_with(rest),
        None => context == subject::context_of(prefix) && subject.starts_with(prefix),
    }
}
