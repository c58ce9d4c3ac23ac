//! Conversion of keys and values to JSON text.

use std::{
    borrow::Cow,
    collections::BTreeSet,
    io::{self, IsTerminal as _},
    path::PathBuf,
};

use bytes::Bytes;
use chronik_admin::explanation::Cause;
use chronik_client::ConsumedRecord;
use chronik_records::{
    formats::{self, Formats},
    select::Selector,
};
use chronik_registry_client::{Decoder, Part, Undecoded, file::SchemaFile};
use chronik_schema::{
    Format, Schema,
    framing::{Payload, SchemaId},
    json, msgpack,
};
use clap::{
    Args, ValueEnum,
    builder::{PossibleValue, PossibleValuesParser, TypedValueParser},
};

use crate::{
    context::Context,
    failure::{Failure, Result},
    output::plain,
    records::print::RecordPrinter,
    registry::OptionalRegistry,
    schema::file_options::FileOptions,
};

/// Limit of the messages about values that are not decoded automatically.
const NOTES_MAX: usize = 5;

/// The options for the format of values.
#[derive(Args, Debug, Default)]
pub(crate) struct DecodeArgs {
    /// Convert each value from this format to one line of JSON
    #[arg(long, value_name = "FORMAT")]
    decode: Option<Encoding>,
    /// Decode each value with the schema in this file, and not with that of the registry
    #[arg(long, value_name = "FILE", conflicts_with = "decode")]
    schema: Option<PathBuf>,
    /// With `--schema`, the Protobuf message [default: the first of the file]
    #[arg(long, value_name = "NAME", requires = "schema")]
    message: Option<String>,
    /// Read each key in this format of Kafka's serializers, also for `--key`
    #[arg(long, value_name = "FORMAT", value_parser = format_parser())]
    key_format: Option<formats::Format>,
    /// Read each value in this format of Kafka's serializers
    #[arg(long, value_name = "FORMAT", value_parser = format_parser())]
    #[arg(conflicts_with_all = ["decode", "schema"])]
    value_format: Option<formats::Format>,
    #[command(flatten)]
    files: FileOptions,
}

impl DecodeArgs {
    /// For a command that prints no records.
    pub fn of_keys(key_format: Option<formats::Format>) -> Self {
        Self { key_format, ..Self::default() }
    }

    /// Whether the user has asked for JSON.
    pub fn is_requested(&self) -> bool {
        self.decode.is_some() || self.schema.is_some()
    }

    pub fn formats(&self) -> Formats {
        Formats { key: self.key_format, value: self.value_format }
    }
}

/// Parses the name of a format of Kafka's serializers, and lists the names in the help.
pub(crate) fn format_parser() -> impl TypedValueParser<Value = formats::Format> {
    let names = formats::Format::ALL.map(|format| match format {
        formats::Format::Int => PossibleValue::new(format.name()).alias("integer"),
        _ => PossibleValue::new(format.name()),
    });
    PossibleValuesParser::new(names).try_map(|name| name.parse::<formats::Format>())
}

/// The format of values.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum Encoding {
    /// Keys and values with a schema ID, in every output format
    Auto,
    /// Like auto, with a message for each other value
    Avro,
    /// Like auto, with a message for each other value
    Protobuf,
    /// JSON, also with a schema ID
    Json,
    /// MsgPack
    Msgpack,
    /// Nothing: the stored bytes
    None,
}

/// The JSON text of the parts of a record that have one.
#[derive(Default)]
pub(crate) struct Converted {
    pub key: Option<Bytes>,
    pub value: Option<Bytes>,
    /// The message to print with the record, if its value lacks the format that the user has named.
    pub fault: Option<String>,
}

impl Converted {
    /// The record with these parts.
    pub fn apply<'r>(&self, stored: &'r ConsumedRecord) -> Cow<'r, ConsumedRecord> {
        let mut consumed = Cow::Borrowed(stored);
        for (part, text) in [(Part::Key, &self.key), (Part::Value, &self.value)] {
            if text.is_some() {
                part.of_mut(&mut consumed.to_mut().record).clone_from(text);
            }
        }
        consumed
    }
}

/// Converts the parts that the conditions and the output need.
#[derive(Default)]
pub(crate) struct Decoding {
    encoding: Option<Encoding>,
    /// The schema of `--schema`, and its message.
    file: Option<(Schema, Vec<usize>)>,
    decoder: Option<Decoder>,
    formats: Formats,
    /// The parts for which a format may still be suggested.
    unhinted: Vec<Part>,
    has_keys: bool,
    has_values: bool,
    /// Whether the output has the converted record. Otherwise only the conditions apply to it.
    is_shown: bool,
    on_outage: OnOutage,
    /// The reasons that have been reported.
    reported: BTreeSet<String>,
    /// A message that the caller has yet to print.
    pub note: Option<String>,
}

/// The reaction to a registry that does not respond.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
enum OnOutage {
    /// Most clusters have no registry at a guessed address.
    #[default]
    Ignore,
    Note,
    /// A result without the records would be wrong.
    Fail,
}

impl Decoding {
    /// Without a printer, only the conditions need decoded records.
    pub async fn new(
        context: &Context,
        args: &DecodeArgs,
        selector: &Selector,
        printer: Option<&RecordPrinter>,
    ) -> Result<Self> {
        let encoding = args.decode;
        let is_shown = args.is_requested() || printer.is_some_and(RecordPrinter::is_text);
        let shows_keys = is_shown && printer.is_some_and(RecordPrinter::has_keys);
        let is_selected = selector.grep.is_some() || selector.filter.is_some();
        let needs_registry =
            matches!(encoding, Some(Encoding::Auto | Encoding::Avro | Encoding::Protobuf));
        let formats = args.formats();
        let has_values = formats.value.is_none()
            && encoding != Some(Encoding::None)
            && (is_shown || is_selected);
        let has_keys = formats.key.is_none()
            && (encoding.is_none() || needs_registry)
            && (selector.key.is_some() || selector.filter.is_some() || shows_keys);
        let found = match encoding {
            _ if needs_registry => {
                Some(OptionalRegistry { registry: context.registry()?, is_guessed: false })
            }
            None | Some(Encoding::Json) if has_keys || has_values => context.optional_registry()?,
            _ => None,
        };
        let is_configured = found.as_ref().is_some_and(|found| !found.is_guessed);
        let is_watched =
            printer.is_some_and(RecordPrinter::has_lines) && io::stderr().is_terminal();
        let on_outage = match encoding {
            _ if needs_registry => OnOutage::Fail,
            None if is_configured && is_selected => OnOutage::Fail,
            _ if is_configured || is_selected || is_watched => OnOutage::Note,
            _ => OnOutage::Ignore,
        };
        let registry = found.map(|found| found.registry);
        let mut file = None;
        if let Some(path) = &args.schema {
            let registry = registry.as_ref().filter(|_| is_configured);
            let read = SchemaFile::read(&context.env, registry, path, "", &args.files).await?;
            let message = args.message.as_ref().map(|name| read.main.schema.message_indexes(name));
            let message =
                message.transpose().map_err(|error| Failure::usage(plain(&error.to_string())))?;
            file = Some((read.main.schema, message.unwrap_or_default()));
        } else if args.files != FileOptions::default() {
            return Err(Failure::usage("--type, --include and --reference need --schema FILE"));
        }
        let decoder = registry.map(|registry| Decoder::new(registry, context.env.clock.clone()));

        // A program that reads raw bytes needs no advice, unless its condition can find nothing.
        let is_read = is_watched || context.output.format == crate::format::Format::Csv;
        let mut unhinted = Vec::new();
        unhinted.extend((has_keys && (is_read || selector.key.is_some())).then_some(Part::Key));
        unhinted.extend(
            (has_values && !args.is_requested() && (is_read || is_selected)).then_some(Part::Value),
        );
        Ok(Self {
            formats,
            unhinted,
            encoding,
            file,
            decoder,
            has_keys,
            has_values,
            is_shown,
            on_outage,
            ..Self::default()
        })
    }

    /// The record as the output has it. A part with a format is converted in each output.
    pub fn shown<'r>(
        &self,
        stored: &'r ConsumedRecord,
        decoded: Cow<'r, ConsumedRecord>,
    ) -> Cow<'r, ConsumedRecord> {
        if self.is_shown {
            return decoded;
        }
        let formatted = |part: Part| self.formats.of(part).and(part.of(&decoded.record).cloned());
        Converted { key: formatted(Part::Key), value: formatted(Part::Value), fault: None }
            .apply(stored)
    }

    /// The formats with which the parts of a record are shown. A part that lacks its format stays as it is.
    pub fn formats_of(&self, stored: &ConsumedRecord) -> Formats {
        let fitting = |part: Part| {
            let bytes = part.of(&stored.record)?;
            self.formats.of(part).filter(|format| format.decode(bytes).is_ok())
        };
        Formats { key: fitting(Part::Key), value: fitting(Part::Value) }
    }

    /// The text of the key. A failure of its schema is not reported, because numbers look like schema IDs.
    pub async fn key(&mut self, consumed: &ConsumedRecord) -> Converted {
        if let Some(converted) = self.with_format(consumed, Part::Key) {
            return converted;
        }

        let decoded = match self.decoder.as_ref().filter(|_| self.has_keys) {
            Some(decoder) => decoder.decode(consumed, Part::Key).await.and_then(Result::ok),
            None => None,
        };
        if decoded.is_none() {
            self.suggest_format(consumed, Part::Key);
        }
        Converted { key: decoded.map(|decoded| decoded.json.into()), ..Converted::default() }
    }

    /// `None` if the part has no format, or is null.
    fn with_format(&self, consumed: &ConsumedRecord, part: Part) -> Option<Converted> {
        let decoded = self.formats.of(part)?.decode(part.of(&consumed.record)?);
        Some(match (decoded, part) {
            (Ok(text), Part::Key) => Converted { key: Some(text.into()), ..Converted::default() },
            (Ok(text), Part::Value) => {
                Converted { value: Some(text.into()), ..Converted::default() }
            }
            (Err(reason), _) => Converted {
                fault: Some(fault(consumed, part, Some(&reason))),
                ..Converted::default()
            },
        })
    }

    /// Notes once that a part looks like a number of a serializer.
    fn suggest_format(&mut self, consumed: &ConsumedRecord, part: Part) {
        if self.note.is_some() || !self.unhinted.contains(&part) {
            return;
        }
        let Some(format) =
            part.of(&consumed.record).and_then(|bytes| formats::Format::guess(bytes))
        else {
            return;
        };

        self.unhinted.retain(|other| *other != part);
        let ConsumedRecord { partition, offset, .. } = consumed;
        let name = part.name();
        self.note = Some(format!(
            "{partition} offset {offset}: the {name} is no text. If it is a number, add `--{name}-format {format}`."
        ));
    }

    /// Converts the value. Null remains null.
    pub async fn value(&mut self, consumed: &ConsumedRecord) -> Result<Converted> {
        if let Some(converted) = self.with_format(consumed, Part::Value) {
            return Ok(converted);
        }
        let Some(bytes) = consumed.record.value.as_deref().filter(|_| self.has_values) else {
            return Ok(Converted::default());
        };
        let text = match (&self.file, self.encoding) {
            (Some((schema, message)), _) => {
                with_file(schema, message, consumed, bytes).map_err(Some)
            }
            (_, Some(Encoding::Msgpack)) => msgpack::to_json(bytes).ok_or(None),
            (_, Some(Encoding::Json)) => match json::compact(bytes) {
                Some(text) => Ok(text),
                None => self.with_registry(consumed, Some(Format::Json)).await?,
            },
            (_, Some(Encoding::Avro)) => self.with_registry(consumed, Some(Format::Avro)).await?,
            (_, Some(Encoding::Protobuf)) => {
                self.with_registry(consumed, Some(Format::Protobuf)).await?
            }
            _ => {
                let text = self.with_registry(consumed, None).await?;
                if text.is_err() {
                    self.suggest_format(consumed, Part::Value);
                }
                return Ok(Converted { value: text.ok().map(Bytes::from), ..Converted::default() });
            }
        };
        Ok(match text {
            Ok(text) => Converted { value: Some(text.into()), ..Converted::default() },
            Err(reason) => {
                let fault = fault(consumed, Part::Value, reason.as_deref());
                Converted { fault: Some(fault), ..Converted::default() }
            }
        })
    }

    /// The JSON text, or the reason if the value seems to have a schema ID.
    async fn with_registry(
        &mut self,
        consumed: &ConsumedRecord,
        expected: Option<Format>,
    ) -> Result<Result<String, Option<String>>> {
        let Some(decoder) = &self.decoder else { return Ok(Err(None)) };
        Ok(match decoder.decode(consumed, Part::Value).await {
            None => Err(None),
            Some(Ok(decoded)) if expected.is_some_and(|format| format != decoded.format) => {
                Err(Some(format!("schema {} has the format {}", decoded.id, decoded.format)))
            }
            Some(Ok(decoded)) => Ok(decoded.json),
            Some(Err(undecoded))
                if undecoded.error.is_outage() && self.on_outage == OnOutage::Fail =>
            {
                let ConsumedRecord { partition, offset, .. } = consumed;
                let object = format!("{partition} offset {offset} needs schema {}", undecoded.id);
                return Err(undecoded.error.about(object).into());
            }
            Some(Err(undecoded)) if expected.is_some() => Err(Some(undecoded.to_string())),
            Some(Err(undecoded)) => {
                self.report(consumed, &undecoded);
                Err(None)
            }
        })
    }

    /// Reports each reason once, also for a record that is not printed: the conditions have not seen its fields.
    fn report(&mut self, consumed: &ConsumedRecord, undecoded: &Undecoded) {
        let is_ignored = undecoded.error.is_outage() && self.on_outage == OnOutage::Ignore;
        // Small numbers begin like schema 0, and get the hint for a format instead.
        let is_number = undecoded.id == SchemaId::Id(0)
            && consumed.record.value.as_deref().and_then(formats::Format::guess).is_some();
        if is_ignored || is_number || self.reported.len() >= NOTES_MAX {
            return;
        }
        let reason = match undecoded.error.cause {
            Cause::Other => undecoded.id.to_string(),
            cause => format!("{cause:?}"),
        };
        if self.reported.insert(reason) {
            let ConsumedRecord { partition, offset, .. } = consumed;
            self.note = Some(plain(&format!(
                "{partition} offset {offset}: this value and others like it are not decoded: {undecoded}"
            )));
        }
    }
}

/// The message for a part that lacks the format that the user has named.
fn fault(consumed: &ConsumedRecord, part: Part, reason: Option<&str>) -> String {
    let ConsumedRecord { partition, offset, .. } = consumed;
    let reason = reason.map(|reason| format!(": {}", plain(reason))).unwrap_or_default();
    format!(
        "{partition} offset {offset}: the {} cannot be decoded and is printed unchanged{reason}",
        part.name()
    )
}

/// Decodes a value with the schema of a file. The value can have a schema ID, which is ignored.
fn with_file(
    schema: &Schema,
    message: &[usize],
    consumed: &ConsumedRecord,
    bytes: &[u8],
) -> Result<String, String> {
    let whole = schema.decode(&Payload { message: message.to_vec(), bytes });
    let decoded = whole.or_else(|error| match Part::Value.framed(&consumed.record) {
        Some(framed) => schema.decode(&framed.payload(schema.format())?),
        None => Err(error),
    });
    decoded.map_err(|error| error.to_string())
}
