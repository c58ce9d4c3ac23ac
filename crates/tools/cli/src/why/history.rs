//! `chronik why … --since`: the minute summaries and events of a period.

use std::fmt::Write as _;

use chronik_admin::history::{self, HISTORY_CHECKS, History, MinuteSummary, Scope};
use chronik_types::Timestamp;
use clap::Args;

use super::Diagnosis;
use crate::{
    columns::{Align, Cell, Column, table},
    context::Context,
    events,
    exit::Exit,
    failure::{Failure, Result},
    position::{Moment, TimeFormat},
    units::{bytes, plural},
};

/// The period of a question.
#[derive(Args, Debug)]
pub(super) struct Period {
    /// Examine the history after this time, such as 1h (ago) or 14:05, also of failed nodes (Chronik Stream only)
    #[arg(long, value_name = "TIME")]
    pub since: Option<Moment>,
}

impl Period {
    /// Adds the history to a diagnosis, if the user has selected a period.
    pub async fn examine(
        &self,
        context: &Context,
        scope: &Scope,
        mut diagnosis: Diagnosis,
    ) -> Result<Diagnosis> {
        let Some(since) = &self.since else { return Ok(diagnosis) };
        let (client, now) = (context.client().await?, context.now());
        let history = history::read(&client, since.resolve(now), scope).await?.ok_or_else(|| {
            Failure::new(Exit::NotFound, "this cluster has no history".to_owned()).help(
                "Chronik Stream writes it after a fault, a rebalance or ten minutes of traffic. Omit `--since` for the present state.",
            )
        })?;
        let times = TimeFormat::new(now);
        diagnosis.findings.extend(history.findings(|time| times.format(time)));
        diagnosis.checks.extend(HISTORY_CHECKS);
        diagnosis.history = Some(history);
        Ok(diagnosis)
    }
}

/// The last minutes of each node, and the last events.
pub(super) fn text(history: &History, now: Timestamp) -> String {
    let times = TimeFormat::new(now);
    let summaries = history.summaries.values().flatten();
    let rows: Vec<_> = summaries.map(|one| (times.format(Timestamp(one.time_ms)), one)).collect();
    let mut text = if rows.is_empty() {
        "\nThe period has no summaries. Nodes write them after each minute with traffic.\n"
            .to_owned()
    } else {
        format!("\nLast minutes with traffic:\n{}", table(&columns(), &rows, None))
    };
    if !history.events.is_empty() {
        text.push_str("\nEvents:\n");
    }
    if history.omitted_events > 0 {
        let omitted = plural(history.omitted_events, "earlier event");
        let _ = writeln!(text, "Not shown: {omitted}; see `chronik events`.");
    }
    text.extend(history.events.iter().map(|event| events::line(&times, event)));
    text
}

fn columns<'s>() -> [Column<(String, &'s MinuteSummary)>; 8] {
    let align = Align::Right;
    [
        Column { title: "NODE", align, cell: |row| row.1.node.to_string().into() },
        Column { title: "END", align: Align::Left, cell: |row| row.0.as_str().into() },
        Column { title: "PRODUCED", align, cell: |row| bytes(row.1.produced_bytes).into() },
        Column { title: "CONSUMED", align, cell: |row| bytes(row.1.consumed_bytes).into() },
        Column { title: "REPLICATED", align, cell: |row| bytes(row.1.replicated_bytes).into() },
        Column { title: "PRODUCE TIME", align, cell: |row| millis(produce_time(row.1)) },
        Column { title: "SYNC", align, cell: |row| millis(row.1.sync_ms) },
        Column { title: "SYNC P99", align, cell: |row| millis(row.1.sync_p99_ms) },
    ]
}

fn produce_time(summary: &MinuteSummary) -> Option<f64> {
    let produce = summary.apis.iter().find(|api| api.api == "Produce")?;
    Some(produce.phases.values().sum())
}

fn millis(time: Option<f64>) -> Cell {
    Cell::known(time.map(|time| format!("{time:.1} ms")))
}
