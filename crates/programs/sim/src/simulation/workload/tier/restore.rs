//! Restores the store into a new cluster, and compares that with the first one.

use std::collections::BTreeMap;
use std::sync::atomic::Ordering;
use std::time::Duration;

use chronik_env::store::SimStore;
use chronik_env::{CrashKind, Rng};
use chronik_protocol::messages::{AlterTierRequest, DescribeTierRequest};
use chronik_types::TopicPartition;
use tokio::time::sleep;

use super::clients::delete_records;
use super::reader::read_to_end;
use super::settle::{Logs, has_no_gaps};
use super::tables::restore::Originals;
use super::{REQUEST_TIMEOUT, TOKENS, Tier, catalogs};
use crate::checkers::Checked;
use crate::simulation::cluster::Cluster;
use crate::simulation::faults::Fault;
use crate::simulation::history::History;
use crate::simulation::history::log::{Content, Log};
use crate::simulation::node::Machine;
use crate::simulation::plan::tier::{EXPIRING, Restore, TierPlan};
use crate::simulation::trace;
use crate::simulation::workload::settle::{all_partitions, check_metadata, converge};
use crate::simulation::workload::{Stage, committer, note, pause};

/// `copy` is the store at the time of a disaster.
pub async fn run(tier: &Tier, rng: &Rng, copy: Option<SimStore>, originals: &Logs) {
    let copy = copy.filter(|store| catalogs::cluster_id(store).is_some());
    let is_complete = copy.is_none();
    let takes_over = tier.plan.restore == Restore::TakeOver;
    let store = match takes_over {
        true => tier.store.clone(),
        false => copy.unwrap_or_else(|| tier.store.fork(rng.u64())),
    };
    let cluster_id = catalogs::cluster_id(&store).expect("the store has a catalog");
    let tables = Originals::read(tier, &store, cluster_id);
    let plan = TierPlan::restored(&rng.fork("plan"), tier.first_restored);
    let machines = Machine::all(rng, &plan);
    for machine in &machines {
        machine.store.replace(Some(store.clone()));
        machine.wall.store(tier.latest_wall(), Ordering::Relaxed);
    }

    tier.new_machines.replace(machines.clone());
    if !takes_over {
        let nodes = tier.usual.plan.node_ids().collect();
        tier.usual.faults.borrow_mut().push(Fault::Crash { nodes, kind: CrashKind::Process });
    }
    let stage = Stage::new(plan, History::after(2 * TOKENS), machines);
    stage.history.topics.borrow_mut().clone_from(&tier.usual.history.topics.borrow());

    let mut cluster = stage.client(rng, "operator");
    begin(tier, &mut cluster, &cluster_id.to_string(), takes_over).await;
    let faults = tier.disturb(&store, rng.fork("store"), sleep(Duration::from_secs(2)));
    tokio::join!(faults, crash(tier, rng, cluster.any_node()));
    finish(tier, &mut cluster).await;
    if takes_over {
        delete_originals(tier, rng, originals).await;
    }
    while let Err(reason) = check_metadata(&stage, &mut cluster).await {
        tier.wait(reason).await;
    }
    let mut ends = BTreeMap::new();
    for tp in all_partitions(&cluster) {
        let topic = cluster.topics[&tp.topic_id.0].name.clone();
        let mut log = read_to_end(tier, &mut cluster, (tp, None), 0).await;
        let original = originals.get(&tp).map(|(_, log)| log);
        ends.insert(tp, log.next);
        let checked = compare(tier, (tp, &topic), &mut log, original, is_complete);
        trace::check(checked.map_err(|what| format!("restored {topic} {tp}: {what}")));
    }
    if let Some(tp) = originals.keys().find(|tp| is_complete && !ends.contains_key(*tp)) {
        trace::violation(format_args!("the restore has lost {tp}"));
    }
    trace::check(compare_groups(tier, (&stage, &mut cluster), &ends, is_complete).await);
    while let Err(reason) = converge(&stage, &mut cluster).await {
        tier.wait(format!("after the restore: {reason}")).await;
    }
    tables.compare(tier, (&stage, &mut cluster), &ends).await;
    trace::count("restored");
}

async fn begin(tier: &Tier, cluster: &mut Cluster, cluster_id: &str, takes_over: bool) {
    let request = AlterTierRequest {
        action: AlterTierRequest::RESTORE,
        cluster_id: cluster_id.into(),
        takes_over,
        ..AlterTierRequest::default()
    };
    loop {
        // Also gives the run the time to add the machines.
        sleep(Duration::from_millis(100)).await;
        let node = cluster.any_node();
        let response = cluster
            .ask(node, (0, REQUEST_TIMEOUT), &request, |it| (it.error_code, format!("{it:?}")))
            .await;
        note("operator", format_args!("restores at {node}: {response:?}"));
        match response {
            Some((0, _)) => return,
            other => tier.wait(format!("the restore does not begin: {other:?}")).await,
        }
    }
}

async fn crash(tier: &Tier, rng: &Rng, node: u64) {
    if tier.plan.crashes_in_restore {
        pause(rng, Duration::from_millis(700)).await;
        tier.usual
            .faults
            .borrow_mut()
            .push(Fault::Crash { nodes: vec![node], kind: CrashKind::PowerCut });
        pause(rng, Duration::from_millis(700)).await;
        tier.usual.faults.borrow_mut().push(Fault::Start { nodes: vec![node] });
    }
}

async fn finish(tier: &Tier, cluster: &mut Cluster) {
    let request =
        DescribeTierRequest { topics: Some(Vec::new()), probes: false, catalogs_of: None };
    loop {
        let node = cluster.any_node();
        let response = cluster.ask(node, (0, REQUEST_TIMEOUT), &request, |it| {
            let is_done = it.restore.as_ref().is_some_and(|restore| restore.state == "done");
            (is_done, format!("{:?} {:?}", it.restore, it.causes))
        });
        match response.await {
            Some((true, _)) => return,
            other => tier.wait(format!("the restore does not end: {other:?}")).await,
        }
    }
}

/// Deletes records in the first cluster, and waits until its collector would have deleted their objects.
async fn delete_originals(tier: &Tier, rng: &Rng, originals: &Logs) {
    let mut cluster = tier.client(rng, "survivor");
    cluster.refresh().await;
    for (tp, (_, log)) in originals.iter().filter(|(_, (topic, _))| topic == "fixed-0") {
        delete_records(&mut cluster, *tp, log.next).await;
    }
    sleep(2 * (tier.times().delete_delay + tier.times().catalog_interval)).await;
}

/// Checks that a restored log is a prefix of the original, which is missing if its topic was deleted later.
fn compare(
    tier: &Tier,
    (tp, topic): (TopicPartition, &str),
    log: &mut Log,
    original: Option<&Log>,
    is_complete: bool,
) -> Checked {
    let history = tier.history(tp);
    if history.is_compacted(tp) {
        // The restore appends markers for the open transactions.
        log.entries.retain(|_, entry| matches!(entry.content, Content::Record(_)));
    } else {
        has_no_gaps(log)?;
        // The restore appends the markers that followed the end of the tier.
        while !is_complete
            && log
                .entries
                .last_key_value()
                .is_some_and(|(_, last)| matches!(last.content, Content::Marker(_)))
        {
            log.next = log.entries.pop_last().map_or(log.next, |(offset, _)| offset);
        }
    }
    tier.observe("the restored cluster", tp, log, i64::MAX);
    let Some(original) = original else { return Ok(()) };
    if history.is_compacted(tp) {
        let values = log.last_values(history);
        let expected = original.last_values(history);
        if is_complete && values != expected {
            return Err(format!("the keys have the records {values:?} instead of {expected:?}"));
        }
        return Ok(());
    }
    let is_prefix = log.next <= original.next && (log.start <= original.start || topic == EXPIRING);
    let is_equal = log.next == original.next && log.start >= original.start;
    if !is_prefix || (is_complete && !is_equal) {
        let found = log.start..log.next;
        let expected = original.start..original.next;
        return Err(format!("the log has the offsets {found:?}, and the original {expected:?}"));
    }
    Ok(())
}

/// Checks that each group has an offset that it has committed, lowered to the restored end.
async fn compare_groups(
    tier: &Tier,
    (stage, cluster): (&Stage, &mut Cluster),
    ends: &BTreeMap<TopicPartition, i64>,
    is_complete: bool,
) -> Checked {
    let groups = tier.usual.history.groups.borrow().clone();
    for ((group, tp), committed) in groups {
        let Some(end) = ends.get(&tp).copied() else { continue };
        let offset = loop {
            if let Some(node) = cluster.coordinator(&group).await
                && let Some(offset) = committer::send_fetch(stage, cluster, &group, tp, node).await
            {
                break offset;
            }
            tier.wait(format!("the restored offsets of {group} cannot be read")).await;
        };
        let least = if is_complete { committed.found } else { 0 };
        if !(least.min(end)..=committed.sent.min(end)).contains(&offset) {
            return Err(format!(
                "{group} has the restored offset {offset} in {tp}, which ends at {end}, after {committed:?}"
            ));
        }
    }
    Ok(())
}
