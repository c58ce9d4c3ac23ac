//! The envelope in which the JSON converter of Kafka Connect, and so Debezium, puts a schema before each key and value.

use serde::Deserialize;
use serde_json::value::RawValue;

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Envelope<'b> {
    #[serde(borrow)]
    schema: &'b RawValue,
    #[serde(borrow)]
    payload: &'b RawValue,
}

/// The JSON of the payload, if the bytes are such an envelope.
#[must_use]
pub fn payload(bytes: &[u8]) -> Option<&str> {
    // The converter writes the schema first, so other JSON is not parsed.
    let members = bytes.trim_ascii_start().strip_prefix(b"{")?;
    members.trim_ascii_start().strip_prefix(b"\"schema\"")?;

    let Envelope { schema, payload } = serde_json::from_slice(bytes).ok()?;
    let is_schema = schema.get().starts_with('{') || schema.get() == "null";
    is_schema.then(|| payload.get())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_whole_envelope_has_a_payload() {
        assert_eq!(payload(br#"{"schema":{"type":"int64"},"payload":7}"#), Some("7"));
        assert_eq!(
            payload(br#" { "schema": null, "payload": {"a":1.50} }"#),
            Some(r#"{"a":1.50}"#)
        );
        for other in [
            r#"{"schema":"public","payload":7}"#,
            r#"{"schema":{},"payload":7,"tenant":2}"#,
            r#"{"schema":{}}"#,
            r#"{"schema":{},"payload":"#,
        ] {
            assert_eq!(payload(other.as_bytes()), None, "{other}");
        }
    }
}
