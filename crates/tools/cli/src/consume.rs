//! `chronik consume`: reads records of one or more topics.
//!
//! A read has two phases: existing records, whose partitions are merged by time, and then new records in the
//! order of their arrival.

mod csv;
mod member;
mod newest;
mod parquet;
mod share;
mod sink;
mod transactions;

use std::{
    io::{self, IsTerminal},
    time::Duration,
};

use chronik_client::{
    Client, ConsumedRecord, Error, Fetched, Isolation, PartitionName, Range, ReadOptions, Reader,
};
use chronik_records::merge::Merge;
use chronik_types::Monotonic;
use clap::Args;
use futures_util::FutureExt as _;

use self::{sink::Sink, transactions::Transactions};
use crate::{
    context::Context,
    exit::Exit,
    extent,
    failure::{Failure, Result},
    format::Format,
    output::closed_pipe,
    position::{Moment, Place},
    records::{
        decode::{DecodeArgs, Decoding},
        print::RecordPrinter,
        range::{Located, Locator, Offsets, bounds, check_complete},
        select::{ConditionArgs, Selection},
    },
    style,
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
  chronik consume counts --value-format long         the counts of Kafka Streams
  chronik consume orders --json --all > orders.jsonl
  chronik consume orders -f csv --all > orders.csv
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
    #[command(flatten)]
    conditions: ConditionArgs,
    #[command(flatten)]
    decoding: DecodeArgs,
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

    /// Whether the command can wait for new records.
    fn can_wait(&self) -> bool {
        let is_member = self.group.is_some() || self.share.is_some();
        let ends_with_newest = self.number.is_some() && self.from.is_none() && !is_member;
        !self.is_bounded() && !ends_with_newest
    }

    fn read_options(&self) -> ReadOptions {
        ReadOptions { isolation: self.isolation(), ..ReadOptions::default() }
    }
}

pub(crate) async fn run(context: &Context, args: &ConsumeArgs) -> Result<()> {
    let output = context.output.clone();
    match output.format {
        Format::Parquet => parquet::check(context, args)?,
        Format::Csv => csv::check(args)?,
        _ => {}
    }

    let selector = args.conditions.selector(args.decoding.formats().key)?;
    let printer = RecordPrinter::new(&output, args.topics.len() > 1, context.now())?;
    let decoding = Decoding::new(context, &args.decoding, &selector, Some(&printer)).await?;
    let client = context.client().await?;
    let sink = Sink {
        printer,
        selection: Selection { decoding, selector },
        transactions: Transactions::new(&client, args, &output),
        left: args.number.unwrap_or(usize::MAX),
        can_wait: args.can_wait(),
        output,
    };

    let mut consumption = Consumption { context, args, client, sink };
    let result = match (&args.group, &args.share) {
        (Some(group), _) => {
            member::run(context, &consumption.client, group, args, &mut consumption.sink).await
        }
        (_, Some(group)) => share::run(&mut consumption, group).await,
        _ => consumption.run_until_interrupted().await,
    };
    consumption.sink.conclude(result)
}

struct Consumption<'a> {
    context: &'a Context,
    args: &'a ConsumeArgs,
    client: Client,
    sink: Sink,
}

/// The time between two checks whether a partition has a leader again.
const OFFLINE_INTERVAL: Duration = Duration::from_secs(2);

impl Consumption<'_> {
    fn locator(&self) -> Locator<'_> {
        let Self { context, args, client, .. } = self;
        Locator { context, client, topics: &args.topics, isolation: args.isolation() }
    }

    async fn run_until_interrupted(&mut self) -> Result<()> {
        let Self { context, args, .. } = *self;
        let result = tokio::select! {
            result = self.run() => result,
            () = crate::signals::interrupted() => {
                if context.output.format == Format::Parquet {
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
        result.inspect_err(|_| drop(self.sink.printer.flush()))
    }

    async fn run(&mut self) -> Result<()> {
        if !self.args.is_bounded() {
            return self.read().await;
        }

        let before = self.locator().topic_ids().await?;
        self.read().await?;
        self.locator().check_topic_ids(&before).await
    }

    async fn read(&mut self) -> Result<()> {
        let ConsumeArgs { from, to, number, partitions, .. } = self.args;
        let is_bounded = self.args.is_bounded();
        let partitions = self.locator().partitions(partitions).await?;
        let Located { ranges, ends, offline, incomplete } =
            self.locator().locate(partitions, from.as_ref(), to.as_ref()).await?;
        let began = self.context.env.clock.monotonic();

        if self.context.output.format.name_of_file().is_some() {
            match self.context.output.format {
                Format::Parquet => self.write_parquet(ranges).await?,
                _ => self.write_csv(ranges).await?,
            }
            return Failure::if_incomplete(incomplete, false);
        }

        if from.is_none() && (!is_bounded || number.is_some()) {
            self.introduce(number.is_none());
            let newest = self.find_newest(ranges, number.unwrap_or(NEWEST)).await?;
            self.sink.print_selected(&newest).await?;
            if number.is_some() {
                return Failure::if_incomplete(incomplete, false);
            }
        } else {
            self.introduce(!is_bounded);
            if self.sink.left == 0 || !self.print_merged(ranges).await? || is_bounded {
                self.sink.printer.flush()?;
                return Failure::if_incomplete(if is_bounded { incomplete } else { 0 }, false);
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
        let locator = self.locator();
        let ends = if is_from_end { locator.resolve(&since, &starts, &ends).await? } else { ends };
        locator.resolve(place, &starts, &ends).await
    }

    /// Explains at a terminal how the command ends.
    fn introduce(&self, follows: bool) {
        if follows && self.sink.printer.has_lines() && io::stderr().is_terminal() {
            let quiet = style::QUIET;
            self.context.output.note(&format!("{quiet}Ctrl-C ends.{quiet:#}"));
        }
    }

    /// The newest selected records.
    async fn find_newest(
        &mut self,
        ranges: Vec<Range>,
        wanted: usize,
    ) -> Result<Vec<ConsumedRecord>> {
        newest::find(&self.client, ranges, wanted, self.args.read_options(), &mut self.sink).await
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
        match check_complete(&merge) {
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

fn endless((partition, from): (PartitionName, i64)) -> Range {
    Range { partition, from, end: None }
}
