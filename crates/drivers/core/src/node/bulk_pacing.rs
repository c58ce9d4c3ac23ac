//! The switch for the budget of bulk writes: applies `bulk.write.pacing.enable` to all volumes.

use std::sync::Arc;
use std::time::Duration;

use chronik_config_keys::{ConfigMap, Layers};
use chronik_metadata::ConfigResource;

use crate::Core;

const KEY: &str = "bulk.write.pacing.enable";
/// The task polls, because volumes can also be added without a change of the metadata.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// Runs until the node stops.
pub async fn run(core: Arc<Core>) {
    loop {
        let is_enabled = is_enabled(&core);
        for volume in core.storage.volumes() {
            volume.journal().bulk_budget().set_enabled(is_enabled);
        }
        tokio::time::sleep(CHECK_INTERVAL).await;
    }
}

fn is_enabled(core: &Core) -> bool {
    let image = core.image();
    let layers = Layers {
        topic: &ConfigMap::new(),
        dynamic_broker: &image.configs(&ConfigResource::Broker(core.options.node_id)),
        dynamic_default: &image.configs(&ConfigResource::DefaultBroker),
        static_broker: &core.options.static_configs,
    };
    let value = layers.set_broker_value(KEY);
    !value.is_some_and(|value| value.trim().eq_ignore_ascii_case("false"))
}
