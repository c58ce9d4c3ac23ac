//! Handshakes: TLS handshakes and logins of new connections, separated from connected clients.
//!
//! Handshakes run on their own threads, so that a flood of them does not delay the requests of connected
//! clients. The socket stays registered with the main runtime, where the connection continues.
//!
//! **Invariant:** a limited number of connections is in this phase, each for at most
//! [`Options::handshake_timeout`](crate::Options::handshake_timeout).

mod pending;

use std::{future::Future, io, sync::Arc, time::Duration};

use tokio::{
    runtime::{Builder, Runtime},
    task::JoinSet,
    time::timeout,
};

pub use self::pending::client_network;
pub(crate) use self::pending::{PendingConnection, PendingConnections};
use crate::Connection;

/// Runs handshakes.
pub(crate) struct Handshakes {
    /// Always present until dropped.
    runtime: Option<Runtime>,
    pending: Arc<PendingConnections>,
    timeout: Duration,
}

impl Handshakes {
    /// Starts the threads. At most `connections_max` handshakes run at a time, each for at most `timeout`.
    pub(crate) fn new(
        thread_name: &str,
        threads: usize,
        connections_max: usize,
        timeout: Duration,
    ) -> io::Result<Self> {
        let mut builder = Builder::new_multi_thread();
        let builder = builder.worker_threads(threads.max(1)).thread_name(thread_name);
        let runtime = builder.enable_time().build()?;
        let pending = PendingConnections::new(connections_max);
        for _ in 0..threads.max(1) {
            runtime.spawn(Arc::clone(&pending).exchange_keys());
        }
        Ok(Self { runtime: Some(runtime), pending, timeout })
    }

    /// Runs the handshake of `connection`. Fails if it takes too long, or if the connection must make room
    /// for others.
    pub(crate) async fn run<T, E, F>(
        &self,
        connection: &Arc<Connection>,
        handshake: impl FnOnce(PendingConnection) -> F,
    ) -> Result<T, HandshakeFailure<E>>
    where
        T: Send + 'static,
        E: Send + 'static,
        F: Future<Output = Result<T, E>> + Send + 'static,
    {
        let Some(runtime) = &self.runtime else { return Err(HandshakeFailure::Closed) };
        let handshake = handshake(self.pending.enter(connection));
        let (closing, limit) = (Arc::clone(connection), self.timeout);
        // Dropping the set stops the handshake.
        let mut task = JoinSet::new();
        task.spawn_on(
            async move {
                tokio::select! {
                    biased;
                    () = closing.closing() => Err(HandshakeFailure::Closed),
                    result = timeout(limit, handshake) => match result {
                        Ok(result) => result.map_err(HandshakeFailure::Failed),
                        Err(_) => Err(HandshakeFailure::TimedOut),
                    },
                }
            },
            runtime.handle(),
        );
        match task.join_next().await {
            Some(Ok(result)) => result,
            Some(Err(_)) | None => Err(HandshakeFailure::Closed),
        }
    }
}

impl Drop for Handshakes {
    fn drop(&mut self) {
        // A runtime must not wait for its threads within another runtime.
        if let Some(runtime) = self.runtime.take() {
            runtime.shutdown_background();
        }
    }
}

/// A connection has not completed its handshake.
#[derive(Debug)]
pub(crate) enum HandshakeFailure<E> {
    /// The handshake failed.
    Failed(E),
    TimedOut,
    /// The connection was closed from outside.
    Closed,
}
