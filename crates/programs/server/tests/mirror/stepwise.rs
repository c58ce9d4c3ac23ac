//! A move in steps: a rehearsal, the first application, and the cleanup of the old cluster.

use super::{Site, start_pair};
use crate::transactions::transact;

const REHEARSAL: &str = "consume orders -g billing -n 2";

#[test]
fn a_group_that_was_tried_on_the_copy_is_named_and_can_follow_again() {
    let (source, local) = start_pair("rehearsal");
    source.run("produce orders < <(seq 50) && chronik consume orders -g billing --from start -n 1");
    local.run("mirror create old --from source");
    local.retry_until("group describe billing -f json", "\"committed\": 1,");
    local.run(REHEARSAL);
    local.retry_until("mirror promote old --dry-run", "No obstacle");
    local.expect("mirror promote old", 2, "the group would skip records");

    source.run("consume orders -g billing -n 39");
    local.expect("mirror promote old --yes --wait 0s", 10, "billing has committed offset 3 here");
    local.retry_until("mirror status old", "where it has 40");
    local.run("cluster health");
    local.run("mirror promote old --dry-run --keep-offsets");

    local.expect("mirror follow old biling --yes", 8, "biling");
    local.run("consume orders -g local --from start -n 1");
    local.expect("mirror follow old local --yes", 1, "The source has no offsets");
    local.expect("mirror follow old billing", 2, "orders-0: 3 -> 40");
    local.expect("mirror follow old billing --dry-run", 0, "orders-0: 3 -> 40");
    local.expect("mirror follow old billing --yes", 0, "follows the source again");
    local.expect("mirror follow old billing --yes", 0, "Nothing was changed");

    source.run("consume orders -g billing -n 5");
    local.run("mirror promote old --yes");
    assert_eq!(local.run("consume orders -g billing -n 1 -q"), "46\n");
}

#[test]
fn a_group_in_use_keeps_its_offsets_but_only_a_declared_user_keeps_its_rights() {
    let (source, local) = start_pair("consumer-first");
    source.run("produce orders < <(seq 5) && chronik produce quiet a");
    for (topic, group) in [("orders", "billing"), ("quiet", "billing"), ("quiet", "unused")] {
        source.run(&format!("consume {topic} -g {group} --from start -n 1"));
    }
    for grant in ["ann read topic:orders", "ann read group:billing", "bob read group:billing"] {
        source.run(&format!("acl grant {grant}"));
    }
    local.run("mirror create old --from source");
    local.retry_until("mirror status old", "3 ACLs");
    local.retry_until("group describe unused", "quiet");
    local.retry_until("group describe billing", "quiet");
    local.run(REHEARSAL);
    local.run("mirror move old --user ann --yes");

    source.run("group delete billing --yes && chronik group delete unused --yes");
    source.run("acl revoke ann && chronik acl revoke bob");
    let describe = || local.shell("chronik group describe unused");
    // The group without offsets can expire, which gives the exit code 8.
    crate::wait::wait_for("the deletion of the offsets", describe, |output| {
        [0, 8].contains(&output.code) && !output.text.contains("quiet")
    });
    local.retry_until("acl explain bob read group:billing", "no entry allows it");
    local.expect("group describe billing", 0, "quiet");
    assert!(local.allows("ann read topic:orders") && local.allows("ann read group:billing"));
    local.run("mirror verify old");
}

#[test]
fn the_copy_continues_after_the_source_has_deleted_the_end_of_a_transaction() {
    let (source, local) = start_pair("purged");
    source.run("topic create orders");
    local.run("mirror create old --from source");
    transact(&source.node, "streams", ("orders", "purged"), 0, || {
        local.retry_until("consume orders --all", "purged");
        local.run("mirror pause old");
        Some(true)
    });
    source.retry_until("consume orders --all --committed", "purged");
    source.run("produce orders deleted && chronik topic trim orders --before 3 -p 0 --yes");
    source.run("produce orders kept");

    local.run("mirror resume old");
    // A read fails if the start of the copy passes it.
    local.retry_until("topic describe orders -f json", "\"start\": 3");
    assert_eq!(local.retry_until("consume orders --all --committed -q", "kept"), "kept\n");
    local.expect("mirror status old", 0, "to 2 before they were copied");
    local.run("cluster health && chronik mirror verify old");
}

#[test]
fn a_grant_warns_before_it_closes_an_open_resource() {
    let open = Site::start("open-access", &["allow.everyone.if.no.acl.found=true"]);
    let warns = |site: &Site, grant: &str| {
        site.run(&format!("acl grant {grant}")).contains("the first entry")
    };
    assert!(warns(&open, "mirror read 'topic:*' --dry-run"));
    assert!(warns(&open, "ann read 'topic:orders*'"));
    assert!(!warns(&open, "bob read topic:orders-eu"));
    assert!(warns(&open, "'*' write 'topic:*' --deny"));
    assert!(!warns(&open, "'*' all 'group:*'"));
    assert!(!warns(&Site::start("closed-access", &[]), "mirror read 'topic:*'"));
}
