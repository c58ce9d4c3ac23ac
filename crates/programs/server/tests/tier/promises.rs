//! The promises of deletions, trims and restores, where they meet other features.

use std::fs;

use chronik_client::{Client, ConnectionOptions, Options};
use chronik_env::Env;
use chronik_protocol::messages::*;
use chronik_types::{ErrorCode, HostPort};

use super::undo::{LATE_UPLOADS, VALUES, with_orders};
use super::{Store, json};
use crate::mirror::Site;
use crate::transactions::{begin, until_accepted};
use crate::wait::TIMEOUT;

#[test]
fn a_plan_counts_the_records_that_a_failing_store_lacks() {
    let store = Store::new("plan-failing");
    let site = with_orders(&store, "plan-failing");
    site.expect("topic delete orders --dry-run", 0, "can bring it back");
    site.run("produce orders < <(seq 6 9)");
    let away = store.0.0.with_extension("away");
    fs::rename(&store.0.0, &away).unwrap();
    fs::write(&store.0.0, "not a directory").unwrap();

    let plan = site.expect("topic delete orders --dry-run", 0, "The backup lacks 4 offsets");
    assert!(plan.contains("store-plan-failing") && !plan.contains("bring it back"), "{plan}");
    site.expect("topic trim orders --before 7 --dry-run", 0, "The backup lacks 2 offsets");

    fs::remove_file(&store.0.0).unwrap();
    fs::rename(&away, &store.0.0).unwrap();
    site.retry_until("topic delete orders --dry-run", "can bring it back");
}

fn partitions(site: &Site, topic: &str) -> usize {
    json(site, &format!("topic describe {topic}"))["partitions"].as_array().unwrap().len()
}

#[test]
fn a_producer_creates_a_deleted_topic_with_its_old_partitions() {
    let store = Store::new("old-partitions");
    let site = store.start("old-partitions", &LATE_UPLOADS);
    site.run("topic create people -p 3 -c cleanup.policy=compact");
    site.run("produce people -K : < <(seq -f %g:old 9) && chronik topic delete people --yes");

    site.run("produce people -K : < <(seq -f %g:new 9)");
    assert_eq!(partitions(&site, "people"), 3);

    site.run("topic restore people --keep-newer --yes");
    let places = site.run("consume people --all -q -f '%k %p\\n' | sort -u | wc -l");
    assert_eq!(places.trim(), "9");
}

#[test]
fn a_restore_that_would_split_keys_is_refused_with_a_way_that_works() {
    let store = Store::new("split-keys");
    let site = store.start("split-keys", &LATE_UPLOADS);
    site.run("topic create people -p 3 -c cleanup.policy=compact");
    site.run("produce people -K : < <(seq -f %g:old 9) && chronik topic delete people --yes");
    site.run("topic create people -p 1 && chronik produce people -K : < <(seq -f %g:new 9)");

    let refusal = site.expect("topic restore people --keep-newer --yes", 1, "had 3 partitions");
    let steps: Vec<_> =
        refusal.split('`').filter_map(|part| part.strip_prefix("chronik ")).collect();
    assert_eq!(steps.len(), 4, "{refusal}");
    for step in steps {
        site.run(&format!("{step} --yes"));
    }

    let places = site.run("consume people --all -q -f '%k %p\\n' | sort -u | wc -l");
    assert_eq!(places.trim(), "9");
    assert_eq!(site.run("consume people --all -q --key 4 -f '%s,'"), "old,new,");
}

#[test]
fn a_group_gets_the_partitions_that_only_the_newer_topic_has() {
    let store = Store::new("more-partitions");
    let site = with_orders(&store, "more-partitions");
    site.run("topic delete orders --yes && chronik topic create orders -p 2");
    site.run("produce orders -p 1 newer && chronik topic restore orders --keep-newer --yes");

    let group = json(&site, "group describe billing");
    assert_eq!(group["partitions"][1]["committed"], 0, "{group}");
}

#[test]
fn a_plan_names_expired_records_and_a_setting_keeps_them() {
    let store = Store::new("expired");
    let site = store.start(
        "expired",
        &[&LATE_UPLOADS[..], &["log.retention.check.interval.ms=300000"]].concat(),
    );
    site.run("topic create orders -c retention.ms=1m && chronik produce orders < <(seq 5)");
    site.run("topic delete orders --yes");

    site.expect(
        "topic restore orders --dry-run",
        0,
        "5 of these offsets have passed their retention",
    );
    site.expect(
        "topic restore orders -c cleanup.policy=compact --yes",
        1,
        "cannot change cleanup.policy",
    );
    let restored = site.run("topic restore orders -c retention.ms=30d --yes");
    assert!(!restored.contains("passed their retention"), "{restored}");
    site.expect("config get topic/orders retention.ms", 0, "2592000000");
}

#[test]
fn the_old_retention_deletes_no_newer_record_unless_the_restore_chooses_it() {
    let store = Store::new("expired-newer");
    let site = store.start(
        "expired-newer",
        &[&LATE_UPLOADS[..], &["log.retention.check.interval.ms=300000"]].concat(),
    );
    site.run("topic create orders -c retention.ms=1m && chronik produce orders < <(seq 5)");
    site.run("topic delete orders --yes && chronik topic create orders");
    site.run("produce orders < <(seq 3)");

    site.expect(
        "topic restore orders --keep-newer --yes",
        1,
        "would delete newer records of orders",
    );
    site.expect(
        "topic restore orders --keep-newer -c retention.ms=1m --dry-run",
        0,
        "8 of these offsets have passed their retention",
    );
    site.expect(
        "topic restore orders --keep-newer -c retention.ms=1d --yes",
        0,
        "and retention.ms=",
    );
    assert_eq!(site.run("consume orders --all -q | wc -l").trim(), "8");
}

#[test]
fn the_name_of_an_earlier_restore_is_not_taken_for_a_later_one() {
    let store = Store::new("used-name");
    let site = with_orders(&store, "used-name");
    site.run("topic delete orders --yes && chronik topic restore orders --as saved --yes");
    site.expect("topic restore orders --as saved --yes", 0, "is restored");
    site.run("produce orders later && chronik topic delete orders --yes");

    let output = site.shell("chronik topic restore orders --as saved --yes");
    assert!(output.code != 0 && output.text.contains("The topic saved exists"), "{}", output.text);
}

#[test]
fn records_that_were_trimmed_within_a_batch_of_the_newer_topic_stay_deleted() {
    let store = Store::new("half-batch");
    let site = with_orders(&store, "half-batch");
    site.run("topic delete orders --yes && chronik topic create orders");
    crate::single_requests::produce_batch(&site, "orders", &["bad", "good"]);
    site.run("topic trim orders --before 1 --yes");

    site.run("topic restore orders --keep-newer --yes");

    assert_eq!(site.run(&format!("consume orders {VALUES}")), "0 1,1 2,2 3,3 4,4 5,6 good,");
}

#[test]
fn no_protection_ends_without_a_warning() {
    let store = Store::new("protection-ends");
    let site = with_orders(&store, "protection-ends");
    site.run(
        "topic delete orders --yes && chronik topic create orders -c deletion.protection=true",
    );
    site.run("topic restore orders --keep-newer --yes");
    site.expect("config get topic/orders deletion.protection", 0, "true");

    fs::write(
        site.directory.0.join("open.yaml"),
        "topics: [{name: orders, config: {deletion.protection: false}}]",
    )
    .unwrap();
    for command in [
        "config set topic/orders deletion.protection=false",
        "config unset topic/orders deletion.protection",
        "topic alter orders -c deletion.protection=false",
        "apply open.yaml",
    ] {
        site.expect(&format!("{command} --dry-run"), 0, "this ends the deletion.protection of");
    }

    site.run("config set cluster deletion.protection=true");
    site.expect(
        "config unset cluster deletion.protection --dry-run",
        0,
        "can end the deletion.protection",
    );
    assert!(!site.run("config unset topic/orders deletion.protection").contains("Warning"));
}

/// The response to a new transaction that adds `orders-0`.
fn add_to_new_transaction(site: &Site) -> Option<ErrorCode> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    runtime.block_on(async {
        let connection = ConnectionOptions::new("test", TIMEOUT);
        let bootstrap = vec![HostPort::parse(&site.node.address).unwrap()];
        let client =
            Client::connect(&Env::real(), Options { bootstrap, connection }).await.unwrap();
        let broker = client.any().await.unwrap();
        let init = InitProducerIdRequest {
            transactional_id: Some("retrying".into()),
            transaction_timeout_ms: 60_000,
            ..Default::default()
        };
        let producer = until_accepted(async || {
            let response = broker.call(&init).await.unwrap().decode().unwrap();
            (response.error_code, response)
        });
        let producer = producer.await;

        let add = AddPartitionsToTxnRequest {
            v3_and_below_transactional_id: "retrying".into(),
            v3_and_below_producer_id: producer.producer_id,
            v3_and_below_producer_epoch: producer.producer_epoch,
            v3_and_below_topics: vec![AddPartitionsToTxnTopic {
                name: "orders".into(),
                partitions: vec![0],
            }],
            ..Default::default()
        };
        let reply = broker.call_up_to(3, &add, TIMEOUT).await.unwrap();
        let topics = reply.decode().unwrap().results_by_topic_v3_and_below;
        ErrorCode::from_code(topics[0].results_by_partition[0].partition_error_code)
    })
}

#[test]
fn a_new_transaction_waits_while_a_topic_is_saved_and_adds_no_marker() {
    let store = Store::new("no-marker");
    let site = with_orders(&store, "no-marker");
    // The deletion waits for this transaction.
    begin(&site.node, "idle", 0);
    site.run("topic delete orders --yes > /dev/null 2>&1 &");
    crate::wait::wait_for_text("the deletion", "in progress", || {
        site.shell("chronik topic restore orders --dry-run").text
    });

    assert_eq!(add_to_new_transaction(&site), Some(ErrorCode::ConcurrentTransactions));
}

#[test]
fn a_plan_says_that_the_old_compaction_deletes_newer_records_without_a_key() {
    let store = Store::new("keyless-newer");
    let site = store.start("keyless-newer", &LATE_UPLOADS);
    site.run("topic create state -c cleanup.policy=compact && chronik produce state -k a 1");
    site.run("topic delete state --yes && chronik produce state keyless");

    site.expect("topic restore state --keep-newer --dry-run", 0, "DELETES records without a key");
}
