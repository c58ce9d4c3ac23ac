//! Leader end of the streams of a follower.
//!
//! ```text
//! live:      Open ─► Opened ─► Subscribe, Acks, Unsubscribe, Credit ─►   ◄─ Subscribed, Data, Watermarks, Ended
//! catch-up:  Open ─► Opened ─► Credit ─►                                 ◄─ Data
//! store:     Open ─► Opened ─► Credit ─►                                 ◄─ StoredData, Data
//! ```
//!
//! **Invariants**
//! - A follower has one session, which starts and ends with its live stream. A new session closes the
//!   previous one before it processes requests.
//! - Messages are received independently of sending, so a full stream does not delay acknowledgements.
//!
//! **Not here:** responses to subscriptions (`subscribe`), records (`push`).

use std::sync::Arc;
use std::time::Duration;

use chronik_peer::{Message, PeerStream, StreamClosed, StreamReceiver, StreamSender};
use chronik_replication::{
    DecodeError, OpenRequest, OpenResponse, PartitionPause, StreamKind, ToFollower, ToLeader,
};
use chronik_types::{BrokerEpoch, BrokerId, Monotonic};
use tokio::sync::mpsc;

use crate::Core;
use crate::replication::codec::{from_follower, to_follower};
use crate::replication::leader::follower_session::FollowerSession;
use crate::replication::leader::store_rounds::UploadingRecords;
use crate::replication::leader::{push, subscribe};

/// The maximum number of bytes in flight on one stream to a follower.
pub(crate) const WINDOW_MAX: u64 = 64 << 20;
/// The delay of a high watermark, so that it can be sent with the next records, or with those of other partitions.
/// Without it, a partition that is written one record at a time would need an extra message for each record.
const WATERMARK_DELAY: Duration = Duration::from_millis(20);
/// The same if consumers read from followers, because they wait for that message.
const WATERMARK_DELAY_WITH_READERS: Duration = Duration::from_millis(2);
/// The maximum number of subscription responses in one message.
const RESPONSES_MAX: usize = 4_096;

/// The reason why a stream ended.
#[derive(Debug, thiserror::Error)]
enum StreamEnd {
    #[error("closed")]
    Closed,
    #[error(transparent)]
    Decode(#[from] DecodeError),
    #[error("unexpected message")]
    Unexpected,
    #[error("replaced by another session of the follower")]
    Replaced,
}

impl From<StreamClosed> for StreamEnd {
    fn from(_: StreamClosed) -> Self {
        Self::Closed
    }
}

/// Serves a stream that another broker opened with the message `first`, until it ends.
pub async fn serve(core: Arc<Core>, first: Message, stream: PeerStream) {
    let follower = stream.peer.node_id;
    let end = match from_follower(&first) {
        Ok(ToLeader::Open(open)) => match open.stream {
            StreamKind::Live => live(&core, follower, open, stream).await,
            StreamKind::CatchUp => catch_up(&core, follower, open, stream).await,
            StreamKind::Store => store(&core, follower, open, stream).await,
        },
        Ok(_) => StreamEnd::Unexpected,
        Err(error) => error.into(),
    };
    tracing::debug!(%follower, reason = %end, "follower stream ended");
}

async fn live(
    core: &Arc<Core>,
    follower: BrokerId,
    open: OpenRequest,
    mut stream: PeerStream,
) -> StreamEnd {
    if stream.sender.send(opened(core)).await.is_err() {
        return StreamEnd::Closed;
    }
    let open = OpenRequest { window: open.window.min(WINDOW_MAX), ..open };
    let store_records = Arc::clone(&core.replication.leader.store_records);
    let session = FollowerSession::new(follower, open, store_records);
    let session = Arc::new(session);
    if let Some(earlier) = core.replication.leader.add_session(&session) {
        close(core, &earlier);
    }
    tracing::info!(%follower, broker_epoch = %open.broker_epoch, "follower connected");
    let end = tokio::select! {
        biased;
        end = receive_live(core, &session, stream.receiver) => end,
        end = send_live(core, &session, stream.sender) => end,
    };
    core.replication.leader.remove_session(&session);
    close(core, &session);
    tracing::info!(%follower, reason = %end, "follower disconnected");
    end
}

async fn catch_up(
    core: &Arc<Core>,
    follower: BrokerId,
    open: OpenRequest,
    mut stream: PeerStream,
) -> StreamEnd {
    let session = core.replication.leader.session(follower);
    let Some(session) = session.filter(|session| session.id == open.session) else {
        return StreamEnd::Replaced;
    };
    if stream.sender.send(opened(core)).await.is_err() {
        return StreamEnd::Closed;
    }
    session.open_catch_up(open.window.min(WINDOW_MAX));
    tokio::select! {
        biased;
        end = receive_credit(&session, StreamKind::CatchUp, stream.receiver) => end,
        end = send_catch_up(core, &session, stream.sender) => end,
    }
}

async fn store(
    core: &Core,
    follower: BrokerId,
    open: OpenRequest,
    mut stream: PeerStream,
) -> StreamEnd {
    let session = core.replication.leader.session(follower);
    let Some(session) = session.filter(|session| session.id == open.session) else {
        return StreamEnd::Replaced;
    };
    let window = open.window.min(WINDOW_MAX);
    let Some(queue) = session.open_store(window) else { return StreamEnd::Unexpected };
    if stream.sender.send(opened(core)).await.is_err() {
        return StreamEnd::Closed;
    }
    tokio::select! {
        biased;
        end = receive_credit(&session, StreamKind::Store, stream.receiver) => end,
        end = send_stored(core, &session, queue, stream.sender) => end,
    }
}

fn opened(core: &Core) -> Message {
    let me = core.options.node_id;
    let epoch = core.committed.borrow().image.broker(me).map(|broker| broker.epoch);
    let broker_epoch = epoch.unwrap_or(BrokerEpoch::NONE);
    to_follower(&ToFollower::Opened(OpenResponse { broker_epoch }), Vec::new())
}

/// Closes a session and notifies the partitions that it was subscribed to.
fn close(core: &Core, session: &FollowerSession) {
    for (tp, subscription) in session.close() {
        if let Some(partition) = core.partitions.opened(tp) {
            partition
                .update_leader(|leader| leader.on_unsubscribed(session.follower, subscription));
        }
    }
}

async fn receive_live(
    core: &Arc<Core>,
    session: &Arc<FollowerSession>,
    mut receiver: StreamReceiver,
) -> StreamEnd {
    loop {
        let message = tokio::select! {
            biased;
            retrying = session.retried() => {
                subscribe::subscribe(core, session, &retrying).await;
                continue;
            }
            message = receiver.next() => message,
        };
        let Some(message) = message else { return StreamEnd::Closed };
        match from_follower(&message) {
            Ok(ToLeader::Acks(acks)) => {
                for ack in &acks {
                    if let Some(partition) = core.partitions.opened(ack.tp) {
                        let log = &partition.log;
                        partition.update_leader(|leader| leader.on_ack(session, ack, log));
                    }
                    tokio::task::coop::consume_budget().await;
                }
            }
            Ok(ToLeader::Subscribe(requests)) => {
                subscribe::subscribe(core, session, &requests).await;
            }
            Ok(ToLeader::Unsubscribe(ended)) => {
                for part in ended {
                    if session.unsubscribe(part.tp, part.subscription)
                        && let Some(partition) = core.partitions.opened(part.tp)
                    {
                        partition.update_leader(|leader| {
                            leader.on_unsubscribed(session.follower, part.subscription)
                        });
                    }
                }
            }
            Ok(ToLeader::Credit(bytes)) => session.grant(StreamKind::Live, bytes),
            Ok(ToLeader::Pause(paused)) => {
                let now = core.now();
                for PartitionPause { tp, subscription, millis } in paused {
                    let until = now.after(Duration::from_millis(millis.into()));
                    session.pause(&core.env.clock, tp, subscription, until);
                }
            }
            Ok(ToLeader::ThrottleGrant(grant)) => {
                let session = Arc::clone(session);
                let clock = Arc::clone(&core.env.clock);
                tokio::spawn(async move { session.on_throttle_grant(&*clock, grant).await });
            }
            Ok(ToLeader::ReadsStore(reads_store)) => session.set_reads_store(reads_store),
            Ok(ToLeader::Open(_)) => return StreamEnd::Unexpected,
            Err(error) => return error.into(),
        }
    }
}

async fn receive_credit(
    session: &FollowerSession,
    kind: StreamKind,
    mut receiver: StreamReceiver,
) -> StreamEnd {
    loop {
        let Some(message) = receiver.next().await else { return StreamEnd::Closed };
        match from_follower(&message) {
            Ok(ToLeader::Credit(bytes)) => session.grant(kind, bytes),
            Ok(_) => return StreamEnd::Unexpected,
            Err(error) => return error.into(),
        }
    }
}

async fn send_live(
    core: &Core,
    session: &Arc<FollowerSession>,
    mut sender: StreamSender,
) -> StreamEnd {
    let mut watermarks_due = None;
    loop {
        if session.is_closed() {
            return StreamEnd::Replaced;
        }
        if let Err(end) = send_control_messages(session, &mut sender).await {
            return end;
        }
        let message = match push::live_data(core, session) {
            Some(data) => Some(data),
            None => due_watermarks(core, session, &mut watermarks_due),
        };
        match (message, watermarks_due) {
            (Some(message), _) => {
                if sender.send(message).await.is_err() {
                    return StreamEnd::Closed;
                }
            }
            (None, None) => session.woken(StreamKind::Live).await,
            (None, Some(due)) => {
                let _ = core.until(due, session.woken(StreamKind::Live)).await;
            }
        }
    }
}

/// The next message with watermarks, after [`WATERMARK_DELAY`]. `due` is the end of the current delay.
fn due_watermarks(
    core: &Core,
    session: &FollowerSession,
    due: &mut Option<Monotonic>,
) -> Option<Message> {
    if !session.has_watermarks() {
        *due = None;
        return None;
    }

    let delay = match core.options.cluster.rack_aware_fetch {
        true => WATERMARK_DELAY_WITH_READERS,
        false => WATERMARK_DELAY,
    };
    let now = core.now();
    if now < *due.get_or_insert(now.after(delay)) {
        return None;
    }
    *due = None;
    push::watermarks(core, session)
}

async fn send_control_messages(
    session: &FollowerSession,
    sender: &mut StreamSender,
) -> Result<(), StreamEnd> {
    let pending = session.take_control_messages();
    for responses in pending.responses.chunks(RESPONSES_MAX) {
        sender.send(to_follower(&ToFollower::Subscribed(responses.to_vec()), Vec::new())).await?;
    }
    if !pending.ended.is_empty() {
        sender.send(to_follower(&ToFollower::Ended(pending.ended), Vec::new())).await?;
    }
    for throttle in pending.throttle_requests {
        sender.send(to_follower(&ToFollower::ThrottleRequest(throttle), Vec::new())).await?;
    }
    Ok(())
}

async fn send_catch_up(
    core: &Core,
    session: &Arc<FollowerSession>,
    mut sender: StreamSender,
) -> StreamEnd {
    loop {
        if session.is_closed() {
            return StreamEnd::Replaced;
        }
        match push::catch_up_data(core, session).await {
            Some(message) => {
                if sender.send(message).await.is_err() {
                    return StreamEnd::Closed;
                }
            }
            None => session.woken(StreamKind::CatchUp).await,
        }
    }
}

/// Runs until the follower closes the stream, which it does when its live stream ends.
async fn send_stored(
    core: &Core,
    session: &FollowerSession,
    mut queue: mpsc::UnboundedReceiver<UploadingRecords>,
    mut sender: StreamSender,
) -> StreamEnd {
    while let Some(records) = queue.recv().await {
        let message = records.into_message(core, session).await;
        if sender.send(message).await.is_err() {
            break;
        }
    }
    StreamEnd::Closed
}
