//! Records as rows: finds the schema of each value, decodes it, and adds the columns of new schemas.

use std::borrow::Cow;
use std::collections::BTreeSet;

use chronik_config_keys::{TableMode, TablePartitioning, TableValueFormat};
use chronik_schema::framing::{Framed, Payload, SchemaId};
use chronik_schema::typed::{Datum, JsonLayout, Member, Typed, split_envelope};
use chronik_schema::{Format, Schema};

use crate::columns::{Allowance, Columns, id};
use crate::debezium::{self, Operation};
use crate::envelope::{self, EnvelopeLayout};
use crate::partitions::Partition;
use crate::record::{Part, Record, Schemas};
use crate::rows::Rows;
use crate::{Error, Result};

/// The schemas whose columns are known to exist.
const DECLARED_MAX: usize = 10_000;

/// The settings that decide about the row of a record.
#[derive(Clone, Debug)]
pub struct RowSettings {
    /// `table.mode`.
    pub mode: TableMode,
    /// `table.value.format`.
    pub value_format: TableValueFormat,
    /// `table.partition.by`.
    pub partitioning: TablePartitioning,
}

impl Default for RowSettings {
    fn default() -> Self {
        Self {
            mode: TableMode::Append,
            value_format: TableValueFormat::Auto,
            partitioning: TablePartitioning::None,
        }
    }
}

/// What a record does to a table.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Effect {
    #[default]
    Row,
    /// It removes the row of its key.
    Removal,
    /// It removes all earlier rows.
    Truncation,
}

/// A decoded record.
#[derive(Default)]
pub(crate) struct Decoded<'a> {
    pub effect: Effect,
    pub partition: Option<Partition>,
    pub key_json: Option<String>,
    /// The value of `_kafka_source`.
    pub source: Option<String>,
    pub members: Vec<Member<'a>>,
    error: Option<String>,
}

/// What a [`Decoded`] borrows besides its record.
#[derive(Default)]
pub(crate) struct Backing {
    schema: Option<Schema>,
    document: String,
}

/// Turns the records of one topic into rows, and finds their columns.
pub struct Decoder {
    pub(crate) columns: Columns,
    pub(crate) settings: RowSettings,
    /// Whether a record with too many new fields adds none.
    pub(crate) limits_each_record: bool,
    /// The schema of values without an ID, and the indexes of its Protobuf message.
    implied: Option<(Schema, Vec<usize>)>,
    /// The layout of JSON without any schema.
    plain: JsonLayout,
    envelope: EnvelopeLayout,
    declared: BTreeSet<(SchemaId, Vec<usize>)>,
    /// The newest schema of a table without columns, while no record has shown which of its Protobuf messages is meant.
    undeclared: Option<Schema>,
}

impl Decoder {
    /// `latest` is the newest schema of the values. A table without columns starts with its fields.
    ///
    /// # Errors
    /// If the format needs a Protobuf message that this schema lacks.
    pub fn new(columns: Columns, settings: RowSettings, latest: Option<Schema>) -> Result<Self> {
        let implied = implied_schema(&settings.value_format, latest.as_ref())?;
        let uses_schemas =
            !matches!(settings.value_format, TableValueFormat::Text | TableValueFormat::Binary);
        let is_first = uses_schemas && columns.fields.columns().next().is_none();
        let first_schema = if is_first { latest } else { None };
        let plain = match settings.mode {
            TableMode::Debezium => JsonLayout::of_change_events(),
            TableMode::Append | TableMode::Latest => JsonLayout::default(),
        };
        let mut decoder = Self {
            columns,
            settings,
            limits_each_record: true,
            implied: implied.clone(),
            plain,
            envelope: EnvelopeLayout::default(),
            declared: BTreeSet::new(),
            undeclared: None,
        };

        match (implied, first_schema) {
            (Some((schema, message)), _) => decoder.declare(schema.sample(&message)),
            (None, Some(schema)) if has_several_messages(&schema) => {
                decoder.undeclared = Some(schema)
            }
            (None, Some(schema)) => decoder.declare(schema.sample(&[])),
            (None, None) => {}
        }
        Ok(decoder)
    }

    pub(crate) fn decode<'a>(
        &mut self,
        record: &Record<'a>,
        schemas: &mut dyn Schemas,
        backing: &'a mut Backing,
    ) -> Decoded<'a> {
        let is_keyed = self.settings.mode.is_keyed();
        let failed = |error| Decoded { error: Some(error), ..Decoded::default() };
        let mut decoded = match record.value {
            Some(value) => {
                self.decode_value(record, value, schemas, backing).unwrap_or_else(failed)
            }
            None if is_keyed => Decoded { effect: Effect::Removal, ..Decoded::default() },
            None => Decoded::default(),
        };
        if is_keyed && record.key.is_none() && decoded.effect != Effect::Truncation {
            decoded =
                Decoded { source: decoded.source, ..failed("the record has no key".to_owned()) };
        }

        decoded.key_json = key_json(record, schemas);
        decoded.partition = self.partition_of(record, &mut decoded.members);
        decoded
    }

    /// Adds the row of a record. Returns whether it is an error row.
    pub(crate) fn write(
        &mut self,
        record: &Record<'_>,
        decoded: Decoded<'_>,
        rows: &mut Rows,
    ) -> bool {
        let slot = rows.count;
        let allowance = if self.limits_each_record {
            Allowance::of_record(&self.columns)
        } else {
            Allowance::Unlimited
        };
        let repeated = rows.set_fields(&mut self.columns, &decoded.members, allowance);
        let mut error =
            repeated.map(|name| format!("the field {name} occurs twice")).or(decoded.error);

        rows.set_number(id::PARTITION, slot, record.partition.into());
        rows.set_number(id::OFFSET, slot, record.offset);
        if let Some(micros) = record.micros() {
            rows.set_number(id::TIMESTAMP, slot, micros);
        } else if record.timestamp != -1 && error.is_none() {
            error =
                Some(format!("the timestamp {} is outside the years 1 to 9999", record.timestamp));
        }

        if let Some(key) = record.key {
            rows.set_bytes(id::KEY, slot, key);
        }
        if let Some(text) = decoded.key_json {
            rows.set_bytes(id::KEY_JSON, slot, text.as_bytes());
        }
        rows.set_headers(record.headers);
        if let Some((source_id, source)) = self.columns.source_id.zip(decoded.source) {
            rows.set_bytes(source_id, slot, source.as_bytes());
        }

        if let Some(error) = &error {
            if let Some(value) = record.value {
                rows.set_bytes(id::VALUE, slot, value);
            }
            rows.set_bytes(id::ERROR, slot, error.as_bytes());
        }
        rows.count += 1;
        error.is_some()
    }

    fn partition_of(
        &mut self,
        record: &Record<'_>,
        members: &mut [Member<'_>],
    ) -> Option<Partition> {
        match &self.settings.partitioning {
            TablePartitioning::None => None,
            TablePartitioning::Timestamp(transform) => {
                Partition::of_time(record.micros()? / 1000, *transform)
            }
            TablePartitioning::Column(transform, name) => {
                let (kind, value) = self.columns.partition_value(name, *transform, members)?;
                kind.partition_of(value, *transform)
            }
        }
    }

    /// An error is the text for `_kafka_error`.
    fn decode_value<'a>(
        &mut self,
        record: &Record<'a>,
        bytes: &'a [u8],
        schemas: &mut dyn Schemas,
        backing: &'a mut Backing,
    ) -> Result<Decoded<'a>, String> {
        let Typed { value, omission } = self.read(record, bytes, schemas, &mut backing.schema)?;
        if self.settings.mode != TableMode::Debezium {
            return Ok(Decoded {
                members: members_of(value),
                error: omission,
                ..Decoded::default()
            });
        }

        let mut decoded = Decoded { source: debezium::source_text(&value), ..Decoded::default() };
        match debezium::operation(value, &mut backing.document) {
            Ok(Operation::Upsert(row)) => {
                decoded.members = members_of(row);
                decoded.error = omission.or_else(|| debezium::placeholder_error(&decoded.members));
            }
            Ok(Operation::Delete) => decoded.effect = Effect::Removal,
            Ok(Operation::Truncate) => decoded.effect = Effect::Truncation,
            Err(error) => decoded.error = Some(error),
        }
        Ok(decoded)
    }

    fn read<'a>(
        &mut self,
        record: &Record<'a>,
        bytes: &'a [u8],
        schemas: &mut dyn Schemas,
        backing: &'a mut Option<Schema>,
    ) -> Result<Typed<'a>, String> {
        let typed = match (&self.settings.value_format, record.framed(Part::Value), &self.implied) {
            (TableValueFormat::Text, ..) => Ok(read_text(bytes)),
            (TableValueFormat::Binary, ..) => {
                Ok(Typed { value: Datum::Binary(bytes.into()), omission: None })
            }
            (_, Some(framed), _) => {
                let schema = backing.insert(schemas.of(Part::Value, &framed)?);
                let typed = self.read_framed(schema, &framed);
                return typed.map_err(|error| {
                    format!("the value does not match schema {}: {error}", framed.id)
                });
            }
            (TableValueFormat::Protobuf(_), None, Some((schema, message))) => {
                let typed = backing
                    .insert(schema.clone())
                    .typed(&Payload { message: message.clone(), bytes });
                return typed.map_err(|error| {
                    format!("the value does not match the newest schema: {error}")
                });
            }
            (_, None, Some((schema, _))) => {
                backing.insert(schema.clone()).typed(&Payload { message: Vec::new(), bytes })
            }
            (_, None, None) if self.settings.mode == TableMode::Debezium => {
                self.read_change_event(bytes)
            }
            (_, None, None) => self.read_json(bytes),
        };
        typed.map_err(|error| error.to_string())
    }

    fn read_framed<'a>(
        &mut self,
        schema: &'a Schema,
        framed: &Framed<'a>,
    ) -> Result<Typed<'a>, chronik_schema::Error> {
        let payload = framed.payload(schema.format())?;
        let typed = schema.typed(&payload)?;
        let key = (framed.id, payload.message);
        if self.declared.contains(&key) {
            return Ok(typed);
        }

        // Another version can have the message at another index.
        let (_, message) = &key;
        if let Some(latest) = self.undeclared.take()
            && let Some(name) = schema.record_name(message)
            && let Ok(indexes) = latest.message_indexes(&name)
        {
            self.declare(latest.sample(&indexes));
        }
        self.declare(schema.sample(message));

        if self.declared.len() >= DECLARED_MAX {
            self.declared.clear();
        }
        self.declared.insert(key);
        Ok(typed)
    }

    fn read_change_event<'a>(
        &mut self,
        bytes: &'a [u8],
    ) -> Result<Typed<'a>, chronik_schema::Error> {
        let (schema, payload) = split_envelope(bytes);
        let is_new = self.envelope.select(schema.unwrap_or_default());
        let Some(layout) = self.envelope.layout() else { return self.plain.read(payload) };

        if is_new {
            declare(&mut self.columns, &self.settings, layout.sample());
        }
        layout.read(payload)
    }

    fn read_json<'a>(&mut self, bytes: &'a [u8]) -> Result<Typed<'a>, chronik_schema::Error> {
        let whole = self.plain.read(bytes)?;
        let Some((schema, payload)) = envelope::parts(&whole.value, bytes) else {
            return Ok(whole);
        };
        let is_new = self.envelope.select(schema);
        let Some(layout) = self.envelope.layout() else { return Ok(whole) };

        // Queries that were written for release 0.11.0 read the columns `schema` and `payload`.
        let keeps_envelope = self.settings.value_format == TableValueFormat::Auto;
        let typed = layout.read(payload)?;
        if is_new {
            let sample = if keeps_envelope {
                envelope::beside(layout.sample(), Vec::new())
            } else {
                layout.sample()
            };
            self.columns.begin_envelopes();
            declare(&mut self.columns, &self.settings, sample);
        }
        if keeps_envelope {
            return Ok(Typed {
                value: envelope::beside(typed.value, members_of(whole.value)),
                ..typed
            });
        }
        Ok(typed)
    }

    fn declare(&mut self, sample: Datum<'_>) {
        declare(&mut self.columns, &self.settings, sample);
    }
}

/// Adds the columns for the sample of a schema.
fn declare(columns: &mut Columns, settings: &RowSettings, sample: Datum<'_>) {
    let row =
        if settings.mode == TableMode::Debezium { debezium::row_of_sample(sample) } else { sample };
    // Values without a type are JSON text only within a struct.
    if matches!(row, Datum::Json(_) | Datum::Null) {
        return;
    }

    let mut members = members_of(row);
    if let TablePartitioning::Column(transform, name) = &settings.partitioning
        && let Some((_, value)) = columns.partition_value(name, *transform, &mut members)
    {
        // Its column exists now. An empty string is no time, and would add a further one.
        *value = Datum::Null;
    }

    let last_id = columns.counters.last_id;
    Rows::declare(columns, &members);
    if settings.mode == TableMode::Debezium {
        columns.note_renames(&members, last_id);
    }
}

fn implied_schema(
    format: &TableValueFormat,
    latest: Option<&Schema>,
) -> Result<Option<(Schema, Vec<usize>)>> {
    let latest_in = |format| latest.filter(|schema| schema.format() == format).cloned();
    match format {
        TableValueFormat::Auto | TableValueFormat::Json => {
            Ok(latest_in(Format::Json).map(|schema| (schema, Vec::new())))
        }
        TableValueFormat::Text | TableValueFormat::Binary => Ok(None),
        TableValueFormat::Protobuf(name) => {
            let schema = latest_in(Format::Protobuf).ok_or(Error::NoProtobufSchema)?;
            let message = name.as_deref().map(|name| schema.message_indexes(name));
            let message = message.transpose().map_err(Error::NoProtobufMessage)?;
            Ok(Some((schema, message.unwrap_or_default())))
        }
    }
}

fn has_several_messages(schema: &Schema) -> bool {
    schema.format() == Format::Protobuf
        && schema.record_name(&[1]).or(schema.record_name(&[0, 0])).is_some()
}

fn read_text(bytes: &[u8]) -> Typed<'_> {
    let text = String::from_utf8_lossy(bytes);
    let omission = matches!(text, Cow::Owned(_)).then(|| "the value is not UTF-8".to_owned());
    Typed { value: Datum::String(text), omission }
}

/// A value without fields is the column `value`.
pub(crate) fn members_of(value: Datum<'_>) -> Vec<Member<'_>> {
    match value {
        Datum::Struct(members) => members,
        other => vec![Member::declared("value", other)],
    }
}

/// The JSON of a key with a schema. Numbers look like schema IDs, so a key that does not decode is no error.
fn key_json(record: &Record<'_>, schemas: &mut dyn Schemas) -> Option<String> {
    if let Some(framed) = record.framed(Part::Key) {
        let schema = schemas.of(Part::Key, &framed).ok()?;
        return schema.decode(&framed.payload(schema.format()).ok()?).ok();
    }
    let (_, payload) = envelope::of_key(record.key?)?;
    String::from_utf8(payload.to_vec()).ok()
}
