//! End of the first cluster: everything is uploaded, unreachable objects are deleted, and all replicas are read.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::Ordering;

use chronik_env::Rng;
use chronik_protocol::messages::{DescribeTierRequest, DescribeTierResponse};
use chronik_types::{Acks, TopicPartition};

use super::reader::read_to_end;
use super::{REQUEST_TIMEOUT, Tier, catalogs};
use crate::checkers::Checked;
use crate::simulation::cluster::Cluster;
use crate::simulation::history::Outcome;
use crate::simulation::history::log::Log;
use crate::simulation::plan::tier::{EXPIRING, RETENTION_BYTES, TRIMMED, is_lossy};
use crate::simulation::trace;
use crate::simulation::workload::settle::{all_partitions, converge};

/// The logs of a cluster, with the names of their topics.
pub type Logs = BTreeMap<TopicPartition, (String, Log)>;

pub async fn run(tier: &Tier, rng: &Rng) -> Logs {
    // Otherwise the base does not reach catalogs with times in the future.
    for machine in &tier.usual.machines {
        machine.wall.store(tier.latest_wall(), Ordering::Relaxed);
    }

    let mut cluster = tier.losing.client(rng, "final writer");
    while let Err(reason) = converge(&tier.losing, &mut cluster).await {
        tier.wait(reason).await;
    }
    tier.store.apply_late_puts();
    let mut cluster = tier.client(rng, "final reader");
    while let Err(reason) = is_uploaded(tier, &mut cluster).await {
        tier.wait(reason).await;
    }
    let uploaded_ms = tier.latest_wall();
    let mut logs = Logs::new();
    while !cluster.refresh().await {}
    for tp in all_partitions(&cluster) {
        let topic = cluster.topics[&tp.topic_id.0].clone();
        let mut end =
            tier.known.borrow().get(&tp).and_then(|known| known.keys().last().map(|last| last + 1));
        for node in &topic.replicas[tp.partition as usize] {
            let log = read_to_end(tier, &mut cluster, (tp, Some(*node)), end.unwrap_or(0)).await;
            let who = format!("node {node}");
            tier.observe(&who, tp, &log, i64::MAX);
            let checked = has_all_records(tier, (tp, &topic.name), &log);
            trace::check(checked.map_err(|what| format!("{} {tp} at {who}: {what}", topic.name)));
            end = Some(log.next);
            logs.insert(tp, (topic.name.clone(), log));
        }
    }
    while let Err(reason) = catalogs::is_collected(tier, uploaded_ms) {
        tier.wait(reason).await;
    }
    logs
}

/// Whether no broker reports a fault or records that are not uploaded, and the total retention is applied.
async fn is_uploaded(tier: &Tier, cluster: &mut Cluster) -> Checked {
    let check = |response: DescribeTierResponse<'_>| {
        // A broker reports an object that the store has once withheld until it reads the object again.
        let has_cause = response.causes.iter().any(|cause| cause.kind != "damaged_object");
        if response.error_code != 0 || has_cause {
            return Err(format!("{:?} {:?}", response.error_message, response.causes));
        }
        for topic in &response.topics {
            for it in &topic.partitions {
                let is_retained = match (topic.name == EXPIRING, tier.plan.expires_by_time) {
                    (false, _) => true,
                    (true, true) => it.log_start == it.log_end,
                    (true, false) => {
                        (it.log_start == 0 || it.remote_bytes >= RETENTION_BYTES / 2)
                            && it.remote_bytes < 2 * RETENTION_BYTES
                    }
                };
                if it.pending_bytes > 0
                    || it.tier_end.max(it.log_start) < it.log_end
                    || !is_retained
                {
                    return Err(format!("{} has {it:?}", topic.name));
                }
            }
        }
        Ok(())
    };
    for node in tier.usual.plan.node_ids() {
        let request = DescribeTierRequest { topics: None, probes: false, catalogs_of: None };
        let checked = cluster.ask(node, (0, REQUEST_TIMEOUT), &request, check).await;
        let checked = checked.unwrap_or_else(|| Err("no response".to_owned()));
        checked.map_err(|what| format!("DescribeTier at node {node}: {what}"))?;
    }
    Ok(())
}

/// Checks that a log has no gaps and all acknowledged records, except those that were deleted.
fn has_all_records(tier: &Tier, (tp, topic): (TopicPartition, &str), log: &Log) -> Checked {
    let history = tier.history(tp);
    if history.is_compacted(tp) {
        return Ok(());
    }
    let deleted = if topic == TRIMMED { tier.trimmed.get().acked } else { 0 };
    if !(deleted..=tier.deletable(topic)).contains(&log.start) {
        return Err(format!("the log starts at {}, after a deletion below {deleted}", log.start));
    }
    has_no_gaps(log)?;
    let stored: BTreeSet<_> = log.records().map(|(_, token, _)| token).collect();
    let sent = history.sent.borrow();
    let durable =
        sent.iter().filter(|(_, it)| it.tp == tp && it.acks == Acks::All && !is_lossy(topic));
    for (token, sent) in durable {
        if matches!(sent.outcome, Outcome::Acked(at) if at.0 >= log.start)
            && !stored.contains(token)
        {
            return Err(format!("record {token} is lost after {:?}", sent.outcome));
        }
    }
    Ok(())
}

pub fn has_no_gaps(log: &Log) -> Checked {
    match (log.start..log.next).find(|offset| !log.entries.contains_key(offset)) {
        Some(offset) => Err(format!("offset {offset} of {}..{} is missing", log.start, log.next)),
        None => Ok(()),
    }
}
