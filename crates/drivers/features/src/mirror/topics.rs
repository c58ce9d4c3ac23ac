//! Copy of topics: new ones, their partitions and their settings.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use chronik_client::{Client, Error, LeaderEpochs, Metadata, Rejection, Topic, Topics};
use chronik_config_keys::ConfigMap;
use chronik_controller::{CopiedTopic, MirrorChange, is_compacted};
use chronik_core::controller::auto_create::configured_replication_factor;
use chronik_core::controller::client::split_by_weight;
use chronik_metadata::record::MirrorState;
use chronik_metadata::{MetadataImage, Mirror, TopicMirror};
use chronik_mirror::{COPIED_KEYS, Cause, CauseKind, Selection, SourceSetting, settings_to_copy};
use chronik_protocol::messages::{DescribeConfigsRequest, DescribeConfigsResource};
use chronik_types::TopicId;

use super::source::{cause, original, rejected};
use super::state::Task;
use super::{Context, missing_apis, rights};

/// The interval of the tasks that concern the whole mirror.
pub(super) const INTERVAL: Duration = Duration::from_secs(10);
/// Kafka's resource type for topics.
const TOPIC: i8 = 2;
/// Kafka's source of a value that the topic has.
const TOPIC_CONFIG: i8 = 1;
const TOPICS_PER_REQUEST: usize = 500;
/// The replication factor that stands for the default of this cluster.
const DEFAULT_REPLICAS: i16 = -1;

pub(super) async fn run(ctx: Arc<Context>) {
    let count = |image: &MetadataImage| image.mirror(ctx.name()).map_or(0, Mirror::topic_count);
    loop {
        let causes = copy(&ctx).await.unwrap_or_else(|cause| vec![cause]);
        ctx.state.set_causes(Task::Topics, causes);

        // A deleted topic is copied again at once.
        let copied = count(&ctx.image());
        let interval = ctx.core.options.scaled(INTERVAL);
        let _ = tokio::time::timeout(interval, ctx.image_with(|image| count(image) < copied)).await;
    }
}

/// The selected topics of the source that the mirror has not created.
pub(super) fn missing<'m>(
    image: &MetadataImage,
    mirror: &Mirror,
    metadata: &'m Metadata,
) -> Vec<&'m Topic> {
    let definition = &mirror.definition;
    if definition.has_ended {
        return Vec::new();
    }
    let Ok(selection) = Selection::new(&definition.include, &definition.exclude) else {
        return Vec::new();
    };

    let is_missing = |topic: &&Topic| {
        let local = image.topic_named(&topic.name).and_then(|local| local.mirror.as_ref());
        !topic.is_internal
            && selection.contains(&topic.name)
            && !mirror.deleted_topics.contains(&*topic.name)
            && local.is_none_or(|local| local.record.mirror != definition.name)
    };
    metadata.topics.iter().filter(is_missing).collect()
}

/// The cause if a local topic has the name of a missing one.
pub(super) fn conflict(image: &MetadataImage, name: &str) -> Option<Cause> {
    let text = "This cluster has a topic with this name that the mirror has not created.";
    image.topic_named(name).map(|_| CauseKind::Conflict.because(text).of_topic(name))
}

/// Creates missing topics, and updates the partitions and settings of the copies. Returns the causes for
/// what it has left out.
async fn copy(ctx: &Context) -> Result<Vec<Cause>, Cause> {
    let is_copying = |mirror: &TopicMirror| mirror.record.state() == MirrorState::Copying;
    if ctx.definition.has_ended
        && !ctx.image().mirrored_topics(ctx.name()).any(|(_, mirror)| is_copying(mirror))
    {
        return Ok(Vec::new());
    }

    let client = ctx.source.client().await?;
    rights::check_protection(ctx, client).await?;
    let broker = client.any().await.map_err(cause)?;
    let (metadata, epochs) = client.metadata_with_epochs(Topics::All).await.map_err(cause)?;
    let image = ctx.image();
    let Some(mirror) = image.mirror(ctx.name()) else { return Ok(Vec::new()) };

    let mut causes = missing_apis::notices(&broker, ctx.definition.copies_acls);
    let mut topics = Vec::new();
    for topic in missing(&image, mirror, &metadata) {
        match conflict(&image, &topic.name) {
            Some(cause) => causes.push(cause),
            // The source is creating it.
            None if topic.error.is_error() || topic.partitions.is_empty() => {}
            None => topics.push(topic),
        }
    }
    causes.extend(compacted_with_tier(&image, ctx.name()));
    // The leaders report a topic that the source no longer has.
    let copies = image.mirrored_topics(ctx.name()).filter(|(_, mirror)| is_copying(mirror));
    topics.extend(copies.filter_map(|(topic, _)| original(&metadata, topic).ok()));

    let mut changes = Vec::new();
    for part in topics.chunks(TOPICS_PER_REQUEST) {
        let mut settings = describe_settings(client, part).await?;
        for topic in part {
            match settings.remove(&*topic.name) {
                Some(Ok(settings)) => {
                    changes.extend(change(ctx, &image, topic, &epochs, &settings))
                }
                // With the local defaults, the retention could delete records after the promotion.
                Some(Err(rejection)) => causes.push(
                    rejected("read the settings of the topic", rejection).of_topic(&topic.name),
                ),
                None => {}
            }
        }
    }

    for part in split_by_weight(changes) {
        for (topic, error) in ctx.send(MirrorChange::CopyTopics(part)).await? {
            let text = format!("This cluster does not accept the topic: {error}");
            causes.push(CauseKind::NotCreated.because(text).of_topic(&topic));
        }
    }
    Ok(causes)
}

/// A cause for each copy that has become compacted while it has a tier. Leaders that have all records on their
/// disks end such a tier within a second.
fn compacted_with_tier(image: &MetadataImage, mirror: &str) -> Vec<Cause> {
    let text = "The source now compacts the topic, but older records of the copy are only in \
         the object store, where deleted keys would remain.";
    let mut causes = Vec::new();
    for (topic, _) in image.mirrored_topics(mirror) {
        if topic.written_by().is_some() && is_compacted(&topic.configs) && image.has_tier(topic.id)
        {
            causes.push(CauseKind::Stale.because(text).of_topic(&topic.name));
        }
    }
    causes
}

/// The settings in the source, by the name of the topic.
type Settings = BTreeMap<String, Result<Vec<SourceSetting>, Rejection>>;

async fn describe_settings(client: &Client, topics: &[&Topic]) -> Result<Settings, Cause> {
    let resources = topics.iter().map(|topic| DescribeConfigsResource {
        resource_type: TOPIC,
        resource_name: (&*topic.name).into(),
        configuration_keys: Some(COPIED_KEYS.iter().map(|key| (*key).into()).collect()),
    });
    let request = DescribeConfigsRequest { resources: resources.collect(), ..Default::default() };
    let reply = match client.call(&request).await {
        Err(Error::Unsupported { .. }) => {
            return Ok(topics
                .iter()
                .map(|topic| (topic.name.to_string(), Ok(keeping_all_records())))
                .collect());
        }
        reply => reply.map_err(cause)?,
    };

    let results = reply.decode().map_err(cause)?.results.into_iter().map(|result| {
        let settings = result.configs.iter().filter_map(|config| {
            let key = config.name.to_string();
            let value = config.value.as_ref()?.to_string();
            Some(SourceSetting { key, value, is_on_topic: config.config_source == TOPIC_CONFIG })
        });
        let checked = Rejection::check(result.error_code, result.error_message.as_deref());
        (result.resource_name.to_string(), checked.map(|()| settings.collect()))
    });
    Ok(results.collect())
}

/// The settings in place of unknown ones. The local defaults could delete records that the source keeps.
fn keeping_all_records() -> Vec<SourceSetting> {
    let values = [("cleanup.policy", "delete"), ("retention.bytes", "-1"), ("retention.ms", "-1")];
    let setting = |(key, value): (&str, &str)| SourceSetting {
        key: key.to_owned(),
        value: value.to_owned(),
        is_on_topic: true,
    };
    values.map(setting).to_vec()
}

/// The change that makes the local topic like that of the source, with its weight.
fn change(
    ctx: &Context,
    image: &MetadataImage,
    topic: &Topic,
    epochs: &LeaderEpochs,
    settings: &[SourceSetting],
) -> Option<(CopiedTopic, usize)> {
    let core = &ctx.core;
    let local = image.topic_named(&topic.name);
    let empty = ConfigMap::new();
    let options = core.options.controller();
    let own = local.map_or(&empty, |local| &local.configs);
    let configs = options.with_layers(image, own, |layers| settings_to_copy(settings, &layers));

    let existing = local.map_or(0, |local| local.partitions.len());
    let added =
        topic.partitions.len().saturating_sub(existing).min(options.partitions_per_request_max);
    if added == 0 && configs.is_empty() {
        return None;
    }

    // Unless an operator has set a default, a new copy gets as many replicas as its original. The built-in
    // default is a single replica, which few topics of a cluster have.
    let replicas =
        topic.partitions.iter().map(|partition| partition.replicas.len()).min().unwrap_or(1);
    let replication_factor = match (local, configured_replication_factor(core)) {
        (Some(_), _) => 0,
        (None, Some(configured)) => configured,
        (None, None) => {
            i16::try_from(replicas.min(image.brokers().count()).max(1)).unwrap_or(DEFAULT_REPLICAS)
        }
    };

    let weight = 2 + added + configs.len();
    let epochs = topic.partitions.iter().map(|partition| epochs.of(&topic.name, partition.index).0);
    let copied = CopiedTopic {
        name: topic.name.to_string(),
        topic_id: local.map_or_else(|| TopicId(core.env.rng.uuid()), |local| local.id),
        source_id: topic.id,
        partitions: i32::try_from(existing + added).ok()?,
        replication_factor,
        leader_epoch: epochs.max().unwrap_or(0),
        configs,
        time_ms: core.env.clock.wall().0,
    };
    Some((copied, weight))
}
