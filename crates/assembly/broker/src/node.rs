//! Running node and its shutdown.
//!
//! ```text
//! retire:   transfer partition leaderships ► transfer quorum leadership
//! shutdown: stop background tasks and controller ► metadata quorum ► storage
//! ```
//!
//! **Not here:** the start (`start`).

mod access_recovery;
pub(crate) mod background;
pub(crate) mod broker_lifecycle;
mod connect;
pub(crate) mod cordon;
pub(crate) mod dir_names;
mod directory_list;
mod dynamic_config;
pub(crate) mod feature_levels;
pub(crate) mod identity;
pub(crate) mod incarnations;
pub(crate) mod journal_position;
pub(crate) mod journal_skip;
mod journal_starts;
mod kafka_directory;
pub(crate) mod measurements;
pub(crate) mod meta_properties;
pub(crate) mod metadata_log;
mod migration;
mod mount_watch;
pub(crate) mod planned_dirs;
pub(crate) mod primary_directory;
mod refused_clone;
mod reserve;
pub(crate) mod reserved_topics;
pub(crate) mod start;
pub(crate) mod stopped;
mod unusable_volumes;
mod volumes;

use std::sync::Arc;
use std::time::Duration;

use chronik_controller::RETURN_WAIT_MAX;
use chronik_core::audit::Kind;
use chronik_core::node::{directory_contents, volume_generations};
use chronik_features::registry::SchemaRegistry;
use chronik_metadata::DiskSpeed;
use chronik_monitoring::{event_log, metrics};
use chronik_security::Caller;
use chronik_security::acl::Action;
use chronik_security::quota::Quota;
use chronik_types::{Backoff, BrokerId};
use parking_lot::Mutex;
use prometheus_client::collector::Collector;
use prometheus_client::registry::Registry;
use tokio::sync::watch;
use tokio::task::JoinHandle;

use crate::Broker;
use crate::HTTP_CLIENT_ID;
use crate::node::broker_lifecycle::Lifecycle;

/// Time limit for the transfer of leaderships before a shutdown. Acknowledged data is on disk in any case.
const RETIREMENT_TIMEOUT: Duration = Duration::from_secs(5);

/// A volume that hangs must not keep the others from a clean stop.
const GENERATION_TIMEOUT: Duration = Duration::from_secs(2);
/// The time for which a hanging disk can delay a shutdown that has audit records to save.
const BACKLOG_TIMEOUT: Duration = Duration::from_secs(2);

/// A running node.
pub struct Node {
    pub(crate) broker: Arc<Broker>,
    pub(crate) lifecycle: Arc<Lifecycle>,
    pub(crate) registry: Arc<Mutex<Registry>>,
    pub(crate) stop: watch::Sender<bool>,
    pub(crate) completions: JoinHandle<()>,
    pub(crate) controlling: JoinHandle<()>,
}

impl Node {
    /// Repeats `check` until it succeeds. While it keeps failing, the node has the problem that it cannot do `work`.
    pub fn report_until<Check, Checked>(
        &self,
        work: &'static str,
        interval: Duration,
        check: Check,
    ) -> impl Future<Output = ()> + use<Check, Checked>
    where
        Check: Fn() -> Checked,
        Checked: Future<Output = Result<(), String>>,
    {
        let core = Arc::clone(&self.broker.core);
        async move {
            let interval = core.options.scaled(interval);
            let mut retry = core.retry(work, Backoff::new(interval, interval));
            while let Err(reason) = check().await {
                retry.failed(reason).await;
            }
        }
    }

    /// The ID of this node.
    #[must_use]
    pub fn id(&self) -> BrokerId {
        self.broker.options.node_id
    }

    /// The metrics of this node.
    #[must_use]
    pub fn registry(&self) -> Arc<Mutex<Registry>> {
        Arc::clone(&self.registry)
    }

    /// The catalog of tables.
    #[must_use]
    pub fn table_catalog(&self) -> chronik_features::tables::TableCatalog {
        chronik_features::tables::TableCatalog(Arc::clone(&self.broker.features.tables))
    }

    /// The sessions of the web console.
    #[must_use]
    pub fn console_sessions(&self) -> Arc<chronik_features::sessions::Sessions> {
        Arc::clone(&self.broker.features.sessions)
    }

    /// Takes a value from the settings that apply to a topic; `None` if the topic is unknown.
    pub fn read_topic_config<T>(
        &self,
        name: &str,
        read: impl FnOnce(&chronik_config_keys::TopicConfig) -> T,
    ) -> Option<T> {
        let core = &self.broker.core;
        let image = core.image();
        Some(read(&core.partitions.settings_of(&image, image.topic_named(name)?).config))
    }

    /// Whether a user of an HTTP listener may do this. A denial goes to the audit log.
    #[must_use]
    pub fn authorize(&self, caller: &Caller, action: Action<'_>) -> bool {
        let is_allowed = self.broker.allows(&caller.principal, caller.address, action);
        if !is_allowed {
            let Action { operation, resource_type, resource } = action;
            let denied = format!("{operation:?} {resource_type:?}:{resource}");
            self.broker.audit(Kind::Denied, caller.principal.as_str(), caller.address, &denied);
        }
        is_allowed
    }

    /// The `producer_byte_rate` of a user at the HTTP proxy.
    #[must_use]
    pub fn http_write_quota(&self, user: &str) -> Option<f64> {
        let committed = self.broker.committed.borrow();
        let limit =
            committed.image.quotas().limit(Quota::ProducerByteRate, user, HTTP_CLIENT_ID)?;
        Some(limit.rate)
    }

    /// The schema registry.
    #[must_use]
    pub fn schema_registry(&self) -> SchemaRegistry {
        SchemaRegistry(Arc::clone(&self.broker.features.registry))
    }

    /// Requests new values of the metrics by topic and group before a scrape, and waits briefly for them.
    pub fn measure(&self) -> impl Future<Output = ()> + Send + use<> {
        metrics::refresh(Arc::clone(&self.broker.monitoring))
    }

    /// Registers further metrics. Their names get the prefix `chronik_`.
    pub fn register_metrics(&self, collector: Box<dyn Collector>) {
        metrics::register(&mut self.registry.lock(), collector);
    }

    /// Flushes all acknowledged records to segments, and waits until the journals have recorded that.
    ///
    /// # Errors
    /// When a segment cannot be written.
    pub async fn flush_all(&self) -> Result<(), chronik_log::FlushError> {
        let storage = &self.broker.storage;
        let journaled = async || {
            for volume in storage.volumes() {
                volume.until_journaled().await?;
            }
            Ok(())
        };
        // Cached records that the first pass cannot write go to the journal.
        for _ in 0..2 {
            journaled().await?;
            let storage = storage.clone();
            chronik_env::blocking(move || storage.flush_all()).await?;
        }
        journaled().await
    }

    /// Whether the storage runs and completes writes, the metadata quorum has a leader and, on a broker, the
    /// metadata image on this node lists it as active and is not known to be outdated.
    #[must_use]
    pub fn is_ready(&self) -> bool {
        let broker = &self.broker;
        let stopped = broker.storage.primary().stopped().borrow().is_some();
        let me = broker.options.node_id;
        let is_active = || broker.committed.borrow().image.is_active(me);
        !stopped
            && !broker.disk_health().is_stalled()
            && !broker.is_outdated()
            && broker.metadata.leadership().leader.is_some()
            && (!broker.options.cluster.roles.broker || is_active())
    }

    /// The number of replicas of this node that still must catch up with their leaders. New replicas of a move and those
    /// of an offline directory do not count, and neither do partitions without a leader. A node that keeps up although
    /// it is excluded for its slow disk has none.
    pub fn lagging_replicas(&self) -> impl Future<Output = usize> + Send + use<> {
        let (me, image) =
            (self.broker.options.node_id, self.broker.committed.borrow().image.clone());
        let is_only_excluded = image.broker(me).is_some_and(|own| own.is_excluded_or_returning())
            && !self.broker.replication.links.is_behind(self.broker.now());
        chronik_env::blocking(move || {
            if is_only_excluded {
                return 0;
            }
            let lagging = image.partitions().filter(|(_, _, partition)| {
                let others =
                    [&*partition.isr, partition.adding_replicas(), partition.offline_replicas()];
                partition.has_leader()
                    && partition.replicas.contains(&me)
                    && !others.iter().any(|nodes| nodes.contains(&me))
            });
            lagging.count()
        })
    }

    /// Completes when the primary volume or the metadata quorum stops, for example after a failed fsync, and returns the
    /// reason. The node can then acknowledge no records, so the process must end.
    pub async fn stopped(&self) -> String {
        let mut stopped = self.broker.storage.primary().stopped();
        let reason = tokio::select! {
            biased;
            reason = stopped.wait_for(Option::is_some) => match reason.as_deref() {
                Ok(Some(reason)) => reason.to_string(),
                _ => "the storage has stopped".to_owned(),
            },
            () = self.broker.metadata.stopped() => {
                "the metadata quorum has stopped on this node; its log contains the reason".to_owned()
            }
        };
        event_log::write_failure(&self.broker.monitoring, &reason).await;
        reason
    }

    /// Transfers the leaderships of this node to other nodes. Must be called before the listeners are
    /// closed, so that clients can find the new leaders.
    pub async fn retire(&self) {
        // When all nodes stop, only a node that still leads its partitions can write.
        self.write_logs().await;
        if self.broker.options.cluster.controlled_shutdown {
            chronik_core::replication::store_route::close_route(&self.broker.core).await;
            let image = self.broker.image();
            let has_slow_broker =
                image.brokers().any(|broker| broker.disk_speed != DiskSpeed::Normal);
            let return_wait = if has_slow_broker { RETURN_WAIT_MAX } else { Duration::ZERO };
            let deadline = self.broker.after(RETIREMENT_TIMEOUT + return_wait);
            self.lifecycle.retire(deadline).await;
        }
    }

    /// Writes the waiting records of the audit log and the event log.
    async fn write_logs(&self) {
        if self.broker.options.audit {
            Box::pin(chronik_core::audit::conclude(&self.broker.core)).await;
        }
        Box::pin(event_log::conclude(&self.broker.monitoring)).await;
    }

    /// Stops all components in order. Acknowledged data is on disk even if this does not complete.
    pub async fn shutdown(self) {
        // Clients have made further changes during the transfer of the leaderships.
        self.write_logs().await;
        let saved = chronik_core::audit::save_backlog(&self.broker.core);
        _ = tokio::time::timeout(BACKLOG_TIMEOUT, saved).await;

        _ = tokio::time::timeout(
            GENERATION_TIMEOUT,
            volume_generations::conclude(&self.broker.core),
        )
        .await;
        _ = tokio::time::timeout(
            GENERATION_TIMEOUT,
            directory_contents::conclude(&self.broker.core),
        )
        .await;
        self.stop.send_replace(true);
        self.controlling.abort();
        self.broker.metadata.shutdown().await;
        let core = Arc::clone(&self.broker.core);
        chronik_env::blocking(move || {
            let primary = start::primary_dir(&core.options);
            let journal = start::journal_dir(&core.options);
            if let Err(error) = journal_starts::count_stop(&*core.env.disk, primary, &journal) {
                tracing::warn!(%error, "the stop is not recorded, so an earlier copy of the journal would be accepted");
            }
            core.storage.shutdown();
        })
        .await;
        self.completions.abort();
    }
}
