//! Creation of the permanent topics and the group configuration, before the faults.

use std::rc::Rc;
use std::time::Duration;

use chronik_env::Rng;

use super::admin::{self, Created};
use super::{Phase, Stage, groups, schemas, tier};
use crate::simulation::plan::GroupKind;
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
        loop {
            match admin::create(stage, &mut cluster, "setup", topic).await {
                Created::Yes => break,
                Created::No | Created::Unknown => {
                    // The topic can exist; the metadata shows it.
                    cluster.refresh().await;
                    let found = cluster.topics.iter().find(|(_, view)| view.name == topic.name);
                    if let Some((id, _)) = found {
                        admin::note_created(stage, *id, topic);
                        break;
                    }
                }
            }
            wait("the topics").await;
        }
    }
    // Then the topics cannot be lost, and each node has the earlier group configuration.
    for node in stage.plan.node_ids() {
        while !cluster.refresh_from(node).await || cluster.topics.len() < stage.plan.topics.len() {
            wait("the metadata").await;
        }
    }
    tier::tables::set_up(stage, &mut cluster).await;
    if let Some(plan) = &stage.plan.schemas {
        schemas::create_topics(stage, rng, plan).await;
    }
    stage.phase.set(Phase::Chaos);
}

/// Waits before the next attempt. A violation ends the run.
pub async fn wait(what: &str) {
    if trace::now() > SETUP_TIMEOUT_MS {
        trace::violation(format_args!("{what} could not be set up although there were no faults"));
    }
    tokio::time::sleep(Duration::from_millis(50)).await;
}
