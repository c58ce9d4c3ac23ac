//! Metrics by topic and group, and the history in the console, at a real node.

use std::time::SystemTime;

use serde_json::{Value, json};

use crate::console::Browser;
use crate::wait::{wait_for, wait_for_text};

/// A node on which the group `billing` has read one of three records.
fn start(name: &str, settings: &[&str]) -> Browser {
    let browser = Browser::start(name, settings);
    shell(&browser, "chronik topic create orders -p 1 && seq 3 | chronik produce orders");
    shell(&browser, "chronik consume orders -g billing --from start -n 1");
    browser
}

fn shell(browser: &Browser, command: &str) {
    let output = browser.node.shell(command, &browser.directory.0);
    assert_eq!(output.code, 0, "{command}: {}", output.text);
}

/// Repeats a scrape until it has these lines.
pub fn scrape(browser: &Browser, lines: &[&str]) -> String {
    let scrape = || {
        let response = browser.request("GET /metrics", "Host: localhost\r\n", "");
        String::from_utf8(response.body).unwrap()
    };
    wait_for(&format!("{lines:?}"), scrape, |text| {
        lines.iter().all(|line| text.lines().any(|found| found == *line))
    })
}

#[test]
fn a_scrape_has_the_lag_the_traffic_the_disk_and_the_process() {
    let browser = start("metrics", &[]);
    let lag = r#"chronik_group_lag_records{group="billing",topic="orders"}"#;
    let records = r#"chronik_topic_produced_records_total{topic="orders"} 3"#;
    let text = scrape(&browser, &[&format!("{lag} 2"), records]);
    for series in [
        r#"chronik_group_lag_seconds{group="billing""#,
        r#"chronik_topic_consumed_bytes_total{topic="orders""#,
        r#"chronik_topic_size_bytes{topic="orders""#,
        r#"chronik_responses_total{api="Produce",error="NONE""#,
        "chronik_disk_free_bytes{dir=",
        "chronik_build_info{version=",
        "process_cpu_seconds_total ",
        "process_resident_memory_bytes ",
        "process_open_fds ",
    ] {
        let line = text.lines().find(|line| line.starts_with(series));
        let value = line.and_then(|line| line.rsplit(' ').next()?.parse::<f64>().ok());
        assert!(value > Some(0.0), "{series}\n{text}");
    }
    assert!(!text.contains("partition=\""), "{text}");
    shell(&browser, "chronik group seek billing --to end --yes");
    let seconds = r#"chronik_group_lag_seconds{group="billing",topic="orders"} 0.0"#;
    scrape(&browser, &[&format!("{lag} 0"), seconds]);

    // An unread marker must not become older until the alert fires.
    crate::transactions::begin(&browser.node, "payments", 0);
    shell(&browser, "chronik transaction abort payments --yes");
    shell(&browser, "chronik group seek billing --to 4 --yes");
    scrape(&browser, &[&format!("{lag} 1"), seconds]);
}

#[test]
fn keys_select_the_series() {
    let keys = ["admin.metrics.partitions.enable=true", "admin.metrics.series.max=0"];
    let other = r#"{group="(other)",topic="(other)",partition="(other)"} 2"#;
    let line = format!("chronik_group_partition_lag_records{other}");
    let text = scrape(&start("metrics-keys", &keys), &[&line]);
    assert!(!text.contains("orders") && !text.contains("billing"), "{text}");
}

#[test]
fn a_new_console_shows_the_history_of_the_summaries() {
    let browser = start("console-history", &[]);
    let now = SystemTime::UNIX_EPOCH.elapsed().unwrap().as_millis() as i64;
    // The rebalance has created the event log.
    let events = || browser.node.shell("chronik events", &browser.directory.0).text;
    wait_for_text("the events", "billing", events);
    for minutes in [300, 30] {
        let summary = json!({
            "time_ms": now - minutes * 60_000, "node": 7, "produced_bytes": 6_000, "consumed_bytes": 0,
            "produced_records": 600, "topics": {"orders": {"produced_records": 600}},
            "groups": {"billing": {"lag": minutes}},
        });
        let produce = "chronik produce __chronik_history -X client.id=__admin_client";
        shell(&browser, &format!("echo '{summary}' | {produce}"));
    }
    let has =
        |series: &Value, value: i64| series["values"].as_array().unwrap().contains(&json!(value));
    browser.wait("/topics/orders", |topic| has(&topic["records_in"]["series"], 10));
    assert!(has(&browser.get("/groups/billing")["lag_history"], 30));
    assert!(has(&browser.get("/groups/billing?hours=24")["lag_history"], 300));
    assert!(has(&browser.get("/overview")["records_in"]["series"], 10));
}
