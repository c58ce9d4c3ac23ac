//! `chronik schema adopt`.

use chronik_registry_client::{Registry, Request};
use chronik_types::internal_topics::SCHEMAS;
use clap::Args;
use serde::{Deserialize, Serialize};

use super::plain;
use crate::{
    context::Context,
    failure::{Failure, Result},
    units::plural,
};

/// Arguments of `schema adopt`.
#[derive(Args, Debug)]
pub(super) struct AdoptArgs {
    /// Only check the topic
    #[arg(long)]
    dry_run: bool,
    /// Do not ask for confirmation
    #[arg(short, long)]
    yes: bool,
}

/// The state of the topic, as a node reports it.
#[derive(Debug, Deserialize, Serialize)]
struct Adoption {
    managed: bool,
    subjects: usize,
    versions: usize,
    #[serde(default)]
    warnings: Vec<String>,
}

impl Adoption {
    fn content(&self) -> String {
        format!("{} with {}", plural(self.subjects, "subject"), plural(self.versions, "version"))
    }
}

pub(super) async fn run(context: &Context, registry: &Registry, args: &AdoptArgs) -> Result<()> {
    let state = request(registry, true).await?;
    let content = state.content();
    if state.managed {
        let text = || format!("The registry owns topic {SCHEMAS} already: {content}.\n");
        return context.output.object(&state, text);
    }

    state.warnings.iter().for_each(|warning| context.output.note(&plain(warning)));
    let effect = format!(
        "Topic {SCHEMAS} contains {content}. After the adoption only the registry of this cluster \
         can write it: stop MirrorMaker and other registries first."
    );
    if args.dry_run {
        return context.output.object(&state, || format!("{effect}\nNothing was changed.\n"));
    }

    context.confirm_loss(&effect, "adopt", args.yes)?;
    let adopted = request(registry, false).await?;
    context.output.object(&adopted, || format!("Adopted topic {SCHEMAS}: {}.\n", adopted.content()))
}

async fn request(registry: &Registry, is_dry_run: bool) -> Result<Adoption> {
    let target = format!("/v1/adopt?dryRun={is_dry_run}");
    let request = Request { method: "POST", target, body: Some(String::new()) };
    registry.send(request).await.map_err(|error| match error.status {
        Some(404 | 405) => Failure::other(format!(
            "{} is not the registry of a Chronik Stream node",
            registry.name()
        ))
        .help("`--registry URL` selects one. Another registry can occupy its default port."),
        _ => error.into(),
    })
}
