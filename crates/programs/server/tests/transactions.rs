//! Open and hanging transactions, with the commands of `docs/transactions.md` and in the console. `BROKER=kafka` runs the
//! commands against Apache Kafka.

use std::path::Path;

use chronik_client::{Client, ConnectionOptions, Options};
use chronik_env::Env;
use chronik_protocol::{batch::BatchBuilder, codec::Records, messages::*};
use chronik_types::{ErrorCode, HostPort, ProducerEpoch, ProducerId, Timestamp};
use serde_json::{Value, json};

use crate::{
    console::Browser,
    program::{Directory, Node},
    transcripts::is_kafka,
    wait::{TIMEOUT, wait_for, wait_for_async},
};

/// Repeats a request while the broker prepares topics and coordinators.
pub async fn until_accepted<T>(attempt: impl AsyncFn() -> (i16, T)) -> T {
    let mut result = None;
    let observe = async || {
        let (code, value) = attempt().await;
        result = Some(value);
        ErrorCode::from_code(code)
    };
    wait_for_async("the request is accepted", observe, |code| *code == Some(ErrorCode::None)).await;
    result.unwrap()
}

/// Leaves a transaction open in `orders-0`, with a record of this age in minutes.
pub fn begin(node: &Node, id: &str, age: i64) {
    transact(node, id, ("orders", "uncommitted"), age, || None);
}

/// Writes a record to partition 0 of a topic, and then commits it, aborts it or leaves its transaction open.
pub fn transact(
    node: &Node,
    id: &str,
    (name, value): (&str, &str),
    age: i64,
    decide: impl FnOnce() -> Option<bool> + Send,
) {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    runtime.block_on(async {
        let env = Env::real();
        let connection = ConnectionOptions::new("test", TIMEOUT);
        let bootstrap = vec![HostPort::parse(&node.address).unwrap()];
        let client = Client::connect(&env, Options { bootstrap, connection }).await.unwrap();
        let broker = client.any().await.unwrap();
        let (producer_id, epoch) = until_accepted(async || {
            let find = FindCoordinatorRequest { key: id.into(), key_type: 1, ..Default::default() };
            broker.call_up_to(3, &find, TIMEOUT).await.unwrap();
            let request = InitProducerIdRequest {
                transactional_id: Some(id.into()),
                transaction_timeout_ms: 600_000,
                ..Default::default()
            };
            let response = broker.call(&request).await.unwrap().decode().unwrap();
            (response.error_code, (response.producer_id, response.producer_epoch))
        })
        .await;
        let topic = AddPartitionsToTxnTopic { name: name.into(), partitions: vec![0] };
        let add = AddPartitionsToTxnRequest {
            v3_and_below_transactional_id: id.into(),
            v3_and_below_producer_id: producer_id,
            v3_and_below_producer_epoch: epoch,
            v3_and_below_topics: vec![topic],
            ..Default::default()
        };
        let builder =
            BatchBuilder::new().producer(ProducerId(producer_id), ProducerEpoch(epoch), 0);
        let mut builder = builder.transactional();
        let time = Timestamp(env.clock.wall().0 - age * 60_000);
        builder.append(time, None, Some(value.as_bytes()), &[]).unwrap();
        let records = Records::Chunks(vec![builder.build().unwrap().freeze()]);
        let partition_data = vec![PartitionProduceData { index: 0, records }];
        let topic = TopicProduceData { name: name.into(), partition_data, ..Default::default() };
        let produce = ProduceRequest {
            transactional_id: Some(id.into()),
            acks: -1,
            timeout_ms: 30_000,
            topic_data: vec![topic],
        };
        until_accepted(async || {
            broker.call_up_to(3, &add, TIMEOUT).await.unwrap();
            let reply = broker.call_up_to(11, &produce, TIMEOUT).await.unwrap();
            (reply.decode().unwrap().responses[0].partition_responses[0].error_code, ())
        })
        .await;
        let Some(committed) = std::thread::scope(|scope| scope.spawn(decide).join().unwrap())
        else {
            return;
        };
        let transactional_id = id.into();
        let producer_epoch = epoch;
        let end = EndTxnRequest { transactional_id, producer_id, producer_epoch, committed };
        until_accepted(async || {
            (broker.call_up_to(3, &end, TIMEOUT).await.unwrap().decode().unwrap().error_code, ())
        })
        .await;
    });
}

/// Runs a command once. It must have this exit code, and print this text.
#[track_caller]
fn expect(node: &Node, directory: &Path, command: &str, (code, text): (i32, &str)) -> String {
    // Apache Kafka shows changes some time after it has confirmed them.
    if is_kafka() {
        return retry_until(node, directory, command, (code, text));
    }
    let output = node.shell(&format!("chronik {command}"), directory);
    assert!(output.code == code && output.text.contains(text), "{command}: {output:?}");
    output.text
}

/// Repeats a command until it has this exit code and prints this text.
fn retry_until(node: &Node, directory: &Path, command: &str, (code, text): (i32, &str)) -> String {
    let run = || node.shell(&format!("chronik {command}"), directory);
    let what = format!("exit code {code} and {text:?} from {command}");
    wait_for(&what, run, |output| output.code == code && output.text.contains(text)).text
}

/// The coordinators lose their state.
const FORGET: &str = "topic delete __transaction_state --yes";

#[test]
fn only_a_hanging_transaction_gets_a_marker_and_an_open_one_is_aborted_by_its_id() {
    let directory = Directory::new("transactions");
    let data = directory.0.join("data");
    let node = if is_kafka() { Node::start_kafka(&data) } else { Node::start(&data) };
    let run = |command: &str, expected| expect(&node, &directory.0, command, expected);
    run("topic create orders -p 2", (0, ""));
    run("transaction list", (0, "No transaction is open."));
    run("transaction describe payments", (8, "transactional ID payments does not exist"));
    run("transaction list --hanging --topic absent", (8, "does not exist"));
    run("transaction abort --topic orders", (2, "--start-offset"));

    begin(&node, "payments", 60);
    let listed: Value = serde_json::from_str(&run("transaction list -f json", (0, ""))).unwrap();
    assert_eq!(
        (&listed[0]["state"], &listed[0]["partitions"]),
        (&json!("Ongoing"), &json!(["orders-0"]))
    );
    run("transaction describe payments", (0, "orders-0"));
    run("transaction describe other", (8, "does not exist"));
    run("transaction list --hanging", (0, "No transaction hangs"));
    let abort = |offset| {
        format!("transaction abort --topic orders --partition 0 --start-offset {offset} --yes")
    };
    run(&abort(0), (1, "does not hang"));
    run("transaction abort payments", (2, "confirmation required"));
    run("transaction abort payments --dry-run", (0, "Would abort"));
    run(
        "transaction abort payments --yes",
        (0, "Aborted the transaction of payments in 1 partition"),
    );
    run("transaction abort payments --yes", (1, "has no ongoing transaction"));
    run("transaction list --all", (0, "payments"));

    begin(&node, "old", 60);
    begin(&node, "recent", 0);
    run("produce orders committed -p 0", (0, ""));
    run(FORGET, (0, ""));
    let hanging =
        run("transaction list --hanging", (0, "--topic orders --partition 0 --start-offset 2"));
    assert_eq!(hanging.lines().filter(|line| line.starts_with("orders")).count(), 1, "{hanging}");
    run(&abort(1), (1, "no idle transaction starts at offset 1 of orders-0"));
    run(&abort(3), (1, "has had a record in the last 15 min"));
    run(&abort(2), (0, "Aborted"));
    run(&format!("{} --idle-for 0s", abort(3)), (0, "Aborted"));
    run("transaction list --hanging --idle-for 0s", (0, "No transaction hangs"));
    let read = run("consume orders --all --committed -f '%s\\n'", (0, "committed"));
    assert!(!read.contains("uncommitted"), "{read}");
}

#[test]
fn the_console_aborts_a_hanging_transaction() {
    let browser = Browser::start("console-transactions", &[]);
    let run = |command| expect(&browser.node, &browser.directory.0, command, (0, ""));
    run("topic create orders -p 1");
    begin(&browser.node, "payments", 60);
    let found = browser.get("/transactions");
    assert_eq!(
        (&found["open"][0]["transactional_id"], &found["hanging"]),
        (&json!("payments"), &json!([]))
    );
    let start = json!({"topic": "orders", "partition": 0, "start_offset": 0});
    assert_eq!(browser.send("POST", "/transactions/abort", &start).status, 409);
    run(FORGET);
    browser.wait("/transactions", |found| found["hanging"][0]["start_offset"] == 0);
    browser.change("POST", "/transactions/abort", &start);
    assert_eq!(browser.get("/transactions")["hanging_count"], 0);
}
