//! Logins, rights and web pages.

use std::io::Write as _;

use base64::{Engine as _, engine::general_purpose::STANDARD};
use serde_json::json;

use super::{Http, Response, start};
use crate::{identity_provider::IdentityProvider, wait::wait_for};

const RECORD: &str = r#"{"records": [{"value": 1}]}"#;

#[test]
fn each_request_has_the_rights_of_its_caller() {
    let settings = [
        "listeners=SASL_PLAINTEXT://127.0.0.1:0",
        "sasl.enabled.mechanisms=SCRAM-SHA-512",
        "bootstrap.scram.credentials=SCRAM-SHA-512=[name=admin,password=secret],SCRAM-SHA-512=[name=ben,password=secret]",
        "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        "super.users=User:admin",
        "http.trusted.proxies=127.0.0.1",
    ];
    let (shell, http) = start("rights", &settings);
    let login = "-X security.protocol=SASL_PLAINTEXT -X sasl.mechanism=SCRAM-SHA-512 -X sasl.username=admin -X sasl.password=secret";
    let administer = |command: &str| shell.run(&format!("chronik {command} {login}"));
    let with_login =
        |text: &str| http.with(&format!("Authorization: Basic {}", STANDARD.encode(text)));
    let ben = with_login("ben:secret");
    administer("topic create t secret");
    administer("acl grant ben write topic:t");
    administer("acl grant ben write topic:t --deny --host 10.0.0.7");

    http.refused("GET /topics", "", 40101, "Basic");
    with_login("ben:wrong").refused("GET /topics", "", 40101, "invalid user name");
    assert_eq!(ben.expect("GET /topics", "", 200), json!(["t"]));
    ben.expect("POST /topics/t", RECORD, 200);
    ben.refused("POST /topics/secret", RECORD, 40301, "secret");
    ben.with("X-Forwarded-For: 10.0.0.7").refused("POST /topics/t", RECORD, 40301, "Write");
    ben.refused("GET /topics/t/partitions/0/records?offset=0", "", 40301, "t-0");
    ben.refused("GET /topics/t/events", "", 40301, "Read");

    let avro = "Content-Type: application/vnd.kafka.avro.v2+json";
    let with_schema = r#"{"value_schema": "\"int\"", "records": [{"value": 1}]}"#;
    with_login("admin:secret").with(avro).expect("POST /topics/secret", with_schema, 200);
    let with_id = r#"{"value_schema_id": 1, "records": [{"value": 1}]}"#;
    ben.with(avro).refused("POST /topics/t", with_id, 40301, "schema 1");

    administer("acl grant ben read topic:t");
    let mut stream = ben.send("GET /topics/t/events", "");
    assert_eq!(stream.event().unwrap().name, "start");
    use_a_group(&ben, &with_login("admin:secret"), administer);
    assert_eq!(stream.event().unwrap().name, "binary");
    administer("acl revoke ben read");
    assert_eq!(stream.event().unwrap().data["error_code"], 40301);
    assert!(stream.event().is_none());
}

/// Ben may read the topic `t`, which has one record.
fn use_a_group(ben: &Http, admin: &Http, administer: impl Fn(&str) -> String) {
    let receive = "POST /queues/q/topics/t/receive?timeout=30000";
    ben.refused(receive, "", 40301, "group q");
    ben.refused("POST /consumers/g", "", 40301, "Read on group g");
    ben.refused("GET /queues/q/topics/t", "", 40301, "Describe on group q");
    for route in
        ["/consumers/g", "/consumers/g/instances/a/offsets", "/queues/q/accept", "/topics/secret"]
    {
        // The refusal does not wait for the body.
        let mut connection = ben.connect();
        let head =
            format!("POST {route} HTTP/1.0\r\n{}Content-Length: 8000000\r\n\r\n", ben.headers);
        connection.write_all(head.as_bytes()).unwrap();
        assert_eq!(Response::read(connection).status, 403, "{route}");
    }
    administer("acl grant ben read group:q");
    administer("acl grant ben read group:g");

    // Even a super user cannot use the receipts and instances of another.
    let receipts = json!({"receipts": [ben.expect(receive, "", 200)[0]["receipt"]]}).to_string();
    admin.expect("POST /queues/q/accept", &receipts, 409);
    ben.expect("POST /queues/g/accept", &receipts, 409);
    ben.expect("POST /queues/q/accept", &receipts, 204);

    // A missing right must not use up the attempts of a job that no worker has seen.
    let with_id = r#"{"records": [{"value": "AAAAAAEC"}]}"#;
    ben.with("Content-Type: application/vnd.kafka.binary.v2+json").expect(
        "POST /topics/t",
        with_id,
        200,
    );
    let job = &ben.with("Accept: application/vnd.kafka.avro.v2+json").expect(receive, "", 200)[0];
    assert_eq!((&job["value"], &job["error_code"]), (&json!("AAAAAAEC"), &json!(40301)));

    ben.expect("POST /consumers/g", r#"{"name": "a"}"#, 200);
    admin.refused("DELETE /consumers/g/instances/a", "", 40403, "not found");
    ben.refused(
        "POST /consumers/g/instances/a/subscription",
        r#"{"topics": ["secret"]}"#,
        40301,
        "secret",
    );
}

#[test]
fn only_the_pages_of_listed_origins_can_write() {
    let (shell, http) = start("origins", &["http.proxy.cors.origins=https://shop.example"]);
    let shop = http.with("Origin: https://shop.example");
    let other = http.with("Origin: https://other.example");
    const CONSENT: &str = "access-control-allow-origin: https://shop.example";

    other.refused("POST /topics/t", RECORD, 40301, "another origin");
    http.with("Host: other.example").refused("GET /topics", "", 40301, "cors.origins");
    http.with("Host: shop.example").expect("GET /topics", "", 200);
    assert!(!other.send("GET /topics", "").head.contains("access-control-allow"));

    let preflight = shop.send("OPTIONS /topics/t", "");
    assert!(preflight.status == 200 && preflight.head.contains(CONSENT), "{}", preflight.head);
    assert!(shop.send("POST /topics/t", RECORD).head.contains(CONSENT));
    assert_eq!(shell.run("chronik consume t --all"), "1\n");
}

#[test]
fn only_a_listed_page_can_use_a_login_that_the_browser_has_stored() {
    let (_shell, http) = start("all-origins", &["http.proxy.cors.origins=https://shop.example,*"]);
    let head = |origin: &str| http.with(&format!("Origin: {origin}")).send("GET /topics", "").head;
    const STORED_LOGIN: &str = "access-control-allow-credentials: true";

    assert!(head("https://shop.example").contains(STORED_LOGIN));
    let other = head("https://other.example");
    assert!(other.contains("access-control-allow-origin: https://other.example"), "{other}");
    assert!(!other.contains(STORED_LOGIN), "{other}");
}

#[test]
fn a_token_that_has_just_expired_needs_a_new_login() {
    let provider = IdentityProvider::start();
    let mut settings = provider.settings();
    settings.retain(|setting| !setting.starts_with("console."));
    settings.push("listeners=SASL_PLAINTEXT://127.0.0.1:0".to_owned());
    let (_shell, http) = start("tokens", &Vec::from_iter(settings.iter().map(String::as_str)));
    let with_new_token =
        || http.with(&format!("Authorization: Bearer {}", provider.sign("kafka", "")));
    wait_for(
        "the keys of the provider",
        || with_new_token().send("GET /topics", "").status,
        |status| *status == 200,
    );

    provider.change(|behavior| behavior.lifetime = std::time::Duration::ZERO);
    with_new_token().refused("GET /topics", "", 40101, "expired");
}
