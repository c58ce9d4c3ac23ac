//! Traffic of a temporary cluster: orders that a consumer group reads, and shipments with a schema, a queue
//! and a table.

use std::{process::Stdio, time::Duration};

use chronik_client::{Client, PartitionName, Partitioner, Producer, ProducerOptions, Record};
use chronik_registry::api::SchemaBody;
use chronik_registry_client::Registry;
use chronik_schema::{Format, framing::SchemaId};
use chronik_types::ErrorCode;
use serde_json::json;
use tokio::{process::Command, task::JoinSet, time::MissedTickBehavior};

use super::cleanup::Cleanup;
use crate::{
    failure::Result,
    output::Output,
    topic::{NewTopic, create_topic},
};

/// The topics that the traffic creates.
pub(super) const TOPICS: [&str; 2] = [ORDERS.topic, SHIPMENTS.topic];

/// The time until a consumer that has ended, or a producer that has failed, starts again.
const RESTART_PAUSE: Duration = Duration::from_secs(1);
const CUSTOMERS: [&str; 8] = ["ann", "ben", "eva", "ida", "leo", "mia", "noa", "tom"];

/// A topic with one producer and one consumer.
struct Flow {
    topic: &'static str,
    partitions: u8,
    settings: &'static [(&'static str, &'static str)],
    /// The field with a random number, beside `id` and `customer`.
    quantity: &'static str,
    /// The time between two records.
    interval: Duration,
    /// The option of `chronik consume` that names the group.
    group_option: &'static str,
}

const ORDERS: Flow = Flow {
    topic: "orders",
    partitions: 6,
    settings: &[],
    quantity: "amount",
    interval: Duration::from_millis(20),
    group_option: "--group=billing",
};

const SHIPMENTS: Flow = Flow {
    topic: "demo-shipments",
    partitions: 1,
    settings: &[("table.enable", "true")],
    quantity: "grams",
    interval: Duration::from_millis(200),
    group_option: "--share=demo-packers",
};

/// Starts the traffic. It ends with the returned tasks and the runtime.
pub(super) async fn start(
    client: &Client,
    registry: Option<&Registry>,
    cleanup: &Cleanup,
    output: &Output,
) -> Result<JoinSet<()>> {
    let mut consumers = JoinSet::new();
    consumers.spawn(keep_running(ORDERS.start(client, cleanup, Vec::new()).await?));

    let shipments = async {
        let prefix = match registry {
            Some(registry) => register_shipment(registry).await?,
            None => Vec::new(),
        };
        SHIPMENTS.start(client, cleanup, prefix).await
    };
    match shipments.await {
        Ok(consumer) => drop(consumers.spawn(keep_running(consumer))),
        // An override can prevent schemas or tables. The cluster is useful without them.
        Err(failure) => output.note(&format!("The traffic has only orders: {failure}")),
    }
    Ok(consumers)
}

/// A consumer ends during a long outage, which the user causes with `kill`.
async fn keep_running(mut consumer: Command) {
    while let Ok(mut process) = consumer.spawn() {
        let _ = process.wait().await;
        tokio::time::sleep(RESTART_PAUSE).await;
    }
}

/// Replaces a producer that has failed, and so refuses a partition. Waits for the end of the outage.
async fn next_producer(client: &Client) -> Producer<()> {
    loop {
        tokio::time::sleep(RESTART_PAUSE).await;
        if let Ok(producer) = Producer::new(client, ProducerOptions::default()).await {
            return producer;
        }
    }
}

/// Registers the schema of shipments. Returns the bytes with its ID, which begin each value.
async fn register_shipment(registry: &Registry) -> Result<Vec<u8>> {
    let schema = json!({
        "title": "Shipment",
        "type": "object",
        "properties": {
            "id": {"type": "integer"},
            "customer": {"type": "string"},
            SHIPMENTS.quantity: {"type": "integer"},
        },
        "required": ["id", "customer", SHIPMENTS.quantity],
        "additionalProperties": false,
    });
    let body = SchemaBody {
        schema_type: Some(Format::Json.name().to_owned()),
        schema: schema.to_string(),
        ..SchemaBody::default()
    };

    let subject = format!("{}-value", SHIPMENTS.topic);
    let id = registry.register(&subject, &body, false).await?;
    Ok(SchemaId::Id(id).to_bytes(Format::Json, &[]))
}

impl Flow {
    /// Creates the topic and starts the producer, whose values begin with `prefix`. Returns the command of the
    /// consumer.
    async fn start(self, client: &Client, cleanup: &Cleanup, prefix: Vec<u8>) -> Result<Command> {
        let configs = self.settings.iter().map(|&(key, value)| (key.to_owned(), value.to_owned()));
        let topic = NewTopic {
            name: self.topic.to_owned(),
            partitions: Some(self.partitions.into()),
            replicas: None,
            configs: configs.collect(),
        };
        match create_topic(client, topic).await {
            // With `--keep`, the topic can exist.
            Err(error) if error.code() != Some(ErrorCode::TopicAlreadyExists) => {
                return Err(error.into());
            }
            _ => {}
        }

        let mut consumer = cleanup.command()?;
        consumer.args(["consume", self.topic, self.group_option, "--from=start", "--quiet"]);
        // The output is discarded, so the records need not be decoded.
        consumer.args(["--registry", crate::registry::NONE]);
        consumer.arg("--bootstrap").arg(client.contact().to_string());
        consumer.stdout(Stdio::null()).stderr(Stdio::null());

        let producer = Producer::new(client, ProducerOptions::default()).await?;
        tokio::spawn(self.produce(client.clone(), producer, prefix));
        Ok(consumer)
    }

    async fn produce(self, client: Client, mut producer: Producer<()>, prefix: Vec<u8>) {
        let env = client.env();
        let mut partitioner = Partitioner::new(self.partitions.into(), 0);
        let mut ticks = tokio::time::interval(self.interval);
        // An outage must not end with a burst of all records that it has prevented.
        ticks.set_missed_tick_behavior(MissedTickBehavior::Skip);
        for id in 1..=i64::MAX {
            ticks.tick().await;

            let customer = CUSTOMERS.get(env.rng.below(CUSTOMERS.len() as u64) as usize);
            let customer = customer.copied().unwrap_or_default();
            let value = json!({"id": id, "customer": customer, self.quantity: env.rng.below(1000)});
            let record = Record {
                timestamp: env.clock.wall(),
                key: Some(customer.into()),
                value: Some([&prefix, value.to_string().as_bytes()].concat().into()),
                headers: Vec::new(),
            };

            let partition = partitioner.choose(record.key.as_ref(), None);
            let _ = producer.append(&PartitionName::new(self.topic, partition), &record, ());
            // A failed record is missing in the demonstration, which continues.
            if producer.next().await.is_some_and(|acknowledged| acknowledged.result.is_err()) {
                producer = next_producer(&client).await;
            }
        }
    }
}
