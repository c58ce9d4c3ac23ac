//! Rights, and the descriptions for the audit log.

use super::*;
use crate::{Operation, Right};

const READS_ORDERS: Rights<'static> =
    &|operation, topic| operation == Operation::Describe && topic == Some("orders");

#[test]
fn each_request_needs_its_right() {
    use Operation::{AlterConfigs, Delete, Describe, Write};
    let level = json!({"compatibility": "NONE"});
    let import = json!({"mode": "IMPORT"});
    let orders = Some("orders");
    for (line, body, operation, topic) in [
        ("GET /subjects/orders-value/versions", Value::Null, Describe, orders),
        ("GET /subjects/orders-key/versions/9", Value::Null, Describe, orders),
        ("GET /subjects/orders-value/metadata", Value::Null, Describe, orders),
        ("GET /subjects/orders-value/versions/1/referencedby", Value::Null, Describe, orders),
        ("GET /schemas/ids/1/versions", Value::Null, Describe, orders),
        ("GET /config/:.eu:orders", Value::Null, Describe, orders),
        ("GET /mode/orders-value", Value::Null, Describe, orders),
        ("POST /subjects/orders-value", avro(&[]), Describe, orders),
        ("POST /compatibility/subjects/orders-value/versions", avro(&[]), Describe, orders),
        ("POST /subjects/orders-value/versions", avro(&[]), Write, orders),
        ("DELETE /subjects/orders-value", Value::Null, Delete, orders),
        ("DELETE /subjects/orders-value/versions/1", Value::Null, Delete, orders),
        ("PUT /config/orders-value", level.clone(), AlterConfigs, orders),
        ("DELETE /config/orders-value", Value::Null, AlterConfigs, orders),
        ("PUT /mode/orders-value", json!({"mode": "READONLY"}), AlterConfigs, orders),
        ("DELETE /mode/orders-value", Value::Null, AlterConfigs, orders),
        ("PUT /config", level.clone(), AlterConfigs, None),
        ("PUT /config/:.eu:", level, AlterConfigs, None),
        ("PUT /mode/orders-key", import.clone(), AlterConfigs, None),
        ("POST /subjects/new/versions", with(avro(&[]), json!({"id": 7})), AlterConfigs, None),
        ("DELETE /contexts/eu", Value::Null, AlterConfigs, None),
    ] {
        let mut r = Registry::new();
        r.register("orders-value", avro(&["a"]));
        r.send("PUT /mode/new", import.clone());
        let right = Right { operation, topic: topic.map(str::to_owned) };
        r.rights = Box::leak(Box::new(move |o, t: Option<&str>| (o, t) != (operation, topic)));
        let denied = r.call(line, body.clone());
        assert_eq!((denied.response.status, denied.denied.as_ref()), (403, Some(&right)), "{line}");
        r.rights = Box::leak(Box::new(move |o, t: Option<&str>| (o, t) == (operation, topic)));
        let allowed = r.call(line, body);
        assert!(
            allowed.denied.is_none() && allowed.change.is_none_or(|it| it.right == right),
            "{line}"
        );
    }
}

#[test]
pub(super) fn an_id_is_readable_through_any_of_its_subjects() {
    let mut r = Registry::new();
    let guid = r.send("POST /subjects/hidden/versions", avro(&["a"]))["guid"].take();
    let by_guid = format!("GET /schemas/guids/{}", guid.as_str().unwrap());
    r.register(":.eu:hidden", avro(&["b"]));
    r.rights = READS_ORDERS;
    for line in ["GET /schemas/ids/1", "GET /schemas/ids/1/schema?subject=orders", &by_guid] {
        assert!(!r.fails(line, 40301).contains("hidden"));
        assert!(!request(line, &Value::Null).unwrap().is_local(&r.image, r.rights));
    }
    for line in ["GET /subjects", "GET /schemas", &format!("{by_guid}/ids")] {
        assert_eq!(r.ok(line), json!([]));
    }
    assert_eq!(r.ok("GET /contexts"), json!(["."]));
    r.rights = ALL_RIGHTS;
    r.register("orders-value", avro(&["a"]));
    r.rights = READS_ORDERS;
    assert_eq!(r.ok("GET /schemas/ids/1?subject=hidden")["subject"], "orders-value");
    assert_eq!(r.ok("GET /schemas/ids/1/subjects"), json!(["orders-value"]));
    r.ok(&by_guid);
    assert_eq!(r.register("orders-value", avro(&["a"])), (1, 1));
}

#[test]
fn a_reference_is_readable_through_a_readable_referrer() {
    let mut r = Registry::new();
    r.register("base", avro(&["a"]));
    r.register("base", avro(&["a", "secret?"]));
    r.register("middle", referring("B", "R", "base", 1));
    r.register("orders-value", referring("C", "B", "middle", 1));
    r.send("PUT /config/orders-key", json!({"alias": "base"}));
    r.rights = &|_, topic| topic == Some("orders");
    r.ok("GET /subjects/base/versions/1");
    assert_eq!(r.ok("GET /schemas/ids/1").get("subject"), None);
    assert_eq!(r.ok("GET /subjects/base/versions/1/referencedby"), json!([]));
    for path in
        ["base/versions/2", "base/versions/3", "base/versions/latest", "orders-key/versions/2"]
    {
        r.fails(&format!("GET /subjects/{path}"), 40301);
    }
    for line in
        ["subjects/orders/versions", "subjects/orders", "compatibility/subjects/orders/versions"]
    {
        r.rejects(&format!("POST /{line}"), referring("D", "R", "base", 2), 40301);
    }
    r.register("orders", referring("D", "R", "base", 1));
    r.rights = &|_, topic| topic == Some("base");
    assert!(!r.fails("DELETE /subjects/base", 42206).contains("middle"));
}

#[test]
fn changes_are_described_without_texts() {
    let mut r = Registry::new();
    let update =
        json!({"compatibility": "NONE", "defaultMetadata": {"properties": {"k": "secret"}}});
    for (line, body, description) in [
        ("POST /subjects/s/versions", avro(&[]), "registered version 1 with ID 1"),
        ("PUT /config/s", update, r#"set compatibility="NONE", defaultMetadata"#),
        ("DELETE /subjects/s/versions/1", Value::Null, "soft-deleted version 1 with ID 1"),
        (
            "DELETE /subjects/s?permanent=true",
            Value::Null,
            "permanently deleted the subject up to version 1",
        ),
    ] {
        let change = r.call(line, body).change.unwrap();
        assert_eq!((change.subject.as_str(), change.description.as_str()), ("s", description));
    }
}
