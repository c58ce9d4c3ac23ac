//! Outdated image: a broker that was replaced as a leader, but does not receive or cannot apply that change.
//!
//! ```text
//! heartbeats do not confirm the image ─► ask all nodes ─► one has a newer image, in which this broker is fenced or stalled
//!                                                          └─► clients leave, until this image has the same end
//! ```
//!
//! **Invariants**
//! - Only a committed image of another node is evidence. Without a quorum nothing is committed, so leaders continue.
//! - The roles of partitions do not change, because only the image can give them a new epoch.
//!
//! **Not here:** the requests of clients meanwhile (`request::client_relay`); the confirmation of single leaderships
//! (`partition::leadership`).

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use chronik_peer::{CallError, Message};
use chronik_types::{BrokerId, LeaderEpoch, Monotonic, Offset, TopicPartition};
use futures_util::future::join_all;
use parking_lot::Mutex;
use tokio::sync::watch;

use crate::control::{self, kind};
use crate::{Core, mutations};

/// The time in which a node that is in contact with the controller applies a committed change.
const APPLY_TIME: Duration = Duration::from_millis(100);
/// The protocol version from which [`kind::DESCRIBE_FENCING`] has [`LedEpochs`].
const LED_EPOCHS_VERSION: u32 = 15;

/// Partitions that the sender of a request leads, each with its leader epoch.
pub(crate) type LedEpochs = Vec<(TopicPartition, LeaderEpoch)>;

/// What this broker knows about newer images on other nodes.
#[derive(Default)]
pub struct OutdatedImage {
    /// The time of the last response to a heartbeat, and the end of the controller's image then.
    last_heartbeat: Mutex<(Monotonic, Offset)>,
    /// When this broker last asked each node, and was still active in its image.
    confirmed_at: Mutex<BTreeMap<BrokerId, Monotonic>>,
    evidence: watch::Sender<Option<Evidence>>,
}

#[derive(Clone, Copy)]
struct Evidence {
    /// The highest end of a newer image.
    end: Offset,
    /// The last broker with a newer image that has responded.
    source: Option<BrokerId>,
}

/// The image of a node in which the sender of a request can have lost its leaderships.
#[derive(Clone, Copy, Debug)]
pub struct NewerImage {
    pub end: Offset,
    /// Whether the node can respond to the clients of the sender.
    pub serves_clients: bool,
}

impl OutdatedImage {
    /// Records a response to a heartbeat, from a controller whose image ends at `end`.
    pub fn heartbeat_answered(&self, now: Monotonic, end: Offset) {
        *self.last_heartbeat.lock() = (now, end);
    }

    /// The time of the last response to a heartbeat.
    pub fn answered_at(&self) -> Monotonic {
        self.last_heartbeat.lock().0
    }

    /// A broker with a newer image.
    pub fn source(&self) -> Option<BrokerId> {
        self.evidence.borrow().and_then(|evidence| evidence.source)
    }

    /// Completes when the image next becomes outdated.
    pub async fn begins(&self) {
        let mut evidence = self.evidence.subscribe();
        // The sender is a field, so neither wait fails.
        let _ = evidence.wait_for(Option::is_none).await;
        let _ = evidence.wait_for(Option::is_some).await;
    }
}

impl Core {
    /// Whether this broker knows that its image shows leaderships that it can have lost.
    pub fn is_outdated(&self) -> bool {
        let evidence = *self.outdated_image.evidence.borrow();
        evidence.is_some_and(|evidence| self.committed.borrow().end() < evidence.end)
    }

    /// Whether the controller has responded to a heartbeat so recently that it has not fenced this broker since.
    pub fn has_recent_heartbeat(&self) -> bool {
        self.is_recent(self.outdated_image.answered_at())
    }

    /// Whether `node` has just confirmed that it has not replaced this broker. Nodes are asked only while heartbeats fail.
    pub fn is_confirmed_by(&self, node: BrokerId) -> bool {
        let confirmed_at = self.outdated_image.confirmed_at.lock().get(&node).copied();
        confirmed_at.is_some_and(|at| self.is_recent(at))
    }

    /// A new controller fences a silent broker after half of the session timeout.
    fn is_recent(&self, time: Monotonic) -> bool {
        self.now().since(time) < self.options.cluster.session_timeout / 2
    }
}

/// Compares the image with those of the other nodes whenever it is in doubt, until the node stops.
pub async fn run(core: Arc<Core>) {
    let state = &core.outdated_image;
    let interval = core.options.cluster.heartbeat_interval;
    loop {
        let pause = tokio::time::sleep(interval / 2);
        let (answered_at, controller_end) = *state.last_heartbeat.lock();
        let age = core.now().since(answered_at);
        let is_behind = age > APPLY_TIME && core.committed.borrow().end() < controller_end;
        if (is_behind || age > 2 * interval || core.is_outdated())
            && !mutations::lead_with_outdated_image()
        {
            let members = core.metadata.members().into_iter().map(|member| member.node_id);
            let others = members.filter(|node| *node != core.options.node_id);
            join_all(others.map(|node| compare(&core, node, interval))).await;
        }

        if !core.is_outdated()
            && state.evidence.send_if_modified(|evidence| evidence.take().is_some())
        {
            tracing::info!("the metadata image has caught up; serving clients again");
        }
        pause.await;
    }
}

/// Asks `node` whether this broker is replaced in its image, and keeps that as evidence unless this image follows soon.
async fn compare(core: &Core, node: BrokerId, timeout: Duration) {
    let asked_at = core.now();
    let Ok(newer) = ask(core, node, &LedEpochs::new(), core.after(timeout)).await else { return };
    let Some(NewerImage { end, serves_clients }) = newer else {
        core.outdated_image.confirmed_at.lock().insert(node, asked_at);
        return;
    };

    let mut committed = core.committed.clone();
    let applied = committed.wait_for(|committed| committed.end() >= end);
    if tokio::time::timeout(APPLY_TIME, applied).await.is_ok() {
        return;
    }

    core.outdated_image.evidence.send_modify(|evidence| {
        if evidence.is_none() {
            tracing::warn!(
                %node,
                "another node has newer metadata, in which this broker is replaced; \
                 sending clients to other brokers"
            );
        }
        let evidence = evidence.get_or_insert(Evidence { end, source: None });
        evidence.end = evidence.end.max(end);
        if serves_clients {
            evidence.source = Some(node);
        }
    });
}

/// The image of `node`, if this broker is replaced in it: as a whole, or in one of the partitions `led`.
pub(crate) async fn ask(
    core: &Core,
    node: BrokerId,
    led: &LedEpochs,
    deadline: Monotonic,
) -> Result<Option<NewerImage>, CallError> {
    let request = |version| match version >= LED_EPOCHS_VERSION {
        true => control::encode(kind::DESCRIBE_FENCING, led, version),
        false => control::encode(kind::DESCRIBE_FENCING, &(), version),
    };
    let reply = core.call_with(node, request, deadline).await?;
    control::decode_response(kind::FENCING, &reply)
        .map_err(|error| CallError::Unknown(error.to_string()))
}

/// Handles [`kind::DESCRIBE_FENCING`]; `None` if the message is malformed.
pub fn describe(core: &Core, from: BrokerId, request: &Message) -> Option<Message> {
    let led: LedEpochs = match request.version >= LED_EPOCHS_VERSION {
        true => control::decode_request(kind::DESCRIBE_FENCING, request).ok()?,
        false => Vec::new(),
    };

    let is_current = !core.is_outdated();
    let committed = core.committed.borrow();
    let image = &committed.image;
    let is_fenced =
        image.broker(from).is_none_or(|sender| !sender.is_active() || sender.disk_stalled);
    let has_later_epoch = |(tp, epoch): &(TopicPartition, LeaderEpoch)| {
        image.partition(*tp).is_some_and(|state| state.leader_epoch > *epoch)
    };
    let is_replaced = is_fenced || led.iter().any(has_later_epoch);

    let serves_clients = is_current && image.is_active(core.options.node_id);
    let newer = is_replaced.then(|| NewerImage { end: committed.end(), serves_clients });
    Some(control::encode(kind::FENCING, &newer, request.version))
}
