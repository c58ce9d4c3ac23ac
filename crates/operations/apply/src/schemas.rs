//! The schemas of a file.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use chronik_admin::failure::{Failure, FailureKind, Result};
use chronik_registry::api::Level;
use chronik_registry_client::{
    Registry, Version,
    file::{ReadOptions, SchemaFile},
    registration::{examine_after, parse_level},
};

use super::{
    Kind, Mode, Planner,
    change::{Action, Change},
    file::{WantedFile, WantedSchema},
    topics::is_application_state,
    values::Difference,
};

/// What earlier entries of the file will have changed in a subject when the next one is registered.
#[derive(Default)]
struct Pending {
    /// The first level that the file names.
    named_level: Option<Level>,
    /// That level, if the subject has another one now.
    level: Option<Level>,
    versions: Vec<Arc<SchemaFile>>,
}

impl Planner<'_> {
    pub(super) async fn schemas(&mut self, registry: &Registry, file: &WantedFile) -> Result<()> {
        let mut named = BTreeSet::new();
        let mut pending_by_subject: BTreeMap<&str, Pending> = BTreeMap::new();
        for WantedSchema { subject, file: path, compatibility } in file.schemas.iter().flatten() {
            let object = format!("schema {subject}");
            let pending = pending_by_subject.entry(subject).or_default();

            let level = compatibility.as_deref().map(parse_level).transpose();
            let level = level.map_err(|reason| file.invalid(&object, reason))?;
            match (pending.named_level, level) {
                (None, Some(level)) => {
                    pending.named_level = Some(level);
                    pending.level = self.level(registry, subject, level).await?;
                }
                (Some(first), Some(level)) if first != level => {
                    self.plan
                        .warnings
                        .push(format!("{object} has two levels; the first one applies."));
                }
                _ => {}
            }

            let env = self.client.env();
            let options = ReadOptions::default();
            let schema =
                SchemaFile::read(env, Some(registry), &file.resolve(path), subject, options)
                    .await?;
            named.extend(schema.subjects().map(str::to_owned));

            let outcome =
                examine_after(registry, &schema, pending.level, &pending.versions).await?;
            if !outcome.is_compatible() {
                return Err(Failure::new(FailureKind::ConditionNotMet, outcome.text().trim_end()));
            }
            if outcome.id.is_none() {
                let schema = Arc::new(schema);
                pending.versions.push(Arc::clone(&schema));
                let action = Action::Register(registry.clone(), schema);
                self.add(Change::new(Kind::Create, format!("{object} {}", path.display()), action));
            }
        }

        if self.mode == Mode::Prune {
            // The serializers of an application register the schemas of its own topics.
            for subject in registry.subjects(false).await? {
                let topic = subject.strip_suffix("-value").or_else(|| subject.strip_suffix("-key"));
                if topic.is_some_and(is_application_state) {
                    named.insert(subject);
                }
            }

            for subject in unused_subjects(registry, &named).await? {
                let action = Action::DeleteSubject(registry.clone(), subject.clone());
                self.add(Change::new(Kind::Delete, format!("schema {subject}"), action));
            }
        }
        Ok(())
    }

    /// Plans the compatibility level of a subject. Returns it if it will change.
    async fn level(
        &mut self,
        registry: &Registry,
        subject: &str,
        new: Level,
    ) -> Result<Option<Level>> {
        let old = registry.own_config(subject).await?.and_then(|config| config.compatibility_level);
        if old == Some(new) {
            return Ok(None);
        }

        let difference = Difference {
            key: "compatibility".to_owned(),
            old: old.map(|level| level.name().to_owned()),
            new: Some(new.name().to_owned()),
        };
        let action = Action::SetLevel(registry.clone(), subject.to_owned(), new);
        let change = Change::of_key(format!("schema {subject}"), difference, action);
        match old {
            Some(_) => self.overwrite(change),
            None => self.add(change),
        }
        Ok((old.is_none() || self.mode != Mode::Start).then_some(new))
    }
}

/// The subjects that are not named, each before those that it refers to. One that a remaining subject refers to remains.
async fn unused_subjects(registry: &Registry, named: &BTreeSet<String>) -> Result<Vec<String>> {
    let mut remaining = BTreeMap::new();
    let mut unused = Vec::new();
    for subject in registry.subjects(false).await? {
        let mut used = BTreeSet::new();
        for number in registry.versions(&subject, false).await? {
            let version = registry.version(&subject, Version::Number(number)).await?;
            used.extend(version.references.into_iter().map(|reference| reference.subject));
        }
        used.remove(&subject);
        remaining.insert(subject, used);
    }
    loop {
        let needed: BTreeSet<String> = remaining.values().flatten().chain(named).cloned().collect();
        let before = unused.len();
        let free = remaining.extract_if(.., |subject, _| !needed.contains(subject));
        unused.extend(free.map(|(subject, _)| subject));
        if unused.len() == before {
            return Ok(unused);
        }
    }
}
