//! The name of one delivery of a record.

use std::{fmt, str::FromStr};

use chronik_client::jobs;
use chronik_records::select::shortened;
use serde::{Deserialize, Serialize};

use super::before_upgrade::SessionReceipt;

/// Both kinds have five parts. The last is a UUID in one, and a number in the other.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(into = "String", try_from = "String")]
pub(super) enum Receipt {
    OfLeader(jobs::Receipt),
    OfSession(SessionReceipt),
}

impl fmt::Display for Receipt {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::OfLeader(jobs::Receipt { leader, topic_id, partition, offset, delivery_id }) => {
                write!(f, "{leader}.{topic_id}.{partition}.{offset}.{delivery_id}")
            }
            Self::OfSession(SessionReceipt { node, session, partition, offset, serial }) => {
                write!(f, "{node}.{session}.{partition}.{offset}.{serial}")
            }
        }
    }
}

impl From<jobs::Receipt> for Receipt {
    fn from(receipt: jobs::Receipt) -> Self {
        Self::OfLeader(receipt)
    }
}

impl From<SessionReceipt> for Receipt {
    fn from(receipt: SessionReceipt) -> Self {
        Self::OfSession(receipt)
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
    let node = next(parts)?;
    let id = next(parts)?;
    let partition = next(parts)?;
    let offset = next(parts)?;
    let last = parts.next()?;

    if let Ok(delivery_id) = last.parse() {
        let receipt = jobs::Receipt { leader: node, topic_id: id, partition, offset, delivery_id };
        return Some(receipt.into());
    }
    Some(SessionReceipt { node, session: id, partition, offset, serial: last.parse().ok()? }.into())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_receipt_is_read_exactly_or_refused() {
        for (last, is_of_leader) in [("5", false), ("AAAAAAAAAAAAAAAAAAAAAQ", true)] {
            let text = format!("2.OhJd1sQXTluo-c98ZXHNwg.0.17.{last}");
            let receipt = Receipt::try_from(text.clone()).unwrap();
            assert_eq!(receipt.to_string(), text);
            assert_eq!(matches!(receipt, Receipt::OfLeader(_)), is_of_leader);
            for invalid in
                ["", text.rsplit_once('.').unwrap().0, &format!("{text}.1"), &format!("+{text}")]
            {
                assert!(Receipt::try_from(invalid.to_owned()).is_err(), "{invalid}");
            }
        }
    }
}
