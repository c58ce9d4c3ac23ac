//! An HTTP server that records requests, and passes them to a registry or fails like another program.

use std::{
    io::{BufRead as _, BufReader, Read as _, Write as _},
    net::{TcpListener, TcpStream},
    sync::{
        Arc, Mutex,
        atomic::{AtomicUsize, Ordering},
    },
    time::Duration,
};

use chronik_env::http::Service;

pub struct Proxy {
    pub url: String,
    state: Arc<State>,
}

struct State {
    registry: Option<Service>,
    /// The method, target and `Authorization` of each request.
    requests: Mutex<Vec<String>>,
    /// The changes that take effect. The response to the last of them is lost, and later ones are dropped.
    changes_left: AtomicUsize,
}

impl Proxy {
    /// Without a registry, each response is a web page with the status 404.
    pub fn start(address: &str, registry: Option<&str>) -> Self {
        let listener = TcpListener::bind(address).unwrap();
        let url = format!("http://{}", listener.local_addr().unwrap());
        let state = Arc::new(State {
            registry: registry.map(|url| Service::new(url, None, Duration::from_secs(40)).unwrap()),
            requests: Mutex::default(),
            changes_left: AtomicUsize::new(usize::MAX),
        });
        let shared = Arc::clone(&state);
        std::thread::spawn(move || {
            for stream in listener.incoming() {
                shared.respond(&stream.unwrap());
            }
        });
        Self { url, state }
    }

    /// The requests since the last call.
    pub fn requests(&self) -> Vec<String> {
        std::mem::take(&mut *self.state.requests.lock().unwrap())
    }

    pub fn fail_after(&self, changes: usize) {
        self.state.changes_left.store(changes, Ordering::Relaxed);
    }
}

impl State {
    fn respond(&self, mut stream: &TcpStream) -> Option<()> {
        let mut input = BufReader::new(stream);
        let head = input.by_ref().lines().map_while(Result::ok);
        let head: Vec<String> = head.take_while(|line| !line.is_empty()).collect();
        let header = |name: &str| {
            let mut fields = head.iter().filter_map(|line| line.split_once(": "));
            fields.find(|(known, _)| known.eq_ignore_ascii_case(name)).map(|(_, value)| value)
        };
        let mut words = head.first()?.split(' ');
        let method = words.next()?;
        let target = words.next()?;
        let mut body = String::new();
        let length = header("Content-Length").map_or(0, |length| length.parse().unwrap());
        input.take(length).read_to_string(&mut body).ok()?;
        let login = header("Authorization").unwrap_or("anonymous");
        self.requests.lock().unwrap().push(format!("{method} {target} {login}"));
        let mut left = self.changes_left.load(Ordering::Relaxed);
        if method != "GET" {
            left = left.checked_sub(1)?;
            self.changes_left.store(left, Ordering::Relaxed);
        }
        let body = Some(body.as_str()).filter(|body| !body.is_empty());
        let (status, body) = match &self.registry {
            Some(registry) => registry.request(method, target, &[], body).unwrap(),
            None => (404, b"<html>\x1b[31mNot found</html>".to_vec()),
        };
        let length = body.len();
        let head =
            format!("HTTP/1.1 {status} X\r\nConnection: close\r\nContent-Length: {length}\r\n\r\n");
        (left > 0).then(|| stream.write_all(&[head.into_bytes(), body].concat()).ok())?
    }
}
