use std::sync::atomic::{AtomicBool, Ordering};

use chronik_client::{PartitionName, RecordHeader};
use chronik_env::ManualClock;
use chronik_types::Timestamp;
use futures_util::future::BoxFuture;
use serde_json::json;

use super::*;
use crate::{Request, Transport};

const GUID: &str = "01010101-0101-0101-0101-010101010101";

/// A registry in which ID 1 is a long, but a reference to a record for the topic `test`, which has its own context.
#[derive(Default)]
struct Mock {
    targets: Mutex<Vec<String>>,
    is_down: AtomicBool,
}

impl Transport for Mock {
    fn send(&self, request: Request) -> BoxFuture<'_, Result<(u16, Vec<u8>), String>> {
        let inner = r#"{"type":"record","name":"A","fields":[{"name":"n","type":"long"}]}"#;
        let body = match request.target.as_str() {
            "/schemas/ids/1?subject=test-value" => Some(json!({
                "subject": ":.test:test-value",
                "schema": r#"["A"]"#,
                "references": [{"name": "A", "subject": "a/b", "version": 2}],
            })),
            "/subjects/%3A.test%3Aa%2Fb/versions/2?deleted=true" => {
                Some(json!({"id": 2, "version": 2, "schema": inner}))
            }
            target if target.starts_with("/schemas/ids/1?") => Some(json!({"schema": "\"long\""})),
            target if target.ends_with(GUID) => Some(json!({"schema": "\"boolean\""})),
            _ => None,
        };
        let (status, body) = body.map_or((404, json!({"error_code": 40403})), |body| (200, body));
        self.targets.lock().push(request.target);
        let response = match self.is_down.load(Ordering::Relaxed) {
            true => Err("refused".to_owned()),
            false => Ok((status, body.to_string().into_bytes())),
        };
        Box::pin(async move { response })
    }
}

struct Fixture {
    mock: Arc<Mock>,
    clock: Arc<ManualClock>,
    decoder: Decoder,
}

impl Fixture {
    fn new() -> Self {
        let mock = Arc::new(Mock::default());
        let clock = Arc::new(ManualClock::new(Timestamp(0)));
        let decoder = Decoder::new(Registry::new("mock", mock.clone()), clock.clone());
        Self { mock, clock, decoder }
    }

    /// The JSON text or the reason.
    async fn decode(&self, topic: &str, part: Part, bytes: &[u8], headers: &[&[u8]]) -> String {
        let header = |value: &&[u8]| RecordHeader {
            key: part.header().into(),
            value: Some(Bytes::copy_from_slice(value)),
        };
        let mut record =
            Record { headers: headers.iter().map(header).collect(), ..Record::default() };
        *part.of_mut(&mut record) = Some(Bytes::copy_from_slice(bytes));
        let consumed = ConsumedRecord {
            partition: PartitionName::new(topic, 0),
            offset: 0,
            record,
            is_transactional: false,
        };
        match self.decoder.decode(&consumed, part).await {
            Some(Ok(decoded)) => decoded.json,
            Some(Err(undecoded)) => undecoded.to_string(),
            None => "no ID".to_owned(),
        }
    }

    async fn value(&self, bytes: &[u8]) -> String {
        self.decode("t", Part::Value, bytes, &[]).await
    }

    /// The number of requests since the last call.
    fn requests(&self) -> usize {
        std::mem::take(&mut *self.mock.targets.lock()).len()
    }
}

#[tokio::test]
async fn a_schema_is_requested_once_and_must_consume_all_bytes() {
    let fixture = Fixture::new();
    assert_eq!(fixture.value(b"\0\0\0\0\x01\x02").await, "1");
    assert_eq!(fixture.value(b"\0\0\0\0\x01\x04").await, "2");
    assert!(fixture.value(b"\0\0\0\0\x01\x04\x04").await.starts_with("schema 1: "));
    for bytes in [&b"text"[..], b"", b"\0\0\0\x07", b"\0\xff\0\0\0\0"] {
        assert_eq!(fixture.value(bytes).await, "no ID");
    }
    assert_eq!(fixture.requests(), 1);
}

#[tokio::test]
async fn the_topic_selects_the_context_and_the_last_header_the_schema() {
    let fixture = Fixture::new();
    assert_eq!(fixture.value(b"\0\0\0\0\x01\x02").await, "1");
    assert_eq!(fixture.decode("test", Part::Value, b"\0\0\0\0\x01\0\x02", &[]).await, r#"{"n":1}"#);
    assert_eq!(fixture.decode("t", Part::Key, b"\x01", &[b"\0\0\0\0\x01", &[1; 17]]).await, "true");
}

#[tokio::test]
async fn integer_keys_cause_few_requests_and_do_not_hinder_values() {
    let fixture = Fixture::new();
    for _ in 0..2 {
        for number in 2..1_000_i64 {
            let found = fixture.decode("t", Part::Key, &(number << 24).to_be_bytes(), &[]).await;
            assert!(found.starts_with(&format!("schema {number}: ")), "{found}");
        }
        assert_eq!(fixture.requests(), FAILURES_MAX);
        fixture.clock.advance(FAILURE_DURATION);
    }
    assert_eq!(fixture.value(b"\0\0\0\0\x01\x02").await, "1");
}

#[tokio::test]
async fn an_outage_is_probed_with_growing_pauses() {
    let fixture = Fixture::new();
    fixture.mock.is_down.store(true, Ordering::Relaxed);
    for _ in 0..70 {
        assert_eq!(fixture.value(b"\0\0\0\0\x01\x02").await, "no response from mock: refused");
        fixture.clock.advance(Duration::from_secs(1));
    }
    assert_eq!(fixture.requests(), 4, "after 0, 5, 15 and 35 s");
    fixture.mock.is_down.store(false, Ordering::Relaxed);
    fixture.clock.advance(OUTAGE_PAUSE_MAX);
    assert_eq!(fixture.value(b"\0\0\0\0\x01\x02").await, "1");
}

#[test]
fn the_cache_is_limited() {
    let schema = Schema::parse(Format::Avro, "\"int\"", &[], chronik_schema::Checks::None).unwrap();
    let now = ManualClock::new(Timestamp(0)).monotonic();
    for (bytes, limit) in [(1, ENTRIES_MAX), (TEXT_BYTES_MAX / 4, 4)] {
        let mut cache = Cache::default();
        for id in 0..=i32::try_from(limit).unwrap() {
            let key = (("t".into(), Part::Value), SchemaId::Id(id));
            cache.insert(key, &Ok((schema.clone(), bytes)), now);
            assert!(cache.schemas.len() <= limit);
        }
    }
}
