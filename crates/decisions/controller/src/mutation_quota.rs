//! Controller mutation quota: limits how many partitions a client creates and deletes.

use std::sync::Arc;
use std::time::Duration;

use chronik_metadata::MetadataImage;
use chronik_security::quota::{BucketKey, Buckets, Quota, TokenBucket, Windows};
use chronik_types::{ErrorCode, Monotonic};

use crate::error::ApiError;
use crate::options::Options;
use crate::request::Response;

/// A client that changes topics.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MutatingClient {
    /// The user.
    pub user: Arc<str>,
    /// The client ID.
    pub client_id: Option<Arc<str>>,
    /// Whether changes beyond the quota are rejected. Otherwise the client must wait after them, because its
    /// version of the request has no error for them.
    pub strict: bool,
}

/// The use of the quota by all clients.
#[derive(Debug)]
pub(crate) struct MutationQuotas {
    windows: Windows,
    buckets: Buckets<BucketKey, TokenBucket>,
}

impl MutationQuotas {
    pub(crate) fn new(options: &Options) -> Self {
        let windows = options.quota_windows("controller.quota.window.");
        Self { windows, buckets: Buckets::default() }
    }

    /// The quota of the client that sends a request; unlimited without a client.
    pub(crate) fn of(
        &mut self,
        image: &MetadataImage,
        client: Option<&MutatingClient>,
        now: Monotonic,
    ) -> MutationQuota<'_> {
        let windows = self.windows;
        let limited = client.and_then(|client| {
            let client_id = client.client_id.as_deref().unwrap_or_default();
            let quota = Quota::ControllerMutationRate;
            let limit = image.quotas().limit(quota, &client.user, client_id)?;
            let key = limit.bucket(&client.user, client.client_id.as_ref());
            let bucket = self.buckets.get(&windows, key, now);
            Some(Limited { bucket, rate: limit.rate, strict: client.strict })
        });
        MutationQuota { limited, windows, now, excess: Duration::ZERO }
    }
}

/// The quota of a client during one request.
pub(crate) struct MutationQuota<'a> {
    limited: Option<Limited<'a>>,
    windows: Windows,
    now: Monotonic,
    /// The time for which the client must wait.
    excess: Duration,
}

struct Limited<'a> {
    bucket: &'a mut TokenBucket,
    rate: f64,
    strict: bool,
}

impl MutationQuota<'_> {
    /// Uses the quota for new or deleted partitions. As in Kafka, a change of any size is accepted while the quota
    /// is not exceeded.
    ///
    /// # Errors
    /// The quota is exceeded, and the client understands the error.
    pub(crate) fn use_for(&mut self, partitions: usize) -> Result<(), ApiError> {
        let Some(Limited { bucket, rate, strict }) = &mut self.limited else { return Ok(()) };
        if *strict {
            self.excess = bucket.excess(&self.windows, *rate, self.now);
            if !self.excess.is_zero() {
                let message = "The throttling quota has been exceeded.";
                return Err(ApiError::new(ErrorCode::ThrottlingQuotaExceeded, message));
            }
        }
        bucket.take(*rate, partitions as f64, self.now);
        if !*strict {
            self.excess = bucket.excess(&self.windows, *rate, self.now);
        }
        Ok(())
    }

    /// The response, with the time for which the client must wait.
    pub(crate) fn throttle(self, response: Response) -> Response {
        if self.excess.is_zero() {
            return response;
        }
        let throttle_time_ms = i32::try_from(self.excess.as_millis()).unwrap_or(i32::MAX);
        Response::Throttled { response: Box::new(response), throttle_time_ms }
    }
}

#[cfg(test)]
mod tests {
    use chronik_metadata::record::{Change, ClientQuota};
    use chronik_security::quota::QuotaEntity;

    use super::*;

    const NOW: Monotonic = Monotonic(Duration::from_secs(100));

    fn client(strict: bool) -> MutatingClient {
        MutatingClient { user: "alice".into(), client_id: None, strict }
    }

    fn image(rate: f64) -> MetadataImage {
        let entity = QuotaEntity::from_parts([("user", Some("alice"))]).unwrap();
        let quota = ClientQuota::new(&entity, Quota::ControllerMutationRate, Some(rate));
        let mut image = MetadataImage::default();
        image.replay(&Change::ClientQuota(quota).into()).unwrap();
        image
    }

    /// Changes of 10, 10 and 10 partitions with a quota of 1 per second, which permits bursts of 11.
    fn change(strict: bool) -> (Vec<bool>, i32) {
        let options = Options::new(chronik_types::BrokerId(1), Arc::default());
        let mut quotas = MutationQuotas::new(&options);
        let mut quota = quotas.of(&image(1.0), Some(&client(strict)), NOW);
        let accepted = (0..3).map(|_| quota.use_for(10).is_ok()).collect();
        match quota.throttle(Response::Bootstrap) {
            Response::Throttled { throttle_time_ms, .. } => (accepted, throttle_time_ms),
            _ => (accepted, 0),
        }
    }

    #[test]
    fn changes_beyond_the_quota_are_rejected_or_delay_the_client() {
        assert_eq!(change(true), (vec![true, true, false], 9_000));
        assert_eq!(change(false), (vec![true, true, true], 19_000));
    }

    #[test]
    fn clients_without_a_quota_are_unlimited() {
        let options = Options::new(chronik_types::BrokerId(1), Arc::default());
        let mut quotas = MutationQuotas::new(&options);
        let bob = MutatingClient { user: "bob".into(), ..client(true) };
        for client in [None, Some(&bob)] {
            assert!(quotas.of(&image(1.0), client, NOW).use_for(1_000_000).is_ok());
        }
    }
}
