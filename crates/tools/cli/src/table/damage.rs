//! `chronik table verify` and `give-up`: missing and damaged files of tables.

use std::fmt::Write as _;

use chronik_admin::tables::{self, Fault, TableStatus, Verification};
use chronik_client::Client;

use crate::{
    config::ChangeArgs,
    context::Context,
    failure::{Failure, Result},
    output::plain,
    progress::ProgressLine,
    units::{bytes, plural},
};

/// The faults of a table that are listed for people.
const LISTED_MAX: usize = 20;

/// Each table that has files, with its result, and the failures of those that could not be checked.
async fn check(
    context: &Context,
    client: &Client,
    name: Option<&str>,
    is_deep: bool,
) -> Result<(Vec<(TableStatus, Verification)>, Vec<Failure>)> {
    let all = tables::status(client, name).await?.tables;
    Ok(check_all(context, client, all, is_deep).await)
}

/// The results for those of these tables that have a commit, and the failures of those that were not checked.
pub(crate) async fn check_all(
    context: &Context,
    client: &Client,
    mut all: Vec<TableStatus>,
    is_deep: bool,
) -> (Vec<(TableStatus, Verification)>, Vec<Failure>) {
    all.retain(|table| table.committed_ms.is_some());
    let progress = ProgressLine::counting(context, "Checking", "files");
    let total = all.iter().map(|table| table.files).sum::<i64>();

    let mut done = 0;
    let mut results = Vec::new();
    let mut failures = Vec::new();
    for table in all {
        let show = |files: i64| progress.set((done + files).cast_unsigned(), total.cast_unsigned());
        let verified = tables::verify(client, &table.name, is_deep, show).await;
        done += table.files;
        match verified.map_err(Failure::from) {
            Ok(result) => results.push((table, result)),
            Err(failure) => {
                let message =
                    format!("{} was not checked: {}", table.name, plain(&failure.message));
                failures.push(Failure { message, ..failure });
            }
        }
    }
    (results, failures)
}

fn rows(faults: &[Fault]) -> String {
    plural(faults.iter().map(|fault| fault.rows).sum::<i64>() as usize, "row")
}

fn list(faults: &[Fault]) -> String {
    let mut text = String::new();
    for fault in faults.iter().take(LISTED_MAX) {
        let _ = writeln!(text, "  {}", plain(&fault.text));
    }
    if let others @ 1.. = faults.len().saturating_sub(LISTED_MAX) {
        let _ = writeln!(text, "  {others} more; `-f json` lists all.");
    }
    text
}

fn has_metadata(faults: &[Fault]) -> bool {
    faults.iter().all(|fault| fault.data_file.is_some())
}

/// The remedies that can work, the one without a loss first.
fn remedies(table: &TableStatus, faults: &[Fault], is_deep: bool) -> String {
    let name = &table.name;
    let mut text =
        "Put the files back, for example from earlier versions in the bucket.\n".to_owned();
    let commands = match &*table.state {
        "running" => Some(format!("`chronik table rebuild {name}`")),
        "paused" => Some(format!(
            "`chronik table drop {name}`, `chronik topic alter {name} -c table.enable=true`"
        )),
        _ => None,
    };
    if let Some(commands) = commands {
        let _ = writeln!(
            text,
            "Or build the table again, with only the records that its topic still has: \
             {commands}."
        );
    }
    if has_metadata(faults) {
        let deep = if is_deep { " --deep" } else { "" };
        let _ = writeln!(text, "Or keep the other rows: `chronik table give-up {name}{deep}`.");
    }
    text
}

pub(super) async fn verify(
    context: &Context,
    client: &Client,
    name: Option<&str>,
    is_deep: bool,
) -> Result<()> {
    let (all, failures) = check(context, client, name, is_deep).await?;
    if all.is_empty() && !failures.is_empty() {
        let total = failures.len();
        return Failure::summary(failures, total);
    }

    let results: Vec<_> = all.iter().map(|(_, result)| result).collect();
    context.output.object(&results, || report(&all, is_deep))?;

    let total = all.len() + failures.len();
    Failure::summary(failures, total)?;
    match results.iter().map(|result| result.faults.len()).sum() {
        0 => Ok(()),
        faults => Err(Failure::other(format!("the tables have {}", plural(faults, "fault")))),
    }
}

/// The checked amount, and the faults of each table with their remedies.
fn report(all: &[(TableStatus, Verification)], is_deep: bool) -> String {
    let results: Vec<_> = all.iter().map(|(_, result)| result).collect();
    let files = plural(results.iter().map(|result| result.files).sum::<i64>() as usize, "file");
    let size = bytes(results.iter().map(|result| result.bytes).sum());
    let part = if is_deep { "all bytes" } else { "the sizes" };
    let tables = plural(all.len(), "table");
    let mut text = format!("Checked {part} of {files} ({size}) in {tables}.\n");

    for (table, Verification { name, faults, .. }) in
        all.iter().filter(|(_, result)| !result.faults.is_empty())
    {
        let lost = rows(faults);
        let remedies = remedies(table, faults, is_deep);
        let _ = write!(text, "\n{name}: {lost} cannot be read.\n{}{remedies}", list(faults));
    }
    if results.iter().all(|result| result.faults.is_empty()) {
        text += "No fault.\n";
    }
    text
}

pub(super) async fn give_up(
    context: &Context,
    client: &Client,
    name: &str,
    is_deep: bool,
    options: &ChangeArgs,
) -> Result<()> {
    tables::check_give_up(client, name).await?;
    let (mut checked, failures) = check(context, client, Some(name), is_deep).await?;
    Failure::summary(failures, 1)?;

    let Some((table, Verification { faults, .. })) =
        checked.pop().filter(|(_, result)| !result.faults.is_empty())
    else {
        let hint = if is_deep { "" } else { " `--deep` also finds wrong bytes inside files." };
        return context.output.object(&Vec::<Fault>::new(), || format!("No fault.{hint}\n"));
    };
    if !has_metadata(&faults) {
        let message = format!("the metadata of {name} cannot be read:\n{}", list(&faults));
        return Err(
            Failure::other(message.trim_end()).help(remedies(&table, &faults, is_deep).trim_end())
        );
    }

    let effect = format!(
        "{}The table {name} will lose {}. These files cannot be put back afterwards.",
        list(&faults),
        rows(&faults)
    );
    if options.dry_run {
        return context.output.object(&faults, || format!("{effect}\nNothing was changed.\n"));
    }

    context.confirm_loss(&effect, name, options.yes)?;
    // The request names only the files that the user has confirmed.
    let removed = tables::give_up(client, name, &faults).await?;
    context.output.object(&removed, || format!("{}Gave up {}.\n", list(&removed), rows(&removed)))
}
