//! Background tasks: flush, retention, compaction, and changes from new committed metadata images.
//!
//! Each task works for the whole broker and wakes on an event or a timer. No task iterates over idle
//! partitions.

use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use chronik_config::ConnectionLimits;
use chronik_config_keys::ConfigMap;
use chronik_coordinator_runtime::coordinator::ShareCoordinator;
use chronik_core::controller::unclean_recovery;
use chronik_core::node::compaction::compact;
use chronik_core::node::dir_moves::move_logs;
use chronik_core::node::flush_watch::watch_flush;
use chronik_core::node::volume_generations;
use chronik_core::node::{
    bulk_pacing, directory_contents, disk_watch, high_watermarks, journal_erasure, lost_quorum,
    offline_replicas, outdated_image, quorum_handover, retention, segment_erasure, sync_times,
    timed_flush,
};
use chronik_core::partition::cached_topics;
use chronik_core::partition::orphaned_logs::OrphanedLogs;
use chronik_core::replication::Replication;
use chronik_core::replication::follower::LeaderLinks;
use chronik_core::tasks::until;
use chronik_core::{Core, audit};
use chronik_log::{LogError, Volume};
use chronik_metadata::{MetadataDelta, MetadataImage, TopicDelta};
use chronik_raft::CommittedImage;
use chronik_types::{BrokerId, TopicId, TopicPartition};
use tokio::sync::watch;
use tokio::task::coop::consume_budget;

use crate::Broker;
use crate::node::broker_lifecycle::Lifecycle;
use crate::node::{cordon, reserve};
use crate::node::{journal_position, mount_watch};

/// The maximum number of logs that one blocking call deletes. On busy cores each call waits for the scheduler, so
/// with a call for each log, clients could create logs faster than the node deletes them.
const DELETED_AT_ONCE: usize = 1_024;

/// Starts all tasks of a registered node.
pub(crate) fn spawn(broker: &Arc<Broker>, lifecycle: &Arc<Lifecycle>) {
    let core = || Arc::clone(&broker.core);
    spawn_unregistered(broker);
    broker.monitoring.start();
    broker.spawn(disk_watch::run(core()));
    broker.spawn(mount_watch::run(core()));
    broker.spawn(journal_position::run(core()));
    broker.spawn(reserve::run(core()));
    broker.spawn(timed_flush::run(core()));
    broker.spawn(journal_erasure::run(core()));
    broker.spawn(segment_erasure::run(core()));
    broker.spawn(volume_generations::run(core()));
    broker.spawn(quorum_handover::after_disk_faults(core()));
    broker.spawn(unclean_recovery::run(core()));
    if broker.options.cluster.roles.broker {
        broker.spawn(sync_times::run(core()));
        broker.spawn(outdated_image::run(core()));
        broker.spawn(offline_replicas::run(core()));
        broker.spawn(directory_contents::run(core()));
        broker.spawn(Arc::clone(lifecycle).maintain_registration(Arc::clone(broker)));
    }
}

/// Starts the tasks that write segments. They start before the metadata quorum: after a stop with a full journal,
/// metadata can be written only when a flush has released journal space.
pub(crate) fn spawn_flush(volume: &Volume, stop: &watch::Receiver<bool>) {
    spawn_for(volume, stop, flush(volume.clone()));
    for _ in 0..volume.direct_writers() {
        spawn_for(volume, stop, write_directly(volume.clone()));
    }
    spawn_for(volume, stop, watch_flush(volume.clone()));
}

/// Runs a task until the node or the volume stops.
fn spawn_for(
    volume: &Volume,
    stop: &watch::Receiver<bool>,
    task: impl Future<Output = ()> + Send + 'static,
) {
    let mut stopped = volume.stopped();
    tokio::spawn(until(stop.clone(), async move {
        tokio::select! {
            biased;
            _ = stopped.wait_for(Option::is_some) => {}
            () = task => {}
        }
    }));
}

/// Starts the tasks that do not need a registered broker.
pub(crate) fn spawn_unregistered(broker: &Arc<Broker>) {
    let core = || Arc::clone(&broker.core);
    let orphaned = Arc::<OrphanedLogs>::default();
    broker.spawn(bulk_pacing::run(core()));
    broker.spawn(retention::run(core(), Arc::clone(&orphaned)));
    if broker.options.compaction {
        broker.spawn(compact(core()));
    }
    if broker.options.audit {
        audit::load_backlog(&broker.core);
        broker.spawn(audit::run(core()));
    }
    for keys in broker.token_keys.values() {
        let (keys, core) = (Arc::clone(keys), core());
        broker.spawn(async move { keys.keep_current(&core).await });
    }
    let mut committed = broker.committed.clone();
    let seen = committed.borrow_and_update().image.clone();
    // Other nodes and the journal reclaim can have opened partitions while this node had an earlier image.
    broker.partitions.reconfigure_all(&seen);
    for partition in broker.partitions.all_open() {
        broker.partitions.apply_image(partition.tp);
    }
    broker.spawn(follow_image(Arc::clone(broker), orphaned, committed, seen));
    broker.spawn(ShareCoordinator::prune_regularly(Arc::clone(&broker.coordinators)));
    broker.spawn(move_logs(core()));
    broker.spawn(high_watermarks::run(core()));
    broker.spawn(cached_topics::run(core()));
    broker.spawn(Replication::run(core()));
    broker.core.features.iter().for_each(|feature| broker.spawn(feature.run()));
}

/// Flushes logs to segments when the volume requests it.
async fn flush(volume: Volume) {
    const LONG_ROUND: Duration = Duration::from_millis(500);

    loop {
        volume.flush_needed().await;
        let flushed = volume.clone();
        let mut round = pin!(chronik_env::blocking(move || flushed.flush_round()));
        let report = loop {
            match tokio::time::timeout(LONG_ROUND, &mut round).await {
                Ok(report) => break report,
                Err(_) => volume.journal_delayed_caches(LONG_ROUND),
            }
        };
        tracing::debug!(?report, "flushed");
    }
}

/// Writes large amounts of new records to segments instead of the journal when the volume requests it.
async fn write_directly(volume: Volume) {
    loop {
        volume.direct_write_needed().await;
        let volume = volume.clone();
        let report = chronik_env::blocking(move || volume.write_directly()).await;
        tracing::debug!(?report, "written directly");
    }
}

/// Applies each new committed image to the partitions. The image `seen` is already applied.
async fn follow_image(
    broker: Arc<Broker>,
    orphaned: Arc<OrphanedLogs>,
    mut committed: watch::Receiver<CommittedImage>,
    mut seen: MetadataImage,
) {
    broker.quotas.apply(seen.quotas());
    apply_broker_configs(&broker, &seen);
    orphaned.retire(&broker.core).await;
    LeaderLinks::follow_all(&broker.core, &seen).await;
    Replication::image_followed(&broker).await;
    while committed.changed().await.is_ok() {
        let image = committed.borrow_and_update().image.clone();
        cordon::prepare_change(&broker, &seen, &image).await;
        if lost_quorum::ends_this_run(&broker, &seen, &image) {
            return;
        }
        let changes = MetadataDelta::between(&seen, &image);
        let is_lost = |id: &&BrokerId| seen.is_active(**id) && !image.is_active(**id);
        for id in changes.brokers.iter().filter(is_lost) {
            tracing::info!(broker = %id, "broker fenced");
            broker.lost_brokers.add(*id, broker.now());
        }
        apply(&broker, &image, &changes).await;
        broker
            .core
            .features
            .iter()
            .for_each(|feature| feature.image_changed(&seen, &image, &changes));
        broker.coordinators.image_changed(&image, &changes);
        if changes.brokers.contains(&broker.options.node_id) {
            broker.replication.links.registration_changed();
        }
        for id in &changes.brokers {
            if !seen.is_active(*id) && image.is_active(*id) {
                tracing::info!(broker = %id, "broker unfenced");
            }
            if image.accepts_records(*id) {
                Replication::follower_active(&broker, *id).await;
            }
        }
        if !changes.brokers.is_empty() || !changes.configs.is_empty() {
            Replication::review_slow_replicas(&broker, &seen, &image).await;
        }
        seen = image;
    }
}

async fn apply(broker: &Arc<Broker>, image: &MetadataImage, changes: &MetadataDelta) {
    for topic in &changes.created {
        tracing::debug!("Applied CreateTopic('{}') to state machine", topic.name);
    }
    // Before the partitions, so that a new replica is throttled from its first record.
    if !changes.configs.is_empty() || !changes.brokers.is_empty() {
        apply_broker_configs(broker, image);
    }
    apply_deletions(broker, image, changes).await;
    for topic in &changes.created {
        // A request can have opened a partition with an image that this task has skipped.
        let mut has_open = false;
        for (partition, state) in topic.partitions.iter() {
            let tp = TopicPartition { topic_id: topic.id, partition };
            has_open |= broker.partitions.opened(tp).is_some() && broker.partitions.apply_image(tp);
            Replication::image_changed(&broker.core, tp, None, Some(state));
            consume_budget().await;
        }
        if has_open {
            broker.partitions.reconfigure(image, topic.id);
        }
    }
    // Clients wait for the open partitions. The others can be a million.
    let mut closed = Vec::new();
    for topic in &changes.changed {
        for &partition in &topic.partitions {
            match broker.partitions.opened(TopicPartition { topic_id: topic.new.id, partition }) {
                Some(_) => apply_change(broker, topic, partition, true).await,
                None => closed.push((topic, partition)),
            }
            consume_budget().await;
        }
    }
    for (topic, partition) in closed {
        apply_change(broker, topic, partition, false).await;
        consume_budget().await;
    }
    // A follower of a new topic can have subscribed with an image that this task has skipped, and in which it was in sync.
    let created = changes.created.iter().map(|topic| topic.id);
    let changed = changes.changed.iter().map(|topic| topic.new.id);
    broker.replication.leader.idle_additions.check(created.chain(changed));
    for topic in changes.changed.iter().filter(|topic| topic.configs) {
        broker.partitions.reconfigure(image, topic.new.id);
    }
    broker.scram_sessions.close(&changes.deleted_users);
    if changes.quotas {
        broker.quotas.apply(image.quotas());
    }
    if !changes.configs.is_empty() || changes.features {
        broker.partitions.reconfigure_all(image);
    }
}

/// Deletes the replicas of deleted topics, and those that existed only in images that this task has skipped.
async fn apply_deletions(broker: &Arc<Broker>, image: &MetadataImage, changes: &MetadataDelta) {
    let mut deleted = Vec::new();
    for topic in &changes.deleted {
        for (partition, state) in topic.partitions.iter() {
            let tp = TopicPartition { topic_id: topic.id, partition };
            Replication::image_changed(&broker.core, tp, Some(state), None);
            deleted.push(tp);
            consume_budget().await;
        }
    }
    delete(broker, &deleted).await;
    changes.deleted.iter().for_each(|topic| forget(broker, topic.id));

    let skipped = broker.partitions.take_removed(image);
    delete(broker, &skipped).await;
    for tp in skipped.iter().filter(|tp| image.topic(tp.topic_id).is_none()) {
        forget(broker, tp.topic_id);
    }
    broker.partitions.prune_settings();
}

/// Applies the change of one partition. If it was not open, it opens with the change.
async fn apply_change(broker: &Arc<Broker>, topic: &TopicDelta, partition: i32, was_open: bool) {
    let tp = TopicPartition { topic_id: topic.new.id, partition };
    let (old, new) = (topic.old.partitions.get(partition), topic.new.partitions.get(partition));
    let [had_replica, has_replica] = [old, new]
        .map(|state| state.is_some_and(|state| state.replicas.contains(&broker.options.node_id)));
    let concerns_table = was_open || (had_replica && !has_replica);
    if concerns_table && !broker.partitions.apply_image(tp) && had_replica {
        delete(broker, &[tp]).await;
    }
    broker.coordinators.partition_changed(&topic.new.name, tp);
    if let Some((old, new)) = old.zip(new).filter(|(old, new)| old.leader != new.leader) {
        tracing::debug!(%tp, from = %old.leader, to = %new.leader, "partition leader elected");
    }
    Replication::image_changed(&broker.core, tp, old, new);
}

fn apply_broker_configs(broker: &Broker, image: &MetadataImage) {
    let options = &broker.options;
    cordon::apply(broker, image);
    broker.replication_quotas.apply(options, image);
    let listeners = options.endpoints.iter().map(|endpoint| endpoint.listener.as_str());
    let limits = options
        .controller()
        .with_layers(image, &ConfigMap::new(), |layers| ConnectionLimits::read(&layers, listeners));
    options.connection_limits.set(&limits);
}

/// Drops what this node knows about a deleted topic.
fn forget(broker: &Broker, topic: TopicId) {
    broker.partitions.forget(topic);
    broker.metrics.traffic.forget(topic);
}

/// Closes partitions and deletes their logs, if they have any.
async fn delete(broker: &Arc<Broker>, partitions: &[TopicPartition]) {
    for chunk in partitions.chunks(DELETED_AT_ONCE) {
        let mut with_log = Vec::new();
        for &tp in chunk {
            broker.partitions.close(tp);
            if broker.storage.has_log(tp) {
                with_log.push(tp);
            }
            consume_budget().await;
        }
        // Partitions that were never written have no log and need no blocking call.
        if !with_log.is_empty() {
            let core = Arc::clone(&broker.core);
            chronik_env::blocking(move || delete_logs(&core, &with_log)).await;
        }
    }
}

/// Deletes the logs of closed partitions. Blocks.
fn delete_logs(core: &Core, partitions: &[TopicPartition]) {
    for &tp in partitions {
        match core.storage.delete_log(tp) {
            Ok(()) | Err(LogError::NotFound(_)) => {}
            Err(error) => {
                tracing::error!(%tp, %error, "failed to delete the log of a removed replica");
            }
        }
        // Another task may have opened the partition meanwhile, and its log is now deleted.
        core.partitions.close(tp);
    }
}
