//! The name of one delivery of a record.

use std::{fmt, str::FromStr};

use chronik_admin::records::select::shortened;
use chronik_types::Uuid;
use serde::{Deserialize, Serialize};

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(into = "String", try_from = "String")]
pub(super) struct Receipt {
    /// The node whose session holds the lock.
    pub node: i32,
    /// It is random, so a receipt means nothing after a restart.
    pub session: Uuid,
    pub partition: i32,
    pub offset: i64,
    /// Distinguishes the deliveries of a record in one session, which its leader cannot do.
    pub serial: u64,
}

impl fmt::Display for Receipt {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { node, session, partition, offset, serial } = self;
        write!(f, "{node}.{session}.{partition}.{offset}.{serial}")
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
        fn next<'t, T: FromStr>(parts: &mut impl Iterator<Item = &'t str>) -> Option<T> {
            parts.next()?.parse().ok()
        }
        let parse = || {
            let parts = &mut text.split('.');
            Some(Self {
                node: next(parts)?,
                session: next(parts)?,
                partition: next(parts)?,
                offset: next(parts)?,
                serial: next(parts)?,
            })
        };

        // A response names receipts by their text, so each must have only one.
        let receipt = parse().filter(|receipt| receipt.to_string() == text);
        receipt.ok_or_else(|| format!("`{}` is not the `receipt` of a record", shortened(&text)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_receipt_is_read_exactly_or_refused() {
        let text = "2.OhJd1sQXTluo-c98ZXHNwg.0.17.5";
        assert_eq!(Receipt::try_from(text.to_owned()).unwrap().to_string(), text);
        for invalid in
            ["", text.rsplit_once('.').unwrap().0, &format!("{text}.1"), &format!("+{text}")]
        {
            assert!(Receipt::try_from(invalid.to_owned()).is_err(), "{invalid}");
        }
    }
}
