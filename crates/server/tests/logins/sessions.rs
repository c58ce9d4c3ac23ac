//! One session of the console on three nodes.

use std::{
    io::{Read, Write},
    net::TcpStream,
    time::Duration,
};

use serde_json::{Value, json};

use crate::{
    console::Response,
    identity_provider::{IdentityProvider, fields},
    program::{Cluster, SETTINGS, free_port},
    upgrade::lower_the_level,
    wait::{wait_for, wait_until},
};

const NODES: [usize; 3] = [1, 2, 3];
const PASSWORD: &str = "correct-horse";

/// A cluster with the SCRAM user ann and the PLAIN user ben. Commands use a listener without logins.
struct Consoles {
    cluster: Cluster,
    ports: [u16; 3],
    settings: Vec<String>,
}

impl Consoles {
    fn start(name: &str, mut settings: Vec<String>) -> Self {
        settings.extend(SETTINGS.map(str::to_owned));
        settings.push(format!(
            "listener.name.sasl_plaintext.plain.sasl.jaas.config=org.apache.kafka.common.security.\
             plain.PlainLoginModule required user_ben=\"{PASSWORD}\";"
        ));
        let cluster = Cluster::start(name, &[]);
        std::fs::write(cluster.directory.0.join("password"), PASSWORD).unwrap();
        cluster.run("user create ann --password-file password");

        let mut consoles = Self { cluster, ports: NODES.map(|_| free_port()), settings };
        consoles.restart(&NODES);
        consoles
    }

    fn with_passwords(name: &str) -> Self {
        Self::start(name, vec!["sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-512".to_owned()])
    }

    fn restart(&mut self, nodes: &[usize]) {
        for &node in nodes {
            self.cluster.kill(node);
        }
        for &node in nodes {
            let (client, controller) = self.cluster.ports[node - 1];
            let listeners = format!(
                "listeners=PLAINTEXT://127.0.0.1:{client},CONTROLLER://127.0.0.1:{controller},\
                 SASL_PLAINTEXT://127.0.0.1:{}",
                free_port()
            );
            let admin = format!("admin.listener=127.0.0.1:{}", self.ports[node - 1]);
            let settings = self.settings.iter().chain([&listeners, &admin]).map(String::as_str);
            self.cluster.start_node(node, &settings.collect::<Vec<_>>());
        }

        for node in NODES {
            wait_until("the node is ready", || self.document(node, "/readyz").is_some());
        }
        self.cluster.run("cluster health --nodes 3 --wait 40s");
    }

    fn document(&self, node: usize, path: &str) -> Option<String> {
        let url = format!("http://127.0.0.1:{}{path}", self.ports[node - 1]);
        String::from_utf8(chronik_env::http::get(&url).ok()?).ok()
    }

    fn send(&self, node: usize, cookie: &str, path: &str, body: Option<&Value>) -> Response {
        let address = format!("127.0.0.1:{}", self.ports[node - 1]);
        let method = if body.is_some() { "POST" } else { "GET" };
        let body = body.map(Value::to_string).unwrap_or_default();
        let request = format!(
            "{method} /api/v1{path} HTTP/1.1\r\nHost: {address}\r\nOrigin: http://{address}\r\n\
             Cookie: {cookie}\r\nX-Chronik: 1\r\nContent-Type: application/json\r\n\
             Connection: close\r\nContent-Length: {}\r\n\r\n{body}",
            body.len()
        );

        let mut stream = TcpStream::connect(&address).unwrap();
        stream.set_read_timeout(Some(Duration::from_secs(60))).unwrap();
        stream.write_all(request.as_bytes()).unwrap();
        let mut response = String::new();
        stream.read_to_string(&mut response).unwrap();

        let (head, body) = response.split_once("\r\n\r\n").unwrap();
        let status = head.split(' ').nth(1).unwrap().parse().unwrap();
        Response { status, head: head.to_owned(), body: body.into() }
    }

    fn log_in(&self, node: usize, user: &str) -> String {
        let login = json!({"user": user, "password": PASSWORD});
        cookie_of(&self.send(node, "", "/login", Some(&login)))
    }

    fn log_out(&self, node: usize, cookie: &str) -> Response {
        self.send(node, cookie, "/logout", Some(&json!({})))
    }

    /// The user of the session on a node, or empty text.
    fn user(&self, node: usize, cookie: &str) -> String {
        let session = self.send(node, cookie, "/session", None).json();
        session["user"].as_str().unwrap_or_default().to_owned()
    }

    fn users(&self, cookie: &str) -> [String; 3] {
        NODES.map(|node| self.user(node, cookie))
    }

    fn statuses(&self, cookie: &str, path: &str) -> [u16; 3] {
        NODES.map(|node| self.send(node, cookie, path, None).status)
    }

    #[track_caller]
    fn assert_sessions(&self, scope: &str, count: usize) {
        let line = format!("chronik_console_sessions{{scope=\"{scope}\"}} {count}\n");
        wait_until(&line, || self.document(1, "/metrics").is_some_and(|text| text.contains(&line)));
    }
}

fn cookie_of(response: &Response) -> String {
    assert_eq!(response.status, 200, "{}", response.json());
    let cookie = response.head.lines().find_map(|line| line.strip_prefix("set-cookie: "));
    cookie.unwrap().split_once(';').unwrap().0.to_owned()
}

#[test]
fn a_session_outlasts_nodes_and_ends_everywhere() {
    let mut consoles = Consoles::with_passwords("sessions-shared");
    let of_ann = consoles.log_in(1, "ann");
    let of_ben = consoles.log_in(1, "ben");
    let replaced = consoles.log_in(1, "ann");
    let login = json!({"user": "ann", "password": PASSWORD});
    let ended = cookie_of(&consoles.send(1, &replaced, "/login", Some(&login)));
    assert_eq!(consoles.statuses(&replaced, "/topics"), [401; 3]);
    assert_eq!(consoles.statuses(&ended, "/topics"), [200; 3]);
    consoles.assert_sessions("cluster", 3);

    // The node of the logins misses the logout.
    consoles.cluster.kill(1);
    assert_eq!(consoles.user(2, &of_ben), "ben");
    wait_for("the logout is committed", || consoles.log_out(2, &ended).status, |seen| *seen == 200);
    assert_eq!(consoles.user(3, &ended), "");

    consoles.restart(&NODES);
    assert_eq!(consoles.statuses(&ended, "/topics"), [401; 3]);
    assert_eq!(consoles.users(&of_ann), ["ann"; 3]);
    assert_eq!(consoles.users(&of_ben), ["ben"; 3]);

    consoles.cluster.run("user delete ann --yes");
    assert_eq!(consoles.statuses(&of_ann, "/topics"), [401; 3]);
    consoles.cluster.run("user create ann --password-file password");
    assert_eq!(consoles.statuses(&of_ann, "/topics"), [401; 3], "another user of that name");
}

#[test]
fn a_login_works_on_one_node_without_a_quorum_and_during_an_upgrade() {
    let mut consoles = Consoles::with_passwords("sessions-local");
    let shared = consoles.log_in(2, "ann");
    assert_eq!(consoles.users(&shared), ["ann"; 3]);

    consoles.cluster.kill(2);
    consoles.cluster.kill(3);
    let local = consoles.log_in(1, "ann");
    assert_eq!([consoles.user(1, &local), consoles.user(1, &shared)], ["ann"; 2]);
    consoles.assert_sessions("node", 1);
    let logout = consoles.log_out(1, &shared);
    assert!(logout.status == 503 && logout.head.contains("Max-Age=0"), "{}", logout.head);
    assert_eq!(consoles.user(1, &shared), "");

    consoles.restart(&[2, 3]);
    wait_for("the logout is repeated", || consoles.users(&shared), |seen| *seen == [""; 3]);
    let elsewhere = consoles.send(2, &local, "/topics", None).json();
    assert!(elsewhere["error"].as_str().unwrap().contains("only on node 1"), "{elsewhere}");
    assert_eq!(consoles.log_out(1, &local).status, 200);
    assert_eq!(consoles.user(1, &local), "");

    tokio::runtime::Runtime::new().unwrap().block_on(lower_the_level(&consoles.cluster));
    assert_eq!(consoles.users(&consoles.log_in(2, "ann")), ["", "ann", ""]);
    consoles.cluster.run("cluster finish-upgrade --yes");
    wait_for(
        "logins are shared",
        || consoles.users(&consoles.log_in(2, "ann")),
        |seen| *seen == ["ann"; 3],
    );

    // Alone, a node cannot know whether the others have finished the upgrade and stored the session.
    tokio::runtime::Runtime::new().unwrap().block_on(lower_the_level(&consoles.cluster));
    assert_eq!(consoles.log_out(1, &shared).status, 200);
    consoles.cluster.kill(2);
    consoles.cluster.kill(3);
    wait_for("no logout is confirmed", || consoles.log_out(1, &shared).status, |seen| *seen == 503);
}

#[test]
fn single_sign_on_moves_between_nodes_with_many_groups_and_a_private_authority() {
    let provider = IdentityProvider::start_with_tls();
    provider.change(|behavior| {
        behavior.groups = (0..300).map(|number| format!("department-of-team-{number}")).collect();
        behavior.lifetime = Duration::from_secs(4);
    });
    let mut settings = provider.settings();
    settings.push("sasl.enabled.mechanisms=PLAIN,OAUTHBEARER".to_owned());
    let consoles = Consoles::start("sessions-provider", settings);
    consoles.cluster.run("acl grant Group:department-of-team-299 all topic:t");
    consoles.cluster.run("acl grant Group:blocked all topic:t --deny");

    let started = consoles.send(1, "", "/login/provider", Some(&json!({})));
    let pending = cookie_of(&started);
    let back = provider.log_in(started.json()["url"].as_str().unwrap());
    let callback = json!(fields(back.split_once('?').unwrap().1));
    let cookie = cookie_of(&consoles.send(2, &pending, "/login/callback", Some(&callback)));
    assert!(cookie.len() < 200, "{cookie}");

    // All nodes need each new token at the same time, and the provider accepts a refresh token once.
    let use_node = |node: usize| {
        wait_until("the token is renewed twice", || {
            assert_eq!(consoles.user(node, &cookie), "alice");
            provider.issued() >= 3
        });
    };
    std::thread::scope(|threads| {
        for node in NODES {
            threads.spawn(move || use_node(node));
        }
    });
    assert_eq!(provider.replays(), 0);

    // The registry runs inside the node, and must see the groups of the present token too.
    let schema = json!({"format": "AVRO", "text": "\"string\""});
    let register = || consoles.send(3, &cookie, "/subjects/t-value/versions", Some(&schema));
    wait_for("a group allows it", || register().status, |seen| *seen == 200);
    provider.change(|behavior| behavior.groups.push("blocked".to_owned()));
    wait_for(
        "a group denies it",
        || consoles.statuses(&cookie, "/subjects/t-value"),
        |seen| *seen == [403; 3],
    );

    provider.end_logins();
    wait_for(
        "the session ends",
        || consoles.statuses(&cookie, "/topics"),
        |seen| *seen == [401; 3],
    );
}
