//! The envelope of Kafka Connect's JSON converter: `{"schema": …, "payload": …}`.

use std::borrow::Cow;

use chronik_schema::typed::{Datum, JsonLayout, Member, Origin, split_envelope};

use crate::decoder::members_of;

const SCHEMA: &str = "schema";
const PAYLOAD: &str = "payload";

/// The layout of the last schema. Each record repeats its text.
#[derive(Default)]
pub(crate) struct EnvelopeLayout {
    schema: String,
    layout: Option<JsonLayout>,
}

impl EnvelopeLayout {
    /// Returns whether the schema differs from the last one.
    pub fn select(&mut self, schema: &str) -> bool {
        let is_new = schema != self.schema;
        if is_new {
            *self = Self { schema: schema.to_owned(), layout: JsonLayout::of_connect(schema) };
        }
        is_new
    }

    /// `None` if the text is no schema of Kafka Connect.
    pub fn layout(&self) -> Option<&JsonLayout> {
        self.layout.as_ref()
    }
}

/// The schema and the payload, if `bytes` have only these two fields. `whole` is their value as plain JSON.
pub(crate) fn parts<'a>(whole: &Datum<'a>, bytes: &'a [u8]) -> Option<(&'a str, &'a [u8])> {
    if !matches!(whole, Datum::Struct(members) if members.len() == 2) {
        return None;
    }
    let Datum::Json(Cow::Borrowed(schema)) = whole.field(SCHEMA)? else { return None };
    match whole.field(PAYLOAD)? {
        Datum::Json(Cow::Borrowed(payload)) => Some((schema, payload.as_bytes())),
        // The text of a scalar is no longer known.
        _ => Some((schema, split_envelope(bytes).1)),
    }
}

/// The schema and the payload of a key, if it has an envelope.
pub(crate) fn of_key(key: &[u8]) -> Option<(&str, &[u8])> {
    let (schema, payload) = key.starts_with(b"{").then(|| split_envelope(key))?;
    Some((schema.filter(|text| text.starts_with('{'))?, payload))
}

/// One row with the fields of a payload and of its envelope. The envelope keeps its two names.
pub(crate) fn beside<'a>(payload: Datum<'a>, envelope: Vec<Member<'a>>) -> Datum<'a> {
    let mut members = members_of(payload);
    for member in &mut members {
        if member.name.eq_ignore_ascii_case(SCHEMA) || member.name.eq_ignore_ascii_case(PAYLOAD) {
            member.name = format!("{PAYLOAD}.{}", member.name).into();
        }
    }
    // A wide payload would leave no room for undeclared fields.
    members.extend(
        envelope.into_iter().map(|member| Member { origin: Origin::Declared(&[]), ..member }),
    );
    Datum::Struct(members)
}
