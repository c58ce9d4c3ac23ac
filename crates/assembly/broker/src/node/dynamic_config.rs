//! Changes of the dynamic configuration of this node.

use std::time::Duration;

use chronik_config_keys::ConfigMap;
use chronik_metadata::ConfigResource;

use crate::Node;

/// The minimum time between two checks, so that frequent metadata changes cost nothing here.
const CHECK_INTERVAL: Duration = Duration::from_millis(200);

impl Node {
    /// The value of a key that is set for the cluster, as far as this node knows.
    #[must_use]
    pub fn cluster_config(&self, key: &str) -> Option<String> {
        let configs = self.broker.committed.borrow().image.configs(&ConfigResource::DefaultBroker);
        configs.get(key).map(ToString::to_string)
    }

    /// Calls `apply` with the previous and the new values whenever those change that are set for the cluster or, with
    /// precedence, for this node. The future ends with the node.
    pub fn watch_dynamic_config<F: Fn(&ConfigMap, &ConfigMap) + Send>(
        &self,
        apply: F,
    ) -> impl Future<Output = ()> + Send + use<F> {
        let mut committed = self.broker.committed.clone();
        let resources =
            [ConfigResource::DefaultBroker, ConfigResource::Broker(self.broker.options.node_id)];
        async move {
            let mut applied = ConfigMap::new();
            loop {
                let values: ConfigMap = {
                    let image = &committed.borrow_and_update().image;
                    resources
                        .iter()
                        .flat_map(|resource| ConfigMap::clone(&image.configs(resource)))
                        .collect()
                };
                if values != applied {
                    apply(&applied, &values);
                    applied = values;
                }

                tokio::time::sleep(CHECK_INTERVAL).await;
                if committed.changed().await.is_err() {
                    return;
                }
            }
        }
    }
}
