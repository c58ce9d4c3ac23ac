//! Users, and the changes that would lock them out of a cluster.

use std::fs;

use crate::{program::Cluster, wait::wait_for};

const CLOSED: [&str; 6] = [
    "listener.security.protocol.map=PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT",
    "sasl.enabled.mechanisms=SCRAM-SHA-512",
    "cluster.secret=0123456789abcdef0123456789abcdef",
    "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    "super.users=User:admin;User:deputy",
    "bootstrap.scram.credentials=SCRAM-SHA-512=[name=admin,password=first]",
];
const NOT_AUTHORIZED: i32 = 7;

/// Gives the profile `only` this login.
fn log_in(cluster: &Cluster, user: &str, password: &str) {
    cluster.run(&format!(
        "profile set only --set security.protocol=SASL_PLAINTEXT --set sasl.mechanism=SCRAM-SHA-512 \
         --set sasl.username={user} --set sasl.password={password}"
    ));
}

fn start_closed(name: &str, nodes: usize) -> Cluster {
    let mut cluster = Cluster::new(name, nodes, &[]);
    (1..=nodes).for_each(|id| cluster.start_node(id, &CLOSED));
    fs::write(cluster.directory.0.join("password"), "second").unwrap();
    log_in(&cluster, "admin", "first");
    cluster.run(&format!("-P only cluster health --nodes {nodes} --wait 60s"));
    cluster
}

#[test]
fn an_open_cluster_gets_its_first_users_once() {
    let mut cluster = Cluster::start_single("first-users", &[]);
    cluster.stop(1);
    cluster.start_node(1, &CLOSED);
    log_in(&cluster, "admin", "first");
    cluster.retry_until("-P only user list", 0, "admin");

    fs::write(cluster.directory.0.join("password"), "second").unwrap();
    cluster.run("-P only user create deputy --password-file password");
    log_in(&cluster, "deputy", "second");
    cluster.run("-P only user delete admin --yes");

    cluster.stop(1);
    cluster.start_node(1, &CLOSED);
    assert!(!cluster.retry_until("-P only user list", 0, "deputy").contains("admin"));
}

#[test]
fn the_last_administrator_stays() {
    let cluster = start_closed("last-administrator", 1);
    cluster.run("-P only user create ann --password-file password");

    let refusal = cluster.try_run("-P only user delete admin --yes").unwrap_err();
    assert!(refusal.contains("No administrator could log in"), "{refusal}");
    cluster.run("-P only user delete ann --yes");
}

#[test]
fn without_a_super_user_an_administrator_cannot_delete_itself() {
    let mut cluster = start_closed("own-deletion", 1);
    cluster.run("-P only acl grant admin all cluster");
    cluster.run("-P only user create ann --password-file password");
    cluster.stop(1);
    let settings = CLOSED.into_iter().filter(|setting| !setting.starts_with("super.users"));
    cluster.start_node(1, &Vec::from_iter(settings));
    cluster.run("-P only cluster health --wait 60s");

    let refusal = cluster.try_run("-P only user delete admin --yes").unwrap_err();
    assert!(refusal.contains("No administrator could log in"), "{refusal}");
    cluster.run("-P only user delete ann --yes");
}

#[test]
fn a_user_leaves_its_roles_with_its_last_password() {
    let cluster = start_closed("deleted-member", 1);
    cluster.run("-P only user create ann --password-file password --mechanism SCRAM-SHA-256 --mechanism SCRAM-SHA-512");
    cluster.run("-P only role create payments");
    cluster.run("-P only role add payments ann bob");

    let file = "users: []\nroles: [{name: payments, members: [ann, bob]}]";
    fs::write(cluster.directory.0.join("setup.yaml"), file).unwrap();
    let refusal = cluster.try_run("-P only apply setup.yaml --prune --yes").unwrap_err();
    assert!(refusal.contains("would delete its member ann"), "{refusal}");

    cluster.run("-P only user delete ann --yes");
    let roles = cluster.run("-P only role list --format json");
    assert!(roles.contains("User:bob") && !roles.contains("User:ann"), "{roles}");
}

#[test]
fn limits_must_leave_their_author_a_connection() {
    let cluster = Cluster::start_single("limits", &[]);
    let assert_refused = |command: &str| {
        let refusal = cluster.try_run(command).unwrap_err();
        assert!(refusal.contains("could not connect"), "{command}: {refusal}");
    };

    assert_refused("config set cluster max.connections=0");
    assert_refused("config set cluster max.connection.creation.rate=0");
    assert_refused("config set cluster max.connections.per.ip=0");
    assert_refused("config set cluster max.connections.per.ip.overrides=127.0.0.1:0");
    assert_refused("config set broker/1 listener.name.plaintext.max.connections=0");

    cluster.run(
        "config set cluster max.connections.per.ip=0 max.connections.per.ip.overrides=127.0.0.1:50",
    );
    assert_refused("config unset cluster max.connections.per.ip.overrides");
}

#[test]
fn the_owner_of_one_node_ends_a_lockout() {
    let mut cluster = start_closed("recovery", 3);
    cluster.run("-P only config set cluster max.connections=900");
    cluster.run("-P only config set broker/3 listener.name.plaintext.max.connections=800");
    cluster.run("-P only user password admin --password-file password");
    cluster.retry_until("-P only user list", NOT_AUTHORIZED, "");

    cluster.stop(2);
    cluster.start_node(2, &[&CLOSED[..], &["access.recovery.enable=true"]].concat());
    cluster.wait_for_log(2, "remove access.recovery.enable");

    let has_defaults = |shown: &Result<String, String>| {
        let mut limits = shown
            .iter()
            .flat_map(|text| text.lines())
            .filter(|line| line.contains("max.connections "));
        shown.is_ok() && limits.all(|line| line.ends_with("default"))
    };
    let settings = || cluster.try_run("-P only config show broker/3");
    wait_for("the removal of the limits", settings, has_defaults).unwrap();

    // The key is forgotten.
    cluster.run("-P only user password admin --password-file password");
    cluster.stop(2);
    cluster.start_node(2, &[&CLOSED[..], &["access.recovery.enable=true"]].concat());
    cluster.wait_for_log(2, "has applied before");
    log_in(&cluster, "admin", "second");
    cluster.retry_until("-P only user list", 0, "admin");
}

#[test]
fn a_broker_does_not_ignore_the_acls_of_its_cluster() {
    let mut cluster = start_closed("no-authorizer", 1);
    cluster.run("-P only acl grant ann read topic:orders");
    cluster.stop(1);

    cluster.start_node(1, &CLOSED[..3]);
    cluster.wait_for_log(1, "the cluster has ACLs, which this node would ignore");

    cluster.kill(1);
    cluster.start_node(1, &[&CLOSED[..3], &["authorizer.class.name="]].concat());
    cluster.wait_until_ready(1);
}
