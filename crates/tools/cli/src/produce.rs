//! `chronik produce`: writes records from the command line, standard input or a file.

mod deletions;
mod encoding;
mod input;
mod layout;
mod production;
mod targets;

use std::path::PathBuf;

use chronik_records::filter::Filter;
use chronik_registry_client::Decoder;
use clap::Args;

use self::{
    encoding::{Encoding, EncodingArgs},
    input::Form,
    layout::LayoutArgs,
    production::Production,
};
use crate::{
    context::Context,
    failure::{Failure, Result},
    records::write::{Partitioner, SendArgs},
};

const AFTER_HELP: &str = "\
Examples:
  chronik produce greetings hello
  chronik produce orders -K : < orders.txt           key and value in each line, as in 17:text
  chronik produce orders --key-from .id < orders.jsonl
  chronik produce orders --file orders.csv --input csv --key-from .id --dry-run
  chronik produce orders --schema latest < orders.jsonl
  chronik produce counts -k 42 7 --key-format long --value-format long
  chronik consume a --all --json | chronik produce b --json
  chronik consume dead-letters --all --json | chronik produce --json --to-header x-original-topic";

/// Arguments of `produce`.
#[derive(Args, Debug)]
#[command(after_help = AFTER_HELP)]
pub struct ProduceArgs {
    /// The topic; optional if the records contain it
    #[arg(required_unless_present_any = ["to_header", "json"], add = clap_complete::ArgValueCandidates::new(crate::completion::topics))]
    topic: Option<String>,
    /// The value of a single record; without it, each line of standard input is a record
    #[arg(conflicts_with_all = ["file", "json"])]
    value: Option<String>,
    /// Read this file instead of standard input
    #[arg(long, value_name = "FILE")]
    file: Option<PathBuf>,
    /// Keep every byte of a line; otherwise CR before LF and byte order marks are removed, and UTF-16 becomes UTF-8
    #[arg(long, conflicts_with = "json")]
    raw: bool,
    /// The key of all records
    #[arg(short, long, conflicts_with_all = ["separator", "key_from"])]
    key: Option<String>,
    /// Each line contains a key, this separator and a value
    #[arg(
        short = 'K',
        long = "key-separator",
        value_name = "SEPARATOR",
        conflicts_with = "key_from",
        value_parser = parse_separator
    )]
    separator: Option<String>,
    /// Take the key from the value with this jq program, such as .id
    #[arg(long, value_name = "JQ")]
    key_from: Option<String>,
    /// Add a header; can be repeated
    #[arg(short = 'H', long = "header", value_name = "NAME=VALUE", value_parser = parse_header)]
    headers: Vec<(String, String)>,
    /// Write to this partition instead of that of the key
    #[arg(short, long, value_name = "N")]
    partition: Option<i32>,
    /// The client whose partitions the keys get [default: java; auto with `--tombstone`]
    #[arg(long, value_name = "CLIENT", conflicts_with_all = ["partition", "keep_partition"])]
    partitioner: Option<Partitioner>,
    /// Write records without a value, which delete their keys from compacted topics
    #[arg(long, conflicts_with_all = ["value", "json"])]
    tombstone: bool,
    /// Each line is a record in the format of `consume --json` or `kcat -J`
    #[arg(long, conflicts_with_all = ["separator", "key_from", "tombstone"])]
    json: bool,
    /// Write each record to the partition from which it was read
    #[arg(long, requires = "json", conflicts_with_all = ["partition", "value"])]
    keep_partition: bool,
    /// Write each record to the topic that this header names
    #[arg(long, value_name = "NAME", requires = "json", conflicts_with = "topic")]
    to_header: Option<String>,
    #[command(flatten)]
    sending: SendArgs,
    /// Check the input, topics and partitions, but write nothing
    #[arg(long)]
    dry_run: bool,
    /// Do not ask for confirmation
    #[arg(short, long)]
    yes: bool,
    #[command(flatten)]
    layout: LayoutArgs,
    #[command(flatten)]
    encoding: EncodingArgs,
}

fn parse_separator(text: &str) -> Result<String, &'static str> {
    match text {
        "" => Err("the separator is empty"),
        // As in kcat.
        "\\t" => Ok("\t".to_owned()),
        _ => Ok(text.to_owned()),
    }
}

fn parse_header(text: &str) -> Result<(String, String), &'static str> {
    let (name, value) = text.split_once('=').ok_or("expected NAME=VALUE")?;
    Ok((name.to_owned(), value.to_owned()))
}

pub(crate) async fn run(context: &Context, args: &ProduceArgs) -> Result<()> {
    if args.tombstone && args.key.is_some() && args.file.is_some() {
        return Err(Failure::usage(
            "--tombstone takes its keys from --key or from --file, not both",
        ));
    }
    let key_from = args.key_from.as_deref().map(Filter::compile).transpose();
    let form = Form {
        is_json: args.json,
        key: args.key.clone(),
        separator: args.separator.clone(),
        key_from: key_from.map_err(|reason| Failure::usage(format!("--key-from: {reason}")))?,
        headers: args.headers.clone(),
        is_tombstone: args.tombstone,
        to_header: args.to_header.clone(),
    };
    let has_keys = args.key.is_some() || args.separator.is_some() || args.key_from.is_some();
    if args.encoding.has_keys() && !(has_keys || args.json || args.tombstone) {
        return Err(Failure::usage(
            "--key-schema needs keys, from --key, -K, --key-from or --json",
        ));
    }
    if args.encoding.formats().key.is_some() && !(has_keys || args.json || args.tombstone) {
        return Err(Failure::usage(
            "--key-format needs keys, from --key, -K, --key-from or --json",
        ));
    }
    args.layout.check()?;

    // A wrong schema creates no topic.
    let encoding =
        Encoding::new(context, &args.encoding, args.topic.as_deref(), args.dry_run).await?;
    if !args.dry_run {
        context.confirm_change("Write records.", args.yes)?;
    }

    let registry = context.optional_registry()?.map(|found| found.registry);
    let decoder = registry.map(|registry| Decoder::new(registry, context.env.clock.clone()));
    let mut production = Production::begin(context, args, form, encoding, decoder.as_ref()).await?;
    let result = match &args.value {
        Some(value) => production.write(value.as_bytes(), None, None).await,
        None if args.tombstone && args.key.is_some() => production.write(&[], None, None).await,
        None => production.write_input().await,
    };
    production.finish(result).await
}
