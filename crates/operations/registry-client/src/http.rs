//! The transport over HTTP.

use std::{
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering},
    },
    time::Duration,
};

use chronik_client::{ClientTls, Tokens};
use chronik_env::http::Service;
use chronik_registry::api::CONTENT_TYPE;
use chronik_types::Secret;
use futures_util::future::BoxFuture;

use super::{Registry, Request, Transport};

/// The pauses before a request is repeated, in milliseconds. Hosted registries limit the requests per second.
const THROTTLED_PAUSES_MS: &[u64] = &[250, 500, 1_000, 2_000, 4_000, 8_000];
/// The same after an internal error, which a change of the leader causes.
const FAILED_PAUSES_MS: &[u64] = &[200, 800];

/// The address of a registry, and the settings of its connections.
#[derive(Clone)]
pub struct HttpOptions {
    /// The URLs of its nodes, without credentials. The next one is used when one does not respond.
    pub urls: Vec<String>,
    /// The value of the header `Authorization`.
    pub authorization: Option<Secret>,
    /// The source of that header, if it has no fixed value.
    pub tokens: Option<Arc<Tokens>>,
    /// `None` trusts the authorities of the operating system.
    pub tls: Option<ClientTls>,
    /// The value of the header `Host`, instead of the host of the URL.
    pub host: Option<&'static str>,
    /// Time limit of a request to one node.
    pub timeout: Duration,
}

impl Registry {
    /// A client over HTTP. It connects at the first request.
    ///
    /// # Errors
    /// A URL or the proxy of the environment is invalid.
    pub fn over_http(options: &HttpOptions) -> Result<Self, String> {
        let service = |url: &String| {
            let tls = options.tls.as_ref().map(ClientTls::config);
            Service::new(url, tls, options.timeout).map(Arc::new)
        };
        let http = Http {
            services: options.urls.iter().map(service).collect::<Result<_, _>>()?,
            authorization: options.authorization.clone(),
            tokens: options.tokens.clone(),
            host: options.host,
            current: AtomicUsize::new(0),
        };
        Ok(Self::new(&options.urls.join(","), Arc::new(http)))
    }
}

struct Http {
    services: Vec<Arc<Service>>,
    authorization: Option<Secret>,
    tokens: Option<Arc<Tokens>>,
    host: Option<&'static str>,
    /// The node that has responded last.
    current: AtomicUsize,
}

type Response = Result<(u16, Vec<u8>), String>;

impl Http {
    async fn send_to_any(&self, request: &Request) -> Response {
        let authorization = match (&self.authorization, &self.tokens) {
            (None, Some(tokens)) => {
                let token = tokens.bearer().await?;
                Some(Secret::new(format!("Bearer {}", token.expose())))
            }
            (fixed, _) => fixed.clone(),
        };

        let mut response = Err("there is no URL".to_owned());
        let nodes = self.services.iter().enumerate().cycle();
        let nodes = nodes.skip(self.current.load(Ordering::Relaxed)).take(self.services.len());
        for (index, service) in nodes {
            let service = Arc::clone(service);
            let request = request.clone();
            let authorization = authorization.clone();
            let host = self.host;
            response = chronik_env::blocking(move || {
                let mut headers = vec![("Accept", CONTENT_TYPE), ("Content-Type", CONTENT_TYPE)];
                headers.extend(authorization.iter().map(|value| ("Authorization", value.expose())));
                headers.extend(host.map(|host| ("Host", host)));
                service.request(request.method, &request.target, &headers, request.body.as_deref())
            })
            .await;
            if response.is_ok() {
                self.current.store(index, Ordering::Relaxed);
                break;
            }
        }
        response
    }
}

impl Transport for Http {
    fn send(&self, request: Request) -> BoxFuture<'_, Response> {
        Box::pin(async move {
            let mut attempt = 0;
            loop {
                let (status, body) = self.send_to_any(&request).await?;
                let pauses: &[u64] = match status {
                    429 => THROTTLED_PAUSES_MS,
                    // A deletion that has taken effect would fail when it is repeated.
                    500 | 502..=504 if request.method != "DELETE" => FAILED_PAUSES_MS,
                    _ => &[],
                };

                let Some(pause) = pauses.get(attempt).copied() else { return Ok((status, body)) };
                tokio::time::sleep(Duration::from_millis(pause)).await;
                attempt += 1;
            }
        })
    }
}

#[cfg(test)]
mod tests {
    use std::io::{BufRead as _, BufReader, Write as _};
    use std::net::TcpListener;

    use super::*;

    #[tokio::test]
    async fn a_stated_host_replaces_that_of_the_url() {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let url = format!("http://{}", listener.local_addr().unwrap());
        let server = std::thread::spawn(move || {
            let (mut stream, _) = listener.accept().unwrap();
            let lines = BufReader::new(&stream).lines().map(|line| line.unwrap().to_lowercase());
            let head = lines.take_while(|line| !line.is_empty());
            let hosts = Vec::from_iter(head.filter(|line| line.starts_with("host:")));
            stream.write_all(b"HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n").unwrap();
            hosts
        });

        let http = Http {
            services: vec![Arc::new(Service::new(&url, None, Duration::from_secs(60)).unwrap())],
            authorization: None,
            tokens: None,
            host: Some("localhost"),
            current: AtomicUsize::new(0),
        };
        let request = Request { method: "GET", target: "/subjects".to_owned(), body: None };
        assert_eq!(http.send_to_any(&request).await.unwrap().0, 200);
        assert_eq!(server.join().unwrap(), ["host: localhost"]);
    }
}
