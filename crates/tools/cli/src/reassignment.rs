//! The steps that the commands for moves of replicas share.

pub(crate) use chronik_admin::moves::{Moves, plan};
use chronik_admin::{
    moves,
    reassignments::{self, Reassignment, Results},
};
use chronik_client::Client;

use crate::{
    context::Context,
    exit::Exit,
    failure::{Failure, Result},
    units::plural,
};

/// Prints a line that is a result for people, and no part of JSON.
pub(crate) fn report(context: &Context, line: &str) -> Result<()> {
    if context.output.is_for_people() {
        return context.output.text(&format!("{line}\n"));
    }
    context.output.note(line);
    Ok(())
}

/// The partitions that the cluster has rejected.
pub(crate) fn failures(results: Results) -> Vec<Failure> {
    moves::failures(results).into_iter().map(Failure::from).collect()
}

/// Removes the limit that an interrupted command has left, if `is_requested`.
pub(crate) async fn end_throttle(
    context: &Context,
    client: &Client,
    is_requested: bool,
) -> Result<()> {
    if is_requested && context.is_writable() {
        moves::end_throttle(context, client).await?;
    }
    Ok(())
}

/// Cancels moves that are in progress, and removes the limit after the last one.
pub(crate) async fn cancel(
    context: &Context,
    client: &Client,
    moves: &[Reassignment],
    dry_run: bool,
    yes: bool,
) -> Result<()> {
    if moves.is_empty() {
        return Err(Failure::new(Exit::NotFound, "no move is in progress"));
    }
    let count = plural(moves.len(), "move");
    if dry_run {
        return report(context, &format!("{}Would cancel {count}.", plan(moves)));
    }
    context.confirm_change(&format!("Cancel {count}."), yes)?;
    let results = reassignments::cancel(client, moves).await?;
    let cancelled = results.iter().filter(|(_, result)| result.is_ok()).count();
    let failures = failures(results);
    report(context, &format!("Cancelled {}.", plural(cancelled, "move")))?;
    moves::clear_throttle(context, client).await.map_err(|failure| failure.after_changes(true))?;
    Failure::summary(failures, moves.len())
}
