//! Backups that lose something, and restored clusters as ordinary ones.

use super::*;
use crate::transactions::{begin, transact};

fn register(site: &Site, subject: &str, schema: &str) -> i64 {
    site.run(&format!("schema register {subject} <(echo '\"{schema}\"') --type avro"));
    json(site, &format!("schema show {subject}"))["id"].as_i64().unwrap()
}

/// Ends a cluster after its backup, and restores it with only the URL of the store.
fn restore(store: &Store, old: Site, name: &str) -> Site {
    wait_for_backup(&old);
    restore_last(store, old, name)
}

fn restore_last(store: &Store, old: Site, name: &str) -> Site {
    let id = cluster_id(&old);
    drop(old);
    let new = store.start(name, &[]);
    new.run(&format!("tier restore {id} --take-over --yes"));
    new
}

/// Waits for a catalog after the next one, which cannot have begun before this call.
fn wait_for_catalog(site: &Site) {
    for _ in 0..2 {
        let newest = json(site, "tier status")["newest_catalog_ms"].clone();
        wait_for_status(site, |status| status["newest_catalog_ms"] != newest);
    }
}

#[test]
fn roles_and_their_rights_are_restored() {
    let store = Store::new("roles");
    let old = store.start("roles", &[BACKUP]);
    old.run("produce orders a");
    old.run("role create empty && chronik role create pay");
    old.run("role add pay Group:devs --yes");
    old.run("acl grant Role:pay read topic:orders");
    wait_for_catalog(&old);

    wait_for_backup(&old);
    let id = cluster_id(&old);
    drop(old);

    let new = store.start("roles-new", &[]);
    new.expect(&format!("tier restore {id} --take-over --yes"), 0, "reads no groups from tokens");
    new.expect("role list", 0, "empty");
    new.expect("acl explain ann read topic:orders --group devs", 0, "Role:pay");
}

#[test]
fn after_a_claim_an_emptied_store_has_a_whole_backup_again() {
    let store = Store::new("emptied");
    let old = store.start("emptied", &[BACKUP]);
    old.run("topic create prices -c cleanup.policy=compact && chronik produce prices -k tea 1");
    old.run("produce orders < <(seq 110)");
    wait_for_backup(&old);
    fs::rename(store.0.0.join(cluster_id(&old)), store.0.0.join("removed")).unwrap();
    old.retry_until("tier status", "chronik tier claim");
    old.run("tier claim --yes");
    let expected = old.records("orders") + &old.records("prices");
    let new = restore(&store, old, "refilled");
    assert_eq!(new.records("orders") + &new.records("prices"), expected);
}

#[test]
fn backups_continue_schema_ids_jump_and_a_cluster_is_taken_over_once() {
    let store = Store::new("twice");
    let first = store.start("twice-first", &[BACKUP]);
    first.run("topic create prices -c cleanup.policy=compact && chronik produce prices -k tea 1");
    assert_eq!(register(&first, "a", "int"), 1);
    let first_id = cluster_id(&first);
    let second = restore(&store, first, "twice-second");
    second.run("produce prices -k milk 2");
    let expected = second.records("prices");
    let second_id = cluster_id(&second);
    wait_for_backup(&second);

    let other = store.start("twice-other", &[]);
    for option in ["--dry-run", "--yes"] {
        other.expect(
            &format!("tier restore {first_id} --take-over {option}"),
            1,
            &format!("{second_id} has taken over"),
        );
    }
    // The successor is known also without the catalog that it has stored under the old ID.
    let catalogs = fs::read_dir(store.0.0.join(&first_id).join("catalogs")).unwrap();
    fs::remove_file(catalogs.map(|entry| entry.unwrap().path()).max().unwrap()).unwrap();
    other.expect(&format!("tier restore {first_id} --take-over --yes"), 1, "has taken over");
    drop(other);
    assert_eq!(register(&second, "b", "long"), 1_000_001);
    let third = restore_last(&store, second, "twice-third");
    assert_eq!(third.records("prices"), expected);
    assert!(register(&third, "c", "string") > 1_500_000);
    assert_eq!(json(&third, "schema show a")["id"], 1);
}

#[test]
fn a_restore_names_a_missing_object_of_a_backup_and_can_do_without_it() {
    let store = Store::new("incomplete");
    let old = store.start("incomplete", &[BACKUP]);
    old.run("topic create prices -c cleanup.policy=compact");
    for key in ["tea", "milk", "rice"] {
        old.run(&format!("produce prices -k {key} 1"));
        wait_for_uploads(&old);
    }
    let newest_of_prices = store.objects().pop().unwrap();
    old.run("produce orders a && chronik consume orders -g billing -n 1 --from start");
    wait_for_backup(&old);
    let id = cluster_id(&old);
    drop(old);
    let has_group =
        |path: &PathBuf| fs::read(path).unwrap().windows(7).any(|part| part == b"billing");
    store
        .objects()
        .into_iter()
        .filter(has_group)
        .chain([newest_of_prices])
        .for_each(|path| fs::remove_file(path).unwrap());

    let new = store.start("incomplete-new", &[]);
    let plan = new.expect(&format!("tier restore {id} --dry-run"), 1, "__consumer_offsets-");
    assert!(plan.contains("prices-0: ") && plan.contains("--skip-missing"), "{plan}");
    new.expect(&format!("tier restore {id} --yes"), 1, "--skip-missing");
    assert_eq!(new.run("topic list -q"), "");
    new.expect(&format!("tier restore {id} --skip-missing --yes"), 0, "Start the clients");
    assert_eq!(new.run("consume prices --all -q -f '%o %k,'"), "0 tea,1 milk,");
    new.expect("produce prices -k salt 1", 0, "offset 3");
    new.expect("consume orders -g billing -n 1 --from start", 0, "a");
    new.retry_until("tier verify", "No fault");
}

#[test]
fn an_erased_value_leaves_the_backup() {
    let store = Store::new("erased");
    let old = store.start("erased", &[BACKUP, "log.cleaner.backoff.ms=100"]);
    old.run("topic create people -c cleanup.policy=compact -c segment.ms=1 -c min.cleanable.dirty.ratio=0 -c max.compaction.lag.ms=1");
    old.run("produce people -k ann private && chronik produce people -k bob kept");
    wait_for_uploads(&old);
    old.run("produce people -k ann --tombstone");
    wait_for_erasure(&old, &old);
    wait_for_catalog(&old);
    let records = restore(&store, old, "erased-new").records("people");
    assert!(records.contains("kept") && !records.contains("private"), "{records}");
}

#[test]
fn a_share_group_that_was_beyond_the_restored_end_gets_all_new_records() {
    let store = Store::new("queue");
    let old = store.start("queue", &[BACKUP, "share.coordinator.state.topic.num.partitions=1"]);
    old.run("topic create jobs -c local.retention.ms=1 && chronik produce jobs < <(seq 10)");
    old.run("group seek workers --share --topic jobs --to start --yes");
    wait_for_uploads(&old);
    old.run("topic alter jobs -c remote.log.copy.disable=true -c local.retention.ms=-2 && chronik produce jobs < <(seq 40)");
    old.run("consume jobs --share workers -n 50");
    let new = restore(&store, old, "queue-new");
    new.run("topic alter jobs -c remote.log.copy.disable=false -c local.retention.ms=1 && chronik produce jobs < <(seq 60)");
    wait_for_status(&new, |status| {
        status["topics"]
            .as_array()
            .unwrap()
            .iter()
            .any(|topic| topic["partitions"][0]["local_start"] == 70)
    });
    assert_eq!(
        new.run("consume jobs --share workers -n 60 --timeout 20s -q | sort -n | uniq | wc -l")
            .trim(),
        "60"
    );
}

#[test]
fn a_transaction_whose_marker_missed_the_backup_is_complete_in_a_mirror() {
    let store = Store::new("markers");
    let old = store.start("markers", &[BACKUP]);
    old.run("topic create orders");
    let open = || begin(&old.node, "open", 0);
    transact(&old.node, "committed", ("orders", "committed"), 0, || {
        transact(&old.node, "aborted", ("orders", "aborted"), 0, || {
            open();
            Some(false)
        });
        Some(true)
    });
    wait_for_tier_end(&old, 2);
    wait_for_catalog(&old);
    let new = restore_last(&store, old, "markers-new");
    new.expect("produce orders later", 0, "offset 4");

    let standby = Site::start("tier-markers-standby", &[]);
    standby.run(&format!("mirror create old --from {}", new.node.address));
    standby.retry_until("consume orders --all --committed", "later");
    standby.run("mirror failover old --yes");
    for site in [new, standby] {
        assert_eq!(site.run("consume orders --all --committed -q"), "committed\nlater\n");
    }
}

#[test]
fn a_copy_with_a_backup_becomes_compacted_with_its_source() {
    let source = Site::start("tier-policy-source", &[]);
    let store = Store::new("policy");
    let local = store.start_with_short_timers("policy", &[BACKUP, "log.cleaner.backoff.ms=100"]);
    source.run("produce people -k ann private");
    local.run(&format!("mirror create old --from {}", source.node.address));
    let mode = |mode: &'static str| {
        move |status: &Value| {
            status["topics"].as_array().unwrap().iter().any(|topic| {
                topic["name"] == "people"
                    && topic["mode"] == mode
                    && topic["remote_bytes"].as_i64() > Some(0)
            })
        }
    };
    wait_for_status(&local, mode("tiered"));
    source.run("topic alter people -c cleanup.policy=compact -c segment.ms=1 -c min.cleanable.dirty.ratio=0 -c max.compaction.lag.ms=1 --yes");
    source.run("produce people -k ann --tombstone");
    wait_for_status(&local, mode("backup"));
    wait_for_erasure(&source, &local);
}

/// Waits until `reader` does not return the erased value. Further records close the segments that compaction needs.
#[track_caller]
fn wait_for_erasure(writer: &Site, reader: &Site) {
    let records = || {
        writer.run("produce people -k other x");
        reader.run("consume people --all")
    };
    wait_for("the erasure", records, |records| !records.contains("private"));
}

/// Waits until the topic `orders` has this many offsets in the store, and none on disk.
fn wait_for_tier(site: &Site, end: i64) {
    wait_for_status(site, |status| {
        let topics = status["topics"].as_array().unwrap();
        topics
            .iter()
            .any(|topic| topic["name"] == "orders" && topic["partitions"][0]["local_start"] == end)
    });
}

const ONLY_IN_STORE: &str =
    "topic create orders -c remote.storage.enable=true -c local.retention.ms=1";

#[test]
fn after_two_restores_a_lost_object_costs_only_its_own_records() {
    let store = Store::new("chain");
    let mut site = store.start("chain", &[]);
    site.run(ONLY_IN_STORE);
    for end in 1..=3 {
        if end > 1 {
            wait_for_catalog(&site);
            site = restore_last(&store, site, &format!("chain-{end}"));
        }
        site.run(&format!("produce orders {end}"));
        wait_for_tier(&site, end);
    }
    fs::remove_file(store.objects().pop().unwrap()).unwrap();
    site.expect("tier give-up orders --yes", 0, "orders-0: offsets 2 to 2\n");
    assert_eq!(site.run("consume orders --all -q"), "1\n2\n");
}

fn wait_for_tier_end(site: &Site, end: i64) {
    wait_for_status(site, |status| {
        let mut topics = status["topics"].as_array().unwrap().iter();
        topics.any(|topic| topic["name"] == "orders" && topic["partitions"][0]["tier_end"] == end)
    });
}

/// Writes `value` and "lost" in two transactions. The first object has only `value`, without its marker.
fn overlap(site: &Site, (value, commits): (&str, bool), before_commit: impl FnOnce() + Send) {
    std::thread::scope(|scope| {
        let (began, wait) = std::sync::mpsc::channel();
        transact(&site.node, "first", ("orders", value), 0, move || {
            scope.spawn(move || {
                transact(&site.node, "second", ("orders", "lost"), 0, move || {
                    began.send(()).unwrap();
                    wait_for_tier_end(site, 1);
                    before_commit();
                    Some(true)
                });
            });
            wait.recv().unwrap();
            Some(commits)
        });
    });
}

#[test]
fn a_restore_without_the_last_object_appends_the_markers_of_the_others() {
    let store = Store::new("last-lost");
    let old = store.start("last-lost", &[]);
    old.run(ONLY_IN_STORE);
    // The offsets: two records, the first marker, an open transaction, the second marker.
    overlap(&old, ("committed", true), || begin(&old.node, "open", 0));
    wait_for_tier_end(&old, 3);
    wait_for_catalog(&old);
    let id = cluster_id(&old);
    drop(old);
    fs::remove_file(store.objects().pop().unwrap()).unwrap();
    let new = store.start("last-lost-new", &[]);
    new.run(&format!("tier restore {id} --skip-missing --yes"));
    new.expect("produce orders later", 0, "offset 4");
}

#[test]
fn the_markers_among_lost_offsets_are_replaced() {
    let store = Store::new("lost-markers");
    let site = store.start("lost-markers", &[]);
    site.run(ONLY_IN_STORE);
    overlap(&site, ("aborted", false), || ());
    wait_for_tier(&site, 4);
    let lost = store.objects().split_off(1);
    transact(&site.node, "first", ("orders", "committed"), 0, || Some(true));
    wait_for_tier(&site, 6);
    lost.iter().for_each(|object| fs::remove_file(object).unwrap());
    site.expect("tier give-up orders --yes", 0, "orders-0: offsets 1 to 3\n");

    let standby = Site::start("tier-lost-markers-standby", &[]);
    standby.run(&format!("mirror create old --from {}", site.node.address));
    standby.retry_until("consume orders --all --committed", "committed");
    for site in [site, standby] {
        assert_eq!(site.run("consume orders --all --committed -q"), "committed\n");
    }
}

#[test]
fn a_backup_follows_a_trimmed_start() {
    let store = Store::new("trimmed");
    let old = store.start("trimmed", &[BACKUP]);
    old.run("topic create people -c cleanup.policy=compact,delete");
    old.run("produce people -k ann private && chronik produce people -k bob kept");
    wait_for_uploads(&old);
    old.run("topic trim people --before 1 --yes");
    wait_for_catalog(&old);
    wait_for_catalog(&old);
    assert_eq!(restore(&store, old, "trimmed-new").run("consume people --all -q"), "kept\n");
}

#[test]
fn a_partition_that_cannot_become_compacted_ends_no_backup() {
    let source = Site::start("tier-mixed-source", &[]);
    let store = Store::new("mixed");
    let local = store.start_with_short_timers("mixed", &[BACKUP, "log.local.retention.ms=1"]);
    source.run("topic create orders -p 2 -c segment.ms=1 && chronik produce orders -p 0 -k a 1");
    local.run(&format!("mirror create old --from {}", source.node.address));
    wait_for_tier(&local, 1);
    source.run("topic alter orders -c cleanup.policy=compact --yes");
    local.retry_until("mirror status old", "The source now compacts the topic");
    local.run("mirror failover old --yes && chronik topic alter orders -c retention.ms=9d");
    local.run("produce orders -p 0 -k b 2 && chronik produce orders -p 1 -k c 3");
    let new = restore(&store, local, "mixed-new");
    assert_eq!(new.run("consume orders --all -q | sort"), "1\n2\n3\n");
}

#[test]
fn a_store_that_is_set_back_gets_its_objects_again() {
    let store = Store::new("set-back");
    let old = store.start("set-back", &[BACKUP]);
    let folder = store.0.0.join(cluster_id(&old));
    let copy = store.0.0.join("snapshot");
    old.run("produce orders 1");
    wait_for_backup(&old);
    old.run(&format!("topic list && cp -r {folder:?} {copy:?}; true"));
    old.run("produce orders 2 -p 0");
    wait_for_backup(&old);
    fs::rename(&folder, store.0.0.join("removed")).unwrap();
    fs::rename(copy, folder).unwrap();
    old.run("produce orders 3 -p 0");
    wait_for_catalog(&old);
    assert_eq!(
        restore(&store, old, "set-back-new").run("consume orders --all -q | sort"),
        "1\n2\n3\n"
    );
}
