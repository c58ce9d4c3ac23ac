//! Client quotas of this broker: measures what clients use, and how long they must wait.
//!
//! As in Kafka (KIP-219), the response is sent at once and contains the wait. Then the connection is not read for that
//! time. If several quotas are exceeded, the longest wait applies.
//!
//! **Not here:** the quota for changes of topics, which the controller measures (`chronik-controller`); the search
//! for limits and the measurement of rates (`chronik-security`).

use std::sync::atomic::AtomicU8;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use chronik_controller::{MutatingClient, Request, Response};
use chronik_core::controller::ControllerError;
use chronik_protocol::api::ApiKey;
use chronik_protocol::codec::Encode;
use chronik_security::quota::{BucketKey, Buckets, Quota, QuotaIndex, Rate, Windows};
use chronik_types::Monotonic;
use parking_lot::Mutex;

use crate::request::context::RequestContext;
use crate::request::processing_time;
use crate::{HTTP_CLIENT_ID, mutations};

/// Usage of each client quota on this broker, from which the throttle times are computed.
pub(crate) struct ClientQuotas {
    windows: Windows,
    /// The quotas that any entity has, as bits. Without quotas, requests need only this check.
    configured: AtomicU8,
    /// The rates of produce requests, of fetch responses and of the processing time.
    rates: [Mutex<Buckets<BucketKey, Rate>>; 3],
}

impl ClientQuotas {
    pub fn new(windows: Windows) -> Self {
        Self { windows, configured: AtomicU8::new(0), rates: Default::default() }
    }

    /// Applies the quotas of the committed image.
    pub fn apply(&self, quotas: &QuotaIndex) {
        let bits = quotas.iter().fold(0, |bits, (_, quota, _)| bits | 1 << quota as u8);
        self.configured.store(bits, Relaxed);
    }

    /// Whether any client has this quota.
    pub fn has(&self, quota: Quota) -> bool {
        self.configured.load(Relaxed) & (1 << quota as u8) != 0
    }
}

impl RequestContext {
    /// Counts the use of a quota. Returns how long the client must wait. A fetch response that exceeds the quota is not
    /// sent, and therefore not counted.
    pub fn use_quota(&self, quota: Quota, amount: f64) -> Duration {
        let quotas = &self.broker.quotas;
        let is_limited = quotas.has(quota) && !self.is_logging_in();
        let Some(rates) = quotas.rates.get(quota as usize).filter(|_| is_limited) else {
            return Duration::ZERO;
        };
        let Some((limit, key)) = self.limit(quota) else { return Duration::ZERO };
        let (windows, now) = (&quotas.windows, self.broker.now());
        let mut rates = rates.lock();
        let rate = rates.get(windows, key, now);
        rate.record(windows, amount, now);
        let excess = rate.excess(windows, limit, now);
        if excess.is_zero() {
            return excess;
        }
        self.broker.metrics.throttled(quota.key());
        match quota {
            Quota::ConsumerByteRate => rate.record(windows, -amount, now),
            // Requests do not become faster by a longer wait.
            Quota::RequestPercentage => return excess.min(windows.length),
            _ => {}
        }
        excess
    }

    /// The maximum size of a fetch response that does not always exceed the quota.
    pub fn fetch_bytes_max(&self) -> usize {
        let quotas = &self.broker.quotas;
        if !quotas.has(Quota::ConsumerByteRate) {
            return usize::MAX;
        }
        let limit = self.limit(Quota::ConsumerByteRate);
        limit.map_or(usize::MAX, |(rate, _)| quotas.windows.burst(rate) as usize)
    }

    /// The client, for requests to the controller that have a quota. The error for exceeding it exists from version
    /// `strict_from` on.
    pub fn mutating_client(&self, strict_from: i16) -> Option<MutatingClient> {
        let is_limited = self.broker.quotas.has(Quota::ControllerMutationRate);
        is_limited.then(|| MutatingClient {
            user: self.principal().name().into(),
            client_id: self.client_id.clone(),
            strict: self.version >= strict_from,
        })
    }

    /// Sends a request with a mutation quota to the controller. Also returns `throttle_time_ms` of the response.
    pub async fn send_limited(
        &self,
        request: Request,
        deadline: Monotonic,
    ) -> (Result<Response, ControllerError>, i32) {
        match self.send_change(request, deadline).await {
            Ok(Response::Throttled { response, throttle_time_ms }) => {
                self.broker.metrics.throttled(Quota::ControllerMutationRate.key());
                (Ok(*response), throttle_time_ms)
            }
            response => (response, 0),
        }
    }

    /// Counts the processing time of a request, and stops reading from the connection if the client must wait. The
    /// handler has set the wait for other quotas.
    pub fn throttle(&self, response: &mut impl Encode) {
        let Some(throttle_time_ms) = response.throttle_time_ms() else { return };
        if self.broker.quotas.has(Quota::RequestPercentage) {
            let time = processing_time::so_far(&*self.broker.env.clock);
            let excess = self.use_quota(Quota::RequestPercentage, time.as_secs_f64() * 100.0);
            *throttle_time_ms = match mutations::add_throttle_times() {
                true => throttle_time_ms.saturating_add(millis(excess)),
                false => (*throttle_time_ms).max(millis(excess)),
            };
        }
        if let Ok(wait @ 1..) = u64::try_from(*throttle_time_ms) {
            self.count_usage(|usage| usage.throttled_ms += wait);
            if !self.is_throttled_by_proxy() {
                self.connection.throttle(Duration::from_millis(wait));
            }
        }
    }

    /// The HTTP proxy delays the next write of the user itself. On a silent connection, the rest of the current write
    /// would time out, and then be stored behind later ones.
    fn is_throttled_by_proxy(&self) -> bool {
        self.api_key == ApiKey::Produce
            && self.connection.is_of_caller()
            && self.client_id.as_deref() == Some(HTTP_CLIENT_ID)
    }

    fn limit(&self, quota: Quota) -> Option<(f64, BucketKey)> {
        let (user, client_id) = (self.principal(), self.client_id.as_ref());
        let committed = self.broker.committed.borrow();
        let quotas = committed.image.quotas();
        let limit = quotas.limit(quota, user.name(), client_id.map_or("", |id| id))?;
        Some((limit.rate, limit.bucket(user.as_shared(), client_id)))
    }

    fn is_logging_in(&self) -> bool {
        self.connection.listener.sasl && self.connection.principal().is_none()
    }
}

/// The value of `throttle_time_ms` for a wait.
pub(crate) fn millis(wait: Duration) -> i32 {
    i32::try_from(wait.as_millis()).unwrap_or(i32::MAX)
}

#[cfg(test)]
pub(crate) mod tests;
