//! Promotion and failover.

use super::{start_pair, start_pair_with_default_timers};
use crate::transactions::begin;

#[test]
fn a_promotion_waits_for_the_clients_of_the_source_and_then_everything_continues() {
    let (source, local) = start_pair_with_default_timers("promote");
    source.run("topic create orders -p 2 -c retention.ms=-1");
    source.run("produce orders -p 1 < <(printf '%s\\n' a b c d) && chronik topic trim orders --before 1 -p 1 --yes");
    source.run("consume orders -g billing -n 1 --from start");
    source.run(
        "acl grant ann read topic:orders && chronik quota set user/ann producer_byte_rate=1MB",
    );
    source.run(r#"schema register orders-value <(echo '"string"') --type avro"#);
    local.run("mirror create old --from source");
    local.retry_until("schema list", "orders-value");
    let register = r#"schema register other <(echo '"int"') --type avro"#;
    assert_ne!(local.shell(&format!("chronik {register}")).code, 0);
    local.expect("topic alter orders -p 3", 1, "mirror");
    local.retry_until("mirror promote old --dry-run", "No obstacle");

    // The clients end with the shell. After an interrupt, a consumer leaves its group.
    let with_client = |(client, signal): (&str, &str), command: &str| {
        local.shell(&format!(
            "{client} > /dev/null 2>&1 & {command}; code=$?; kill -{signal} $!; wait; exit $code"
        ))
    };
    let member = ("chronik -P source consume orders -g reports", "INT");
    let until_joined = "timeout 30 sh -c 'until chronik -P source group list | grep -q Stable; do sleep 0.1; done'";
    let refused =
        with_client(member, &format!("{until_joined}; chronik mirror promote old --wait 0s --yes"));
    assert!(refused.code == 10 && refused.text.contains("reports has members"), "{}", refused.text);
    let writer = ("while chronik -P source produce orders more -p 0; do sleep 0.5; done", "TERM");
    let refused = with_client(
        writer,
        "chronik mirror verify old && chronik mirror promote old --wait 0s --yes",
    );
    assert!(refused.code == 10 && refused.text.contains("No difference"), "{}", refused.text);
    assert!(refused.text.contains("orders-0: "), "{}", refused.text);

    source.run("acl grant '*' write topic:orders --deny");
    local.expect("mirror promote old", 2, "confirmation required");
    local.expect("mirror promote old --yes", 0, "Promoted 2 topics.");
    assert_eq!(local.records("orders"), source.records("orders"));
    local.expect("group describe billing -f json", 0, "\"committed\": 2");
    local.expect("config get topic/orders retention.ms", 0, "-1");
    assert!(!local.expect("acl list", 0, "User:ann").contains("deny"));
    local.expect("quota list", 0, "1000000");
    local.expect("produce orders e -p 1", 0, "orders-1 offset 4");
    local.expect(register, 0, "other");
    local.expect("schema list", 0, "other");
    local.expect("mirror verify old", 0, "No difference");

    source.run("produce orders late -p 1");
    local.expect(
        "mirror verify old",
        10,
        "orders-1: the copy ends at offset 4, and the source at 5",
    );
    local.run("mirror delete old");
    local.expect("consume orders -n 1", 0, "e");
}

#[test]
fn a_failover_aborts_the_open_transaction_and_lowers_offsets() {
    let (source, local) = start_pair("failover");
    source.run("topic create orders && chronik produce orders committed");
    source.run(r#"schema register copied <(echo '"string"') --type avro"#);
    begin(&source.node, "payments", 0);
    local.run("mirror create old --from source");
    local.retry_until("schema list", "copied");
    local.retry_until("consume orders --all", "uncommitted");
    local.retry_until("mirror promote old --dry-run", "A transaction is open from offset 1");

    // The group gets ahead of the copy.
    local.run("mirror alter old --max-rate 1");
    for _ in 0..4 {
        source.run("produce orders < <(head -c 500000 /dev/zero)");
    }
    source.run("consume orders -g billing --from start -n 6 > /dev/null");
    local.retry_until("group describe billing -f json", "\"committed\": 6");
    drop(source);

    // The copy is the only one now.
    local.retry_until("mirror resync old orders --dry-run", "the source does not respond");
    local.expect("apply <(echo 'topics: []') --prune --yes", 0, "belong to a mirror");
    local.expect("mirror failover old --yes --dry-run", 0, "higher.\nNothing was changed.");
    local.expect("mirror failover old", 2, "Records that are not copied are lost");
    let report = local.expect("mirror failover old --yes", 0, "Failed over 2 topics");
    let row: Vec<_> = report
        .lines()
        .find(|line| line.starts_with("orders"))
        .unwrap()
        .split_whitespace()
        .collect();
    assert_eq!(row[2..], ["1", "1"], "{report}");
    // The source can have given the next IDs to schemas that were not copied.
    local.run(r#"schema register new <(echo '"int"') --type avro"#);
    local.expect("schema show new -f json", 0, "\"id\": 1000001");
    local.run("produce orders after");
    let read = local.expect("consume orders --all --committed", 0, "after");
    assert!(read.starts_with("committed\n") && !read.contains("uncommitted"));
    local.expect("consume orders -g billing -n 1", 0, "after");
}
