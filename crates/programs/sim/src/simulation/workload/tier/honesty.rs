//! Client that compares what a healthy cluster says about its backup with the store itself.

use std::rc::Rc;
use std::time::Duration;

use chronik_env::Rng;
use chronik_protocol::messages::DescribeTierRequest;
use chronik_types::TopicPartition;

use super::{REQUEST_TIMEOUT, Tier, catalogs};
use crate::checkers::honesty::Honesty;
use crate::simulation::cluster::Cluster;
use crate::simulation::trace;
use crate::simulation::workload::health::{check_problems, is_no_excuse, some_record};

const INTERVAL: Duration = Duration::from_secs(1);

/// Tracks records that consumers have seen, each until a restore would have it.
pub async fn watch(tier: Rc<Tier>, rng: Rng) {
    let mut cluster = tier.client(&rng, "backup status");
    loop {
        tokio::time::sleep(INTERVAL).await;
        let Some((tp, offset)) = some_record(&tier.usual, &rng) else { continue };
        let mut honesty = Honesty::default();
        while !tier.usual.history.deletion_requested(tp)
            && catalogs::restorable_end(&tier, tp) <= offset
        {
            let is_claimed = is_said_to_be_uploaded(&mut cluster, tp, offset).await == Some(true)
                && check_problems(&tier.usual, &mut cluster, is_no_excuse).await.is_ok()
                && !tier.usual.has_store_faults.get();
            match is_claimed {
                true => trace::check(
                    honesty
                        .fail_while_healthy(format!("the backup of {tp} {offset}"), trace::now()),
                ),
                false => honesty.excuse(),
            }
            tokio::time::sleep(INTERVAL).await;
        }
        trace::count("backups_confirmed");
    }
}

async fn is_said_to_be_uploaded(
    cluster: &mut Cluster,
    tp: TopicPartition,
    offset: i64,
) -> Option<bool> {
    cluster.refresh().await;
    let name = cluster.topics.get(&tp.topic_id.0)?.name.clone();
    let request = DescribeTierRequest { topics: Some(vec![name.into()]), ..Default::default() };
    let leader = cluster.leader(tp)?;
    cluster
        .ask(leader, (0, REQUEST_TIMEOUT), &request, |response| {
            let mut partitions = response.topics.iter().flat_map(|topic| &topic.partitions);
            partitions.any(|one| {
                one.index == tp.partition && (one.pending_bytes == 0 || one.tier_end > offset)
            })
        })
        .await
}
