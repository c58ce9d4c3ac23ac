//! Mirrors, with a second node as the source.

use serde_json::{Value, json};

use super::Browser;
use crate::program::Node;

const SASL: [&str; 5] = [
    "listeners=SASL_PLAINTEXT://127.0.0.1:0",
    "sasl.enabled.mechanisms=SCRAM-SHA-512",
    "bootstrap.scram.credentials=SCRAM-SHA-512=[name=admin,password=s3cret]",
    "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    "super.users=User:admin",
];
const LOGIN: &str = "-X security.protocol=SASL_PLAINTEXT -X sasl.mechanism=SCRAM-SHA-512 \
    -X sasl.username=admin -X sasl.password=s3cret";

fn run(node: &Node, browser: &Browser, command: &str) {
    let output = node.shell(command, &browser.directory.0);
    assert_eq!(output.code, 0, "{command}: {}", output.text);
}

/// Starts a source whose topic `a` has three records and `b` none, and mirrors it as `old`.
fn start_source(browser: &Browser, options: &str) -> Node {
    let source = Node::start(&browser.directory.0.join("source"));
    run(
        &source,
        browser,
        "chronik topic create a -p 1 && chronik topic create b -p 2 && seq 3 | chronik produce a",
    );
    let create =
        format!("chronik mirror create old --from {} --no-check {options}", source.address);
    run(&browser.node, browser, &create);
    source
}

fn status(browser: &Browser, path: &str) -> u16 {
    browser.send("GET", path, &Value::Null).status
}

#[test]
fn a_mirror_is_described_until_after_its_failover() {
    let browser = Browser::start("console-mirror", &[]);
    assert_eq!(browser.get("/mirrors"), json!({"rows": [], "unavailable": null}));
    for path in ["/mirrors/old", "/mirrors/old/topics", "/mirrors/old/cutover"] {
        assert_eq!(status(&browser, path), 404, "{path}");
    }
    let source = start_source(&browser, "");
    let is_copied = |row: &Value| row["topics"] == 2 && row["copied_percent"] == 100.0;
    let list = browser.wait("/mirrors", |list| is_copied(&list["rows"][0]));
    let row = &list["rows"][0];
    assert_eq!(
        (&row["state"], &row["lag"], &row["fault"]),
        (&json!("copying"), &json!(0), &Value::Null)
    );
    let page = browser.get("/mirrors/old/topics?sort=topic&descending=true&limit=1");
    assert_eq!((&page["matched"], &page["rows"][0]["partitions"]), (&json!(2), &json!(2)));
    assert_eq!(browser.get("/mirrors/old/topics?search=A")["rows"][0]["topic"], "a");
    assert_eq!(browser.get("/mirrors/old/topics?with_lag=true")["matched"], 0);
    assert_eq!(browser.get("/topics/a/mirror")["mirror"], "old");
    assert_eq!(browser.get("/topics/c/mirror")["mirror"], Value::Null);
    browser.wait("/mirrors/old/cutover", |cutover| cutover["obstacles"] == json!([]));

    drop(source);
    assert_eq!(browser.get("/mirrors/old/cutover")["obstacles"], json!([]), "the result is reused");
    let detail = browser.wait("/mirrors/old", |detail| detail["summary"]["fault"].is_string());
    assert_eq!(detail["summary"]["state"], "copying", "a check promotes nothing");
    assert_eq!(detail["causes"][0]["kind"], "source_unreachable");
    assert_ne!(detail["causes"][0]["remedy"], "");
    browser.wait("/mirrors/old/cutover", |cutover| {
        cutover["obstacles"][0]["kind"] == "source_unreachable"
    });
    let is_linked = |problem: &Value| problem["page"] == "/mirrors/old";
    browser.wait("/overview", |overview| {
        overview["problems"].as_array().unwrap().iter().any(is_linked)
    });

    run(&browser.node, &browser, "chronik mirror failover old --yes");
    let detail = browser.wait("/mirrors/old", |detail| detail["summary"]["state"] == "promoted");
    assert_eq!(
        (&detail["failover"]["topics"], &detail["failover"]["lost_records"]),
        (&json!(2), &json!(0))
    );
    assert_eq!(browser.get("/topics/a/mirror")["mirror"], Value::Null);
}

#[test]
fn mirrors_require_the_rights_of_the_user() {
    let mut browser = Browser::start("console-mirror-rights", &SASL);
    let _source = start_source(&browser, LOGIN);
    browser.log_in("admin", "s3cret");
    browser.wait("/topics/a/mirror", |topic| topic["mirror"] == "old");
    browser.get("/mirrors/old/cutover");
    browser.change(
        "POST",
        "/acls",
        &json!({"user": "ann", "operations": ["describe"], "resource": "cluster"}),
    );
    for user in ["ann", "ben"] {
        browser.change("POST", "/users", &json!({"user": user, "password": "x"}));
    }
    assert_eq!(browser.log_in("ann", "x").status, 200);
    assert_eq!(browser.get("/mirrors/old/topics")["rows"][0]["topic"], "a");
    assert_eq!(status(&browser, "/mirrors/old/cutover"), 403);
    assert_eq!(browser.log_in("ben", "x").status, 200);
    for path in ["/mirrors", "/mirrors/old", "/mirrors/old/topics", "/mirrors/old/cutover"] {
        assert_eq!(status(&browser, path), 403, "{path}");
    }
    assert_eq!(browser.get("/topics/a/mirror")["mirror"], Value::Null);
}
