//! The table of a topic.

use serde_json::{Value, json};

use super::Browser;

#[test]
fn a_table_is_described_with_the_rights_of_the_user() {
    let mut browser = Browser::start(
        "console-table",
        &[
            "listeners=SASL_PLAINTEXT://127.0.0.1:0",
            "sasl.enabled.mechanisms=SCRAM-SHA-512",
            "bootstrap.scram.credentials=SCRAM-SHA-512=[name=admin,password=secret],SCRAM-SHA-512=[name=ben,password=secret]",
            "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
            "super.users=User:admin",
            "table.commit.interval.ms=100",
        ],
    );
    assert_eq!(browser.log_in("admin", "secret").status, 200);
    browser.change("POST", "/topics", &json!({"topic": "a", "partitions": 1}));
    let none = json!({"table": null, "unavailable": null, "readers": [], "needs_login": false, "login_hint": null, "unchecked": []});
    assert_eq!(browser.get("/topics/a/table"), none);
    assert!(browser.get("/topics/_schemas/table")["unavailable"].is_string());

    browser.change("PATCH", "/topics/a/settings", &json!({"set": {"table.enable": "true"}}));
    let described = browser.wait("/topics/a/table", |one| one["table"]["columns"].is_array());
    assert_eq!(described["needs_login"], true);
    let settings = described["readers"][0]["settings"].as_str().unwrap();
    assert!(settings.contains(&browser.url()) && settings.contains("'PASSWORD'"), "{settings}");

    let proxied = browser.get("/topics/a/table?origin=https://kafka.example");
    let settings = proxied["readers"][0]["settings"].as_str().unwrap();
    assert!(settings.contains("'https://kafka.example/iceberg'"), "{settings}");

    browser.change("POST", "/topics/a/records", &json!({"value": r#"{"id": 9007199254740993}"#}));
    let first = browser.wait("/topics/a/table/rows", |first| first["rows"][0].is_array());
    assert_eq!(
        (&first["columns"][0], &first["rows"][0][0]),
        (&json!("id"), &json!("9007199254740993"))
    );

    let entry = json!({"user": "ben", "operations": ["describe"], "resource": "topic:a"});
    browser.change("POST", "/acls", &entry);

    assert_eq!(browser.log_in("ben", "secret").status, 200);
    let table = &browser.get("/topics/a/table")["table"];
    assert!(table["state"] == "running" && table["columns"].is_null(), "{table}");
    assert_eq!(browser.send("GET", "/topics/a/table/rows", &Value::Null).status, 403);
    assert_eq!(browser.send("GET", "/topics/b/table", &Value::Null).status, 403);
}
