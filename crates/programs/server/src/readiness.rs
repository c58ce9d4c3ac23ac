//! Readiness of a node, for `/readyz` and the health check of the container image.

use std::sync::{
    Arc,
    atomic::{AtomicBool, Ordering::Relaxed},
};

use chronik_broker::Node;
use tokio::sync::RwLock;

pub(crate) const NOT_RUNNING: &str = "the node is starting or stopping";

/// Clones share their state.
#[derive(Clone)]
pub(crate) struct Readiness {
    node: Arc<RwLock<Option<Node>>>,
    /// Whether `setup.file` is still to be applied.
    pub awaits_setup: Arc<AtomicBool>,
    /// Whether all replicas have been in sync since the start. It stays so: otherwise, a load under which each node lags in
    /// one partition would take all nodes out of their Service.
    has_caught_up: Arc<AtomicBool>,
}

impl Readiness {
    pub fn new(node: &Arc<RwLock<Option<Node>>>, awaits_setup: bool) -> Self {
        Self {
            node: Arc::clone(node),
            awaits_setup: Arc::new(awaits_setup.into()),
            has_caught_up: Arc::default(),
        }
    }

    /// The reason why the node is not ready. With `in_sync`, it must also have caught up once.
    pub async fn check(&self, in_sync: bool) -> Result<(), String> {
        let node = self.node.read().await;
        let running = node.as_ref().filter(|node| node.is_ready()).ok_or(NOT_RUNNING)?;
        if self.awaits_setup.load(Relaxed) {
            return Err(
                "setup.file is not applied yet; the log of the node has the reason".to_owned()
            );
        }
        if !in_sync || self.has_caught_up.load(Relaxed) {
            return Ok(());
        }

        let lagging = running.lagging_replicas();
        drop(node);
        match lagging.await {
            0 => self.has_caught_up.store(true, Relaxed),
            count => return Err(format!("replicas that are catching up: {count}")),
        }
        Ok(())
    }
}
