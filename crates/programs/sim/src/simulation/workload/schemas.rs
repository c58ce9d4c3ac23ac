//! Clients of the schema registry: two for each node, an operator, and a tool that copies the topic.
//!
//! They call the nodes in process, so they also reach a node that is cut off from the network.

mod client;
mod copy;
mod operations;
mod produce;
mod settle;
mod validation;

use std::rc::Rc;
use std::time::Duration;

use chronik_env::Rng;
use chronik_types::internal_topics::SCHEMAS;

use self::client::Client;
use super::admin::{self, TOPIC_RESOURCE};
use super::{Stage, pause, setup};
use crate::simulation::plan::{self, SchemasPlan, TopicPlan};
use crate::simulation::samples::{STRICT, VALIDATED_TOPIC};

const CLIENTS_PER_NODE: u64 = 2;
/// Time limit of a request of the Kafka protocol.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(3);
/// The wait before a request is sent again.
const BACKOFF: Duration = Duration::from_millis(100);

/// Creates the topics, before the faults.
pub async fn create_topics(stage: &Stage, rng: &Rng, plan: &SchemasPlan) {
    let mut cluster = stage.client(rng, "setup of schemas").for_schemas();
    let replication = stage.plan.replication() as u64;
    let topic = |name: &str, configs: &[(&'static str, &str)]| {
        let configs = configs.iter().map(|(key, value)| (*key, (*value).to_owned()));
        TopicPlan {
            name: name.to_owned(),
            partitions: 1,
            replication: replication as i16,
            configs: plan::min_isr(replication.min(2)).into_iter().chain(configs).collect(),
        }
    };
    let validation =
        [("confluent.value.schema.validation", "true"), ("schema.validation.payload", "true")];
    let mut topics = vec![topic(VALIDATED_TOPIC, &validation)];
    topics.extend((plan.copies > 0).then(|| topic(SCHEMAS, &[("cleanup.policy", "compact")])));
    for node in 1..=stage.plan.nodes {
        for topic in &topics {
            while !cluster.refresh_from(node).await || cluster.partition_of(&topic.name).is_none() {
                admin::send_creation(&mut cluster, "setup", topic).await;
                setup::wait("the topics of the schema registry").await;
            }
        }
    }
    stage.history.schemas.borrow_mut().is_managed = plan.copies == 0;
}

/// Runs all clients until the workload ends, then reads the content of the registry.
pub async fn run(stage: Rc<Stage>, rng: Rng) {
    let client = |name: &str| Client::new(&stage, &rng, name);
    let mut tasks = vec![tokio::task::spawn_local(configure(client("operator")))];
    for node in 1..=stage.plan.nodes {
        for number in 0..CLIENTS_PER_NODE {
            let mut client = client(&format!("schemas-{node}.{number}"));
            tasks.push(tokio::task::spawn_local(async move {
                while client.stage.is_working() {
                    pause(&client.rng, client.plan().pause).await;
                    client.operate(node).await;
                }
            }));
        }
    }
    copy::run(&mut client("copy")).await;
    for task in tasks {
        task.await.expect("no client panics");
    }
    settle::run(&mut client("settle")).await;
}

/// Lets the brokers compact `_schemas` soon, and sets the level of the strict subject.
async fn configure(mut client: Client) {
    let configs = client.plan().compaction.clone();
    let resource = (TOPIC_RESOURCE, SCHEMAS);
    while client.stage.is_working()
        && !admin::set_configs(&mut client.cluster, "operator", resource, &configs).await
    {
        tokio::time::sleep(BACKOFF).await;
    }
    while client.stage.is_working() && !client.history().is_strict {
        let node = client.cluster.any_node();
        let is_strict = client.set_level(node, STRICT.name, "BACKWARD_TRANSITIVE").await;
        client.history().is_strict = is_strict;
        tokio::time::sleep(BACKOFF).await;
    }
}
