//! Client that compares the lag which a mirror reports with the logs of both clusters.

use std::rc::Rc;
use std::time::Duration;

use chronik_env::Rng;
use chronik_protocol::messages::DescribeMirrorsRequest;

use super::{Mirror, REQUEST_TIMEOUT};
use crate::checkers::honesty::Honesty;
use crate::simulation::cluster::Cluster;
use crate::simulation::plan::mirror::FIXED;
use crate::simulation::trace;
use crate::simulation::workload::health::{check_problems, is_no_excuse};
use crate::simulation::workload::settle::end_of;

const INTERVAL: Duration = Duration::from_secs(1);

/// Tracks ends of the first partition in the source, each until the copy has it.
pub async fn watch(mirror: Rc<Mirror>, rng: Rng) {
    let mut source = mirror.source.client(&rng, "source end");
    let mut target = mirror.target.client(&rng, "mirror status");
    loop {
        tokio::time::sleep(INTERVAL).await;
        let Some(wanted) = end(&mut source).await else { continue };
        let mut honesty = Honesty::default();
        while end(&mut target).await < Some(wanted) {
            // A replaced leader of the source can show the mirror an old end.
            let is_claimed = is_said_to_be_copied(&mut target, wanted).await
                && check_problems(&mirror.target, &mut target, |_| false).await.is_ok()
                && check_problems(&mirror.source, &mut source, is_no_excuse).await.is_ok();
            match is_claimed {
                true => trace::check(honesty.fail_while_healthy(
                    format!("the copy of {FIXED} up to {wanted}"),
                    trace::now(),
                )),
                false => honesty.excuse(),
            }
            tokio::time::sleep(INTERVAL).await;
        }
        trace::count("copies_confirmed");
    }
}

async fn end(cluster: &mut Cluster) -> Option<i64> {
    cluster.refresh().await;
    let tp = cluster.partition_of(FIXED)?;
    end_of(cluster, tp, cluster.leader(tp)?).await
}

/// Whether the status shows this end, or no lag.
async fn is_said_to_be_copied(target: &mut Cluster, wanted: i64) -> bool {
    let node = target.any_node();
    let request = DescribeMirrorsRequest { name: None };
    let claim = target.ask(node, (0, REQUEST_TIMEOUT), &request, |response| {
        let mut topics = response.mirrors.iter().flat_map(|mirror| &mirror.topics);
        let topic = topics.find(|topic| topic.name == FIXED && topic.state == "copying")?;
        let first = topic.partitions.first().filter(|first| first.source_end >= 0)?;
        Some(first.end >= wanted.min(first.source_end))
    });
    claim.await.flatten().unwrap_or(false)
}
