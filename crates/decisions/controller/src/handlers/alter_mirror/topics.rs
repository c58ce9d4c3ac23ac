//! Topics, partitions and settings that follow the source.

use chronik_config_keys::ConfigMap;
use chronik_metadata::record::{Change, MirrorState, MirroredTopic};
use chronik_metadata::{ConfigResource, Topic};
use chronik_types::ErrorCode;

use super::{CopiedTopic, Refusals, epoch_above};
use crate::config_rules::check_configs;
use crate::error::ApiError;
use crate::handlers::create_topics::create_topic;
use crate::handlers::{CreatableTopic, config_record};
use crate::metadata_update::MetadataUpdate;
use crate::mutation_quota::MutationQuota;
use crate::new_partitions::place_partitions;
use crate::options::Options;
use crate::topic_configs::TopicConfigs;

const FILE_NAME_BYTES_MAX: usize = 255;

/// What the creation of a topic needs, except the image.
pub(crate) struct TopicCreation<'a, 'q> {
    pub options: &'a Options,
    pub topic_configs: &'a mut TopicConfigs,
    pub quota: &'a mut MutationQuota<'q>,
    pub seed: u64,
}

impl TopicCreation<'_, '_> {
    pub(super) fn copy_all(
        mut self,
        update: &mut MetadataUpdate,
        mirror: &str,
        may_create: bool,
        topics: &[CopiedTopic],
    ) -> Refusals {
        let mut refusals = Refusals::new();
        for copied in topics {
            self.seed = self.seed.wrapping_add(1);
            let image = update.image();
            let is_deleted = image
                .mirror(mirror)
                .is_some_and(|mirror| mirror.deleted_topics.contains(&copied.name));
            let result = match image.topic(copied.topic_id).cloned() {
                Some(topic) => self.update(update, mirror, &topic, copied),
                // The sender has no replication factor for a topic that existed in its image.
                None if !may_create || is_deleted || copied.replication_factor == 0 => Ok(()),
                None => self.create(update, mirror, copied),
            };
            if let Err(error) = result {
                refusals.push((copied.name.clone(), error));
            }
        }
        refusals
    }

    fn create(
        &mut self,
        update: &mut MetadataUpdate,
        mirror: &str,
        copied: &CopiedTopic,
    ) -> Result<(), ApiError> {
        self.check_count(0, copied)?;

        let configs = copied.configs.iter().map(|(key, value)| (key.clone(), Some(value.clone())));
        let topic = CreatableTopic {
            name: copied.name.clone(),
            topic_id: copied.topic_id,
            num_partitions: copied.partitions,
            replication_factor: copied.replication_factor,
            assignments: Vec::new(),
            configs: configs.collect(),
        };
        let epoch = epoch_above(copied.leader_epoch);
        create_topic(
            self.options,
            self.topic_configs,
            self.quota,
            update,
            self.seed,
            &topic,
            epoch,
        )?;

        update.push(Change::MirroredTopic(MirroredTopic {
            topic_id: copied.topic_id.into(),
            mirror: mirror.to_owned(),
            source_topic_id: copied.source_id.into(),
            created_ms: copied.time_ms,
            ..MirroredTopic::default()
        }));
        Ok(())
    }

    fn update(
        &self,
        update: &mut MetadataUpdate,
        mirror: &str,
        topic: &Topic,
        copied: &CopiedTopic,
    ) -> Result<(), ApiError> {
        if topic.written_by() != Some(mirror) || topic.mirror_state() != Some(MirrorState::Copying)
        {
            return Ok(());
        }

        let count = topic.partitions.len();
        let first = i32::try_from(count).unwrap_or(i32::MAX);
        if copied.partitions > first {
            self.check_count(first, copied)?;
            let factor = topic.partitions.get(0).map_or(1, |partition| partition.replicas.len());
            let factor = i16::try_from(factor).unwrap_or(i16::MAX);
            let new = place_partitions(
                update.image(),
                self.seed,
                count,
                copied.partitions - first,
                factor,
            )?;
            new.check_limit(update.image(), &topic.name)?;
            update.push(new.into_change(topic.id.into(), first, epoch_above(copied.leader_epoch)));
        }

        let resource = ConfigResource::Topic(topic.name.clone());
        let mut configs = ConfigMap::clone(&topic.configs);
        configs.extend(copied.configs.iter().cloned());
        check_configs(self.options, update.image(), &resource, &configs)?;
        let changed = configs.iter().filter(|(key, value)| topic.configs.get(*key) != Some(value));
        update.push_all(changed.map(|(key, value)| config_record(&resource, key, Some(value))));
        Ok(())
    }

    fn check_count(&self, existing: i32, copied: &CopiedTopic) -> Result<(), ApiError> {
        let added = usize::try_from(copied.partitions.saturating_sub(existing)).unwrap_or(0);
        let last_directory = format!("{}-{}", copied.name, copied.partitions.saturating_sub(1));
        let fits = last_directory.len() <= FILE_NAME_BYTES_MAX;
        if fits && (1..=self.options.partitions_per_request_max).contains(&added) {
            return Ok(());
        }
        let message = format!("The topic cannot get {} partitions.", copied.partitions);
        Err(ApiError::new(ErrorCode::InvalidPartitions, message))
    }
}
