//! The options that say how the input is divided into records.

use std::{io::IsTerminal as _, path::Path};

use chronik_records::load::{CsvOptions, DecimalMark, Layout, TimeFormat};
use chronik_registry_client::{Encoder, Part};
use clap::{Args, ValueEnum};

use super::{ProduceArgs, encoding::Encoding};
use crate::{
    failure::{Failure, Result},
    output::Output,
};

/// The options of `produce` for files.
#[derive(Args, Debug)]
#[command(next_help_heading = "Files")]
pub(super) struct LayoutArgs {
    /// What becomes a record [default: each line, or each object of indented JSON]
    #[arg(long, value_name = "LAYOUT", conflicts_with_all = ["value", "json"])]
    input: Option<Input>,
    /// The character between the cells of CSV [default: detected]
    #[arg(long, value_name = "CHARACTER", value_parser = parse_delimiter)]
    delimiter: Option<u8>,
    /// The encoding of CSV without a byte order mark, such as windows-1252 [default: UTF-8]
    #[arg(long = "encoding", value_name = "NAME")]
    character_encoding: Option<String>,
    /// The line with the names of the columns [default: detected]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u64).range(1..))]
    header_line: Option<u64>,
    /// The character before the fraction of a number in CSV [default: detected]
    #[arg(long, value_name = "MARK")]
    decimal_mark: Option<Mark>,
    /// A column of CSV that is text, also if it has only digits; can be repeated
    #[arg(long = "text", value_name = "COLUMN")]
    text_columns: Vec<String>,
    /// A column of CSV that the values do not get; `--key-from` still has it; can be repeated
    #[arg(long = "skip", value_name = "COLUMN")]
    skipped_columns: Vec<String>,
    /// Read the quotes of CSV as ordinary characters [default: detected for tabs]
    #[arg(long)]
    no_quoting: bool,
    /// What the numbers in a column of dates or timestamps are: excel, yyyymmdd, unix-days, unix-seconds, unix-millis, unix-micros or unix-nanos; can be repeated
    #[arg(long = "time-format", value_name = "COLUMN=FORMAT", requires = "any_schema")]
    #[arg(value_parser = TimeFormat::of_column)]
    time_formats: Vec<(String, TimeFormat)>,
    /// The zone of the times in CSV that have none, such as UTC, +01:00 or Europe/Berlin
    #[arg(long, value_name = "ZONE", requires = "any_schema", allow_hyphen_values = true)]
    time_zone: Option<String>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum Input {
    /// Each line
    Lines,
    /// Each row below the header, as a JSON object
    #[value(alias = "tsv")]
    Csv,
    /// Each element of an array, or each of several values
    Json,
    /// Each line that is not empty, which must be JSON
    #[value(alias = "ndjson")]
    Jsonl,
    /// The whole input
    Whole,
}

#[derive(Clone, Copy, Debug, ValueEnum)]
enum Mark {
    /// As in 1,234.5
    #[value(alias = ".")]
    Point,
    /// As in 1.234,5
    #[value(alias = ",")]
    Comma,
}

fn parse_delimiter(text: &str) -> Result<u8, &'static str> {
    match text.as_bytes() {
        b"\\t" | b"tab" => Ok(b'\t'),
        [character] if !b"\"\r\n".contains(character) => Ok(*character),
        _ => Err("expected `tab`, or one ASCII character that is no quote and no line end"),
    }
}

impl LayoutArgs {
    /// Refuses options that would have no effect.
    pub fn check(&self) -> Result<()> {
        let has_csv_options = self.delimiter.is_some()
            || self.character_encoding.is_some()
            || self.header_line.is_some()
            || self.decimal_mark.is_some()
            || !self.text_columns.is_empty()
            || !self.skipped_columns.is_empty()
            || self.no_quoting
            || !self.time_formats.is_empty()
            || self.time_zone.is_some();
        if has_csv_options && self.input != Some(Input::Csv) {
            return Err(Failure::usage(
                "--delimiter, --encoding, --header-line, --decimal-mark, --text, --skip, --no-quoting, --time-format \
                 and --time-zone need `--input csv`",
            ));
        }
        Ok(())
    }

    /// Whether the user has named a layout.
    pub fn is_chosen(&self) -> bool {
        self.input.is_some()
    }

    fn csv_options(&self, schema: Option<Encoder>, key_schema: Option<Encoder>) -> CsvOptions {
        let decimal_mark = self.decimal_mark.map(|mark| match mark {
            Mark::Point => DecimalMark::Point,
            Mark::Comma => DecimalMark::Comma,
        });
        CsvOptions {
            delimiter: self.delimiter,
            encoding: self.character_encoding.clone(),
            header_line: self.header_line,
            decimal_mark,
            text_columns: self.text_columns.clone(),
            skipped_columns: self.skipped_columns.clone(),
            has_no_quoting: self.no_quoting,
            time_formats: self.time_formats.clone(),
            time_zone: self.time_zone.clone(),
            schema,
            key_schema,
        }
    }
}

/// The layout of the input, with a hint if the user has probably meant another one.
pub(super) fn choose(
    args: &ProduceArgs,
    file: Option<&Path>,
    encoding: Option<&Encoding<'_>>,
    output: &Output,
) -> Result<Layout> {
    let is_typed = file.is_none() && std::io::stdin().is_terminal();
    if is_typed && !args.layout.is_chosen() {
        output.note("Each line becomes a record. Ctrl-D ends.");
    }

    // In these cases, a line is more than a value.
    let has_key_in_line = args.separator.is_some() || args.tombstone && args.key_from.is_none();
    let needs_lines = args.raw || args.json || has_key_in_line;
    let lines = if args.raw { Layout::RawLines } else { Layout::Lines };

    match args.layout.input {
        Some(Input::Lines) => Ok(lines),
        None if needs_lines || is_typed => Ok(lines),
        None if file.is_some_and(is_named_like_csv) => {
            output.note(
                "Each line becomes a record, the header too. `--input csv` converts the rows to JSON objects, \
                 and `--input lines` omits this hint.",
            );
            Ok(lines)
        }
        None => Ok(Layout::Detected),

        Some(_) if needs_lines => Err(Failure::usage(
            "--raw, -K and --tombstone without --key-from read lines, so they cannot be combined with this --input",
        )
        .help("`--key-from .FIELD` takes the key from a column or a field.")),
        Some(Input::Csv) => {
            let schema_of = |part| encoding?.of_part(part);
            let key_schema = schema_of(Part::Key).filter(|_| args.key_from.is_some());
            Ok(Layout::Csv(Box::new(args.layout.csv_options(schema_of(Part::Value), key_schema))))
        }
        Some(Input::Json) => Ok(Layout::Json),
        Some(Input::Jsonl) => Ok(Layout::JsonLines),
        Some(Input::Whole) => Ok(Layout::Whole),
    }
}

fn is_named_like_csv(path: &Path) -> bool {
    let extension = path.extension().unwrap_or_default();
    ["csv", "tsv"].iter().any(|known| extension.eq_ignore_ascii_case(known))
}
