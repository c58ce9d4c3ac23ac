//! The schemas of a file.

use std::collections::{BTreeMap, BTreeSet};

use chronik_admin::schemas::{Registry, Version};

use super::{
    Mode, Planner,
    change::{Action, Change, Kind},
    file::{WantedFile, WantedSchema},
};
use crate::{
    exit::Exit,
    failure::{Failure, Result},
    schema::{
        file::{FileOptions, SchemaFile},
        parse_level,
        register::{examine, examine_at},
    },
};

impl Planner<'_> {
    pub(super) async fn schemas(&mut self, registry: &Registry, file: &WantedFile) -> Result<()> {
        let (mut named, mut with_new_level) = (BTreeSet::new(), BTreeMap::new());
        for WantedSchema { subject, file: path, compatibility } in file.schemas.iter().flatten() {
            let object = format!("schema {subject}");
            let level = compatibility.as_deref().map(parse_level).transpose();
            if let Some(new) = level.map_err(|reason| file.invalid(&object, reason))? {
                let old = registry
                    .own_config(subject)
                    .await?
                    .and_then(|config| config.compatibility_level);
                let is_kept = old == Some(new) || old.is_some() && self.mode == Mode::Start;
                if !is_kept && with_new_level.insert(subject, new).is_none() {
                    let [old_name, new_name] =
                        [old, Some(new)].map(|level| level.map(|level| level.name().to_owned()));
                    let action = Action::SetLevel(registry.clone(), subject.clone(), new);
                    self.add(Change::of_key(
                        object.clone(),
                        ("compatibility".to_owned(), old_name, new_name),
                        action,
                    ));
                }
            }
            let (env, resolved, options) =
                (self.client.env(), file.resolve(path), FileOptions::default());
            let schema =
                SchemaFile::read(env, Some(registry), &resolved, subject, &options).await?;
            named.extend(schema.subjects().map(str::to_owned));
            let outcome = match with_new_level.get(subject) {
                Some(level) => examine_at(registry, &schema, *level).await?,
                None => examine(registry, &schema, false).await?,
            };
            if !outcome.is_compatible() {
                return Err(Failure::new(Exit::ConditionNotMet, outcome.text().trim_end()));
            }
            if outcome.id.is_none() {
                let action = Action::Register(registry.clone(), Box::new(schema));
                self.add(Change::new(Kind::Create, format!("{object} {}", path.display()), action));
            }
        }
        if self.mode == Mode::Prune {
            for subject in unused_subjects(registry, &named).await? {
                let action = Action::DeleteSubject(registry.clone(), subject.clone());
                self.add(Change::new(Kind::Delete, format!("schema {subject}"), action));
            }
        }
        Ok(())
    }
}

/// The subjects that are not named, each before those that it refers to. One that a remaining subject refers to remains.
async fn unused_subjects(registry: &Registry, named: &BTreeSet<String>) -> Result<Vec<String>> {
    let (mut remaining, mut unused) = (BTreeMap::new(), Vec::new());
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
