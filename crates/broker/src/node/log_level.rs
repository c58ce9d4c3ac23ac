//! Dynamic changes of `log.level`.

use std::time::Duration;

use chronik_metadata::ConfigResource;

use crate::Node;

/// The minimum time between two checks, so that frequent metadata changes cost nothing here.
const CHECK_INTERVAL: Duration = Duration::from_millis(200);

impl Node {
    /// Calls `apply` with each new `log.level` that is set for this node or for the cluster, and with `None` when it is
    /// removed. The future ends with the node.
    pub fn watch_log_level<F: Fn(Option<&str>) + Send>(
        &self,
        apply: F,
    ) -> impl Future<Output = ()> + Send + use<F> {
        let mut committed = self.broker.committed.clone();
        let resources =
            [ConfigResource::Broker(self.broker.options.node_id), ConfigResource::DefaultBroker];
        async move {
            let mut applied = None;
            loop {
                let level = {
                    let image = &committed.borrow_and_update().image;
                    resources.iter().find_map(|one| image.configs(one).get("log.level").cloned())
                };
                if level != applied {
                    apply(level.as_deref());
                    applied = level;
                }
                tokio::time::sleep(CHECK_INTERVAL).await;
                if committed.changed().await.is_err() {
                    return;
                }
            }
        }
    }
}
