//! The schemas of a file.

use std::collections::BTreeSet;

use chronik_admin::schemas::Registry;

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
        register::examine,
    },
};

impl Planner<'_> {
    pub(super) async fn schemas(&mut self, registry: &Registry, file: &WantedFile) -> Result<()> {
        let (mut named, mut with_new_level) = (BTreeSet::new(), BTreeSet::new());
        for WantedSchema { subject, file: path, compatibility } in file.schemas.iter().flatten() {
            let object = format!("schema {subject}");
            let level = compatibility.as_deref().map(parse_level).transpose();
            if let Some(new) = level.map_err(|reason| file.invalid(&object, reason))? {
                let old = registry
                    .own_config(subject)
                    .await?
                    .and_then(|config| config.compatibility_level);
                if old != Some(new) && with_new_level.insert(subject) {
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
            let outcome = examine(registry, &schema, false).await?;
            // The registry checks a schema against a new level when it is registered.
            if !outcome.is_compatible() && !with_new_level.contains(subject) {
                return Err(Failure::new(Exit::ConditionNotMet, outcome.text().trim_end()));
            }
            if outcome.id.is_none() {
                let action = Action::Register(registry.clone(), Box::new(schema));
                self.add(Change::new(Kind::Create, format!("{object} {}", path.display()), action));
            }
        }
        if self.mode == Mode::Prune {
            for subject in registry.subjects(false).await?.difference(&named) {
                let action = Action::DeleteSubject(registry.clone(), subject.clone());
                self.add(Change::new(Kind::Delete, format!("schema {subject}"), action));
            }
        }
        Ok(())
    }
}
