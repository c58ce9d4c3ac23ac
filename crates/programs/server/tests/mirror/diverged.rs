//! A source that has lost records, where its leader epochs or the disks of the two clusters do not show that.

use std::fs;

use super::{SMALL, Site, add_source};
use crate::program::{Cluster, Node, SETTINGS};
use crate::tier::Store;

/// A paused copy with two records, and a source that was reset to the first one.
fn lose_second_record(name: &str, topic_options: &str, settings: &[&str]) -> (Site, Site) {
    let (source, local) = add_source(name, Site::start_with_short_timers(name, settings));
    source.run(&format!("topic create orders {topic_options}"));
    source.run("produce orders kept --key a");
    let source = restart(source, "cp -a data snapshot", &local);

    source.run("produce orders lost --key b");
    local.run("mirror create old --from source");
    local.retry_until("consume orders --all", "lost");
    local.run("mirror pause old");

    (restart(source, "rm -r data && mv snapshot data", &local), local)
}

/// The same with a copy whose records are only in the object store.
fn lose_second_record_of_tiered_copy(name: &str, store: &Store) -> (Site, Site) {
    let settings = store.settings();
    let mut settings = Vec::from_iter(settings.iter().map(String::as_str));
    settings.push("remote.log.backup.enable=true");
    let (source, local) = lose_second_record(name, "", &settings);

    local.run("topic alter orders -c local.retention.ms=1 --yes");
    local.retry_until("tier status orders -f json", "\"local_start\": 2");
    (source, local)
}

/// Runs a command in the directory of the source while it is stopped.
fn restart(source: Site, command: &str, local: &Site) -> Site {
    let Site { node, directory } = source;
    let listener = format!("listeners=PLAINTEXT://{}", node.address);
    node.stop();
    assert_eq!(local.node.shell(command, &directory.0).code, 0);

    let settings = [&SMALL[..], &SETTINGS, &[&listener]].concat();
    Site { node: Node::start_with(&directory.0.join("data"), &settings), directory }
}

#[test]
fn the_copy_stops_at_the_comparison_of_the_epochs() {
    let store = Store::new("shorter-source");
    let (_source, local) = lose_second_record_of_tiered_copy("shorter", &store);

    local.run("mirror resume old");

    local.retry_until("mirror status old", "it no longer has offset 1");
}

#[test]
fn a_promotion_compares_the_last_batch() {
    let store = Store::new("replaced-source");
    let (source, local) = lose_second_record_of_tiered_copy("replaced", &store);
    source.run("produce orders other");

    local.run("mirror resume old");

    local.retry_until("mirror status old", "no lag");
    local.expect("mirror promote old orders --wait 5s --yes", 10, "The last batch differs");
}

#[test]
fn the_copy_does_not_continue_a_source_that_has_passed_it_with_other_records() {
    let store = Store::new("passing-source");
    let on_disk = lose_second_record("passing", "", &[]);
    let in_store = lose_second_record_of_tiered_copy("passing-tiered", &store);

    for (source, local) in [on_disk, in_store] {
        source.run("produce orders other && chronik produce orders later");
        local.run("mirror resume old");

        local.retry_until("mirror status old", "it has another record at offset 1");
        assert_eq!(local.run("consume orders --all -q -f '%s,'"), "kept,lost,");
    }
}

#[test]
fn a_compacted_copy_is_compared_without_new_records() {
    let (source, local) = lose_second_record("compacted", "-c cleanup.policy=compact", &[]);
    source.run("produce orders other --key b");

    local.run("mirror resume old");

    local.retry_until("mirror status old", "it has another record at offset 1");
}

#[test]
fn a_copy_that_cannot_read_its_last_record_names_the_store_and_continues_later() {
    let store = Store::new("unread-copy");
    let settings = store.settings();
    let mut settings = Vec::from_iter(settings.iter().map(String::as_str));
    settings.push("remote.log.backup.enable=true");
    let (source, local) = add_source("unread", Site::start_with_short_timers("unread", &settings));
    source.run("topic create orders && chronik produce orders first");
    local.run("mirror create old --from source");
    local.retry_until("consume orders --all", "first");
    local.run("topic alter orders -c local.retention.ms=1 --yes");
    local.retry_until("tier status orders -f json", "\"local_start\": 1");
    local.run("mirror pause old");
    let object = store.objects().remove(0);
    let bytes = fs::read(&object).unwrap();
    fs::remove_file(&object).unwrap();

    local.run("mirror resume old");
    local.retry_until("mirror status old", "no lag");
    local.expect("mirror promote old orders --wait 5s --yes", 10, "the object store");

    source.run("produce orders second");
    local.retry_until("mirror status old", "the object store");
    fs::write(&object, bytes).unwrap();
    local.retry_until("consume orders --all -q -f '%s,'", "first,second,");
}

#[test]
fn a_source_finds_the_end_of_an_epoch_in_its_object_store() {
    let store = Store::new("unclean-source");
    let settings = store.settings();
    let mut settings = Vec::from_iter(settings.iter().map(String::as_str));
    settings.push("min.insync.replicas=1");
    let mut source = Cluster::start_controller("unclean-source", 2, &settings);
    [2, 3].into_iter().for_each(|id| source.start_broker(id, &settings));
    source.run("topic create orders -p 1 -r 2");
    source.run("produce orders kept");

    let local = Site::start_with_short_timers("unclean", &[]);
    let [second, third] = [1, 2].map(|index| source.ports[index].0);
    local.run(&format!("mirror create old --from 127.0.0.1:{second},127.0.0.1:{third}"));
    source.stop(3);
    source.run("produce orders lost");
    local.retry_until("consume orders --all", "lost");
    local.run("mirror pause old");

    source.kill(2);
    source.start_broker(3, &settings);
    source.retry_until("partition list orders -f %{in_sync}", 0, "[]");
    source.run("partition elect orders:0 --unclean --yes");
    source.run("produce orders other");
    source.run("produce orders later");
    source.run("topic alter orders -c remote.storage.enable=true -c local.retention.ms=1 --yes");
    source.wait_for_output("tier status orders -f json", "\"local_start\": 3");

    local.run("mirror resume old");

    local.retry_until("mirror status old", "it no longer has offset 1");
}
