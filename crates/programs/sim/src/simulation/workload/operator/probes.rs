//! Clients that check, while a fault remains, that writes resume and that replaced leaders refuse them.

use std::rc::Rc;
use std::time::Duration;

use chronik_env::Rng;
use chronik_types::{Acks, TopicPartition};

use crate::simulation::cluster::Cluster;
use crate::simulation::history::Sent;
use crate::simulation::trace;
use crate::simulation::workload::Stage;
use crate::simulation::workload::batch::{Batch, BatchSize};

/// The longest time without an acknowledged write to a partition.
const OUTAGE_MS_MAX: u64 = 20_000;
const INTERVAL: Duration = Duration::from_millis(400);
const STEADY_INTERVAL: Duration = Duration::from_millis(30);

/// Writes with `acks=all` to the latest leader, until the time `end`.
pub async fn writes_resume(stage: Rc<Stage>, rng: Rng, tp: TopicPartition, end: u64) {
    let mut cluster = stage.client(&rng, "acks=all");
    let mut last = trace::now();
    while trace::now() < end {
        let is_acknowledged = write(&stage, &mut cluster, tp, Acks::All).await;
        check_outage(tp, last);
        if is_acknowledged {
            last = trace::now();
        } else {
            cluster.refresh_from_all().await;
        }
        tokio::time::sleep(INTERVAL).await;
    }
}

/// Writes with `acks=all` until a record is acknowledged.
pub async fn write_succeeds(stage: &Stage, cluster: &mut Cluster, tp: TopicPartition) {
    let begin = trace::now();
    while !write(stage, cluster, tp, Acks::All).await {
        check_outage(tp, begin);
        tokio::time::sleep(INTERVAL).await;
        cluster.refresh_from_all().await;
    }
}

fn check_outage(tp: TopicPartition, since: u64) {
    if trace::now() > since + OUTAGE_MS_MAX {
        trace::violation(format_args!(
            "{tp} accepts no write since {since}, although a majority is healthy and connected"
        ));
    }
}

/// Writes with `acks=1` until the time `end`. Like a real client, it stays with a leader that returns no error.
pub async fn replaced_leader_refuses(stage: Rc<Stage>, rng: Rng, tp: TopicPartition, end: u64) {
    let mut cluster = stage.client(&rng, "acks=1");
    let mut observer = stage.client(&rng, "epochs");
    while trace::now() < end {
        let leader = cluster.leader(tp);
        let sent = trace::now();
        if write(&stage, &mut cluster, tp, Acks::Leader).await
            && let Some(leader) = leader
            && observer.refresh_from(leader).await
        {
            stage.history.acknowledges(tp, leader, sent);
        }
        tokio::time::sleep(INTERVAL).await;
    }
}

/// Writes small records with `acks=1`, several during each sync of a slow disk. Never ends.
pub async fn write_steadily(stage: Rc<Stage>, rng: Rng, tp: TopicPartition) {
    let mut cluster = stage.client(&rng, "steady");
    let size = BatchSize { records: 1, value_bytes_max: 0 };
    loop {
        let batch = Batch::new(&stage, &rng, Sent::new(tp, Acks::Leader), None, size);
        batch.produce(&stage, &mut cluster, "steady", None, 1).await;
        tokio::time::sleep(STEADY_INTERVAL).await;
    }
}

/// Sends one record once. Returns whether it was acknowledged.
pub async fn write(stage: &Stage, cluster: &mut Cluster, tp: TopicPartition, acks: Acks) -> bool {
    let size = BatchSize { records: 1, value_bytes_max: 2_000 };
    let batch = Batch::new(stage, &cluster.rng, Sent::new(tp, acks), None, size);
    batch.produce(stage, cluster, "probe", None, 1).await
}
