//! The console of a team member.

use serde_json::Value;

use super::{PASSWORD, SharedNode};

/// What the open pages of a team member request again and again.
const REPEATED: [&str; 16] = [
    "/overview",
    "/topics",
    "/groups",
    "/nodes",
    "/events",
    "/latency",
    "/clients",
    "/moves",
    "/metadata",
    "/mirrors",
    "/acls",
    "/transactions",
    "/topics/team.orders",
    "/topics/team.orders/tier",
    "/topics/other.table",
    "/groups/other.reports",
];

#[test]
fn the_console_tells_a_team_member_the_truth_without_denials_and_follows_a_grant() {
    let mut node = SharedNode::with_teams(&[]);
    assert_eq!(node.0.log_in("member", PASSWORD).status, 200);
    let console = &node.0;

    let overview = console.wait("/overview", |overview| overview["groups"] == 1);
    let problems = overview["problems"].to_string();
    assert!(
        problems.contains("The table team.table has") && !problems.contains("other"),
        "{problems}"
    );
    assert_eq!(overview["has_all_problems"], false);

    let nodes = console.get("/nodes");
    assert!(nodes[0].get("voter") == Some(&Value::Null), "{nodes}");
    assert_eq!(console.get("/events/origin")["unchecked"][0]["reason"], "not_permitted");
    assert_eq!(console.get("/topics/team.orders")["has_all_groups"], false);

    for path in REPEATED {
        let response = console.send("GET", path, &Value::Null);
        assert!(
            response.status == 200 || response.json()["is_denial"] == false,
            "{path}: {response:?}"
        );
    }
    assert_eq!(node.denials(), [""; 0]);

    // The records of another team are an attempt, which the page must not repeat.
    let refused = console.send("GET", "/topics/other.table/records", &Value::Null);
    assert_eq!(refused.json()["is_denial"], true);
    assert_eq!(node.denials().len(), 1);

    // The text of a problem can name columns, which need Read.
    node.expect("admin", "acl grant member read topic:team.table --deny", 0, "");
    let problem = &console.get("/overview")["problems"][0];
    assert_eq!(problem["text"], "1 topic has the problem table_error_rows.");
    assert_eq!(problem["topics"], serde_json::json!(["team.table"]));

    node.expect("admin", "acl grant member describe cluster", 0, "");
    console.wait("/nodes", |nodes| nodes[0]["voter"] == true && nodes[0]["size_bytes"].is_number());
    console.wait("/overview", |overview| overview["has_all_problems"] == true);
}
