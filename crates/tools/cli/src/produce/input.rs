//! Conversion of lines, rows and JSON values to records.

use bytes::Bytes;
use chronik_client::{Record, RecordHeader};
use chronik_records::formats::Formats;
use chronik_records::{copy::header, filter::Filter};
use chronik_types::Timestamp;

use crate::records::parse::{Item, parse};

/// The form of the lines, and what is added to their records.
pub(super) struct Form {
    pub is_json: bool,
    pub key: Option<String>,
    pub separator: Option<String>,
    pub key_from: Option<Filter>,
    pub headers: Vec<(String, String)>,
    pub is_tombstone: bool,
    /// The header that contains the topic.
    pub to_header: Option<String>,
}

impl Form {
    /// Converts a line. `whole_row` is the form of a row of CSV from which keys are taken.
    pub fn parse(
        &self,
        line: &[u8],
        whole_row: Option<&[u8]>,
        now: Timestamp,
    ) -> Result<Item, String> {
        let mut item = match self.is_json {
            true => self.parse_json(line, now)?,
            false => self.parse_text(line, whole_row, now)?,
        };
        if let Some(key) = &self.key {
            item.record.key = Some(Bytes::copy_from_slice(key.as_bytes()));
        }
        item.record.headers.extend(self.headers.iter().map(|(key, value)| RecordHeader {
            key: Bytes::copy_from_slice(key.as_bytes()),
            value: Some(Bytes::copy_from_slice(value.as_bytes())),
        }));
        Ok(item)
    }

    fn parse_json(&self, line: &[u8], now: Timestamp) -> Result<Item, String> {
        let mut item = parse(line, now)?;
        if let Some(name) = &self.to_header {
            let topic = header(&item.record, name);
            item.topic = Some(topic.ok_or_else(|| format!("the record has no header {name}"))?);
        }
        Ok(item)
    }

    fn parse_text(
        &self,
        line: &[u8],
        whole_row: Option<&[u8]>,
        now: Timestamp,
    ) -> Result<Item, String> {
        let (mut key, mut value) = (None, line);
        if let Some(separator) = &self.separator {
            let separator = separator.as_bytes();
            let at = line.windows(separator.len().max(1)).position(|part| part == separator);
            let at = at.ok_or_else(|| {
                format!("no key separator `{}`", String::from_utf8_lossy(separator))
            })?;
            let (before, after) = line.split_at(at);
            key = Some(Bytes::copy_from_slice(before));
            value = after.get(separator.len()..).unwrap_or_default();
        }
        if let Some(filter) = &self.key_from {
            let row = whole_row.unwrap_or(line);
            let extracted =
                filter.extract(row).map_err(|reason| format!("--key-from: {reason}"))?;
            if extracted.is_none() && self.is_tombstone {
                return Err("--key-from finds no key for the tombstone".to_owned());
            }
            key = extracted.map(Bytes::from);
            chronik_records::export::check_key(row, key.as_deref().unwrap_or_default())?;
        }
        // Without another source of keys, each line is the key of a tombstone.
        if self.is_tombstone && key.is_none() && self.key.is_none() {
            key = Some(Bytes::copy_from_slice(line));
        }
        let value = (!self.is_tombstone).then(|| Bytes::copy_from_slice(value));
        let record = Record { timestamp: now, key, value, headers: Vec::new() };
        Ok(Item {
            topic: None,
            partition: None,
            is_copy: false,
            transaction: None,
            formats: Formats::default(),
            record,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn form() -> Form {
        Form {
            is_json: false,
            key: None,
            separator: None,
            key_from: None,
            headers: Vec::new(),
            is_tombstone: false,
            to_header: None,
        }
    }

    fn parsed(form: &Form, line: &str) -> (Option<String>, Option<String>) {
        let record = form.parse(line.as_bytes(), None, Timestamp(0)).unwrap().record;
        let text =
            |bytes: Option<Bytes>| bytes.map(|bytes| String::from_utf8(bytes.to_vec()).unwrap());
        (text(record.key), text(record.value))
    }

    fn some(text: &str) -> Option<String> {
        Some(text.to_owned())
    }

    #[test]
    fn keys_come_from_the_line() {
        let form_with = Form { separator: some("=>"), ..form() };
        assert_eq!(parsed(&form_with, "a=>b=>c"), (some("a"), some("b=>c")));
        assert!(form_with.parse(b"abc", None, Timestamp(0)).unwrap_err().contains("`=>`"));
        let form_with = Form { key_from: Some(Filter::compile(".id").unwrap()), ..form() };
        assert_eq!(parsed(&form_with, r#"{"id":7}"#), (some("7"), some(r#"{"id":7}"#)));
        let form_with = Form { is_tombstone: true, ..form() };
        assert_eq!(parsed(&form_with, "a"), (some("a"), None));
    }

    #[test]
    fn a_header_can_name_the_topic() {
        let form = Form { is_json: true, to_header: some("origin"), ..form() };
        let line = br#"{"topic":"dead","value":"v","headers":[{"key":"origin","value":"orders"}]}"#;
        assert_eq!(form.parse(line, None, Timestamp(0)).unwrap().topic, some("orders"));
        assert!(form.parse(br#"{"value":"v"}"#, None, Timestamp(0)).is_err());
    }
}
