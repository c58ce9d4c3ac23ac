//! The move of one application at a time, with `mirror plan` and `mirror move`.

use serde_json::{Value, json};

use super::{Site, start_pair, start_pair_with_default_timers};
use crate::{single_requests::produce_batch, wait::wait_for};

/// `shop` writes orders. `billing` reads them, and writes invoices. A nightly job reads those.
fn start_applications((source, local): (Site, Site)) -> (Site, Site) {
    source.run("produce orders < <(seq 9) && chronik produce invoices < <(seq 9)");
    source.run("consume orders -g billing --from start -n 2");
    source.run("consume invoices -g nightly --from start -n 1");
    for grant in [
        "shop write topic:orders",
        "billing read topic:orders",
        "billing read group:billing",
        "Role:accounting write topic:invoices",
    ] {
        source.run(&format!("acl grant {grant}"));
    }
    source.run("role create accounting && chronik role add accounting User:billing --yes");
    source.run("quota set user/billing producer_byte_rate=1MB");

    local.run("mirror create old --from source");
    local.retry_until("mirror status old", "4 ACLs and 1 quota");
    local.retry_until("group describe nightly", "invoices");
    local.retry_until("group describe billing", "orders");
    (source, local)
}

fn committed(site: &Site, group: &str) -> Value {
    let text = site.run(&format!("group describe {group} -f json"));
    serde_json::from_str::<Value>(&text).unwrap()["partitions"][0]["committed"].clone()
}

/// Returns when the mirror has copied all earlier changes of rights.
fn wait_for_rights(source: &Site, local: &Site, marker: &str) {
    source.run(&format!("acl grant {marker} describe group:unused"));
    local.retry_until("acl list", marker);
}

#[test]
fn an_application_moves_with_one_command_and_outlasts_the_cleanup_of_the_source() {
    const MOVE: &str = "mirror move old --user billing --group billing --topic invoices";
    let (source, local) = start_applications(start_pair_with_default_timers("move"));
    let plan = local.expect("mirror plan old", 0, "Left: 2 users, 2 groups and 2 topics.");
    let steps: Vec<_> = plan.lines().filter_map(|line| line.split_once(". chronik ")).collect();
    let commands: Vec<_> = steps.iter().map(|(_, command)| *command).collect();
    assert_eq!(
        commands,
        ["mirror move old --group nightly", MOVE, "mirror move old --user shop --topic orders"]
    );

    local.expect("mirror move old --user biling --yes", 1, "User:biling has no ACL");
    local.expect("mirror move old --group biling --yes", 1, "no offsets in either cluster");
    local.expect("mirror move old --topic invoice --yes", 8, "has no topic invoice");
    local.expect("mirror move old --user '*' --yes", 1, "does not name one user");
    local.retry_until(&format!("{MOVE} --dry-run"), "No obstacle");
    local.expect(MOVE, 2, "have not moved, so the source has no new records for them: nightly");
    assert!(!local.run("mirror status old").contains("Moved"));

    // The last commit and the last grant are younger than the intervals of the copy.
    source.run("consume orders -g billing -n 3 && chronik acl grant billing write transactional-id:billing");
    let moved =
        local.expect(&format!("{MOVE} --yes"), 0, "allow Role:accounting write topic:invoices");
    assert!(
        moved.contains("User:billing in Role:accounting")
            && moved.contains("write transactional-id:billing"),
        "{moved}"
    );
    assert_eq!(committed(&local, "billing"), 5);
    local.expect(&format!("{MOVE} --yes"), 0, "Moved already");
    local.expect("mirror status old", 0, "Moved: Role:accounting, User:billing, group billing");

    source.run("acl revoke billing && chronik acl revoke Role:accounting");
    source.run("role delete accounting --yes && chronik group delete billing --yes");
    source.run("quota unset user/billing producer_byte_rate && chronik user block billing --yes");
    wait_for_rights(&source, &local, "first-marker");
    for right in ["read topic:orders", "read group:billing", "write topic:invoices"] {
        assert!(local.allows(&format!("billing {right}")), "{right}");
    }
    local.expect("quota list", 0, "user/billing");
    local.expect("mirror status old", 0, "is not copied: Deny User:billing");
    assert_eq!(committed(&local, "billing"), 5);
    local.expect("mirror verify old", 0, "No difference");
    local.expect("mirror plan old", 0, "1 group and 1 topic.");

    local.expect("mirror follow old --user shop --yes", 1, "User:shop has not moved");
    local.expect(
        "mirror follow old --user billing --dry-run",
        0,
        "User:billing Read on Topic orders",
    );
    local.expect("mirror follow old --user billing --yes", 0, "Role:accounting follows the source");
    local.retry_until("acl explain billing read topic:orders", "may not");
    assert!(!local.run("mirror status old").contains("Moved: Role:accounting"));
}

#[test]
fn a_nightly_job_follows_the_source_until_it_has_moved() {
    let (source, local) = start_applications(start_pair("nightly"));
    local.run("mirror promote old --yes");
    local.retry_until("mirror status old", "The group nightly has not moved");
    let status: Value = serde_json::from_str(&local.run("mirror status old -f json")).unwrap();
    assert_eq!((&status["detached_groups"], &status["causes"]), (&json!([]), &json!([])));

    source.run("consume invoices -g nightly -n 3");
    local.retry_until("group describe nightly -f json", "\"committed\": 4");

    source.run("consume invoices -g nightly -n 2");
    local.run("mirror move old --group nightly --yes");
    assert_eq!(committed(&local, "nightly"), 6);
    assert!(!local.run("mirror status old").contains("nightly has not moved"));

    // A forgotten producer creates the topic again.
    source.run("topic delete invoices --yes && chronik produce invoices stranded");
    local.retry_until("cluster health -f json", "mirror_source_written");
    assert_eq!(committed(&local, "nightly"), 6);
}

#[test]
fn a_group_takes_its_last_offsets_in_a_topic_that_was_promoted_earlier() {
    let (source, local) = start_applications(start_pair("later"));
    local.run("mirror promote old --yes");
    source.run("consume orders -g late --from start -n 7");
    source.run("group seek billing --to 1 --yes");
    local.run("consume invoices -g nightly -n 5");

    local.expect("mirror move old --group nightly --yes --wait 0s", 10, "offset 6 here, and to 1");
    local.run("group forget nightly --topic invoices --yes");
    local.run("mirror move old --group late --group billing --group nightly --yes");

    assert_eq!(["late", "billing", "nightly"].map(|group| committed(&local, group)), [7, 1, 1]);
}

#[test]
fn a_move_names_rehearsals_and_offsets_that_it_cannot_take() {
    let (source, local) = start_applications(start_pair("omissions"));
    local.run("mirror alter old --exclude audit");
    source.run("produce audit x && chronik consume audit -g billing --from start -n 1");

    // The source has no offset of this group in that topic.
    local.run("consume invoices -g billing --from start -n 4");
    let refused = local.expect(
        "mirror move old --group billing --yes --wait 0s",
        10,
        "offset 4 here, and has none",
    );
    assert!(refused.contains("also has offsets in audit"), "{refused}");

    local.run("group forget billing --topic invoices --yes && chronik mirror move old --user billing --group billing --yes");
    assert_eq!(committed(&local, "billing"), 2);
    local.run("role create local-only && chronik role add local-only User:billing --yes");
    local.expect(
        "mirror follow old --user billing --dry-run",
        0,
        "User:billing in Role:local-only",
    );
}

#[test]
fn a_move_waits_for_commits_in_the_source_and_refuses_a_rehearsed_group() {
    let (source, local) = start_applications(start_pair_with_default_timers("busy"));
    source.run("produce invoices < <(seq 999)");
    let job = "for offset in $(seq 999); do chronik -P source group seek nightly --to $offset --yes; sleep 0.4; done";
    let refused = local.shell(&format!(
        "{job} > /dev/null 2>&1 & chronik mirror move old --group nightly --yes --wait 0s; kill $!; wait"
    ));
    assert!(refused.text.contains("nightly has committed in the source"), "{}", refused.text);

    local.run("consume orders -g billing -n 4");
    local.expect("mirror move old --group billing --yes --wait 0s", 10, "offset 6 here, and to 2");
    local.run("mirror move old --group billing --yes --keep-offsets");

    // The offsets of a moved group outlast a new copy of its topic.
    local.expect("mirror resync old orders --dry-run", 0, "keep their offsets: billing");
    local.run("mirror resync old orders --yes");
    assert_eq!(committed(&local, "billing"), 6);

    source.run("consume orders -g billing -n 1");
    local.expect("mirror follow old billing --yes", 0, "orders-0: 6 -> 3");
    assert!(!local.run("mirror status old").contains("group billing"));
}

#[test]
fn a_share_group_moves_with_its_start_offsets() {
    let (source, local) = start_pair("share-group");
    source.run(
        "produce jobs < <(seq 5) && chronik group seek workers --share --topic jobs --to 3 --yes",
    );
    local.run("mirror create old --from source");
    local.retry_until("consume jobs --all", "5");

    local.run("mirror move old --group workers --topic jobs --yes");

    assert_eq!(committed(&local, "workers"), 3);
}

#[test]
fn the_rights_on_copies_are_those_of_the_source_after_a_promotion() {
    let (source, local) = start_pair("kept-rights");
    source.run("topic create orders orders-eu prices");
    for grant in ["ann read 'topic:orders*'", "ann read topic:prices", "ann read group:billing"] {
        source.run(&format!("acl grant {grant}"));
    }
    local.run("mirror create old --from source");
    local.retry_until("mirror status old", "3 ACLs");
    local.retry_until("mirror status old", "3 topics");

    let printed = local.run("mirror promote old orders --yes");
    let (kept, following) = printed.split_once("still follow the source").unwrap();
    assert!(
        kept.contains("read topic:orders\n") && kept.contains("read group:billing"),
        "{printed}"
    );
    assert!(following.contains("topic:orders*") && following.contains("topic:prices"), "{printed}");

    source.run("acl revoke ann && chronik acl grant ann all topic:orders --deny");
    source.run("acl grant bob read 'topic:ord*' && chronik acl grant bob read topic:orders --deny");
    wait_for_rights(&source, &local, "marker");
    for (question, is_allowed) in [
        ("ann read topic:orders", true),
        ("ann read group:billing", true),
        ("ann read topic:orders-eu", false),
        ("ann read topic:prices", false),
        ("bob read topic:orders-eu", true),
        ("bob read topic:orders", false),
    ] {
        assert_eq!(local.allows(question), is_allowed, "{question}");
    }
    local.expect("mirror status old", 0, "not copied: Deny User:ann All on Topic orders");
    local.expect("mirror verify old", 0, "No difference");

    local.run("mirror pause old");
    source.run("acl grant carl read 'topic:o*'");
    local.expect("mirror verify old", 10, "`allow User:carl read topic:o*` is present");
}

#[test]
fn a_setting_of_a_topic_stays_when_the_default_that_it_equals_changes() {
    let (source, local) = start_pair("explicit");
    source.run("topic create orders -c retention.ms=-1");
    local.run("config set cluster log.retention.ms=-1");
    local.run("mirror create old --from source");
    local.retry_until("mirror status old", "1 topic");
    local.run("mirror failover old --yes");

    local.run("config set cluster log.retention.ms=1h --yes");

    local.expect("config get topic/orders retention.ms", 0, "-1");
}

#[test]
fn the_check_names_mechanisms_and_settings_that_clients_would_miss() {
    let source = Site::start(
        "noticed-source",
        &["transaction.max.timeout.ms=3600000", "message.max.bytes=9000000"],
    );
    let local = Site::start("noticed", &[]);
    source.run("user create ann --mechanism SCRAM-SHA-256 --password-file <(echo secret)");
    local.run("user create ann --password-file <(echo secret)");
    let check = format!("mirror check --from {}", source.node.address);

    let report =
        local.expect(&check, 0, "Set transaction.max.timeout.ms=3600000 in the configuration");
    let commands: Vec<_> =
        report.lines().filter_map(|line| line.trim().strip_prefix("chronik ")).collect();
    let expected = [
        "user password --mechanism SCRAM-SHA-256 ann",
        "config set cluster message.max.bytes=9000000",
    ];
    assert_eq!(commands, expected, "{report}");

    local
        .run(&format!("{} --password-file <(echo secret) && chronik {}", expected[0], expected[1]));
    let report = local.run(&check);
    assert!(!report.contains("SCRAM") && !report.contains("message.max.bytes"), "{report}");
}

#[test]
fn the_entries_of_a_moved_topic_and_a_block_outlast_the_cleanup_of_the_source() {
    let (source, local) = start_pair("move-denial");
    source.run("produce salaries 1 && chronik acl grant analyst read 'topic:*'");
    source.run(
        "acl grant analyst read topic:salaries --deny && chronik acl grant hr write topic:salaries",
    );
    source.run("acl grant '*' describe topic:salaries && chronik user block thief --yes");
    local.run("mirror create old --from source");
    wait_for_rights(&source, &local, "first-marker");

    local.retry_until("mirror move old --user hr --topic salaries --dry-run", "No obstacle");
    local.run("mirror move old --user hr --topic salaries --yes");
    local.expect("user block thief --yes", 0, "blocked already");
    source.run(
        "acl revoke analyst --deny && chronik acl revoke '*' && chronik user unblock thief --yes",
    );
    wait_for_rights(&source, &local, "second-marker");

    assert!(local.allows("analyst read topic:other"));
    assert!(!local.allows("analyst read topic:salaries"));
    assert!(local.allows("anyone describe topic:salaries"));
    local.expect("user block thief --dry-run", 0, "blocked already");
}

#[test]
fn a_user_that_follows_the_source_again_keeps_its_rights_on_moved_topics() {
    let (source, local) = start_pair("follow-denial");
    source.run("produce salaries 1 && chronik acl grant ann read,describe 'topic:*'");
    source.run("acl grant ann read topic:salaries --deny");
    source.run("role create interns && chronik role add interns ann bob --yes");
    source.run("acl grant Role:interns describe 'topic:sal*' --deny && chronik acl grant ann write 'topic:sal*'");
    local.run("mirror create old --from source");
    wait_for_rights(&source, &local, "first-marker");
    local.retry_until("mirror move old --user ann --topic salaries --dry-run", "No obstacle");
    local.run("mirror move old --user ann --yes && chronik mirror move old --topic salaries --yes");
    source.run("acl revoke ann --deny && chronik acl revoke ann write");
    source.run("role remove interns ann --yes");
    local.retry_until("mirror status old", "gets the grants of its role: User:ann");

    local.run("user block ann --yes");
    local.expect("mirror follow old --user ann --yes", 1, "is blocked here");
    local.run("user unblock ann --yes && chronik mirror follow old --user ann --yes");

    wait_for_rights(&source, &local, "second-marker");
    assert!(local.allows("ann describe topic:sales"));
    assert!(!local.allows("ann read topic:salaries"));
    assert!(!local.allows("ann describe topic:salaries"));
    assert!(local.allows("ann write topic:salaries"));
}

#[test]
fn a_copy_that_has_erased_a_part_of_its_last_batch_is_verified_and_promoted() {
    let local =
        Site::start_with_short_timers("erased-batch", &["log.retention.check.interval.ms=200"]);
    let (source, local) = super::add_source("erased-batch", local);
    source.run("topic create people");
    produce_batch(&source, "people", &["to-erase", "kept"]);
    local.run("mirror create old --from source");
    local.retry_until("consume people --all", "kept");

    source
        .run("topic trim people --before 1 --yes && chronik topic alter people -c segment.ms=1000");
    let segment = || local.shell("grep -aoh -e to-erase -e kept data/people-0/*.log").text;
    wait_for("the erasure", segment, |values| values.trim() == "kept");

    local.expect("mirror verify old", 0, "No difference");
    local.expect("mirror promote old --yes --wait 60s", 0, "Promoted 1 topic");
}
