//! The protection of topics, and `chronik topic restore`.

use std::fs;

use serde_json::json;

use super::{BACKUP, Store, json};
use crate::{console::Browser, mirror::Site, transactions::transact};

/// With these, only a deletion or a trim uploads records within a test.
pub(super) const LATE_UPLOADS: [&str; 3] =
    [BACKUP, "remote.log.upload.interval.ms=900000", "remote.log.catalog.interval.ms=900000"];
pub(super) const VALUES: &str = "--all -q -f '%o %s,'";

pub(super) fn with_orders(store: &Store, name: &str) -> Site {
    add_orders(store.start(name, &LATE_UPLOADS))
}

fn add_orders(site: Site) -> Site {
    site.run("topic create orders -c retention.ms=30d && chronik produce orders < <(seq 5)");
    site.run("consume orders -g billing -n 3 --from start");
    site
}

fn committed(site: &Site, group: &str) -> serde_json::Value {
    json(site, &format!("group describe {group}"))["partitions"][0]["committed"].clone()
}

#[test]
fn a_protected_topic_is_neither_deleted_nor_trimmed() {
    let site = Site::start("protected", &[]);
    site.run("topic create orders -c deletion.protection=true && chronik produce orders first");
    site.run("topic create plain");
    fs::write(site.directory.0.join("none.yaml"), "topics: []").unwrap();

    for command in [
        "topic delete orders --yes",
        "topic delete orders --dry-run",
        "topic trim orders --before 1 --yes",
        "apply none.yaml --prune --yes",
    ] {
        let output = site.shell(&format!("chronik {command}"));
        assert!(
            output.code != 0 && output.text.contains("deletion.protection"),
            "{command}: {}",
            output.text
        );
    }
    site.expect("consume orders --all", 0, "first");

    site.run(
        "topic create plain --if-missing && chronik config set cluster deletion.protection=true",
    );
    site.expect("topic delete plain --dry-run", 1, "deletion.protection");
    site.run(
        "topic alter plain -c deletion.protection=false --yes && chronik topic delete plain --yes",
    );
}

#[test]
fn a_deleted_topic_returns_with_its_offsets_settings_positions_and_table() {
    let store = Store::new("undo");
    let site = with_orders(&store, "undo");
    site.run("topic alter orders -c table.enable=true && chronik table sync orders");
    site.run("produce orders 6");
    let records = site.records("orders");
    let old_id = json(&site, "topic describe orders")["id"].clone();

    site.expect("topic delete orders --yes", 0, "chronik topic restore orders");
    let deleted = json(&site, "topic list --deleted");
    assert_eq!((&deleted[0]["id"], &deleted[0]["records"]), (&old_id, &json!(6)), "{deleted}");
    site.expect(
        "topic restore orders --dry-run",
        0,
        "Group billing continues with 3 restored offsets",
    );
    assert_eq!(site.run("topic list -q"), "");

    site.expect("topic restore orders --yes", 0, "Restart the clients");
    assert_eq!(site.records("orders"), records);
    assert_eq!(committed(&site, "billing"), 3);
    assert_ne!(json(&site, "topic describe orders")["id"], old_id);
    site.expect("config get topic/orders retention.ms", 0, "2592000000");
    site.expect("topic restore orders --yes", 0, "is restored");

    site.expect("produce orders 7", 0, "offset 6");
    site.run("table sync orders");
    assert_eq!(json(&site, "table status orders")[0]["rows"], 7);

    // The second restore has objects of both earlier topics.
    site.run("topic delete orders --yes && chronik topic restore orders --yes");
    assert_eq!(site.run(&format!("consume orders {VALUES}")), "0 1,1 2,2 3,3 4,4 5,5 6,6 7,");
    site.expect("tier verify --deep", 0, "No fault");
}

#[test]
fn newer_records_stay_behind_the_restored_ones() {
    for policy in ["delete", "compact"] {
        let name = format!("newer-{policy}");
        let store = Store::new(&name);
        let site = store.start(&name, &LATE_UPLOADS);
        site.run(&format!("topic create orders -c cleanup.policy={policy}"));
        site.run("produce orders -K : < <(printf '%s\\n' a:1 b:2 c:3)");
        site.run("consume orders -g slow -n 1 --from start && chronik consume orders -g fast -n 3 --from start");
        site.run("topic delete orders --yes && chronik topic create orders");
        site.run("produce orders -K : < <(printf '%s\\n' a:4 d:5)");
        site.run("consume orders -g slow -n 2 --from start && chronik consume orders -g fast -n 1 --from start");

        let refusal = site.shell("chronik topic restore orders --yes");
        assert!(refusal.code != 0 && refusal.text.contains("--keep-newer"), "{}", refusal.text);
        site.run("topic restore orders --as before --yes");
        assert_eq!(site.run(&format!("consume before {VALUES}")), "0 1,1 2,2 3,");

        let plan = site.expect(
            "topic restore orders --keep-newer --dry-run",
            0,
            "READS AGAIN 2 newer offsets",
        );
        assert!(
            plan.contains("Group fast has read all restored records, and repeats nothing"),
            "{plan}"
        );
        site.run("topic restore orders --keep-newer --yes");
        assert_eq!(site.run(&format!("consume orders {VALUES}")), "0 1,1 2,2 3,3 4,4 5,");
        assert_eq!([committed(&site, "slow"), committed(&site, "fast")], [1, 4]);
        site.expect("config get topic/orders cleanup.policy", 0, policy);
    }
}

#[test]
fn an_idle_transaction_is_aborted_and_the_records_behind_it_return() {
    let store = Store::new("idle-transaction");
    let site = with_orders(&store, "idle-transaction");
    transact(&site.node, "idle", ("orders", "open"), 0, || None);
    site.run("produce orders 7");

    site.run("topic delete orders --yes");
    assert_eq!(json(&site, "topic list --deleted")[0]["missing"], json!([]));
    site.expect("transaction describe idle", 0, "CompleteAbort");

    site.run("topic restore orders --yes");
    let committed_values = format!("consume orders {VALUES} --committed");
    assert_eq!(site.run(&committed_values), "0 1,1 2,2 3,3 4,4 5,6 7,");
}

#[test]
fn a_group_before_the_last_marker_has_read_all_restored_records() {
    let store = Store::new("last-marker");
    let site = store.start("last-marker", &LATE_UPLOADS);
    site.run("topic create orders");
    transact(&site.node, "shop", ("orders", "old"), 0, || Some(true));
    site.run("group seek billing --topic orders --to 1 --yes");
    site.run("topic delete orders --yes && chronik topic create orders");

    site.expect("topic restore orders --keep-newer --dry-run", 0, "has read all restored records");
}

#[test]
fn a_topic_returns_also_before_its_first_upload_and_without_records() {
    let store = Store::new("young");
    let site = store.start("young", &LATE_UPLOADS);
    site.run("topic create young empty -p 2 && chronik produce young first -p 1");
    site.run("topic delete young empty --yes");

    site.run("topic restore young --yes && chronik topic restore empty --yes");
    assert_eq!(site.run(&format!("consume young {VALUES}")), "0 first,");
    site.expect("produce empty first -p 1", 0, "offset 0");
}

#[test]
fn an_earlier_deletion_of_the_name_is_named() {
    let store = Store::new("twice");
    let site = with_orders(&store, "twice");
    site.run("topic delete orders --yes && chronik topic create orders && chronik topic delete orders --yes");

    let output =
        site.expect("topic restore orders --dry-run", 0, "an earlier topic orders with 5 offsets");
    let id = &output.split_once("--id=").unwrap().1[..22];
    site.run(&format!("topic restore orders --id={id} --yes"));
    assert_eq!(site.run(&format!("consume orders {VALUES}")), "0 1,1 2,2 3,3 4,4 5,");
}

#[test]
fn trimmed_records_of_a_compacted_topic_stay_deleted() {
    let store = Store::new("trimmed");
    let site = store.start("trimmed", &LATE_UPLOADS);
    site.run("topic create orders -c cleanup.policy=compact,delete");
    site.run("produce orders -K : < <(printf '%s\\n' a:1 b:2 c:3) && chronik tier sync");

    site.run("topic trim orders --before 2 --yes");
    site.run("topic delete orders --yes && chronik topic restore orders --yes");
    assert_eq!(site.run(&format!("consume orders {VALUES}")), "2 3,");
}

#[test]
fn trimmed_records_of_a_compacted_newer_topic_stay_deleted() {
    let store = Store::new("trimmed-newer");
    let site = with_orders(&store, "trimmed-newer");
    site.run(
        "topic delete orders --yes && chronik topic create orders -c cleanup.policy=compact,delete",
    );
    site.run("produce orders -k a bad && chronik produce orders -k b new");
    site.run("topic trim orders --before 1 --yes");

    site.run("topic restore orders --keep-newer --yes");

    assert_eq!(site.run(&format!("consume orders {VALUES}")), "0 1,1 2,2 3,3 4,4 5,6 new,");
}

#[test]
fn the_remedy_for_a_newer_topic_resumes_its_uploads() {
    let store = Store::new("paused-newer");
    let site = add_orders(store.start("paused-newer", &[BACKUP]));
    site.run(
        "topic delete orders --yes && chronik topic create orders -c remote.log.copy.disable=true",
    );

    let refusal = site.expect("topic restore orders --keep-newer --yes", 1, "First run `chronik ");
    let remedy = refusal.split('`').nth(1).unwrap();
    site.run(remedy.strip_prefix("chronik ").unwrap());

    site.run("topic restore orders --keep-newer --yes");
}

#[test]
fn newer_records_return_also_if_only_the_store_has_them() {
    let store = Store::new("tiered-newer");
    let site = add_orders(store.start("tiered-newer", &[BACKUP]));
    site.run("topic delete orders --yes && chronik topic create orders -c local.retention.ms=1");
    site.run("produce orders new");
    site.retry_until("tier status orders -f json", "\"local_start\": 1");

    site.run("topic restore orders --keep-newer --yes");

    assert_eq!(site.run(&format!("consume orders {VALUES}")), "0 1,1 2,2 3,3 4,4 5,5 new,");
}

#[test]
fn a_group_gets_new_records_after_a_newer_topic_without_records() {
    let store = Store::new("emptied-newer");
    let site = with_orders(&store, "emptied-newer");
    site.run("consume orders -g billing -n 2 && chronik topic delete orders --yes");
    site.run("produce orders < <(seq 3) && chronik consume orders -g billing -n 3 --from start");
    site.run(
        "topic trim orders --before end --yes && chronik topic restore orders --keep-newer --yes",
    );

    site.expect("produce orders after", 0, "offset 8");
    assert_eq!(committed(&site, "billing"), 8);
}

#[test]
fn the_records_of_a_trim_return_under_another_name() {
    let store = Store::new("trim");
    let site = with_orders(&store, "trim");
    let output =
        site.expect("topic trim orders --before 4 --yes", 0, "chronik topic restore orders --at");
    assert_eq!(site.run(&format!("consume orders {VALUES}")), "4 5,");

    let printed = output.split('`').find(|part| part.starts_with("chronik topic restore")).unwrap();
    site.run(&format!("{} --yes", printed.trim_start_matches("chronik ")));
    let name = printed.split("--as ").nth(1).unwrap().split(' ').next().unwrap();
    assert_eq!(site.run(&format!("consume {name} {VALUES}")), "0 1,1 2,2 3,3 4,4 5,");
}

#[test]
fn a_deletion_with_a_failed_store_names_the_offsets_that_cannot_return() {
    let store = Store::new("failed");
    let site = add_orders(store.start_with_short_timers("failed", &LATE_UPLOADS));
    site.run("tier sync");

    let away = store.0.0.with_extension("away");
    fs::rename(&store.0.0, &away).unwrap();
    fs::write(&store.0.0, "not a directory").unwrap();
    // A slow sync repeats its request, which would upload the next record at once. So the store fails first.
    site.run("produce orders < <(seq 6 8)");
    site.expect("topic delete orders --yes --timeout 60s", 0, "orders-0");
    fs::remove_file(&store.0.0).unwrap();
    fs::rename(&away, &store.0.0).unwrap();

    assert_eq!(json(&site, "topic list --deleted")[0]["missing"][0]["first"], 5);
    site.retry_until("topic restore orders --dry-run", "Nothing was changed.");
    site.expect("topic restore orders --yes", 0, "Restored orders.");
    assert_eq!(site.run(&format!("consume orders {VALUES}")), "0 1,1 2,2 3,3 4,4 5,");
}

#[test]
fn a_topic_without_a_backup_cannot_return() {
    let site = Site::start("no-backup", &[]);
    site.run("topic create orders && chronik topic delete orders --yes");
    site.expect("topic list --deleted", 0, "No deleted topic can be restored");
    assert_ne!(site.shell("chronik topic restore orders --yes").code, 0);
}

#[test]
fn the_console_restores_a_topic() {
    let store = Store::new("undo-console");
    let settings = store.settings();
    let settings = [&settings.each_ref().map(String::as_str)[..], &[BACKUP]].concat();
    let browser = Browser::start("undo-console", &settings);
    let run = |command: &str| browser.node.shell(command, &browser.directory.0).text;
    run(
        "chronik topic create orders && chronik produce orders first && chronik topic delete orders --yes",
    );

    assert!(browser.get("/deleted-topics").to_string().contains("\"orders\""));
    let response = browser.send("POST", "/topics/orders/restore", &json!({}));
    assert_eq!(response.status, 200, "{}", response.json());
    crate::wait::wait_for_text("the records", "first", || run("chronik consume orders --all"));
}
