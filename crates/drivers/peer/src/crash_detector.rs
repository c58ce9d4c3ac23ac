//! Crash detector: finds nodes whose process has ended, without waiting for a timeout.
//!
//! A slow or paused process accepts connections, and an unreachable machine does not respond. Only a
//! running machine without the process refuses connections. But so can a proxy or a firewall for a live
//! node, so a result may change leaders, and no data may depend on it.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use chronik_env::Clock;
use chronik_types::{BrokerId, Monotonic};
use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use tokio::sync::watch;

use crate::Peers;
use crate::suspects::Symptom;

/// Pause between the two refused connections that prove a crash.
const PROBE_INTERVAL: Duration = Duration::from_millis(20);
/// Pause between later attempts, which keep the result current during an election.
const REPEAT_INTERVAL: Duration = Duration::from_millis(100);
/// The number of attempts for one symptom.
const PROBES_MAX: usize = 12;
/// Time limit of a connection attempt.
const PROBE_TIMEOUT: Duration = Duration::from_millis(500);

/// What is known of a node that is being probed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Suspicion {
    /// The time at which a connection with it ended.
    pub disconnected_at: Option<Monotonic>,
    /// Set if it has crashed: it has refused two connections since this time.
    pub refusing_since: Option<Monotonic>,
}

/// The nodes that are being probed. A node leaves when it accepts a connection, or after about a second.
pub type Suspicions = watch::Receiver<BTreeMap<BrokerId, Suspicion>>;

/// Starts the only crash detector of `peers`. It ends when all receivers are dropped.
pub fn detect_crashes(peers: Peers, clock: Arc<dyn Clock>) -> Suspicions {
    let (suspicions, receiver) = watch::channel(BTreeMap::new());
    tokio::spawn(async move { CrashDetector { peers, clock, suspicions }.run().await });
    receiver
}

struct CrashDetector {
    peers: Peers,
    clock: Arc<dyn Clock>,
    suspicions: watch::Sender<BTreeMap<BrokerId, Suspicion>>,
}

impl CrashDetector {
    async fn run(&self) {
        let mut probes = FuturesUnordered::new();
        loop {
            tokio::select! {
                biased;
                () = self.suspicions.closed() => return,
                Some(()) = probes.next(), if !probes.is_empty() => {}
                (node, symptom) = self.peers.suspects().next() => {
                    if !self.suspicions.borrow().contains_key(&node) {
                        probes.push(self.probe(node));
                    }
                    self.update(node, |suspicion| {
                        if symptom == Symptom::Disconnected {
                            suspicion.disconnected_at.get_or_insert(self.clock.monotonic());
                        }
                    });
                }
            }
        }
    }

    /// Connects to a node while it refuses, up to [`PROBES_MAX`] times. From the second refusal on, it counts
    /// as crashed.
    async fn probe(&self, node: BrokerId) {
        let mut last_refused = None;
        for attempt in 0..PROBES_MAX {
            let began = self.clock.monotonic();
            let mut pause = PROBE_INTERVAL;
            if self.peers.is_listening(node, PROBE_TIMEOUT).await == Some(false) {
                if let Some(since) = last_refused.replace(began) {
                    self.update(node, |suspicion| suspicion.refusing_since = Some(since));
                    pause = REPEAT_INTERVAL;
                }
            } else if attempt > 0 {
                // The first attempt proves nothing: an ending process can close its listener last.
                break;
            }
            tokio::time::sleep(pause).await;
        }
        self.suspicions.send_modify(|suspicions| _ = suspicions.remove(&node));
    }

    fn update(&self, node: BrokerId, change: impl FnOnce(&mut Suspicion)) {
        self.suspicions.send_modify(|suspicions| change(suspicions.entry(node).or_default()));
    }
}
