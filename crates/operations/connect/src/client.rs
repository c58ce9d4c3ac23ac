//! Requests to the workers of one Connect cluster.

use std::{
    fmt,
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering},
    },
    time::Duration,
};

use chronik_admin::explanation::Cause;
use chronik_client::ClientTls;
use chronik_env::{Env, http::Service};
use chronik_types::Secret;
use futures_util::stream::{FuturesUnordered, StreamExt as _};
use serde::de::DeserializeOwned;
use serde_json::Value;
use tokio::{
    sync::Semaphore,
    time::{sleep, timeout},
};

use super::{Error, Result, error::excerpt, secrets::Secrets};

/// Connect's own limit. A validation can wait for the database of its connector.
const CHANGE_TIMEOUT: Duration = Duration::from_secs(90);
/// The time after which a read also asks the next worker.
const NEXT_WORKER_DELAY: Duration = Duration::from_secs(1);
/// The time for which a change outlasts a rebalance of the workers.
const REBALANCE_TIMEOUT: Duration = Duration::from_secs(30);
const REBALANCE_PAUSE: Duration = Duration::from_millis(500);
/// Parts of the messages with which workers refuse a request during a rebalance, or before they have replaced a dead leader.
/// These have the status 500 and not 409, so only their text tells them from a change with an unknown outcome.
const REBALANCE_MESSAGES: [&str; 2] =
    ["a rebalance is expected", "forward REST request: java.net.ConnectException"];
/// Limit of the reads at one worker. Each has a thread, which a worker that hangs keeps until the time limit.
const READS_MAX: usize = 16;

/// The address of a Connect cluster, and the settings of its connections.
#[derive(Clone)]
pub struct Options {
    /// The name that the configuration has given it.
    pub name: String,
    /// The URLs of its workers, without credentials.
    pub urls: Vec<String>,
    /// The value of the header `Authorization`.
    pub authorization: Option<Secret>,
    /// `None` trusts the authorities of the operating system.
    pub tls: Option<ClientTls>,
    /// Time limit of a read, for all workers together.
    pub timeout: Duration,
}

/// A Connect cluster. Clones share their connections.
#[derive(Clone)]
pub struct Cluster(Arc<Shared>);

struct Shared {
    env: Env,
    options: Options,
    workers: Vec<Worker>,
    /// The worker that has responded last.
    current: AtomicUsize,
}

struct Worker {
    url: String,
    reads: Arc<Service>,
    changes: Arc<Service>,
    free_reads: Arc<Semaphore>,
}

/// The status and the body.
type Response = (u16, Vec<u8>);

impl Cluster {
    /// It connects at the first request.
    ///
    /// # Errors
    /// A URL or the proxy of the environment is invalid.
    pub fn new(env: &Env, options: Options) -> Result<Self, String> {
        let tls = options.tls.as_ref().map(ClientTls::config);
        let worker = |url: &String| {
            Ok(Worker {
                url: url.clone(),
                reads: Arc::new(Service::new(url, tls.clone(), options.timeout)?),
                changes: Arc::new(Service::new(url, tls.clone(), CHANGE_TIMEOUT)?),
                free_reads: Arc::new(Semaphore::new(READS_MAX)),
            })
        };
        let workers = options.urls.iter().map(worker).collect::<Result<_, String>>()?;
        Ok(Self(Arc::new(Shared {
            env: env.clone(),
            options,
            workers,
            current: AtomicUsize::new(0),
        })))
    }

    /// The name that the configuration has given it.
    #[must_use]
    pub fn name(&self) -> &str {
        &self.0.options.name
    }

    pub(super) fn urls(&self) -> &[String] {
        &self.0.options.urls
    }

    pub(super) fn env(&self) -> &Env {
        &self.0.env
    }

    /// The response of the first worker that has one.
    pub(super) async fn get<T: DeserializeOwned>(
        &self,
        target: &str,
        secrets: &Secrets,
    ) -> Result<T> {
        let limit = self.0.options.timeout;
        let deadline = self.env().clock.monotonic().after(limit);
        let silent = |_| {
            self.unreachable(&format!("no worker has answered within {} s", limit.as_secs_f64()))
        };
        loop {
            let time_left = deadline.since(self.env().clock.monotonic());
            let response = timeout(time_left, self.ask_any(target)).await.map_err(silent)??;
            if !is_rebalancing(&response) || time_left < 2 * REBALANCE_PAUSE {
                return self.parse(&response, secrets);
            }
            sleep(REBALANCE_PAUSE).await;
        }
    }

    async fn ask_any(&self, target: &str) -> Result<Response> {
        let workers = self.0.workers.iter().enumerate().cycle();
        let mut unasked =
            workers.skip(self.0.current.load(Ordering::Relaxed)).take(self.0.workers.len());
        let mut attempts = FuturesUnordered::new();
        let mut failures = Vec::new();
        let mut refusal = None;
        loop {
            if let Some((index, worker)) = unasked.next() {
                attempts.push(async move { (index, worker, self.read(worker, target).await) });
            }
            match timeout(NEXT_WORKER_DELAY, attempts.next()).await {
                Ok(Some((_, _, Ok(response)))) if is_unready(&response) => refusal = Some(response),
                Ok(Some((index, _, Ok(response)))) => {
                    self.0.current.store(index, Ordering::Relaxed);
                    return Ok(response);
                }
                Ok(Some((_, worker, Err(reason)))) => {
                    failures.push(format!("{}: {reason}", worker.url))
                }
                Ok(None) => return refusal.ok_or_else(|| self.unreachable(&failures.join("; "))),
                Err(_) => {}
            }
        }
    }

    async fn read(&self, worker: &Worker, target: &str) -> Result<Response, String> {
        let permit = Arc::clone(&worker.free_reads).acquire_owned().await;
        let request = self.request(&worker.reads, "GET", target, None);
        chronik_env::blocking(move || {
            let _permit = permit;
            request()
        })
        .await
    }

    /// Sends a change to the worker that has answered the last read, which each change follows.
    pub(super) async fn send<T: DeserializeOwned>(
        &self,
        method: &'static str,
        target: &str,
        body: Option<&Value>,
        secrets: &Secrets,
    ) -> Result<T> {
        let worker = self.0.workers.get(self.0.current.load(Ordering::Relaxed));
        let worker = worker.ok_or_else(|| self.unreachable("it has no URL"))?;
        let unconfirmed = |reason: String| {
            let help =
                "The change can have had its effect; `chronik connector list` shows the state.";
            self.unreachable(&format!("{}: {reason}", worker.url)).help(help)
        };

        let deadline = self.env().clock.monotonic().after(REBALANCE_TIMEOUT);
        loop {
            let request = self.request(&worker.changes, method, target, body.map(Value::to_string));
            let response = chronik_env::blocking(request).await.map_err(unconfirmed)?;
            if !is_rebalancing(&response) || self.env().clock.monotonic() >= deadline {
                return self.parse(&response, secrets);
            }
            sleep(REBALANCE_PAUSE).await;
        }
    }

    /// A request that blocks its thread.
    fn request(
        &self,
        service: &Arc<Service>,
        method: &'static str,
        target: &str,
        body: Option<String>,
    ) -> impl FnOnce() -> Result<Response, String> + Send + use<> {
        let service = Arc::clone(service);
        let target = target.to_owned();
        let authorization = self.0.options.authorization.clone();
        move || {
            let mut headers =
                vec![("Accept", "application/json"), ("Content-Type", "application/json")];
            headers.extend(authorization.iter().map(|value| ("Authorization", value.expose())));
            service.request(method, &target, &headers, body.as_deref())
        }
    }

    /// An empty body counts as `null`. The error of the parser is not shown, because it can repeat a password.
    fn parse<T: DeserializeOwned>(
        &self,
        (status, body): &Response,
        secrets: &Secrets,
    ) -> Result<T> {
        if !(200..300).contains(status) {
            return Err(Error::of_response(self.name(), *status, body, secrets));
        }
        let body: &[u8] = if body.is_empty() { b"null" } else { body };
        serde_json::from_slice(body).map_err(|_| Error::not_connect(self.name(), *status))
    }

    fn unreachable(&self, reason: &str) -> Error {
        let reason = excerpt(&super::mask_patterns(reason));
        Error::new(
            Cause::Unreachable,
            format!("Connect cluster {} is not reachable: {reason}", self.name()),
        )
    }
}

impl fmt::Debug for Cluster {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Connect cluster {}", self.name())
    }
}

/// The response of a proxy without its worker, or of a worker that starts. Connect's own 404 names the missing object.
fn is_unready((status, body): &Response) -> bool {
    let text = String::from_utf8_lossy(body);
    let lacks_route = !text.contains("\"message\"") || text.contains("HTTP 404");
    matches!(status, 502..=504) || (*status == 404 && lacks_route)
}

fn is_rebalancing((status, body): &Response) -> bool {
    let has_message =
        || REBALANCE_MESSAGES.iter().any(|message| String::from_utf8_lossy(body).contains(message));
    *status == 409 || (*status == 500 && has_message())
}

/// The address of an object in a collection, such as `/connectors`, with further parts after it.
pub(super) fn path(collection: &str, name: &str, rest: &str) -> Result<String> {
    // A server would take these for a way to another address.
    if matches!(name, "" | "." | "..") {
        return Err(Error::invalid(format!("`{name}` is not a name")));
    }
    let mut path = format!("{collection}/");
    chronik_env::http::encode(name, &mut path);
    Ok(path + rest)
}

pub(super) fn connector_path(name: &str, rest: &str) -> Result<String> {
    path("/connectors", name, rest)
}
