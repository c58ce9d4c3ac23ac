//! UpdateFeatures: changes feature levels atomically.

use chronik_metadata::{ELR_FEATURE, MetadataImage};
use chronik_types::ErrorCode;

use crate::error::ApiError;
use crate::features::{FEATURES, METADATA_VERSION, set_levels};
use crate::metadata_update::MetadataUpdate;
use crate::options::Options;

/// The lowest `metadata.version` that supports eligible leader replicas: Kafka's 4.0-IV1.
const ELR_NEEDS_METADATA_VERSION: i16 = 23;

/// Changes the levels of features: all of them, or none after an error.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct UpdateFeatures {
    /// The features.
    pub updates: Vec<FeatureUpdate>,
    /// Only validate the request.
    pub validate_only: bool,
}

/// The change of one feature.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct FeatureUpdate {
    /// Such as `metadata.version`.
    pub name: String,
    /// Its new level; 0 disables it.
    pub level: i16,
    /// Kafka's number: 1 upgrade, 2 safe downgrade, 3 unsafe downgrade.
    pub upgrade_type: i8,
}

/// Handles UpdateFeatures.
pub(super) fn handle(
    options: &Options,
    update: &mut MetadataUpdate,
    request: &UpdateFeatures,
) -> Result<(), ApiError> {
    let proposed = |name: &str| {
        let change = request.updates.iter().find(|change| change.name == name);
        let current = || update.image().feature(name).unwrap_or(0);
        change.map_or_else(current, |change| change.level)
    };
    let metadata_version = proposed(METADATA_VERSION);
    for change in &request.updates {
        check_change(update.image(), change, metadata_version)?;
    }
    set_levels(options, update, request.updates.iter().map(|change| (&*change.name, change.level)));
    Ok(())
}

fn check_change(
    image: &MetadataImage,
    change: &FeatureUpdate,
    metadata_version: i16,
) -> Result<(), ApiError> {
    let FeatureUpdate { name, level, upgrade_type } = change;
    let reject = |why: String| {
        let message = format!("Invalid update version {level} for feature {name}. {why}");
        Err(ApiError::new(ErrorCode::InvalidUpdateVersion, message))
    };
    let current = image.feature(name).unwrap_or(0);
    if !(1..=3).contains(upgrade_type) {
        return reject("The controller does not support the given upgrade type.".to_owned());
    }
    if *level < 0 {
        return reject("A feature version cannot be less than 0.".to_owned());
    }
    if let Some(why) = unsupported_reason(image, name, *level) {
        return reject(why);
    }
    let is_upgrade = *upgrade_type == 1;
    if *level < current && is_upgrade {
        return reject(
            "Can't downgrade the version of this feature without setting the upgrade type to \
             either safe or unsafe downgrade."
                .to_owned(),
        );
    }
    if *level > current && !is_upgrade {
        return reject("Can't downgrade to a newer version.".to_owned());
    }
    if name == METADATA_VERSION && *level < current {
        let message = format!(
            "Invalid metadata.version {level}. Refusing to perform the requested downgrade because \
             it might delete metadata information."
        );
        return Err(ApiError::new(ErrorCode::InvalidUpdateVersion, message));
    }
    if name == ELR_FEATURE && *level > 0 && metadata_version < ELR_NEEDS_METADATA_VERSION {
        return reject(format!(
            "{ELR_FEATURE} could not be set to {level} because it depends on \
             {METADATA_VERSION} level {ELR_NEEDS_METADATA_VERSION}"
        ));
    }
    Ok(())
}

/// The reason why a level is not supported by this node or by a registered broker.
fn unsupported_reason(image: &MetadataImage, name: &str, level: i16) -> Option<String> {
    let range = |min, max| {
        if max == 0 {
            "does not support this feature.".to_owned()
        } else {
            format!("only supports versions {min}-{max}")
        }
    };
    let own = FEATURES.iter().find(|feature| feature.name == name);
    let (min, max) = own.map_or((0, 0), |feature| (feature.min, feature.max));
    if own.is_none() || !(min..=max).contains(&level) {
        return Some(format!("Local controller {}", range(min, max)));
    }
    image.brokers().find_map(|broker| {
        let supported = broker.features.iter().find(|feature| feature.name == name);
        let (min, max) = supported.map_or((0, 0), |feature| (feature.min, feature.max));
        let is_supported = (min..=max).contains(&level);
        (!is_supported).then(|| format!("Broker {} {}", broker.id, range(min, max)))
    })
}

#[cfg(test)]
mod tests {
    use chronik_metadata::ConfigResource;

    use super::*;
    use crate::features::{PREVIOUS_LEVEL, RECORD_VERSION, initial_features};
    use crate::request::{Request, Response};
    use crate::testing::{Cluster, error_of};

    fn update(cluster: &mut Cluster, name: &str, level: i16, upgrade_type: i8) -> String {
        let update = FeatureUpdate { name: name.to_owned(), level, upgrade_type };
        let request = UpdateFeatures { updates: vec![update], validate_only: false };
        match cluster.commit_request(Request::UpdateFeatures(request)) {
            Response::UpdateFeatures(Ok(())) => "ok".to_owned(),
            Response::UpdateFeatures(error) => error_of(error).1,
            other => panic!("{other:?}"),
        }
    }

    #[test]
    fn a_new_cluster_has_eligible_leader_replicas_and_one_min_isr() {
        let cluster = Cluster::new_cluster(&[("min.insync.replicas", "2")]);
        assert_eq!(cluster.committed.feature(ELR_FEATURE), Some(1));
        assert_eq!(cluster.committed.feature(METADATA_VERSION), Some(33));
        let configs = cluster.committed.configs(&ConfigResource::DefaultBroker);
        assert_eq!(configs.get("min.insync.replicas").map(String::as_str), Some("2"));
    }

    #[test]
    fn a_disabled_feature_stays_disabled_after_a_restart() {
        let mut cluster = Cluster::new_cluster(&[]);
        assert_eq!(update(&mut cluster, ELR_FEATURE, 0, 2), "ok");
        let bootstrap = crate::Bootstrap {
            cluster_id: chronik_types::Uuid([9; 16]),
            features: initial_features(),
            ..Default::default()
        };
        cluster.commit_request(Request::Bootstrap(bootstrap));
        assert_eq!(cluster.committed.feature(ELR_FEATURE), None);
        assert_eq!(update(&mut cluster, ELR_FEATURE, 1, 1), "ok");
        assert_eq!(cluster.committed.feature(ELR_FEATURE), Some(1));
    }

    #[test]
    fn invalid_updates_are_rejected() {
        let mut cluster = Cluster::new_cluster(&[]);
        let mut error = |name, level, kind| update(&mut cluster, name, level, kind);
        assert!(error(ELR_FEATURE, 0, 1).contains("Can't downgrade the version"));
        assert!(error(ELR_FEATURE, 2, 1).contains("only supports versions 0-1"));
        assert!(error(ELR_FEATURE, -1, 1).contains("cannot be less than 0"));
        assert!(error(ELR_FEATURE, 1, 7).contains("upgrade type"));
        assert!(error("x", 1, 1).contains("does not support this feature"));
        assert!(error("x", 0, 1).contains("does not support this feature"));
        assert!(error(METADATA_VERSION, 32, 3).contains("Refusing to perform"));
        assert!(error(METADATA_VERSION, 34, 1).contains("only supports versions 7-33"));
        assert_eq!(error(METADATA_VERSION, 33, 1), "ok");
        for level in [0, PREVIOUS_LEVEL - 1] {
            assert!(error(RECORD_VERSION, level, 3).contains("only supports versions 13-14"));
        }
        assert_eq!(error(RECORD_VERSION, PREVIOUS_LEVEL, 2), "ok");
    }

    #[test]
    fn a_level_that_a_broker_does_not_support_is_rejected() {
        let mut cluster = Cluster::new_cluster(&[]);
        update(&mut cluster, ELR_FEATURE, 0, 2);
        let mut registration = cluster.registration(2);
        registration.features.retain(|feature| feature.name != ELR_FEATURE);
        cluster.register(registration).unwrap();
        let message = update(&mut cluster, ELR_FEATURE, 1, 1);
        assert!(message.contains("Broker 2 does not support this feature."), "{message}");
    }
}
