//! Selection of records by key, content or jq program.

use chronik_client::ConsumedRecord;
use regex::bytes::Regex;

use chronik_admin::filter::Filter;

use super::decode::Encoding;

/// The conditions that a record must meet.
pub(super) struct Selector {
    key: Option<String>,
    grep: Option<Regex>,
    filter: Option<Filter>,
    /// The conditions apply to the decoded value.
    pub encoding: Option<Encoding>,
}

impl Selector {
    pub fn new(
        key: Option<String>,
        grep: Option<Regex>,
        filter: Option<Filter>,
        encoding: Option<Encoding>,
    ) -> Self {
        Self { key, grep, filter, encoding }
    }

    /// The requested key.
    pub fn key(&self) -> Option<&str> {
        self.key.as_deref()
    }

    pub fn selects(&self, consumed: &ConsumedRecord) -> bool {
        let encoding = self.encoding.filter(|_| self.grep.is_some() || self.filter.is_some());
        let decoded = encoding.and_then(|encoding| encoding.decode(consumed));
        let consumed = decoded.as_ref().unwrap_or(consumed);
        let record = &consumed.record;
        let value = record.value.as_deref().unwrap_or_default();
        self.key.as_ref().is_none_or(|key| record.key.as_deref() == Some(key.as_bytes()))
            && self.grep.as_ref().is_none_or(|pattern| pattern.is_match(value))
            // An error, such as a missing field in a text, means that the record does not match.
            && self.filter.as_ref().is_none_or(|filter| filter.matches(consumed).unwrap_or(false))
    }
}
