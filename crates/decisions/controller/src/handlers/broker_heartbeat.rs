//! BrokerHeartbeat: renews the session of a broker; unfences, fences and stops it on request.

use chronik_metadata::MetadataImage;
use chronik_metadata::record::{BrokerIdAndEpoch, Change};
use chronik_types::{BrokerEpoch, BrokerId, ErrorCode, Monotonic};

use crate::broker_lifecycle::{check_epoch, fence, move_leaderships_away, unfence};
use crate::default_min_isr;
use crate::disk_faults;
use crate::error::ApiError;
use crate::file_settings::FileSettings;
use crate::internal_topics::growth;
use crate::metadata_update::MetadataUpdate;
use crate::options::Options;
use crate::outage;
use crate::sessions::Sessions;
use crate::slow_disks;

/// Heartbeat of a broker.
#[derive(Clone, Copy, Debug)]
pub struct BrokerHeartbeat {
    /// The broker.
    pub broker_id: BrokerId,
    /// The epoch of its registration.
    pub broker_epoch: BrokerEpoch,
    /// Whether the metadata image of the broker is current, so that it can be unfenced.
    pub is_caught_up: bool,
    /// Whether the broker requests to be, or stay, fenced.
    pub wants_fence: bool,
    /// Whether the broker requests a controlled shutdown.
    pub wants_shutdown: bool,
    /// Whether all volumes of the broker are full.
    pub disk_full: bool,
    /// Whether a disk of the broker does not complete writes.
    pub disk_stalled: bool,
    /// Whether such a stall has ended only recently, so that the broker should not get partitions yet.
    pub disk_was_stalled: bool,
    /// Whether the broker starts after an unclean shutdown.
    pub has_crashed: bool,
    /// Whether all data directories of the broker are cordoned.
    pub cordoned: bool,
    /// Whether a data directory of the broker ignores the case of names.
    pub ignores_case: bool,
    /// The recent time of a write with its sync, on the slowest volume.
    pub sync_micros: Option<u64>,
    /// Whether that time has been above [`crate::SLOW_SYNC_TIME`] for seconds, also without bulk writes.
    pub disk_slow: bool,
    /// The settings for replicas in the file of the broker. Set from [`crate::CURRENT_LEVEL`] on.
    pub file: Option<FileSettings>,
}

impl BrokerHeartbeat {
    /// The heartbeat of a broker that has caught up, requests nothing and has working disks.
    #[must_use]
    pub fn new(broker_id: BrokerId, broker_epoch: BrokerEpoch) -> Self {
        Self {
            broker_id,
            broker_epoch,
            is_caught_up: true,
            wants_fence: false,
            wants_shutdown: false,
            disk_full: false,
            disk_stalled: false,
            disk_was_stalled: false,
            has_crashed: false,
            cordoned: false,
            ignores_case: false,
            sync_micros: None,
            disk_slow: false,
            file: None,
        }
    }
}

/// Response to a heartbeat.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct BrokerHeartbeatReply {
    /// The value from the heartbeat.
    pub is_caught_up: bool,
    /// Whether the broker is fenced.
    pub is_fenced: bool,
    /// Whether the broker can stop.
    pub should_shut_down: bool,
}

/// Handles BrokerHeartbeat.
pub(super) fn handle(
    options: &Options,
    sessions: &mut Sessions,
    update: &mut MetadataUpdate,
    now: Monotonic,
    request: BrokerHeartbeat,
) -> Result<BrokerHeartbeatReply, ApiError> {
    let (id, epoch) = (request.broker_id, request.broker_epoch);
    check_epoch(update.image(), id, epoch)?;
    sessions.touch(id, epoch, now);
    let Some(broker) = update.image().broker(id).cloned() else {
        return Err(ApiError::bare(ErrorCode::BrokerIdNotRegistered));
    };

    sessions.expected_brokers.on_heartbeat(now);
    if let Some(file) = request.file {
        sessions.files.report(id, file);
        default_min_isr::follow_files(options, &sessions.files, update);
        growth::add_replicas(options, &sessions.files, update);
    }

    let stops = request.wants_shutdown || broker.in_controlled_shutdown;
    let leaves_partitions =
        stops || request.wants_fence || request.disk_full || request.disk_stalled;
    let awaits_unheard =
        leaves_partitions && !outage::can_hand_over(update.image(), sessions, now, id);
    if awaits_unheard || (stops && sessions.slow_disks.recall_for_stop(options, update, now, id)) {
        // A later heartbeat has the same request.
        return Ok(BrokerHeartbeatReply {
            is_caught_up: request.is_caught_up,
            is_fenced: broker.fenced,
            should_shut_down: false,
        });
    }

    let mut should_shut_down = false;
    if broker.fenced {
        should_shut_down = stops;
        if !stops && !request.wants_fence && request.is_caught_up {
            unfence(options, update, id, epoch, request.has_crashed);
        }
    } else if stops {
        let event = BrokerIdAndEpoch { broker_id: id.0, broker_epoch: epoch.0 };
        let stop = Change::BrokerInControlledShutdown(event);
        if has_leaderships_to_move(update.image(), id) {
            // The broker can stop after the commit: its next heartbeat then finds no leadership to move.
            update.push(stop);
            move_leaderships_away(options, update, &[id]);
        } else {
            // No other broker can lead the remaining partitions; they are unavailable until this one
            // restarts.
            fence(options, update, &[id]);
            update.push_all((!broker.in_controlled_shutdown).then_some(stop));
            should_shut_down = true;
        }
    } else if request.wants_fence {
        fence(options, update, &[id]);
    }
    disk_faults::apply(options, &mut sessions.disk_checks, update, &request);
    slow_disks::apply(options, sessions, update, now, &request);
    let is_fenced = update.image().broker(id).is_none_or(|broker| broker.fenced);
    Ok(BrokerHeartbeatReply { is_caught_up: request.is_caught_up, is_fenced, should_shut_down })
}

/// Whether another broker can take over a partition of this leader.
fn has_leaderships_to_move(image: &MetadataImage, id: BrokerId) -> bool {
    image.partitions().any(|(_, _, partition)| {
        let other = |member: &BrokerId| *member != id && image.is_active(*member);
        partition.leader == id && partition.isr.iter().any(other)
    })
}
