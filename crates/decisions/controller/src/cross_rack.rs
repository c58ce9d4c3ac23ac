//! Validation of `cross.rack.replication`.

use chronik_config_keys::{ConfigMap, CrossRackReplication, SCHEMA_REGISTRY_MANAGED};
use chronik_metadata::{ConfigResource, MetadataImage};
use chronik_types::ErrorCode;

use crate::error::ApiError;
use crate::internal_topics::is_internal;
use crate::options::Options;
use crate::schema_topic::is_managed_by;

const KEY: &str = CrossRackReplication::KEY;

/// Checks the new configuration of a topic, a broker or the cluster. A stored value is not checked again, so that it
/// never prevents another change.
pub(crate) fn check_configs(
    options: &Options,
    image: &MetadataImage,
    resource: &ConfigResource,
    configs: &ConfigMap,
) -> Result<(), ApiError> {
    let Some(new) = CrossRackReplication::set_in(configs) else { return Ok(()) };
    if CrossRackReplication::set_in(&image.configs(resource)) == Some(new) {
        return Ok(());
    }

    if new == CrossRackReplication::Direct {
        return Ok(());
    }

    if let ConfigResource::Topic(name) = resource
        && (is_internal(name)
            || is_managed_by(configs.get(SCHEMA_REGISTRY_MANAGED).map(String::as_str)))
    {
        return Err(invalid(format!(
            "The internal topic {name} cannot use {KEY}=store, because all its clients would wait \
             for the object store."
        )));
    }
    if !options.static_config.contains_key("remote.log.storage.url") {
        return Err(invalid(format!(
            "{KEY}=store needs an object store. Set remote.log.storage.url on all nodes, including \
             controllers."
        )));
    }
    Ok(())
}

fn invalid(message: String) -> ApiError {
    ApiError::new(ErrorCode::InvalidConfig, message)
}

#[cfg(test)]
mod tests {

    use super::*;
    use crate::testing::{Cluster, map};

    fn refusal(has_store: bool, resource: &ConfigResource, value: &str) -> String {
        let cluster = Cluster::new_cluster(&[]);
        let mut options = cluster.controller.options().clone();
        if has_store {
            options.static_config = map(&[("remote.log.storage.url", "s3://b")]).into();
        }
        let checked = check_configs(&options, &cluster.committed, resource, &map(&[(KEY, value)]));
        checked.err().and_then(|error| error.message).unwrap_or_default()
    }

    #[test]
    fn the_store_needs_a_url() {
        let broker = ConfigResource::Broker(chronik_types::BrokerId(1));
        for resource in [ConfigResource::Topic("t".into()), broker, ConfigResource::DefaultBroker] {
            assert_eq!(refusal(true, &resource, "store"), "");
            assert_eq!(refusal(false, &resource, "direct"), "");
            assert!(refusal(false, &resource, "store").contains("storage.url"));
        }
    }

    #[test]
    fn internal_topics_are_replicated_directly() {
        let offsets = ConfigResource::Topic("__consumer_offsets".into());
        assert!(refusal(true, &offsets, "store").contains("internal topic"));
    }
}
