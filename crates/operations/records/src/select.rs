//! Selection of records by key, content or jq program.

use chronik_admin::units::plural;
use chronik_client::ConsumedRecord;
use regex::bytes::Regex;

use crate::{filter::Filter, keys::KeyQuery};

/// Limit of the error of a filter, which can repeat a whole value.
const REASON_CHARS_MAX: usize = 200;

/// The conditions that a record must meet.
#[derive(Debug, Default)]
pub struct Selector {
    /// The key.
    pub key: Option<KeyQuery>,
    /// A pattern in the value.
    pub grep: Option<Regex>,
    /// A jq program.
    pub filter: Option<Filter>,
    /// The results of that program so far.
    pub tally: FilterTally,
}

impl Selector {
    /// Whether the key is the requested one. `json` is what its schema gives.
    #[must_use]
    pub fn selects_key(&self, stored: Option<&[u8]>, json: Option<&[u8]>) -> bool {
        self.key.as_ref().is_none_or(|key| key.matches(stored, json))
    }

    /// Whether the other conditions select a record, which is decoded.
    pub fn selects(&mut self, consumed: &ConsumedRecord) -> bool {
        let value = consumed.record.value.as_deref().unwrap_or_default();
        if self.grep.as_ref().is_some_and(|pattern| !pattern.is_match(value)) {
            return false;
        }
        self.filter.as_ref().is_none_or(|filter| self.tally.add(consumed, filter.matches(consumed)))
    }
}

/// The records that a filter has run for. One for which it fails is not selected, although the user can have meant it.
#[derive(Debug, Default)]
pub struct FilterTally {
    tested: usize,
    failed: usize,
    /// The place and the reason of the first failure.
    first: Option<String>,
}

impl FilterTally {
    /// The remedy for a filter that fails.
    pub const HELP: &str = "A key or value that is JSON is decoded, also if it has only digits. `tostring` gives its \
        text, as in `.key | tostring | startswith(\"10\")`. `try (FILTER)` skips the records that do not fit.";

    /// Counts the result for a record. Returns whether it is selected.
    pub fn add(&mut self, consumed: &ConsumedRecord, result: Result<bool, String>) -> bool {
        self.tested += 1;
        result.unwrap_or_else(|reason| {
            self.failed += 1;
            self.first.get_or_insert_with(|| {
                format!("{} offset {}: {}", consumed.partition, consumed.offset, shortened(&reason))
            });
            false
        })
    }

    /// The number of failures.
    #[must_use]
    pub fn failed(&self) -> usize {
        self.failed
    }

    /// Whether the filter has failed for each record, so that an empty result means nothing.
    #[must_use]
    pub fn has_only_failures(&self) -> bool {
        self.failed > 0 && self.failed == self.tested
    }

    /// A description of the failures, if there are any.
    #[must_use]
    pub fn failures(&self) -> Option<String> {
        let first = self.first.as_ref()?;
        let tested = plural(self.tested, "record");
        Some(format!("the filter has failed for {} of {tested}, first at {first}", self.failed))
    }
}

/// The start and the end of a long error. jq names the value first, and the cause last.
#[must_use]
pub fn shortened(reason: &str) -> String {
    let length = reason.chars().count();
    if length <= REASON_CHARS_MAX {
        return reason.to_owned();
    }
    let start: String = reason.chars().take(REASON_CHARS_MAX / 2).collect();
    let end: String = reason.chars().skip(length + 1 - REASON_CHARS_MAX / 2).collect();
    format!("{start}…{end}")
}
