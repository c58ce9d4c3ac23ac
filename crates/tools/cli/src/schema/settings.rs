//! `chronik schema compatibility` and `chronik schema mode`.

use chronik_registry::api::{Config, Level, Mode};
use chronik_registry_client::registration::parse_level;
use chronik_registry_client::{Registry, context_of};
use clap::Args;
use clap_complete::{ArgValueCandidates, CompletionCandidate};
use serde_json::json;

use super::{parse_subject, plain};
use crate::{
    completion,
    context::Context,
    failure::{Failure, Result},
};

const MODES: [Mode; 4] = [Mode::ReadWrite, Mode::ReadOnly, Mode::ReadOnlyOverride, Mode::Import];

/// Arguments of `schema compatibility`.
#[derive(Args, Debug)]
pub(super) struct CompatibilityArgs {
    /// Set the level: BACKWARD, FORWARD or FULL, each also with _TRANSITIVE, or NONE
    #[arg(long, value_name = "LEVEL", conflicts_with = "unset", value_parser = parse_level)]
    #[arg(add = ArgValueCandidates::new(|| candidates(Level::ALL)))]
    set: Option<Level>,
    #[command(flatten)]
    scope: ScopeArgs,
}

/// Arguments of `schema mode`.
#[derive(Args, Debug)]
pub(super) struct ModeArgs {
    /// Set the mode: READWRITE, READONLY, READONLY_OVERRIDE or IMPORT
    #[arg(long, value_name = "MODE", conflicts_with = "unset", value_parser = parse_mode)]
    #[arg(add = ArgValueCandidates::new(|| candidates(&MODES)))]
    set: Option<Mode>,
    #[command(flatten)]
    scope: ScopeArgs,
}

#[derive(Args, Debug)]
struct ScopeArgs {
    /// A subject, or a context such as :.test: [default: the registry]
    #[arg(value_parser = parse_subject, add = ArgValueCandidates::new(completion::subjects))]
    subject: Option<String>,
    /// Remove the setting, so that the default applies
    #[arg(long)]
    unset: bool,
    /// Only show the change
    #[arg(long)]
    dry_run: bool,
    /// Do not ask for confirmation
    #[arg(short, long)]
    yes: bool,
}

fn candidates(values: &[impl ToString]) -> Vec<CompletionCandidate> {
    values.iter().map(|value| CompletionCandidate::new(value.to_string())).collect()
}

fn parse_mode(text: &str) -> Result<Mode, &'static str> {
    let letters = |text: &str| text.replace(['-', '_'], "").to_ascii_uppercase();
    let matching = MODES.into_iter().find(|mode| letters(mode.name()) == letters(text));
    matching.ok_or("use READWRITE, READONLY, READONLY_OVERRIDE or IMPORT")
}

impl ScopeArgs {
    fn scope(&self) -> &str {
        self.subject.as_deref().unwrap_or_default()
    }

    fn title(&self) -> String {
        plain(self.subject.as_deref().unwrap_or("the registry"))
    }

    /// A subject can get its settings before its first version, but its name can also be a mistake.
    async fn note_if_missing(&self, context: &Context, registry: &Registry) {
        let scope = self.scope();
        if context_of(scope) != scope
            && registry.versions(scope, true).await.is_ok_and(|numbers| numbers.is_empty())
        {
            context.output.note(&format!("Subject {} has no versions.", self.title()));
        }
    }

    /// Whether the change is to be made. A dry run prints it instead.
    fn confirm(&self, context: &Context, name: &str, value: Option<&str>) -> Result<bool> {
        let effect = match value {
            Some(value) => format!("Set the {name} of {} to {value}.", self.title()),
            None => format!("Remove the {name} of {}.", self.title()),
        };
        match self.dry_run {
            true => context.output.message(&format!("{effect}\nNothing was changed.\n"))?,
            false => context.confirm_change(&effect, self.yes)?,
        }
        Ok(!self.dry_run)
    }

    fn print(&self, context: &Context, name: &str, value: &str, is_own: bool) -> Result<()> {
        let object = json!({"subject": self.subject, name: value, "inherited": !is_own});
        let source = if is_own { "" } else { " (inherited)" };
        let text = || format!("The {name} of {} is {value}{source}.\n", self.title());
        context.output.object(&object, text)
    }
}

pub(super) async fn level(
    context: &Context,
    registry: &Registry,
    CompatibilityArgs { set, scope: args }: &CompatibilityArgs,
) -> Result<()> {
    const NAME: &str = "compatibility";
    let scope = args.scope();
    args.note_if_missing(context, registry).await;
    if set.is_some() || args.unset {
        let own = registry.own_config(scope).await?.unwrap_or_default();
        let others = Config { compatibility_level: None, ..own };
        if !args.confirm(context, NAME, set.map(Level::name))? {
            return Ok(());
        }
        if set.is_some() {
            let config = Config { compatibility_level: *set, ..Config::default() };
            registry.set_config(scope, &config).await?;
        } else {
            // The API removes only the whole configuration.
            registry.unset_config(scope).await?;
            if others != Config::default() {
                let restored = registry.set_config(scope, &others).await;
                restored.map_err(|error| {
                    let lost = format!("the settings {} were removed too", others.to_update());
                    Failure::from(error.about(lost)).after_changes(true)
                })?;
            }
        }
    }

    let is_own = registry.own_config(scope).await?.is_some();
    let level = registry.config(scope).await?.compatibility_level.unwrap_or_default();
    args.print(context, NAME, level.name(), is_own)
}

pub(super) async fn mode(
    context: &Context,
    registry: &Registry,
    ModeArgs { set, scope: args }: &ModeArgs,
) -> Result<()> {
    const NAME: &str = "mode";
    let scope = args.scope();
    args.note_if_missing(context, registry).await;
    if set.is_some() || args.unset {
        if !args.confirm(context, NAME, set.map(Mode::name))? {
            return Ok(());
        }
        match set {
            // Without `force`, IMPORT would remove soft-deleted versions for good.
            Some(mode) => registry.set_mode(scope, *mode, *mode == Mode::Import).await?,
            None => registry.unset_mode(scope).await?,
        }
    }

    let is_own = registry.own_mode(scope).await?.is_some();
    args.print(context, NAME, registry.mode(scope).await?.name(), is_own)
}
