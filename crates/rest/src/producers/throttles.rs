//! Makes the writes of a user wait after it has exceeded a quota.
//!
//! A broker only stops reading the connection of the write that it throttles. The proxy has many, so the next write would
//! either escape the quota on another one, or time out on that one.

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
}

impl Throttles {
    pub(super) fn of_user(&self, user: &Principal, now: Monotonic) -> Option<Arc<Throttle>> {
        self.0.lock().get(user).filter(|throttle| throttle.applies(now)).cloned()
    }

    /// After a change of the quotas, the next write of each user finds out whether it is still throttled.
    pub fn clear(&self) {
        self.0.lock().clear();
    }

    /// Notes the throttle time of a response.
    pub(super) fn extend(&self, user: &Principal, now: Monotonic, duration: Duration) {
        let mut throttles = self.0.lock();
        throttles.retain(|_, throttle| throttle.applies(now) || Arc::strong_count(throttle) > 1);

        let new = || Arc::new(Throttle { end: Mutex::new(now), queue: Arc::default() });
        let mut end = throttles.entry(user.clone()).or_insert_with(new).end.lock();
        *end = now.after(duration).max(*end);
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
