//! Creation of the permanent topics and the group configuration, before the faults.

use std::rc::Rc;
use std::time::Duration;

use chronik_env::Rng;

use super::admin::{self, Created};
use super::{Phase, Stage, groups, reassignments, schemas, tier};
use crate::simulation::cluster::Cluster;
use crate::simulation::plan::{GroupKind, TopicPlan};
use crate::simulation::trace;

/// Time limit for the start of a cluster without faults.
const SETUP_TIMEOUT_MS: u64 = 60_000;

pub async fn run(stage: &Rc<Stage>, rng: &Rng) {
    let mut cluster = stage.client(rng, "setup");
    let has_queue = stage.plan.groups.kinds.contains(&GroupKind::Share);
    while has_queue && !groups::configure(stage, &mut cluster).await {
        wait("the group configuration").await;
    }
    for topic in &stage.plan.topics {
        create_topic(stage, &mut cluster, topic).await;
    }
    if stage.plan.has_reassignments {
        reassignments::set_up(stage, &mut cluster).await;
    }
    // Then the topics cannot be lost, and each node has the earlier group configuration.
    let has_topics = |cluster: &Cluster| {
        stage.plan.topics.iter().all(|topic| cluster.partition_of(&topic.name).is_some())
    };
    for node in stage.plan.node_ids() {
        while !cluster.refresh_from(node).await || !has_topics(&cluster) {
            wait("the metadata").await;
        }
    }
    tier::tables::set_up(stage, &mut cluster).await;
    if let Some(plan) = &stage.plan.schemas {
        schemas::create_topics(stage, rng, plan).await;
    }
    stage.phase.set(Phase::Chaos);
}

/// Creates a topic, and adds it to the history.
pub async fn create_topic(stage: &Stage, cluster: &mut Cluster, topic: &TopicPlan) {
    while admin::create(stage, cluster, "setup", topic).await != Created::Yes {
        // The topic can exist; the metadata shows it.
        cluster.refresh().await;
        if let Some(tp) = cluster.partition_of(&topic.name) {
            return admin::note_created(stage, tp.topic_id.0, topic);
        }
        wait("the topics").await;
    }
}

/// Waits before the next attempt. A violation ends the run.
pub async fn wait(what: &str) {
    if trace::since_past() > SETUP_TIMEOUT_MS {
        trace::violation(format_args!("{what} could not be set up although there were no faults"));
    }
    tokio::time::sleep(Duration::from_millis(50)).await;
}
