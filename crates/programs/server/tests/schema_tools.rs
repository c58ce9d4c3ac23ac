//! The commands with schema registries: imports, logins, other programs at the port, and files as people save them.

mod proxy;

use std::time::Duration;

use chronik_env::http::Service;
use serde_json::{Value, json};

use self::proxy::Proxy;
use crate::program::{Directory, Node, free_port};

const STORES: &str =
    concat!(env!("CARGO_MANIFEST_DIR"), "/../../base/security/src/tls/tests/stores");

struct Shell {
    node: Node,
    directory: Directory,
}

impl Shell {
    fn start(name: &str) -> Self {
        let directory = Directory::new(&format!("schema-tools-{name}"));
        Self { node: Node::start_with_registry(&directory.0.join("data")), directory }
    }

    fn start_with(name: &str, settings: &[&str]) -> Self {
        let directory = Directory::new(&format!("schema-tools-{name}"));
        let settings = [&["admin.listener="], settings].concat();
        Self { node: Node::start_with(&directory.0.join("data"), &settings), directory }
    }

    /// Runs a command, whose output must contain the text.
    #[track_caller]
    fn expect(&self, command: &str, code: i32, text: &str) -> String {
        let output = self.node.shell(command, &self.directory.0);
        let is_expected = output.code == code && output.text.contains(text);
        assert!(is_expected, "{command}: exit code {}\n{}", output.code, output.text);
        output.text
    }

    #[track_caller]
    fn run(&self, command: &str) -> String {
        self.expect(command, 0, "")
    }

    fn write(&self, name: &str, content: impl AsRef<[u8]>) {
        let path = self.directory.0.join(name);
        std::fs::create_dir_all(path.parent().unwrap()).unwrap();
        std::fs::write(path, content).unwrap();
    }

    /// The response of the registry.
    fn call(&self, method: &str, target: &str, body: Option<Value>) -> (u16, Value) {
        let service = Service::new(&self.node.registry, None, Duration::from_secs(40)).unwrap();
        let body = body.map(|body| body.to_string());
        let (status, body) = service.request(method, target, &[], body.as_deref()).unwrap();
        (status, serde_json::from_slice(&body).unwrap())
    }

    #[track_caller]
    fn change(&self, method: &str, target: &str, body: Option<Value>) {
        let (status, response) = self.call(method, target, body);
        assert_eq!(status, 200, "{method} {target}: {response}");
    }

    /// All versions without their times, and the settings of the source of an import.
    fn content(&self) -> Vec<Value> {
        let (_, versions) = self.call("GET", "/schemas?subjectPrefix=:*:&deleted=true", None);
        let mut content = versions.as_array().unwrap().clone();
        for version in &mut content {
            version.as_object_mut().unwrap().remove("ts");
        }
        let targets = [
            "/subjects",
            "/subjects/a/versions",
            "/config",
            "/config/a",
            "/config/:.test:",
            "/mode/a",
        ];
        content.extend(targets.map(|target| self.call("GET", target, None).1));
        content
    }
}

fn record(name: &str, field_type: &str) -> String {
    format!(
        r#"{{"type": "record", "name": "{name}", "fields": [{{"name": "f", "type": "{field_type}"}}]}}"#
    )
}

/// A registry with gaps, a reference to a higher ID, one text with two IDs, a context and deleted versions.
fn source(name: &str) -> Shell {
    let source = Shell::start(name);
    source.change("PUT", "/mode/:.__GLOBAL:", Some(json!({"mode": "IMPORT"})));
    let reference = json!([{"name": "B", "subject": "dir/b", "version": 3}]);
    for (subject, version, id, schema, references) in [
        ("dir%2Fb", 3, 90, record("B", "int"), json!([])),
        ("a", 1, 7, record("A", "B"), reference.clone()),
        ("a", 4, 12, record("A", "long"), json!([])),
        ("gone", 1, 13, record("A", "long"), json!([])),
        (":.test:dir%2Fb", 3, 7, record("B", "string"), json!([])),
        (":.test:a", 1, 2, record("A", "B"), reference),
    ] {
        let metadata = json!({"properties": {"owner": "billing"}});
        let body = json!({"version": version, "id": id, "schema": schema, "references": references, "metadata": metadata});
        source.change("POST", &format!("/subjects/{subject}/versions"), Some(body));
    }
    for target in ["/subjects/a/versions/1", "/subjects/dir%2Fb", "/subjects/gone"] {
        source.change("DELETE", target, None);
    }
    source.change("PUT", "/config", Some(json!({"compatibility": "FULL"})));
    source.change("PUT", "/config/a", Some(json!({"compatibility": "NONE", "normalize": true})));
    source.change("PUT", "/config/:.test:", Some(json!({"compatibility": "FORWARD"})));
    for target in ["/mode/a", "/mode"] {
        source.change("PUT", target, Some(json!({"mode": "READONLY"})));
    }
    source
}

#[test]
fn an_import_that_is_interrupted_after_every_change_gives_an_exact_copy() {
    let source = source("source");
    let target = Shell::start("target");
    let [from, to] =
        [&source, &target].map(|one| Proxy::start("127.0.0.1:0", Some(&one.node.registry)));
    let url = from.url.replace("://", "://ann:secret@");
    let import =
        format!("chronik schema import {url} --registry {} -X basic.auth.user.info=bob:x", to.url);
    let changes = || to.requests().iter().filter(|request| !request.starts_with("GET")).count();
    target.expect(
        &format!("{import} --dry-run"),
        0,
        "6 versions, 3 soft deletions, 3 configurations, 1 mode",
    );
    assert_eq!(changes(), 0);
    let mut rounds = 0;
    loop {
        to.fail_after(1);
        let output = target.node.shell(&import, &target.directory.0);
        assert!(!output.text.contains("secret") && rounds < 30, "{}", output.text);
        match output.code {
            0 => break,
            9 => rounds += 1,
            _ => panic!("{}", output.text),
        }
    }
    assert!(rounds > 12, "{rounds}");
    assert_eq!(target.content(), source.content());
    let is_read_by_ann =
        |request: &String| request.starts_with("GET") && request.ends_with("YW5uOnNlY3JldA==");
    assert!(from.requests().iter().all(is_read_by_ann));
    assert!(to.requests().iter().all(|request| request.ends_with("Basic Ym9iOng=")));

    // A later import copies the changes, also of a read-only subject.
    source.change("PUT", "/mode/a?force=true", Some(json!({"mode": "IMPORT"})));
    source.change("POST", "/subjects/a/versions", Some(json!({"id": 91, "schema": "\"int\""})));
    source.change("PUT", "/mode/a", Some(json!({"mode": "READONLY"})));
    to.fail_after(usize::MAX);
    target.expect(&format!("{import} --keep-import-mode"), 0, "Copied 1 version");
    assert_eq!(target.content(), source.content());
    let register = "echo '\"bytes\"' | chronik schema register new -";
    target.expect(register, 1, "import mode");
    target.run(&import);
    target.expect(register, 0, "version 1, ID 92");

    source.change("PUT", "/mode?force=true", Some(json!({"mode": "IMPORT"})));
    source.change("POST", "/subjects/b/versions", Some(json!({"id": 92, "schema": "\"null\""})));
    changes();
    target.expect(
        &import,
        10,
        "b version 1 has ID 92, which here is another schema: new version 1",
    );
    assert_eq!(changes(), 0);
    // The same registry under another address stays as it is.
    source.expect(&format!("chronik schema import {}", from.url), 0, "Nothing is left to copy");
    source.expect("chronik schema import $CHRONIK_REGISTRY/", 2, "both the source and the target");
}

/// Only Linux has more than one loopback address, of which this test has one for itself.
#[cfg(target_os = "linux")]
#[test]
fn a_guessed_address_gets_one_request_without_a_login() {
    let [_, high, middle, low] = std::process::id().to_be_bytes();
    let host = format!("127.{}.{middle}.{low}", 128 | high);
    let other = Proxy::start(&format!("{host}:8081"), None);
    let shell = Shell::start_with("guess", &[&format!("listeners=PLAINTEXT://{host}:0")]);
    let chronik = "env -u CHRONIK_REGISTRY chronik -P p";
    shell.run("chronik profile set p -b $CHRONIK_BOOTSTRAP --set basic.auth.user.info=ann:secret");
    shell.run(r"for id in $(seq 20 60); do printf '\0\0\0\0%b\n' \\0$(printf %o $id); done | chronik produce t --raw");
    let stored = shell.run("chronik consume t --all");
    assert_eq!(shell.run(&format!("{chronik} consume t --all")), stored);
    assert_eq!(other.requests(), ["GET /schemas/ids/20?subject=t-value anonymous"]);
    for command in ["consume t --all --json", "topic describe t", "doctor", "produce t x"] {
        shell.run(&format!("{chronik} {command}"));
    }
    assert_eq!(other.requests(), [""; 0]);

    let filter = format!("{chronik} consume t --all --filter .value.id");
    let note = shell.expect(&filter, 1, "the filter has failed");
    assert!(
        note.matches("does not respond like a schema registry").count() == 1
            && !note.contains('\x1b'),
        "{note}"
    );
    shell.expect(&format!("{chronik} schema list"), 6, "--registry URL");
    assert!(other.requests().iter().all(|request| request.ends_with(" anonymous")));
    // The result of a filter depends on a configured registry.
    shell.expect(&format!("{filter} --registry {}", other.url), 6, "t-0 offset 0 needs schema 20");
    shell.expect(
        &format!("{chronik} schema list -X basic.auth.user.info=a:b"),
        3,
        "has no effect without",
    );
}

#[test]
fn a_client_file_gives_the_login_and_certificates_of_the_registry() {
    let port = free_port();
    let shell = Shell::start_with(
        "login",
        &[
            "listeners=SASL_PLAINTEXT://127.0.0.1:0",
            "sasl.enabled.mechanisms=SCRAM-SHA-256",
            "bootstrap.scram.credentials=SCRAM-SHA-256=[name=ann,password=right]",
            &format!("schema.registry.listener=https://127.0.0.1:{port}"),
            &format!("listener.name.registry.ssl.keystore.location={STORES}/self-signed.pem"),
        ],
    );
    let url = format!("https://localhost:{port}");
    let closed = free_port();
    let file = format!(
        "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=SCRAM-SHA-256\nsasl.username=ann\nsasl.password=right\n\
         schema.registry.url=https://127.0.0.1:{closed},{url}\nbasic.auth.credentials.source=USER_INFO\n\
         basic.auth.user.info=ann:right\nschema.registry.ssl.ca.location={STORES}/self-signed.pem\n"
    );
    shell.write("client.properties", file);
    shell.expect(
        "chronik profile import client.properties --name p",
        0,
        "Schema registry: https://",
    );
    shell.expect(
        "echo '\"string\"' | chronik -P p schema register t-value -",
        0,
        "version 1, ID 1",
    );
    shell.run("chronik -P p produce t hello --schema latest");
    assert_eq!(shell.run("chronik -P p consume t --all"), "\"hello\"\n");
    shell.expect(
        "chronik -P p schema list -X basic.auth.user.info=ann:wrong",
        7,
        "basic.auth.user.info",
    );
    // The login of a profile is only for its own URL.
    shell.expect(&format!("chronik -P p schema list --registry {url}"), 7, "");
    let other =
        format!("chronik -P p schema list -X schema.registry.ssl.ca.location={STORES}/ca.der");
    shell.expect(&other, 6, "certificate");
    shell.run("chronik profile set p --protection read-only");
    shell.expect("chronik -P p schema delete t-value --yes", 3, "read-only");
}

#[test]
fn files_are_read_as_people_save_them_and_with_their_imports() {
    let shell = Shell::start("files");
    let money =
        "// Größe\nsyntax = \"proto3\";\npackage common;\nmessage Money { int64 cents = 1; }\n";
    let order = "syntax = \"proto3\";\nimport \"common/money.proto\";\nimport \"google/protobuf/timestamp.proto\";\n\
        message Key { string id = 1; }\nmessage Order { common.Money total = 1; }\n";
    let document = |name: &str| {
        format!(r#"{{"type": "object", "properties": {{"f": {{"$ref": "{name}"}}}}}}"#)
    };
    shell.write("common/money.proto", money);
    shell.write("avro/other-name.avsc", record("Money", "long"));
    shell.write("json/money.json", r#"{"type": "integer"}"#);
    for (topic, text, options, value) in [
        ("avro", record("Order", "Money").replace(", ", ",\n"), "", r#"{"f":{"f":5}}"#),
        ("shop", order.to_owned(), "--message Order", r#"{"total":{"cents":9007199254740993}}"#),
        ("json", document("money.json"), "", r#"{"f":5}"#),
    ] {
        let windows = format!("\u{feff}{}", text.replace('\n', "\r\n"));
        shell.write(&format!("{topic}/plain"), &text);
        shell.write(&format!("{topic}/bom.proto"), &windows);
        shell.write(
            &format!("{topic}/wide.avsc"),
            Vec::from_iter(windows.encode_utf16().flat_map(u16::to_le_bytes)),
        );
        let produce = format!("chronik produce {topic} '{value}' {options} --schema {topic}");
        shell.expect(&format!("{produce}/wide.avsc"), 8, "--register");
        shell.expect(&format!("{produce}/wide.avsc --register"), 0, "-value version 1");
        shell.run(&format!("{produce}/plain && {produce}/bom.proto"));
        assert_eq!(
            shell.run(&format!("chronik consume {topic} --all")),
            format!("{value}\n").repeat(3)
        );
        // Without their files, imports come from the registry.
        let saved =
            format!("mkdir -p saved; cd saved; chronik schema show {topic}-value -q > {topic}");
        shell.run(&format!(
            "{saved} && mv {topic} .{topic} && chronik schema check {topic}-value .{topic}"
        ));
    }
    let subjects = "chronik schema list -f '%{subject}:%{version} '";
    let registered =
        "Money:1 avro-value:1 common/money.proto:1 json-value:1 money.json:1 shop-value:1 ";
    assert_eq!(shell.run(subjects), registered);

    // No import is registered for a file that is rejected.
    shell.write("avro/other-name.avsc", record("Money", "double"));
    shell.write("avro/next", record("Order", "Money").replace("\"f\"", "\"g\""));
    shell.expect("chronik schema register avro-value avro/next", 10, "\n  g: ");
    shell.expect("chronik produce avro '{}' --schema avro/plain --register", 1, "does not fit");
    shell.write("json/outside", document("../client.json"));
    shell.write("client.json", r#"{"password": "secret"}"#);
    shell.expect("chronik schema register other json/outside", 1, "outside the directory");
    shell.write("json/money.json", document("plain"));
    shell.expect("chronik schema register other json/plain", 1, "import each other");
    assert_eq!(shell.run(subjects), registered);
}

#[test]
fn a_subject_of_dots_is_not_the_whole_registry() {
    let shell = Shell::start("dots");
    for name in [".", ".."] {
        shell.run(&format!(r#"echo '"int"' > s.avsc && chronik schema register {name} s.avsc"#));
        shell.run(&format!("chronik schema compatibility {name} --set NONE --yes"));
        shell.expect(&format!("chronik schema compatibility {name}"), 0, "NONE");
    }

    shell.expect("chronik schema compatibility", 0, "BACKWARD");
    assert!(!shell.run("chronik schema list").contains("deleted"));
}

#[test]
fn text_of_users_contains_no_control_characters() {
    let shell = Shell::start("escapes");
    let schema = |kind: &str| {
        let text = "\u{1b}[2J\u{9b}2J\u{7}";
        json!({"type": "object", "title": text, "properties": {text: {"type": kind}}}).to_string()
    };
    shell.write("one", schema("string"));
    shell.write("two", schema("integer"));
    shell.write("three", "message A { \u{1b}[2J }");
    shell.write("value", "{\"\\u001b[2J\u{9b}2J\\u0007\": 1}");
    for (command, code) in [
        ("schema register t-value one", 0),
        ("schema register t-value two", 10),
        ("schema register t-value three", 1),
        ("schema show t-value", 0),
        ("schema diff t-value two", 0),
        ("schema show $'\\e[2J'", 8),
        ("produce t --schema latest --file value", 1),
    ] {
        let text = shell.expect(&format!("chronik {command} --color always"), code, "");
        assert!(
            !text.contains("\u{1b}[2J") && !text.contains(['\u{9b}', '\u{7}']),
            "{command}: {text:?}"
        );
    }
}
