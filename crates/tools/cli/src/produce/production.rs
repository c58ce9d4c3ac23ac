//! The path of a record from the input to its acknowledgement.

use chronik_admin::transactions::outcomes::TransactionOutcome;
use chronik_client::{ProducerOptions, Record};
use chronik_env::stream::RedirectedFile;
use chronik_records::{
    copy::original_of_empty_letter, formats::Formats, load::Entry, tombstones::Deletion,
    write::Writer,
};
use chronik_registry_client::{Decoder, Part};
use tokio::sync::mpsc;

use super::{
    ProduceArgs,
    deletions::{self, Deletions},
    encoding::Encoding,
    input::Form,
    layout,
    targets::Targets,
};
use crate::{
    context::Context,
    entries::{Chunk, entries},
    exit::Exit,
    failure::{Failure, Result},
    files,
    output::{plain, warn},
    progress::ProgressLine,
    records::{
        highlight::printable,
        parse::Item,
        write::{conclude, positions, refuse_empty_letters, rows},
    },
    units::plural,
};

/// The records that a dry run shows.
const PREVIEW_RECORDS: usize = 3;
/// Limit of a key or a value in that preview.
const PREVIEW_CHARS: usize = 300;
const COMMITTED_HELP: &str =
    "`chronik consume --committed` waits for the end of transactions, and skips aborted ones.";

/// Converts, checks and sends records.
pub(super) struct Production<'a> {
    context: &'a Context,
    args: &'a ProduceArgs,
    form: Form,
    encoding: Option<Encoding<'a>>,
    targets: Targets<'a>,
    /// With `--tombstone`, from the first key on.
    deletions: Option<Deletions<'a>>,
    writer: Writer,
    left_out: LeftOut,
    /// The records that a dry run has shown.
    previewed: usize,
    has_lacked_key: bool,
}

/// The numbers of records that are not written.
#[derive(Default)]
struct LeftOut {
    /// Dead letters that do not contain their record.
    empty_letters: usize,
    aborted: usize,
    /// Their transactions can still commit.
    undecided: usize,
}

impl<'a> Production<'a> {
    pub async fn begin(
        context: &'a Context,
        args: &'a ProduceArgs,
        form: Form,
        encoding: Option<Encoding<'a>>,
        decoder: Option<&'a Decoder>,
    ) -> Result<Self> {
        let client = context.client().await?;
        let writer =
            args.sending.writer(context, &client, ProducerOptions::default(), args.dry_run).await?;
        let targets = Targets::new(context, client, args, decoder);
        let left_out = LeftOut::default();
        Ok(Self {
            context,
            args,
            form,
            encoding,
            targets,
            deletions: None,
            writer,
            left_out,
            previewed: 0,
            has_lacked_key: false,
        })
    }

    /// Writes the records of standard input or the file.
    pub async fn write_input(&mut self) -> Result<()> {
        let Self { context, args, .. } = *self;
        let file = args.file.as_deref().and_then(files::unless_standard_input);
        let layout = layout::choose(args, file, self.encoding.as_ref(), &context.output)?;

        // A pipe can be silent for long, so its missing topic is reported at once. A bad file creates no topic.
        let is_pipe = file.is_none() && !RedirectedFile::exists();
        if let Some(topic) = args.topic.as_ref().filter(|_| is_pipe) {
            self.targets.open(topic).await?;
        }

        let mut input = entries(file, layout);
        let mut progress =
            self.is_loading().then(|| ProgressLine::without_total(context, "Loading", "records"));
        let mut total = u64::MAX;
        while let Some(chunk) = self.next_chunk(&mut input).await? {
            chunk.notes.iter().for_each(|note| context.output.note(note));
            warn(&chunk.warnings);
            if let Some(known) = chunk.total {
                total = known;
                progress = Some(ProgressLine::counting(context, "Loading", "records"));
            }

            for Entry { line, bytes, whole_row } in chunk.entries {
                if (args.json || args.encoding.has_values()) && bytes.trim_ascii().is_empty() {
                    continue;
                }
                self.write(&bytes, whole_row.as_deref(), Some(line)).await?;

                let written = self.writer.written();
                if written.failure.is_some() {
                    return Ok(());
                }
                progress.iter().for_each(|progress| progress.set(written.records as u64, total));
            }
        }

        // An empty file needs its topic, too.
        match &args.topic {
            Some(topic) => self.targets.open(topic).await,
            None => Ok(()),
        }
    }

    async fn next_chunk(
        &mut self,
        input: &mut mpsc::Receiver<Result<Chunk>>,
    ) -> Result<Option<Chunk>> {
        if let Some(deletions) = self.deletions.as_mut().filter(|deletions| deletions.has_waiting())
        {
            let soon = tokio::time::timeout(deletions::PAUSE, input.recv());
            match self.writer.send_during(soon).await {
                Ok(chunk) => return chunk.transpose(),
                Err(_) => deletions.flush(&mut self.writer).await?,
            }
        }
        self.writer.send_during(input.recv()).await.transpose()
    }

    /// Whether the input is a file of the user, rather than the output of another command.
    fn is_loading(&self) -> bool {
        self.args.file.is_some() || self.args.layout.is_chosen()
    }

    /// Writes the record with this text, from this line of the input.
    pub async fn write(
        &mut self,
        text: &[u8],
        whole_row: Option<&[u8]>,
        line: Option<u64>,
    ) -> Result<()> {
        let parsed = self.form.parse(text, whole_row, self.context.now());
        let mut item = parsed.map_err(|reason| Failure::other(at(line, &reason)))?;
        let topic = self.args.topic.clone().or(item.topic.take()).ok_or_else(|| {
            Failure::usage("the record contains no topic")
                .help("Add the topic to the command line.")
        })?;
        if self.leaves_out(&item, &topic, line) {
            return Ok(());
        }
        self.describe(&item.record, line);

        let key_text = item.record.key.clone();
        let plain_parts = self.plain_parts(&item.record);
        let formatted = self.formats_for(item.formats).encode(&mut item.record);
        formatted.map_err(|reason| Failure::other(plain(&at(line, &reason))))?;
        if let Some(encoding) = &mut self.encoding {
            encoding.encode(&mut item.record, line).await?;
        }

        if self.args.tombstone {
            let deletion = Deletion { text: key_text.unwrap_or_default(), record: item.record };
            return self.delete(&topic, deletion).await;
        }

        self.targets.warn_of_schemas(&topic, plain_parts).await?;
        if self.args.keep_partition && item.partition.is_none() {
            return Err(Failure::other("the record contains no partition for --keep-partition"));
        }
        let of_item = item.partition.filter(|_| self.args.keep_partition || !item.is_copy);
        let partition =
            self.targets.partition(&topic, &item.record, self.args.partition.or(of_item)).await?;

        self.writer.wait_for_turn().await;
        self.writer.write(&partition, &item.record).await;
        Ok(())
    }

    /// The formats of a line apply to the parts for which the command names no encoding.
    fn formats_for(&self, of_line: Formats) -> Formats {
        let encoding = &self.args.encoding;
        let format = |part: Part| {
            let is_replaced =
                encoding.is_named(part) || part == Part::Key && self.form.key.is_some();
            if is_replaced { encoding.formats().of(part) } else { of_line.of(part) }
        };
        Formats { key: format(Part::Key), value: format(Part::Value) }
    }

    async fn delete(&mut self, topic: &str, deletion: Deletion) -> Result<()> {
        let deletions = match &mut self.deletions {
            Some(deletions) => deletions,
            none => {
                let tombstones = self.targets.tombstones(topic).await?;
                none.insert(Deletions::new(self.context, topic, tombstones))
            }
        };
        deletions.add(deletion, &mut self.writer).await
    }

    /// The parts that are written as text, although the user may have meant them for a schema.
    fn plain_parts(&self, record: &Record) -> &'static [Part] {
        let encoding = &self.args.encoding;
        let is_plain = |part: Part| {
            let is_framed = part.framed(record).is_some();
            part.of(record).filter(|_| !encoding.is_named(part) && !is_framed)
        };
        let has_json = is_plain(Part::Value)
            .is_some_and(|value| matches!(value.trim_ascii_start(), [b'{' | b'[' | b'"', ..]));

        // Other text is rarely meant for such a topic, and its writes need not wait for a check.
        let is_structured = has_json || encoding.has_values() || record.value.is_none();
        match (is_structured && is_plain(Part::Key).is_some(), has_json) {
            (true, true) => &[Part::Key, Part::Value],
            (true, false) => &[Part::Key],
            (false, true) => &[Part::Value],
            (false, false) => &[],
        }
    }

    /// Whether a copy of the record would be wrong. Counts it.
    fn leaves_out(&mut self, item: &Item, topic: &str, line: Option<u64>) -> bool {
        match item.transaction {
            Some(TransactionOutcome::Aborted) => self.left_out.aborted += 1,
            Some(TransactionOutcome::Pending | TransactionOutcome::Unknown) => {
                // A pipe can be endless, so the report at the end is not enough.
                if self.left_out.undecided == 0 {
                    let text =
                        format!("records of open transactions are left out. {COMMITTED_HELP}");
                    warn(&[at(line, &text)]);
                }
                self.left_out.undecided += 1;
            }
            None | Some(TransactionOutcome::Committed) => {
                let Some(original) = original_of_empty_letter(&item.record, topic) else {
                    return false;
                };
                let text = format!("the dead letter has no copy of its record, {original}");
                self.context.output.note(&at(line, &text));
                self.left_out.empty_letters += 1;
            }
        }
        true
    }

    /// Shows the first records in a dry run, and notes the first that lacks its key.
    fn describe(&mut self, record: &Record, line: Option<u64>) {
        let output = &self.context.output;
        if self.args.dry_run && self.is_loading() && self.previewed < PREVIEW_RECORDS {
            self.previewed += 1;
            let key = record
                .key
                .as_deref()
                .map(|key| format!("key {}, ", preview(key)))
                .unwrap_or_default();
            let value = record
                .value
                .as_deref()
                .map_or_else(|| "no value".to_owned(), |value| format!("value {}", preview(value)));
            output.note(&at(line, &format!("{key}{value}")));
        }

        if self.args.key_from.is_some()
            && record.key.is_none()
            && line.is_some()
            && !self.has_lacked_key
        {
            self.has_lacked_key = true;
            output.note(&at(line, "--key-from finds no key; such records have none"));
        }
    }

    /// Waits for all acknowledgements, and reports the offsets.
    pub async fn finish(mut self, mut result: Result<()>) -> Result<()> {
        // The keys before a faulty line are deleted, as other records before it are written.
        if let Some(deletions) = &mut self.deletions {
            let flushed = deletions.flush(&mut self.writer).await;
            result = flushed.and(result).and_then(|()| deletions.check());
        }

        let output = &self.context.output;
        let written = self.writer.finish().await;
        if self.left_out.aborted > 0 {
            output.note(&format!(
                "Left out {} of aborted transactions.",
                plural(self.left_out.aborted, "record")
            ));
        }
        let result = result.and_then(|()| self.left_out.check());

        let produced = plural(written.records, "record");
        if self.args.dry_run {
            result?;
            let topics = self.targets.names().join(", ");
            let target = if topics.is_empty() { topics } else { format!(" to {topics}") };
            output.note(&format!("Would produce {produced}{target}."));
            return Ok(());
        }

        if written.records > 0 {
            output.note(&format!("Produced {produced}: {}", positions(&written.offsets)));
        }
        if output.is_structured() {
            output.rows(&[], &rows(&written))?;
        }
        conclude(written, result)
    }
}

impl LeftOut {
    /// Fails if the result lacks records that can matter.
    fn check(&self) -> Result<()> {
        refuse_empty_letters(self.empty_letters)?;
        if self.undecided == 0 {
            return Ok(());
        }
        let text = format!(
            "left out {} of open transactions, which can still commit",
            plural(self.undecided, "record")
        );
        Err(Failure::new(Exit::Partial, text).help(COMMITTED_HELP))
    }
}

fn at(line: Option<u64>, text: &str) -> String {
    line.map_or_else(|| text.to_owned(), |line| format!("line {line}: {text}"))
}

fn preview(bytes: &[u8]) -> String {
    let text = printable(bytes);
    let start: String = text.chars().take(PREVIEW_CHARS).collect();
    if start.len() < text.len() { format!("{start}…") } else { start }
}
