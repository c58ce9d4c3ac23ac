//! Tests of the key that turns the budget of bulk writes off.

use std::time::Duration;

use chronik_types::TopicPartition;

use super::registry::set_config;
use crate::testing::{Cluster, append, replicated, wait_for};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn bulk_writes_give_way_to_light_ones_only_while_pacing_is_enabled() {
    let cluster = Cluster::start(1, Duration::from_secs(300)).await;
    let tp = TopicPartition { topic_id: cluster.create_topic("t", 1, &[1]), partition: 0 };
    let broker = cluster.broker(1);
    let write_light_record = async || {
        let end = append(broker, tp, "light").unwrap();
        replicated(broker, tp, end).await;
        broker.storage.primary().journal().bulk_budget().is_shared()
    };
    wait_for("limits by default", write_light_record, |is_shared| *is_shared).await;

    for is_enabled in [false, true] {
        let value = is_enabled.to_string();
        assert_eq!(set_config(broker, "", ("bulk.write.pacing.enable", &value)).await, "");
        wait_for("the new value", write_light_record, |is_shared| *is_shared == is_enabled).await;
    }
    cluster.stop().await;
}
