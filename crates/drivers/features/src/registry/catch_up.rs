//! Current reads: waits until the image has all records that were committed at the time of the call.
//!
//! ```text
//! active controller: the committed metadata ─► leader in that metadata: last stable offset ─► reader
//! ```
//!
//! The first step is needed because the metadata of this node can lack the topic, or name a leader that is cut off
//! and does not know of its successor.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use chronik_controller::{CreateAcls, Request};
use chronik_types::{ErrorCode, TopicId};
use tokio::sync::Mutex;

use super::messages::{LogPrefix, SchemaBatches, Source};
use super::reader::Replayed;
use crate::mutations;
use crate::registry::Registry;

/// The longest wait for a current image.
const TIMEOUT: Duration = Duration::from_secs(1);
/// The wait before a question is repeated.
const BACKOFF: Duration = Duration::from_millis(20);

/// The questions of a node for the end of the log. One is asked at a time, and serves all who waited before it began.
#[derive(Default)]
pub(super) struct Questions {
    begun: AtomicU64,
    last: Mutex<Answer>,
}

/// The result of a question that has succeeded.
#[derive(Default)]
struct Answer {
    /// The number of the question, counted from 1.
    question: u64,
    /// `None` if there is no topic.
    end: Option<SchemaBatches>,
}

/// A current image; `None` if there is none in time.
pub async fn catch_up(registry: &Registry) -> Option<Arc<Replayed>> {
    if mutations::skip_schema_catch_up() {
        return Some(registry.replayed());
    }

    let current = async {
        let Some(end) = log_end(registry).await else {
            return Arc::new(Replayed::new(TopicId::default()));
        };
        let is_current = |now: &Replayed| {
            now.prefix.topic_id == end.read.topic_id
                && now.prefix.end >= end.stable_end
                // After an unclean election, the image can have records that the log has lost.
                && now.leader.is_some_and(|leader| leader.leader_epoch >= end.leader_epoch)
        };
        registry.wait_for(is_current).await
    };
    tokio::time::timeout(TIMEOUT, current).await.ok()
}

/// The offsets of the log at a time after the call; `None` if there is no topic. Repeats until it succeeds.
pub(super) async fn log_end(registry: &Registry) -> Option<SchemaBatches> {
    let questions = &registry.questions;
    let earlier = questions.begun.load(Ordering::SeqCst);
    let mut last = questions.last.lock().await;
    // The answer to a question that began before this call can lack records that were committed since.
    while last.question <= earlier {
        let number = questions.begun.fetch_add(1, Ordering::SeqCst) + 1;
        match ask(registry).await {
            Ok(end) => *last = Answer { question: number, end },
            Err(_) => tokio::time::sleep(BACKOFF).await,
        }
    }
    last.end
}

async fn ask(registry: &Registry) -> Result<Option<SchemaBatches>, ErrorCode> {
    if !mutations::trust_local_schema_leader() {
        // This request changes nothing. Like any other, it requires the lease of the active controller, and returns
        // when this node has applied all metadata that was committed before.
        let nothing = Request::CreateAcls(CreateAcls::default());
        let sent = registry.core.controller.send(nothing, registry.core.after(TIMEOUT));
        sent.await.map_err(|_| ErrorCode::RequestTimedOut)?;
    }

    let Some(source) = Source::current(registry) else { return Ok(None) };
    let (end, _) = source.read(registry, LogPrefix::empty(source.topic_id), 0, false).await?;
    if end.is_current { Ok(Some(end)) } else { Err(ErrorCode::OffsetNotAvailable) }
}
