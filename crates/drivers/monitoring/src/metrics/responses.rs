//! Responses by API and error code.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;

use chronik_core::metrics::series::{Label, counters};
use chronik_protocol::api::ApiKey;
use chronik_types::ErrorCode;
use parking_lot::Mutex;
use prometheus_client::collector::Collector;
use prometheus_client::encoding::DescriptorEncoder;

/// Clones share the counters.
#[derive(Clone, Debug)]
pub struct Responses {
    /// By API key, so that responses without an error need no lock.
    successful: Arc<[AtomicU64]>,
    /// By the names of the API and the error.
    failed: Arc<Mutex<BTreeMap<[&'static str; 2], u64>>>,
}

impl Responses {
    pub fn new() -> Self {
        let successful = ApiKey::ALL.iter().map(|_| AtomicU64::new(0)).collect();
        Self { successful, failed: Arc::default() }
    }

    /// Counts a response once for each of its different error codes.
    pub fn add(&self, api: ApiKey, error_codes: &[i16]) {
        if error_codes.is_empty()
            && let Some(count) = self.successful.get(api.index())
        {
            count.fetch_add(1, Relaxed);
        }
        for code in error_codes {
            let error = ErrorCode::from_code(*code).unwrap_or(ErrorCode::UnknownServerError);
            *self.failed.lock().entry([api.name(), error.name()]).or_default() += 1;
        }
    }
}

impl Collector for Responses {
    fn encode(&self, mut encoder: DescriptorEncoder<'_>) -> fmt::Result {
        let successful = ApiKey::ALL.iter().filter_map(|api| {
            let count = self.successful.get(api.index())?.load(Relaxed);
            (count > 0).then(|| ([api.name(), ErrorCode::None.name()], count))
        });
        let failed = self.failed.lock().clone();
        let series = successful.chain(failed).map(|([api, error], count)| {
            ([("api", Label::Text(api)), ("error", Label::Text(error))], count)
        });
        let help = "Responses by API and error code; one with several different codes counts for each of them";
        counters(&mut encoder, ("responses", help), series)
    }
}
