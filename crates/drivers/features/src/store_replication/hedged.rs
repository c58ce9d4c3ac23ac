//! Hedged requests: a slow request runs a second time, and the first successful response counts.
//!
//! **Not here:** when a request is slow, and how many hedges are allowed ([`Hedging`]).

use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use chronik_env::Clock;
use chronik_replication::store::{Hedging, Winner};
use futures_util::future::{Either, select};
use parking_lot::Mutex;

use super::metrics::HedgeCounters;
use crate::store::Store;

/// The uploads or the downloads of a node.
pub(super) struct HedgedRequests {
    /// `None` if the operator has turned hedging off.
    hedging: Option<Mutex<Hedging>>,
    clock: Arc<dyn Clock>,
    counters: HedgeCounters,
}

impl HedgedRequests {
    pub fn new(store: &Store, time_limit: Duration, counters: HedgeCounters) -> Self {
        let hedging = store.hedges_replication.then(|| Mutex::new(Hedging::new(time_limit)));
        Self { hedging, clock: Arc::clone(&store.clock), counters }
    }

    /// The caller applies the time limit. The request that loses is dropped.
    pub async fn run<T, E, F>(&self, request: impl Fn() -> F) -> Result<T, E>
    where
        F: Future<Output = Result<T, E>>,
    {
        let Some(hedging) = &self.hedging else { return request().await };
        let began = self.clock.monotonic();
        let delay = hedging.lock().delay();

        let mut first = pin!(request());
        let (response, winner) = match tokio::time::timeout(delay, &mut first).await {
            Ok(result) => (result?, Winner::First),
            Err(_) if hedging.lock().try_hedge() => {
                // The first request occupies its HTTP/1 connection, so the hedge gets another one.
                self.counters.sent.inc();
                first_success(first, request()).await?
            }
            Err(_) => (first.await?, Winner::First),
        };

        if winner == Winner::Hedge {
            self.counters.won.inc();
        }
        hedging.lock().on_success(self.clock.monotonic().since(began), winner);
        Ok(response)
    }
}

/// Fails only if both requests fail.
async fn first_success<T, E>(
    first: impl Future<Output = Result<T, E>>,
    hedge: impl Future<Output = Result<T, E>>,
) -> Result<(T, Winner), E> {
    Ok(match select(pin!(first), pin!(hedge)).await {
        Either::Left((Ok(response), _)) => (response, Winner::First),
        Either::Right((Ok(response), _)) => (response, Winner::Hedge),
        Either::Left((Err(_), hedge)) => (hedge.await?, Winner::Hedge),
        Either::Right((Err(_), first)) => (first.await?, Winner::First),
    })
}
