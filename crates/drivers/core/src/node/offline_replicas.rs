//! Offline replicas: tells the controller which replicas of this broker are on a volume that has failed, is stalled or is full.
//!
//! **Invariants**
//! - The image is compared with the volumes, so a report that is lost or late is corrected.
//! - A stall can end at any time, so a replica is offline for it only while `min.insync.replicas` others are in sync.
//!   A stalled leader cannot serve consumers either, so it needs only one other.
//! - A replica on a full volume is offline while another one is in sync. The last one stays, so that consumers can read.
//!
//! **Not here:** a node whose volumes are all full, which its heartbeat reports.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use chronik_controller::{AlterOfflineReplicas, ApiError, Request, Response};
use chronik_log::{Volume, VolumeHealth};
use chronik_metadata::{MetadataImage, min_isr};
use chronik_types::{Backoff, BrokerEpoch, BrokerId, Monotonic, TopicPartition};

use crate::Core;
use crate::controller::ControllerError;

const CHECK_INTERVAL: Duration = Duration::from_millis(500);
const TIMEOUT: Duration = Duration::from_secs(5);
/// The replicas of a partition often fill their disks at the same time. The leader waits for the reports of its
/// followers, so that it does not hand over to one that is full too.
const FULL_LEADER_DELAY: Duration = Duration::from_millis(1_500);
/// The replicas in one request.
const REPLICAS_MAX: usize = 5_000;

/// What this broker has reported to the controller about its replicas.
#[derive(Default)]
pub struct OfflineReplicas {
    /// The replicas that the controller has as offline, or can still get as such.
    reported: BTreeSet<TopicPartition>,
    /// The time since which a volume is full.
    full_since: Option<Monotonic>,
}

/// The reason why a report must be repeated.
#[derive(Debug, thiserror::Error)]
enum ReportError {
    #[error(transparent)]
    NoResponse(#[from] ControllerError),
    #[error(transparent)]
    Rejected(#[from] ApiError),
    #[error("unexpected response")]
    UnexpectedResponse,
}

impl OfflineReplicas {
    /// Finds the replicas that are offline in the image. Visits all partitions.
    pub fn find(core: &Core) -> Self {
        let image = core.image();
        let me = core.options.node_id;
        let marked =
            image.partitions().filter(|(_, _, state)| state.offline_replicas().contains(&me));
        Self {
            full_since: None,
            reported: marked
                .map(|(topic, partition, _)| TopicPartition { topic_id: topic.id, partition })
                .collect(),
        }
    }

    /// Reports the differences until the controller has accepted all.
    pub async fn report(&mut self, core: &Arc<Core>) {
        let mut retry =
            core.retry("report its offline replicas", Backoff::new(CHECK_INTERVAL, TIMEOUT));
        loop {
            let own = Arc::clone(core);
            let mut reported = std::mem::take(&mut self.reported);
            let hands_over =
                self.full_since.is_some_and(|at| core.now().since(at) >= FULL_LEADER_DELAY);
            let changes;
            (changes, self.reported) = chronik_env::blocking(move || {
                (differences(&own, &mut reported, hands_over), reported)
            })
            .await;

            match send(core, &changes).await {
                Ok(()) => return,
                Err(reason) => retry.failed(reason).await,
            }
        }
    }
}

/// Runs until the node stops.
pub async fn run(core: Arc<Core>) {
    let mut replicas = OfflineReplicas::find(&core);
    let mut checked = None;
    replicas.report(&core).await;

    while core.options.log_dirs.len() > 1 {
        tokio::time::sleep(CHECK_INTERVAL).await;
        let volumes = core.storage.volumes();
        let faults: Vec<_> =
            volumes.iter().map(|volume| (volume.health(), volume.failure())).collect();
        let has_full_volume = !full_volumes(&core).is_empty();
        replicas.full_since = has_full_volume.then(|| replicas.full_since.unwrap_or(core.now()));
        let has_faults = has_full_volume
            || faults.iter().any(|fault| *fault != (VolumeHealth::Working, None))
            || !core.storage.missing_volumes().is_empty();

        let state = Some((faults, has_full_volume, core.committed.borrow().end()));
        // A replica can get its log without a change of the image.
        if has_faults || (!replicas.reported.is_empty() && state != checked) {
            replicas.report(&core).await;
        }
        checked = state;
    }
}

/// The full volumes of a node that still has space on another one.
fn full_volumes(core: &Core) -> Vec<Volume> {
    let online = core.storage.volumes().into_iter().filter(|volume| !volume.is_offline());
    let (full, others): (Vec<_>, Vec<_>) = online.partition(Volume::was_full);
    if others.is_empty() { Vec::new() } else { full }
}

/// The replicas that the image must show as offline. With `hands_over`, leaders on a full volume are among them.
fn offline(core: &Core, image: &MetadataImage, hands_over: bool) -> BTreeSet<TopicPartition> {
    let storage = &core.storage;
    let me = core.options.node_id;
    let missing = storage.missing_volumes().into_iter().filter_map(|missing| missing.partitions);
    let mut offline = BTreeSet::new();
    for partitions in missing {
        offline.extend(partitions.iter());
    }

    let is_spare = |tp: &TopicPartition| {
        image.topic(tp.topic_id).zip(image.partition(*tp)).is_some_and(|(topic, state)| {
            let configured = core.partitions.settings_of(image, topic).min_isr;
            let needed = min_isr::minimum(configured, state);
            state.isr.iter().filter(|member| **member != me).count() >= needed
        })
    };
    // A leader that has handed over stays offline until the stall ends, so no election returns the partition to it.
    let has_successor = |tp: &TopicPartition| {
        image.partition(*tp).is_some_and(|state| {
            let is_in_sync_follower = state.leader != me && state.isr.contains(&me);
            let can_lead = |member: &BrokerId| *member != me && image.accepts_records(*member);
            !is_in_sync_follower && state.isr.iter().any(can_lead)
        })
    };
    for volume in storage.volumes().iter().skip(1) {
        if volume.failure().is_some() {
            offline.extend(storage.partitions_on(volume));
        } else if volume.health() == VolumeHealth::Stalled {
            let stalled = storage.partitions_on(volume).into_iter();
            offline.extend(stalled.filter(|tp| is_spare(tp) || has_successor(tp)));
        } else if volume.health() == VolumeHealth::Recovered {
            offline.extend(storage.partitions_on(volume).into_iter().filter(is_spare));
        }
    }

    let is_replaceable = |tp: &TopicPartition| {
        image.partition(*tp).is_some_and(|state| {
            state.isr.iter().any(|member| *member != me) && (hands_over || state.leader != me)
        })
    };
    for volume in full_volumes(core) {
        offline.extend(storage.partitions_on(&volume).into_iter().filter(is_replaceable));
    }
    offline
}

/// The replicas that the image shows wrongly, each with whether it is offline.
fn differences(
    core: &Core,
    reported: &mut BTreeSet<TopicPartition>,
    hands_over: bool,
) -> Vec<(TopicPartition, bool)> {
    let image = core.image();
    let me = core.options.node_id;
    let offline = offline(core, &image, hands_over);

    let mut changes = Vec::new();
    reported.extend(&offline);
    reported.retain(|tp| {
        let Some(state) = image.partition(*tp).filter(|state| state.replicas.contains(&me)) else {
            return false;
        };
        let is_offline = offline.contains(tp);
        if state.offline_replicas().contains(&me) != is_offline {
            changes.push((*tp, is_offline));
        }
        true
    });
    changes
}

async fn send(core: &Core, changes: &[(TopicPartition, bool)]) -> Result<(), ReportError> {
    for replicas in changes.chunks(REPLICAS_MAX) {
        let request = Request::AlterOfflineReplicas(AlterOfflineReplicas {
            broker_id: core.options.node_id,
            broker_epoch: core.controller.broker_epoch().borrow().unwrap_or(BrokerEpoch::NONE),
            replicas: replicas.to_vec(),
        });
        match core.controller.send(request, core.after(TIMEOUT)).await? {
            Response::AlterOfflineReplicas(result) => result?,
            _ => return Err(ReportError::UnexpectedResponse),
        }

        let offline = replicas.iter().filter(|(_, is_offline)| *is_offline).count();
        tracing::info!(offline, online = replicas.len() - offline, "reported replicas");
    }
    Ok(())
}
