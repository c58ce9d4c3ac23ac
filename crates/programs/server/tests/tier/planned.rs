//! A planned move through the backup, with the default intervals.

use std::process::{Command, Stdio};

use super::*;
use crate::process::SpawnGuarded as _;
use crate::transactions::transact;

/// A node that uploads by itself only after 15 minutes.
fn start(store: &Store, name: &str) -> Site {
    let [url, ..] = store.settings();
    Site::start(&format!("tier-{name}"), &[&url, BACKUP])
}

fn move_to_new(store: &Store, old: &Site, name: &str) -> Site {
    old.expect("tier sync", 0, "The backup is up to date");
    let new = start(store, name);
    new.run(&format!("tier restore {} --yes", cluster_id(old)));
    new
}

#[test]
fn a_sync_stores_everything_and_waits_for_open_transactions() {
    let store = Store::new("sync");
    let old = start(&store, "sync");
    old.run("topic create prices -c cleanup.policy=compact");
    for value in ["1", "2"] {
        old.run(&format!("produce orders {value} && chronik produce prices -k {value} x"));
        old.run("consume orders -g billing --from start -n 1 && chronik tier sync");
    }
    transact(&old.node, "payments", ("orders", "3"), 0, || {
        old.expect("tier sync --wait 2s", 10, "lacks records of orders-0");
        Some(true)
    });

    let new = move_to_new(&store, &old, "synced");
    assert_eq!(
        new.records("orders") + &new.records("prices"),
        old.records("orders") + &old.records("prices")
    );
    assert_eq!(new.run("consume orders -g billing -n 1 -q"), "3\n");
    store.start("no-backup", &[]).expect("tier sync", 10, "has no backup");
}

#[test]
fn a_sync_follows_deleted_records_of_a_compacted_topic() {
    let store = Store::new("sync-trimmed");
    let old = start(&store, "sync-trimmed");
    old.run("topic create prices -c cleanup.policy=compact,delete");
    old.run("produce prices -k a 1 && chronik produce prices -k b 2 && chronik tier sync");
    old.run("topic trim prices --before 1 -p 0 --yes");
    assert_eq!(move_to_new(&store, &old, "synced-trimmed").run("consume prices --all -q"), "2\n");
}

#[test]
fn groups_are_restored_without_members_into_a_cluster_that_was_asked_about_them() {
    let store = Store::new("members");
    let old = start(&store, "members");
    old.run("produce orders < <(seq 5) && chronik consume orders -g billing --from start -n 5");
    let join = |arguments: &[&str]| {
        let mut command = Command::new(env!("CARGO_BIN_EXE_chronik"));
        command.env_clear().args(["-b", &old.node.address, "consume", "orders"]).args(arguments);
        command.stdout(Stdio::null()).stderr(Stdio::null()).spawn_guarded()
    };
    let members = [join(&["-g", "billing"]), join(&["--share", "workers"])];
    old.retry_until("group list | grep -c Stable", "2");
    old.run("tier sync");
    drop(members);

    let new = start(&store, "no-members");
    new.expect("group describe billing", 8, "billing");
    new.run("schema list");
    new.run(&format!("tier restore {} --yes", cluster_id(&old)));
    new.expect("group list | grep -c Empty", 0, "2");
    new.expect("group describe billing -f json", 0, "\"committed\": 5");
    new.run("group seek billing --to start --yes");
    assert_eq!(new.run("consume orders -g billing -n 1 -q"), "1\n");
}

#[test]
fn a_topic_becomes_compacted_and_stays_in_the_backup() {
    let store = Store::new("compacted");
    let old = start(&store, "compacted");
    old.run("produce orders -k a 1 && chronik produce prices -k a 1 && chronik tier sync");
    old.run("config set cluster log.cleanup.policy=compact");
    old.retry_until("tier status prices", "Set cleanup.policy on the topic itself");
    old.run("config set topic/prices cleanup.policy=compact");
    old.run("config unset cluster log.cleanup.policy");
    old.retry_until("tier status prices -f json", "\"mode\": \"backup\"");
    old.run("produce prices -k b 2");
    let new = move_to_new(&store, &old, "compacted-new");
    assert_eq!(new.run("consume prices --all -q"), "1\n2\n");

    let remedy = "topic trim orders -p 0 --before 1";
    new.expect("config set topic/orders cleanup.policy=compact", 1, remedy);
    new.run(&format!("{remedy} --yes && chronik config set topic/orders cleanup.policy=compact"));
    new.retry_until("tier status orders -f json", "\"mode\": \"backup\"");
}

#[test]
fn deleted_records_do_not_empty_the_backup_of_a_topic_that_was_compacted() {
    let store = Store::new("uncompacted");
    let old = store.start("uncompacted", &[BACKUP]);
    old.run("topic create prices -c cleanup.policy=compact && chronik produce prices -k a 1");
    old.run("produce prices -k b $(head -c 15000 /dev/urandom | base64 -w 0 | tr -d +/) && chronik tier sync");

    // The upload that replaces the backup takes some seconds.
    old.run("config set cluster remote.log.manager.copy.max.bytes.per.second=4000");
    old.run("config set topic/prices cleanup.policy=delete");
    old.retry_until("tier status prices -f json", "\"mode\": \"tiered\"");
    old.run("topic trim prices -p 0 --before 1 --yes");

    old.expect("tier status prices -f json", 0, "\"tier_end\": 2");
}

#[test]
fn records_that_have_left_the_disk_prevent_compaction_and_say_so() {
    let store = Store::new("not-compacted");
    let site = store.start("not-compacted", &[BACKUP]);
    site.run("topic create orders -c local.retention.ms=1 && chronik produce orders -k a 1");
    site.retry_until("tier status orders -f json", "\"local_start\": 1");
    site.expect("config set topic/orders cleanup.policy=compact", 1, "local.retention.ms=-2");
    site.run("config set topic/orders local.retention.ms=-2 cleanup.policy=compact");
    site.retry_until("cluster health", "are not compacted");
    site.expect("tier status", 0, "before offset 1 are only in the object store");

    site.run("config set topic/orders cleanup.policy=delete");
    site.run("produce orders -k b 2 && chronik topic trim orders -p 0 --before 1 --yes");
    site.run("config set topic/orders cleanup.policy=compact");
    site.retry_until("tier status orders -f json", "\"mode\": \"backup\"");
    site.run("cluster health --wait 40s");
    assert_eq!(move_to_new(&store, &site, "trimmed").run("consume orders --all -q"), "2\n");
}

#[test]
fn topics_outside_the_backup_are_named_with_the_way_back() {
    let store = Store::new("left-out");
    let old = start(&store, "left-out");
    old.run(
        "topic create cache -c remote.storage.enable=false && chronik topic create logs orders",
    );
    old.expect("config set topic/logs remote.log.copy.disable=true", 0, "gets no more records");
    old.run("produce cache a && chronik produce logs b");
    for command in ["tier status", "tier sync", "doctor; true"] {
        old.expect(command, 0, "backed up: cache, logs");
    }

    for topic in ["cache", "logs"] {
        old.run(&format!(
            "config unset topic/{topic} remote.storage.enable remote.log.copy.disable"
        ));
    }
    assert!(!old.run("tier status").contains("Not backed up"));
    let new = move_to_new(&store, &old, "included");
    assert_eq!(new.run("consume cache --all -q && chronik consume logs --all -q"), "a\nb\n");
}

#[test]
fn a_verification_and_a_dry_run_find_a_missing_file_of_a_table() {
    let store = Store::new("table-file");
    let old = start(&store, "table-file");
    old.run("topic create events -c table.enable=true -c table.commit.interval.ms=1000 && chronik produce events x");
    old.retry_until("tier verify", "1 file of 1 table");
    old.run(&format!("tier sync && find {:?} -name '*.parquet' -delete", store.0.0));

    old.expect("tier verify", 1, ".parquet is missing");
    let new = start(&store, "table-file-new");
    new.expect(&format!("tier restore {} --dry-run", cluster_id(&old)), 1, "Table events: ");
}
