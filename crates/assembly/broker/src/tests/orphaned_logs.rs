//! Tests of orphaned logs.

#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::panic,
    reason = "a test ends where something is not as expected"
)]

use std::path::Path;
use std::time::Duration;

use chronik_env::{Disk as _, DiskCallKind, DiskFault};
use chronik_types::{Offset, TopicPartition};

use crate::testing::{Cluster, append, eventually, replicated};

const EIO: i32 = 5;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn orphaned_log_that_could_not_be_moved_is_retried_with_retention() {
    let mut cluster = Cluster::start(1, Duration::from_secs(300)).await;
    let topic_id = cluster.create_topic("gone", 1, &[1]);
    let tp = TopicPartition { topic_id, partition: 0 };
    append(cluster.broker(1), tp, "a record").unwrap();
    replicated(cluster.broker(1), tp, Offset(1)).await;
    cluster.broker(1).storage.flush_all().unwrap();
    cluster.power_cut(1).await;
    cluster.delete_topic("gone");
    cluster.disk(1).fault_nth(DiskCallKind::Rename, 1, DiskFault::Fail(EIO));
    cluster.retention_check = Duration::from_millis(50);
    cluster.start_node(1).await;
    eventually("log is moved aside", || {
        let entries = cluster.disk(1).read_dir(Path::new("/data")).unwrap();
        let is_stray = |name: &str| name.starts_with("gone-0.") && name.ends_with("-stray");
        entries.iter().any(|entry| is_stray(&entry.name))
    })
    .await;
    let storage = &cluster.broker(1).storage;
    eventually("journal has no records of the log", || !storage.written_logs().contains(&tp)).await;
    cluster.stop().await;
}
