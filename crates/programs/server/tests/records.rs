//! Records through pipes: exact copies, and the end of a pipe.

mod copy;
mod files;
pub mod keys;
mod safeguards;

use std::time::Duration;

use crate::program::{Directory, Node};
use bytes::Bytes;
use chronik_client::{
    Client, ConnectionOptions, Fetched, Options, PartitionName, Producer, ProducerOptions, Range,
    ReadOptions, Reader, Record, RecordHeader,
};
use chronik_env::{Env, Rng};
use chronik_types::{HostPort, Timestamp};

const RECORDS: usize = 500;

/// Random bytes, often text, or null.
fn content(rng: &Rng) -> Option<Bytes> {
    let length = rng.below(30) as usize;
    let texts = [
        "",
        "null",
        "{\"id\": 9007199254740993}",
        "a\nb\r\0\"\\\u{2028}é",
        "{\"base64\":\"/w==\"}",
    ];
    match rng.below(4) {
        0 => None,
        1 => Some((0..length).map(|_| rng.below(256) as u8).collect()),
        _ => Some(texts[rng.below(texts.len() as u64) as usize].into()),
    }
}

fn record(rng: &Rng) -> Record {
    let header = |_| RecordHeader { key: content(rng).unwrap_or_default(), value: content(rng) };
    Record {
        timestamp: Timestamp(1_790_000_000_000 + rng.below(1_000_000) as i64),
        key: content(rng),
        value: content(rng),
        headers: (0..rng.below(4)).map(header).collect(),
    }
}

async fn connect(node: &Node) -> Client {
    let options = Options {
        bootstrap: vec![HostPort::parse(&node.address).unwrap()],
        connection: ConnectionOptions::new("test", Duration::from_secs(20)),
    };
    Client::connect(&Env::real(), options).await.unwrap()
}

async fn write(client: &Client, topic: &str, records: &[Record]) {
    let mut producer = Producer::new(client, ProducerOptions::default()).await.unwrap();
    for record in records {
        producer.append(&PartitionName::new(topic, 0), record, ()).unwrap();
    }
    while let Some(batch) = producer.next().await {
        batch.result.unwrap();
    }
}

async fn read(client: &Client, topic: &str, count: usize) -> Vec<Record> {
    let end = Some(i64::try_from(count).unwrap());
    let range = Range { partition: PartitionName::new(topic, 0), from: 0, end };
    let mut reader = Reader::new(client, vec![range], ReadOptions::default());
    let mut all = Vec::new();
    while let Some(fetched) = reader.next().await.unwrap() {
        let Fetched::Records { records, .. } = fetched else { panic!("{fetched:?}") };
        all.extend(records.into_iter().map(|found| found.record));
    }
    all
}

#[test]
fn a_pipe_copies_records_byte_for_byte() {
    let seed = Rng::from_os().u64();
    println!("seed {seed}");
    let rng = Rng::from_seed(seed);
    let directory = Directory::new("copy");
    let node = Node::start(&directory.0.join("data"));
    let created = node.shell("chronik topic create a b -p 1", &directory.0);
    assert_eq!(created.code, 0, "{}", created.text);
    let records: Vec<Record> = (0..RECORDS).map(|_| record(&rng)).collect();
    let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().build().unwrap();
    runtime.block_on(async {
        let client = connect(&node).await;
        write(&client, "a", &records).await;
        let copied = node.shell(
            "chronik consume a --all --json | chronik produce b --json -z zstd",
            &directory.0,
        );
        assert_eq!(copied.code, 0, "{}", copied.text);
        assert_eq!(read(&client, "b", RECORDS).await, records);
    });
}

#[test]
fn commands_end_with_their_pipe() {
    let directory = Directory::new("pipe");
    let node = Node::start(&directory.0.join("data"));
    let shell = |command: &str| node.shell(command, &directory.0);
    assert_eq!(shell("seq 100000 | chronik produce t").code, 0);
    // `consume` would wait for new records without end.
    let output =
        shell("timeout 120 chronik consume t --from start | head -n 2; echo ${PIPESTATUS[@]}");
    assert_eq!(output.text, "1\n2\n0 0\n");
    let output = shell("timeout 120 chronik consume t | true; echo ${PIPESTATUS[@]}");
    assert_eq!(output.text, "0 0\n");
    let output = shell("chronik config show topic/t | head -n 1 | wc -l; echo ${PIPESTATUS[@]}");
    assert_eq!(output.text, "1\n0 0 0\n");
}
