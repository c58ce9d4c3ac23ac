//! Encoding of keys and values with a schema.

use chronik_schema::{Error, Schema, framing::SchemaId, json};

/// Converts JSON to the bytes that Confluent's serializers write.
#[derive(Clone, Debug)]
pub struct Encoder {
    schema: Schema,
    message: Vec<usize>,
}

impl Encoder {
    /// An encoder. `message` names one of a Protobuf file; the default is the first.
    ///
    /// # Errors
    /// The schema has no such message.
    pub fn new(schema: Schema, message: Option<&str>) -> Result<Self, Error> {
        let message = message.map(|name| schema.message_indexes(name)).transpose()?;
        Ok(Self { schema, message: message.unwrap_or_default() })
    }

    /// The ID and the payload. A string, as keys often are, needs no quotation marks.
    ///
    /// # Errors
    /// The path and cause, if the text is not a value of the schema.
    pub fn encode(&self, id: i32, text: &str) -> Result<Vec<u8>, Error> {
        let payload = self.schema.encode(&self.message, text).or_else(|error| {
            if text.trim_start().starts_with(['{', '[', '"']) {
                return Err(error);
            }
            let mut quoted = String::new();
            json::write_string(&mut quoted, text);
            self.schema.encode(&self.message, &quoted).map_err(|_| error)
        })?;
        Ok([SchemaId::Id(id).to_bytes(self.schema.format(), &self.message), payload].concat())
    }
}
