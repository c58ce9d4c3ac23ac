//! Restore: selects a catalog, creates its settings, rights and topics, and keeps the groups within the restored ends.
//!
//! **Invariant:** each step follows from the image and can be repeated, so a restore continues after any interruption.
//!
//! **Not here:** the records of backups (`load`); those of tiers stay in the store.

use std::collections::BTreeSet;
use std::sync::Arc;

use bytes::Bytes;
use chronik_config_keys::{ConfigMap, SCHEMA_FIRST_ID, TopicConfig};
use chronik_controller::{
    AlterClientQuotas, AlterRole, AlterScramCredentials, ApiError, ConfigChange, CreateAcls,
    IncrementalAlterConfigs, QuotaChanges, Request, ResourceName, Response, RestoredPartitions,
    RoleAction, ScramChange, TierChange, check_empty, restored_shards,
};
use chronik_coordinator::group::{EmptyGroups, LowerOffsets};
use chronik_core::controller::ControllerError;
use chronik_core::controller::client::{ITEMS_PER_REQUEST, split_by_weight};
use chronik_core::feature::FeatureError;
use chronik_metadata::record::{RestoreState, TakenOver, TierRestore};
use chronik_metadata::{ConfigResource, MetadataImage, Topic};
use chronik_mirror::{SourceSetting, settings_to_copy};
use chronik_security::acl::{Permission, Roles};
use chronik_tier::catalog::{Catalog, to_restore};
use chronik_tier::{Cause, CauseKind};
use chronik_types::internal_topics::{
    CONSUMER_OFFSETS, SCHEMAS, TRANSACTION_STATE, is_internal_log,
};
use chronik_types::{ErrorCode, MinIsr, PartitionId, TopicId, TopicPartition, Uuid};
use futures_util::future::join_all;

use super::{CONTROLLER_TIMEOUT, catalogs, store_error, takeover};
use crate::registry::adoption::first_id_after_loss;
use crate::tier::Tier;

const BACKUP: &str = "remote.log.backup.enable";
const REMOTE_STORAGE: &str = "remote.storage.enable";
/// The operation of IncrementalAlterConfigs that sets a value.
const SET: i8 = 0;
/// Limit of the rights or settings in one request.
const RIGHTS_PER_REQUEST: usize = 25;
/// This many members with the longest names fit into one request.
const MEMBERS_PER_REQUEST: usize = 500;

/// The reason why a step of a restore has failed. The step is repeated after a tick.
#[derive(Debug, thiserror::Error)]
enum RestoreError {
    #[error("{}", .0.text)]
    Catalog(Cause),
    #[error("A setting is not stored: {0}.")]
    Setting(ControllerError),
    #[error("An ACL is not stored: {0}")]
    Acl(ApiError),
    #[error("A role is not stored: {0}")]
    Role(ApiError),
    #[error("The backup cannot continue: {0}")]
    Backup(ApiError),
    /// Another feature has not restored its part of the catalog.
    #[error("{0}")]
    Feature(FeatureError),
    #[error("The topics are not created: {0}")]
    Topics(ApiError),
    #[error(transparent)]
    Settle(ApiError),
}

/// A restore that can begin.
pub(crate) struct Selected {
    pub restore: TierRestore,
    pub content: Catalog,
    bytes: Bytes,
}

/// The topics that a restore creates. The coordinator of transactions and the logs of the cluster
/// start empty.
pub(crate) fn restored_topics(image: &MetadataImage) -> impl Iterator<Item = &Arc<Topic>> {
    image
        .topics_by_name()
        .filter(|topic| !is_internal_log(&topic.name) && *topic.name != *TRANSACTION_STATE)
}

/// Reads the newest catalog of `cluster` up to a time. A repetition selects the catalog of the
/// running restore.
pub(crate) async fn select(
    tier: &Tier,
    cluster: Uuid,
    at_ms: Option<i64>,
) -> Result<Selected, ApiError> {
    if cluster == tier.core.cluster_id {
        let message = "A restored cluster needs a new ID. Start an empty one without cluster.id, \
                       or with another value.";
        return Err(ApiError::new(ErrorCode::InvalidRequest, message));
    }

    let image = tier.core.image();
    let begun = image.tier_state().restore.as_ref();
    let begun = begun.filter(|begun| {
        Uuid::from(begun.cluster_id) == cluster
            && at_ms.is_none_or(|at| begun.catalog.time_ms <= at)
    });
    let listed = catalogs::list(tier, cluster).await.map_err(store_error)?;
    let newest = to_restore(&listed, at_ms);

    let catalog = match begun {
        Some(begun)
            if at_ms.is_none()
                || newest.is_none_or(|newest| newest.time_ms == begun.catalog.time_ms) =>
        {
            Some(&begun.catalog)
        }
        _ => {
            check_empty(&image)?;
            newest
        }
    };
    let Some(&catalog) = catalog else {
        let url = &tier.store.url;
        let when = if listed.is_empty() { "" } else { " up to this time" };
        let message = format!(
            "{url} has no catalog of the cluster {cluster}{when}; `chronik tier catalogs` lists \
             them."
        );
        return Err(ApiError::new(ErrorCode::ResourceNotFound, message));
    };

    let (content, bytes) = catalogs::read(tier, cluster, &catalog).await.map_err(|cause| {
        let text = format!("{} With --at, an earlier catalog can be restored.", cause.text);
        store_error(cause.kind.because(text))
    })?;
    if tier.core.options.lacks_authorizer(&content.image) {
        let message = "The backup has ACLs, but this cluster has no authorizer. Set authorizer.class.name on all \
                       nodes; an empty value opens the restored topics to all clients.";
        return Err(ApiError::new(ErrorCode::InvalidRequest, message));
    }

    let restore = TierRestore { cluster_id: cluster.into(), catalog, ..TierRestore::default() };
    Ok(Selected { restore, content, bytes })
}

impl Selected {
    /// Stores the catalog once more under the old ID, which stops a surviving cluster.
    pub async fn take_over(&mut self, tier: &Tier) -> Result<(), ApiError> {
        let TierRestore { cluster_id, catalog, taken_over, .. } = &mut self.restore;
        let number =
            takeover::run(tier, (*cluster_id).into(), *catalog, self.bytes.clone()).await?;

        // The restored pointers can also reach objects of clusters that the old one had taken over.
        if let Some(earlier) = &self.content.image.tier_state().restore {
            taken_over.extend(&earlier.taken_over);
        }
        taken_over.push(TakenOver { cluster_id: *cluster_id, catalog: number });
        Ok(())
    }
}

/// Repeats the current step of a restore once in a tick, while a restore is running.
pub(super) async fn run(tier: &Arc<Tier>) {
    let mut committed = tier.core.committed.clone();
    loop {
        let running = committed.wait_for(|now| {
            now.image.running_restore().is_some() && tier.core.is_registered(&now.image)
        });
        let Ok(image) = running.await.map(|now| now.image.clone()) else { return };

        let result = match image.running_restore() {
            Some(restore) if restore.state() == RestoreState::Loading => {
                settle(tier, &image, restore).await
            }
            Some(restore) if tier.core.is_manager(&image) => create(tier, restore).await,
            _ => Ok(()),
        };
        *tier.restore_failure.lock() =
            result.err().map(|error| CauseKind::RestoreFailed.because(error.to_string()));
        tokio::time::sleep(super::tick(tier)).await;
    }
}

/// Creates the settings and rights of the catalog, and then its topics.
async fn create(tier: &Tier, restore: &TierRestore) -> Result<(), RestoreError> {
    let (content, _) = catalogs::read(tier, restore.cluster_id.into(), &restore.catalog)
        .await
        .map_err(RestoreError::Catalog)?;

    let own = tier.core.image();
    let requests: Vec<Request> =
        settings(tier, &content).chain(rights(tier, &content.image, &own)).collect();
    for request in requests {
        let is_backup = enables_backup(&request);
        let deadline = tier.core.after(CONTROLLER_TIMEOUT);
        let response = tier.core.controller.send(request, deadline).await;
        check_refusals(response.map_err(RestoreError::Setting)?, is_backup)?;
    }
    tier.core.features.restore(&content.image).await.map_err(RestoreError::Feature)?;

    let own = tier.core.image();
    let parts =
        restored_topics(&content.image).flat_map(|topic| partitions(tier, &own, &content, topic));
    let parts = split_by_weight(parts.map(|part| {
        let weight = part.configs.len() + usize::try_from(part.count).unwrap_or(0);
        (part, weight)
    }));
    for change in parts.into_iter().map(TierChange::Restore).chain([TierChange::EndCreation]) {
        super::send(tier, change).await.map_err(RestoreError::Topics)?;
    }
    Ok(())
}

/// Whether this is the request of [`settings`] that continues the backup. It has no other change.
fn enables_backup(request: &Request) -> bool {
    let Request::IncrementalAlterConfigs(alteration) = request else { return false };
    let mut changes = alteration.resources.iter().flat_map(|(_, changes)| changes);
    changes.any(|change| change.name == BACKUP)
}

/// Fails if the controller has refused an ACL, a role or the backup. Other refusals are only logged.
fn check_refusals(response: Response, is_backup: bool) -> Result<(), RestoreError> {
    let refusals: Vec<ApiError> = match response {
        Response::IncrementalAlterConfigs(results) => {
            results.into_iter().filter_map(|resource| resource.result.err()).collect()
        }
        Response::AlterScramCredentials(results) => {
            results.into_iter().filter_map(|(_, result)| result.err()).collect()
        }
        Response::AlterClientQuotas(results) => {
            results.into_iter().filter_map(Result::err).collect()
        }
        // A missing entry that denies access would grant it.
        Response::CreateAcls(results) => {
            return results.into_iter().collect::<Result<(), _>>().map_err(RestoreError::Acl);
        }
        Response::AlterRole(result) => return result.map_err(RestoreError::Role),
        _ => Vec::new(),
    };

    if is_backup && let Some(error) = refusals.first() {
        return Err(RestoreError::Backup(error.clone()));
    }
    for error in refusals {
        tracing::warn!(%error, "the restore omits a setting");
    }
    Ok(())
}

fn set(key: &str, value: &str) -> ConfigChange {
    ConfigChange { name: key.to_owned(), operation: SET, value: Some(value.to_owned()) }
}

/// The dynamic settings of the whole cluster and of groups. Each key of the cluster succeeds or
/// fails alone. The backup continues, unless the configuration of this node decides that.
fn settings(tier: &Tier, catalog: &Catalog) -> impl Iterator<Item = Request> + use<> {
    // The resources of each request.
    let mut requests = Vec::new();
    let had_backup = catalog
        .defaults
        .get(REMOTE_STORAGE)
        .is_some_and(|value| value.trim().eq_ignore_ascii_case("true"));
    if had_backup && !tier.core.options.static_configs.contains_key(BACKUP) {
        let all_brokers = ResourceName {
            resource_type: ConfigResource::DefaultBroker.wire_type(),
            name: String::new(),
        };
        requests.push(vec![(all_brokers, vec![set(BACKUP, "true")])]);
    }

    let mut groups = Vec::new();
    for (resource, configs) in catalog.image.configured_resources() {
        let name = ResourceName { resource_type: resource.wire_type(), name: resource.wire_name() };
        let changes =
            configs.iter().filter(|(key, _)| *key != BACKUP).map(|(key, value)| set(key, value));
        match resource {
            ConfigResource::DefaultBroker => {
                // This cluster would take that value for the choice of an operator.
                let omits_min_isr = chronik_controller::has_implicit_minimum_of_one(&catalog.image);
                let changes = changes.filter(|change| !omits_min_isr || change.name != MinIsr::KEY);
                requests.extend(changes.map(|change| vec![(name.clone(), vec![change])]))
            }
            ConfigResource::Group(_) => groups.push((name, changes.collect())),
            _ => {}
        }
    }
    requests.extend(groups.chunks(RIGHTS_PER_REQUEST).map(<[_]>::to_vec));

    requests.into_iter().map(|resources| {
        Request::IncrementalAlterConfigs(IncrementalAlterConfigs {
            resources,
            validate_only: false,
        })
    })
}

/// The requests that create the roles with their members.
fn role_requests(roles: &Roles) -> Vec<Request> {
    let mut requests = Vec::new();
    for name in roles.names() {
        let create = |members: &[&str]| {
            Request::AlterRole(AlterRole {
                name: name.to_owned(),
                action: RoleAction::Create,
                add: members.iter().map(ToString::to_string).collect(),
                remove: Vec::new(),
            })
        };

        let members = roles.members(name);
        if members.is_empty() {
            requests.push(create(&[]));
        }
        requests.extend(members.chunks(MEMBERS_PER_REQUEST).map(create));
    }
    requests
}

/// The requests for the roles, ACLs, quotas and users of `image`. The users of the `own` image keep their
/// passwords, so that the operator keeps the login.
fn rights(tier: &Tier, image: &MetadataImage, own: &MetadataImage) -> Vec<Request> {
    // Roles and denials come first, so that no grant applies without the denials that limit it.
    let roles = role_requests(image.acls().roles());
    let mut acls: Vec<_> = image.acls().iter().collect();
    acls.sort_by_key(|acl| acl.permission == Permission::Allow);
    let acls = acls
        .chunks(RIGHTS_PER_REQUEST)
        .map(|part| Request::CreateAcls(CreateAcls { acls: part.to_vec() }));

    // A request can name an entity or a user only once.
    let quotas = image.quotas().iter().map(|(entity, quota, value)| {
        let entities = vec![QuotaChanges {
            entity: entity.to_parts(),
            quotas: vec![(quota.key().to_owned(), Some(value))],
        }];
        Request::AlterClientQuotas(AlterClientQuotas { entities, validate_only: false })
    });

    let users = image
        .scram_credentials()
        .filter(|(user, _)| own.scram_credential(user).is_none())
        .map(|(user, credential)| {
            let change = ScramChange {
                user: user.name.to_string(),
                mechanism: user.mechanism.code(),
                credential: Some((**credential).clone()),
            };
            let unknown_user_key = tier.core.env.rng.bytes::<32>().to_vec();
            Request::AlterScramCredentials(AlterScramCredentials {
                changes: vec![change],
                unknown_user_key,
            })
        });

    roles.into_iter().chain(acls).chain(quotas).chain(users).collect()
}

/// The settings with which a topic of the catalog is created in the cluster with the `own` image.
fn topic_configs(tier: &Tier, own: &MetadataImage, catalog: &Catalog, topic: &Topic) -> ConfigMap {
    let mut configs = ConfigMap::clone(&topic.configs);
    configs.retain(|key, _| !key.ends_with(".throttled.replicas"));

    // With other defaults, such as a shorter retention, this cluster would delete restored records.
    let defaults = catalog.defaults.iter().filter(|(key, _)| !configs.contains_key(*key));
    let defaults: Vec<_> = defaults
        .map(|(key, value)| SourceSetting {
            key: key.clone(),
            value: value.clone(),
            is_on_topic: false,
        })
        .collect();
    let (copied, is_enabled) =
        tier.core.options.controller().with_layers(own, &configs, |layers| {
            (
                settings_to_copy(&defaults, &layers),
                TopicConfig::resolve(&layers).remote_storage_enable,
            )
        });
    configs.extend(copied);

    if catalog.image.has_tier(topic.id) && !is_enabled {
        configs.insert(REMOTE_STORAGE.to_owned(), "true".to_owned());
    }
    if *topic.name == *SCHEMAS {
        configs.insert(SCHEMA_FIRST_ID.to_owned(), first_id_after_loss(&configs).to_string());
    }
    configs
}

/// A topic in parts that fit into a request.
fn partitions(
    tier: &Tier,
    own: &MetadataImage,
    catalog: &Catalog,
    topic: &Topic,
) -> Vec<RestoredPartitions> {
    let configs = topic_configs(tier, own, catalog, topic);
    let all: Vec<_> = topic.partitions.iter().collect();
    let replicas = all.iter().map(|(_, state)| state.replicas.len()).min().unwrap_or(1);

    let part = |part: &[(i32, &chronik_metadata::Partition)]| RestoredPartitions {
        name: topic.name.to_string(),
        topic_id: topic.id,
        configs: configs.clone().into_iter().collect(),
        replication_factor: i16::try_from(replicas).unwrap_or(i16::MAX),
        first: part.first().map_or(0, |(index, _)| *index),
        count: i32::try_from(part.len()).unwrap_or(0),
        leader_epoch: part.iter().map(|(_, state)| state.leader_epoch.0).max().unwrap_or(0),
        pointers: part
            .iter()
            .filter_map(|&(partition, _)| {
                catalog.image.pointer(TopicPartition { topic_id: topic.id, partition })
            })
            .map(|pointer| (**pointer).clone())
            .collect(),
    };
    all.chunks(ITEMS_PER_REQUEST).map(part).collect()
}

/// Lowers the offsets that are above a restored end in the loaded shards of this broker, and
/// reports these. A report without shards lets the controller end a restore whose last backup was
/// deleted.
async fn settle(
    tier: &Arc<Tier>,
    image: &MetadataImage,
    restore: &TierRestore,
) -> Result<(), RestoreError> {
    let coordinators = &tier.coordinators;
    let topics = &image.topics().map(|topic| topic.id).collect::<BTreeSet<_>>();

    let mut calls = Vec::new();
    for ((topic, partition), number) in restored_shards(image).zip(0..) {
        let tp = TopicPartition { topic_id: topic.id, partition };
        let is_loaded =
            image.partition(tp).is_some_and(|state| state.leader == tier.core.options.node_id)
                && image.pointer(tp).is_none_or(|pointer| !pointer.is_restoring);
        if !is_loaded || restore.settled_shards.contains(&number) {
            continue;
        }

        let has_groups = *topic.name == *CONSUMER_OFFSETS;
        calls.push(async move {
            let is_lowered = if has_groups {
                settle_groups(tier, partition, topics).await
            } else {
                coordinators.share_state.lower(coordinators, partition).await
            };
            is_lowered.then_some(number)
        });
    }

    let settled: Vec<_> = join_all(calls).await.into_iter().flatten().collect();
    if settled.is_empty() && !tier.core.is_manager(image) {
        return Ok(());
    }
    super::send(tier, TierChange::Settle(settled)).await.map_err(RestoreError::Settle)
}

/// Removes the members of the groups in a shard, and lowers their offsets. Returns whether both are
/// replicated.
async fn settle_groups(tier: &Tier, shard: PartitionId, topics: &BTreeSet<TopicId>) -> bool {
    let coordinators = &tier.coordinators;
    let emptied = coordinators.groups.change_offsets(coordinators, shard, EmptyGroups).await;
    let lowered =
        coordinators.groups.change_offsets(coordinators, shard, LowerOffsets(topics)).await;
    emptied.error.is_none() && lowered.error.is_none()
}

#[cfg(test)]
mod tests {
    use chronik_types::ErrorCode;

    use super::*;

    #[test]
    fn the_request_decides_whether_a_refusal_ends_the_restore() {
        let refusal = |message: &str| {
            let error = ApiError::new(ErrorCode::InvalidConfig, message);
            Response::AlterClientQuotas(vec![Err(error)])
        };

        let of_backup = check_refusals(refusal("The node has no store."), true);
        assert!(matches!(of_backup, Err(RestoreError::Backup(_))));
        assert!(check_refusals(refusal(&format!("This key needs {BACKUP}.")), false).is_ok());
    }
}
