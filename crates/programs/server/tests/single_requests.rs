//! Requests whose exact form matters: the records of one batch, and the order on one connection.

use std::time::Duration;

use chronik_client::{Client, Connection, ConnectionOptions, Options};
use chronik_env::Env;
use chronik_protocol::{batch::BatchBuilder, codec::Records, messages::*};
use chronik_types::HostPort;

use crate::{mirror::Site, program::Node, support::multi_threaded};

const TIMEOUT: Duration = Duration::from_secs(50);

async fn connect(node: &Node) -> (Client, Connection) {
    let bootstrap = vec![HostPort::parse(&node.address).unwrap()];
    let options = Options { bootstrap, connection: ConnectionOptions::new("test", TIMEOUT) };
    let client = Client::connect(&Env::real(), options).await.unwrap();
    let broker = client.any().await.unwrap();
    (client, broker)
}

async fn produce(node: &Node, topic: &str, values: &[&str]) {
    let mut builder = BatchBuilder::new();
    for value in values {
        builder.append(Env::real().clock.wall(), None, Some(value.as_bytes()), &[]).unwrap();
    }
    let records = Records::Chunks(vec![builder.build().unwrap().freeze()]);
    let partition_data = vec![PartitionProduceData { index: 0, records }];
    let topic_data =
        vec![TopicProduceData { name: topic.into(), partition_data, ..Default::default() }];
    let request =
        ProduceRequest { transactional_id: None, acks: -1, timeout_ms: 30_000, topic_data };

    let (_client, broker) = connect(node).await;
    let reply = broker.call_up_to(11, &request, TIMEOUT).await.unwrap();
    assert_eq!(reply.decode().unwrap().responses[0].partition_responses[0].error_code, 0);
}

/// Writes the values as one batch to partition 0 of an existing topic. The command line can split them.
pub fn produce_batch(site: &Site, topic: &str, values: &[&str]) {
    multi_threaded(produce(&site.node, topic, values));
}

#[test]
fn an_end_offset_behind_a_waiting_fetch_includes_the_records_of_that_fetch() {
    let site = Site::start("pipelined-end", &[]);
    site.run("topic create orders");

    multi_threaded(async {
        let partitions = vec![FetchPartition { partition_max_bytes: 1_000, ..Default::default() }];
        let topics = vec![FetchTopic { topic: "orders".into(), partitions, ..Default::default() }];
        let fetch =
            FetchRequest { topics, min_bytes: 1, max_wait_ms: 30_000, ..Default::default() };
        let partitions = vec![ListOffsetsPartition { timestamp: -1, ..Default::default() }];
        let topics = vec![ListOffsetsTopic { name: "orders".into(), partitions }];
        let list = ListOffsetsRequest { replica_id: -1, topics, ..Default::default() };

        // The producer first has to connect, so both requests arrive before its record.
        let (_client, broker) = connect(&site.node).await;
        let (fetched, listed, ()) = futures_util::future::join3(
            broker.call_up_to(12, &fetch, TIMEOUT),
            broker.call_up_to(7, &list, TIMEOUT),
            produce(&site.node, "orders", &["first"]),
        )
        .await;

        assert_eq!(fetched.unwrap().decode().unwrap().responses[0].partitions[0].high_watermark, 1);
        assert_eq!(listed.unwrap().decode().unwrap().topics[0].partitions[0].offset, 1);
    });
}
