//! `apply --prune` by a user whose own rights the file does not have.

use super::{NOT_AUTHORIZED, SharedNode};

const FAILED: i32 = 1;
const PARTIAL: i32 = 9;

/// Leaves one entry of another user, and only the users that have a profile.
const PRUNING: &str = "
users:
  - {name: admin, password_file: password}
  - {name: member, password_file: password}
  - {name: auditor, password_file: password}
acls: [{user: member, operations: [read], resource: 'topic:kept'}]
";

fn with_operator(commands: &[&str]) -> SharedNode {
    let node = SharedNode::start(&[]);
    node.write("password", super::PASSWORD);
    for command in commands {
        node.expect("admin", command, 0, "");
    }
    node
}

#[test]
fn the_own_right_goes_last_and_stays_until_all_else_has_succeeded() {
    // The entries of `auditor` come before those of `member`, and entries come before users.
    let node = with_operator(&[
        "acl grant auditor alter,describe cluster",
        "acl grant auditor describe topic:*",
        "acl grant member write topic:old",
        "acl grant member write topic:secret --deny",
        "user create former",
        "topic create old",
    ]);
    let prune = "apply setup.yaml --prune --yes";

    // The user may not delete this topic.
    node.write("setup.yaml", &format!("{PRUNING}topics: []"));
    for code in [PARTIAL, FAILED] {
        node.expect("auditor", prune, code, "topic old: not authorized");
    }
    node.expect("admin", "acl list auditor", 0, "alter");

    node.expect("admin", "topic delete old --yes", 0, "");
    node.expect("admin", "user create former --yes", 0, "");
    let output = node.expect("auditor", prune, 0, "Applied.");
    assert!(output.contains("this user loses rights that this command needs"), "{output}");
    node.expect("admin", "apply setup.yaml --prune --dry-run", 0, "No differences.");
}

#[test]
fn a_right_from_a_role_goes_last_unless_no_order_works() {
    let node = with_operator(&[
        "role create operators auditor",
        "acl grant Role:operators alter cluster",
        "acl grant member write topic:old",
        "user create former",
    ]);
    let prune = "apply setup.yaml --prune --yes";

    // The end of the role and that of its entry need two requests, and each takes the right for the other.
    node.write("setup.yaml", &format!("{PRUNING}roles: []"));
    node.expect("auditor", prune, NOT_AUTHORIZED, "Nothing was changed.");
    node.expect("admin", "user list", 0, "former");

    let keeping = PRUNING.replace(
        "acls: [",
        "acls: [{user: 'Role:operators', operations: [alter], resource: cluster}, ",
    );
    node.write("setup.yaml", &format!("{keeping}roles: [{{name: operators, members: []}}]"));
    node.expect("auditor", prune, 0, "Applied.");
    node.expect("admin", "apply setup.yaml --prune --dry-run", 0, "No differences.");
}

#[test]
fn topics_stay_if_the_user_cannot_see_whether_a_mirror_copies_them() {
    let node = SharedNode::with_teams(&[]);
    node.write("setup.yaml", "topics: []");
    node.expect("member", "apply setup.yaml --prune --yes", 0, "could belong to a mirror");
    node.expect("admin", "topic describe team.orders", 0, "");
}
