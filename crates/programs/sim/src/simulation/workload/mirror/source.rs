//! Clients of the source that remove records, add partitions and create a topic again.

use std::rc::Rc;
use std::time::Duration;

use chronik_env::Rng;
use chronik_protocol::messages::{
    DeleteRecordsPartition, DeleteRecordsRequest, DeleteRecordsTopic,
};
use chronik_types::Acks;
use tokio::task::spawn_local;

use super::{Mirror, REQUEST_TIMEOUT, groups, spawn_writers};
use crate::simulation::cluster::Cluster;
use crate::simulation::history::Sent;
use crate::simulation::plan::between;
use crate::simulation::plan::mirror::{RECREATED, TRIMMED, UNCLEAN};
use crate::simulation::workload::batch::{Batch, BatchSize};
use crate::simulation::workload::settle::end_of;
use crate::simulation::workload::{Stage, admin, note, pause, some_partition};

const ADMIN: &str = "admin";

pub fn spawn_clients(mirror: &Rc<Mirror>, rng: &Rng) {
    let stage = &mirror.source;
    // The other producers must not write to it: a lost marker would leave a transaction open for ever.
    for topic in
        stage.history.topics.borrow_mut().values_mut().filter(|topic| topic.name == UNCLEAN)
    {
        topic.created = None;
        spawn_local(produce_unclean(Rc::clone(stage), rng.fork(UNCLEAN)));
    }
    spawn_writers(stage, rng, "mirrored-");
    spawn_local(groups::commit_positions(Rc::clone(stage), rng.fork("positions")));
    spawn_local(administer(Rc::clone(mirror), rng.fork(ADMIN)));
}

async fn produce_unclean(stage: Rc<Stage>, rng: Rng) {
    let mut cluster = stage.client(&rng, UNCLEAN);
    loop {
        pause(&rng, Duration::from_millis(50)).await;
        let Some(tp) = some_partition(&cluster, |id| cluster.topics[id].name == UNCLEAN) else {
            cluster.refresh().await;
            continue;
        };
        let size = BatchSize { records: between(&rng, 1, 2), value_bytes_max: 20 };
        let batch = Batch::new(&stage, &rng, Sent::new(tp, Acks::Leader), None, size);
        batch.produce(&stage, &mut cluster, UNCLEAN, None, 1).await;
    }
}

async fn administer(mirror: Rc<Mirror>, rng: Rng) {
    let mut cluster = mirror.source.client(&rng, ADMIN);
    loop {
        pause(&rng, Duration::from_secs(1)).await;
        if !cluster.refresh().await {
            continue;
        }
        if mirror.plan.recreates {
            recreate(&mirror.source, &mut cluster).await;
        }
        match rng.below(20) {
            0 => _ = admin::add_second_partition(&mut cluster, ADMIN, TRIMMED).await,
            1..10 => _ = delete_records(&mirror, &mut cluster).await,
            _ => {}
        }
    }
}

/// Creates the topic if it is missing, and sometimes deletes it before.
async fn recreate(stage: &Stage, cluster: &mut Cluster) {
    let plan = stage.plan.topics.iter().find(|topic| topic.name == RECREATED).expect("is planned");
    if let Some(tp) = cluster.partition_of(RECREATED) {
        admin::note_created(stage, tp.topic_id.0, plan);
        if stage.history.deletion_requested(tp) || !cluster.rng.chance(0.15) {
            return;
        }
        admin::delete(stage, cluster, ADMIN, tp.topic_id.0).await;
    }
    admin::create(stage, cluster, ADMIN, plan).await;
}

async fn delete_records(mirror: &Mirror, cluster: &mut Cluster) -> Option<()> {
    let tp = some_partition(cluster, |id| cluster.topics[id].name == TRIMMED)?;
    let leader = cluster.leader(tp)?;
    let end = end_of(cluster, tp, leader).await?;
    let offset = (end - cluster.rng.below(4).pow(3) as i64).max(0);
    let raise = |is_acked| {
        let mut all = mirror.trimmed.borrow_mut();
        let trimmed = all.entry(tp.partition).or_default();
        let known = if is_acked { &mut trimmed.acked } else { &mut trimmed.sent };
        *known = offset.max(*known);
    };
    raise(false);
    let partitions = vec![DeleteRecordsPartition { partition_index: tp.partition, offset }];
    let topics = vec![DeleteRecordsTopic { name: TRIMMED.into(), partitions }];
    let request = DeleteRecordsRequest { topics, timeout_ms: 2_000 };
    let code = cluster
        .ask(leader, (2, REQUEST_TIMEOUT), &request, |it| it.topics[0].partitions[0].error_code)
        .await?;
    note(ADMIN, format_args!("deletes {tp} below {offset}: {code}"));
    (code == 0).then(|| raise(true))
}
