//! Rounds of uploads: one task reads the records of all store streams of this leader, and puts them into one object.
//!
//! ```text
//! sessions ─► round ─► upload (a task of its own) ─► succeeded: StoredData ─┬─► store stream of each follower
//!                                                 └► failed:    Data ───────┘
//! ```
//!
//! **Invariants**
//! - Uploads overlap, but each stream sends its messages in the order of the rounds.
//! - A round never waits for the store or for a follower. A follower without credit is left out.

use std::sync::Arc;
use std::time::Duration;

use chronik_peer::Message;
use chronik_replication::ToFollower;
use chronik_replication::store::{
    FollowerRange, ObjectId, ObjectLayout, ObjectRange, StoreTraffic,
};
use tokio::sync::oneshot;

use crate::Core;
use crate::replication::codec::to_follower;
use crate::replication::leader::follower_session::FollowerSession;
use crate::replication::leader::push;
use crate::replication::leader::store_reads::RoundReads;
use crate::replication::store_route::ReplicationObjects;

/// The time between two rounds. It limits the requests to the store, which cost the same for any size.
const ROUND_INTERVAL: Duration = Duration::from_millis(250);
/// The bytes for all followers together in one round. Two followers share their records, so the object then has 8 MiB.
const ROUND_BYTES_MAX: u64 = 16 << 20;
/// The bytes for one follower in one round. It must download them within its time limit.
const FOLLOWER_BYTES_MAX: u64 = 8 << 20;

/// The records of one round for one follower.
pub(crate) struct UploadingRecords {
    range: FollowerRange,
    /// Gets the object if the upload succeeds, and is dropped otherwise.
    uploaded: oneshot::Receiver<ObjectId>,
}

impl UploadingRecords {
    /// Waits for the upload. The message names the object, or else has the records itself.
    pub(super) async fn into_message(self, core: &Core, session: &FollowerSession) -> Message {
        let (data, payload) = push::head_and_payload(self.range.records);
        match self.uploaded.await {
            // The checksum is that of this follower's own records, so it would also reveal a wrong layout.
            Ok(object) if session.reads_store() => {
                core.replication.store.count_sent_through_store(data.payload_bytes());
                let range = ObjectRange::of(object, self.range.start, &payload);
                to_follower(&ToFollower::StoredData(data, range), Vec::new())
            }
            Ok(_) | Err(_) => {
                core.replication.store.count_sent_directly(data.payload_bytes());
                push::direct_data(core, session, data, payload)
            }
        }
    }
}

/// What a round has found.
enum Round {
    Empty,
    Uploading,
    /// It has reached its size, so more records are waiting.
    Full,
}

/// Runs for as long as the broker runs, if it has a route through a store.
pub(crate) async fn run(core: &Core) {
    let Some(objects) = core.replication.store.objects() else { return };
    tokio::join!(measure_traffic(core, &**objects), run_rounds(core, objects));
}

async fn measure_traffic(core: &Core, objects: &dyn ReplicationObjects) {
    let mut traffic = StoreTraffic::new(objects.traffic_limits(), core.now());
    loop {
        tokio::time::sleep(traffic.next_measurement().since(core.now())).await;
        core.replication.store.measure_traffic(|bytes| traffic.on_measured(core.now(), bytes));
    }
}

async fn run_rounds(core: &Core, objects: &Arc<dyn ReplicationObjects>) {
    loop {
        let next_round = core.after(ROUND_INTERVAL);
        match round(core, objects).await {
            Round::Empty => core.replication.leader.store_records.notified().await,
            Round::Uploading => tokio::time::sleep(next_round.since(core.now())).await,
            Round::Full => tokio::task::yield_now().await,
        }
    }
}

async fn round(core: &Core, objects: &Arc<dyn ReplicationObjects>) -> Round {
    let mut sessions = core.replication.leader.sessions();
    sessions.retain(|session| session.has_store_stream());

    // The followers with the first turn could otherwise fill each object.
    let share = ROUND_BYTES_MAX.checked_div(sessions.len() as u64).unwrap_or(0);
    let bytes_max = share.min(FOLLOWER_BYTES_MAX);
    let mut reads = RoundReads::new(core);
    let mut is_full = false;
    let mut receivers = Vec::new();
    let mut records = Vec::new();
    for session in sessions {
        let data = reads.read(&session, bytes_max).await;
        is_full |= data.bytes >= bytes_max;
        if !data.records.is_empty() {
            receivers.push(session);
            records.push(data.records);
        }
    }
    if receivers.is_empty() {
        return Round::Empty;
    }

    let ObjectLayout { chunks, ranges } = ObjectLayout::new(records);
    let mut waiting = Vec::new();
    for (session, range) in receivers.into_iter().zip(ranges) {
        let (sender, uploaded) = oneshot::channel();
        session.send_stored(UploadingRecords { range, uploaded });
        waiting.push(sender);
    }

    core.replication.store.on_upload(core.now());
    let objects = Arc::clone(objects);
    core.spawn(async move {
        let Some(object) = objects.upload(chunks).await else { return };
        for stream in waiting {
            // The session can have ended.
            let _ = stream.send(object);
        }
    });
    if is_full { Round::Full } else { Round::Uploading }
}
