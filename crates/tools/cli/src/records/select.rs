//! The conditions that select records, applied to their decoded keys and values.

use std::borrow::Cow;

use chronik_client::ConsumedRecord;
use chronik_records::{
    filter::Filter,
    formats::Format,
    keys::KeyQuery,
    select::{FilterTally, Selector},
};
use clap::Args;

use super::decode::{Converted, Decoding};
use crate::{
    failure::{Failure, Result},
    output::{Output, plain},
};

/// The conditions that a record must meet.
#[derive(Args, Debug)]
pub(crate) struct ConditionArgs {
    /// Only records with this key
    #[arg(short, long)]
    key: Option<String>,
    /// Only records whose value matches this regular expression
    #[arg(long, value_name = "REGEX")]
    grep: Option<regex::bytes::Regex>,
    /// Only records for which this jq program returns a true value
    #[arg(long, value_name = "JQ")]
    filter: Option<String>,
}

impl ConditionArgs {
    pub fn selector(&self, key_format: Option<Format>) -> Result<Selector> {
        let key = self.key.clone().map(|text| KeyQuery::new(text.into(), key_format)).transpose();
        let key = key.map_err(|reason| Failure::usage(format!("--key: {}", plain(&reason))))?;
        let filter = self.filter.as_deref().map(Filter::compile).transpose();
        let filter = filter.map_err(|reason| Failure::usage(format!("--filter: {reason}")))?;
        Ok(Selector { key, grep: self.grep.clone(), filter, ..Selector::default() })
    }
}

/// Decodes and selects records.
pub(crate) struct Selection {
    pub decoding: Decoding,
    pub selector: Selector,
}

/// A record that meets the conditions.
pub(crate) struct Selected<'r> {
    pub decoded: Cow<'r, ConsumedRecord>,
    /// The message to print with it, if its value lacks the format that the user has named.
    pub fault: Option<String>,
}

impl Selection {
    /// The caller prints [`Decoding::note`] afterwards.
    pub async fn select<'r>(&mut self, record: &'r ConsumedRecord) -> Result<Option<Selected<'r>>> {
        let Converted { key, fault: key_fault, .. } = self.decoding.key(record).await;
        if !self.selector.selects_key(record.record.key.as_deref(), key.as_deref()) {
            return Ok(None);
        }

        let of_value = self.decoding.value(record).await?;
        let converted =
            Converted { key, value: of_value.value, fault: key_fault.or(of_value.fault) };
        let decoded = converted.apply(record);
        Ok(self.selector.selects(&decoded).then_some(Selected { decoded, fault: converted.fault }))
    }

    /// The failures of the filter so far, with their remedy.
    pub fn filter_failure(&self) -> Option<Failure> {
        let failures = self.selector.tally.failures()?;
        Some(Failure::other(plain(&failures)).help(FilterTally::HELP))
    }

    /// Reports the failures of the filter. If it could test no record, an empty result would be wrong.
    pub fn check_filter(&self, output: &Output) -> Result<()> {
        match self.filter_failure() {
            Some(failure) if self.selector.tally.has_only_failures() => return Err(failure),
            Some(failure) => output.note(&format!("Warning: {failure}")),
            None => {}
        }
        Ok(())
    }
}
