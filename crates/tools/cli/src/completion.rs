//! Shell completion, with the topics, groups, subjects and mirrors that exist.

use std::time::Duration;

use chronik_client::{GroupType, Topics};
use chronik_env::arguments;
use clap::ValueEnum;
use clap_complete::{
    CompletionCandidate,
    env::{CompleteEnv, Shells},
};

use crate::{
    context::Context,
    failure::{Failure, Result},
    options::Global,
    output::Output,
};

/// Variable with which the shell requests completions.
const VARIABLE: &str = "COMPLETE";
/// A shell must not wait longer for an unreachable cluster.
const TIMEOUT: Duration = Duration::from_millis(800);

/// A shell with completion.
#[derive(Clone, Copy, Debug, ValueEnum)]
pub enum Shell {
    /// `source <(chronik completion bash)` in ~/.bashrc
    Bash,
    /// `source <(chronik completion zsh)` in ~/.zshrc
    Zsh,
    /// `chronik completion fish | source` in config.fish
    Fish,
    /// `eval (chronik completion elvish | slurp)` in rc.elv
    Elvish,
    /// `chronik completion powershell | Out-String | Invoke-Expression` in $PROFILE
    Powershell,
}

/// Responds to a request of the shell and exits. Does nothing for other calls of the program.
pub(crate) fn respond(definition: fn() -> clap::Command) {
    CompleteEnv::with_factory(definition).var(VARIABLE).complete();
}

/// Prints the code that connects a shell with [`respond`].
pub(crate) fn print(output: &Output, shell: Shell) -> Result<()> {
    let name = match shell {
        Shell::Bash => "bash",
        Shell::Zsh => "zsh",
        Shell::Fish => "fish",
        Shell::Elvish => "elvish",
        Shell::Powershell => "powershell",
    };
    let shells = Shells::builtins();
    let completer = shells.completer(name).ok_or_else(|| Failure::usage("unknown shell"))?;
    let mut code = Vec::new();
    completer.write_registration(VARIABLE, "chronik", "chronik", "chronik", &mut code)?;
    output.bytes(&code)
}

pub(crate) fn topics() -> Vec<CompletionCandidate> {
    candidates(async |context| {
        let metadata = context.client().await?.metadata(Topics::All).await?;
        let topics = metadata.topics.into_iter().filter(|topic| !topic.is_internal);
        Ok(topics.map(|topic| topic.name.to_string()).collect())
    })
}

pub(crate) fn groups() -> Vec<CompletionCandidate> {
    groups_of(&GroupType::ALL)
}

pub(crate) fn share_groups() -> Vec<CompletionCandidate> {
    groups_of(&[GroupType::Share])
}

fn groups_of(types: &[GroupType]) -> Vec<CompletionCandidate> {
    candidates(async |context| {
        let groups = context.client().await?.list_groups_once().await?.into_iter();
        Ok(groups.filter(|group| types.contains(&group.kind)).map(|group| group.id).collect())
    })
}

pub(crate) fn mirrors() -> Vec<CompletionCandidate> {
    candidates(async |context| {
        let mirrors = chronik_admin::mirrors::list(&context.client().await?).await?;
        Ok(mirrors.into_iter().map(|mirror| mirror.mirror).collect())
    })
}

pub(crate) fn subjects() -> Vec<CompletionCandidate> {
    candidates(async |context| {
        let subjects = context.registry()?.subjects(false).await?.into_iter();
        Ok(subjects.filter(|subject| !subject.contains(char::is_control)).collect())
    })
}

/// The names that a cluster returns; none if it does not respond.
fn candidates(
    request: impl AsyncFnOnce(Context) -> Result<Vec<String>>,
) -> Vec<CompletionCandidate> {
    let names = || {
        let context = Context::new(&typed_options()).ok()?;
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().ok()?;
        let names =
            runtime.block_on(async { tokio::time::timeout(TIMEOUT, request(context)).await });
        // A thread can still wait for a response.
        runtime.shutdown_background();
        names.ok()?.ok()
    };
    names().unwrap_or_default().into_iter().map(CompletionCandidate::new).collect()
}

/// The cluster that the incomplete command line selects.
fn typed_options() -> Global {
    let words = arguments();
    let after = |flags: [&str; 2]| {
        let at = words.iter().rposition(|word| flags.contains(&word.as_str()))?;
        words.get(at + 1).cloned()
    };
    let variable = |name| chronik_env::env_var(name);
    Global {
        bootstrap: after(["-b", "--bootstrap"]).or_else(|| variable("CHRONIK_BOOTSTRAP")),
        profile: after(["-P", "--profile"]).or_else(|| variable("CHRONIK_PROFILE")),
        registry: after(["--registry", "--schema-registry"])
            .or_else(|| variable("CHRONIK_REGISTRY")),
        timeout: Some(TIMEOUT),
        ..Global::default()
    }
}
