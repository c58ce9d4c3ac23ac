//! Traffic of a temporary cluster: orders, and a group that reads them.

use std::{process::Stdio, time::Duration};

use chronik_client::{Client, PartitionName, Partitioner, Producer, ProducerOptions, Record};
use chronik_types::ErrorCode;
use tokio::process::Child;

use super::cleanup::Cleanup;
use crate::{
    failure::Result,
    topic::{NewTopic, create_topic},
};

pub(super) const TOPIC: &str = "orders";
const GROUP: &str = "billing";
const PARTITIONS: i32 = 6;
/// Time between two orders.
const INTERVAL: Duration = Duration::from_millis(20);
const CUSTOMERS: [&str; 8] = ["ann", "ben", "eva", "ida", "leo", "mia", "noa", "tom"];

/// Starts the traffic. It ends with the returned process and the runtime.
pub(super) async fn start(client: &Client, cleanup: &Cleanup) -> Result<Child> {
    let topic =
        NewTopic { name: TOPIC.to_owned(), partitions: Some(PARTITIONS), ..NewTopic::default() };
    match create_topic(client, topic).await {
        // With `--keep`, the topic can exist.
        Err(error) if error.code() != Some(ErrorCode::TopicAlreadyExists) => {
            return Err(error.into());
        }
        _ => {}
    }
    let producer = Producer::new(client, ProducerOptions::default()).await?;
    tokio::spawn(produce(client.clone(), producer));
    let mut consumer = cleanup.command()?;
    consumer.args([
        "consume",
        TOPIC,
        "--group",
        GROUP,
        "--from",
        "start",
        "--quiet",
        "--bootstrap",
    ]);
    consumer.arg(client.contact().to_string());
    consumer.stdout(Stdio::null()).stderr(Stdio::null());
    Ok(consumer.spawn()?)
}

async fn produce(client: Client, mut producer: Producer<()>) {
    let env = client.env();
    let mut partitioner = Partitioner::new(PARTITIONS.unsigned_abs() as usize, 0);
    let mut ticks = tokio::time::interval(INTERVAL);
    for id in 1.. {
        ticks.tick().await;
        let customer = CUSTOMERS.get(env.rng.below(CUSTOMERS.len() as u64) as usize);
        let customer = customer.copied().unwrap_or_default();
        let value = serde_json::json!({
            "id": id,
            "customer": customer,
            "amount": env.rng.below(1000),
        });
        let record = Record {
            timestamp: env.clock.wall(),
            key: Some(customer.into()),
            value: Some(value.to_string().into()),
            headers: Vec::new(),
        };
        let partition = partitioner.choose(record.key.as_ref(), None);
        let _ = producer.append(&PartitionName::new(TOPIC, partition), &record, ());
        // A failed record is missing in the demonstration, which continues.
        let _ = producer.next().await;
    }
}
