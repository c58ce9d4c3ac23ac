//! Changes in the audit log and the event log of a real node.

mod classes;
mod requests;
mod shutdown;

use serde_json::{Value, json};

use crate::console::Browser;
use crate::program::free_port;
use crate::wait::{wait_for, wait_for_text};

const PASSWORD: &str = "not-in-any-log";
const READ_AUDIT_LOG: &str = r"consume __chronik_audit --all -q -f '%s\n'";

/// A node with logins and an audit log. All commands are those of the user `ann`.
struct Audited(Browser);

impl Audited {
    fn start() -> Self {
        let user =
            format!("bootstrap.scram.credentials=SCRAM-SHA-512=[name=ann,password={PASSWORD}]");
        let registry = format!("schema.registry.listener=127.0.0.1:{}", free_port());
        let settings = [
            "listeners=SASL_PLAINTEXT://127.0.0.1:0",
            "sasl.enabled.mechanisms=SCRAM-SHA-512",
            "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
            "super.users=User:ann",
            "audit.enable=true",
            user.as_str(),
            registry.as_str(),
        ];
        Self(Browser::start("audit", &settings))
    }

    fn try_run(&self, command: &str) -> Result<String, String> {
        let command = format!(
            "CHRONIK_USER_PASSWORD={PASSWORD} chronik {command} -X security.protocol=SASL_PLAINTEXT \
             -X sasl.mechanism=SCRAM-SHA-512 -X sasl.username=ann -X sasl.password={PASSWORD}"
        );
        let output = self.0.node.shell(&command, &self.0.directory.0);
        if output.code == 0 { Ok(output.text) } else { Err(output.text) }
    }

    fn run(&self, command: &str) {
        if let Err(error) = self.try_run(command) {
            panic!("{command}: {error}");
        }
    }

    /// Repeats a command, also after failures, until its output has all texts, and returns that output.
    fn retry_until(&self, command: &str, texts: &[String]) -> String {
        let observe = || {
            let (Ok(output) | Err(output)) = self.try_run(command);
            let missing = texts.iter().find(|text| !output.contains(text.as_str()));
            (missing, output)
        };
        let what = format!("no missing text in the output of {command}");
        let (_, output) = wait_for(&what, observe, |(missing, _)| missing.is_none());
        output
    }

    /// Waits until each action has a record and an event. Returns the audit log and the event log.
    fn wait_for_changes(&self, actions: &[&str]) -> [String; 2] {
        let records: Vec<_> = actions.iter().map(|action| record(action, "done")).collect();
        let events: Vec<_> =
            actions.iter().map(|action| format!("User:ann requested to {action}.")).collect();
        [self.retry_until(READ_AUDIT_LOG, &records), self.retry_until("events", &events)]
    }
}

fn record(action: &str, outcome: &str) -> String {
    format!(
        r#""principal":"User:ann","address":"127.0.0.1","action":"{action}","outcome":"{outcome}""#
    )
}

#[test]
fn deletions_leave_a_record_and_an_event_with_their_user() {
    let node = Audited::start();
    for command in [
        "topic create orders payments -p 1",
        "produce orders one",
        "topic trim orders --before end --yes",
        "group seek billing --topic orders --topic payments --to end --yes",
        "group forget billing --topic orders --yes",
        "group delete billing --yes",
        "group seek workers --share --topic orders --to end --yes",
        "group forget workers --topic orders --yes",
    ] {
        node.run(command);
    }
    node.wait_for_changes(&[
        "delete records of orders-0 before offset 1",
        "delete offsets of group billing in orders",
        "delete group billing",
        "move offsets of group workers in orders",
        "delete offsets of group workers in orders",
    ]);

    let seek = "move offsets of group billing in orders-0 to offset 1,payments-0 to offset 0";
    node.retry_until(READ_AUDIT_LOG, &[record(seek, "done")]);

    node.run("topic alter payments -c retention.ms=1000 --yes");
    node.retry_until(READ_AUDIT_LOG, &["alter config of topic/payments retention.ms".to_owned()]);

    node.run("topic delete payments --yes");
    node.retry_until(READ_AUDIT_LOG, &[record("delete topic payments", "done")]);
    node.retry_until("events", &["Topic payments was deleted. Requested by User:ann.".to_owned()]);
}

#[test]
fn the_first_trim_of_a_cluster_without_an_audit_log_has_an_event() {
    let browser = Browser::start("trim-event", &[]);
    let run = |command: &str| browser.node.shell(command, &browser.directory.0);
    assert_eq!(run("chronik topic create orders -p 1 && chronik produce orders one && chronik topic trim orders --before end --yes").code, 0);

    let event = "requested to delete records of orders-0";
    wait_for_text("the events", event, || run("chronik events").text);
}

#[test]
fn changes_of_rights_are_recorded_without_passwords_and_dry_runs() {
    let node = Audited::start();
    for command in [
        "quota set user/only-tried request_percentage=50 --dry-run",
        "user create ben",
        "quota set user/ben request_percentage=50",
        "acl grant ben read topic:orders",
        "acl revoke ben read --yes",
        "role create payments",
        "role add payments Group:devs",
        "role delete payments --yes",
        "user delete ben --yes",
    ] {
        node.run(command);
    }

    let logs = node.wait_for_changes(&[
        "alter user ben",
        "alter user ben (delete password)",
        "delete acl Allow User:ben Read Topic:orders (Literal) from *",
        "alter quota user/ben request_percentage",
        "add acl Allow User:ben Read Topic:orders (Literal) from *",
        "create role payments",
        "alter role payments: add Group:devs",
        "delete role payments",
    ]);
    for log in logs {
        assert!(!log.contains(PASSWORD) && !log.contains("only-tried"), "{log}");
    }
}

#[test]
fn the_trims_of_kafka_streams_do_not_fill_the_logs() {
    let node = Audited::start();
    node.run("topic create app-repartition last-repartition -p 1");
    for topic in ["app-repartition", "app-repartition", "app-repartition", "last-repartition"] {
        node.run(&format!("produce {topic} one"));
        node.run(&format!("topic trim {topic} --before end --yes"));
    }

    for log in node.wait_for_changes(&["delete records of last-repartition"]) {
        assert_eq!(log.matches("delete records of app-repartition").count(), 1, "{log}");
    }
}

#[test]
fn changes_over_http_have_the_user_of_the_session() {
    let node = Audited::start();
    node.run("topic create orders -p 1");
    node.run("produce orders one");
    let login = node.0.send("POST", "/login", &json!({"user": "ann", "password": PASSWORD}));
    let cookie = login.head.lines().find_map(|line| line.strip_prefix("set-cookie: ")).unwrap();
    let cookie = cookie.split(';').next().unwrap();
    let host = node.0.url().replace("http://", "");
    let headers = format!(
        "Host: {host}\r\nCookie: {cookie}\r\nX-Chronik: 1\r\nContent-Type: application/json\r\n"
    );
    let post = |path: &str, body: Value| {
        node.0.request(&format!("POST /api/v1{path}"), &headers, &body.to_string()).status
    };

    assert_eq!(node.0.request("PUT /loglevel", &headers, "warn").status, 200);
    assert_eq!(post("/topics/orders/trim", json!({"before": {"0": 1}})), 200);
    node.wait_for_changes(&["set log level warn", "delete records of orders-0 before offset 1"]);

    assert_ne!(post("/topics", json!({"topic": "orders", "partitions": 1, "replicas": 1})), 200);
    node.retry_until(READ_AUDIT_LOG, &[record("create topic orders", "unchanged")]);

    let schema = json!({"format": "AVRO", "text": "\"string\""});
    assert_eq!(post("/subjects/orders-value/versions", schema), 200);
    let action = "schema registry: registered version 1 with ID 1 (orders-value)";
    node.retry_until(READ_AUDIT_LOG, &[record(action, "done")]);
    node.retry_until("events", &[format!("User:ann changed the {action}.")]);
}
