//! Records of requests that only other clients than the command line send.

use chronik_client::{Client, ConnectionOptions, Options};
use chronik_env::Env;
use chronik_protocol::messages::{
    DeleteTopicsRequest, OffsetCommitRequest, OffsetCommitRequestPartition,
    OffsetCommitRequestTopic,
};
use chronik_types::HostPort;

use crate::{
    program::{Directory, Node},
    transactions::{begin, transact, until_accepted},
    wait::{TIMEOUT, wait_for_text},
};

#[test]
fn a_takeover_and_a_partial_deletion_name_what_has_ended() {
    let directory = Directory::new("audit-requests");
    let settings = ["listeners=PLAINTEXT://127.0.0.1:0", "admin.listener=", "audit.enable=true"];
    let node = Node::start_with(&directory.0.join("data"), &settings);
    let run = |command: &str| node.shell(&format!("chronik {command}"), &directory.0).text;
    run("topic create orders old -p 1");

    // Only the last of these producers finds an open transaction.
    transact(&node, "finished", ("orders", "a"), 0, || Some(true));
    transact(&node, "finished", ("orders", "b"), 0, || Some(true));
    begin(&node, "service", 0);
    begin(&node, "service", 0);

    tokio::runtime::Runtime::new().unwrap().block_on(async {
        let bootstrap = vec![HostPort::parse(&node.address).unwrap()];
        let connection = ConnectionOptions::new("test", TIMEOUT);
        let client =
            Client::connect(&Env::real(), Options { bootstrap, connection }).await.unwrap();
        let broker = client.any().await.unwrap();

        // An application that assigns its partitions itself commits like a seek.
        let partitions = vec![OffsetCommitRequestPartition::default()];
        let topic =
            OffsetCommitRequestTopic { name: "orders".into(), partitions, ..Default::default() };
        let commit = OffsetCommitRequest {
            group_id: "flink".into(),
            topics: vec![topic],
            ..Default::default()
        };
        client.committed_offsets(&["flink".to_owned()]).await.unwrap();
        until_accepted(async || {
            let reply = broker.call_up_to(9, &commit, TIMEOUT).await.unwrap();
            (reply.decode().unwrap().topics[0].partitions[0].error_code, ())
        })
        .await;

        let topic_names = vec!["missing".into(), "old".into()];
        let deletion =
            DeleteTopicsRequest { topic_names, timeout_ms: 10_000, ..Default::default() };
        broker.call_up_to(5, &deletion, TIMEOUT).await.unwrap();
    });

    let partial =
        r#""action":"delete topic missing,old","outcome":"partial","detail":"delete topic old""#;
    let log = wait_for_text("the audit log", partial, || run("consume __chronik_audit --all"));
    assert_eq!(log.matches("by taking over").count(), 1, "{log}");
    assert!(log.contains(r#"by taking over transactional ID service","outcome":"done""#), "{log}");
    assert!(!log.contains("flink"), "{log}");
}
