//! New records from a small file.

use axum::{Extension, Json, extract::Path};
use base64::{Engine as _, engine::general_purpose::STANDARD};
use bytes::Bytes;
use chronik_admin::{extent, units::plural};
use chronik_client::Record;
use chronik_records::{
    formats::Formats,
    load::{self, CsvOptions, DecimalMark, Entry, Layout, LoadError, Recipient, Source},
    placement::{self, Detection},
    select::shortened,
    write::Target,
};
use chronik_registry_client::Part;
use chronik_schema::json::{self, Comments, Value};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use utoipa_axum::{router::OpenApiRouter, routes};

use super::{
    coding::{self, PartEncoder},
    produce::{NewHeader, write},
};
use crate::{
    api::{Caller, Change, Done, topics},
    failure::{ApiError, Result},
    search,
};

/// Limits of the records, which repeat the names of the columns, the key and the headers.
const RECORDS_MAX: usize = 100_000;
const MEBIBYTES_MAX: usize = 16;
/// The memory of a header beside its bytes.
const HEADER_BYTES: usize = 64;
/// The records that a dry run shows.
const PREVIEW_RECORDS: usize = 3;

/// A file, and what all its records get.
#[derive(Debug, Deserialize, ToSchema)]
struct File {
    /// The bytes of the file.
    base64: String,
    input: Input,
    /// The encoding of CSV without a byte order mark; UTF-8 by default.
    encoding: Option<String>,
    /// The character before the fraction of a number in CSV; detected by default.
    decimal_mark: Option<Mark>,
    /// The columns of CSV that the values do not get. `key_field` can be one of them.
    #[serde(default)]
    skip: Vec<String>,
    /// The field of each JSON object, or the column, that has its key. It replaces `key`.
    key_field: Option<String>,
    key: Option<String>,
    partition: Option<i32>,
    #[serde(default)]
    headers: Vec<NewHeader>,
    /// Encodes each key with a schema: `latest`, or an ID.
    key_schema: Option<String>,
    /// The same for each value.
    value_schema: Option<String>,
    /// The Protobuf message of the values; by default the first one.
    message: Option<String>,
    /// Writes each key in a format of Kafka's serializers, such as `long`.
    key_format: Option<String>,
    /// The same for each value.
    value_format: Option<String>,
}

#[derive(Clone, Copy, Debug, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
#[schema(as = DecimalMark)]
enum Mark {
    Point,
    Comma,
}

/// What becomes a record, as in `chronik produce --input`.
#[derive(Clone, Copy, Debug, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
enum Input {
    Lines,
    Csv,
    Json,
    Jsonl,
    Whole,
}

/// The result of a load.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct Loaded {
    records: usize,
    /// The first values, shortened.
    preview: Vec<String>,
    #[serde(flatten)]
    done: Done,
}

pub(super) fn routes() -> OpenApiRouter {
    OpenApiRouter::new().routes(routes!(load_file))
}

/// Produces the records of a file of up to 1 MiB. It produces none if the file has a fault.
#[utoipa::path(
    post, path = "/topics/{topic}/load", request_body = File,
    responses((status = OK, body = Loaded))
)]
async fn load_file(
    Extension(view): Caller,
    Path(topic): Path<String>,
    Change(mut intent, file): Change<File>,
) -> Result<Json<Loaded>> {
    let client = view.client().await?;
    let found = topics::find(client, &topic).await?;
    let bytes = STANDARD
        .decode(&file.base64)
        .map_err(|error| ApiError::invalid(format!("invalid base64: {error}")))?;

    let formats = coding::formats_named(file.key_format.as_deref(), file.value_format.as_deref())?;
    coding::check_one_encoding(formats, Part::Key, file.key_schema.as_deref())?;
    coding::check_one_encoding(formats, Part::Value, file.value_schema.as_deref())?;

    let mut encoders = Vec::new();
    let decimal_mark = file.decimal_mark.map(|mark| match mark {
        Mark::Point => DecimalMark::Point,
        Mark::Comma => DecimalMark::Comma,
    });
    let mut options = CsvOptions {
        encoding: file.encoding,
        decimal_mark,
        skipped_columns: file.skip,
        ..CsvOptions::default()
    };
    if let Some(schema) = &file.key_schema {
        let of_keys = PartEncoder::find(&view, &topic, Part::Key, schema, None).await?;
        options.key_schema = file.key_field.as_ref().map(|_| of_keys.encoder.clone());
        encoders.push(of_keys);
    }
    if let Some(schema) = &file.value_schema {
        let of_values =
            PartEncoder::find(&view, &topic, Part::Value, schema, file.message.as_deref()).await?;
        options.schema = Some(of_values.encoder.clone());
        encoders.push(of_values);
    }
    let layout = layout_of(file.input, options)?;

    let common = Record {
        timestamp: view.env().clock.wall(),
        key: file.key.map(Into::into),
        value: None,
        headers: file.headers.into_iter().map(Into::into).collect(),
    };
    let collector =
        Collector { common, key_field: file.key_field, formats, encoders, ..Collector::default() };
    let _permit = view.searches.acquire().await;
    let collected = chronik_env::blocking(move || collector.collect(&bytes, &layout)).await?;

    intent.warnings.extend(collected.warnings);

    // A file often corrects the keys of other clients.
    let partitions = extent::partitions(&found);
    let needs_hash =
        file.partition.is_none() && collected.records.iter().any(|record| record.key.is_some());
    let detection =
        if needs_hash { placement::detect(client, &partitions).await } else { Detection::NoKeys };
    intent.warnings.extend(detection.warning(&topic));

    let mut target = Target::new(view.env(), partitions, detection.hash());
    let mut placed = Vec::new();
    for record in collected.records {
        placed.push((
            target.partition(&record, file.partition).map_err(ApiError::invalid)?.clone(),
            record,
        ));
    }

    let records = write(client, &mut intent, placed).await?.records;
    let effect =
        format!("The file has {}. {}", plural(records, "record"), collected.notes.join(" "));
    let done = if intent.is_dry_run {
        intent.planned(effect.trim_end().to_owned())
    } else {
        intent.done()
    };
    Ok(Json(Loaded { records, preview: collected.preview, done }))
}

fn layout_of(input: Input, options: CsvOptions) -> Result<Layout> {
    Ok(match input {
        Input::Csv => Layout::Csv(Box::new(options)),
        _ if options.encoding.is_some() => {
            return Err(ApiError::invalid("`encoding` needs the input `csv`"));
        }
        _ if options.decimal_mark.is_some() || !options.skipped_columns.is_empty() => {
            return Err(ApiError::invalid("`decimal_mark` and `skip` need the input `csv`"));
        }
        Input::Lines => Layout::Lines,
        Input::Json => Layout::Json,
        Input::Jsonl => Layout::JsonLines,
        Input::Whole => Layout::Whole,
    })
}

/// Converts the entries of a file to records.
#[derive(Default)]
struct Collector {
    /// The parts that all records have.
    common: Record,
    key_field: Option<String>,
    formats: Formats,
    encoders: Vec<PartEncoder>,

    records: Vec<Record>,
    bytes: usize,
    preview: Vec<String>,
    notes: Vec<String>,
    warnings: Vec<String>,
    failure: Option<ApiError>,
}

impl Collector {
    fn collect(mut self, bytes: &[u8], layout: &Layout) -> Result<Self> {
        load::read(Source::Bytes(bytes), layout, &mut self).map_err(
            |LoadError { message, help, .. }| {
                let hint = help.map(with_options_explained);
                hint.into_iter().fold(ApiError::invalid(message), ApiError::hint)
            },
        )?;
        self.failure.take().map_or(Ok(self), Err)
    }

    fn add(&mut self, Entry { line, bytes, whole_row }: Entry) -> Result<()> {
        let invalid = |cause: String| ApiError::invalid(format!("line {line}: {cause}"));
        if self.preview.len() < PREVIEW_RECORDS {
            self.preview.push(shortened(&String::from_utf8_lossy(&bytes)));
        }

        let mut record = self.common.clone();
        if let Some(name) = &self.key_field {
            let row = whole_row.as_ref().unwrap_or(&bytes);
            let key = field_of(row, name)
                .ok_or_else(|| invalid(format!("{name} has no value for the key")))?;
            chronik_records::export::check_key(row, &key).map_err(invalid)?;
            record.key = Some(key);
        }
        record.value = Some(bytes.into());
        self.formats.encode(&mut record).map_err(invalid)?;
        for encoder in &self.encoders {
            encoder.encode(&mut record).map_err(invalid)?;
        }

        self.bytes += search::content_bytes(&record) + record.headers.len() * HEADER_BYTES;
        if self.records.len() == RECORDS_MAX || self.bytes > MEBIBYTES_MAX << 20 {
            let text = format!(
                "the file has more than {RECORDS_MAX} records, or they exceed {MEBIBYTES_MAX} MiB"
            );
            return Err(
                ApiError::invalid(text).hint("Use `chronik produce`, which has no such limit.")
            );
        }
        self.records.push(record);
        Ok(())
    }
}

impl Recipient for Collector {
    fn take(&mut self, entry: Entry, _: bool) -> bool {
        self.failure = self.add(entry).err();
        self.failure.is_none()
    }

    fn note(&mut self, text: String) {
        self.notes.push(text);
    }

    fn warn(&mut self, text: String) {
        self.warnings.push(with_options_explained(text));
    }
}

/// A remedy that the console shares with the command line.
pub(super) fn with_options_explained(help: String) -> String {
    match help.contains("`--") {
        true => format!("{help} These are options of the command line."),
        false => help,
    }
}

/// A field of a JSON object as `--key-from` returns it: a string has no quotes.
fn field_of(object: &[u8], name: &str) -> Option<Bytes> {
    let parsed = json::parse(str::from_utf8(object).ok()?, Comments::Rejected).ok()?;
    let Value::Object(fields) = parsed.value else { return None };
    let (_, field) = fields.into_iter().rfind(|(known, _)| known == name)?;
    match field.value {
        Value::Null => None,
        Value::String(text) => Some(text.into()),
        _ => Some(field.to_string().into()),
    }
}
