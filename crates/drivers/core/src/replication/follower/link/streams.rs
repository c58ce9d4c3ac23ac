//! The streams of one session with a leader, and their windows.

use std::sync::Arc;
use std::time::Duration;

use chronik_peer::{Channel, PeerStream, StreamClosed, StreamSender};
use chronik_replication::{OpenRequest, StreamKind, ToFollower, ToLeader};
use chronik_types::BrokerEpoch;

use crate::Core;
use crate::replication::codec::{from_leader, to_leader};
use crate::replication::follower::downloads::Downloads;
use crate::replication::follower::leader_stream::{LeaderStream, MessageSource, Received};
use crate::replication::follower::link::{Link, SessionEnd};
use crate::replication::store_route::store_window;

/// The maximum number of bytes in flight on the live stream.
const LIVE_WINDOW: u64 = 8 << 20;
/// The maximum number of bytes in flight on the catch-up stream.
const CATCH_UP_WINDOW: u64 = 4 << 20;
/// The time limit for opening one stream.
const OPEN_TIMEOUT: Duration = Duration::from_secs(5);

/// Both directions of one stream.
pub(super) struct Stream {
    pub incoming: LeaderStream,
    sender: StreamSender,
}

/// The streams of a session.
pub(super) struct Streams {
    pub live: Stream,
    pub catch_up: Stream,
    /// `None` if this broker has no route through a store.
    pub store: Option<Stream>,
}

impl Streams {
    /// Sends a message on the live stream.
    pub async fn send(&mut self, message: &ToLeader) -> Result<(), StreamClosed> {
        self.live.sender.send(to_leader(message)).await
    }

    /// Counts `bytes` of a stream that were appended or dropped, and grants the leader credit when that is due.
    pub async fn on_consumed(&mut self, kind: StreamKind, bytes: u64) -> Result<(), StreamClosed> {
        let stream = match kind {
            StreamKind::Live => &mut self.live,
            StreamKind::CatchUp => &mut self.catch_up,
            StreamKind::Store => self.store.as_mut().ok_or(StreamClosed)?,
        };
        match stream.incoming.window.on_consumed(bytes) {
            Some(granted) => stream.sender.send(to_leader(&ToLeader::Credit(granted))).await,
            None => Ok(()),
        }
    }
}

/// The next message of a stream. Never completes without a stream.
pub(super) async fn next_of(stream: Option<&mut Stream>, core: &Core) -> Received {
    match stream {
        Some(stream) => stream.incoming.next(core).await,
        None => std::future::pending().await,
    }
}

impl Link {
    pub(super) async fn open_streams(
        &mut self,
        broker_epoch: BrokerEpoch,
    ) -> Result<Streams, SessionEnd> {
        let core = Arc::clone(&self.core);
        let session = core.env.rng.u64();
        let open = |stream, window| OpenRequest { stream, broker_epoch, session, window };
        // A message with the whole window of a direct stream must fit into one append of the journal.
        let append_bytes = u64::from(core.options.journal_file_bytes / 4);
        let with_source = |source, sender, window| Stream {
            incoming: LeaderStream::new(source, window, append_bytes),
            sender,
        };

        let window = LIVE_WINDOW.min(append_bytes);
        let opened = self.open_stream(open(StreamKind::Live, window)).await?;
        let live = with_source(MessageSource::Connection(opened.receiver), opened.sender, window);

        let window = CATCH_UP_WINDOW.min(append_bytes);
        let opened = self.open_stream(open(StreamKind::CatchUp, window)).await?;
        let catch_up =
            with_source(MessageSource::Connection(opened.receiver), opened.sender, window);

        let Some(objects) = core.replication.store.objects() else {
            return Ok(Streams { live, catch_up, store: None });
        };
        let window = store_window(&core);
        let opened = self.open_stream(open(StreamKind::Store, window)).await?;
        let downloads =
            Downloads::start(&core, Arc::clone(objects), self.inbox.leader, opened.receiver);
        let store = with_source(MessageSource::Store(downloads), opened.sender, window);
        Ok(Streams { live, catch_up, store: Some(store) })
    }

    async fn open_stream(&mut self, request: OpenRequest) -> Result<PeerStream, SessionEnd> {
        let core = &self.core;
        let channel = match request.stream {
            StreamKind::Live | StreamKind::Store => Channel::Live,
            StreamKind::CatchUp => Channel::CatchUp,
        };
        let deadline = core.after(OPEN_TIMEOUT);
        let peers = &core.replication.links.peers;
        let open = to_leader(&ToLeader::Open(request));
        let mut stream = peers.open(self.inbox.leader, channel, open, deadline).await?;
        let first = stream.receiver.next().await.ok_or(SessionEnd::Closed)?;
        match from_leader(&first)? {
            ToFollower::Opened(_) => Ok(stream),
            _ => Err(SessionEnd::Unexpected),
        }
    }
}
