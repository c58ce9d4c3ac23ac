//! API of the web console, at a real node.

mod limits;
mod mirrors;
mod providers;
mod records;
mod schemas;
mod tables;

use std::{
    io::{BufRead, BufReader, Read, Write},
    net::TcpStream,
    process::{Command, Stdio},
    time::Duration,
};

use chronik_client::{
    Client, ConnectionOptions, Options, PartitionName, Producer, ProducerOptions, Record,
    RecordHeader,
};
use chronik_env::Env;
use chronik_types::{HostPort, Timestamp};
use serde_json::{Value, json};

use crate::identity_provider::{IdentityProvider, fields};
use crate::process::SpawnGuarded as _;
use crate::program::{Directory, Node, free_port};
use crate::wait::{TIMEOUT, Wait, wait_for};

/// A node with its console, and what a browser knows about it.
pub struct Browser {
    pub node: Node,
    port: u16,
    cookie: String,
    pub directory: Directory,
}

pub struct Response {
    pub status: u16,
    pub head: String,
    pub body: Vec<u8>,
}

impl std::fmt::Debug for Response {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(formatter, "{} {}", self.status, String::from_utf8_lossy(&self.body))
    }
}

impl Response {
    pub fn json(&self) -> Value {
        let text = String::from_utf8_lossy(&self.body);
        serde_json::from_str(&text).unwrap_or_else(|error| panic!("{error}: {text}"))
    }
}

impl Browser {
    pub fn start(name: &str, settings: &[&str]) -> Self {
        Self::start_in(Directory::new(name), limits::program(), settings)
    }

    fn start_in(directory: Directory, program: &std::path::Path, settings: &[&str]) -> Self {
        Self::start_command(directory, Command::new(program).env_clear(), settings)
    }

    fn start_command(directory: Directory, command: &mut Command, settings: &[&str]) -> Self {
        let port = free_port();
        let admin = format!("admin.listener=127.0.0.1:{port}");
        let settings = [&["listeners=PLAINTEXT://127.0.0.1:0", &admin], settings].concat();
        let node = Node::start_command(command, &directory.0.join("data"), &settings);
        Self { node, port, cookie: String::new(), directory }
    }

    pub fn url(&self) -> String {
        format!("http://127.0.0.1:{}", self.port)
    }

    /// Sends a request with these header lines.
    pub fn request(&self, start: &str, headers: &str, body: &str) -> Response {
        let mut stream = TcpStream::connect(("127.0.0.1", self.port)).unwrap();
        stream.set_read_timeout(Some(TIMEOUT)).unwrap();
        let length = body.len();
        let request = format!(
            "{start} HTTP/1.1\r\nConnection: close\r\nContent-Length: {length}\r\n{headers}\r\n{body}"
        );
        stream.write_all(request.as_bytes()).unwrap();
        let mut response = Vec::new();
        stream.read_to_end(&mut response).unwrap();
        let end = response.windows(4).position(|part| part == b"\r\n\r\n").unwrap();
        let head = String::from_utf8(response[..end].to_vec()).unwrap();
        let status = head.split(' ').nth(1).unwrap().parse().unwrap();
        Response { status, head, body: response[end + 4..].to_vec() }
    }

    fn headers(&self) -> String {
        let Self { port, cookie, .. } = self;
        format!(
            "Host: 127.0.0.1:{port}\r\nOrigin: http://127.0.0.1:{port}\r\nCookie: {cookie}\r\n\
             X-Chronik: 1\r\nContent-Type: application/json\r\n"
        )
    }

    pub fn send(&self, method: &str, path: &str, body: &Value) -> Response {
        let body = if body.is_null() { String::new() } else { body.to_string() };
        self.request(&format!("{method} /api/v1{path}"), &self.headers(), &body)
    }

    pub fn get(&self, path: &str) -> Value {
        let response = self.send("GET", path, &Value::Null);
        assert_eq!(response.status, 200, "{path}: {}", String::from_utf8_lossy(&response.body));
        response.json()
    }

    pub fn change(&self, method: &str, path: &str, body: &Value) -> Value {
        let response = self.send(method, path, body);
        assert_eq!(response.status, 200, "{path}: {}", String::from_utf8_lossy(&response.body));
        response.json()
    }

    /// Repeats a request until the response fulfils the condition.
    #[track_caller]
    pub fn wait(&self, path: &str, condition: impl Fn(&Value) -> bool) -> Value {
        wait_for(path, || self.get(path), condition)
    }

    pub fn log_in(&mut self, user: &str, password: &str) -> Response {
        let login = json!({"user": user, "password": password});
        self.send_and_keep_cookie("/login", &login)
    }

    fn send_and_keep_cookie(&mut self, path: &str, body: &Value) -> Response {
        let response = self.send("POST", path, body);
        let cookie = response.head.lines().find_map(|line| line.strip_prefix("set-cookie: "));
        self.cookie =
            cookie.map_or(String::new(), |cookie| cookie.split_once(';').unwrap().0.to_owned());
        response
    }

    /// Logs in at an identity provider until it sends the browser back. Returns the parameters.
    fn visit(&mut self, provider: &IdentityProvider) -> Value {
        let response = self.send_and_keep_cookie("/login/provider", &json!({}));
        assert_eq!(response.status, 200, "{}", response.json());
        let url = provider.log_in(response.json()["url"].as_str().unwrap());
        let own_page = format!("http://127.0.0.1:{}/login?", self.port);
        json!(fields(url.strip_prefix(&own_page).unwrap()))
    }

    pub fn log_in_at(&mut self, provider: &IdentityProvider) -> Response {
        let callback = self.visit(provider);
        self.send_and_keep_cookie("/login/callback", &callback)
    }

    fn write(&self, topic: &str, records: &[Record]) {
        let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().build().unwrap();
        runtime.block_on(async {
            let client = connect(&self.node).await;
            let options = ProducerOptions::default();
            let mut producer = Producer::new(&client, options).await.unwrap();
            for (index, record) in (0..).zip(records) {
                producer.append(&PartitionName::new(topic, index % 2), record, ()).unwrap();
            }
            while let Some(batch) = producer.next().await {
                batch.result.unwrap();
            }
        });
    }
}

async fn connect(node: &Node) -> Client {
    let connection = ConnectionOptions::new("test", TIMEOUT);
    let bootstrap = vec![HostPort::parse(&node.address).unwrap()];
    Client::connect(&Env::real(), Options { bootstrap, connection }).await.unwrap()
}

#[test]
fn other_web_pages_cannot_use_the_node() {
    let browser = Browser::start("console-origin", &[]);
    let port = browser.port;
    let own = format!("Host: localhost:{port}\r\n");
    let change = "X-Chronik: 1\r\nContent-Type: application/json\r\n";
    let topic = r#"{"topic": "a", "partitions": 1}"#;
    for (start, headers, status) in [
        ("POST /flush", own.clone(), 200),
        ("POST /flush", format!("{own}Origin: http://localhost:{port}\r\n"), 200),
        ("POST /flush", format!("{own}Origin: https://evil.example\r\n"), 403),
        ("POST /flush", "Host: evil.example\r\n".to_owned(), 403),
        ("PUT /loglevel", format!("{own}Origin: null\r\n"), 403),
        ("GET /livez", "Host: node-1.example\r\n".to_owned(), 200),
        ("GET /readyz", "Host: node-1.example\r\n".to_owned(), 200),
        ("GET /metrics", "Host: node-1.example\r\n".to_owned(), 200),
        ("GET /api/v1/topics", "Host: evil.example\r\n".to_owned(), 403),
        ("GET /api/v1/topics", own.clone(), 200),
        ("POST /api/v1/topics", format!("{own}Content-Type: application/json\r\n"), 403),
        ("POST /api/v1/topics", format!("{own}{change}Origin: http://localhost:1\r\n"), 403),
        ("POST /api/v1/topics", format!("{own}{change}Origin: http://localhost:{port}\r\n"), 200),
    ] {
        assert_eq!(browser.request(start, &headers, topic).status, status, "{start} {headers}");
    }
    let page = browser.request("GET /topics/a/0/5", &own, "");
    assert!(page.status == 200 && page.head.contains("frame-ancestors 'none'"), "{}", page.head);
}

#[test]
fn contents_of_records_are_exact() {
    let browser = Browser::start("console-records", &[]);
    browser.change("POST", "/topics", &json!({"topic": "t", "partitions": 2, "replicas": 1}));
    let values: [&[u8]; 6] = [
        br#"{"id": 9007199254740993, "n": 1}"#,
        b"<script>alert(1)</script>\r\n\0",
        b"\xff\xfe",
        "\u{2028}\u{202e}é".as_bytes(),
        b"",
        &[b'x'; 100_000],
    ];
    let record = |(index, value): (i64, &&'static [u8])| Record {
        timestamp: Timestamp(1_790_000_000_000 + index),
        key: (index > 0).then(|| format!("k{index}").into()),
        value: Some((*value).into()),
        headers: vec![RecordHeader { key: "h".into(), value: None }; 2],
    };
    let values: Vec<&'static [u8]> = values.iter().map(|value| &*value.to_vec().leak()).collect();
    let records: Vec<Record> = (0..).zip(&values).map(record).collect();
    browser.write("t", &records);
    let tombstone = Record { timestamp: Timestamp(1_790_000_000_100), ..Record::default() };
    browser.write("t", &[tombstone]);

    let found = browser.get("/topics/t/records?order=oldest");
    assert_eq!(
        (&found["total"], &found["scanned"], &found["cursor"]),
        (&json!(7), &json!(7), &Value::Null)
    );
    let row = |index: usize| found["rows"][index].clone();
    assert_eq!(row(6)["value"], Value::Null);
    let content = |text: &str| json!({"text": text, "base64": null, "msgpack": null, "schema": null, "formatted": null, "payload": null, "size": text.len(), "shortened": false});
    assert_eq!(row(0)["value"], content(r#"{"id": 9007199254740993, "n": 1}"#));
    assert_eq!(row(0)["key"], Value::Null);
    assert_eq!(row(1)["value"], content("<script>alert(1)</script>\r\n\0"));
    assert_eq!(row(1)["headers"].as_array().unwrap().len(), 2);
    assert_eq!(row(2)["value"]["base64"], json!("//4="));
    assert_eq!(row(3)["value"], content("\u{2028}\u{202e}é"));
    assert_eq!(row(4)["value"], content(""));
    let large = &row(5)["value"];
    assert_eq!((&large["size"], &large["shortened"]), (&json!(100_000), &json!(true)));
    assert_eq!(large["text"].as_str().unwrap().len(), 4096);

    let whole = browser.get("/topics/t/records/1/2");
    assert_eq!(whole["value"]["text"].as_str().unwrap().len(), 100_000);
    let file = browser.send("GET", "/topics/t/records/0/1?download=value", &Value::Null);
    assert_eq!(file.body, b"\xff\xfe");
    assert!(file.head.contains("application/octet-stream") && file.head.contains("attachment"));
    assert_eq!(browser.send("GET", "/topics/t/records/0/99", &Value::Null).status, 404);
    let select = |query: &str| browser.get(&format!("/topics/t/records?{query}"))["rows"].clone();
    assert_eq!(select("filter=.value.id==9007199254740993")[0]["value"], row(0)["value"]);
    assert_eq!(select("filter=.value.id==9007199254740992"), json!([]));
    assert_eq!(select("key=k3").as_array().unwrap().len(), 1);
}

#[test]
fn cursors_return_each_record_once_in_order() {
    const RECORDS: i64 = 500;
    let browser = Browser::start("console-cursor", &[]);
    browser.change("POST", "/topics", &json!({"topic": "t", "partitions": 2, "replicas": 1}));
    let record = |index: i64| Record {
        timestamp: Timestamp(1_790_000_000_000 + index),
        value: Some(index.to_string().into()),
        ..Record::default()
    };
    browser.write("t", &(0..RECORDS).map(record).collect::<Vec<_>>());
    let all = |query: &str| {
        let (mut values, mut cursor) = (Vec::new(), String::new());
        loop {
            let found = browser.get(&format!("/topics/t/records?{query}&cursor={cursor}"));
            let rows = found["rows"].as_array().unwrap().iter();
            values.extend(
                rows.map(|row| row["value"]["text"].as_str().unwrap().parse::<i64>().unwrap()),
            );
            match found["cursor"].as_str() {
                Some(next) => next.clone_into(&mut cursor),
                None => return values,
            }
        }
    };
    assert_eq!(all("order=oldest&limit=70"), (0..RECORDS).collect::<Vec<_>>());
    assert_eq!(all("order=newest&limit=70"), (0..RECORDS).rev().collect::<Vec<_>>());
    let even = (0..RECORDS).filter(|value| value % 10 == 0);
    let mut found = all("order=newest&limit=7&filter=.value%2510==0");
    found.sort_unstable();
    assert_eq!(found, even.collect::<Vec<_>>());
    assert_eq!(all("order=oldest&partition=1&from=248"), [497, 499]);
    assert_eq!(all("order=newest&partition=0&from=1"), [2, 0]);
    assert_eq!(all("order=oldest&from=@1790000000498"), [498, 499]);
    assert_eq!(all("order=newest&from=@1790000000001"), [1, 0]);
    assert_eq!(browser.send("GET", "/topics/t/records?cursor=n-1-x", &Value::Null).status, 400);
}

#[test]
fn topics_and_groups_are_listed_and_changed() {
    let browser = Browser::start("console-changes", &[]);
    let create = |topic: &str, dry_run: bool| json!({"topic": topic, "partitions": 2, "replicas": 1, "config": {"retention.ms": "3600000"}, "dry_run": dry_run});
    browser.change("POST", "/topics", &create("orders", true));
    assert_eq!(browser.get("/topics")["total"], json!(0));
    browser.change("POST", "/topics", &create("orders", false));
    browser.change("POST", "/topics", &create("other", false));
    assert_eq!(browser.send("POST", "/topics", &create("orders", false)).status, 422);
    let produced = json!({"partition": 1, "key": "a", "value": "b", "headers": []});
    for offset in 0..3 {
        let result = browser.change("POST", "/topics/orders/records", &produced);
        assert_eq!([&result["partition"], &result["offset"]], [1, offset]);
    }
    let listed = browser.wait("/topics?search=ORD&sort=size_bytes&descending=true", |page| {
        page["matched"] == json!(1) && page["rows"][0]["size_bytes"].as_i64() > Some(0)
    });
    let row = &listed["rows"][0];
    assert_eq!((&row["topic"], &row["retention_ms"]), (&json!("orders"), &json!(3_600_000)));

    browser.change("PATCH", "/topics/orders/settings", &json!({"set": {"retention.ms": "5s"}}));
    browser.change("POST", "/topics/orders/partitions", &json!({"partitions": 3}));
    browser.change("POST", "/topics/orders/trim", &json!({"before": {"1": 1}}));
    let topic = browser.wait("/topics/orders", |topic| topic["partition_count"] == json!(3));
    let partition = &topic["partitions"][1];
    assert_eq!((&partition["start"], &partition["end"]), (&json!(1), &json!(3)));
    let settings = topic["settings"].as_array().unwrap();
    let retention = settings.iter().find(|setting| setting["key"] == "retention.ms").unwrap();
    assert_eq!((&retention["value"], &retention["source"]), (&json!("5000"), &json!("topic")));

    let seek = |to: &str, dry_run: bool| json!({"topic": "orders", "partition": 1, "to": to, "dry_run": dry_run});
    let moves = browser.change("POST", "/groups/billing/seek", &seek("start", false));
    let expected =
        json!({"topic": "orders", "partition": 1, "old": null, "new": 1, "difference": null});
    assert_eq!(moves["moves"], json!([expected]));
    let moves = browser.change("POST", "/groups/billing/seek", &seek("+1", true));
    assert_eq!(moves["moves"][0]["difference"], json!(1));
    let groups = browser.wait("/groups?with_lag=true", |page| page["matched"] == json!(1));
    assert_eq!(
        (&groups["rows"][0]["group"], &groups["rows"][0]["lag"]),
        (&json!("billing"), &json!(2))
    );
    let group = browser.get("/groups/billing");
    assert_eq!((&group["lag"], &group["partitions"][0]["committed"]), (&json!(2), &json!(1)));
    let text = group["findings"].to_string();
    assert!(text.contains("will be deleted") || text.contains("no members"), "{text}");
    let topics = browser.wait("/topics?with_lag=true", |page| page["matched"] == json!(1));
    assert_eq!(topics["rows"][0]["lag_group"], json!("billing"));
    let time = seek("1798200000000", false);
    assert_eq!(browser.send("POST", "/groups/billing/seek", &time).status, 400);
    let trim = |offset: i64| json!({"before": {"1": offset}});
    assert_eq!(browser.send("POST", "/topics/orders/trim", &trim(-1)).status, 400);
    browser.change("POST", "/topics/orders/trim", &trim(2));
    browser.wait("/groups", |page| page["rows"][0]["lag"] == json!(1));

    browser.change("DELETE", "/groups/billing", &json!({}));
    browser.change("DELETE", "/topics/orders", &json!({}));
    browser.wait("/topics", |page| page["total"] == json!(1));
    assert_eq!(browser.send("GET", "/groups/billing", &Value::Null).status, 404);
    let about = browser.wait("/events?about=topic/orders", |events| {
        events.to_string().contains("Topic orders was deleted.")
    });
    assert!(
        about.as_array().unwrap().iter().all(|event| event["about"] == json!(["topic/orders"])),
        "{about}"
    );
}

#[test]
fn topics_are_described_as_soon_as_they_exist() {
    let browser = Browser::start("console-new-topic", &[]);
    assert_eq!(browser.get("/topics")["total"], json!(0));
    let created = Command::new(env!("CARGO_BIN_EXE_chronik"))
        .env_clear()
        .env("HOME", &browser.directory.0)
        .args(["-b", &browser.node.address, "topic", "create", "new"])
        .output()
        .unwrap();
    assert!(created.status.success(), "{created:?}");
    assert_eq!(browser.get("/topics/new")["topic"], json!("new"));
}

#[test]
fn live_values_are_sent_after_each_change() {
    let browser = Browser::start("console-live", &[]);
    let stream = TcpStream::connect(("127.0.0.1", browser.port)).unwrap();
    stream.set_read_timeout(Some(TIMEOUT)).unwrap();
    let headers = browser.headers();
    write!(&stream, "GET /api/v1/live?of=%2Ftopics%3Fsearch%3Dnew HTTP/1.1\r\n{headers}\r\n")
        .unwrap();
    let mut events = BufReader::new(stream).lines().map(Result::unwrap);
    let mut next = || events.find(|line| line.starts_with("data: ")).unwrap();
    assert!(next().contains("\"matched\":0"));
    browser.change("POST", "/topics", &json!({"topic": "new", "partitions": 1, "replicas": 1}));
    assert!(next().contains("\"matched\":1"));
}

#[test]
fn the_command_serves_the_console_of_another_cluster() {
    let mut browser = Browser::start("console-command", &["console.mode=off"]);
    let mut console = Command::new(env!("CARGO_BIN_EXE_chronik"))
        .env_clear()
        .env("HOME", &browser.directory.0)
        .args(["-b", &browser.node.address, "console", "--read-only"])
        .stdout(Stdio::piped())
        .spawn_guarded();
    let mut url = String::new();
    BufReader::new(console.stdout.take().unwrap()).read_line(&mut url).unwrap();
    let (port, token) =
        url.trim_end_matches("/\n").rsplit_once(':').unwrap().1.split_once('/').unwrap();
    browser.port = port.parse().unwrap();
    let get = |path: &str| browser.request(&format!("GET {path}"), &browser.headers(), "");

    // Another account of the machine knows only the port.
    for path in ["/", "/api/v1/session", "/guess/api/v1/session", "/metrics"] {
        assert_eq!(get(path).status, 403, "{path}");
    }
    let page = get(&format!("/{token}/topics"));
    assert!(String::from_utf8_lossy(&page.body).contains(&format!("\"/{token}/")), "{page:?}");
    let session = get(&format!("/{token}/api/v1/session")).json();
    drop(console);
    assert_eq!(session["bootstrap"], json!(browser.node.address));
    assert_eq!(session["mode"], json!("read-only"));
}

#[test]
fn clients_and_metadata_entries_are_listed() {
    let browser = Browser::start("console-own-node", &[]);
    browser.change("POST", "/topics", &json!({"topic": "t", "partitions": 2, "replicas": 1}));
    browser.change("POST", "/users", &json!({"user": "eve", "password": "x"}));
    let produce = "chronik produce t -X client.id=shop $(printf 'x%.0s' {1..100000})";
    assert_eq!(browser.node.shell(produce, &browser.directory.0).code, 0);
    let is_closed = |row: &Value| row["client_id"] == "shop" && row["connections"] == 0;
    browser.wait("/clients", |clients| is_closed(&clients["busiest"][0]));

    let entries = browser.get("/metadata/entries");
    let is_user = |entry: &&Value| entry.to_string().contains("\"Set a password of user eve\"");
    let offset = &entries.as_array().unwrap().iter().find(is_user).unwrap()["offset"];
    let older = browser.get(&format!("/metadata/entries?before={offset}")).to_string();
    assert!(older.contains("Added partitions to t: 2") && !older.contains("user eve"), "{older}");
    assert_eq!(browser.get(&format!("/metadata/entries?before={}", i64::MIN)), json!([]));
}

#[test]
fn a_new_log_level_of_the_cluster_is_applied() {
    let browser = Browser::start("console-log-level", &[]);
    for (change, expected) in [
        (json!({"set": {"log.level": "warn"}, "unset": []}), "warn\n"),
        (json!({"set": {}, "unset": ["log.level"]}), "info\n"),
    ] {
        browser.change("PATCH", "/settings", &change);
        let level = || browser.request("GET /loglevel", &browser.headers(), "");
        wait_for(&change.to_string(), level, |level| level.body.ends_with(expected.as_bytes()));
    }
}

#[test]
fn the_command_line_logs_in_over_tls() {
    let stores = concat!(env!("CARGO_MANIFEST_DIR"), "/../../drivers/net/src/tls/tests/stores");
    let address = format!("127.0.0.1:{}", free_port());
    let settings = [
        "listeners=SASL_PLAINTEXT://127.0.0.1:0",
        "sasl.enabled.mechanisms=SCRAM-SHA-512",
        "bootstrap.scram.credentials=SCRAM-SHA-512=[name=admin,password=secret]",
        &format!("admin.listener=https://{address}"),
        &format!("listener.name.admin.ssl.keystore.location={stores}/server.pem"),
    ];
    let directory = Directory::new("console-tls");
    let node = Node::start_with(&directory.0.join("data"), &settings);
    let _without_handshake = TcpStream::connect(&address).unwrap();
    for (scheme, trusted, password, expected) in [
        ("https", "ca", "secret", r#""about": "cluster""#),
        ("https", "ca", "wrong", "the user or the password is wrong"),
        ("https", "other-ca", "secret", "certificate"),
        ("http", "ca", "secret", "cannot be read"),
    ] {
        let command = format!(
            "SSL_CERT_FILE={stores}/{trusted}.pem chronik why latency -f json --console {scheme}://{address} \
             -X security.protocol=SASL_PLAINTEXT -X sasl.mechanism=SCRAM-SHA-512 \
             -X sasl.username=admin -X sasl.password={password}"
        );
        let output = node.shell(&command, &directory.0).text;
        assert!(output.contains(expected), "{command}: {output}");
    }
}

#[test]
fn a_read_only_console_changes_nothing() {
    let browser = Browser::start("console-read-only", &["console.mode=read-only"]);
    assert_eq!(browser.get("/session")["mode"], json!("read-only"));
    let topic = json!({"topic": "a", "partitions": 1});
    let response = browser.send("POST", "/topics", &topic);
    assert!(response.status == 403 && response.json()["error"] == "this console is read-only");
    for (method, path) in
        [("DELETE", "/topics/login"), ("PATCH", "/settings"), ("POST", "/groups/g/seek")]
    {
        assert_eq!(browser.send(method, path, &json!({})).status, 403, "{method} {path}");
    }
    assert_eq!(browser.get("/topics")["total"], json!(0));
    drop(browser);
    let off = Browser::start("console-off", &["console.mode=off"]);
    assert_eq!(off.send("GET", "/session", &Value::Null).status, 404);
    assert_eq!(off.request("GET /livez", "Host: localhost\r\n", "").status, 200);
}

#[test]
fn access_is_listed_and_changed() {
    let browser = Browser::start(
        "console-access",
        &[
            "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
            "super.users=User:ANONYMOUS",
        ],
    );
    let grant = json!({"user": "ann", "operations": ["read", "write"], "resource": "topic:o*"});
    browser.change("POST", "/acls", &grant);
    let deny = json!({"user": "ann", "operations": ["write"], "resource": "topic:o", "host": "10.0.0.1", "deny": true});
    browser.change("POST", "/acls", &deny);
    let entries = browser.get("/acls?search=WRITE");
    assert_eq!((&entries["total"], &entries["matched"]), (&json!(3), &json!(2)));
    let decide = |host: &str| {
        let question = "/acls/decision?user=ann&operation=write&resource=topic:o";
        browser.get(&format!("{question}&host={host}"))["allowed"].clone()
    };
    assert_eq!([decide("10.0.0.1"), decide("10.0.0.2")], [json!(false), json!(true)]);
    for entry in entries["rows"].as_array().unwrap() {
        browser.change("DELETE", "/acls", entry);
        assert_eq!(browser.send("DELETE", "/acls", entry).status, 404);
    }
    assert_eq!(browser.get("/acls")["rows"][0]["operation"], json!("read"));
    for wrong in ["user", "operations", "resource"] {
        let mut entry = grant.clone();
        entry[wrong] = if wrong == "operations" { json!(["fly"]) } else { json!("") };
        assert_eq!(browser.send("POST", "/acls", &entry).status, 400, "{wrong}");
    }

    let user = json!({"user": "a/b <i>", "password": "secret"});
    browser.change("POST", "/users", &user);
    assert_eq!(browser.send("POST", "/users", &user).status, 422);
    let expected = json!([{"user": "a/b <i>", "mechanisms": ["SCRAM-SHA-512"]}]);
    assert_eq!(browser.get("/users"), expected);
    let path = "/users/a%2Fb%20%3Ci%3E";
    assert_eq!(browser.send("PATCH", path, &json!({"password": ""})).status, 400);
    browser.change("PATCH", path, &json!({"password": "other"}));
    browser.change("DELETE", path, &json!({}));
    assert_eq!(browser.send("DELETE", path, &json!({})).status, 404);

    let quota = json!({"entity": "user/ann", "set": {"producer_byte_rate": "10MB"}});
    browser.change("PATCH", "/quotas", &quota);
    let expected = json!([{"entity": "user/ann", "key": "producer_byte_rate", "value": 1e7}]);
    assert_eq!(browser.get("/quotas"), expected);
    let unset = json!({"entity": "user/ann", "unset": ["producer_byte_rate"]});
    browser.change("PATCH", "/quotas", &unset);
    assert_eq!(browser.get("/quotas"), json!([]));
    assert_eq!(browser.send("PATCH", "/quotas", &json!({"entity": "ann"})).status, 400);
}

#[test]
fn the_overview_shows_the_measurements_of_the_node() {
    let browser = Browser::start("console-overview", &[]);
    browser.change("POST", "/topics", &json!({"topic": "a", "partitions": 2, "replicas": 1}));
    let figures = ["bytes_in", "bytes_out", "produce_p99_ms", "disk_used_percent"];
    let overview = browser.wait("/overview?hours=24", |overview| {
        // One request in 64 is measured.
        for _ in 0..16 {
            browser.change("POST", "/topics/a/records", &json!({"value": "x"}));
        }
        browser.get("/topics/a/records");
        figures.iter().all(|name| overview[*name]["now"].as_f64() > Some(0.0))
    });
    assert_eq!(overview["unmeasured_nodes"], json!([]));
    assert_eq!(browser.send("GET", "/overview?hours=x", &Value::Null).status, 400);
}

#[test]
fn users_log_in_and_keep_their_rights() {
    let mut browser = Browser::start(
        "console-login",
        &[
            "listeners=SASL_PLAINTEXT://127.0.0.1:0",
            "sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-512",
            "listener.name.sasl_plaintext.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required user_ben=\"b-secret\";",
            "bootstrap.scram.credentials=SCRAM-SHA-512=[name=admin,password=secret]",
            "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
            "super.users=User:admin",
        ],
    );
    let session = browser.get("/session");
    assert_eq!((&session["login_required"], &session["user"]), (&json!(true), &Value::Null));
    for path in ["/topics", "/overview", "/live?of=/topics"] {
        assert_eq!(browser.send("GET", path, &Value::Null).status, 401, "{path}");
    }
    let local = format!("Host: 127.0.0.1:{}\r\n", browser.port);
    assert_eq!(browser.request("POST /flush", &local, "").status, 401);
    assert_eq!(browser.request("GET /readyz", &local, "").status, 200);
    for (user, password) in [("admin", "wrong"), ("unknown", "secret"), ("admin", ""), ("", "")] {
        assert_eq!(browser.log_in(user, password).status, 401, "{user} {password}");
        assert_eq!(browser.send("GET", "/topics", &Value::Null).status, 401);
    }

    let response = browser.log_in("admin", "secret");
    assert!(response.status == 200 && response.json()["user"] == "admin", "{}", response.head);
    assert!(response.head.contains("HttpOnly; SameSite=Lax"), "{}", response.head);
    for topic in ["public", "private"] {
        browser.change("POST", "/topics", &json!({"topic": topic, "partitions": 2, "replicas": 1}));
    }
    assert_eq!(browser.request("POST /flush", &browser.headers(), "").status, 200);
    let entry = json!({"user": "ben", "operations": ["read"], "resource": "topic:public"});
    browser.change("POST", "/acls", &entry);

    browser.wait("/overview", |overview| overview["bytes_in"].is_object());
    let of_admin = std::mem::take(&mut browser.cookie);
    assert_eq!(browser.log_in("ben", "b-secret").status, 200);
    let topics = browser.wait("/topics", |page| page["total"] == json!(1));
    assert_eq!(topics["rows"][0]["topic"], json!("public"));
    browser.get("/topics/public/records");
    let overview = browser.wait("/overview", |overview| overview["records_in"]["now"].is_number());
    assert!(
        overview["bytes_in"].is_null() && overview["disk_used_percent"].is_null(),
        "{overview}"
    );
    let topic = json!({"topic": "x", "partitions": 1, "replicas": 1});
    for (method, path, body) in [
        ("GET", "/topics/private/records", &Value::Null),
        ("DELETE", "/topics/public", &json!({})),
        ("POST", "/topics", &topic),
        ("GET", "/acls", &Value::Null),
        ("POST", "/acls", &entry),
        ("GET", "/users", &Value::Null),
        ("POST", "/users", &json!({"user": "eve", "password": "x"})),
        ("PATCH", "/users/admin", &json!({"password": "x"})),
        ("DELETE", "/users/admin", &json!({})),
        ("GET", "/quotas", &Value::Null),
        ("GET", "/metadata", &Value::Null),
        ("GET", "/metadata/entries", &Value::Null),
        ("DELETE", "/metadata/voters/1", &json!({})),
        ("POST", "/nodes/1/drain", &json!({})),
        ("GET", "/rebalance", &Value::Null),
        ("POST", "/rebalance", &json!({})),
        ("GET", "/moves", &Value::Null),
        ("DELETE", "/moves", &json!({})),
        ("GET", "/clients", &Value::Null),
        ("GET", "/latency", &Value::Null),
        ("PATCH", "/quotas", &json!({"entity": "user/ben", "unset": ["request_percentage"]})),
    ] {
        let response = browser.send(method, path, body);
        assert!([403, 404].contains(&response.status), "{method} {path}: {}", response.status);
    }
    assert_eq!(browser.request("POST /flush", &browser.headers(), "").status, 403);

    browser.change("POST", "/logout", &json!({}));
    assert_eq!(browser.send("GET", "/topics", &Value::Null).status, 401);
    browser.cookie = of_admin;
    assert_eq!(browser.get("/topics")["total"], json!(2));
}

#[test]
fn authors_of_changes_are_shown_to_users_with_the_right() {
    let mut browser = Browser::start(
        "console-authors",
        &[
            "listeners=SASL_PLAINTEXT://127.0.0.1:0",
            "sasl.enabled.mechanisms=SCRAM-SHA-512",
            "bootstrap.scram.credentials=SCRAM-SHA-512=[name=admin,password=secret]",
            "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
            "super.users=User:admin",
        ],
    );
    assert_eq!(browser.log_in("admin", "secret").status, 200);
    for topic in ["__chronik_history", "t"] {
        browser.change("POST", "/topics", &json!({"topic": topic, "partitions": 1, "replicas": 1}));
    }
    let events = "/events?about=topic/t";
    let wait = |text: &str| browser.wait(events, |events| events[0]["text"] == text);
    wait("Topic t was created. Requested by User:admin.");
    browser.change("PATCH", "/topics/t/settings", &json!({"set": {"retention.ms": "5000"}}));
    wait("Topic t was configured: retention.ms=5000. Requested by User:admin.");

    let entries = browser.get("/metadata/entries");
    let author = |change: &str| {
        let has_change = |entry: &&Value| entry["changes"][0].as_str().unwrap().starts_with(change);
        entries.as_array().unwrap().iter().find(has_change).unwrap()["authors"][0].clone()
    };
    assert_eq!(author("Set retention.ms of t"), "User:admin");
    assert_eq!(author("Created cluster"), Value::Null);

    browser.change("POST", "/users", &json!({"user": "ben", "password": "x"}));
    let entry = json!({"user": "ben", "operations": ["read"], "resource": "topic:t"});
    browser.change("POST", "/acls", &entry);
    assert_eq!(browser.log_in("ben", "x").status, 200);
    assert!(!browser.get(events).to_string().contains("User:admin"));
}

#[test]
fn a_command_trusts_the_console_by_the_trust_store_of_the_cluster() {
    let stores = concat!(env!("CARGO_MANIFEST_DIR"), "/../../drivers/net/src/tls/tests/stores");
    let directory = Directory::new("console-private-authority");
    let [port, admin_port] = [free_port(), free_port()];
    let settings = [
        format!("listeners=SSL://localhost:{port}"),
        format!("admin.listener=https://localhost:{admin_port}"),
        format!("ssl.keystore.location={stores}/server.pem"),
    ];
    let node =
        Node::start_with(&directory.0.join("data"), &settings.each_ref().map(String::as_str));

    let command = format!(
        "chronik why latency -f json -b localhost:{port} --console https://localhost:{admin_port} \
         -X security.protocol=SSL -X ssl.truststore.location={stores}/ca.pem"
    );
    let output = node.shell(&command, &directory.0);
    assert!(output.text.contains("\"findings\""), "{}", output.text);
}
