//! Times and durations of ISO 8601, as the timestamps by which offsets are searched.

use chronik_cli::Failure;
use chronik_types::Timestamp;
use jiff::{Span, civil::DateTime, tz::TimeZone};

use crate::Result;

/// A time without an offset is in UTC.
pub(crate) fn parse(text: &str) -> Result<Timestamp, jiff::Error> {
    text.parse().or_else(|_| TimeZone::UTC.to_timestamp(text.parse::<DateTime>()?)).map(timestamp)
}

pub(crate) fn before(now: Timestamp, span: Span) -> Result<Timestamp> {
    let now = jiff::Timestamp::from_millisecond(now.0);
    match now.and_then(|now| now.to_zoned_datetime(TimeZone::UTC).checked_sub(span)) {
        Ok(time) => Ok(timestamp(time.timestamp())),
        Err(error) => Err(Failure::other(format!("the duration {span}: {error}"))),
    }
}

/// Negative timestamps have other meanings in the protocol, such as the end of a partition.
fn timestamp(time: jiff::Timestamp) -> Timestamp {
    Timestamp(time.as_millisecond().max(0))
}
