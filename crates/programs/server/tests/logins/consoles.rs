//! The consoles of three nodes with logins.

use std::{
    io::{Read, Write},
    net::{Ipv4Addr, SocketAddr, TcpStream},
    time::Duration,
};

use serde_json::{Value, json};

use crate::{
    console::Response,
    identity_provider::{IdentityProvider, fields},
    program::{Cluster, SETTINGS, free_port},
    wait::wait_until,
};

pub const NODES: [usize; 3] = [1, 2, 3];
pub const PASSWORD: &str = "correct-horse";

const NODE_SECRET: &str = "cluster.secret=0123456789abcdef0123456789abcdef";

/// A cluster with the SCRAM user ann and the PLAIN user ben. Commands use a listener without logins.
pub struct Consoles {
    pub cluster: Cluster,
    ports: [u16; 3],
    pub settings: Vec<String>,
    /// The ports of the listeners with logins.
    pub sasl_ports: [u16; 3],
}

/// The sender of a request.
#[derive(Clone, Copy)]
pub struct Origin {
    /// A loopback address.
    pub address: Ipv4Addr,
    pub forwarded_for: Option<&'static str>,
}

impl Origin {
    pub const LOCAL: Self = Self { address: Ipv4Addr::LOCALHOST, forwarded_for: None };
}

impl Consoles {
    pub fn start(name: &str, mut settings: Vec<String>) -> Self {
        settings.splice(..0, SETTINGS.map(str::to_owned));
        settings.push(NODE_SECRET.to_owned());
        settings.push(format!(
            "listener.name.sasl_plaintext.plain.sasl.jaas.config=org.apache.kafka.common.security.\
             plain.PlainLoginModule required user_ben=\"{PASSWORD}\";"
        ));
        let cluster = Cluster::start(name, &[]);
        std::fs::write(cluster.directory.0.join("password"), PASSWORD).unwrap();
        cluster.run("user create ann --password-file password");

        let ports = NODES.map(|_| free_port());
        let mut consoles =
            Self { cluster, ports, settings, sasl_ports: NODES.map(|_| free_port()) };
        consoles.restart(&NODES);
        consoles
    }

    pub fn with_passwords(name: &str) -> Self {
        Self::start(name, vec!["sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-512".to_owned()])
    }

    pub fn restart(&mut self, nodes: &[usize]) {
        self.restart_until_ready(nodes);
        self.cluster.wait_until_healthy();
    }

    pub fn restart_until_ready(&mut self, nodes: &[usize]) {
        for &node in nodes {
            self.cluster.kill(node);
        }
        for &node in nodes {
            let (client, controller) = self.cluster.ports[node - 1];
            let listeners = format!(
                "listeners=PLAINTEXT://127.0.0.1:{client},CONTROLLER://127.0.0.1:{controller},\
                 SASL_PLAINTEXT://127.0.0.1:{}",
                self.sasl_ports[node - 1]
            );
            let admin = format!("admin.listener=127.0.0.1:{}", self.ports[node - 1]);
            let settings = [&listeners, &admin].into_iter().chain(&self.settings);
            let settings = settings.map(String::as_str);
            self.cluster.start_node(node, &settings.collect::<Vec<_>>());
        }

        for node in NODES {
            wait_until("the node is ready", || self.document(node, "/readyz").is_some());
        }
    }

    pub fn document(&self, node: usize, path: &str) -> Option<String> {
        let url = format!("http://127.0.0.1:{}{path}", self.ports[node - 1]);
        String::from_utf8(chronik_env::http::get(&url).ok()?).ok()
    }

    pub fn send(&self, node: usize, cookie: &str, path: &str, body: Option<&Value>) -> Response {
        self.send_from(Origin::LOCAL, node, cookie, path, body)
    }

    pub fn send_from(
        &self,
        origin: Origin,
        node: usize,
        cookie: &str,
        path: &str,
        body: Option<&Value>,
    ) -> Response {
        let forwarded = origin.forwarded_for.map(|client| format!("X-Forwarded-For: {client}\r\n"));
        let forwarded = forwarded.unwrap_or_default();
        let address = format!("127.0.0.1:{}", self.ports[node - 1]);
        let method = if body.is_some() { "POST" } else { "GET" };
        let body = body.map(Value::to_string).unwrap_or_default();
        let request = format!(
            "{method} /api/v1{path} HTTP/1.1\r\nHost: {address}\r\nOrigin: http://{address}\r\n\
             {forwarded}Cookie: {cookie}\r\nX-Chronik: 1\r\nContent-Type: application/json\r\n\
             Connection: close\r\nContent-Length: {}\r\n\r\n{body}",
            body.len()
        );

        let mut stream = connect(origin.address, address.parse().unwrap());
        stream.set_read_timeout(Some(Duration::from_secs(60))).unwrap();
        stream.write_all(request.as_bytes()).unwrap();
        let mut response = String::new();
        stream.read_to_string(&mut response).unwrap();

        let (head, body) = response.split_once("\r\n\r\n").unwrap();
        let status = head.split(' ').nth(1).unwrap().parse().unwrap();
        Response { status, head: head.to_owned(), body: body.into() }
    }

    pub fn log_in(&self, node: usize, user: &str) -> String {
        let login = json!({"user": user, "password": PASSWORD});
        cookie_of(&self.send(node, "", "/login", Some(&login)))
    }

    /// Begins a login at the provider on one node, and completes it on another.
    pub fn log_in_at(&self, provider: &IdentityProvider) -> Response {
        let started = self.send(1, "", "/login/provider", Some(&json!({})));
        let back = provider.log_in(started.json()["url"].as_str().unwrap());
        let callback = json!(fields(back.split_once('?').unwrap().1));
        self.send(2, &cookie_of(&started), "/login/callback", Some(&callback))
    }

    pub fn log_out(&self, node: usize, cookie: &str) -> Response {
        self.send(node, cookie, "/logout", Some(&json!({})))
    }

    /// The user of the session on a node, or empty text.
    pub fn user(&self, node: usize, cookie: &str) -> String {
        let session = self.send(node, cookie, "/session", None).json();
        session["user"].as_str().unwrap_or_default().to_owned()
    }

    pub fn users(&self, cookie: &str) -> [String; 3] {
        NODES.map(|node| self.user(node, cookie))
    }

    pub fn statuses(&self, cookie: &str, path: &str) -> [u16; 3] {
        NODES.map(|node| self.send(node, cookie, path, None).status)
    }

    #[track_caller]
    pub fn assert_sessions(&self, scope: &str, count: usize) {
        let line = format!("chronik_console_sessions{{scope=\"{scope}\"}} {count}\n");
        wait_until(&line, || self.document(1, "/metrics").is_some_and(|text| text.contains(&line)));
    }
}

pub fn cookie_of(response: &Response) -> String {
    assert_eq!(response.status, 200, "{}", response.json());
    let cookie = response.head.lines().find_map(|line| line.strip_prefix("set-cookie: "));
    cookie.unwrap().split_once(';').unwrap().0.to_owned()
}

/// The standard library cannot choose the source address of a connection.
fn connect(from: Ipv4Addr, to: SocketAddr) -> TcpStream {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_io().build().unwrap();
    let stream = runtime.block_on(async {
        let socket = tokio::net::TcpSocket::new_v4().unwrap();
        socket.bind((from, 0).into()).unwrap();
        socket.connect(to).await.unwrap().into_std().unwrap()
    });
    stream.set_nonblocking(false).unwrap();
    stream
}
