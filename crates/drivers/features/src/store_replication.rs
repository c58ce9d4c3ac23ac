//! Replication through the object store (`cross.rack.replication=store`): its requests, probes, garbage and problems.
//!
//! **Invariants**
//! - Only the cluster that owns its ID in the store uploads and deletes.
//! - Its requests share no limit, backoff or failure with those of the tier. So a slow tier delays no acknowledgement,
//!   and a successful upload here hides no failure of the tier.
//!
//! **Not here:** the decisions (`chronik_replication::store`), the streams (`chronik-core`).

mod collector;
mod hedged;
mod metrics;
mod objects;
mod problems;

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use chronik_core::Core;
use chronik_core::feature::Feature;
use chronik_core::problem::{Kind, Problem};
use chronik_core::replication::store_route::topics_for_store;
use chronik_replication::store::DirectShare;
use futures_util::future::BoxFuture;
use parking_lot::Mutex;
use prometheus_client::encoding::DescriptorEncoder;

use self::metrics::Metrics;
use self::objects::Objects;
use crate::store::Store;

/// The interval of the checks whether this node may use the store, and whether a probe is due.
const CHECK_INTERVAL: Duration = Duration::from_millis(250);

/// Replication through the store on one node.
pub struct StoreReplication {
    core: Arc<Core>,
    store: Arc<Store>,
    /// `None` without a store.
    objects: Option<Arc<Objects>>,
    direct_share: Mutex<DirectShare>,
    metrics: Metrics,
}

impl StoreReplication {
    pub(crate) fn new(core: &Arc<Core>, store: &Arc<Store>) -> Self {
        let metrics = Metrics::new();
        let objects = store
            .backend()
            .map(|backend| Arc::new(Objects::new(core, store, backend, metrics.clone())));
        if let Some(objects) = &objects
            && core.options.rack.is_some()
        {
            core.replication.store.open(Arc::clone(objects) as _);
        }
        Self {
            core: Arc::clone(core),
            store: Arc::clone(store),
            objects,
            direct_share: Mutex::default(),
            metrics,
        }
    }

    /// Keeps the route open while this cluster owns the store, and opens it again after a failure.
    async fn watch_store(&self, objects: &Objects) {
        if self.core.options.rack.is_none() {
            return;
        }

        loop {
            let image = self.core.image();
            let is_owner = self.store.is_owner(&image);
            objects.set_allowed(is_owner);

            if is_owner {
                objects.probe_if_due().await;
            } else if topics_for_store(&self.core, &image).next().is_some() {
                let cause = self.store.obstacle(&image).or_else(|| self.store.failure());
                if let Some(cause) = cause {
                    objects.on_failure(cause.text);
                }
            }
            tokio::time::sleep(CHECK_INTERVAL).await;
        }
    }

    async fn measure_direct_share(&self) {
        loop {
            tokio::time::sleep(self.store.limits.replication.interval).await;
            let sent = self.core.replication.store.sent_bytes();
            self.direct_share.lock().on_measured(sent);
        }
    }
}

impl Feature for StoreReplication {
    fn run(self: Arc<Self>) -> BoxFuture<'static, ()> {
        Box::pin(async move {
            let Some(objects) = &self.objects else { return };
            let delete_left = || collector::delete_left(&self, objects);
            tokio::join!(
                self.watch_store(objects),
                self.measure_direct_share(),
                collector::delete_own(&self, objects),
                self.core.once_per_cluster(delete_left, || {}),
            );
        })
    }

    fn problem_kinds(&self) -> &'static [Kind] {
        problems::KINDS
    }

    fn measured_problems(&self) -> Vec<Problem> {
        problems::of_node(self).into_iter().collect()
    }

    fn encode_metrics(&self, encoder: &mut DescriptorEncoder<'_>) -> fmt::Result {
        self.metrics.encode(encoder, &self.core.replication.store)
    }
}
