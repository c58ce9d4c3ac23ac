//! `chronik consume`: reads records of one or more topics.
//!
//! A read has two phases: existing records, whose partitions are merged by time, and then new records in the
//! order of their arrival.

mod decode;
mod member;
mod merge;
mod newest;
mod parquet;
mod select;
mod share;
mod sink;

use std::{
    collections::BTreeMap,
    io::{self, IsTerminal},
    path::PathBuf,
    time::Duration,
};

use chronik_admin::filter::Filter;
use chronik_client::{
    Client, Error, Fetched, Isolation, PartitionName, Position, Range, ReadOptions, Reader,
};
use chronik_types::{Monotonic, Uuid};
use clap::Args;
use futures_util::FutureExt as _;

use self::{
    decode::{Decoding, Encoding},
    merge::Merge,
    select::Selector,
    sink::Sink,
};
use crate::{
    context::Context,
    exit::Exit,
    extent::{self, Extent, OutOfRange},
    failure::{Failure, Result},
    format::Format,
    output::closed_pipe,
    position::{Moment, Place},
    records::print::RecordPrinter,
    schema::file::FileOptions,
    style,
    topic::{existing, require},
};

/// Number of records without flags.
const NEWEST: usize = 10;

const AFTER_HELP: &str = "\
Without flags, the newest 10 records are printed, and then new ones until Ctrl-C.
Keys and values with a schema ID are shown and selected as JSON; `--json` prints the stored bytes.

Positions: an offset, -100 (the last 100 of each partition), start, end, 15m (ago), 14:05,
2026-01-31T08:00Z, @1769846400000 (Unix time). Times without zone are local.

Examples:
  chronik consume orders --all                       every record, then exit
  chronik consume orders --from 1h                   the last hour, then new records
  chronik consume orders --filter '.value.amount > 900'
  chronik consume orders -f '%k %s\\n'                key and value
  chronik consume orders --json --all > orders.jsonl
  chronik consume orders -f parquet --all > orders.parquet
  chronik consume jobs --share workers -n 1          take one record from a queue";

/// Arguments of `consume`.
#[derive(Args, Debug)]
#[command(after_help = AFTER_HELP)]
pub struct ConsumeArgs {
    /// Topics
    #[arg(required = true, value_name = "TOPIC", add = clap_complete::ArgValueCandidates::new(crate::completion::topics))]
    topics: Vec<String>,
    /// Print all records up to the current end, then exit
    #[arg(short, long, conflicts_with_all = ["from", "number"])]
    all: bool,
    /// Exit after this number of records: the newest, or the first after `--from`
    #[arg(short, long, value_name = "N")]
    number: Option<usize>,
    /// First position
    #[arg(long, value_name = "POSITION", allow_hyphen_values = true)]
    from: Option<Place>,
    /// Exit at this position
    #[arg(long, value_name = "POSITION", allow_hyphen_values = true)]
    to: Option<Place>,
    /// Only these partitions
    #[arg(short, long = "partition", value_name = "N", value_delimiter = ',')]
    partitions: Vec<i32>,
    /// Only records with this key
    #[arg(short, long)]
    key: Option<String>,
    /// Only records whose value matches this regular expression
    #[arg(long, value_name = "REGEX")]
    grep: Option<regex::bytes::Regex>,
    /// Only records for which this jq program returns a true value
    #[arg(long, value_name = "JQ")]
    filter: Option<String>,
    /// Convert each value from this format to one line of JSON
    #[arg(long, value_name = "FORMAT")]
    decode: Option<Encoding>,
    /// Decode each value with the schema in this file, and not with that of the registry
    #[arg(long, value_name = "FILE", conflicts_with = "decode")]
    schema: Option<PathBuf>,
    /// With `--schema`, the Protobuf message [default: the first of the file]
    #[arg(long, value_name = "NAME", requires = "schema")]
    message: Option<String>,
    #[command(flatten)]
    files: FileOptions,
    /// Read as a member of this consumer group, and commit the offsets
    #[arg(short, long, conflicts_with_all = ["all", "to", "partitions"])]
    group: Option<String>,
    /// Read as a member of this share group, and acknowledge each printed record
    #[arg(long, value_name = "GROUP", conflicts_with_all = ["all", "to", "partitions", "key", "grep", "filter", "group", "committed"])]
    #[arg(add = clap_complete::ArgValueCandidates::new(crate::completion::share_groups))]
    share: Option<String>,
    /// With `--share`, the outcome of printed records [default: accept]
    #[arg(long, value_name = "OUTCOME", requires = "share")]
    ack: Option<share::Ack>,
    /// Skip records of open and aborted transactions
    #[arg(long)]
    committed: bool,
    /// One JSON object per line, like `-f json`
    #[arg(long, short_alias = 'J')]
    pub(crate) json: bool,
}

impl ConsumeArgs {
    fn isolation(&self) -> Isolation {
        match self.committed {
            true => Isolation::ReadCommitted,
            false => Isolation::ReadUncommitted,
        }
    }

    /// Whether the command ends at a position, instead of waiting for new records.
    fn is_bounded(&self) -> bool {
        self.all || self.to.is_some()
    }

    fn read_options(&self) -> ReadOptions {
        ReadOptions { isolation: self.isolation(), ..ReadOptions::default() }
    }
}

pub(crate) async fn run(context: &Context, args: &ConsumeArgs) -> Result<()> {
    let output = context.output.clone();
    let is_parquet = output.format == Format::Parquet;
    if is_parquet {
        parquet::check(context, args)?;
    }
    let filter = args.filter.as_deref().map(Filter::compile).transpose();
    let filter = filter.map_err(|reason| Failure::usage(format!("--filter: {reason}")))?;
    let printer = RecordPrinter::new(&output, args.topics.len() > 1, context.now())?;
    let sink = Sink {
        decoding: Decoding::new(context, args, &printer).await?,
        printer,
        selector: Selector { key: args.key.clone(), grep: args.grep.clone(), filter },
        left: args.number.unwrap_or(usize::MAX),
        output,
    };
    let client = context.client().await?;
    let mut consumption = Consumption { context, args, client, sink };
    if let Some(group) = &args.group {
        return member::run(context, &consumption.client, group, args, &mut consumption.sink).await;
    }
    if let Some(group) = &args.share {
        return share::run(&mut consumption, group).await;
    }
    let result = tokio::select! {
        result = consumption.run() => result,
        () = crate::signals::interrupted() => {
            if is_parquet {
                return Err(Failure::other("interrupted; the Parquet file is incomplete"));
            }
            if args.is_bounded() {
                return Err(Failure::new(Exit::Partial, "interrupted; the result is incomplete"));
            }
            return Ok(());
        }
        () = closed_pipe() => return Ok(()),
    };
    // The records before a failure are valid.
    result.inspect_err(|_| drop(consumption.sink.printer.flush()))
}

struct Consumption<'a> {
    context: &'a Context,
    args: &'a ConsumeArgs,
    client: Client,
    sink: Sink,
}

/// The time between two checks whether a partition has a leader again.
const OFFLINE_INTERVAL: Duration = Duration::from_secs(2);

/// An offset of each partition.
type Offsets = BTreeMap<PartitionName, i64>;

impl Consumption<'_> {
    async fn run(&mut self) -> Result<()> {
        if !self.args.is_bounded() {
            return self.read().await;
        }

        // Fetches name their topic, so they continue in a new topic of the same name.
        let before = self.topic_ids().await?;
        self.read().await?;
        match self.topic_ids().await {
            Ok(after) if after == before => Ok(()),
            Ok(_) => {
                let text = "the result is incomplete, because a topic was deleted and created again during the read";
                let help = "The output can contain records of both topics. Read it again.";
                Err(Failure::new(Exit::Partial, text).help(help))
            }
            // After a failure, a script would repeat a complete copy, and so duplicate it.
            Err(Failure { message, .. }) => {
                self.context.output.note(&format!(
                    "The whole range was read, but it is unknown whether a topic was created again meanwhile: {message}"
                ));
                Ok(())
            }
        }
    }

    async fn topic_ids(&self) -> Result<Vec<Uuid>> {
        let names: Vec<&str> = self.args.topics.iter().map(String::as_str).collect();
        let metadata = require(&self.client, &names).await?;
        names.iter().map(|name| Ok(existing(&metadata, name)?.id)).collect()
    }

    async fn read(&mut self) -> Result<()> {
        let partitions = self.partitions().await?;
        let extents = extent::read(&self.client, &partitions, self.args.isolation()).await?;
        let (starts, ends) = bounds(&extents);
        let mut offline = partitions;
        offline.retain(|partition| !ends.contains_key(partition));
        for partition in &offline {
            self.context.output.note(&format!("{partition} has no leader."));
        }
        let began = self.context.env.clock.monotonic();
        let number = self.args.number;
        let is_bounded = self.args.is_bounded();
        for place in self.args.from.iter().chain(&self.args.to) {
            self.check_offset(place, &extents)?;
        }
        let from = match &self.args.from {
            Some(place) => self.resolve(place, &starts, &ends).await?,
            None => starts.clone(),
        };
        let to = match &self.args.to {
            Some(place) => self.resolve(place, &starts, &ends).await?,
            None => ends.clone(),
        };
        let ranges = ranges(&from, &to);
        if self.context.output.format == Format::Parquet {
            self.write_parquet(ranges).await?;
            return Failure::if_incomplete(offline.len(), false);
        }
        if self.args.from.is_none() && (!is_bounded || number.is_some()) {
            self.introduce(number.is_none());
            self.print_newest(ranges, number.unwrap_or(NEWEST)).await?;
            if number.is_some() {
                return Failure::if_incomplete(offline.len(), false);
            }
        } else {
            self.introduce(!is_bounded);
            if self.sink.left == 0 || !self.print_merged(ranges).await? || is_bounded {
                self.sink.printer.flush()?;
                return Failure::if_incomplete(if is_bounded { offline.len() } else { 0 }, false);
            }
        }
        self.follow(ends.into_iter().map(endless).collect(), offline, began).await
    }

    /// The positions of those of these partitions that have a leader again.
    async fn returned(&self, offline: &[PartitionName], began: Monotonic) -> Result<Offsets> {
        let extents = extent::read(&self.client, offline, self.args.isolation()).await;
        let (starts, ends) = bounds(&extents.unwrap_or_default());
        let since = Place::Time(Moment::Ago(self.context.env.clock.monotonic().since(began)));
        let place = self.args.from.as_ref().unwrap_or(&Place::End);
        let is_from_end = matches!(place, Place::End | Place::Back(_));
        let ends = if is_from_end { self.resolve(&since, &starts, &ends).await? } else { ends };
        self.resolve(place, &starts, &ends).await
    }

    /// Reports an offset that no partition has. One that looks like a time is an error.
    fn check_offset(&self, place: &Place, extents: &BTreeMap<PartitionName, Extent>) -> Result<()> {
        /// The years 2001 to 2096 in milliseconds.
        const TIMES: std::ops::Range<i64> = 1_000_000_000_000..4_000_000_000_000;
        let Place::Offset(offset) = *place else { return Ok(()) };
        if let Some(start) = extents.values().filter_map(|extent| extent.start).min()
            && start > offset
        {
            self.context
                .output
                .note(&format!("Offset {offset} has been deleted; the first one is {start}."));
        }
        let longest = extents.iter().max_by_key(|(_, extent)| extent.end);
        let Some((partition, extent)) = longest.filter(|(_, extent)| extent.end < Some(offset))
        else {
            return Ok(());
        };
        let refusal = OutOfRange::offset(partition, offset, *extent);
        if TIMES.contains(&offset) {
            return Err(refusal.into());
        }
        self.context.output.note(&format!("{}. The end is used instead.", refusal.message));
        Ok(())
    }

    /// Explains at a terminal how the command ends.
    fn introduce(&self, follows: bool) {
        if follows && self.sink.printer.has_lines() && io::stderr().is_terminal() {
            let quiet = style::QUIET;
            self.context.output.note(&format!("{quiet}Ctrl-C ends.{quiet:#}"));
        }
    }

    /// The selected partitions of all topics.
    async fn partitions(&self) -> Result<Vec<PartitionName>> {
        let names: Vec<&str> = self.args.topics.iter().map(String::as_str).collect();
        let metadata = require(&self.client, &names).await?;
        let mut partitions = Vec::new();
        for name in names {
            partitions.extend(extent::partitions(existing(&metadata, name)?));
        }
        let selected = &self.args.partitions;
        partitions.retain(|one| selected.is_empty() || selected.contains(&one.partition));
        let is_missing = |index: &&i32| !partitions.iter().any(|one| one.partition == **index);
        if let Some(index) = selected.iter().find(is_missing) {
            return Err(Failure::new(Exit::NotFound, format!("partition {index} does not exist")));
        }
        Ok(partitions)
    }

    /// The offset of a position in each partition.
    async fn resolve(&self, place: &Place, starts: &Offsets, ends: &Offsets) -> Result<Offsets> {
        let start = |partition: &PartitionName| starts.get(partition).copied().unwrap_or(0);
        let each = |of: &dyn Fn(&PartitionName, i64) -> i64| -> Offsets {
            ends.iter()
                .map(|(partition, end)| {
                    let offset = of(partition, *end).clamp(start(partition), *end);
                    (partition.clone(), offset)
                })
                .collect()
        };
        Ok(match place {
            Place::Start => each(&|partition, _| start(partition)),
            Place::End => ends.clone(),
            Place::Offset(offset) => each(&|_, _| *offset),
            Place::Back(records) => each(&|_, end| end.saturating_sub(*records)),
            Place::Forward(records) => {
                each(&|partition, _| start(partition).saturating_add(*records))
            }
            Place::Time(moment) => {
                let position = Position::Time(moment.resolve(self.context.now()));
                let request = ends.keys().map(|partition| (partition.clone(), position)).collect();
                let mut offsets = ends.clone();
                for (partition, found) in
                    self.client.list_offsets(request, self.args.isolation()).await?
                {
                    let found =
                        found.map_err(|rejection| rejection.about(partition.to_string()))?;
                    if let Some(found) = found {
                        offsets.insert(partition, found.offset);
                    }
                }
                offsets
            }
        })
    }

    /// Prints the newest selected records.
    async fn print_newest(&mut self, ranges: Vec<Range>, wanted: usize) -> Result<()> {
        let options = self.args.read_options();
        for record in newest::find(&self.client, ranges, wanted, options, &mut self.sink).await? {
            self.sink.print(&record).await?;
        }
        self.sink.printer.flush()
    }

    /// Prints existing records, ordered by time. Returns false when the limit is reached.
    async fn print_merged(&mut self, ranges: Vec<Range>) -> Result<bool> {
        let mut merge = Merge::new(&self.client, ranges, self.args.read_options());
        let mut wants_more = true;
        while wants_more && let Some(record) = merge.next().await? {
            wants_more = self.sink.print(&record).await?;
        }
        self.sink.printer.flush()?;

        // A read without an end continues after deleted records, as it does among new ones.
        let follows = wants_more && !self.args.is_bounded();
        match merge.check_complete() {
            Err(failure) if follows => self.context.output.note(&failure.message),
            result => result?,
        }
        Ok(wants_more)
    }

    /// Prints new records as they arrive, also those of partitions that are `offline` now.
    async fn follow(
        &mut self,
        ranges: Vec<Range>,
        mut offline: Vec<PartitionName>,
        began: Monotonic,
    ) -> Result<()> {
        let mut next_check = began;
        let mut reader = Reader::new(&self.client, ranges, self.args.read_options());
        loop {
            let now = self.context.env.clock.monotonic();
            if !offline.is_empty() && now >= next_check {
                for position in self.returned(&offline, began).await? {
                    offline.retain(|partition| *partition != position.0);
                    reader.add(endless(position));
                }
                next_check = now.after(OFFLINE_INTERVAL);
            }
            let fetched = match reader.next().now_or_never() {
                Some(Ok(None)) if !offline.is_empty() => {
                    tokio::time::sleep(OFFLINE_INTERVAL).await;
                    continue;
                }
                Some(fetched) => fetched,
                None => {
                    self.sink.printer.flush()?;
                    tokio::select! {
                        fetched = reader.next() => fetched,
                        () = tokio::time::sleep(OFFLINE_INTERVAL), if !offline.is_empty() => continue,
                    }
                }
            };
            match fetched {
                Ok(Some(Fetched::Records { records, .. })) => {
                    for record in &records {
                        if !self.sink.print(record).await? {
                            return self.sink.printer.flush();
                        }
                    }
                }
                Ok(Some(Fetched::Reset { partition, from, to })) => {
                    self.sink.note_reset(&partition, from, to);
                }
                Ok(None) => return self.sink.printer.flush(),
                // The cluster can return, and the positions are known.
                Err(error) if error.is_retriable() || matches!(error, Error::Unreachable(_)) => {
                    self.context.output.note(&format!("{error}; trying again"));
                }
                Err(error) => return Err(error.into()),
            }
        }
    }
}

/// The starts and the ends of the partitions that have a leader.
fn bounds(extents: &BTreeMap<PartitionName, Extent>) -> (Offsets, Offsets) {
    let offsets = |of: fn(&Extent) -> Option<i64>| -> Offsets {
        extents.iter().filter_map(|(name, extent)| Some((name.clone(), of(extent)?))).collect()
    };
    (offsets(|extent| extent.start), offsets(|extent| extent.end))
}

fn endless((partition, from): (PartitionName, i64)) -> Range {
    Range { partition, from, end: None }
}

/// The ranges between two offsets of each partition.
fn ranges(from: &Offsets, to: &Offsets) -> Vec<Range> {
    let range = |(partition, from): (&PartitionName, &i64)| {
        let end = Some(*to.get(partition)?);
        Some(Range { partition: partition.clone(), from: *from, end })
    };
    from.iter().filter_map(range).collect()
}
