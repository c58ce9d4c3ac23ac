//! Clients of the topics that lose records, and a group that is ahead of its partition.

use std::rc::Rc;
use std::time::Duration;

use chronik_env::Rng;
use chronik_protocol::messages::{
    DeleteRecordsPartition, DeleteRecordsRequest, DeleteRecordsTopic,
};
use chronik_types::{Acks, TopicPartition};
use tokio::task::spawn_local;

use super::{REQUEST_TIMEOUT, Tier};
use crate::simulation::cluster::Cluster;
use crate::simulation::history::Sent;
use crate::simulation::history::log::Trimmed;
use crate::simulation::plan::between;
use crate::simulation::plan::tier::{TRIMMED, is_lossy};
use crate::simulation::workload::batch::{Batch, BatchSize};
use crate::simulation::workload::mirror::spawn_writers;
use crate::simulation::workload::settle::end_of;
use crate::simulation::workload::{Stage, committer, note, pause, some_partition};

pub fn spawn(tier: &Rc<Tier>, rng: &Rng) {
    let stage = &tier.losing;
    // No transactions in the other topics: a lost marker would leave one open for ever, and markers expire a day late.
    let mut topics = stage.history.topics.borrow_mut();
    topics.values_mut().filter(|topic| topic.name != TRIMMED).for_each(|it| it.created = None);
    spawn_local(produce_plain(Rc::clone(stage), rng.fork("plain")));
    spawn_writers(stage, rng, "losing-");
    spawn_local(trim(Rc::clone(tier), rng.fork("trim")));
    spawn_local(commit_ahead(Rc::clone(&tier.usual), rng.fork("ahead")));
}

async fn produce_plain(stage: Rc<Stage>, rng: Rng) {
    let mut cluster = stage.client(&rng, "plain");
    while stage.is_working() {
        pause(&rng, Duration::from_millis(20)).await;
        let Some(tp) = some_partition(&cluster, |id| cluster.topics[id].name != TRIMMED) else {
            cluster.refresh().await;
            continue;
        };
        let is_lossy = is_lossy(&cluster.topics[&tp.topic_id.0].name);
        let acks = if is_lossy { Acks::Leader } else { Acks::All };
        let size = BatchSize { records: between(&rng, 1, 2), value_bytes_max: 200 };
        let batch = Batch::new(&stage, &rng, Sent::new(tp, acks), None, size);
        batch.produce(&stage, &mut cluster, "plain", None, 1).await;
    }
}

/// Deletes records up to offsets in the tier and behind it.
async fn trim(tier: Rc<Tier>, rng: Rng) {
    let mut cluster = tier.losing.client(&rng, "trim");
    while tier.losing.is_working() {
        cluster.refresh().await;
        if let Some(tp) = cluster.partition_of(TRIMMED)
            && let Some(leader) = cluster.leader(tp)
            && let Some(end) = end_of(&mut cluster, tp, leader).await
        {
            let offset = (end - rng.below(7).pow(3) as i64).max(0);
            let Trimmed { sent, acked } = tier.trimmed.get();
            let sent = sent.max(offset);
            tier.trimmed.set(Trimmed { sent, acked });
            if delete_records(&mut cluster, tp, offset).await == Some(0) {
                tier.trimmed.set(Trimmed { sent, acked: acked.max(offset) });
            }
        }
        pause(&rng, Duration::from_secs(2)).await;
    }
}

/// Returns the error code.
pub async fn delete_records(cluster: &mut Cluster, tp: TopicPartition, offset: i64) -> Option<i16> {
    let leader = cluster.leader(tp)?;
    let name = cluster.topics[&tp.topic_id.0].name.clone();
    let partitions = vec![DeleteRecordsPartition { partition_index: tp.partition, offset }];
    let topics = vec![DeleteRecordsTopic { name: name.into(), partitions }];
    let request = DeleteRecordsRequest { topics, timeout_ms: 2_000 };
    let code = cluster
        .ask(leader, (2, REQUEST_TIMEOUT), &request, |it| it.topics[0].partitions[0].error_code)
        .await;
    note("trim", format_args!("deletes {tp} below {offset}: {code:?}"));
    code
}

/// Commits an offset that a restore must lower.
async fn commit_ahead(stage: Rc<Stage>, rng: Rng) {
    const GROUP: &str = "ahead";
    let mut cluster = stage.client(&rng, GROUP);
    while stage.is_working() {
        cluster.refresh().await;
        if let Some(tp) = cluster.partition_of("fixed-0")
            && let Some(node) = cluster.coordinator(GROUP).await
            && committer::commit(&stage, &mut cluster, GROUP, tp, 999_999, node).await
        {
            return;
        }
        pause(&rng, Duration::from_millis(200)).await;
    }
}
