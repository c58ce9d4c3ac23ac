//! `user block`: one command ends all access of a user.

use super::{NOT_AUTHORIZED, PASSWORD, SharedNode};

const FAILED: i32 = 1;
const USAGE: i32 = 2;
const NOT_FOUND: i32 = 8;

/// The header with a new token of `member` for the catalog.
fn table_login(node: &SharedNode) -> String {
    let form = format!("grant_type=client_credentials&client_id=member&client_secret={PASSWORD}");
    let form_type = "Content-Type: application/x-www-form-urlencoded\r\n";
    let issued = node.0.request("POST /iceberg/v1/oauth/tokens", form_type, &form).json();
    format!("Authorization: Bearer {}\r\n", issued["access_token"].as_str().unwrap())
}

fn table_status(node: &SharedNode, bearer: &str) -> u16 {
    node.0.request("GET /iceberg/v1/namespaces/topics/tables/team.table", bearer, "").status
}

#[test]
fn a_block_ends_each_kind_of_access_until_it_is_lifted() {
    let mut node = SharedNode::with_teams(&[]);
    node.expect("admin", "acl grant member all transactional-id:team.*", 0, "");
    node.expect("admin", "acl grant member all cluster", 0, "");
    assert_eq!(node.0.log_in("member", PASSWORD).status, 200);

    let bearer = table_login(&node);
    let statuses_over_http = || {
        let page = node.0.send("GET", "/topics/team.orders/records/0/1", &serde_json::Value::Null);
        [table_status(&node, &bearer), page.status]
    };
    assert_eq!(statuses_over_http(), [200, 200]);

    node.expect("admin", "user block member --dry-run", 0, "Would block");
    node.expect("member", "user block member", FAILED, "could not end the block");
    node.expect("admin", "user block admin", FAILED, "super.users has this user");
    node.expect("admin", "user block Role:team", USAGE, "name one user");
    node.expect("admin", "user unblock member", NOT_FOUND, "is not blocked");

    node.expect("admin", "user block member", 0, "Blocked user member.");
    for command in [
        "consume team.orders --all",
        "group describe team.billing",
        "transaction abort team.service --yes",
        "user unblock member",
    ] {
        node.expect("member", command, NOT_AUTHORIZED, "");
    }
    assert_eq!(statuses_over_http(), [403, 403]);

    node.expect(
        "admin",
        "acl revoke member --on topic:* --deny --yes",
        FAILED,
        "user unblock member",
    );
    node.expect("admin", "apply teams.yaml --prune --yes", 0, "user member stays blocked");
    assert_eq!(statuses_over_http(), [403, 403]);

    node.expect("admin", "user unblock member", 0, "Unblocked user member.");
    assert_eq!(statuses_over_http(), [200, 200]);
}

#[test]
fn a_token_for_tables_ends_with_its_user_also_if_the_name_returns() {
    let node = SharedNode::with_teams(&[]);
    let bearer = table_login(&node);
    assert_eq!(table_status(&node, &bearer), 200);

    node.expect("admin", "user delete member --yes", 0, "");
    assert_eq!(table_status(&node, &bearer), 401);

    std::fs::write(node.0.directory.0.join("same-password"), PASSWORD).unwrap();
    node.expect("admin", "user create member --password-file same-password", 0, "");
    assert_eq!(table_status(&node, &bearer), 401);
}

#[test]
fn a_denial_from_before_a_block_outlasts_it() {
    let node = SharedNode::with_teams(&[]);
    node.expect("admin", "acl grant member all topic:* --deny --yes", 0, "");
    let before = node.expect("admin", "acl list member", 0, "");

    node.expect("admin", "user block member", 0, "Blocked user member.");
    node.expect("admin", "user block member", 0, "is blocked already");
    node.expect("admin", "user unblock member", 0, "Unblocked user member.");
    assert_eq!(node.expect("admin", "acl list member", 0, ""), before);
}

#[test]
fn a_block_of_an_unknown_name_has_a_warning() {
    let node = SharedNode::with_teams(&[]);
    node.expect("admin", "user block membre", 0, "no password, entry or role has the name membre");
}

#[test]
fn a_block_does_not_close_an_open_cluster_to_everyone() {
    let node = SharedNode::start(&["allow.everyone.if.no.acl.found=true"]);
    node.expect("admin", "user block member", FAILED, "would also stop all users without a grant");
    node.expect("auditor", "topic create open", 0, "");
}
