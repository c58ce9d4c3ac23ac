//! The check whether a bucket with versioning soon removes the deleted replication objects.

use std::time::Duration;

use bytes::Bytes;
use chronik_core::replication::store_route::topics_for_store;
use chronik_env::store::Lifecycle;

use crate::tier::Tier;

const TIMEOUT: Duration = Duration::from_secs(12);
/// On AWS, each day of old versions costs about 2 % of what replication through the store saves.
const DAYS_MAX: u32 = 3;

/// The lifecycle rules do not suit the replication objects, or cannot be read.
pub(super) struct LifecycleFault {
    pub folder: String,
    /// A sentence for the operator.
    pub text: String,
}

/// Finds nothing unless topics replicate through the store.
pub(super) async fn check(tier: &Tier) -> Option<LifecycleFault> {
    let image = tier.core.image();
    if !tier.store.is_owner(&image) || topics_for_store(&tier.core, &image).next().is_none() {
        return None;
    }

    // A missing permission for the rules must not count as a failure of the tier.
    let backend = tier.store.backend()?;
    // Only an object shows the versioning without a further permission. The collector of the folder deletes it.
    let folder = chronik_tier::names::replication(tier.core.cluster_id);
    let name = format!("{folder}/probe-{}", tier.core.options.node_id);
    let read = async {
        // The probes of the tier report a store that refuses writes.
        match backend.put_short_lived(&name, vec![Bytes::from_static(b"probe")]).await {
            Ok(()) => backend.lifecycle(&name).await,
            Err(_) => Ok(None),
        }
    };

    let text = match tokio::time::timeout(TIMEOUT, read).await {
        Ok(Ok(lifecycle)) => fault(lifecycle?)?,
        Ok(Err(error)) if error.kind.is_denied() => {
            format!("The rules cannot be checked without s3:GetLifecycleConfiguration: {error}.")
        }
        Ok(Err(error)) => format!("The rules cannot be checked: {error}."),
        Err(_) => "The rules cannot be checked: the store does not respond in time.".to_owned(),
    };
    Some(LifecycleFault { folder, text })
}

fn fault(lifecycle: Lifecycle) -> Option<String> {
    if lifecycle.expires_other_objects {
        let text = "A rule expires current objects outside this prefix too, which deletes tiered records and backups.";
        return Some(text.to_owned());
    }

    let kept_too_long = |what, days| match days {
        None => Some(format!("No rule removes {what} there.")),
        Some(days) if days > DAYS_MAX => {
            Some(format!("The rules keep {what} there for {days} days."))
        }
        Some(_) => None,
    };
    // Delete markers cost little, but slow the listing that finds the objects of a crashed node.
    kept_too_long("the deleted objects", lifecycle.old_version_days)
        .or_else(|| kept_too_long("the delete markers", lifecycle.delete_marker_days))
}
