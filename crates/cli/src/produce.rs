//! `chronik produce`: writes records from the command line, lines or JSON.

mod encoding;
mod input;

use std::{
    collections::{BTreeMap, HashMap},
    io::IsTerminal,
    path::PathBuf,
    time::Duration,
};

use chronik_admin::filter::Filter;
use chronik_client::{
    Acknowledgement, Client, PartitionName, Partitioner, Producer, ProducerOptions, Record, Topics,
};
use chronik_protocol::compression::CompressionType;
use chronik_types::Acks;
use clap::{Args, ValueEnum};
use serde::Serialize;

use self::{
    encoding::{Encoding, EncodingArgs},
    input::Form,
};
use crate::{
    context::Context,
    exit::Exit,
    extent,
    failure::{Failure, Result},
    files,
    lines::lines,
    output::Output,
    records::parse::Item,
    topic::{existing, require},
    units::plural,
};

/// Time limit for the automatic creation of a missing topic.
const CREATION_TIMEOUT: Duration = Duration::from_secs(1);
const CREATION_PAUSE: Duration = Duration::from_millis(20);

const AFTER_HELP: &str = "\
Examples:
  chronik produce greetings hello
  chronik produce orders -K : < orders.txt           key and value in each line, as in 17:text
  chronik produce orders --key-from .id < orders.jsonl
  chronik produce orders --schema latest < orders.jsonl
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
    /// Read lines from this file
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
    /// Compress the records: gzip, snappy, lz4 or zstd
    #[arg(short = 'z', long, value_name = "TYPE", hide_possible_values = true)]
    compression: Option<Compression>,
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
    /// Limit of records per second
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(1..))]
    rate: Option<u32>,
    /// Check the input, topics and partitions, but write nothing
    #[arg(long)]
    dry_run: bool,
    /// Do not ask for confirmation
    #[arg(short, long)]
    yes: bool,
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

/// The records that were written to one partition.
#[derive(Serialize)]
struct Written<'a> {
    topic: &'a str,
    partition: i32,
    first_offset: i64,
    last_offset: i64,
}

#[derive(Clone, Copy, Debug, ValueEnum)]
enum Compression {
    None,
    Gzip,
    Snappy,
    Lz4,
    Zstd,
}

impl From<Compression> for CompressionType {
    fn from(compression: Compression) -> Self {
        match compression {
            Compression::None => Self::None,
            Compression::Gzip => Self::Gzip,
            Compression::Snappy => Self::Snappy,
            Compression::Lz4 => Self::Lz4,
            Compression::Zstd => Self::Zstd,
        }
    }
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
    // A wrong schema creates no topic.
    let encoding =
        Encoding::new(context, &args.encoding, args.topic.as_deref(), args.dry_run).await?;
    if !args.dry_run {
        context.confirm_change("Write records.", args.yes)?;
    }
    let client = context.client().await?;
    let options = ProducerOptions {
        acks: Acks::All,
        compression: args.compression.map_or(CompressionType::None, Into::into),
        ..ProducerOptions::default()
    };
    let mut writer = Writer {
        producer: if args.dry_run {
            None
        } else {
            Some(producer(&client, options, &context.output).await?)
        },
        client,
        context,
        encoding,
        partition: args.partition,
        keeps_partition: args.keep_partition,
        topics: HashMap::new(),
        unacknowledged: 0,
        produced: 0,
        offsets: BTreeMap::new(),
        failed: 0,
        failure: None,
        empty_letters: 0,
    };
    // A missing topic is reported before the first line is read.
    if let Some(topic) = &args.topic {
        writer.find_topic(topic).await?;
    }
    let result = match &args.value {
        Some(value) => match form.parse(value.as_bytes(), context.now()) {
            Ok(item) => writer.write(args.topic.as_deref(), item, None).await,
            Err(reason) => Err(Failure::other(reason)),
        },
        None if args.tombstone && args.key.is_some() => {
            let item = form.parse(&[], context.now()).map_err(Failure::other)?;
            writer.write(args.topic.as_deref(), item, None).await
        }
        None => writer.write_lines(args, &form).await,
    };
    writer.finish(result).await
}

/// A producer that says why it retries, once for each reason in a row.
///
/// # Errors
/// The cluster gives it no ID.
pub async fn producer(
    client: &Client,
    options: ProducerOptions,
    output: &Output,
) -> Result<Producer<()>> {
    let mut producer = Producer::new(client, options).await?;
    let (output, mut reported) = (output.clone(), None);
    producer.on_retry(move |partition, rejection| {
        if reported.replace(rejection.code) != Some(rejection.code) {
            let reason = Failure::from(rejection.clone().about(partition.to_string()));
            let seconds = options.delivery_timeout.as_secs();
            output.note(&format!("Retrying for up to {seconds} s: {reason}"));
        }
    });
    Ok(producer)
}

/// Sends records and collects their offsets.
struct Writer<'a> {
    /// `None` in a dry run.
    producer: Option<Producer<()>>,
    client: Client,
    context: &'a Context,
    encoding: Option<Encoding<'a>>,
    partition: Option<i32>,
    keeps_partition: bool,
    topics: HashMap<String, TopicWriter>,
    unacknowledged: usize,
    produced: usize,
    /// The first and last offset of each partition.
    offsets: BTreeMap<PartitionName, (i64, i64)>,
    /// The number of failed records and the first reason.
    failed: usize,
    failure: Option<Failure>,
    /// The number of dead letters that were left out, because they do not contain their record.
    empty_letters: usize,
}

/// The partitions of a topic, and the choice between them.
struct TopicWriter {
    partitions: Vec<PartitionName>,
    partitioner: Partitioner,
}

impl Writer<'_> {
    async fn write(
        &mut self,
        topic: Option<&str>,
        mut item: Item,
        line: Option<u64>,
    ) -> Result<()> {
        let topic = item.topic.as_deref().filter(|_| topic.is_none()).or(topic);
        let topic = topic.ok_or_else(|| {
            Failure::usage("the record contains no topic")
                .help("Add the topic to the command line.")
        })?;
        if let Some(original) = input::original_of_empty_letter(&item.record, topic) {
            let line = line.map(|line| format!("line {line}: ")).unwrap_or_default();
            let text = format!("{line}the dead letter has no copy of its record, {original}");
            self.context.output.note(&text);
            self.empty_letters += 1;
            return Ok(());
        }
        if let Some(encoding) = &mut self.encoding {
            encoding.encode(&mut item.record, line).await?;
        }
        if !self.topics.contains_key(topic) {
            self.find_topic(topic).await?;
        }
        let Some(writer) = self.topics.get_mut(topic) else { return Ok(()) };
        let Record { key, value, .. } = &item.record;
        if self.keeps_partition && item.partition.is_none() {
            return Err(Failure::other("the record contains no partition for --keep-partition"));
        }
        let chosen = self
            .partition
            .or(item.partition.filter(|_| self.keeps_partition || !item.is_copy))
            .unwrap_or_else(|| writer.partitioner.choose(key.as_ref(), value.as_ref()));
        let partition = usize::try_from(chosen).ok().and_then(|index| writer.partitions.get(index));
        let partition = partition.ok_or_else(|| {
            let count = plural(writer.partitions.len(), "partition");
            Failure::new(
                Exit::NotFound,
                format!("partition {chosen} does not exist; {topic} has {count}"),
            )
        })?;
        let Some(producer) = &mut self.producer else {
            self.produced += 1;
            return Ok(());
        };
        let appended = producer.append(partition, &item.record, ());
        appended.map_err(|error| Failure::other(error.to_string()))?;
        self.unacknowledged += 1;
        while self.producer.as_ref().is_some_and(Producer::is_full) {
            self.acknowledge().await;
        }
        Ok(())
    }

    /// Finds the partitions of a topic. The cluster can be configured to create missing ones.
    async fn find_topic(&mut self, name: &str) -> Result<()> {
        let clock = &self.context.env.clock;
        let deadline = clock.monotonic().after(CREATION_TIMEOUT);
        let topic = loop {
            let metadata = match self.producer {
                Some(_) => self.client.metadata(Topics::Created(name)).await?,
                None => require(&self.client, &[name]).await?,
            };
            match existing(&metadata, name) {
                Ok(topic) if !topic.partitions.is_empty() => break topic.clone(),
                Err(failure) if clock.monotonic() >= deadline => return Err(failure),
                _ => tokio::time::sleep(CREATION_PAUSE).await,
            }
        };
        let partitions = extent::partitions(&topic);
        let partitioner = Partitioner::new(partitions.len(), self.context.env.rng.u64());
        self.topics.insert(name.to_owned(), TopicWriter { partitions, partitioner });
        Ok(())
    }

    async fn write_lines(&mut self, args: &ProduceArgs, form: &Form) -> Result<()> {
        let file = args.file.as_deref().and_then(files::unless_standard_input);
        if file.is_none() && std::io::stdin().is_terminal() {
            self.context.output.note("Each line becomes a record. Ctrl-D ends.");
        }
        let mut input = lines(file, args.raw);
        let (mut number, mut has_lacked_key) = (0_u64, false);
        let rate = args.rate.filter(|_| !args.dry_run);
        let mut limit = rate.map(|rate| {
            tokio::time::interval((Duration::from_secs(1) / rate).max(Duration::from_nanos(1)))
        });
        loop {
            let chunk = tokio::select! {
                biased;
                () = self.acknowledge(), if self.unacknowledged > 0 => continue,
                chunk = input.recv() => chunk,
            };
            let Some(chunk) = chunk else { return Ok(()) };
            for line in chunk? {
                number += 1;
                if (args.json || args.encoding.has_values()) && line.trim_ascii().is_empty() {
                    continue;
                }
                if let Some(limit) = &mut limit {
                    limit.tick().await;
                }
                let item = form
                    .parse(&line, self.context.now())
                    .map_err(|reason| Failure::other(format!("line {number}: {reason}")))?;
                if args.key_from.is_some() && item.record.key.is_none() && !has_lacked_key {
                    has_lacked_key = true;
                    let text =
                        format!("line {number}: --key-from finds no key; such records have none");
                    self.context.output.note(&text);
                }
                self.write(args.topic.as_deref(), item, Some(number)).await?;
                if self.failure.is_some() {
                    return Ok(());
                }
            }
        }
    }

    /// Handles the next acknowledgement.
    async fn acknowledge(&mut self) {
        let Some(producer) = &mut self.producer else { return };
        let Some(Acknowledgement { partition, tags, result }) = producer.next().await else {
            self.unacknowledged = 0;
            return;
        };
        let count = tags.len();
        self.unacknowledged -= count;
        match result {
            Ok(first) => {
                self.produced += count;
                let first = first.unwrap_or(-1);
                let last = first + i64::try_from(count).unwrap_or(0) - 1;
                self.offsets.entry(partition).or_insert((first, last)).1 = last;
            }
            Err(rejection) => {
                self.failed += count;
                let failure = || rejection.about(partition.to_string()).into();
                self.failure.get_or_insert_with(failure);
            }
        }
    }

    /// Waits for all acknowledgements, and reports the offsets.
    async fn finish(mut self, result: Result<()>) -> Result<()> {
        while self.unacknowledged > 0 {
            self.acknowledge().await;
        }
        let result = result.and_then(|()| refuse_empty_letters(self.empty_letters));
        let produced = plural(self.produced, "record");
        if self.producer.is_none() {
            result?;
            let mut topics: Vec<&str> = self.topics.keys().map(String::as_str).collect();
            topics.sort_unstable();
            let target = if topics.is_empty() {
                String::new()
            } else {
                format!(" to {}", topics.join(", "))
            };
            self.context.output.note(&format!("Would produce {produced}{target}."));
            return Ok(());
        }
        if self.produced > 0 {
            self.context.output.note(&format!("Produced {produced}: {}", positions(&self.offsets)));
        }
        if self.context.output.is_structured() {
            let written = self.offsets.iter().map(|(name, &(first_offset, last_offset))| Written {
                topic: &name.topic,
                partition: name.partition,
                first_offset,
                last_offset,
            });
            self.context.output.rows(&[], &written.collect::<Vec<_>>())?;
        }
        let Some(mut failure) = self.failure.or(result.err()) else { return Ok(()) };
        if self.failed > 1 {
            failure.message =
                format!("{} failed\n  {}", plural(self.failed, "record"), failure.message);
        }
        if self.produced > 0 {
            failure.exit = Exit::Partial;
        }
        Err(failure)
    }
}

fn refuse_empty_letters(count: usize) -> Result<()> {
    if count == 0 {
        return Ok(());
    }
    let letters = plural(count, "dead letter");
    Err(Failure::other(format!("refused {letters} without key and value")).help(
        "Copy each original instead: chronik consume TOPIC -p PARTITION --from OFFSET --to NEXT_OFFSET --json | chronik produce --json",
    ))
}

/// `orders-0 offset 5, orders-1 offsets 7 to 9`.
fn positions(offsets: &BTreeMap<PartitionName, (i64, i64)>) -> String {
    const SHOWN: usize = 4;
    let mut parts: Vec<String> = offsets
        .iter()
        .take(SHOWN)
        .map(|(partition, (first, last))| match first == last {
            true => format!("{partition} offset {first}"),
            false => format!("{partition} offsets {first} to {last}"),
        })
        .collect();
    if offsets.len() > SHOWN {
        parts.push(format!("{} more partitions", offsets.len() - SHOWN));
    }
    parts.join(", ")
}
