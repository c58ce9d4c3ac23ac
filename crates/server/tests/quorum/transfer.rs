//! The transfer of the leadership of the quorum, when the active controller stops.

use std::sync::mpsc;

use chronik_env::{DiskCallKind, DiskFault, SimDisk};
use chronik_protocol::messages::{DeleteTopicsRequest, DescribeClusterRequest};
use chronik_types::ErrorCode;
use tokio::net::TcpStream;

use crate::support::{Cluster, Node, multi_threaded, on_disk};
use crate::wait::wait_for_async;

const UNKNOWN_TOPIC: Option<ErrorCode> = Some(ErrorCode::UnknownTopicOrPartition);

async fn delete_missing_topic(broker: &Node) -> Option<ErrorCode> {
    let topic_names = vec!["missing".into()];
    let request = DeleteTopicsRequest { topic_names, timeout_ms: 200, ..Default::default() };
    ErrorCode::from_code(broker.call(5, &request).await.responses[0].error_code)
}

/// Blocks the syncs of a disk until the result is dropped.
fn stall(disk: &SimDisk) -> mpsc::Sender<()> {
    let (sender, receiver) = mpsc::channel();
    disk.set_hook(move |call| {
        if call.kind == DiskCallKind::Sync {
            let _ = receiver.recv();
        }
        DiskFault::None
    });
    sender
}

/// The controller does not know whether its successor leads already, and has created the topic.
#[test]
fn a_controller_calls_no_topic_unknown_during_a_transfer() {
    multi_threaded(async {
        let disks = [1, 2, 3].map(SimDisk::new);
        let envs = disks.iter().map(on_disk);
        let settings = ["controller.quorum.election.timeout.ms=5000"];
        let mut cluster = Cluster::in_envs(envs.collect(), "controller", &settings).await;
        cluster.add(4, "broker", &[]).await;

        let deletion = async || delete_missing_topic(cluster.node(4)).await;
        wait_for_async("an answer", deletion, |error| *error == UNKNOWN_TOPIC).await;
        let controllers = DescribeClusterRequest { endpoint_type: 2, ..Default::default() };
        let describe = async || {
            cluster.node(1).call_on("CONTROLLER", 1, &controllers).await.unwrap().controller_id
        };
        let leader_id = wait_for_async("the active controller", describe, |id| *id > 0).await;
        let leader = cluster.take_node(leader_id);
        let address = leader.running.listeners()[0].address;

        // No other voter can store a vote, so the transfer lasts until its time limit.
        let others = (1..).zip(&disks).filter(|(id, _)| *id != leader.id);
        let stalls: Vec<_> = others.map(|(_, disk)| stall(disk)).collect();
        let stopping = tokio::spawn(leader.running.stop());

        let deletion = async || delete_missing_topic(cluster.node(4)).await;
        let error = wait_for_async("the transfer", deletion, |error| *error != UNKNOWN_TOPIC).await;
        assert_eq!(error, Some(ErrorCode::RequestTimedOut));
        assert!(TcpStream::connect(address).await.is_ok(), "the controller answered until its end");

        drop(stalls);
        stopping.await.unwrap();
        let deletion = async || delete_missing_topic(cluster.node(4)).await;
        wait_for_async("the successor", deletion, |error| *error == UNKNOWN_TOPIC).await;
        cluster.stop().await;
    });
}
