//! The configuration and the mode of subjects and contexts.

use std::sync::Arc;

use serde_json::json;

use super::batch::{Batch, title};
use super::{Change, Decider, Failure, Outcome, respond};
use crate::api::{Config, ConfigUpdate, Mode, ModeBody};
use crate::record::{Key, Value};
use crate::subject::{self, GLOBAL};
use crate::{Error, Operation, Response, code};

impl Decider<'_> {
    /// The settings of contexts need no right: they apply to the subjects of every client.
    fn require_describe(&self, scope: &str) -> Result<(), Failure> {
        if !subject::is_context(scope) {
            self.reader.require(Operation::Describe, scope)?;
        }
        Ok(())
    }

    pub(super) fn get_config(&self, scope: &str) -> Outcome {
        self.require_describe(scope)?;
        if self.parameters.default_to_global {
            return respond(&with_level(self.image.effective_config(scope).into_owned()));
        }
        let config = or_default(scope, self.image.config(scope).cloned());
        respond(&with_level(config.ok_or_else(|| no_own(code::CONFIG_NOT_FOUND, scope))?))
    }

    pub(super) fn set_config(&self, scope: &str, update: &ConfigUpdate) -> Outcome {
        let right = self.reader.require(Operation::AlterConfigs, scope)?;
        let mut batch = self.batch_in(scope)?;

        let config = update.apply(self.image.config(scope).unwrap_or(&Config::default()));
        let response = Response::json(&config.to_update());
        if config != Config::default() {
            batch.put(&Key::Config(scope.into()), &Value::Config(Arc::new(config)));
        } else if self.image.config(scope).is_some() {
            // An empty configuration would hide that of the context.
            batch.delete(&Key::Config(scope.into()));
        } else {
            return Ok(response.into());
        }

        let change = Change { right, subject: scope.to_owned(), description: describe(update) };
        self.commit(batch, change, response)
    }

    pub(super) fn delete_config(&self, scope: &str) -> Outcome {
        let right = self.reader.require(Operation::AlterConfigs, scope)?;
        let mut batch = self.batch_in(scope)?;
        let config = or_default(scope, self.image.config(scope).cloned());
        let config = config.ok_or_else(|| Error::subject_not_found(scope))?;

        batch.delete(&Key::Config(scope.into()));
        let description = "deleted the configuration".to_owned();
        let change = Change { right, subject: scope.to_owned(), description };
        self.commit(batch, change, Response::json(&with_level(config)))
    }

    pub(super) fn get_mode(&self, scope: &str) -> Outcome {
        self.require_describe(scope)?;
        let mode = if self.parameters.default_to_global {
            self.image.effective_mode(scope)
        } else {
            let own = or_default(scope, self.image.mode(scope));
            own.ok_or_else(|| no_own(code::MODE_NOT_FOUND, scope))?
        };
        respond(&ModeBody { mode })
    }

    pub(super) fn set_mode(&self, scope: &str, mode: Option<Mode>) -> Outcome {
        let Some(mode) = mode else { return self.clear_mode(scope) };
        let is_import = mode == Mode::Import;
        // An import chooses IDs, which all subjects of a context share, so it needs the right on
        // the cluster.
        let scope_of_right = if is_import { "" } else { scope };
        let right = self.reader.require(Operation::AlterConfigs, scope_of_right)?;
        let mut batch = self.batch()?;

        let mut description = format!("set the mode {mode}");
        if is_import && !self.parameters.force && self.image.effective_mode(scope) != mode {
            let count = self.clear_for_import(&mut batch, scope)?;
            if count > 0 {
                description += &format!(", and removed {count} soft-deleted versions");
            }
        }

        batch.put(&Key::Mode(scope.into()), &Value::Mode(mode));
        let change = Change { right, subject: scope.to_owned(), description };
        self.commit(batch, change, Response::json(&ModeBody { mode }))
    }

    fn clear_mode(&self, scope: &str) -> Outcome {
        let right = self.reader.require(Operation::AlterConfigs, scope)?;
        let mut batch = self.batch()?;
        let response = Response::json(&json!({"mode": null}));
        if self.image.mode(scope).is_none() {
            return Ok(response.into());
        }

        batch.delete(&Key::Mode(scope.into()));
        let description = "deleted the mode".to_owned();
        self.commit(batch, Change { right, subject: scope.to_owned(), description }, response)
    }

    /// Removes the versions of a scope in which all are soft-deleted, and returns their number.
    fn clear_for_import(&self, batch: &mut Batch, scope: &str) -> Result<usize, Error> {
        if self.image.subjects_in(scope).any(|(_, subject)| !subject.is_deleted()) {
            let message = format!(
                "{} has versions, whose IDs could conflict with imported ones. Add force=true to \
                 import beside them.",
                title(scope)
            );
            return Err(Error::new(code::NOT_PERMITTED, message));
        }

        // The conditions are those of a permanent deletion: each version is soft-deleted, and no
        // schema outside the scope references it.
        let mut count = 0;
        for (name, subject) in self.image.subjects_in(scope) {
            for version in subject.versions().iter().rev() {
                self.check_unreferenced(name, version, true, |referrer| {
                    is_within(referrer, scope)
                })?;
                batch.delete(&Key::Schema(name.clone(), version.number));
                count += 1;
            }
        }
        Ok(count)
    }

    pub(super) fn delete_mode(&self, scope: &str) -> Outcome {
        let right = self.reader.require(Operation::AlterConfigs, scope)?;
        let mut batch = self.batch()?;
        let mode = or_default(scope, self.image.mode(scope));
        if mode.is_none() && !self.parameters.recursive {
            return Err(Error::subject_not_found(scope).into());
        }

        batch.delete(&Key::Mode(scope.into()));
        let mut description = "deleted the mode".to_owned();
        if self.parameters.recursive && subject::is_context(scope) {
            let scopes = self.image.scopes_with_mode().filter(|name| !subject::is_context(name));
            for name in scopes.filter(|name| subject::context_of(name) == scope) {
                batch.delete(&Key::Mode(name.clone()));
            }
            description += ", and those of the subjects";
        }

        let body = mode.map_or_else(|| json!({}), |mode| json!({"mode": mode}));
        let change = Change { right, subject: scope.to_owned(), description };
        self.commit(batch, change, Response::json(&body))
    }
}

fn is_within(subject: &str, scope: &str) -> bool {
    [subject, subject::context_of(subject), GLOBAL].contains(&scope)
}

/// The default context and the global one always have settings.
fn or_default<T: Default>(scope: &str, own: Option<T>) -> Option<T> {
    own.or_else(|| (scope.is_empty() || scope == GLOBAL).then(T::default))
}

fn with_level(config: Config) -> Config {
    Config { compatibility_level: Some(config.compatibility_level.unwrap_or_default()), ..config }
}

fn no_own(code: u32, scope: &str) -> Error {
    let what = if code == code::MODE_NOT_FOUND { "mode" } else { "configuration" };
    let message = format!(
        "{} has no {what} of its own. Add defaultToGlobal=true for the one that applies.",
        title(scope)
    );
    Error::new(code, message)
}

/// The settings of an update. Metadata and rules can be confidential, so only their names appear.
fn describe(update: &ConfigUpdate) -> String {
    let body = update.set.to_update();
    let settings = body.as_object().into_iter().flatten().map(|(name, value)| {
        if value.is_object() { name.clone() } else { format!("{name}={:.200}", value.to_string()) }
    });
    let cleared = update.cleared.iter().map(|name| format!("{name}=null"));
    format!("set {}", cleared.chain(settings).collect::<Vec<_>>().join(", "))
}
