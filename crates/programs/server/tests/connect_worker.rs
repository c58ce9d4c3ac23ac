//! A worker of Kafka Connect that answers each request with a fixed document.

use std::{
    io::{BufRead as _, BufReader, Read as _, Write as _},
    net::{TcpListener, TcpStream},
    sync::mpsc,
    thread,
};

use serde_json::{Value, json};

/// The text of a file for a second sink.
pub const NEW_CONNECTOR: &str = "name=new\nconnector.class=Sink";

/// It runs until the end of the tests.
pub struct Worker {
    pub url: String,
    /// The requests that would change a connector.
    pub changes: mpsc::Receiver<String>,
}

/// A sink with one task.
pub struct Sink {
    /// A sink with the name `stopped` has that state.
    pub name: String,
    pub config: Value,
    /// The trace of the task, if that has failed.
    pub trace: Option<String>,
}

impl Worker {
    /// A worker with the paused sink `a`.
    pub fn start() -> Self {
        Self::serve(of_paused_sink)
    }

    /// A worker with these sinks. It accepts their changes, which have no effect.
    pub fn with_sinks(sinks: Vec<Sink>) -> Self {
        Self::serve(move |target| of_sinks(&sinks, target))
    }

    fn serve(document: impl Fn(&str) -> Option<Value> + Send + 'static) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let url = format!("http://{}", listener.local_addr().unwrap());
        let (sender, changes) = mpsc::channel();
        thread::spawn(move || {
            for stream in listener.incoming().flatten() {
                // A node that stops can leave a request incomplete.
                let _ = respond(&stream, &sender, &document);
            }
        });
        Self { url, changes }
    }

    /// The setting of a node for the Connect cluster `main`.
    pub fn setting(&self) -> String {
        format!("connect.cluster.main.urls={}", self.url)
    }
}

fn respond(
    mut stream: &TcpStream,
    changes: &mpsc::Sender<String>,
    document: &impl Fn(&str) -> Option<Value>,
) -> Option<()> {
    let mut reader = BufReader::new(stream);
    let lines = (&mut reader).lines().map_while(Result::ok);
    let head = Vec::from_iter(lines.take_while(|line| !line.is_empty()));
    let length = head
        .iter()
        .find_map(|line| line.to_lowercase().strip_prefix("content-length: ")?.parse().ok());
    reader.read_exact(&mut vec![0; length.unwrap_or(0)]).ok()?;

    let request = head.first()?;
    let target = request.split(' ').nth(1)?;
    if !request.starts_with("GET ") && !target.ends_with("/validate") {
        let _ = changes.send(request.clone());
    }

    let (status, body) = match document(target) {
        Some(document) => (200, document.to_string()),
        None => (404, json!({"message": "not found"}).to_string()),
    };
    let response = format!(
        "HTTP/1.1 {status} X\r\nConnection: close\r\nContent-Length: {}\r\n\r\n{body}",
        body.len()
    );
    stream.write_all(response.as_bytes()).ok()
}

fn of_sinks(sinks: &[Sink], target: &str) -> Option<Value> {
    let info = |sink: &Sink| json!({"config": sink.config, "type": "sink"});
    let status = |sink: &Sink| {
        if sink.name == "stopped" {
            return json!({"connector": {"state": "STOPPED"}, "tasks": []});
        }
        let state = if sink.trace.is_some() { "FAILED" } else { "RUNNING" };
        let task = json!({"id": 0, "state": state, "trace": sink.trace});
        json!({"connector": {"state": "RUNNING"}, "tasks": [task]})
    };
    if target.starts_with("/connectors?") {
        let entry =
            |sink: &Sink| (sink.name.clone(), json!({"status": status(sink), "info": info(sink)}));
        return Some(sinks.iter().map(entry).collect());
    }

    let Some(path) = target.strip_prefix("/connectors/") else { return of_paused_sink(target) };
    let (name, rest) = path.split_once('/').unwrap_or((path, ""));
    let sink = sinks.iter().find(|sink| sink.name == name)?;
    Some(match rest {
        "status" => status(sink),
        "topics" => json!({name: {"topics": []}}),
        _ => info(sink),
    })
}

fn of_paused_sink(target: &str) -> Option<Value> {
    let part = json!({"id": 0, "state": "PAUSED", "worker_id": "w:8083", "trace": "Error"});
    let status = json!({"connector": {"state": "PAUSED"}, "tasks": [part]});
    let config = json!({"connector.class": "Sink", "topics": "team.orders", "consumer.override.group.id": "team.sink"});
    let info = json!({"config": config, "type": "sink"});
    let offset = json!({"partition": {"kafka_topic": "team.orders", "kafka_partition": 0}, "offset": {"kafka_offset": 0}});
    Some(match target {
        "/" | "/connectors/a/pause" => json!({}),
        "/connectors?expand=status&expand=info" => json!({"a": {"status": status, "info": info}}),
        "/connectors/a" => info,
        "/connectors/a/status" => status,
        "/connectors/a/topics" => json!({"a": {"topics": ["team.orders"]}}),
        "/connectors/a/offsets" => json!({"offsets": [offset]}),
        "/connector-plugins" => json!([{"class": "Sink", "type": "sink"}]),
        "/connector-plugins/Sink/config" => json!([{"name": "file", "type": "STRING"}]),
        "/connector-plugins/Sink/config/validate" => json!({"configs": []}),
        _ => return None,
    })
}
