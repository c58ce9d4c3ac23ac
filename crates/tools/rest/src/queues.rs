//! Queues: share groups with a receipt for each delivery. The partition leaders have the locks.
//!
//! ```text
//!  receive ─► opening: once for a group and topic ─► one leader after the other ─► jobs with receipts
//!                                                       ▲ connections: waits until a leader has some
//!  accept, release, reject, renew ─► the leader that the receipt names
//! ```
//!
//! **Invariants**
//! - Records are locked only for a request that waits for them, because each lock uses up an attempt.
//! - A node keeps nothing that a lock needs. So its stop, or the end of a connection or a token, costs no job.
//! - A receipt is valid for one delivery, and only for its user.

mod connections;
mod depth;
mod jobs;
mod opening;
mod receipt;
mod receive;
mod settle;
mod unconfirmed;

use std::sync::Arc;

use tokio::sync::watch;
use utoipa_axum::{router::OpenApiRouter, routes};

pub(crate) use self::connections::QueueConnections;
use self::opening::OpenQueues;
use crate::Proxy;

/// What the queues of all callers share.
#[derive(Default)]
pub(crate) struct Queues {
    open: OpenQueues,
    /// Each [`jobs::Unsent`] has a receiver.
    unsent: watch::Sender<()>,
}

impl Queues {
    /// Completes when each locked job is with its worker, or back at its leader.
    pub async fn no_unsent_jobs(&self) {
        self.unsent.closed().await;
    }
}

pub(crate) fn routes() -> OpenApiRouter<Arc<Proxy>> {
    OpenApiRouter::default()
        .routes(routes!(depth::count))
        .routes(routes!(receive::records))
        .routes(routes!(settle::accept))
        .routes(routes!(settle::release))
        .routes(routes!(settle::reject))
        .routes(routes!(settle::renew))
}
