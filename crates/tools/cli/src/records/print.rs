//! Output of records: values, lines for a terminal, JSON, or by a template.

use std::io::{self, Write};

use chronik_admin::transactions::outcomes::TransactionOutcome;
use chronik_client::{ConsumedRecord, Record};
use chronik_records::{export::CsvColumns, formats::Formats};
use chronik_types::Timestamp;

use super::{
    highlight::{highlight, printable},
    json,
};
use crate::{
    failure::{Failure, Result},
    format::Format,
    output::Output,
    position::TimeFormat,
    style,
    template::{Part, Template},
};

/// Size from which on records are written without waiting for a pause.
const BUFFER_BYTES: usize = 64 << 10;

/// Prints records in the format of the user.
pub(crate) struct RecordPrinter {
    form: Form,
    is_text: bool,
    has_keys: bool,
    buffer: Vec<u8>,
}

/// What is known about a record beside its contents.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Remarks {
    /// The attempt, in a share group.
    pub delivery_count: Option<i16>,
    /// The outcome of its transaction, unless that is committed.
    pub transaction: Option<TransactionOutcome>,
    /// The formats from which its parts were converted to text.
    pub formats: Formats,
}

enum Form {
    /// Only the value.
    Value,
    /// Time, position, key and value.
    Line {
        times: TimeFormat,
        with_topic: bool,
        with_headers: bool,
    },
    Json,
    Yaml,
    Csv(CsvColumns),
    Template(Vec<TemplatePart>),
}

/// A part of a template, with its field resolved.
enum TemplatePart {
    Text(Vec<u8>),
    Field(WriteField),
    DeliveryCount,
}

/// Appends a field of a record to the output.
type WriteField = fn(&ConsumedRecord, &mut Vec<u8>);

impl RecordPrinter {
    /// A printer. `with_topic` adds the topic to lines for a terminal.
    pub fn new(output: &Output, with_topic: bool, now: Timestamp) -> Result<Self> {
        let line =
            |with_headers| Form::Line { times: TimeFormat::new(now), with_topic, with_headers };
        let form = match &output.format {
            Format::Table if output.is_terminal() => line(false),
            Format::Table => Form::Value,
            Format::Wide => line(true),
            Format::Json | Format::Parquet => Form::Json,
            Format::Yaml => Form::Yaml,
            Format::Csv => Form::Csv(CsvColumns::default()),
            Format::Template(template) => Form::Template(resolve(&template.0)?),
        };
        let (is_text, has_keys) = match (&output.format, &form) {
            (Format::Template(template), _) => {
                let last = template.0.parts.last();
                let is_line = matches!(last, Some(Part::Text(text)) if text.ends_with(b"\n"));
                (is_line && !output.needs(&["key_size", "value_size"]), output.needs(&["key"]))
            }
            (_, Form::Value) => (true, false),
            (_, form) => (matches!(form, Form::Line { .. } | Form::Csv(_)), true),
        };
        Ok(Self { form, is_text, has_keys, buffer: Vec::new() })
    }

    /// Whether the output consists of lines of text. Programs can restore the stored bytes from the other formats: JSON,
    /// YAML, and templates with a size or without a final line break.
    pub fn is_text(&self) -> bool {
        self.is_text
    }

    /// Whether the output contains keys.
    pub fn has_keys(&self) -> bool {
        self.has_keys
    }

    /// Whether the output is for a person at a terminal.
    pub fn has_lines(&self) -> bool {
        matches!(self.form, Form::Line { .. })
    }

    /// Adds the header of CSV, and uses these columns for the records.
    pub fn begin_csv(&mut self, columns: CsvColumns) {
        self.buffer.extend_from_slice(columns.header().as_bytes());
        self.form = Form::Csv(columns);
    }

    /// Adds a record to the output.
    pub fn print(&mut self, consumed: &ConsumedRecord, remarks: Remarks) -> Result<()> {
        self.add(consumed, remarks)?;
        if self.buffer.len() >= BUFFER_BYTES { self.flush() } else { Ok(()) }
    }

    /// Adds a record without writing it.
    pub fn add(&mut self, consumed: &ConsumedRecord, remarks: Remarks) -> Result<()> {
        let out = &mut self.buffer;
        match &self.form {
            Form::Value => {
                out.extend_from_slice(consumed.record.value.as_deref().unwrap_or_default());
                out.push(b'\n');
            }
            Form::Line { times, with_topic, with_headers } => {
                line(out, (consumed, remarks), times, *with_topic, *with_headers);
            }
            Form::Json => json::write(out, consumed, remarks),
            Form::Yaml => yaml(out, consumed, remarks)?,
            Form::Csv(columns) => {
                let time = utc_text(consumed.record.timestamp);
                out.extend_from_slice(columns.row(consumed, &time).as_bytes());
            }
            Form::Template(parts) => {
                for part in parts {
                    match part {
                        TemplatePart::Text(text) => out.extend_from_slice(text),
                        TemplatePart::Field(write) => write(consumed, out),
                        TemplatePart::DeliveryCount => match remarks.delivery_count {
                            Some(count) => number(i64::from(count), out),
                            None => out.push(b'-'),
                        },
                    }
                }
            }
        }
        Ok(())
    }

    /// The size of the records that are not written yet.
    pub fn buffered_bytes(&self) -> usize {
        self.buffer.len()
    }

    /// Writes the buffered output.
    pub fn flush(&mut self) -> Result<()> {
        write(&self.buffer, self.has_lines())?;
        self.buffer.clear();
        Ok(())
    }

    /// Writes the buffered output on another thread, because the reader of a pipe can take any time.
    pub fn flush_in_background(&mut self) -> impl Future<Output = io::Result<()>> + use<> {
        let (bytes, has_lines) = (std::mem::take(&mut self.buffer), self.has_lines());
        chronik_env::blocking(move || write(&bytes, has_lines))
    }
}

fn write(bytes: &[u8], has_lines: bool) -> io::Result<()> {
    if bytes.is_empty() {
        return Ok(());
    }
    // Contents of records are written unchanged, so that colours are removed only from our own lines.
    match has_lines {
        true => anstream::stdout().lock().write_all(bytes)?,
        false => io::stdout().lock().write_all(bytes)?,
    }
    io::stdout().flush()
}

fn line(
    out: &mut Vec<u8>,
    (consumed, remarks): (&ConsumedRecord, Remarks),
    times: &TimeFormat,
    with_topic: bool,
    with_headers: bool,
) {
    let ConsumedRecord { partition, offset, record, .. } = consumed;
    let (quiet, name) = (style::QUIET, style::NAME);
    let mut text = format!("{quiet}{}{quiet:#}  ", times.format(record.timestamp));
    if with_topic {
        text.push_str(&format!("{}  ", partition.topic));
    }
    text.push_str(&format!("{}:{offset}  ", partition.partition));
    if remarks.transaction == Some(TransactionOutcome::Aborted) {
        text.push_str(&format!("{warn}aborted{warn:#}  ", warn = style::WARN));
    }
    if let Some(attempt @ 2..) = remarks.delivery_count {
        text.push_str(&format!("{warn}attempt {attempt}{warn:#}  ", warn = style::WARN));
    }
    match record.key.as_deref() {
        Some(key) => text.push_str(&format!("{name}{}{name:#}  ", printable(key))),
        None => text.push_str(&format!("{quiet}-{quiet:#}  ")),
    }
    match record.value.as_deref() {
        Some(value) => text.push_str(&highlight(&printable(value))),
        None => text.push_str(&format!("{quiet}null{quiet:#}")),
    }
    if with_headers && !record.headers.is_empty() {
        text.push_str(&format!("  {quiet}{}{quiet:#}", printable(&headers(record))));
    }
    text.push('\n');
    out.extend_from_slice(text.as_bytes());
}

/// ISO 8601; nothing for a record without a timestamp, and the number after the year 9999.
fn utc_text(time: Timestamp) -> String {
    match jiff::Timestamp::from_millisecond(time.0) {
        _ if time.0 < 0 => String::new(),
        Ok(exact) => format!("{exact:.3}"),
        Err(_) => time.0.to_string(),
    }
}

/// `a=1,b=2`, as kcat prints headers.
fn headers(record: &Record) -> Vec<u8> {
    let parts = record.headers.iter().map(|header| {
        let value = header.value.as_deref().unwrap_or_default();
        [&*header.key, b"=", value].concat()
    });
    parts.collect::<Vec<_>>().join(&b","[..])
}

/// One YAML document with the fields of the JSON output.
fn yaml(out: &mut Vec<u8>, consumed: &ConsumedRecord, remarks: Remarks) -> Result<()> {
    let mut line = Vec::new();
    json::write(&mut line, consumed, remarks);
    let failed = |error: &dyn std::fmt::Display| Failure::other(format!("output: {error}"));
    let value: serde_json::Value = serde_json::from_slice(&line).map_err(|error| failed(&error))?;
    let text = serde_saphyr::to_string(&value).map_err(|error| failed(&error))?;
    out.extend_from_slice(format!("---\n{text}").as_bytes());
    Ok(())
}

fn resolve(template: &Template) -> Result<Vec<TemplatePart>> {
    let part = |part: &Part| match part {
        Part::Text(text) => Ok(TemplatePart::Text(text.clone())),
        Part::Field(name) if name == DELIVERY_COUNT => Ok(TemplatePart::DeliveryCount),
        Part::Field(name) => {
            let field = FIELDS.iter().find(|(known, _)| known == name);
            let field = field.map(|(_, write)| TemplatePart::Field(*write));
            field.ok_or_else(|| {
                let known: Vec<&str> =
                    FIELDS.iter().map(|(name, _)| *name).chain([DELIVERY_COUNT]).collect();
                Failure::usage(format!("the template contains the unknown field `{name}`"))
                    .help(format!("The fields are {}.", known.join(", ")))
            })
        }
    };
    template.parts.iter().map(part).collect()
}

const DELIVERY_COUNT: &str = "delivery_count";

/// The other fields of a template, with the names of the JSON output.
const FIELDS: &[(&str, WriteField)] = &[
    ("topic", |one, out| out.extend_from_slice(one.partition.topic.as_bytes())),
    ("partition", |one, out| number(i64::from(one.partition.partition), out)),
    ("offset", |one, out| number(one.offset, out)),
    ("timestamp", |one, out| number(one.record.timestamp.0, out)),
    ("key", |one, out| out.extend_from_slice(one.record.key.as_deref().unwrap_or_default())),
    ("value", |one, out| out.extend_from_slice(one.record.value.as_deref().unwrap_or_default())),
    ("headers", |one, out| out.extend_from_slice(&headers(&one.record))),
    ("key_size", |one, out| size(one.record.key.as_deref(), out)),
    ("value_size", |one, out| size(one.record.value.as_deref(), out)),
];

fn number(number: i64, out: &mut Vec<u8>) {
    out.extend_from_slice(number.to_string().as_bytes());
}

/// The length, or -1 for null, as in kcat.
fn size(bytes: Option<&[u8]>, out: &mut Vec<u8>) {
    number(bytes.map_or(-1, |bytes| i64::try_from(bytes.len()).unwrap_or(i64::MAX)), out);
}
