//! `chronik cluster versions` and `chronik cluster finish-upgrade`.

mod stored_minimum;

use chronik_admin::versions::{self, Feature, NodeVersion, Versions};
use chronik_client::{Client, Error};
use chronik_types::ErrorCode;
use clap::Args;

use crate::{
    columns::{Align, Cell, Column, ids, table},
    context::Context,
    exit::Exit,
    failure::{Failure, Result},
};

const NODES: [Column<NodeVersion>; 2] = [
    Column { title: "NODE", align: Align::Left, cell: |node| node.id.to_string().into() },
    Column {
        title: "VERSION",
        align: Align::Left,
        cell: |node| Cell::known(node.version.as_ref()),
    },
];

const FEATURES: [Column<Feature>; 3] = [
    Column { title: "FEATURE", align: Align::Left, cell: |feature| feature.name.clone().into() },
    Column { title: "LEVEL", align: Align::Left, cell: |feature| feature.level.to_string().into() },
    Column {
        title: "SUPPORTED",
        align: Align::Left,
        cell: |feature| feature.supported.to_string().into(),
    },
];

/// Arguments of `cluster finish-upgrade`.
#[derive(Args, Debug)]
pub struct FinishArgs {
    /// Only check the nodes, and show the effect
    #[arg(long)]
    dry_run: bool,
    /// Do not ask for confirmation
    #[arg(short, long)]
    yes: bool,
}

pub(super) async fn show(context: &Context) -> Result<()> {
    let versions = versions::read(&context.client().await?).await?;
    let width = context.output.width();
    context.output.object(&versions, || {
        let (nodes, features) =
            (table(&NODES, &versions.nodes, width), table(&FEATURES, &versions.features, width));
        let state = match unfinished(&versions) {
            Some((finding, help)) => format!("The {finding}. {help}"),
            None => "All features have their highest level.".to_owned(),
        };
        format!("{nodes}\n{features}\n{state}\n")
    })
}

/// The state of an upgrade that is not finished, and the next step.
pub(crate) fn unfinished(versions: &Versions) -> Option<(String, &'static str)> {
    let outdated = versions.outdated();
    let finding = "upgrade is not finished";
    if !outdated.is_empty() {
        let finding = format!("{finding}; nodes with an older version: {}", ids(&outdated));
        return Some((finding, "Restart them with the new version, one at a time."));
    }
    let help =
        "`chronik cluster finish-upgrade` raises the features. After that, you cannot downgrade.";
    (!versions.finished).then(|| (finding.to_owned(), help))
}

pub(super) async fn finish(context: &Context, args: &FinishArgs) -> Result<()> {
    let client = context.client().await?;
    let versions = versions::read(&client).await?;
    if let Some((finding, help)) = unfinished(&versions).filter(|_| !versions.outdated().is_empty())
    {
        return Err(Failure::new(Exit::ConditionNotMet, format!("the {finding}")).help(help));
    }
    if versions.finished {
        return context.output.message("All features already have their highest level.\n");
    }
    let change = |one: &Feature| format!("{} from {} to {}", one.name, one.level, one.supported);
    let changes = versions.pending().map(change).collect::<Vec<_>>().join(", ");
    raise(&client, &versions, true).await?;
    let minimum = stored_minimum::predict(&client, &versions).await;
    if args.dry_run {
        let effect = stored_minimum::dry_run(context, &client, minimum.as_ref()).await?;
        return context.output.message(&format!("Would raise {changes}.\n{effect}"));
    }

    let mut effect =
        format!("Raise {changes}. Afterwards, no node can go back to an older version.");
    if let Some(minimum) = &minimum {
        effect = format!("{effect} {}", stored_minimum::effect(minimum));
    }
    context.confirm_loss(&effect, "finish", args.yes)?;

    stored_minimum::await_in_sync_replicas(context, &client, minimum.as_ref()).await?;
    raise(&client, &versions, false).await?;
    let result = stored_minimum::await_result(context, &client, minimum.as_ref()).await?;
    context.output.message(&format!("Raised {changes}. The upgrade is finished.\n{result}"))
}

async fn raise(client: &Client, versions: &Versions, validate_only: bool) -> Result<()> {
    versions::finish(client, versions, validate_only).await.map_err(|error: Error| {
        match error.code() == Some(ErrorCode::InvalidUpdateVersion) {
            true => Failure { exit: Exit::ConditionNotMet, ..error.into() },
            false => error.into(),
        }
    })
}
