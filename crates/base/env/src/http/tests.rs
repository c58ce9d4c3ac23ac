use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::net::TcpListener;
use std::sync::mpsc::{Receiver, channel};

use super::*;

/// A server on the loopback address that is also a proxy, for HTTP and SOCKS 5. It responds itself, also behind a tunnel.
/// `/to/URL` redirects, and `/loop` redirects to itself.
struct Mock {
    url: String,
    lines: Receiver<String>,
}

impl Mock {
    fn start() -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let url = format!("http://{}", listener.local_addr().unwrap());
        let (sender, lines) = channel();
        std::thread::spawn(move || {
            for stream in listener.incoming() {
                let _ = respond(&stream.unwrap(), &|line| sender.send(line).unwrap());
            }
        });
        Self { url, lines }
    }

    /// The request lines and credentials since the last call.
    fn received(&self) -> Vec<String> {
        self.lines.try_iter().collect()
    }
}

fn respond(mut stream: &std::net::TcpStream, record: &dyn Fn(String)) -> std::io::Result<()> {
    let mut input = BufReader::new(stream);
    if input.fill_buf()?.starts_with(&[5]) {
        let mut bytes = |count: u8| {
            let mut bytes = vec![0; count.into()];
            input.read_exact(&mut bytes).map(|()| bytes)
        };
        let methods = bytes(2)?[1];
        bytes(methods)?;
        stream.write_all(&[5, 0])?;
        let name_length = bytes(5)?[4];
        record(format!("SOCKS {}", String::from_utf8_lossy(&bytes(name_length)?)));
        bytes(2)?;
        stream.write_all(&[5, 0, 0, 1, 0, 0, 0, 0, 0, 0])?;
    }
    loop {
        let head = input.by_ref().lines().map_while(Result::ok);
        let head: Vec<String> = head.take_while(|line| !line.is_empty()).collect();
        let Some(request) = head.first().and_then(|line| line.strip_suffix(" HTTP/1.1")) else {
            return Ok(());
        };
        record(request.to_owned());
        let is_secret = |line: &&String| {
            line.starts_with("proxy-auth")
                || line.starts_with("referer")
                || line.contains("session=")
        };
        head.iter().filter(is_secret).for_each(|line| record(line.clone()));
        let (status, location) = match request.split_once("/to/") {
            _ if request.starts_with("CONNECT") => {
                stream.write_all(b"HTTP/1.1 200 OK\r\n\r\n")?;
                continue;
            }
            _ if request.ends_with("/loop") => (302, "loop"),
            Some((_, location)) => (307, location),
            None => (200, "/"),
        };
        return write!(
            stream,
            "HTTP/1.1 {status} X\r\nLocation: {location}\r\nContent-Length: 2\r\nConnection: close\r\n\r\nok"
        );
    }
}

/// A client for which only this variable is set.
fn client(name: &'static str, value: &str) -> ProviderClient {
    let value = value.to_owned();
    let variables = Arc::new(move |asked: &str| (asked == name).then(|| value.clone()));
    ProviderClient { variables, ..ProviderClient::new(&[]) }
}

#[test]
fn requests_to_other_machines_pass_the_proxy() {
    let proxy = Mock::start();
    let http = client("http_proxy", &proxy.url.replace("://", "://ann:a%40b@"));
    assert_eq!(http.get("http://id.test/keys").unwrap(), b"ok");
    let credentials = "proxy-authorization: Basic YW5uOmFAYg==";
    assert_eq!(proxy.received(), ["GET http://id.test/keys", credentials]);
    http.post_form("http://id.test:81/token", None, "").unwrap();
    assert_eq!(proxy.received(), ["POST http://id.test:81/token", credentials]);

    // The mock has no TLS behind its tunnel.
    assert!(client("https_proxy", &proxy.url).get("https://id.test/keys").is_err());
    assert_eq!(proxy.received(), ["CONNECT id.test:443"]);

    let socks = client("ALL_PROXY", &proxy.url.replace("http", "socks5h"));
    assert_eq!(socks.get("http://id.test/keys").unwrap(), b"ok");
    assert_eq!(proxy.received(), ["SOCKS id.test", "GET /keys"]);
}

#[test]
fn errors_name_the_variable_of_the_proxy() {
    // No process can listen on port 0.
    let error = client("https_proxy", "127.0.0.1:0").get("https://id.test").err().unwrap();
    assert!(error.contains("https_proxy") && error.contains("no_proxy"), "{error}");
}

#[test]
fn a_login_on_this_machine_does_not_pass_the_proxy() {
    let proxy = Mock::start();
    let console = Mock::start();
    for name in ["http_proxy", "https_proxy", "ALL_PROXY"] {
        let client = client(name, &proxy.url);
        let url = format!("{}/api/v1", console.url);
        let api = Service::with_variables(&url, None, TIMEOUT, client.variables).unwrap();
        let mut session = ConsoleSession { api, cookie: String::new() };
        session.post("login", "").unwrap();
        session.get(&["a/b".to_owned()]).unwrap();
        assert_eq!(console.received(), ["POST /api/v1/login", "GET /api/v1/a%2Fb"]);
    }
    assert_eq!(proxy.received(), [""; 0]);
}

#[test]
fn the_proxy_is_selected_again_after_a_redirect() {
    let proxy = Mock::start();
    let local = Mock::start();
    let client = client("http_proxy", &proxy.url);
    let last = format!("{}/keys", local.url);
    let direct = &local.url;
    client.get(&format!("{direct}/to/http://id.test/to/{last}")).unwrap();
    let first = format!("GET /to/http://id.test/to/{last}");
    assert_eq!(local.received(), [&first, "GET /keys"]);
    assert_eq!(proxy.received(), [format!("GET http://id.test/to/{last}")]);

    let error = client.get(&format!("{direct}/loop")).err().unwrap();
    assert!(error.contains("redirects"), "{error}");
    let error = client.post_form(&format!("{direct}/to/{last}"), None, "").err().unwrap();
    assert!(error.contains("307") && error.contains(&last), "{error}");
}

#[test]
fn a_name_of_dots_does_not_lead_to_another_object() {
    let server = Mock::start();
    let api = Service::new(&server.url, None, TIMEOUT).unwrap();
    for target in ["/config/.", "/config/%2E", "/subjects/../config?a=b"] {
        assert!(api.request("PUT", target, &[], None).unwrap_err().contains("cannot be a name"));
    }
    api.request("GET", "/subjects/...?a=/../", &[], None).unwrap();
    assert_eq!(server.received(), ["GET /subjects/...?a=/../"]);
}

#[test]
fn only_plain_requests_to_other_machines_are_exposed() {
    let exposed = |text: &str| is_exposed(&text.parse().unwrap());
    for text in
        ["http://a.test", "HTTP://a.test", "http://localhost:1@a.test", "http://127.0.0.1.a.test"]
    {
        assert!(exposed(text), "{text}");
    }
    for text in [
        "https://a.test",
        "http://localhost:1",
        "http://127.0.0.2/a",
        "http://[::1]:1",
        "file:///a",
    ] {
        assert!(!exposed(text), "{text}");
    }
}

#[test]
fn separators_in_fields_are_encoded() {
    let encoded = encode_form(&[("a", "b&c=d+e f/é"), ("g", "")]);
    assert_eq!(encoded, "a=b%26c%3Dd%2Be%20f%2F%C3%A9&g=");
    assert_eq!(encode_form(&[("-._~", "*%\n")]), "-._~=%2A%25%0A");
}

#[test]
fn a_header_can_have_a_token_with_a_thousand_long_groups() {
    let server = Mock::start();
    let token = format!("session={}", "x".repeat(400_000));
    client("no_proxy", "*").post_form(&server.url, Some(&token), "").unwrap();
    assert!(server.received().iter().any(|line| line.ends_with(&token)));
}
