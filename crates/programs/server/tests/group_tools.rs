//! Commands, console and metrics for consumer, share and streams groups. With `BROKER=kafka`, the tests of commands run
//! against Apache Kafka.

use std::{
    io::{BufRead, BufReader, Read, Write},
    net::TcpStream,
    process::{Command, Stdio},
};

use chronik_client::{Client, ConnectionOptions, Options, Outcome, ShareConsumer, ShareOptions};
use chronik_env::Env;
use chronik_protocol::messages::{
    ConsumerGroupHeartbeatRequest, HeartbeatTopicPartitions, StreamsGroupHeartbeatRequest,
    StreamsGroupHeartbeatSubtopology, StreamsGroupHeartbeatTopology, StreamsTopicInfo,
};
use chronik_types::{ErrorCode, HostPort};
use serde_json::{Value, json};
use tokio::runtime::Runtime;

use crate::{
    console::Browser,
    monitoring::scrape,
    process::SpawnGuarded as _,
    program::{Directory, Node},
    transcripts::is_kafka,
    wait::{TIMEOUT, wait_for, wait_for_text, wait_until},
};

/// Commands and requests for a node.
pub struct Tools<'n> {
    pub node: &'n Node,
    pub directory: &'n Directory,
    pub client: Client,
    pub runtime: Runtime,
}

impl<'n> Tools<'n> {
    pub fn new(node: &'n Node, directory: &'n Directory) -> Self {
        let runtime = Runtime::new().unwrap();
        let bootstrap = vec![HostPort::parse(&node.address).unwrap()];
        let options = Options { bootstrap, connection: ConnectionOptions::new("app", TIMEOUT) };
        let client = runtime.block_on(Client::connect(&Env::real(), options)).unwrap();
        Self { node, directory, client, runtime }
    }

    pub fn run(&self, command: &str) -> String {
        let output = self.node.shell(command, &self.directory.0);
        assert_eq!(output.code, 0, "{command}: {}", output.text);
        output.text
    }

    /// Runs a command once. Its output, with single spaces, must contain a text.
    #[track_caller]
    pub fn expect(&self, command: &str, text: &str) {
        // Apache Kafka shows changes some time after it has confirmed them.
        if is_kafka() {
            return self.retry_until(command, text);
        }
        let output = self.words(command);
        assert!(output.contains(text), "{command} lacks {text:?}: {output}");
    }

    /// Repeats a command, also after failures, until its output, with single spaces, contains a text.
    #[track_caller]
    pub fn retry_until(&self, command: &str, text: &str) {
        wait_for_text(command, text, || self.words(command));
    }

    fn words(&self, command: &str) -> String {
        let output = self.node.shell(command, &self.directory.0).text;
        output.split_whitespace().collect::<Vec<_>>().join(" ")
    }

    pub fn describe(&self, group: &str) -> Value {
        serde_json::from_str(&self.run(&format!("chronik group describe {group} -f json"))).unwrap()
    }

    /// A heartbeat of a member of the consumer group `billing`.
    fn consume(&self, member: &mut Member) {
        let request = ConsumerGroupHeartbeatRequest {
            group_id: "billing".into(),
            member_id: member.id.into(),
            member_epoch: member.epoch,
            rebalance_timeout_ms: 300_000,
            subscribed_topic_names: Some(vec!["orders".into(), "typo".into()]),
            server_assignor: Some("range".into()),
            topic_partitions: Some(member.owned.clone()),
            ..Default::default()
        };
        let call = async { self.client.coordinator("billing").await?.call(&request).await };
        let reply = self.runtime.block_on(call).unwrap();
        let response = reply.decode().unwrap();
        if is_served(response.error_code) {
            member.epoch = response.member_epoch;
            member.owned =
                response.assignment.map_or(member.owned.clone(), |new| new.topic_partitions);
        }
    }

    /// A heartbeat of the member of the streams group `counter`. Returns whether it has received tasks.
    fn stream(&self, epoch: &mut i32) -> bool {
        let part = StreamsGroupHeartbeatSubtopology {
            subtopology_id: "0".into(),
            source_topics: vec!["clicks".into()],
            state_changelog_topics: vec![StreamsTopicInfo {
                name: "counter-changelog".into(),
                ..Default::default()
            }],
            ..Default::default()
        };
        let mut request = StreamsGroupHeartbeatRequest {
            group_id: "counter".into(),
            member_id: "m".into(),
            member_epoch: *epoch,
            ..Default::default()
        };
        if *epoch == 0 {
            request.rebalance_timeout_ms = 300_000;
            request.process_id = Some("p".into());
            request.topology =
                Some(StreamsGroupHeartbeatTopology { epoch: 0, subtopologies: vec![part] });
            request.active_tasks = Some(Vec::new());
            request.standby_tasks = Some(Vec::new());
            request.warmup_tasks = Some(Vec::new());
        }
        let call = async { self.client.coordinator("counter").await?.call(&request).await };
        let reply = self.runtime.block_on(call).unwrap();
        let response = reply.decode().unwrap();
        if is_served(response.error_code) {
            *epoch = response.member_epoch;
        }
        response.active_tasks.is_some_and(|tasks| !tasks.is_empty())
    }
}

#[derive(Default)]
struct Member {
    id: &'static str,
    epoch: i32,
    owned: Vec<HeartbeatTopicPartitions>,
}

fn is_served(code: i16) -> bool {
    let code = ErrorCode::from_code(code).unwrap();
    assert!(!code.is_error() || code.is_retriable(), "{code}");
    !code.is_error()
}

#[test]
fn commands_explain_each_type_of_group() {
    let directory = Directory::new("group-types");
    let data = directory.0.join("data");
    let node = if is_kafka() { Node::start_kafka(&data) } else { Node::start(&data) };
    let tools = Tools::new(&node, &directory);
    explain_consumer_group(&tools);
    explain_streams_group(&tools);
    explain_share_group(&tools);
    let list = r"chronik group list --type share,streams -f '%{group}=%{kind}\n' | sort";
    assert_eq!(tools.run(list), "counter=streams\nworkers=share\n");
    tools.expect("chronik consume orders --share billing", "billing: the group has another type");
    tools.expect("chronik group seek billing --share --to end", "is a consumer group, not a share");
}

fn explain_consumer_group(tools: &Tools<'_>) {
    tools.run("chronik topic create orders -p 2");
    tools.expect("chronik group seek billing --topic orders --to start --yes", "Moved group");
    let [mut first, mut second] = ["a", "b"].map(|id| Member { id, ..Member::default() });
    wait_until("the first member has partitions", || {
        tools.consume(&mut first);
        !first.owned.is_empty()
    });
    wait_until("the second member has joined", || {
        tools.consume(&mut second);
        second.epoch > first.epoch
    });
    let why = "chronik why group billing";
    tools.expect(why, "app (127.0.0.1) has not revoked partitions that other members wait for.");
    tools.expect(why, "The subscribed topic typo does not exist.");
    let describe = "chronik group describe billing";
    tools.expect(describe, &format!("{} orders:0-1 orders:0 app", first.epoch));
    tools.expect(describe, &format!("{} none orders:1", second.epoch));
    let group = tools.describe("billing");
    assert_eq!([&group["kind"], &group["state"]], ["consumer", "Reconciling"]);
    assert_eq!(group["members"][1]["target"], json!([{"topic": "orders", "partitions": [1]}]));
    wait_until("the second member has partitions", || {
        tools.consume(&mut first);
        tools.consume(&mut second);
        !second.owned.is_empty()
    });
    tools.expect(describe, "orders:1 same");
    assert!(!tools.run(why).contains("revoked"));
    tools.expect("chronik group list", "billing Stable 2 0 0 s consumer");
    tools.expect("chronik group seek billing --to end --yes", "the group has members");
    tools.expect(
        "chronik group forget billing --topic orders --yes",
        "members of the group read the topic",
    );
}

fn explain_streams_group(tools: &Tools<'_>) {
    tools.run("chronik config set group/counter streams.initial.rebalance.delay.ms=0");
    let mut epoch = 0;
    wait_until("the member has joined without tasks", || !tools.stream(&mut epoch) && epoch > 0);
    tools.expect("chronik why group counter", "The source topic clicks does not exist.");
    tools.run("chronik topic create clicks -p 2");
    wait_until("the member has tasks", || tools.stream(&mut epoch));
    let tables =
        "0_0,0_1 same SUBTOPOLOGY READS REPARTITIONS TO CHANGELOGS 0 clicks - counter-changelog";
    tools.expect("chronik group describe counter", tables);
    tools.expect("chronik why group counter", "No cause found.");
    let assignment = &tools.describe("counter")["members"][0]["assignment"];
    assert_eq!(*assignment, json!([{"topic": "clicks", "partitions": [0, 1]}]));
}

fn explain_share_group(tools: &Tools<'_>) {
    tools.run("chronik topic create jobs -p 1 && seq 3 | chronik produce jobs");
    tools.expect("chronik group seek workers --share --topic jobs --to 1 --yes", "Moved group");
    tools.expect("chronik topic describe jobs", "workers 2");
    // The reader has ended before the first record, which must therefore return.
    tools.run("trap '' PIPE; { while echo 2>/dev/null; do :; done; chronik consume jobs --share workers; } | true");
    assert_eq!(tools.run("chronik consume jobs --share workers -n 1"), "2\n");
    tools.run("chronik config set group/workers errors.deadletterqueue.topic.name=dlq.jobs");
    tools.expect("chronik why group workers", "The dead-letter topic dlq.jobs does not exist.");
    tools.run("chronik topic create dlq.jobs");
    tools.expect("chronik why group workers", "dlq.jobs does not accept dead letters.");
}

#[test]
fn a_blocked_output_keeps_its_locks_and_a_signal_releases_them() {
    let directory = Directory::new("share-blocked");
    let short_locks = [
        "group.share.min.record.lock.duration.ms=1000",
        "group.share.record.lock.duration.ms=3000",
    ];
    let browser = Browser::start("share-blocked-node", &short_locks);
    let tools = Tools::new(&browser.node, &directory);
    tools.run("chronik topic create jobs -p 1 && seq -f %05000g 100 | chronik produce jobs");
    let mut worker = Command::new(env!("CARGO_BIN_EXE_chronik"))
        .env_clear()
        .args([
            "consume",
            "jobs",
            "--share",
            "workers",
            "--from",
            "start",
            "-b",
            &browser.node.address,
        ])
        .stdout(Stdio::piped())
        .spawn_guarded();
    // Fewer than 100 records are renewed at each third of their lock, so this takes longer than a lock.
    let renewed = |text: &str| {
        let prefix = r#"chronik_share_acknowledgements_total{type="renew"} "#;
        text.lines().find_map(|line| line.strip_prefix(prefix)?.parse::<u64>().ok()).unwrap()
    };
    wait_for("renewed locks", || renewed(&scrape(&browser, &[])), |count| *count > 300);
    scrape(&browser, &["chronik_share_expired_locks_total 0"]);
    tools.run(&format!("kill {}", worker.id()));
    assert!(worker.wait().unwrap().success());
    let lines = BufReader::new(worker.stdout.take().unwrap()).lines().map(Result::unwrap);
    let printed = lines.filter(|line| line.len() == 5000).count() as u64;
    // The pipe can have accepted the last record without its line break.
    let lag = tools.describe("workers")["lag"].as_u64().unwrap();
    assert!(printed > 0 && (100..=101).contains(&(printed + lag)), "{printed} printed, {lag} left");
    assert_eq!(browser.get("/groups/workers/queue")["total"]["in_flight"], 0);
}

#[test]
fn the_state_of_a_queue_is_in_the_console_the_metrics_and_the_problems() {
    let browser = Browser::start(
        "queue-state",
        &["group.share.max.size=1", "group.share.max.share.sessions=1"],
    );
    let tools = Tools::new(&browser.node, &browser.directory);
    tools.run("chronik topic create jobs -p 1 && seq 300 | chronik produce jobs");
    let settings = json!({"set": {
        "share.auto.offset.reset": "earliest",
        "share.partition.max.record.locks": "100",
        "errors.deadletterqueue.topic.name": "dlq.jobs",
    }});
    browser.change("PATCH", "/groups/workers/settings", &settings);
    let consumer = tools.runtime.block_on(async {
        let options = ShareOptions { max_records: 100, is_exact: true };
        let joined =
            ShareConsumer::join(&tools.client, "workers", vec!["jobs".to_owned()], options);
        let mut consumer = joined.await.unwrap();
        let records = consumer.next().await.unwrap();
        consumer.acknowledge(&records[1..2], Outcome::Reject);
        consumer.acknowledge(&records[2..4], Outcome::Release);
        consumer.acknowledge(&records[4..10], Outcome::Accept);
        consumer.commit().await.unwrap();
        assert_eq!(consumer.take_confirmations().confirmed, 9);
        consumer
    });
    let total = json!({"waiting": 202, "in_flight": 91, "retried": 2, "dead": 1});
    let group = browser
        .wait("/groups/workers", |group| group["queue"]["total"] == total && group["lag"] == 293);
    assert_eq!(group["members"][0]["assignment"], json!([{"topic": "jobs", "partitions": [0]}]));
    browser.wait("/groups", |list| {
        list["rows"][0]["kind"] == "share" && list["rows"][0]["lag"] == 293
    });
    let console = format!("--console {}", browser.url());
    tools.retry_until(
        &format!("chronik group describe workers {console}"),
        "202 waiting, 91 in flight, 2 retried, 1 dead",
    );
    for finding in ["Dead letters of jobs-0 cannot", "the lock window is full", "retries 2 records"]
    {
        tools.retry_until(&format!("chronik why group workers --for 0s {console}"), finding);
    }
    let lines = [
        r#"chronik_groups{type="share",state="Stable"} 1"#,
        r#"chronik_group_lag_records{group="workers",topic="jobs"} 293"#,
        "chronik_share_acquired_records_total 100",
        r#"chronik_share_acknowledgements_total{type="accept"} 6"#,
        r#"chronik_share_acknowledgements_total{type="release"} 2"#,
        r#"chronik_share_acknowledgements_total{type="reject"} 1"#,
        r#"chronik_share_dead_letters_total{result="dropped"} 1"#,
        "chronik_share_sessions 1",
        r#"chronik_problems{kind="dead_letters_failing",severity="notice"} 1"#,
    ];
    let text = scrape(&browser, &lines);
    assert!(!text.contains("chronik_group_rebalances_total{type=\"share\"} 0"), "{text}");
    tools.retry_until("chronik events --about group/workers", "because app (127.0.0.1) joined");

    tools.runtime.block_on(async {
        let joined = ShareConsumer::join(
            &tools.client,
            "others",
            vec!["jobs".to_owned()],
            ShareOptions::default(),
        );
        let mut refused = joined.await.unwrap();
        tokio::spawn(async move { refused.next().await.map(|_| ()) });
    });
    tools.retry_until("chronik cluster health", "Node 1 refuses members of share groups");

    let seek = json!({"to": "end"});
    assert_ne!(browser.send("POST", "/groups/workers/seek", &seek).status, 200);
    tools.runtime.block_on(consumer.close());
    browser.change("POST", "/groups/workers/seek", &seek);
    assert_eq!(browser.get("/groups/workers")["lag"], 0);
    browser.change("DELETE", "/groups/workers/topics/jobs", &Value::Null);
    assert_eq!(browser.get("/groups/workers")["partitions"], json!([]));
}

#[test]
fn topics_that_a_user_may_not_describe_stay_hidden() {
    let [authorizer, _] = crate::program::SETTINGS;
    let browser =
        Browser::start("queue-rights", &[authorizer, "allow.everyone.if.no.acl.found=true"]);
    let tools = Tools::new(&browser.node, &browser.directory);
    tools.run("chronik topic create jobs secret -p 1 && chronik produce jobs 1 && chronik produce secret 1");
    let seek = "chronik group seek workers --share --topic jobs --topic secret --to start --yes";
    tools.expect(seek, "Moved group");
    let _member = tools.runtime.block_on(async {
        let topics = vec!["jobs".to_owned(), "secret".to_owned()];
        let joined = ShareConsumer::join(&tools.client, "workers", topics, ShareOptions::default());
        let mut member = joined.await.unwrap();
        let mut records = 0;
        while records < 2 {
            records += member.next().await.unwrap().len();
        }
        member
    });
    tools.run("chronik acl grant '*' all topic:secret --deny");
    tools.expect("chronik group describe workers", "Stable, unknown members, 1 record behind");
    assert!(!tools.run("chronik why group workers").contains("no members"));
    let group = browser.get("/groups/workers");
    assert_eq!(group["queue"]["total"]["in_flight"], 1);
    assert!(!group.to_string().contains("secret"), "{group}");
}

#[test]
fn doctor_names_a_client_whose_requests_are_too_old() {
    let directory = Directory::new("old-client");
    let node = Node::start(&directory.0.join("data"));
    let tools = Tools::new(&node, &directory);
    let mut stream = TcpStream::connect(&node.address).unwrap();
    // The header of OffsetCommit 1.
    stream.write_all(b"\0\0\0\x11\0\x08\0\x01\0\0\0\0\0\x07billing").unwrap();
    assert_eq!(stream.read(&mut [0]).unwrap(), 0);
    let finding =
        r#"Client "billing" at 127.0.0.1 sent OffsetCommit in version 1; supported are 2 to"#;
    tools.retry_until("chronik doctor", finding);
}
