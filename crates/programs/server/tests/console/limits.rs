//! Limits of the work that requests can cause: decompression, numbers of IDs, and filters.

use std::path::Path;

use bytes::BytesMut;
use chronik_client::Connection;
use chronik_protocol::batch::BatchBuilder;
use chronik_protocol::codec::Records;
use chronik_protocol::compression::CompressionType;
use chronik_protocol::messages::{
    FindCoordinatorRequest, InitProducerIdRequest, JoinGroupRequest, JoinGroupRequestProtocol,
    OffsetCommitRequest, OffsetCommitRequestPartition, OffsetCommitRequestTopic,
    PartitionProduceData, ProduceRequest, TopicProduceData,
};
use chronik_types::{ErrorCode, ProducerEpoch, ProducerId};
use futures_util::future::join_all;

use super::*;
use crate::wait::{wait_for, wait_for_async, wait_until};

const MIB: usize = 1 << 20;
const ENDLESS: &str = "last(repeat(1))";
/// Large batches have a low priority, so they take long on a busy machine.
const PRODUCE_TIMEOUT: Duration = Duration::from_secs(300);

fn block_on<T>(work: impl Future<Output = T>) -> T {
    tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap().block_on(work)
}

fn batch(builder: BatchBuilder, value: &[u8]) -> BytesMut {
    let mut builder = builder.compression(CompressionType::Zstd, None);
    builder.append(Timestamp(1_790_000_000_000), None, Some(value), &[]).unwrap();
    builder.build().unwrap()
}

/// A few kilobytes that decompress to 99 MiB.
fn zeros() -> BytesMut {
    batch(BatchBuilder::new(), &vec![0; 99 * MIB])
}

impl Browser {
    fn create(&self, topic: &str) {
        self.change("POST", "/topics", &json!({"topic": topic, "partitions": 2, "replicas": 1}));
    }

    async fn connection(&self) -> Connection {
        connect(&self.node).await.any().await.unwrap()
    }

    async fn produce(&self, topic: &str, batch: &[u8]) -> ErrorCode {
        let partition_data =
            vec![PartitionProduceData { index: 0, records: Records::Borrowed(batch) }];
        let topic_data =
            vec![TopicProduceData { name: topic.into(), partition_data, ..Default::default() }];
        let request =
            ProduceRequest { transactional_id: None, acks: 1, timeout_ms: i32::MAX, topic_data };
        let reply =
            self.connection().await.call_up_to(12, &request, PRODUCE_TIMEOUT).await.unwrap();
        code(reply.decode().unwrap().responses[0].partition_responses[0].error_code)
    }

    async fn commit(&self, group: &str) -> ErrorCode {
        let partitions = vec![OffsetCommitRequestPartition::default()];
        let request = OffsetCommitRequest {
            group_id: group.into(),
            generation_id_or_member_epoch: -1,
            topics: vec![OffsetCommitRequestTopic {
                name: "t".into(),
                partitions,
                ..Default::default()
            }],
            ..Default::default()
        };
        self.at_coordinator(0, async |connection| {
            let reply = connection.call_up_to(8, &request, TIMEOUT).await.unwrap();
            reply.decode().unwrap().topics[0].partitions[0].error_code
        })
        .await
    }

    async fn join(&self, group: &str) -> ErrorCode {
        let request = JoinGroupRequest {
            group_id: group.into(),
            session_timeout_ms: 10_000,
            protocol_type: "consumer".into(),
            protocols: vec![JoinGroupRequestProtocol {
                name: "range".into(),
                ..Default::default()
            }],
            ..Default::default()
        };
        self.at_coordinator(0, async |connection| {
            connection.call_up_to(7, &request, TIMEOUT).await.unwrap().decode().unwrap().error_code
        })
        .await
    }

    async fn init_transactions(&self, id: &str) -> ErrorCode {
        let request = InitProducerIdRequest {
            transactional_id: Some(id.into()),
            transaction_timeout_ms: 10_000,
            ..Default::default()
        };
        self.at_coordinator(1, async |connection| {
            connection.call_up_to(4, &request, TIMEOUT).await.unwrap().decode().unwrap().error_code
        })
        .await
    }

    /// Repeats a request until its coordinator is ready.
    async fn at_coordinator(
        &self,
        key_type: i8,
        call: impl AsyncFn(&Connection) -> i16,
    ) -> ErrorCode {
        let connection = self.connection().await;
        let find = FindCoordinatorRequest { key: "any".into(), key_type, ..Default::default() };
        let attempt = async || {
            connection.call_up_to(3, &find, TIMEOUT).await.unwrap();
            code(call(&connection).await)
        };
        wait_for_async("the coordinator", attempt, |code| !code.is_retriable()).await
    }

    fn metric(&self, series: &str) -> u64 {
        let text =
            String::from_utf8(self.request("GET /metrics", &self.headers(), "").body).unwrap();
        let value = text.lines().find_map(|line| line.strip_prefix(series));
        value.unwrap_or_else(|| panic!("no {series}")).trim().parse().unwrap()
    }

    /// The greatest resident memory of the node so far.
    fn peak_bytes(&self) -> usize {
        let status = std::fs::read_to_string(format!("/proc/{}/status", self.node.id())).unwrap();
        let line = status.lines().find(|line| line.starts_with("VmHWM:")).unwrap();
        line.split_whitespace().nth(1).unwrap().parse::<usize>().unwrap() * 1024
    }

    fn filter(&self, code: &str) -> Response {
        let query = chronik_env::http::encode_form(&[("filter", code)]);
        self.send("GET", &format!("/topics/t/records?{query}"), &Value::Null)
    }

    /// Starts a search that does not end by itself. Returns its connection and the ID of its process.
    fn start_endless_filter(&self) -> (TcpStream, u32) {
        let mut stream = TcpStream::connect(("127.0.0.1", self.port)).unwrap();
        let headers = self.headers();
        write!(stream, "GET /api/v1/topics/t/records?filter={ENDLESS} HTTP/1.1\r\n{headers}\r\n")
            .unwrap();
        // After 50 ms of processor time the filter is compiled and runs.
        let is_busy = |id: &u32| {
            process_status(*id).is_some_and(|fields| fields[11].parse::<u32>().unwrap() > 5)
        };
        let find = || self.children().into_iter().find(is_busy);
        (stream, wait_for("a busy filter process", find, Option::is_some).unwrap())
    }

    fn children(&self) -> Vec<u32> {
        let ids = std::fs::read_dir("/proc").unwrap();
        let ids = ids.filter_map(|entry| entry.ok()?.file_name().to_str()?.parse().ok());
        let parent = self.node.id().to_string();
        ids.filter(|id| process_status(*id).is_some_and(|fields| fields[1] == parent)).collect()
    }
}

/// The fields of `/proc/ID/stat` after the name: state, parent, and so on.
fn process_status(id: u32) -> Option<Vec<String>> {
    let text = std::fs::read_to_string(format!("/proc/{id}/stat")).ok()?;
    Some(text.rsplit_once(") ")?.1.split(' ').map(str::to_owned).collect())
}

fn code(number: i16) -> ErrorCode {
    ErrorCode::from_code(number).unwrap()
}

#[test]
fn batches_too_large_without_compression_are_refused_with_little_memory() {
    let browser = Browser::start("limits-refused", &["compression.type=uncompressed"]);
    browser.create("t");
    let zeros = zeros();
    let before = browser.peak_bytes();
    let codes = block_on(join_all((0..30).map(|_| browser.produce("t", &zeros))));
    assert_eq!(codes, [ErrorCode::MessageTooLarge; 30]);
    let growth = (browser.peak_bytes() - before) / MIB;
    assert!(growth < 150, "{growth} MiB");
}

#[test]
fn recompression_lookups_and_the_console_share_one_budget() {
    let settings = ["compression.type=lz4", "memory.decompressed.bytes=134217728"];
    let browser = Browser::start("limits-budget", &settings);
    browser.create("t");
    let large_runs = || browser.metric("chronik_large_decompressions_total");
    let ordinary = batch(BatchBuilder::new(), &vec![0; 2 * MIB]);
    let zeros = zeros();
    let before = browser.peak_bytes();
    let codes = block_on(join_all((0..4).map(|_| browser.produce("t", &zeros))));
    assert_eq!(codes, [ErrorCode::None; 4]);
    assert_eq!(block_on(browser.produce("t", &ordinary)), ErrorCode::None);
    let rows =
        browser.get("/topics/t/records?order=oldest&from=@1790000000000&limit=2")["rows"].clone();
    let value = &rows[1]["value"];
    assert_eq!((&value["size"], &value["shortened"]), (&json!(99 * MIB), &json!(true)));
    assert_eq!(rows[1]["size"], 99 * MIB);
    let growth = (browser.peak_bytes() - before) / MIB;
    assert!(growth < 350, "{growth} MiB");
    // Four batches were produced, one was searched by time, and two were listed.
    assert_eq!(large_runs(), 7);
    assert_eq!(browser.metric("chronik_decompression_reserved_bytes"), 0);
}

#[test]
fn new_ids_above_a_limit_are_refused_and_existing_ones_still_work() {
    use ErrorCode::{MemberIdRequired, None, PolicyViolation};
    let keys =
        ["group.max.count", "transactional.id.max.count", "producer.id.max.count.per.partition"];
    let shards = ["offsets.topic.num.partitions=1", "transaction.state.log.num.partitions=1"];
    let limits = keys.map(|key| format!("{key}=2"));
    let limits = limits.each_ref().map(String::as_str);
    let browser = Browser::start("limits-ids", &[&shards[..], &limits].concat());
    browser.create("t");
    let of_producer = |id, sequence| {
        batch(BatchBuilder::new().producer(ProducerId(id), ProducerEpoch(0), sequence), b"value")
    };
    block_on(async {
        for (id, expected) in [("a", None), ("b", None), ("c", PolicyViolation), ("a", None)] {
            assert_eq!(browser.commit(id).await, expected, "{id}");
            assert_eq!(browser.init_transactions(id).await, expected, "{id}");
        }
        assert_eq!(browser.join("c").await, PolicyViolation);
        for (id, sequence, expected) in
            [(1, 0, None), (2, 0, None), (3, 0, PolicyViolation), (1, 1, None)]
        {
            assert_eq!(browser.produce("t", &of_producer(id, sequence)).await, expected, "{id}");
        }
    });
    let refusals =
        |key| browser.metric(&format!("chronik_limit_refusals_total{{limit=\"{key}\"}}"));
    assert_eq!(keys.map(refusals), [2, 1, 1]);

    let Browser { node, directory, .. } = browser;
    drop(node);
    let limits = keys.map(|key| format!("{key}=1"));
    let browser = Browser::start_in(directory, program(), &limits.each_ref().map(String::as_str));
    block_on(async {
        for (id, expected) in [("a", None), ("b", None), ("c", PolicyViolation)] {
            assert_eq!(browser.commit(id).await, expected, "{id}");
            assert_eq!(browser.init_transactions(id).await, expected, "{id}");
        }
        assert_eq!(browser.join("b").await, MemberIdRequired);
        assert_eq!(browser.produce("t", &of_producer(1, 2)).await, None);
    });
}

fn with_one_record(browser: Browser) -> Browser {
    browser.create("t");
    let headers = vec![RecordHeader { key: "type".into(), value: Some("order".into()) }];
    let key = Some("k".into());
    let value = Some("[1, 2, 3]".into());
    browser.write("t", &[Record { timestamp: Timestamp(5), key, value, headers }]);
    browser
}

#[test]
fn no_filter_ends_the_node() {
    let browser = with_one_record(Browser::start("limits-filters", &[]));
    for code in [
        "def double: . * 2; reduce .value[] as $x (0; . + ($x | double)) == 12",
        r#"[.topic, .partition, .offset, .timestamp, .key, .headers.type] == ["t", 0, 0, 5, "k", "order"]"#,
        r#""a" * 20000000 | length > 0"#,
        r#"env | keys == ["MIMALLOC_ARENA_RESERVE"]"#,
    ] {
        let found = browser.filter(code).json();
        assert_eq!(found["rows"][0]["key"]["text"], "k", "{code}: {found}");
    }
    for (code, error) in [
        (".value |", "invalid filter: expected"),
        // A panic of jaq.
        (r#""ba" | test("((a)|(b))+")"#, "crashed"),
        ("def f: [f]; f", "at t-0 offset 0"),
        (r#""a" * 400000000 | length"#, "256 MiB"),
        ("halt", "crashed"),
        (&"(".repeat(20_000), "filter"),
    ] {
        let response = browser.filter(code);
        assert_eq!(response.status, 400, "{code}: {}", response.json());
        assert!(response.json()["error"].as_str().unwrap().contains(error), "{}", response.json());
    }
    wait_for("the end of all filter processes", || browser.children(), Vec::is_empty);
}

#[test]
fn an_endless_filter_is_stopped_and_delays_no_other() {
    let browser = with_one_record(Browser::start("limits-endless", &[]));
    let (stream, _) = browser.start_endless_filter();
    assert_eq!(browser.filter("true").status, 200);
    let status = BufReader::new(stream).lines().next().unwrap().unwrap();
    assert_eq!(status, "HTTP/1.1 400 Bad Request");
    wait_for("the end of the filter process", || browser.children(), Vec::is_empty);
}

#[test]
fn filters_work_after_an_upgrade_of_the_program_file_and_end_with_the_node() {
    let file = program().with_extension(std::process::id().to_string());
    std::fs::hard_link(program(), &file).unwrap();
    let browser = Browser::start_in(Directory::new("limits-upgrade"), &file, &[]);
    std::fs::remove_file(&file).unwrap();
    check_that_a_filter_ends_with_its_node(with_one_record(browser));
}

#[test]
fn filters_have_their_limits_with_the_fallbacks_for_macos() {
    let mut command = Command::new(program());
    command.env_clear().env("CHRONIK_PORTABLE", "1");
    let browser = Browser::start_command(Directory::new("limits-portable"), &mut command, &[]);
    let browser = with_one_record(browser);
    let variables = r#"env | keys == ["CHRONIK_PORTABLE", "MIMALLOC_ARENA_RESERVE"]"#;
    assert_eq!(browser.filter(variables).json()["rows"][0]["key"]["text"], "k");
    let error = browser.filter(r#""a" * 600000000 | length"#).json();
    assert!(error["error"].as_str().unwrap().contains("256 MiB"), "{error}");
    wait_for("the end of all filter processes", || browser.children(), Vec::is_empty);
    check_that_a_filter_ends_with_its_node(browser);
}

fn check_that_a_filter_ends_with_its_node(browser: Browser) {
    let (_stream, id) = browser.start_endless_filter();
    // Its own limit of processor time must not be what ends the process.
    let mut ticks = 0;
    drop(browser);
    wait_until("the end of the filter process", || {
        let Some(fields) = process_status(id).filter(|fields| fields[0] != "Z") else {
            return true;
        };
        ticks = fields[11].parse().unwrap();
        false
    });
    assert!(ticks < 1_000, "{ticks}");
}

pub(super) fn program() -> &'static Path {
    Path::new(env!("CARGO_BIN_EXE_chronik"))
}
