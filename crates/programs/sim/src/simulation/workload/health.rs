//! Client that compares the problems of the cluster with its reads of committed records.

use std::rc::Rc;
use std::time::Duration;

use chronik_env::Rng;
use chronik_protocol::header::decode_response;
use chronik_protocol::messages::DescribeClusterRequest;
use chronik_types::TopicPartition;

use super::consumer::{Isolation, Reader};
use super::{Stage, pause};
use crate::checkers::honesty::Honesty;
use crate::simulation::cluster::Cluster;
use crate::simulation::faults::Fault;
use crate::simulation::trace;

const NAME: &str = "health";
const REQUEST_TIMEOUT: Duration = Duration::from_secs(3);

/// The time that a fetch waits for records from the object store.
const DOWNLOAD_WAIT_MS: i32 = 300;

/// Reads random records that consumers have seen, each until it succeeds.
pub async fn run(stage: Rc<Stage>, rng: Rng) {
    let cluster = stage.client(&rng, NAME);
    let history = Rc::clone(&stage.history);
    let mut reader = Reader::new(cluster, history, NAME.to_owned(), Isolation::ReadUncommitted);
    let mut honesty = Honesty::default();
    while stage.is_working() {
        pause(&rng, Duration::from_millis(500)).await;
        let Some((tp, offset)) = some_record(&stage, &rng) else { continue };
        while !stage.history.deletion_requested(tp) && !read(&stage, &mut reader, tp, offset).await
        {
            match check_problems(&stage, &mut reader.cluster, is_no_excuse).await {
                // Single requests to a store can fail for long without a problem.
                Ok(()) if !stage.has_store_faults.get() => {
                    let record = format!("{tp} {offset}");
                    trace::check(honesty.fail_while_healthy(record, trace::now()));
                }
                _ => honesty.excuse(),
            }
            tokio::time::sleep(Duration::from_secs(1)).await;
        }
        honesty.excuse();
    }
}

/// A partition, and an offset up to the last one that consumers have seen there.
pub fn some_record(stage: &Stage, rng: &Rng) -> Option<(TopicPartition, i64)> {
    let seen = stage.history.seen.borrow();
    let (tp, records) = seen.iter().nth(rng.below(seen.len().max(1) as u64) as usize)?;
    let (last, _) = records.last_key_value()?;
    Some((*tp, rng.below(last.0 as u64 + 1) as i64))
}

/// Whether the latest leader returns the record.
async fn read(stage: &Stage, reader: &mut Reader, tp: TopicPartition, offset: i64) -> bool {
    for is_retry in [false, true] {
        if is_retry {
            reader.cluster.refresh_from_all().await;
        }
        reader.positions.entry(tp).or_default().next = offset;
        if let Some(leader) = reader.cluster.leader(tp)
            // For an earlier leader the offset can be out of range.
            && Some(reader.cluster.epoch(tp)) >= stage.history.latest_epoch(tp)
            && reader.read(leader, &[tp], DOWNLOAD_WAIT_MS).await
            && (reader.positions[&tp].next > offset || stage.history.is_compacted(tp))
        {
            return true;
        }
    }
    false
}

/// Whether a kind of problem can last for a whole run, and is no reason for a missing record.
pub fn is_no_excuse(kind: &str) -> bool {
    ["data_loss", "table_gap", "voters_missing"].contains(&kind)
}

/// Whether all nodes report that the cluster is healthy, apart from the ignored kinds of problems.
pub async fn check_problems(
    stage: &Stage,
    cluster: &mut Cluster,
    is_ignored: fn(&str) -> bool,
) -> Result<(), String> {
    const VERSION: i16 = 2;
    let request = DescribeClusterRequest { include_problems: true, ..Default::default() };
    for node in stage.plan.node_ids() {
        let frame = cluster.call(node, VERSION, &request, REQUEST_TIMEOUT).await;
        let frame = frame.map_err(|_| format!("node {node} does not respond"))?;
        let (_, response) = decode_response::<DescribeClusterRequest>(&frame, VERSION)
            .expect("the response to DescribeCluster is valid");
        if !response.has_problem_list {
            return Err(format!("node {node} has no list of problems"));
        }
        // A clock that has jumped stays wrong, and is no reason for any other fault.
        let has_jumps =
            stage.plan.script.iter().any(|(_, fault)| matches!(fault, Fault::ClockJump { .. }));
        let mut problems =
            response.problems.iter().filter(|one| !has_jumps || one.kind != "clock_skew");
        if let Some(problem) =
            problems.find(|one| one.severity != "notice" && !is_ignored(&one.kind))
        {
            return Err(format!("node {node} reports {}: {}", problem.kind, problem.text));
        }
    }
    Ok(())
}
