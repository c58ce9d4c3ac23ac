//! Wrong addresses, logins and names, missing rights, and a cluster without the feature.

use super::{Site, start_pair};
use crate::program::free_port;

const PASSWORD: &str = "password-of-the-mirror";

#[test]
fn wrong_addresses_and_names_change_nothing() {
    let (source, local) = start_pair("input");
    source.run("topic create orders payments && chronik produce orders theirs");
    local.run("topic create orders && chronik produce orders own");
    let closed = format!("127.0.0.1:{}", free_port());
    local.expect(
        &format!("mirror create old --from {closed}"),
        6,
        "source: no broker is reachable",
    );
    local.expect(
        &format!("mirror create old --from {closed} --no-check"),
        1,
        "Node 1 cannot use the source",
    );
    local.expect("mirror create old --from $CHRONIK_BOOTSTRAP", 10, "the source is this cluster");
    local.expect(
        "mirror create old --from $CHRONIK_BOOTSTRAP --no-check --replace --yes",
        1,
        "it is this cluster",
    );
    local.expect("mirror create old --from source --match '('", 2, "regular expressions");
    local.expect("mirror create 'a b' --from source --replace --yes", 1, "name");
    local.expect(
        "mirror create old --from source",
        10,
        "this cluster has topics with the same names: orders",
    );
    local.expect("mirror create old --from source --replace -y --dry-run", 0, "Delete 1 local");
    local.expect("mirror create old --from source --replace", 2, "Delete 1 local topic");
    local.expect(&format!("-b {closed} mirror check --from source"), 0, "are not compared");
    local.expect("mirror pause old", 8, "mirror old does not exist");
    local.expect("mirror list", 0, "No mirrors");

    local.run("mirror create old --from source --no-check");
    local.retry_until("mirror status old", "orders: This cluster has a topic with this name");
    local.expect("mirror create old --from source", 1, "`chronik mirror alter`");
    local.expect("mirror alter old --from $CHRONIK_BOOTSTRAP", 1, "belongs to cluster");
    local.expect(
        "mirror verify old --from $CHRONIK_BOOTSTRAP",
        1,
        "but the source of the mirror is",
    );
    local.expect("mirror promote old --dry-run", 10, "--exclude");
    local.expect("mirror delete old --delete-topics --yes --dry-run", 0, "Nothing was changed.");
    local.run("mirror delete old --delete-topics --yes");
    local.expect("consume orders --all", 0, "own");
    local.run("mirror create old --from source --replace --yes");
    local.retry_until("consume orders --all", "theirs");
}

/// A node with the user `mirror`, and the address of its listener with a login.
fn start_with_logins(name: &str) -> (Site, String) {
    let address = format!("127.0.0.1:{}", free_port());
    let listeners = format!("listeners=SASL_PLAINTEXT://{address},PLAINTEXT://127.0.0.1:0");
    let site = Site::start(name, &[&listeners, "sasl.enabled.mechanisms=SCRAM-SHA-512"]);
    site.run(&format!("user create mirror --password-file <(echo {PASSWORD})"));
    (site, address)
}

fn add_profile(site: &Site, name: &str, address: &str, password: &str) {
    site.run(&format!(
        "profile set {name} -b {address} --set security.protocol=SASL_PLAINTEXT --set sasl.mechanism=SCRAM-SHA-512 \
         --set sasl.username=mirror --set sasl.password={password}"
    ));
}

#[test]
fn the_check_names_each_missing_right_and_the_password_is_never_shown() {
    let (source, address) = start_with_logins("rights-source");
    let local = Site::start_with_short_timers("rights", &[]);
    source.run("topic create orders hidden");
    source.run("produce orders a && chronik consume orders -g billing --from start -n 1");
    add_profile(&local, "source", &address, PASSWORD);
    add_profile(&local, "wrong", &address, "wrong");
    local.expect("mirror create old --from wrong", 7, "sasl.password");
    local.expect("mirror create old --from wrong --no-check", 1, "the login failed");
    local.expect(&format!("mirror check --from {address}"), 6, "a profile with TLS and a login");

    local.expect("mirror check --from source", 10, "may not describe every topic");
    for (missing, grant) in [
        ("may not describe the cluster", "describe cluster"),
        ("may not see topics: hidden, orders", "describe topic:orders"),
        ("may not read topics: orders", "read topic:orders"),
        ("may not read the settings of topics: orders", "describe-configs topic:orders"),
        ("may not read the offsets of groups: billing", "describe 'group:*'"),
        ("may not list the quotas", "describe-configs cluster"),
    ] {
        local.expect("mirror check --from source", 10, missing);
        source.run(&format!("acl grant mirror {grant}"));
    }
    let mut shown =
        local.expect("-v mirror create old --from source --exclude hidden", 0, "cluster.secret");
    assert!(shown.contains("the passwords of SCRAM users cannot be copied: mirror"), "{shown}");
    local.retry_until("mirror status old", "no lag");
    local.expect("mirror verify old", 2, "--from PROFILE");
    shown += &local.expect("-v mirror verify old --from source", 0, "No difference");
    source.run("acl revoke mirror read");
    local.retry_until("mirror status old -f json", "denied");
    for command in ["mirror status old", "mirror list -f json", "events -f json", "cluster health"]
    {
        shown += &local.shell(&format!("chronik {command}")).text;
    }
    for site in [&source, &local] {
        shown += &std::fs::read_to_string(site.directory.0.join("log")).unwrap();
    }
    assert!(!shown.contains(PASSWORD), "{shown}");
}

#[test]
fn changes_need_alter_on_the_cluster_and_a_loss_of_that_right_is_announced() {
    let source = Site::start("access-source", &[]);
    let (local, address) = start_with_logins("access");
    add_profile(&local, "user", &address, PASSWORD);
    let from = format!("--from {}", source.node.address);
    local.expect("-P user mirror list", 7, "not authorized");
    local.run("acl grant mirror describe,describe-configs cluster");
    local.expect("-P user mirror list", 0, "No mirrors");
    local.expect(&format!("-P user mirror create old {from}"), 7, "not authorized");
    local.run("acl grant mirror alter cluster");
    source.run("acl grant mirror alter cluster --deny");
    local.expect(
        &format!("-P user mirror check {from}"),
        0,
        "User:mirror may not alter this cluster",
    );
    local.run(&format!("-P user mirror create old {from} --no-acls"));
}
