//! `chronik healthcheck`: the readiness of the node in the same container.
//!
//! The command knows neither the arguments of the node nor the variables that a start script has set, and the admin
//! listener can be disabled or require TLS. So the node reports on an abstract socket, whose name only this container has.

use std::{
    io,
    sync::{Arc, OnceLock},
    time::Duration,
};

use chronik_cli::{Exit, Failure};
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::{UnixListener, UnixStream},
};

use crate::readiness::Readiness;

const READY: &str = "ready";
const STARTING: &str = "the node is starting: it reads its data, or waits for its quorum; \
                        the log of the node has the reason";
const TIMEOUT: Duration = Duration::from_secs(5);
const REPORT_BYTES_MAX: u64 = 4096;

/// Empty during the start of the node, which lasts until there is a quorum.
pub(crate) type StartedNode = Arc<OnceLock<Readiness>>;

/// Containers can share their network and their processes, but not their mounts.
fn socket_name() -> io::Result<String> {
    Ok(format!("\0chronik-{}", rustix::fs::stat("/proc/self/ns/mnt")?.st_ino))
}

/// Sends each connection the state of the node.
pub(crate) async fn serve(node: StartedNode) {
    let listener = match socket_name().and_then(UnixListener::bind) {
        Ok(listener) => listener,
        Err(error) => return tracing::warn!(%error, "`chronik healthcheck` cannot reach this node"),
    };
    loop {
        match listener.accept().await {
            Ok((mut stream, _)) => {
                let state = match node.get() {
                    Some(readiness) => readiness.check(false).await.err(),
                    None => Some(STARTING.to_owned()),
                };
                // The command can have ended.
                let _ = stream.write_all(state.as_deref().unwrap_or(READY).as_bytes()).await;
            }
            Err(_) => tokio::time::sleep(TIMEOUT).await,
        }
    }
}

/// Fails with exit code 1, as Docker requires.
pub(crate) async fn run() -> Result<(), Failure> {
    let read = async {
        let mut state = String::new();
        let stream = UnixStream::connect(socket_name()?).await?;
        stream.take(REPORT_BYTES_MAX).read_to_string(&mut state).await?;
        io::Result::Ok(state)
    };
    match tokio::time::timeout(TIMEOUT, read).await {
        Ok(Ok(state)) if state == READY => Ok(()),
        Ok(Ok(state)) => Err(Failure::other(state)),
        Ok(Err(_)) => Err(Failure {
            exit: Exit::Failed,
            message: "no node has started in this container".to_owned(),
            help: Some(
                "Outside the container image, request /readyz from the admin listener.".to_owned(),
            ),
        }),
        Err(_) => Err(Failure::other("the node does not respond")),
    }
}
