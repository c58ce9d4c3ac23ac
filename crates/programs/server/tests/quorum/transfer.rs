//! Requests for the controller while a node stops, also during the transfer of the leadership of the quorum.

use std::net::SocketAddr;
use std::sync::mpsc;
use std::time::Duration;

use chronik_env::{DiskCallKind, DiskFault, SimDisk};
use chronik_protocol::header;
use chronik_protocol::messages::{
    ApiVersionsRequest, CreatableTopic, CreateTopicsRequest, DeleteTopicsRequest,
    DescribeClusterRequest,
};
use chronik_types::ErrorCode;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::task::JoinHandle;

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

/// A controller that stops, and has begun a transfer which cannot end until `stalls` is dropped. Node 4 is a broker.
struct Transfer {
    cluster: Cluster,
    address: SocketAddr,
    stalls: Vec<mpsc::Sender<()>>,
    stopping: JoinHandle<()>,
    /// The broker's first other answer about a missing topic than "unknown".
    first_error: Option<ErrorCode>,
}

async fn begin_transfer(election_timeout: Duration) -> Transfer {
    let disks = [1, 2, 3].map(SimDisk::new);
    let envs = disks.iter().map(on_disk);
    let setting = format!("controller.quorum.election.timeout.ms={}", election_timeout.as_millis());
    let mut cluster = Cluster::in_envs(envs.collect(), "controller", &[&setting]).await;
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
    let stalls = others.map(|(_, disk)| stall(disk)).collect();
    let stopping = tokio::spawn(leader.running.stop());

    let deletion = async || delete_missing_topic(cluster.node(4)).await;
    let first_error =
        wait_for_async("the transfer", deletion, |error| *error != UNKNOWN_TOPIC).await;
    Transfer { cluster, address, stalls, stopping, first_error }
}

async fn read_response(stream: &mut TcpStream) -> Vec<u8> {
    let length = stream.read_i32().await.unwrap();
    let mut response = vec![0; usize::try_from(length).unwrap()];
    stream.read_exact(&mut response).await.unwrap();
    response
}

/// Requests a topic, and returns when the node has read the request.
async fn begin_creation(address: SocketAddr) -> TcpStream {
    let topic = CreatableTopic {
        name: "orders".into(),
        num_partitions: 1,
        replication_factor: 1,
        ..Default::default()
    };
    let creation =
        CreateTopicsRequest { topics: vec![topic], timeout_ms: 60_000, ..Default::default() };
    let versions = header::encode_request(1, None, 0, &ApiVersionsRequest::default()).unwrap();
    let creation = header::encode_request(2, None, 5, &creation).unwrap();

    // The first response shows that the node has read both requests.
    let mut client = TcpStream::connect(address).await.unwrap();
    client.write_all(&[versions, creation].concat()).await.unwrap();
    read_response(&mut client).await;
    client
}

async fn expect_creation(mut client: TcpStream) {
    let response = read_response(&mut client).await;
    let (_, created) = header::decode_response::<CreateTopicsRequest>(&response, 5).unwrap();
    assert_eq!(ErrorCode::from_code(created.topics[0].error_code), Some(ErrorCode::None));
}

/// The controller does not know whether its successor leads already, and has created the topic.
#[test]
fn a_controller_calls_no_topic_unknown_during_a_transfer() {
    multi_threaded(async {
        let Transfer { cluster, address, stalls, stopping, first_error } =
            begin_transfer(Duration::from_secs(5)).await;
        assert_eq!(first_error, Some(ErrorCode::RequestTimedOut));
        assert!(TcpStream::connect(address).await.is_ok(), "the controller answered until its end");

        drop(stalls);
        stopping.await.unwrap();
        let deletion = async || delete_missing_topic(cluster.node(4)).await;
        wait_for_async("the successor", deletion, |error| *error == UNKNOWN_TOPIC).await;
        cluster.stop().await;
    });
}

/// The successor must connect to the stopping controller before that closes its listeners.
#[test]
fn a_stopping_controller_completes_the_creation_of_a_topic_through_its_successor() {
    multi_threaded(async {
        let election_timeout = Duration::from_secs(2);
        // The longer stall outlasts the time limit of the transfer.
        for stall_time in [Duration::ZERO, election_timeout] {
            let Transfer { cluster, address, stalls, stopping, .. } =
                begin_transfer(election_timeout).await;
            let client = begin_creation(address).await;
            tokio::time::sleep(stall_time).await;
            drop(stalls);

            expect_creation(client).await;
            stopping.await.unwrap();
            cluster.stop().await;
        }
    });
}

/// The response waits for the commit, which arrives on a connection that the controller has opened.
#[test]
fn a_stopping_broker_completes_the_creation_of_a_topic() {
    multi_threaded(async {
        let disk = SimDisk::new(1);
        let mut cluster = Cluster::in_envs(vec![on_disk(&disk)], "controller", &[]).await;
        cluster.add(2, "broker", &["controlled.shutdown.enable=false"]).await;
        let broker = cluster.take_node(2);
        let address = broker.running.listeners()[0].address;

        let stalled = stall(&disk);
        let client = begin_creation(address).await;
        let stopping = tokio::spawn(broker.running.stop());
        let accepts = async || TcpStream::connect(address).await.is_ok();
        wait_for_async("the end of the listener", accepts, |accepts| !accepts).await;
        drop(stalled);

        expect_creation(client).await;
        stopping.await.unwrap();
        cluster.stop().await;
    });
}
