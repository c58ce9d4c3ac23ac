//! `chronik connector list`, `describe` and `plugins`.

use std::fmt::Write as _;

use anstyle::Style;
use chronik_admin::{command_line::command, lookup::Lookup};
use chronik_connect::{
    ConnectorDescription, ConnectorHealth, ConnectorOffset, ConnectorPart, ConnectorSummary,
    Plugin, PluginKey,
};
use futures_util::future::join_all;
use serde::Serialize;

use crate::{
    columns::{Align, Cell, Column, table},
    connect,
    context::Context,
    failure::{Failure, Result},
    output::plain,
    records::highlight::printable,
    style,
};

const CONNECTORS: [Column<ConnectorSummary>; 6] = [
    Column { title: "CLUSTER", align: Align::Left, cell: |row| text(&row.cluster) },
    Column { title: "CONNECTOR", align: Align::Left, cell: |row| text(&row.name) },
    Column { title: "TYPE", align: Align::Left, cell: |row| text(&row.kind) },
    Column { title: "STATE", align: Align::Left, cell: |row| state(&row.state, row.health) },
    Column {
        title: "TASKS",
        align: Align::Right,
        cell: |row| format!("{}/{}", row.running_tasks, row.tasks).into(),
    },
    Column {
        title: "PLUGIN",
        align: Align::Left,
        cell: |row| {
            Cell::known(row.class.as_deref().and_then(|class| class.rsplit('.').next()).map(line))
        },
    },
];

const PARTS: [Column<ConnectorPart>; 3] = [
    Column {
        title: "TASK",
        align: Align::Left,
        cell: |row| row.task.map_or_else(|| "connector".to_owned(), |task| task.to_string()).into(),
    },
    Column { title: "STATE", align: Align::Left, cell: |row| state(&row.state, row.health) },
    Column {
        title: "WORKER",
        align: Align::Left,
        cell: |row| Cell::known(row.worker.as_deref().map(line)),
    },
];

const PLUGINS: [Column<Plugin>; 3] = [
    Column { title: "CLASS", align: Align::Left, cell: |row| text(&row.class) },
    Column { title: "TYPE", align: Align::Left, cell: |row| text(&row.kind) },
    Column {
        title: "VERSION",
        align: Align::Left,
        cell: |row| Cell::known(row.version.as_deref().map(line)),
    },
];

const KEYS: [Column<PluginKey>; 4] = [
    Column { title: "KEY", align: Align::Left, cell: |row| text(&row.name) },
    Column { title: "TYPE", align: Align::Left, cell: |row| text(&row.kind) },
    Column {
        title: "DEFAULT",
        align: Align::Left,
        cell: |row| {
            if row.required {
                "required".into()
            } else {
                Cell::known(row.default_value.as_deref().map(line))
            }
        },
    },
    Column {
        title: "DESCRIPTION",
        align: Align::Left,
        cell: |row| Cell::known(row.documentation.as_deref().map(line)),
    },
];

#[derive(Serialize)]
struct Described {
    #[serde(flatten)]
    description: ConnectorDescription,
    offsets: Option<Vec<ConnectorOffset>>,
}

/// The text of a worker, in one line and without control characters.
pub(super) fn line(text: &str) -> String {
    printable(text.as_bytes()).to_string()
}

fn text(text: &str) -> Cell {
    line(text).into()
}

fn state(state: &str, health: ConnectorHealth) -> Cell {
    let style = match health {
        ConnectorHealth::Good => style::GOOD,
        ConnectorHealth::Idle => Style::new(),
        ConnectorHealth::Warn => style::WARN,
        ConnectorHealth::Bad => style::BAD,
    };
    Cell::new(line(state), style)
}

pub(super) async fn list(context: &Context) -> Result<()> {
    let clusters = connect::required(context).await?;
    let mut connectors = Vec::new();
    let mut failures = Vec::new();
    for listed in join_all(clusters.iter().map(|cluster| cluster.list())).await {
        match listed {
            Ok(listed) => connectors.extend(listed),
            Err(error) => failures.push(Failure::from(error)),
        }
    }

    if failures.len() < clusters.len() {
        let columns = CONNECTORS.get(usize::from(clusters.len() == 1)..).unwrap_or_default();
        context.output.rows(columns, &connectors)?;
    }
    if connectors.is_empty() && failures.is_empty() {
        context.output.note("No connectors. `chronik connector create FILE` creates one.");
    }
    if let Some(troubled) = connectors
        .iter()
        .filter(|one| one.health >= ConnectorHealth::Warn)
        .max_by_key(|one| one.health)
    {
        context.output.note(&format!(
            "`{}` shows the cause.",
            line(&command(&["why", "connector", &troubled.name]))
        ));
    }
    Failure::summary(failures, clusters.len())
}

pub(super) async fn describe(context: &Context, name: &str, shows_traces: bool) -> Result<()> {
    let cluster = connect::of_connector(context, name).await?;
    let mut description = cluster.describe(name, true).await?;
    let offsets = Lookup::from(cluster.offsets(name).await)
        .or_note("its offsets", &mut description.unchecked);

    context.output.unchecked(&description.unchecked);
    let described = Described { description, offsets };
    context.output.object(&described, || described.text(shows_traces, context.output.width()))
}

impl Described {
    fn text(&self, shows_traces: bool, width: Option<usize>) -> String {
        let ConnectorDescription { summary, parts, config, topics, .. } = &self.description;
        let mut text = format!("{}: {}\n", line(&summary.name), line(&summary.state_text()));
        let group =
            summary.group.as_ref().map(|group| format!(", group {group}")).unwrap_or_default();
        let _ = writeln!(text, "{}", line(&format!("Type {}{group}", summary.kind)));
        if let Some(topics) = topics.as_ref().filter(|topics| !topics.is_empty()) {
            let _ = writeln!(text, "Topics {}", line(&topics.join(", ")));
        }
        let _ = write!(text, "\n{}", table(&PARTS, parts, width));

        for part in parts {
            let Some(error) = (if shows_traces { &part.trace } else { &part.cause }) else {
                continue;
            };
            let name =
                part.task.map_or_else(|| "The connector".to_owned(), |task| format!("Task {task}"));
            let _ = writeln!(text, "\n{name}: {}", plain(error).trim_end());
        }

        let head = style::HEAD;
        if let Some(offsets) = self.offsets.as_ref().filter(|offsets| !offsets.is_empty()) {
            let _ = writeln!(text, "\n{head}OFFSETS{head:#}");
            text.extend(
                offsets
                    .iter()
                    .map(|one| format!("{} {}\n", line(&one.partition), line(&one.offset))),
            );
        }
        let _ = writeln!(text, "\n{head}CONFIGURATION{head:#}");
        text.extend(
            config.iter().flatten().map(|(key, value)| format!("{}={}\n", line(key), line(value))),
        );
        text
    }
}

pub(super) async fn plugins(context: &Context, class: Option<&str>) -> Result<()> {
    let cluster = connect::only(context).await?;
    match class {
        Some(class) => context.output.rows(&KEYS, &cluster.plugin_keys(class).await?),
        None => context.output.rows(&PLUGINS, &cluster.plugins().await?),
    }
}
