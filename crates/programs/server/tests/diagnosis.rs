//! Findings of `chronik why`, caused at real nodes.

use std::{thread::sleep, time::Duration};

use crate::program::{Cluster, Directory, Node, free_port};
use chronik_client::{
    Client, Committed, ConnectionOptions, GroupOffsets, Member, Options, PartitionName, Producer,
    ProducerOptions, Range, ReadOptions, Reader, Record,
};
use chronik_env::Env;
use chronik_types::{HostPort, Timestamp};
use serde_json::Value;

use crate::wait::{TIMEOUT, wait_for};

/// The member of a group that is a minute behind, with a reader that receives one of 20 records per fetch.
async fn late_consumer(node: &Node) -> (Member, Reader) {
    let (env, partition) = (Env::real(), PartitionName::new("orders", 0));
    let connection = ConnectionOptions::new("slow", TIMEOUT);
    let bootstrap = vec![HostPort::parse(&node.address).unwrap()];
    let client = Client::connect(&env, Options { bootstrap, connection }).await.unwrap();
    let mut producer = Producer::new(&client, ProducerOptions::default()).await.unwrap();
    let record = Record { timestamp: Timestamp(env.clock.wall().0 - 60_000), ..Record::default() };
    for _ in 0..20 {
        producer.append(&partition, &record, ()).unwrap();
        producer.next().await.unwrap().result.unwrap();
    }
    let mut member = Member::new(&client, "billing", vec!["orders".to_owned()]);
    member.join().await.unwrap();
    let start = Committed { offset: 0, leader_epoch: -1, metadata: String::new() };
    let offsets = GroupOffsets::from([(partition.clone(), start)]);
    for (_, result) in member.commit(&offsets).await.unwrap() {
        result.unwrap();
    }
    let options = ReadOptions { partition_bytes: 1, ..ReadOptions::default() };
    (member, Reader::new(&client, vec![Range { partition, from: 0, end: None }], options))
}

#[test]
fn a_slow_consumer_is_found() {
    let directory = Directory::new("slow-consumer");
    let console = format!("127.0.0.1:{}", free_port());
    let settings = ["listeners=PLAINTEXT://127.0.0.1:0", &format!("admin.listener={console}")];
    let node = Node::start_with(&directory.0.join("data"), &settings);
    let created = node.shell("chronik topic create orders -p 1 --timeout 60s", &directory.0);
    assert_eq!(created.code, 0, "{}", created.text);
    let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().build().unwrap();
    let (_member, mut reader) = runtime.block_on(late_consumer(&node));
    let why = format!("chronik why group billing --for 0s --console http://{console}");
    // The work on a record grows until it is slower than the broker, whatever the speed of the machine.
    let mut work = Duration::from_millis(50);
    loop {
        runtime.block_on(reader.next()).unwrap();
        sleep(work);
        let output = node.shell(&why, &directory.0).text;
        if output.contains("The consumers or their network limit the throughput.") {
            break;
        }
        work *= 2;
        assert!(work < Duration::from_secs(60), "{output}");
    }
}

#[test]
fn the_last_minute_of_a_failed_node_is_shown() {
    let mut cluster =
        Cluster::start_with_short_timers("history", 10, &["group.initial.rebalance.delay.ms=0"]);
    cluster.run("topic create orders -p 1 -r 3");
    cluster.run("produce orders value");
    // The rebalance creates the event log.
    cluster.run("consume orders -g billing --from start -n 1");
    cluster.retry_until("why latency --since 1h", 0, "");
    let has_minute = |output: &String| {
        let diagnosis: Value = serde_json::from_str(output).unwrap();
        let minute = &diagnosis["history"]["summaries"]["3"][0];
        ["produced_bytes", "replicated_bytes"].iter().any(|field| minute[*field].as_u64() > Some(0))
    };
    wait_for("a summary of node 3", || cluster.run("why latency --since 1h -f json"), has_minute);
    cluster.kill(3);
    for question in ["latency", "partition orders-0 --for 0s", "group billing --for 0s"] {
        cluster.retry_until(&format!("why {question} --since 1h"), 0, "Node 3 was fenced");
        assert!(has_minute(&cluster.run(&format!("why {question} --since 1h -f json"))));
    }
    cluster.wait_for_output("events", "Node 3 was fenced");
}
