//! The migration of metadata from earlier releases. Only this module knows levels below [`PREVIOUS_LEVEL`].
//!
//! Such a cluster cannot be upgraded node by node, because this release does not speak to its nodes. The first active
//! controller raises its level before it handles a request.
//!
//! **Invariants**
//! - The migration is one batch. A crash leaves all of it or nothing, and each new controller checks again.
//! - It grants no access without the consent of the operator.
//!
//! **Not here:** the readers of old formats (their crates), the check before a start (`chronik-broker`).

use std::iter;

use chronik_metadata::{ConfigResource, MetadataImage, PREVIOUS_LEVEL, RECORD_VERSION};
use chronik_security::acl::{Acl, Host, Permission, is_group_or_role};

use crate::features::set_levels;
use crate::handlers::config_record;
use crate::metadata_update::MetadataUpdate;
use crate::options::Options;

const VERSION: &str = env!("CARGO_PKG_VERSION");
const PREVIOUS_VERSION: &str = "0.14.0";

/// Its value is a version, so that a line that stays in the file states nothing about the next upgrade.
const STOPPED_KEY: &str = "stopped.upgrade.to";
const ACCEPT_ACLS_KEY: &str = "stopped.upgrade.accept.acls";

/// Below this level, an entry with a range of addresses matched no client.
const ADDRESS_RANGES_LEVEL: i16 = 4;
/// Below this level, an entry for a group or a role matched no client.
const ROLES_LEVEL: i16 = 11;

/// Keys of brokers that earlier releases have stored, and this one lacks.
const REMOVED_KEYS: [&str; 1] = ["record.validation"];

/// The number of entries that a refusal names.
const NAMED_ACLS_MAX: usize = 100;

/// Why a cluster is not migrated.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum MigrationRefusal {
    /// The operator has not stated that all nodes were stopped. An unreachable node looks like a stopped one.
    #[error(
        "the data of this node has {RECORD_VERSION} {level}, but a rolling upgrade to {VERSION} needs \
         {PREVIOUS_LEVEL}, the finished upgrade to {PREVIOUS_VERSION}. If only this node has missed that finish, start \
         it once with {PREVIOUS_VERSION}. Otherwise upgrade through each release, and finish each upgrade; or stop all \
         nodes, and start them with {STOPPED_KEY}={VERSION}. See docs/upgrading.md#older-releases"
    )]
    NotStopped {
        /// The stored level.
        level: i16,
    },
    /// The statement names another release, or none.
    #[error(
        "the data of this cluster needs a migration, but {STOPPED_KEY} is {stated:?}. If all nodes are stopped, set \
         {STOPPED_KEY}={VERSION}. See docs/upgrading.md#older-releases"
    )]
    OtherVersion {
        /// The value of the key.
        stated: String,
    },
    /// Entries without an effect would get one.
    #[error(
        "with this upgrade, stored ACLs that matched no client begin to grant access ({count} in all): {named}. Either delete \
         them with the earlier release, or set {ACCEPT_ACLS_KEY}=true on all nodes. See \
         docs/upgrading.md#older-releases"
    )]
    NewGrants {
        /// Their number.
        count: usize,
        /// The first of them, in words.
        named: String,
    },
}

/// Checks that the cluster needs no migration, or that its operator has permitted it. `members` is the number of
/// voters and observers of the quorum.
///
/// # Errors
/// See [`MigrationRefusal`].
pub fn check_migration(
    options: &Options,
    image: &MetadataImage,
    members: usize,
) -> Result<(), MigrationRefusal> {
    let Some(level) = outdated_level(image) else { return Ok(()) };

    let nodes = members.max(image.brokers().count()).max(options.configured_voters().len());
    if nodes > 1 {
        let stated = options.static_config.get(STOPPED_KEY);
        let stated = stated.ok_or(MigrationRefusal::NotStopped { level })?;
        if stated.trim() != VERSION {
            return Err(MigrationRefusal::OtherVersion { stated: stated.clone() });
        }
    }

    let grants: Vec<Acl> = image.acls().iter().filter(|acl| begins_to_grant(acl, level)).collect();
    if grants.is_empty() || options.flag(ACCEPT_ACLS_KEY) {
        return Ok(());
    }
    let named: Vec<String> = grants.iter().take(NAMED_ACLS_MAX).map(describe).collect();
    Err(MigrationRefusal::NewGrants { count: grants.len(), named: named.join("; ") })
}

/// Adds the records of the migration, after [`check_migration`] has passed.
pub(crate) fn migrate(options: &Options, update: &mut MetadataUpdate) {
    let image = update.image().clone();
    if outdated_level(&image).is_some() {
        set_levels(options, update, iter::once((RECORD_VERSION, PREVIOUS_LEVEL)));
    }

    for (resource, configs) in image.configured_resources() {
        let is_of_brokers =
            matches!(resource, ConfigResource::Broker(_) | ConfigResource::DefaultBroker);
        for key in REMOVED_KEYS {
            if is_of_brokers && configs.contains_key(key) {
                update.push(config_record(resource, key, None));
            }
        }
    }
}

/// The level of a cluster that needs the migration. A new cluster has no ID yet, and no level either.
fn outdated_level(image: &MetadataImage) -> Option<i16> {
    image.cluster_id()?;
    let level = image.feature(RECORD_VERSION).unwrap_or(0);
    (level < PREVIOUS_LEVEL).then_some(level)
}

fn begins_to_grant(acl: &Acl, level: i16) -> bool {
    let has_new_principal = level < ROLES_LEVEL && is_group_or_role(&acl.principal);
    let has_new_host = level < ADDRESS_RANGES_LEVEL && Host::requires_ranges(&acl.host);
    acl.permission == Permission::Allow && (has_new_principal || has_new_host)
}

fn describe(acl: &Acl) -> String {
    let Acl { principal, host, operation, resource_type, pattern_type, resource, .. } = acl;
    format!(
        "{principal} from {host} may {operation:?} the {resource_type:?} {resource:?} ({pattern_type:?})"
    )
}

#[cfg(test)]
mod tests;
