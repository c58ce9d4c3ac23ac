//! The name of one delivery of a record.

use std::{fmt, str::FromStr};

use chronik_client::jobs;
use chronik_records::select::shortened;
use serde::{Deserialize, Serialize};

/// A receipt with its text, which has five parts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(into = "String", try_from = "String")]
pub(super) struct Receipt(pub jobs::Receipt);

impl fmt::Display for Receipt {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let jobs::Receipt { leader, topic_id, partition, offset, delivery_id } = self.0;
        write!(f, "{leader}.{topic_id}.{partition}.{offset}.{delivery_id}")
    }
}

impl From<jobs::Receipt> for Receipt {
    fn from(receipt: jobs::Receipt) -> Self {
        Self(receipt)
    }
}

impl From<Receipt> for String {
    fn from(receipt: Receipt) -> Self {
        receipt.to_string()
    }
}

impl TryFrom<String> for Receipt {
    type Error = String;

    fn try_from(text: String) -> Result<Self, String> {
        // A response names receipts by their text, so each must have only one.
        let receipt = parse(&text).filter(|receipt| receipt.to_string() == text);
        receipt.ok_or_else(|| format!("`{}` is not the `receipt` of a record", shortened(&text)))
    }
}

fn parse(text: &str) -> Option<Receipt> {
    fn next<'t, T: FromStr>(parts: &mut impl Iterator<Item = &'t str>) -> Option<T> {
        parts.next()?.parse().ok()
    }
    let parts = &mut text.split('.');
    Some(Receipt(jobs::Receipt {
        leader: next(parts)?,
        topic_id: next(parts)?,
        partition: next(parts)?,
        offset: next(parts)?,
        delivery_id: next(parts)?,
    }))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_receipt_is_read_exactly_or_refused() {
        let text = "2.OhJd1sQXTluo-c98ZXHNwg.0.17.AAAAAAAAAAAAAAAAAAAAAQ";
        assert_eq!(Receipt::try_from(text.to_owned()).unwrap().to_string(), text);

        let short = text.rsplit_once('.').unwrap().0;
        for invalid in ["", short, &format!("{text}.1"), &format!("+{text}")] {
            assert!(Receipt::try_from(invalid.to_owned()).is_err(), "{invalid}");
        }
    }
}
