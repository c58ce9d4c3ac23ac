//! `chronik table`: the Iceberg tables of topics.

pub(crate) mod damage;
mod erase;

use std::time::Duration;

use chronik_admin::tables::{self, Reader, ReaderLogin, TableColumn, TableStatus};
use chronik_admin::{lookup::Unchecked, losses::behind_transactions};
use chronik_client::{Client, Isolation, Topics};
use chronik_types::ErrorCode;
use clap::{
    Subcommand,
    builder::{PossibleValuesParser, TypedValueParser as _},
};
use clap_complete::ArgValueCandidates;

use crate::{
    columns::{Align, Column, table},
    completion,
    config::ChangeArgs,
    context::Context,
    exit::Exit,
    extent,
    failure::{Failure, Result},
    output::plain,
    units::{bytes, parse_duration, plural},
};

/// The time limit of the search for deleted offsets.
const LOOKUP_TIMEOUT: Duration = Duration::from_secs(10);

/// A command for tables.
#[derive(Debug, Subcommand)]
pub enum TableCommand {
    /// Show the lag, rows and files of all tables, or of one with its columns
    #[command(visible_aliases = ["list", "ls"])]
    Status {
        #[arg(add = ArgValueCandidates::new(completion::topics))]
        /// The topic
        topic: Option<String>,
    },
    /// Wait until a table has all records that a `read_committed` consumer can read now
    Sync {
        #[arg(add = ArgValueCandidates::new(completion::topics))]
        /// The topic
        topic: String,
        /// The longest wait
        #[arg(long, value_name = "DURATION", default_value = "5m", value_parser = parse_duration)]
        wait: Duration,
    },
    /// Delete a table that is paused or has no topic, with its rows
    Drop {
        #[arg(add = ArgValueCandidates::new(completion::topics))]
        /// The topic
        topic: String,
        #[command(flatten)]
        options: ChangeArgs,
    },
    /// Replace a running table by a new one with the records that its topic still has
    Rebuild {
        #[arg(add = ArgValueCandidates::new(completion::topics))]
        /// The topic
        topic: String,
        #[command(flatten)]
        options: ChangeArgs,
    },
    /// Check that the files of all tables, or of one, exist and are intact
    Verify {
        #[arg(add = ArgValueCandidates::new(completion::topics))]
        /// The topic
        topic: Option<String>,
        /// Download all files and check their CRCs, not only their sizes
        #[arg(long)]
        deep: bool,
    },
    /// Remove the rows of missing or damaged files from a table, so that its other rows can be read
    GiveUp {
        #[arg(add = ArgValueCandidates::new(completion::topics))]
        /// The topic
        topic: String,
        /// Download all files and check their CRCs, not only their sizes
        #[arg(long)]
        deep: bool,
        #[command(flatten)]
        options: ChangeArgs,
    },
    /// Remove the rows with a key or a value from the files of a table, for good (GDPR)
    Erase(erase::EraseArgs),
    /// Print the settings with which a reader finds the tables, as c.topics.TOPIC
    Connect {
        /// The reader
        #[arg(value_parser = PossibleValuesParser::new(Reader::ALL.map(Reader::name)).try_map(reader_named))]
        reader: Reader,
        /// The address at which the reader reaches the console of a node, for example through a proxy
        #[arg(long, value_name = "URL", env = "CHRONIK_CONSOLE", hide_env = true, value_parser = parse_url)]
        console: Option<String>,
        /// How the reader authenticates; with `provider`, it requests its tokens itself [default: as this command does]
        #[arg(long, value_parser = PossibleValuesParser::new(ReaderLogin::ALL.map(ReaderLogin::name)).try_map(login_named))]
        login: Option<ReaderLogin>,
    },
}

fn reader_named(name: String) -> Result<Reader, &'static str> {
    Reader::ALL.into_iter().find(|reader| reader.name() == name).ok_or("no such reader")
}

fn login_named(name: String) -> Result<ReaderLogin, &'static str> {
    ReaderLogin::ALL.into_iter().find(|login| login.name() == name).ok_or("no such login")
}

fn parse_url(text: &str) -> Result<String, &'static str> {
    let is_plain = chronik_env::http::web_url(text).is_some() && !text.contains(['@', '?', '#']);
    if is_plain { Ok(text.to_owned()) } else { Err("write http[s]://HOST[:PORT][/PREFIX]") }
}

const COLUMNS: &[Column<TableStatus>] = &[
    Column { title: "TABLE", align: Align::Left, cell: |row| row.name.as_str().into() },
    Column { title: "MODE", align: Align::Left, cell: |row| row.mode.as_str().into() },
    Column { title: "STATE", align: Align::Left, cell: |row| row.state.as_str().into() },
    Column {
        title: "LAG",
        align: Align::Right,
        cell: |row| row.lag.map_or("-".to_owned(), |lag| lag.to_string()).into(),
    },
    Column { title: "ROWS", align: Align::Right, cell: |row| row.rows.to_string().into() },
    Column {
        title: "ERROR ROWS",
        align: Align::Right,
        cell: |row| row.error_rows.to_string().into(),
    },
    Column { title: "LOST", align: Align::Right, cell: |row| row.lost_offsets.to_string().into() },
    Column { title: "FILES", align: Align::Right, cell: |row| row.files.to_string().into() },
    Column { title: "SIZE", align: Align::Right, cell: |row| bytes(row.bytes).into() },
];

const OF_TABLE: &[Column<TableColumn>] = &[
    Column { title: "COLUMN", align: Align::Left, cell: |row| plain(&row.name).into() },
    Column { title: "TYPE", align: Align::Left, cell: |row| plain(&row.column_type).into() },
];

pub(crate) async fn run(context: &Context, command: &TableCommand) -> Result<()> {
    let client = context.client().await?;
    match command {
        TableCommand::Status { topic } => {
            let catalog = tables::status(&client, topic.as_deref()).await?;
            if let Some(topic) = topic {
                let mut unchecked = Unchecked::default();
                tables::check_columns(&client, topic, &mut unchecked).await;
                context.output.unchecked(&unchecked);
            }
            status(context, &catalog.tables)
        }
        TableCommand::Sync { topic, wait } => sync(context, &client, topic, *wait).await,
        TableCommand::Drop { topic, options } => {
            remove(context, &client, topic, Removal::Drop, options).await
        }
        TableCommand::Rebuild { topic, options } => {
            remove(context, &client, topic, Removal::Rebuild, options).await
        }
        TableCommand::Verify { topic, deep } => {
            damage::verify(context, &client, topic.as_deref(), *deep).await
        }
        TableCommand::GiveUp { topic, deep, options } => {
            damage::give_up(context, &client, topic, *deep, options).await
        }
        TableCommand::Erase(args) => erase::run(context, &client, args).await,
        TableCommand::Connect { reader, console, login } => {
            connect(context, &client, *reader, console.as_deref(), *login).await
        }
    }
}

async fn sync(context: &Context, client: &Client, topic: &str, wait: Duration) -> Result<()> {
    wait_until_current(client, topic, wait).await?;
    let rest = behind_transactions(client, topic).await;
    context.output.message(&format!("The table {topic} is current.{rest}\n"))
}

async fn wait_until_current(client: &Client, topic: &str, wait: Duration) -> Result<()> {
    match tables::sync(client, topic, wait).await {
        Err(chronik_client::Error::Rejected { rejection, .. })
            if rejection.code == ErrorCode::RequestTimedOut =>
        {
            Err(Failure::new(Exit::ConditionNotMet, plain(&rejection.message.unwrap_or_default())))
        }
        result => Ok(result?),
    }
}

async fn connect(
    context: &Context,
    client: &Client,
    reader: Reader,
    console_url: Option<&str>,
    login: Option<ReaderLogin>,
) -> Result<()> {
    let catalog = tables::status(client, None).await?;
    let own_login = ReaderLogin::of_client(&context.connection_options().security);
    let Some(access) = catalog.access(console_url, login.unwrap_or(own_login)) else {
        let text = "the broker has no admin listener, which serves the catalog";
        return Err(Failure::new(Exit::ConditionNotMet, text).help("Set admin.listener."));
    };

    let output = &context.output;
    if let Some(login) = access.login {
        output.note(&format!("{} The user needs the right to read the topics.", login.hint()));
    }

    let settings = reader.settings(&access);
    output
        .object(&serde_json::json!({"url": access.url, "settings": settings}), || settings.clone())
}

/// Whether a new table replaces the removed one.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Removal {
    Drop,
    Rebuild,
}

async fn remove(
    context: &Context,
    client: &Client,
    name: &str,
    removal: Removal,
    options: &ChangeArgs,
) -> Result<()> {
    let rebuilds = removal == Removal::Rebuild;
    // This request only validates, so that the user is not asked to confirm what would be refused.
    tables::drop(client, name, rebuilds, true).await?;

    let rows =
        tables::status(client, Some(name)).await?.tables.first().map_or(0, |status| status.rows);
    let next = if rebuilds { " A new one gets the records that the topic still has." } else { "" };
    let loss = only_in_table(client, name).await;
    let effect = format!(
        "The table {name} will be deleted with {}.{next}{loss}\n",
        plural(rows as usize, "row")
    );
    if options.dry_run {
        return context.output.message(&effect);
    }

    context.confirm_loss(effect.trim_end(), name, options.yes)?;
    tables::drop(client, name, rebuilds, false).await?;
    context.output.message(&format!("Dropped the table {name}.{next}\n"))
}

/// A sentence about the records that the topic has deleted. The table can have their only copy.
async fn only_in_table(client: &Client, name: &str) -> String {
    match tokio::time::timeout(LOOKUP_TIMEOUT, deleted_offsets(client, name)).await {
        Ok(Some(0)) => String::new(),
        Ok(Some(count)) => format!(
            " The topic has deleted {}, whose rows no new table can get.",
            plural(count as usize, "offset")
        ),
        Ok(None) | Err(_) => " It is unknown whether a topic still has these records.".to_owned(),
    }
}

/// `None` without the topic, or if a partition does not respond.
async fn deleted_offsets(client: &Client, name: &str) -> Option<i64> {
    let metadata = client.metadata(Topics::Named(&[name])).await.ok()?;
    let partitions = extent::partitions(metadata.topic(name)?);
    let extents = extent::read(client, &partitions, Isolation::ReadUncommitted).await.ok()?;
    partitions.iter().map(|partition| extents.get(partition)?.start).sum()
}

/// A line for each table that ends because a mirror deletes its topic, and creates one with the same name.
pub(crate) async fn ending_with(client: &Client, topics: &[String]) -> Result<String> {
    let all = match tables::status(client, None).await {
        Err(chronik_client::Error::Rejected { rejection, .. })
            if rejection.code == ErrorCode::UnsupportedVersion =>
        {
            Vec::new()
        }
        catalog => catalog?.tables,
    };

    let ending =
        all.iter().filter(|status| status.state != "no-topic" && topics.contains(&status.name));
    let line = |TableStatus { name, .. }: &TableStatus| {
        format!(
            "The table {name} keeps its rows, but gets no new ones. To replace it with a table \
             of the new copy, run `chronik table drop {name}` and `chronik topic alter {name} -c \
             table.enable=true`.\n"
        )
    };
    Ok(ending.map(line).collect())
}

fn status(context: &Context, all: &[TableStatus]) -> Result<()> {
    let output = &context.output;
    output.rows(COLUMNS, all)?;
    if all.is_empty() {
        output.note("No tables. `chronik topic alter TOPIC -c table.enable=true` creates one.");
    }

    if output.is_for_people() {
        for status in all {
            show_details(context, status)?;
        }
    }

    match all.iter().any(|status| status.lag.is_none() && status.state != "no-topic") {
        true => {
            Err(Failure::new(Exit::Partial, "the lag is unknown, because a leader did not respond"))
        }
        false => Ok(()),
    }
}

/// Shows the columns of a table, and what is wrong with it.
fn show_details(context: &Context, status: &TableStatus) -> Result<()> {
    let output = &context.output;
    if let Some(columns) = &status.columns {
        output.text(&format!("\n{}", table(OF_TABLE, columns, output.width())))?;
    }

    let note = |text: &str| output.note(&plain(&format!("{}: {text}.", status.name)));
    if let Some(cause) = &status.cause {
        note(cause);
    }
    if status.divergences > 0 {
        note("it has rows that its topic has lost");
    }
    Ok(())
}
