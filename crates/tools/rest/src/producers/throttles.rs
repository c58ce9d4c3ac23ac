//! Makes the writes of a user wait after it has exceeded a quota.
//!
//! A broker throttles a Kafka client by not reading its connection. The proxy has many, so the next write would escape the
//! quota on another one. Brokers therefore only report the time, and the proxy waits.

use std::{collections::HashMap, sync::Arc, time::Duration};

use chronik_security::Principal;
use chronik_types::Monotonic;
use parking_lot::Mutex;
use tokio::{
    sync::OwnedMutexGuard,
    time::{sleep, timeout},
};

use crate::{
    Proxy,
    error::{ApiError, Result, code},
};

/// For this time after a throttle, the writes of its user go one at a time, so that the waiting ones cause no burst.
const SERIAL_TIME: Duration = Duration::from_secs(1);

/// The users that are throttled at this node.
#[derive(Default)]
pub(crate) struct Throttles(Mutex<HashMap<Principal, Arc<Throttle>>>);

pub(super) struct Throttle {
    end: Mutex<Monotonic>,
    queue: Arc<tokio::sync::Mutex<()>>,
    /// The quota of the user at its start. Another quota ends it, because one that was far too low can cause hours.
    quota: Option<f64>,
}

impl Throttles {
    pub(super) async fn of_user(&self, proxy: &Proxy, user: &Principal) -> Option<Arc<Throttle>> {
        let known = self.0.lock().get(user).cloned();
        let throttle = known.filter(|throttle| throttle.applies(proxy.now()))?;
        (throttle.quota == proxy.cluster.write_quota(user.name()).await).then_some(throttle)
    }

    /// Notes the throttle time of a response.
    pub(super) async fn extend(&self, proxy: &Proxy, user: &Principal, duration: Duration) {
        let quota = proxy.cluster.write_quota(user.name()).await;
        let now = proxy.now();
        let mut throttles = self.0.lock();
        throttles.retain(|_, throttle| throttle.applies(now) || Arc::strong_count(throttle) > 1);

        let same = throttles.remove(user).filter(|throttle| throttle.quota == quota);
        let new = || Arc::new(Throttle { end: Mutex::new(now), queue: Arc::default(), quota });
        let throttle = same.unwrap_or_else(new);
        let end = now.after(duration).max(*throttle.end.lock());
        *throttle.end.lock() = end;
        throttles.insert(user.clone(), throttle);
    }
}

impl Throttle {
    fn applies(&self, now: Monotonic) -> bool {
        now < self.end.lock().after(SERIAL_TIME)
    }

    /// Waits for the earlier writes of the user and for the end of the throttle. Later writes wait until the result is dropped.
    pub async fn pass(&self, proxy: &Proxy, deadline: Monotonic) -> Result<OwnedMutexGuard<()>> {
        let queued = timeout(deadline.since(proxy.now()), Arc::clone(&self.queue).lock_owned());
        let first_in_queue = queued.await.map_err(|_| self.refusal(proxy.now()))?;

        loop {
            let end = *self.end.lock();
            let now = proxy.now();
            if end <= now {
                return Ok(first_in_queue);
            }
            if end > deadline {
                return Err(self.refusal(now));
            }
            sleep(end.since(now)).await;
        }
    }

    pub fn refusal(&self, now: Monotonic) -> ApiError {
        let seconds = self.end.lock().since(now).as_secs() + 1;
        let text = format!(
            "This user has exceeded its quota, such as producer_byte_rate; no record was stored. Try again in {seconds} s."
        );
        ApiError { retry_seconds: u32::try_from(seconds).ok(), ..ApiError::new(code::BUSY, text) }
    }
}
