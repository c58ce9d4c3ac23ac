//! Records over HTTP.

mod access;
mod instances;
mod keys;
mod limits;
mod locks;
mod queues;
mod reading;
mod schemas;
mod sharing;
mod writing;

use std::{
    io::{BufRead as _, BufReader, Read as _, Write as _},
    net::TcpStream,
    time::Duration,
};

use serde_json::{Value, json};

use crate::{
    inputs::Shell,
    program::{Cluster, free_port},
};

const JSON: &str = "Content-Type: application/json\r\n";

/// A client of one listener. HTTP/1.0 spares it the chunks of responses.
#[derive(Clone)]
struct Http {
    port: u16,
    /// Lines for each request.
    headers: String,
}

struct Response {
    status: u16,
    head: String,
    body: BufReader<TcpStream>,
}

/// A server-sent event.
#[derive(Debug, Default)]
struct Event {
    name: String,
    id: String,
    data: Value,
}

fn start(name: &str, settings: &[&str]) -> (Shell, Http) {
    let http = Http::new();
    (Shell::start(&format!("http-{name}"), &[&[&*http.setting()], settings].concat()), http)
}

fn start_three(name: &str) -> (Cluster, [Http; 3]) {
    let nodes = [(); 3].map(|()| Http::new());
    let settings = nodes.each_ref().map(Http::setting);
    let settings =
        settings.each_ref().map(|setting| [setting.as_str(), "group.initial.rebalance.delay.ms=0"]);
    (Cluster::start_each(&format!("http-{name}"), settings.each_ref().map(|one| &one[..])), nodes)
}

fn values(records: &Value) -> Value {
    records.as_array().unwrap().iter().map(|record| record["value"].clone()).collect()
}

impl Http {
    fn new() -> Self {
        Self { port: free_port(), headers: String::new() }
    }

    fn setting(&self) -> String {
        format!("http.proxy.listener=127.0.0.1:{}", self.port)
    }

    fn with(&self, header: &str) -> Self {
        Self { port: self.port, headers: format!("{}{header}\r\n", self.headers) }
    }

    fn connect(&self) -> TcpStream {
        let stream = TcpStream::connect(("127.0.0.1", self.port)).unwrap();
        stream.set_read_timeout(Some(Duration::from_secs(60))).unwrap();
        stream
    }

    /// A body is JSON, unless the headers name another type.
    fn send(&self, start: &str, body: &str) -> Response {
        let kind = if self.headers.contains("Content-Type") { "" } else { JSON };
        let mut stream = self.connect();
        let request = format!(
            "{start} HTTP/1.0\r\n{kind}{}Content-Length: {}\r\n\r\n{body}",
            self.headers,
            body.len()
        );
        stream.write_all(request.as_bytes()).unwrap();
        Response::read(stream)
    }

    #[track_caller]
    fn expect(&self, start: &str, body: &str, status: u16) -> Value {
        let mut response = self.send(start, body);
        let text = response.text();
        assert_eq!(response.status, status, "{start}: {text}");
        serde_json::from_str(&text).unwrap_or_default()
    }

    /// Writes these numbers to the partitions in turn.
    #[track_caller]
    fn write(&self, topic: &str, numbers: std::ops::Range<u64>, partitions: u64) {
        let records =
            numbers.map(|number| json!({"value": number, "partition": number % partitions}));
        self.expect(
            &format!("POST /topics/{topic}"),
            &json!({"records": Vec::from_iter(records)}).to_string(),
            200,
        );
    }

    /// The request must fail with this `error_code`, and its message must contain the text.
    #[track_caller]
    fn refused(&self, start: &str, body: &str, code: u32, text: &str) {
        let error = self.expect(start, body, code.to_string()[..3].parse().unwrap());
        assert!(
            error["error_code"] == code && error["message"].to_string().contains(text),
            "{start}: {error}"
        );
    }
}

impl Response {
    fn read(stream: TcpStream) -> Self {
        let mut body = BufReader::new(stream);
        let mut head = String::new();
        while !head.ends_with("\r\n\r\n") {
            assert!(body.read_line(&mut head).unwrap() > 0, "{head}");
        }
        Self { status: head[9..12].parse().unwrap(), head, body }
    }

    fn text(&mut self) -> String {
        let mut text = String::new();
        self.body.read_to_string(&mut text).unwrap();
        text
    }

    /// `None` at the end of the stream.
    fn event(&mut self) -> Option<Event> {
        let mut event = Event::default();
        for line in (&mut self.body).lines().map(Result::unwrap) {
            match line.split_once(": ") {
                Some(("event", name)) => event.name = name.to_owned(),
                Some(("id", id)) => event.id = id.to_owned(),
                Some(("data", data)) => event.data = serde_json::from_str(data).unwrap(),
                None if !event.data.is_null() => return Some(event),
                _ => {}
            }
        }
        None
    }
}

#[test]
fn the_description_has_the_methods_of_each_route() {
    let (_shell, http) = start("openapi", &[]);
    let description = http.expect("GET /openapi.json", "", 200);
    let paths = description["paths"].as_object().unwrap();
    assert!(paths.len() > 25, "{description}");

    // The instance must exist, because the search for it precedes the choice of the method.
    for (pattern, operations) in paths {
        let parts = pattern.split('/').map(|part| if part.starts_with('{') { "0" } else { part });
        let path = Vec::from_iter(parts).join("/");
        for method in ["get", "post", "delete"] {
            http.send("POST /consumers/0", r#"{"name": "0"}"#);
            let mut response = http.send(&format!("{} {path}", method.to_uppercase()), "");
            let exists =
                response.status != 405 && !response.text().contains("address does not exist");
            assert_eq!(exists, operations.get(method).is_some(), "{method} {pattern}");
        }
    }
}
