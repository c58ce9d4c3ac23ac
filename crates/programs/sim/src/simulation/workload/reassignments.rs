//! Client that raises and lowers the replication factor of a topic during faults, and cancels such changes.
//!
//! The topic has `min.insync.replicas=2`. The usual clients use it, so it must lose no record.

use std::cmp::Ordering;
use std::rc::Rc;
use std::time::Duration;

use chronik_env::Rng;

use super::admin::{self, BROKER_RESOURCE};
use super::assignments::{self, Assignment};
use super::deadline::Deadline;
use super::{Phase, Stage, pause, setup};
use crate::checkers::Checked;
use crate::simulation::cluster::Cluster;
use crate::simulation::history::NodeId;
use crate::simulation::plan::{TopicPlan, between, min_isr, shuffled};
use crate::simulation::trace;

const NAME: &str = "reassign";
/// Groups and transactions use the topics with `fixed-` in their names.
const TOPIC: &str = "reassigned-fixed-topic";
/// A request that has timed out can take effect for this long after the last fault.
const LATE_EFFECT: Duration = Duration::from_secs(3);

/// Creates the topic, before the faults.
pub async fn set_up(stage: &Stage, cluster: &mut Cluster) {
    let mut configs = min_isr(2);
    configs.push(("leader.replication.throttled.replicas", "*".to_owned()));
    let topic = TopicPlan { name: TOPIC.to_owned(), partitions: 3, replication: 2, configs };
    setup::create_topic(stage, cluster, &topic).await;
    stage.is_reassigning.set(true);

    // Without a throttle, a copy takes milliseconds, and few faults happen during it.
    if cluster.rng.chance(0.6) {
        let rate = between(&cluster.rng, 2_000, 100_000);
        throttle(cluster, rate as i64).await;
    }
}

async fn throttle(cluster: &mut Cluster, bytes_per_second: i64) {
    let rate = [("leader.replication.throttled.rate", bytes_per_second.to_string())];
    let deadline = Deadline::new("the throttle is not set");
    while !admin::set_configs(cluster, NAME, (BROKER_RESOURCE, ""), &rate).await {
        deadline.wait("the request fails").await;
    }
}

/// Changes the replicas as long as faults happen, and then restores the full replication.
pub async fn run(stage: Rc<Stage>, rng: Rng) {
    let mut cluster = stage.client(&rng, NAME);
    let mean = Duration::from_millis(between(&rng, 100, 800));
    while stage.phase.get() == Phase::Chaos {
        let node = cluster.any_node();
        let listed = assignments::list(&mut cluster, node).await.unwrap_or_default();
        for current in listed.into_iter().filter(is_own) {
            if rng.chance(0.7) {
                change(&stage, &mut cluster, node, &current).await;
            }
        }
        pause(&rng, mean).await;
    }

    stage.until(Phase::Healing).await;
    throttle(&mut cluster, i64::MAX).await;
    tokio::time::sleep(LATE_EFFECT).await;
    let deadline = Deadline::new("the replicas are not restored");
    while let Err(reason) = restore(&stage, &mut cluster).await {
        deadline.wait(reason).await;
    }
    stage.is_reassigning.set(false);
}

/// Requests random replicas at `node`, or cancels the reassignment that can be in progress.
async fn change(stage: &Stage, cluster: &mut Cluster, node: NodeId, current: &Assignment) {
    let rng = &cluster.rng.clone();

    // A lost disk must not have the only copy. A cancellation can remove the second one.
    let needs_two_copies = stage.plan.wipes();
    if !needs_two_copies && !current.is_in_sync() && rng.chance(0.4) {
        if assignments::reassign(cluster, node, current, None).await {
            trace::count("reassignments_canceled");
        }
        return;
    }

    let mut target = shuffled(rng, stage.plan.node_ids().collect());
    if rng.chance(0.7) {
        // As `chronik topic alter -r` does, keep the replicas that exist.
        target.sort_by_key(|node| !current.isr.contains(node));
    }
    target.truncate(between(rng, 1 + u64::from(needs_two_copies), 3) as usize);
    if assignments::reassign(cluster, node, current, Some(&target)).await {
        trace::count(match target.len().cmp(&current.replicas.len()) {
            Ordering::Less => "replicas_lowered",
            Ordering::Equal => "replicas_moved",
            Ordering::Greater => "replicas_raised",
        });
    }
}

/// Requests the first nodes as replicas. Succeeds when each partition has them.
async fn restore(stage: &Stage, cluster: &mut Cluster) -> Checked {
    let target: Vec<_> = stage.plan.node_ids().take(stage.plan.replication()).collect();
    let node = cluster.any_node();
    let listed = assignments::list(cluster, node).await?;

    for current in listed.into_iter().filter(is_own) {
        // The metadata does not show which replicas an earlier request is about to remove.
        let is_accepted = assignments::reassign(cluster, node, &current, Some(&target)).await;
        if !is_accepted || current.replicas != target {
            return Err(format!("{current:?}"));
        }
    }
    Ok(())
}

fn is_own(assignment: &Assignment) -> bool {
    assignment.topic == TOPIC
}
