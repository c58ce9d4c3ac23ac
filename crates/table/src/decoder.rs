//! Records as rows: finds the schema of each, and takes the row out of a change event.

use std::collections::BTreeSet;

use chronik_config_keys::TableMode;
use chronik_schema::framing::{Framed, KEY_HEADER, Payload, SchemaId, VALUE_HEADER};
use chronik_schema::typed::{Datum, JsonLayout, Origin, Typed, split_envelope};
use chronik_schema::{Format, Schema};

use crate::columns::{Columns, id};
use crate::rows::Rows;

/// The schemas whose columns are known to exist.
const DECLARED_MAX: usize = 10_000;

/// A record of a topic.
#[derive(Clone, Copy, Debug, Default)]
pub struct Record<'a> {
    /// The index of its partition.
    pub partition: i32,
    /// Its offset.
    pub offset: i64,
    /// Its timestamp in milliseconds; -1 for none.
    pub timestamp: i64,
    /// Its key.
    pub key: Option<&'a [u8]>,
    /// Its value.
    pub value: Option<&'a [u8]>,
    /// The keys and values of its headers.
    pub headers: &'a [(&'a [u8], Option<&'a [u8]>)],
}

/// The key or the value.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Part {
    /// The key.
    Key,
    /// The value.
    Value,
}

impl<'a> Record<'a> {
    /// A part with its schema ID, if it seems to have one.
    #[must_use]
    pub fn framed(&self, part: Part) -> Option<Framed<'a>> {
        let (name, data) = match part {
            Part::Key => (KEY_HEADER, self.key?),
            Part::Value => (VALUE_HEADER, self.value?),
        };
        let header = self
            .headers
            .iter()
            .rfind(|(key, _)| *key == name.as_bytes())
            .and_then(|(_, value)| *value);
        // An error has a text, which costs more than the whole row.
        let has_id = header.is_some() || matches!(data.first(), Some(0 | 1));
        has_id.then(|| Framed::read(header, data).ok()).flatten()
    }

    /// Its timestamp in microseconds, if it has one that readers can show.
    pub(crate) fn micros(&self) -> Option<i64> {
        match Datum::timestamp(i128::from(self.timestamp) * 1000, true) {
            Some(Datum::Timestamp { micros, .. }) if self.timestamp != -1 => Some(micros),
            _ => None,
        }
    }
}

/// The schemas of a topic.
pub trait Schemas {
    /// The schema of a key or value.
    ///
    /// # Errors
    /// The reason why it has none.
    fn of(&mut self, part: Part, framed: &Framed<'_>) -> Result<Schema, String>;
}

/// What a record does to a table.
pub(crate) enum Effect {
    Row,
    ErrorRow,
    /// It removes the row of its key.
    Removal,
}

/// Turns the records of one topic into rows, and finds their columns.
pub struct Decoder {
    pub(crate) columns: Columns,
    pub(crate) mode: TableMode,
    /// For values without a schema ID.
    json_schema: Option<Schema>,
    /// The layout of other JSON, with the text of its schema if that is in the change events.
    layout: (Option<String>, JsonLayout),
    declared: BTreeSet<(SchemaId, Vec<usize>)>,
    /// The newest schema of a table without columns, while no record has shown which of its Protobuf messages is meant.
    latest: Option<Schema>,
}

impl Decoder {
    /// `latest` is the newest schema of the values. A table without columns starts with its fields.
    #[must_use]
    pub fn new(columns: Columns, mode: TableMode, latest: Option<Schema>) -> Self {
        let layout = if mode == TableMode::Debezium {
            JsonLayout::of_change_events(None)
        } else {
            JsonLayout::default()
        };
        let json_schema = latest.clone().filter(|schema| schema.format() == Format::Json);
        let is_declared = columns == Columns::default() || json_schema.is_some();
        let mut decoder = Self {
            columns,
            mode,
            json_schema,
            layout: (None, layout),
            declared: BTreeSet::new(),
            latest: latest.filter(|_| is_declared),
        };
        let has_several_messages = |schema: &Schema| {
            schema.format() == Format::Protobuf
                && schema.record_name(&[1]).or(schema.record_name(&[0, 0])).is_some()
        };
        if let Some(latest) = decoder.latest.take_if(|latest| !has_several_messages(latest)) {
            declare(&mut decoder.columns, mode, latest.sample(&[]));
        }
        decoder
    }

    /// The JSON of a key with a schema. Numbers look like schema IDs, so a key that does not decode is no error.
    pub(crate) fn key_json(
        &self,
        record: &Record<'_>,
        schemas: &mut dyn Schemas,
    ) -> Option<String> {
        if let Some(framed) = record.framed(Part::Key) {
            let schema = schemas.of(Part::Key, &framed).ok()?;
            return schema.decode(&framed.payload(schema.format()).ok()?).ok();
        }
        let (schema, payload) =
            split_envelope(record.key.filter(|_| self.mode == TableMode::Debezium)?);
        schema
            .filter(|text| text.starts_with('{'))
            .and_then(|_| String::from_utf8(payload.to_vec()).ok())
    }

    /// Adds the row of a record to `rows`, unless it is a removal.
    pub(crate) fn add(
        &mut self,
        record: &Record<'_>,
        key_json: Option<&str>,
        schemas: &mut dyn Schemas,
        rows: &mut Rows,
    ) -> Effect {
        let (slot, is_keyed) = (rows.count, self.mode.is_keyed());
        let mut error = match record.value {
            _ if is_keyed && record.key.is_none() => Some("the record has no key".to_owned()),
            None if is_keyed => return Effect::Removal,
            None => None,
            Some(value) => match self.set_value(record, value, schemas, rows) {
                Ok(true) => None,
                Ok(false) => return Effect::Removal,
                Err(error) => Some(error),
            },
        };
        rows.set_number(id::PARTITION, slot, record.partition.into());
        rows.set_number(id::OFFSET, slot, record.offset);
        match record.micros() {
            Some(micros) => _ = rows.set_number(id::TIMESTAMP, slot, micros),
            None if record.timestamp == -1 => {}
            None => {
                _ = error.get_or_insert_with(|| {
                    format!("the timestamp {} is outside the years 1 to 9999", record.timestamp)
                })
            }
        }
        record.key.and_then(|key| rows.set_bytes(id::KEY, slot, key));
        key_json.and_then(|text| rows.set_bytes(id::KEY_JSON, slot, text.as_bytes()));
        rows.set_headers(record.headers);
        if let Some(error) = &error {
            record.value.and_then(|value| rows.set_bytes(id::VALUE, slot, value));
            rows.set_bytes(id::ERROR, slot, error.as_bytes());
        }
        rows.count += 1;
        if error.is_some() { Effect::ErrorRow } else { Effect::Row }
    }

    /// Returns whether the value is a row, and no deletion.
    fn set_value(
        &mut self,
        record: &Record<'_>,
        bytes: &[u8],
        schemas: &mut dyn Schemas,
        rows: &mut Rows,
    ) -> Result<bool, String> {
        let schema;
        let typed = match (record.framed(Part::Value), &self.json_schema) {
            (Some(framed), _) => {
                schema = schemas.of(Part::Value, &framed)?;
                let decoded = framed
                    .payload(schema.format())
                    .and_then(|payload| Ok((schema.typed(&payload)?, payload.message)));
                let (typed, message) = decoded.map_err(|error| {
                    format!("the value does not match schema {}: {error}", framed.id)
                })?;
                let key = (framed.id, message);
                if !self.declared.contains(&key) {
                    // Another version can have the message at another index.
                    if let Some(latest) = self.latest.take()
                        && let Some(name) = schema.record_name(&key.1)
                        && let Ok(message) = latest.message_indexes(&name)
                    {
                        declare(&mut self.columns, self.mode, latest.sample(&message));
                    }
                    declare(&mut self.columns, self.mode, schema.sample(&key.1));
                    if self.declared.len() >= DECLARED_MAX {
                        self.declared.clear();
                    }
                    self.declared.insert(key);
                }
                Ok(typed)
            }
            (None, Some(schema)) => schema.typed(&Payload { message: Vec::new(), bytes }),
            (None, None) if self.mode == TableMode::Debezium => {
                let (text, payload) = split_envelope(bytes);
                let is_new = text != self.layout.0.as_deref();
                if is_new {
                    self.layout = (text.map(str::to_owned), JsonLayout::of_change_events(text));
                    declare(&mut self.columns, self.mode, self.layout.1.sample());
                }
                self.layout.1.read(payload)
            }
            (None, None) => self.layout.1.read(bytes),
        };
        let Typed { mut value, omission } = typed.map_err(|error| error.to_string())?;
        if self.mode == TableMode::Debezium {
            let Some(row) = row_of_event(value)? else { return Ok(false) };
            value = row;
            forget_numbers(&mut value);
        }
        let unfit = rows.set_value(&mut self.columns, value);
        let unfit = unfit.map(|name| format!("the field {name} occurs twice, has items of several types, or is beyond the limit of columns"));
        unfit.or(omission).map_or(Ok(true), Err)
    }
}

/// Adds the columns for the sample of a schema.
fn declare(columns: &mut Columns, mode: TableMode, mut sample: Datum<'_>) {
    if mode == TableMode::Debezium {
        sample = sample.take("after").unwrap_or(Datum::Null);
        forget_numbers(&mut sample);
    }
    // Values without a type are JSON text only within a struct.
    if !matches!(sample, Datum::Json(_)) {
        Rows::default().set_value(columns, sample);
    }
}

/// The name identifies a column of a database. Connect's converter numbers Protobuf's fields by their position.
fn forget_numbers(value: &mut Datum<'_>) {
    if let Datum::Struct(members) = value {
        for member in members {
            if matches!(member.origin, Origin::Numbered(..)) {
                member.origin = Origin::Declared(&[]);
            }
            forget_numbers(&mut member.value);
        }
    }
}

/// The row after a change event; `None` for a deletion.
fn row_of_event(mut event: Datum<'_>) -> Result<Option<Datum<'_>>, String> {
    match (event.take("op"), event.take("after")) {
        (Some(Datum::String(operation)), after) => match (&*operation, after) {
            ("d", _) => Ok(None),
            ("c" | "r" | "u", Some(row @ Datum::Struct(_))) => Ok(Some(row)),
            ("t", _) => {
                Err("the source table was truncated, which removes no rows here".to_owned())
            }
            _ => Err("the change event is no deletion, and has no row in `after`".to_owned()),
        },
        // The tombstone after a deletion, in an envelope.
        _ if event == Datum::Null => Ok(None),
        _ => Err("the value is no change event of Debezium: it has no field `op`".to_owned()),
    }
}
