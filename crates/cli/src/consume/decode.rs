//! Conversion of values to JSON text.

use chronik_client::ConsumedRecord;
use chronik_schema::{json, msgpack};
use clap::ValueEnum;

/// The format of values.
#[derive(Clone, Copy, Debug, ValueEnum)]
pub(super) enum Encoding {
    Json,
    Msgpack,
}

impl Encoding {
    /// The record with its value as one line of JSON; `None` if the value has another format. Null remains null.
    pub fn decode(self, consumed: &ConsumedRecord) -> Option<ConsumedRecord> {
        let mut decoded = consumed.clone();
        if let Some(value) = consumed.record.value.as_deref() {
            let text = match self {
                Self::Json => json::compact(value)?,
                Self::Msgpack => msgpack::to_json(value)?,
            };
            decoded.record.value = Some(text.into());
        }
        Some(decoded)
    }
}
