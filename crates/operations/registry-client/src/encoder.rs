//! Encoding of keys and values with a schema.

use chronik_schema::{Error, Schema, fields::Field, framing::SchemaId, json};

/// Converts JSON to the bytes that Confluent's serializers write.
#[derive(Clone, Debug)]
pub struct Encoder {
    schema: Schema,
    message: Vec<usize>,
}

impl Encoder {
    /// An encoder. `message` names one of a Protobuf file; the default is the first. A value can name its own.
    ///
    /// # Errors
    /// The schema has no such message.
    pub fn new(schema: Schema, message: Option<&str>) -> Result<Self, Error> {
        let message = message.map(|name| schema.message_indexes(name)).transpose()?;
        Ok(Self { schema, message: message.unwrap_or_default() })
    }

    /// The fields of its values.
    #[must_use]
    pub fn fields(&self) -> Vec<Field> {
        self.schema.fields(&self.message)
    }

    /// The ID and the payload. A string, as keys often are, needs no quotation marks.
    ///
    /// # Errors
    /// The path and cause, if the text is not a value of the schema.
    pub fn encode(&self, id: i32, text: &str) -> Result<Vec<u8>, Error> {
        self.encode_as(&self.message, id, text)
            .or_else(|error| self.encode_as(&self.schema.message_of(text).ok_or(error)?, id, text))
    }

    fn encode_as(&self, message: &[usize], id: i32, text: &str) -> Result<Vec<u8>, Error> {
        let payload = self.schema.encode(message, text).or_else(|error| {
            if text.trim_start().starts_with(['{', '[', '"']) {
                return Err(error);
            }
            let mut quoted = String::new();
            json::write_string(&mut quoted, text);
            self.schema.encode(message, &quoted).map_err(|_| error)
        })?;
        Ok([SchemaId::Id(id).to_bytes(self.schema.format(), message), payload].concat())
    }
}

#[cfg(test)]
mod tests {
    use chronik_schema::{Checks, Format, framing};

    use super::*;

    #[test]
    fn a_decoded_value_keeps_its_message() {
        let text = "syntax = 'proto3'; package shop; message Paid { string id = 1; } message Refunded { string id = 1; }";
        let schema = Schema::parse(Format::Protobuf, text, &[], Checks::New).unwrap();
        let first = Encoder::new(schema.clone(), None).unwrap();
        for (message, json) in
            [("Paid", r#"{"id":"a"}"#), ("Refunded", r#"{"@type":"shop.Refunded","id":"a"}"#)]
        {
            let bytes = Encoder::new(schema.clone(), Some(message))
                .unwrap()
                .encode(1, r#"{"id":"a"}"#)
                .unwrap();
            let payload =
                framing::Framed::read(None, &bytes).unwrap().payload(Format::Protobuf).unwrap();
            assert_eq!(schema.decode(&payload).unwrap(), json);
            assert_eq!(first.encode(1, json).unwrap(), bytes);
        }
        assert!(first.encode(1, r#"{"@type":"shop.Other"}"#).is_err());
        let refunded =
            |package| first.encode(1, &format!(r#"{{"@type":"{package}.Refunded"}}"#)).unwrap();
        assert_eq!(refunded("other.v1"), refunded("shop"));
    }

    #[test]
    fn a_field_can_have_the_name_of_that_member() {
        let text =
            "syntax = 'proto3'; message A { string kind = 1 [json_name = '@type']; } message B {}";
        let encoder =
            Encoder::new(Schema::parse(Format::Protobuf, text, &[], Checks::New).unwrap(), None)
                .unwrap();
        for kind in ["A", "B", "C"] {
            let bytes = encoder.encode(1, &format!(r#"{{"@type":"{kind}"}}"#)).unwrap();
            assert!(bytes.ends_with(kind.as_bytes()), "{bytes:?}");
        }
    }
}
