//! Selection of records by key, content or jq program.

use chronik_admin::filter::Filter;
use chronik_client::ConsumedRecord;
use regex::bytes::Regex;

/// The conditions that a record must meet.
pub(super) struct Selector {
    pub key: Option<String>,
    pub grep: Option<Regex>,
    pub filter: Option<Filter>,
}

impl Selector {
    /// Whether the key is the requested one: its bytes, its JSON text, or the string in that text.
    pub fn selects_key(&self, stored: Option<&[u8]>, decoded: Option<&[u8]>) -> bool {
        self.key.as_ref().is_none_or(|key| {
            let string = decoded.and_then(|json| serde_json::from_slice::<String>(json).ok());
            [stored, decoded].contains(&Some(key.as_bytes())) || string.as_ref() == Some(key)
        })
    }

    /// Whether the other conditions select a record, which is decoded.
    pub fn selects(&self, consumed: &ConsumedRecord) -> bool {
        let value = consumed.record.value.as_deref().unwrap_or_default();
        self.grep.as_ref().is_none_or(|pattern| pattern.is_match(value))
            // An error, such as a missing field in a text, means that the record does not match.
            && self.filter.as_ref().is_none_or(|filter| filter.matches(consumed).unwrap_or(false))
    }
}
