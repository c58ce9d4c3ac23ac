//! JSON form of records, from which `produce --json` reproduces them byte for byte.
//!
//! Keys, values and headers are strings. Bytes that are not UTF-8 become `{"base64": "…"}`.

use base64::{Engine as _, engine::general_purpose::STANDARD};
use bytes::Bytes;
use chronik_admin::transactions::outcomes::TransactionOutcome;
use chronik_client::ConsumedRecord;
use chronik_records::formats::Format;
use serde::{Serialize, Serializer, ser::SerializeMap};

use super::print::Remarks;

/// A consumed record, as in the output.
#[derive(Serialize)]
struct Output<'a> {
    topic: &'a str,
    partition: i32,
    offset: i64,
    /// Milliseconds since the Unix epoch.
    timestamp: i64,
    key: Option<Content<'a>>,
    value: Option<Content<'a>>,
    headers: Vec<OutputHeader<'a>>,
    /// The attempt, in a share group.
    #[serde(skip_serializing_if = "Option::is_none")]
    delivery_count: Option<i16>,
    /// The outcome of its transaction, unless that is committed.
    #[serde(skip_serializing_if = "Option::is_none")]
    transaction: Option<TransactionOutcome>,
    /// The format from which the key was converted to text.
    #[serde(skip_serializing_if = "Option::is_none")]
    key_format: Option<&'static str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    value_format: Option<&'static str>,
}

#[derive(Serialize)]
struct OutputHeader<'a> {
    key: Content<'a>,
    value: Option<Content<'a>>,
}

/// Bytes in a record.
struct Content<'a>(&'a [u8]);

impl Serialize for Content<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        match std::str::from_utf8(self.0) {
            Ok(text) => serializer.serialize_str(text),
            Err(_) => {
                let mut map = serializer.serialize_map(Some(1))?;
                map.serialize_entry("base64", &STANDARD.encode(self.0))?;
                map.end()
            }
        }
    }
}

fn content(bytes: Option<&Bytes>) -> Option<Content<'_>> {
    bytes.map(|bytes| Content(bytes))
}

/// Appends the record as one line.
pub(crate) fn write(out: &mut Vec<u8>, consumed: &ConsumedRecord, remarks: Remarks) {
    let record = &consumed.record;
    let output = Output {
        topic: &consumed.partition.topic,
        partition: consumed.partition.partition,
        offset: consumed.offset,
        timestamp: record.timestamp.0,
        key: content(record.key.as_ref()),
        value: content(record.value.as_ref()),
        headers: record
            .headers
            .iter()
            .map(|header| OutputHeader {
                key: Content(&header.key),
                value: content(header.value.as_ref()),
            })
            .collect(),
        delivery_count: remarks.delivery_count,
        transaction: remarks.transaction,
        key_format: remarks.formats.key.map(Format::name),
        value_format: remarks.formats.value.map(Format::name),
    };
    // Writing to memory does not fail.
    let _ = serde_json::to_writer(&mut *out, &output);
    out.push(b'\n');
}

#[cfg(test)]
mod tests {
    use chronik_client::{PartitionName, Record, RecordHeader};
    use chronik_types::Timestamp;
    use proptest::prelude::*;

    use super::*;
    use crate::records::parse::parse;

    fn written(record: &Record) -> String {
        let partition = PartitionName::new("t", 3);
        let consumed = ConsumedRecord {
            partition,
            offset: 1042,
            record: record.clone(),
            is_transactional: false,
        };
        let mut line = Vec::new();
        write(&mut line, &consumed, Remarks::default());
        String::from_utf8(line).unwrap()
    }

    #[test]
    fn contents_are_strings() {
        let record = Record {
            timestamp: Timestamp(5),
            key: None,
            value: Some("{\"id\": 9007199254740993}".into()),
            headers: vec![RecordHeader { key: "h".into(), value: Some(vec![0xff].into()) }],
        };
        let expected = r#"{"topic":"t","partition":3,"offset":1042,"timestamp":5,"key":null,"value":"{\"id\": 9007199254740993}","headers":[{"key":"h","value":{"base64":"/w=="}}]}"#;
        assert_eq!(written(&record), format!("{expected}\n"));
    }

    fn bytes() -> impl Strategy<Value = Bytes> {
        prop_oneof![
            proptest::collection::vec(any::<u8>(), 0..20).prop_map(Bytes::from),
            any::<String>().prop_map(Bytes::from),
        ]
    }

    proptest! {
        #[test]
        fn records_are_reproduced_byte_for_byte(
            timestamp: i64,
            key in proptest::option::of(bytes()),
            value in proptest::option::of(bytes()),
            headers in proptest::collection::vec((bytes(), proptest::option::of(bytes())), 0..4),
        ) {
            let headers = headers.into_iter().map(|(key, value)| RecordHeader { key, value }).collect();
            let record = Record { timestamp: Timestamp(timestamp), key, value, headers };
            let read = parse(written(&record).as_bytes(), Timestamp(0)).unwrap().record;
            prop_assert_eq!(read, record);
        }
    }
}
