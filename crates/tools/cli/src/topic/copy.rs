//! `chronik topic copy`: copies the committed records that exist at its start.

mod bookmark;

use chronik_client::{
    Client, ConsumedRecord, Isolation, PartitionName, ProducerOptions, Range, ReadOptions,
};
use chronik_records::{
    copy::{Goal, Placement, Route, Router},
    merge::Merge,
    write::{Writer, Written},
};
use chronik_types::ErrorCode;
use clap::Args;

use self::bookmark::Bookmark;
use super::find_one;
use crate::{
    context::Context,
    exit::Exit,
    extent,
    failure::{Failure, Result},
    output::{plain, warn},
    position::Place,
    progress::ProgressLine,
    records::{
        decode::{DecodeArgs, Decoding, format_parser},
        range::{Located, Locator, Offsets, bounds, check_complete},
        select::{ConditionArgs, Selection},
        write::{Partitioner, SendArgs, conclude, positions, refuse_empty_letters, rows},
    },
    units::plural,
};

const AFTER_HELP: &str = "\
Keys, values, headers and timestamps are copied byte for byte. Positions are those of `chronik consume`.

Examples:
  chronik topic copy orders orders-test --from 1h --filter '.value.amount > 900'
  chronik topic copy orders archive -g archive-copy     continues where its last run has ended
  chronik topic copy dlq.jobs --to-header __dlq.errors.topic -g replay";

/// Arguments of `topic copy`.
#[derive(Args, Debug)]
#[command(after_help = AFTER_HELP)]
pub struct CopyArgs {
    /// The topic to read
    #[arg(add = clap_complete::ArgValueCandidates::new(crate::completion::topics))]
    source: String,
    /// The topic to write, which must exist
    #[arg(required_unless_present = "to_header", add = clap_complete::ArgValueCandidates::new(crate::completion::topics))]
    target: Option<String>,
    /// Write each record to the topic that this header names
    #[arg(long, value_name = "NAME", conflicts_with = "target")]
    to_header: Option<String>,
    /// First position [default: start]
    #[arg(long, value_name = "POSITION", allow_hyphen_values = true)]
    from: Option<Place>,
    /// End before this position [default: end]
    #[arg(long, value_name = "POSITION", allow_hyphen_values = true)]
    to: Option<Place>,
    /// Only these partitions
    #[arg(short, long = "partition", value_name = "N", value_delimiter = ',')]
    partitions: Vec<i32>,
    #[command(flatten)]
    conditions: ConditionArgs,
    /// The format of Kafka's serializers that `--key` has
    #[arg(long, value_name = "FORMAT", value_parser = format_parser(), requires = "key")]
    key_format: Option<chronik_records::formats::Format>,
    /// Store the progress in this consumer group, and continue at its offsets
    #[arg(short, long)]
    group: Option<String>,
    /// The client whose partitions the keys get [default: the same partition if both topics have as many, else auto]
    #[arg(long, value_name = "CLIENT")]
    partitioner: Option<Partitioner>,
    #[command(flatten)]
    sending: SendArgs,
    /// Read and count the records, but write nothing
    #[arg(long)]
    dry_run: bool,
    /// Do not ask for confirmation
    #[arg(short, long)]
    yes: bool,
}

pub(super) async fn run(context: &Context, args: &CopyArgs) -> Result<()> {
    let selector = args.conditions.selector(args.key_format)?;
    let decoding =
        Decoding::new(context, &DecodeArgs::of_keys(args.key_format), &selector, None).await?;
    let client = context.client().await?;
    let topics = std::slice::from_ref(&args.source);
    let locator = Locator { context, client: &client, topics, isolation: Isolation::ReadCommitted };

    let topic_ids = locator.topic_ids().await?;
    let router = router(&client, args, locator.partitions(&[]).await?).await?;
    let mut located = locate(locator, args).await?;
    let mut bookmark = Bookmark::new(context, &client, args);
    bookmark.resume(&mut located).await?;

    if !args.dry_run {
        confirm(context, args)?;
        bookmark.confirm_takeover()?;
        // This shows before the first copy whether the group accepts commits.
        bookmark.commit().await?;
    }

    // The next run begins at the refused record, and would copy the later ones again.
    let options = ProducerOptions { stops_at_large_record: true, ..ProducerOptions::default() };
    let writer = args.sending.writer(context, &client, options, args.dry_run).await?;
    let selection = Selection { decoding, selector };
    let mut copier = Copier { context, selection, router, writer, bookmark, empty_letters: 0 };
    let result = tokio::select! {
        result = copier.copy_ranges(&client, located.ranges) => result,
        () = crate::signals::interrupted() => {
            context.output.note("Waiting for the last acknowledgements.");
            Err(Failure::new(Exit::Partial, "interrupted; the copy is incomplete"))
        }
    };

    let result = match result {
        Ok(()) => locator.check_topic_ids(&topic_ids).await,
        failed => failed,
    };
    let result = result.and_then(|()| Failure::if_incomplete(located.incomplete, false));
    copier.finish(result, args).await
}

async fn router(client: &Client, args: &CopyArgs, source: Vec<PartitionName>) -> Result<Router> {
    let goal = match (&args.target, &args.to_header) {
        (Some(target), _) => {
            // A topic with the defaults of the cluster would have other partitions, and could delete the copies.
            find_one(client, target)
                .await
                .map_err(|failure| suggest_creation(failure, target, source.len()))?;
            Goal::Topic(target.clone())
        }
        (None, header) => Goal::Header(header.clone().unwrap_or_default()),
    };
    let placement = match args.partitioner {
        Some(partitioner) => partitioner.hash().map_or(Placement::Detected, Placement::Hash),
        None => Placement::Preserved,
    };
    Ok(Router::new(client, source, goal, placement))
}

fn suggest_creation(failure: Failure, target: &str, partitions: usize) -> Failure {
    if failure.exit != Exit::NotFound {
        return failure;
    }
    let words = ["topic", "create", target, "-p", &partitions.to_string()];
    let command = chronik_admin::command_line::command(&words);
    failure.help(format!("`{command}` creates it with as many partitions as the source has."))
}

/// The ranges of the source. Warns if an open transaction hides records in them.
async fn locate(locator: Locator<'_>, args: &CopyArgs) -> Result<Located> {
    let partitions = locator.partitions(&args.partitions).await?;
    let extents = extent::read(locator.client, &partitions, Isolation::ReadUncommitted).await?;
    let (_, written_ends) = bounds(&extents);
    let located = locator.locate(partitions, args.from.as_ref(), args.to.as_ref()).await?;

    let hidden_offsets = |range: &Range| {
        let stable_end =
            located.ends.get(&range.partition).filter(|end| range.end == Some(**end))?;
        usize::try_from(written_ends.get(&range.partition)? - stable_end).ok()
    };
    let hidden: usize = located.ranges.iter().filter_map(hidden_offsets).sum();
    if hidden > 0 {
        warn(&[format!(
            "the copy ends before an open transaction, and leaves out the last {} of {}. With `--group`, a later run \
             adds them.",
            plural(hidden, "offset"),
            args.source
        )]);
    }
    Ok(located)
}

fn confirm(context: &Context, args: &CopyArgs) -> Result<()> {
    let source = &args.source;
    let is_repetition = args.target.as_ref() == Some(source);
    let warning = is_repetition
        .then(|| format!("the consumers of {source} get these records a second time."));
    context.confirm_risks(&format!("Copy records of {source}."), warning.as_slice(), args.yes)
}

struct Copier<'a> {
    context: &'a Context,
    selection: Selection,
    router: Router,
    writer: Writer,
    bookmark: Bookmark<'a>,
    /// The dead letters that were left out, because they do not contain their record.
    empty_letters: usize,
}

impl Copier<'_> {
    /// It can be cancelled at any time: the bookmark is always behind exactly the records that the writer has got.
    async fn copy_ranges(&mut self, client: &Client, ranges: Vec<Range>) -> Result<()> {
        let ends: Offsets =
            ranges.iter().filter_map(|range| Some((range.partition.clone(), range.end?))).collect();
        let total = self.bookmark.offsets_before(&ends);
        let progress = ProgressLine::counting(self.context, "Copying", "offsets");

        let options = ReadOptions { isolation: Isolation::ReadCommitted, ..ReadOptions::default() };
        let mut merge = Merge::new(client, ranges, options);
        let mut read = 0;
        while let Some(original) = self.writer.send_during(merge.next()).await? {
            self.copy_record(&original).await?;
            if self.bookmark.is_due() {
                self.save_progress().await?;
            }
            if self.writer.written().failure.is_some() {
                return Ok(());
            }
            read += 1;
            progress.set(read, total);
        }

        // Markers and aborted records would remain as lag.
        ends.iter().for_each(|(partition, end)| self.bookmark.advance(partition, *end));
        check_complete(&merge)
    }

    async fn copy_record(&mut self, original: &ConsumedRecord) -> Result<()> {
        let ConsumedRecord { partition: source, offset, .. } = original;
        let is_selected = self.selection.select(original).await?.is_some();
        if let Some(note) = self.selection.decoding.note.take() {
            self.context.output.note(&note);
        }
        // A run with the corrected filter must still find this record.
        if let Some(failure) = self.selection.filter_failure().filter(|_| self.bookmark.has_group())
        {
            return Err(failure);
        }
        if !is_selected {
            self.bookmark.advance(source, offset + 1);
            return Ok(());
        }

        let route = self.router.route(original).await?;
        warn(&self.router.take_warnings());
        match route {
            Route::To(partition) => {
                self.writer.wait_for_turn().await;
                self.bookmark.advance(source, offset + 1);
                self.writer.write_copy(&partition, original).await;
            }
            Route::EmptyLetter(position) => {
                let text = format!(
                    "{source} offset {offset}: the dead letter has no copy of its record, {position}"
                );
                self.context.output.note(&text);
                self.empty_letters += 1;
                self.bookmark.advance(source, offset + 1);
            }
            Route::NoHeader(name) => {
                let text =
                    plain(&format!("{source} offset {offset}: the record has no header {name}"));
                let filter = format!(".headers | has({})", serde_json::Value::from(name));
                return Err(Failure::other(text)
                    .help(format!("`--filter '{filter}'` leaves out such records.")));
            }
        }
        Ok(())
    }

    /// Commits the bookmark, but no offset after a record that was refused.
    async fn save_progress(&mut self) -> Result<()> {
        self.writer.flush().await;
        self.bookmark.return_to(&self.writer.written().failed_origins);
        self.bookmark.commit().await
    }

    async fn finish(mut self, result: Result<()>, args: &CopyArgs) -> Result<()> {
        let output = &self.context.output;
        let saved = self.save_progress().await;
        let is_saved = saved.is_ok();
        let result = saved
            .and(result)
            .and_then(|()| self.selection.check_filter(output))
            .and_then(|()| refuse_empty_letters(self.empty_letters));

        let written = self.writer.finish().await;
        let copied = plural(written.records, "record");
        if args.dry_run {
            result?;
            let topics = self.router.topics().join(", ");
            let target = if topics.is_empty() { topics } else { format!(" to {topics}") };
            return output.message(&format!("Would copy {copied}{target}.\n"));
        }

        output.object(&rows(&written), || match written.records {
            0 => format!("Copied {copied}.\n"),
            _ => format!("Copied {copied}: {}\n", positions(&written.offsets)),
        })?;

        let has_copies = written.records > 0;
        let is_exact = is_saved && written.failure.is_none();
        let remedy = remedy_for_refusal(&written, args);
        let Err(mut failure) = conclude(written, result) else { return Ok(()) };
        if has_copies {
            output.note(&self.bookmark.effect_of_repetition(is_exact));
        }
        if let Some(remedy) = remedy {
            failure.help = Some(
                failure.help.into_iter().fold(remedy, |first, next| format!("{first}\n{next}")),
            );
        }
        Err(failure)
    }
}

/// The place of the first record that the target has refused, and the option that usually helps.
fn remedy_for_refusal(written: &Written, args: &CopyArgs) -> Option<String> {
    let (partition, offset) = written.failed_origins.first_key_value()?;
    let advice = match written.failure.as_ref()?.code() {
        Some(ErrorCode::MessageTooLarge) if !args.sending.compresses() => {
            " If the source is compressed, add `-z zstd`."
        }
        Some(ErrorCode::InvalidRecord) => {
            " For a compacted target, `--filter '.key != null'` leaves out records without a key."
        }
        _ => "",
    };
    Some(format!(
        "The refused batch begins at {}-{partition} offset {offset}.{advice}",
        args.source
    ))
}
