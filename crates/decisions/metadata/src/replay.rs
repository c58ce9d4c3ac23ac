//! Replay of metadata records.

mod mirrors;
mod tiers;

use std::sync::Arc;

use chronik_security::acl::{Acl, Operation, PatternType, Permission, ResourceType};
use chronik_security::quota::{Quota, QuotaEntity};
use chronik_security::sasl::{ScramCredential, ScramMechanism};
use chronik_types::{BrokerEpoch, BrokerId, LeaderEpoch, TopicId, newer_content};

use crate::image::{
    BatchId, BrokerList, BrokerRegistration, ConfigResource, MetadataImage, Partition, Partitions,
    ScramUser, Topic, empty_configs, metric_name,
};
use crate::mutations;
use crate::record::{self, Change, MetadataBatch, MetadataRecord};

/// The name of a record in errors.
const NAME: &str = "the metadata record";

/// A record contradicts the image. The node must stop, because its image is not the result of this
/// log.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[allow(missing_docs, reason = "see the error messages")]
pub enum ReplayError {
    #[error("{}", newer_content(NAME, "type"))]
    UnknownRecord,
    #[error("metadata record refers to unknown topic {0}")]
    NoSuchTopic(TopicId),
    #[error("metadata record creates topic {name} with id {id}, but the name or the id exists")]
    TopicExists { name: String, id: TopicId },
    #[error("metadata record refers to unexpected partition {partition} of topic {id}")]
    NoSuchPartition { id: TopicId, partition: i32 },
    #[error("metadata record has a malformed list of {0}")]
    MalformedList(&'static str),
    #[error("metadata record refers to epoch {epoch} of broker {id}, which is not registered")]
    NoSuchBroker { id: BrokerId, epoch: BrokerEpoch },
    #[error("metadata record refers to unknown configuration resource {0}")]
    NoSuchResource(String),
    #[error("metadata record refers to unknown mirror {0}")]
    NoSuchMirror(String),
    #[error("metadata record refers to unknown table {0}")]
    NoSuchTable(String),
    #[error("metadata record refers to topic {0} of another mirror, or of none")]
    NotMirrored(TopicId),
    #[error("{}", newer_content(NAME, .0))]
    UnknownValue(String),
    #[error("metadata record has a number out of range")]
    NumberOutOfRange,
}

/// The result of [`MetadataImage::apply_batch`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum BatchOutcome {
    /// The records were replayed.
    Applied,
    /// The preceding batch of the term was not applied, so the image is unchanged. The outcome is the
    /// same on all nodes.
    Ignored,
}

impl MetadataBatch {
    /// Whether this batch takes effect if `last` is the last applied one.
    #[must_use]
    pub fn follows(&self, last: BatchId) -> bool {
        match self.term.cmp(&last.term) {
            std::cmp::Ordering::Greater => self.previous_sequence == 0,
            std::cmp::Ordering::Equal => {
                self.previous_sequence == last.sequence && self.sequence > last.sequence
            }
            std::cmp::Ordering::Less => false,
        }
    }
}

impl MetadataImage {
    /// Applies a committed batch if it is the first of a newer term or directly follows the last
    /// applied batch of the same term. There is a gap within a term if Raft rejected a proposal after
    /// the controller had already proposed later batches.
    ///
    /// # Errors
    /// [`ReplayError`]; the image is then unchanged.
    pub fn apply_batch(&mut self, batch: &MetadataBatch) -> Result<BatchOutcome, ReplayError> {
        if !batch.follows(self.last_batch) && !mutations::apply_gaps() {
            return Ok(BatchOutcome::Ignored);
        }
        let mut next = self.clone();
        for record in &batch.records {
            next.replay(record)?;
        }
        next.last_batch = BatchId { term: batch.term, sequence: batch.sequence };
        *self = next;
        Ok(BatchOutcome::Applied)
    }

    /// Applies a batch although earlier ones are lost. Records that depend on those are left out.
    pub fn apply_after_loss(&mut self, batch: &MetadataBatch) {
        for record in &batch.records {
            // The deletion of the earlier topic with this name is lost.
            if let Some(Change::Topic(created)) = &record.change
                && let Some(deleted) = self.topic_named(&created.name)
            {
                let removal = record::RemoveTopic { topic_id: deleted.id.into() };
                let _ = self.replay(&Change::RemoveTopic(removal).into());
            }
            let _ = self.replay(record);
        }
        self.last_batch = BatchId { term: batch.term, sequence: batch.sequence };
    }

    /// Replays one record.
    ///
    /// # Errors
    /// [`ReplayError`] if the record contradicts the image, which is then unchanged.
    pub fn replay(&mut self, record: &MetadataRecord) -> Result<(), ReplayError> {
        match record.change.as_ref().ok_or(ReplayError::UnknownRecord)? {
            Change::NoOp(_) => {}
            Change::ClusterId(record) => self.cluster_id = Some(record.cluster_id.as_str().into()),
            Change::FeatureLevel(record) => self.replay_feature(record)?,
            Change::RegisterBroker(record) => self.replay_register(record)?,
            Change::UnregisterBroker(event) => {
                self.existing_broker(event)?;
                self.brokers.remove(&BrokerId(event.broker_id));
            }
            Change::FenceBroker(event) => self.change_broker(event, |broker| {
                broker.fenced = true;
            })?,
            Change::UnfenceBroker(event) => self.change_broker(event, |broker| {
                broker.fenced = false;
            })?,
            Change::BrokerInControlledShutdown(event) => self.change_broker(event, |broker| {
                broker.in_controlled_shutdown = true;
            })?,
            Change::BrokerDisk(record) => self.change_broker(&record.broker, |broker| {
                broker.disk_full = record.full;
                broker.disk_stalled = record.stalled;
                broker.cordoned = record.cordoned;
                broker.ignores_case = record.ignores_case;
                broker.disk_speed = record.speed();
            })?,
            Change::QuorumRecovery(record) => self.recovery = Some(Arc::new(record.clone())),
            Change::Topic(record) => self.replay_topic(record)?,
            Change::Partition(record) => self.replay_partition(record)?,
            Change::AddPartitions(record) => self.replay_add_partitions(record)?,
            Change::PartitionChange(record) => {
                self.change_partition(record.topic_id.into(), record.partition, record)?;
            }
            Change::PartitionChanges(record) => self.replay_partition_changes(record)?,
            Change::RemoveTopic(record) => self.replay_remove_topic(record.topic_id.into())?,
            Change::Config(record) => self.replay_config(record)?,
            Change::AppliedDefault(record) => {
                match record.value {
                    Some(value) => self.applied_defaults.insert(record.name.clone(), value),
                    None => self.applied_defaults.remove(&record.name),
                };
            }
            Change::ProducerIds(record) => {
                self.next_producer_id = self.next_producer_id.max(record.next_producer_id);
            }
            Change::Counters(record) => {
                self.next_producer_id = self.next_producer_id.max(record.next_producer_id);
                self.next_broker_epoch = self.next_broker_epoch.max(record.next_broker_epoch);
            }
            Change::ScramCredential(record) => {
                let user = scram_user(&record.user, record.mechanism)?;
                let credential = ScramCredential {
                    salt: record.salt.clone(),
                    iterations: record.iterations,
                    stored_key: record.stored_key.clone(),
                    server_key: record.server_key.clone(),
                };
                self.scram.insert(user, Arc::new(credential));
            }
            Change::RemoveScramCredential(record) => {
                self.scram.remove(&scram_user(&record.user, record.mechanism)?);
            }
            Change::CreateAcl(record) => {
                Arc::make_mut(&mut self.acls).insert(&acl(record)?);
            }
            Change::DeleteAcl(record) => {
                Arc::make_mut(&mut self.acls).remove(&acl(record)?);
            }
            Change::CreateRoleEntry(record) => {
                Arc::make_mut(&mut self.acls).roles_mut().add(&record.role, &record.member);
            }
            Change::DeleteRoleEntry(record) => {
                let roles = Arc::make_mut(&mut self.acls).roles_mut();
                match &record.member {
                    Some(member) => roles.remove_member(&record.role, member),
                    None => roles.delete(&record.role),
                }
            }
            Change::ClientQuota(record) => self.replay_quota(record)?,
            Change::Mirror(record) => self.replay_mirror(record),
            Change::RemoveMirror(record) => self.replay_remove_mirror(&record.name)?,
            Change::MirroredTopic(record) => self.replay_mirrored_topic(record)?,
            Change::MirroredPartition(record) => self.replay_mirrored_partition(record)?,
            Change::MirrorMark(record) => self.replay_mirror_mark(record)?,
            Change::TierPointer(record) => self.replay_pointer(record)?,
            Change::ClearTier(record) => self.replay_clear_tier(record.topic_id.into())?,
            Change::TierCatalog(record) => {
                Arc::make_mut(&mut self.tiers).catalogs.insert(record.number, *record);
            }
            Change::TierState(record) => self.replay_tier_state(record)?,
            Change::DeletedTopic(record) => self.replay_deleted_topic(record),
            Change::SavedState(record) => self.replay_saved_state(record)?,
            Change::ForgetDeletedTopic(record) => {
                self.replay_forget_deleted_topic(record.topic_id.into());
            }
            Change::TopicRestore(record) => {
                let restore = Arc::new(record::TopicRestore::clone(record));
                Arc::make_mut(&mut self.tiers).restores.insert(record.topic_id.into(), restore);
            }
            Change::ForgetTopicRestore(record) => {
                Arc::make_mut(&mut self.tiers).restores.remove(&TopicId::from(record.topic_id));
            }
            Change::TableCommit(record) => self.replay_table_commit(record),
            Change::RemoveTable(record) => {
                let removed = Arc::make_mut(&mut self.tables).by_name.remove(&record.name);
                removed.ok_or_else(|| ReplayError::NoSuchTable(record.name.clone()))?;
            }
            Change::TableTokenKey(record) => {
                Arc::make_mut(&mut self.tables).token_key = record.clone()
            }
            Change::ConsoleSession(record) => self.console_sessions.insert(record.clone()),
            Change::RemoveConsoleSession(record) => self.console_sessions.remove(&record.id),
            Change::UnknownUserKey(record) => self.unknown_user_key = record.key.as_slice().into(),
        }
        Ok(())
    }

    fn replay_quota(&mut self, record: &record::ClientQuota) -> Result<(), ReplayError> {
        let (entity, quota) = quota(record)?;
        Arc::make_mut(&mut self.quotas).set(&entity, quota, record.value);
        Ok(())
    }

    fn replay_feature(&mut self, record: &record::FeatureLevel) -> Result<(), ReplayError> {
        let level = i16::try_from(record.level).map_err(|_| ReplayError::NumberOutOfRange)?;
        if level == 0 {
            self.features.remove(record.name.as_str());
        } else {
            self.features.insert(record.name.as_str().into(), level);
        }
        Ok(())
    }

    fn replay_register(&mut self, record: &record::RegisterBroker) -> Result<(), ReplayError> {
        let broker =
            BrokerRegistration::try_from(record).map_err(|_| ReplayError::NumberOutOfRange)?;
        let next_epoch = record.broker_epoch.checked_add(1).ok_or(ReplayError::NumberOutOfRange)?;
        self.next_broker_epoch = self.next_broker_epoch.max(next_epoch);
        self.brokers.insert(broker.id, Arc::new(broker));
        Ok(())
    }

    fn existing_broker(
        &mut self,
        event: &record::BrokerIdAndEpoch,
    ) -> Result<&mut Arc<BrokerRegistration>, ReplayError> {
        let (id, epoch) = (BrokerId(event.broker_id), BrokerEpoch(event.broker_epoch));
        self.brokers
            .get_mut(&id)
            .filter(|broker| broker.epoch == epoch)
            .ok_or(ReplayError::NoSuchBroker { id, epoch })
    }

    fn change_broker(
        &mut self,
        event: &record::BrokerIdAndEpoch,
        change: impl FnOnce(&mut BrokerRegistration),
    ) -> Result<(), ReplayError> {
        change(Arc::make_mut(self.existing_broker(event)?));
        Ok(())
    }

    fn replay_topic(&mut self, record: &record::Topic) -> Result<(), ReplayError> {
        let id = TopicId::from(record.topic_id);
        let name: Arc<str> = record.name.as_str().into();
        if self.by_name.contains_key(&name) || self.topics.contains_key(&id) {
            return Err(ReplayError::TopicExists { name: record.name.clone(), id });
        }
        if let Some(metric_name) = metric_name(&name) {
            self.by_metric_name.insert(metric_name.into(), id);
        }
        self.by_name.insert(name.clone(), id);
        let topic = Topic {
            id,
            name,
            partitions: Partitions::default(),
            configs: empty_configs(),
            mirror: None,
        };
        self.topics.insert(id, Arc::new(topic));
        Ok(())
    }

    fn existing_topic(&mut self, id: TopicId) -> Result<&mut Topic, ReplayError> {
        let topic = self.topics.get_mut(&id).ok_or(ReplayError::NoSuchTopic(id))?;
        Ok(Arc::make_mut(topic))
    }

    fn replay_partition(&mut self, record: &record::Partition) -> Result<(), ReplayError> {
        if record.replicas.is_empty() {
            return Err(ReplayError::MalformedList("replicas"));
        }
        let id = record.topic_id.into();
        let partitions = &mut self.existing_topic(id)?.partitions;
        if usize::try_from(record.partition).is_ok_and(|number| number == partitions.len()) {
            partitions.extend([record.into()]);
            self.partition_count += 1;
        } else if !partitions.replace(record.partition, record.into()) {
            return Err(ReplayError::NoSuchPartition { id, partition: record.partition });
        }
        Ok(())
    }

    fn replay_add_partitions(&mut self, record: &record::AddPartitions) -> Result<(), ReplayError> {
        let id = record.topic_id.into();
        let factor = usize::try_from(record.replication_factor)
            .ok()
            .filter(|factor| *factor > 0 && record.replicas.len().is_multiple_of(*factor))
            .ok_or(ReplayError::MalformedList("replicas"))?;
        let partitions = &mut self.existing_topic(id)?.partitions;
        if !usize::try_from(record.first_partition).is_ok_and(|first| first == partitions.len()) {
            return Err(ReplayError::NoSuchPartition { id, partition: record.first_partition });
        }
        partitions.extend(record.replicas.chunks_exact(factor).map(|replicas| {
            let in_sync = |broker: &&i32| !record.out_of_sync.contains(broker);
            let isr: BrokerList = replicas.iter().filter(in_sync).copied().map(BrokerId).collect();
            let mut partition = Partition::new(replicas.into(), isr);
            partition.leader_epoch = LeaderEpoch(record.leader_epoch);
            partition
        }));
        self.partition_count += record.replicas.len() / factor;
        Ok(())
    }

    fn replay_partition_changes(
        &mut self,
        record: &record::PartitionChanges,
    ) -> Result<(), ReplayError> {
        let changes = record.unpack().ok_or(ReplayError::MalformedList("partition changes"))?;
        let mut next = self.clone();
        for (id, partition, change) in changes {
            next.change_partition(id.into(), partition, change)?;
        }
        *self = next;
        Ok(())
    }

    fn change_partition(
        &mut self,
        id: TopicId,
        partition: i32,
        change: &record::PartitionChange,
    ) -> Result<(), ReplayError> {
        let no_such = ReplayError::NoSuchPartition { id, partition };
        let partitions = &mut self.existing_topic(id)?.partitions;
        let changed = partitions.get(partition).ok_or(no_such)?.changed(change);
        if changed.replicas.is_empty() {
            return Err(ReplayError::MalformedList("replicas"));
        }
        partitions.replace(partition, changed);
        Ok(())
    }

    fn replay_remove_topic(&mut self, id: TopicId) -> Result<(), ReplayError> {
        let topic = self.topics.remove(&id).ok_or(ReplayError::NoSuchTopic(id))?;
        self.by_name.remove(&topic.name);
        if let Some(mirror) =
            topic.mirror.as_ref().and_then(|of| self.mirrors.get_mut(&of.record.mirror))
        {
            mirror.topics.remove(&id);
        }
        self.remove_pointers(id);
        self.partition_count -= topic.partitions.len();
        if let Some(metric_name) = metric_name(&topic.name)
            && self.by_metric_name.get(metric_name.as_str()) == Some(&id)
        {
            self.by_metric_name.remove(metric_name.as_str());
        }
        Ok(())
    }

    fn replay_config(&mut self, record: &record::Config) -> Result<(), ReplayError> {
        if ConfigResource::from_wire(record.resource_type, "").is_none() {
            return Err(ReplayError::UnknownValue(format!(
                "resource type {}",
                record.resource_type
            )));
        }
        let no_such = || ReplayError::NoSuchResource(record.resource_name.clone());
        let resource = ConfigResource::from_wire(record.resource_type, &record.resource_name)
            .ok_or_else(no_such)?;
        if let ConfigResource::Topic(name) = &resource {
            let id = *self.by_name.get(name).ok_or_else(no_such)?;
            set_config(&mut self.existing_topic(id)?.configs, record);
            return Ok(());
        }
        let mut configs = self.configs.get(&resource).cloned().unwrap_or_else(empty_configs);
        set_config(&mut configs, record);
        if configs.is_empty() {
            self.configs.remove(&resource);
        } else {
            self.configs.insert(resource, configs);
        }
        Ok(())
    }
}

fn quota(record: &record::ClientQuota) -> Result<(QuotaEntity, Quota), ReplayError> {
    let parts = record.entity.iter().map(|part| (&*part.entity_type, part.name.as_deref()));
    let unknown = |what: &str| ReplayError::UnknownValue(format!("quota {what}"));
    let entity = QuotaEntity::from_parts(parts).map_err(|error| unknown(&error.to_string()))?;
    Ok((entity, Quota::from_key(&record.key).ok_or_else(|| unknown(&record.key))?))
}

fn acl(record: &record::AccessControlEntry) -> Result<Acl, ReplayError> {
    fn known<T>(code: i32, from_code: impl Fn(i8) -> Option<T>) -> Result<T, ReplayError> {
        let value = i8::try_from(code).ok().and_then(from_code);
        value.ok_or_else(|| ReplayError::UnknownValue(format!("code {code} in an ACL")))
    }
    Ok(Acl {
        resource_type: known(record.resource_type, ResourceType::from_code)?,
        pattern_type: known(record.pattern_type, PatternType::from_code)?,
        resource: record.resource.as_str().into(),
        principal: record.principal.as_str().into(),
        host: record.host.as_str().into(),
        operation: known(record.operation, Operation::from_code)?,
        permission: known(record.permission, Permission::from_code)?,
    })
}

fn scram_user(name: &str, mechanism: i32) -> Result<ScramUser, ReplayError> {
    let unknown = || ReplayError::UnknownValue(format!("SCRAM mechanism {mechanism}"));
    let mechanism = i8::try_from(mechanism).ok().and_then(ScramMechanism::from_code);
    Ok(ScramUser::new(name, mechanism.ok_or_else(unknown)?))
}

fn set_config(configs: &mut Arc<crate::ConfigMap>, record: &record::Config) {
    match &record.value {
        Some(value) => {
            Arc::make_mut(configs).insert(record.name.clone(), value.clone());
        }
        None => {
            Arc::make_mut(configs).remove(&record.name);
        }
    }
}

#[cfg(test)]
pub(crate) mod tests;
