//! Crash detector: finds brokers whose process has ended, without waiting for the session timeout.
//!
//! A slow or paused process accepts connections, and an unreachable machine does not respond. Only a
//! running machine without the process refuses connections. A false alarm, for example by a proxy,
//! costs a change of partition leaders, but no data.

use std::time::Duration;

use chronik_env::Env;
use chronik_peer::Peers;
use chronik_types::{BrokerId, Monotonic};
use futures_util::StreamExt;
use futures_util::future::BoxFuture;
use futures_util::stream::FuturesUnordered;

/// Pause between the two refused connections that prove a crash.
const PROBE_INTERVAL: Duration = Duration::from_millis(20);
/// Time limit of a connection attempt.
const PROBE_TIMEOUT: Duration = Duration::from_millis(500);

/// A broker that has refused connections since a time.
pub(super) struct CrashedBroker {
    pub id: BrokerId,
    pub since: Monotonic,
}

pub(super) struct CrashDetector {
    env: Env,
    peers: Peers,
    probes: FuturesUnordered<BoxFuture<'static, Option<CrashedBroker>>>,
}

impl CrashDetector {
    pub fn new(env: Env, peers: Peers) -> Self {
        Self { env, peers, probes: FuturesUnordered::new() }
    }

    /// Waits for the next crash of a broker.
    pub async fn next(&mut self) -> CrashedBroker {
        loop {
            tokio::select! {
                biased;
                Some(result) = self.probes.next(), if !self.probes.is_empty() => {
                    if let Some(crashed) = result {
                        return crashed;
                    }
                }
                id = self.peers.connection_refused() => {
                    let since = self.env.clock.monotonic();
                    self.probes.push(Box::pin(probe(self.peers.clone(), id, since)));
                }
            }
        }
    }
}

async fn probe(peers: Peers, id: BrokerId, since: Monotonic) -> Option<CrashedBroker> {
    // The refusal that has started the probe can be older than `since`, so it does not count.
    let is_listening = || peers.is_listening(id, PROBE_TIMEOUT);
    if is_listening().await != Some(false) {
        return None;
    }
    tokio::time::sleep(PROBE_INTERVAL).await;
    (is_listening().await == Some(false)).then_some(CrashedBroker { id, since })
}
