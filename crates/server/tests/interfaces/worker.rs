//! A worker of Kafka Connect with one paused sink, which answers each request with a fixed document.

use std::{
    io::{BufRead as _, BufReader, Write as _},
    net::TcpListener,
    thread,
};

use serde_json::{Value, json};

fn document(target: &str) -> Value {
    let part = json!({"id": 0, "state": "PAUSED", "worker_id": "w:8083", "trace": "Error"});
    let status = json!({"connector": {"state": "PAUSED"}, "tasks": [part]});
    let info = json!({"config": {"connector.class": "Sink"}, "type": "sink"});
    match target {
        "/connectors/a" => info,
        "/connectors/a/status" => status,
        "/connectors/a/topics" => json!({"a": {"topics": ["orders"]}}),
        "/connectors/a/offsets" => json!({"offsets": [{"partition": {}, "offset": {}}]}),
        "/connector-plugins" => json!([{"class": "Sink", "type": "sink"}]),
        "/connector-plugins/Sink/config" => json!([{"name": "file", "type": "STRING"}]),
        _ => json!({"a": {"status": status, "info": info}}),
    }
}

/// Returns its URL. It runs until the end of the tests.
pub fn start() -> String {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let url = format!("http://{}", listener.local_addr().unwrap());
    thread::spawn(move || {
        for stream in listener.incoming().map(Result::unwrap) {
            let lines = BufReader::new(&stream).lines().map(Result::unwrap);
            let head = Vec::from_iter(lines.take_while(|line| !line.is_empty()));
            let body = document(head[0].split(' ').nth(1).unwrap()).to_string();
            write!(
                &stream,
                "HTTP/1.1 200 OK\r\nConnection: close\r\nContent-Length: {}\r\n\r\n{body}",
                body.len()
            )
            .unwrap();
        }
    });
    url
}
