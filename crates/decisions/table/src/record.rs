//! The input of a table: records, and the schemas of their topic.

use chronik_schema::Schema;
use chronik_schema::framing::{Framed, KEY_HEADER, VALUE_HEADER};
use chronik_schema::typed::Datum;

/// A record of a topic.
#[derive(Clone, Copy, Debug, Default)]
pub struct Record<'a> {
    /// The index of its partition.
    pub partition: i32,
    /// Its offset.
    pub offset: i64,
    /// Its timestamp in milliseconds; -1 for none.
    pub timestamp: i64,
    /// Its key.
    pub key: Option<&'a [u8]>,
    /// Its value.
    pub value: Option<&'a [u8]>,
    /// The keys and values of its headers.
    pub headers: &'a [(&'a [u8], Option<&'a [u8]>)],
}

/// The key or the value.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Part {
    /// The key.
    Key,
    /// The value.
    Value,
}

impl<'a> Record<'a> {
    /// A part with its schema ID, if it seems to have one.
    #[must_use]
    pub fn framed(&self, part: Part) -> Option<Framed<'a>> {
        let (name, data) = match part {
            Part::Key => (KEY_HEADER, self.key?),
            Part::Value => (VALUE_HEADER, self.value?),
        };
        let header = self
            .headers
            .iter()
            .rfind(|(key, _)| *key == name.as_bytes())
            .and_then(|(_, value)| *value);

        // This check avoids the error of a failed read, whose text costs more than the whole row.
        let has_id = header.is_some() || matches!(data.first(), Some(0 | 1));
        if has_id { Framed::read(header, data).ok() } else { None }
    }

    /// Its timestamp in microseconds, if it has one that readers can show.
    pub(crate) fn micros(&self) -> Option<i64> {
        match Datum::timestamp(i128::from(self.timestamp) * 1000, true) {
            Some(Datum::Timestamp { micros, .. }) if self.timestamp != -1 => Some(micros),
            _ => None,
        }
    }
}

/// The schemas of a topic.
pub trait Schemas {
    /// The schema of a key or value.
    ///
    /// # Errors
    /// The reason why it has none.
    fn of(&mut self, part: Part, framed: &Framed<'_>) -> Result<Schema, String>;
}
