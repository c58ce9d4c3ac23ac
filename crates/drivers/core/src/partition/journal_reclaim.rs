//! Journal reclaim: opens the logs that prevent the journal from reusing its oldest file.
//!
//! After a start, a log is opened on first use. Until then its records stay in the journal, which can
//! reuse neither their file nor any later one. An unused topic would eventually fill the journal, so its
//! log is opened when the journal needs the space. If the log cannot be opened because the replica is
//! damaged, a warning is logged before the journal is full.
//!
//! **Invariants**
//! - Records are never dropped to make space.
//! - A log that could not be opened is retried after [`RETRY_INTERVAL`], not earlier.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use chronik_types::{ErrorCode, Monotonic, TopicPartition};

use crate::Core;
use crate::error::RequestError;

/// The interval between two attempts to open a damaged log, and between two warnings.
const RETRY_INTERVAL: Duration = Duration::from_secs(60);
/// The maximum number of logs that a warning lists.
const NAMED_MAX: usize = 10;

/// Opens the logs that block the journal whenever a flush could not free enough space.
pub async fn open_blocking_logs(core: Arc<Core>) {
    let mut damaged = DamagedLogs::default();
    loop {
        core.storage.journal_blocked().await;
        let now = core.now();
        let is_due = damaged.is_due(now);
        let untried = damaged.untried(core.storage.logs_blocking_journal(), now);
        let mut failed = open(&core, untried).await;
        // The image can still be loading. A log whose topic stays unknown is retired as orphaned.
        failed.retain(|(_, refusal)| refusal.code != ErrorCode::UnknownTopicId);
        damaged.logs.extend(failed.iter().map(|(tp, _)| *tp));
        core.has_unopenable_logs.store(!damaged.logs.is_empty(), Ordering::Relaxed);
        if is_due {
            let mut blocking = core.storage.logs_blocking_journal();
            blocking.retain(|tp| damaged.logs.contains(tp));
            if let Some((_, refusal)) = failed.first().filter(|_| !blocking.is_empty()) {
                warn(&core, &blocking, refusal);
                damaged.warned = Some(now);
            }
        }
    }
}

/// Opens logs; returns those that could not be opened.
async fn open(core: &Arc<Core>, logs: Vec<TopicPartition>) -> Vec<(TopicPartition, RequestError)> {
    let core = Arc::clone(core);
    let open = move |tp| core.partitions.replica_by_id(tp).err().map(|refusal| (tp, refusal));
    chronik_env::blocking(move || logs.into_iter().filter_map(open).collect()).await
}

fn warn(core: &Core, blocking: &[TopicPartition], refusal: &RequestError) {
    let image = core.image();
    let name = |tp: &TopicPartition| match image.topic(tp.topic_id) {
        Some(topic) => format!("{}-{}", topic.name, tp.partition),
        None => tp.to_string(),
    };
    let names: Vec<_> = blocking.iter().take(NAMED_MAX).map(name).collect();
    let code = format!("{:?}", refusal.code);
    tracing::warn!(
        partitions = %list(&names, blocking.len()),
        used_bytes = core.storage.stats().journal.used_bytes,
        max_bytes = core.options.journal_max_bytes,
        error = %refusal.message.as_deref().unwrap_or(&code),
        "damaged logs prevent the journal from freeing space; when it is full, this broker refuses all \
         records. Reassign these replicas to other brokers and back, or delete their topics"
    );
}

/// The names as text; `count` is the number of all logs, including those that are not listed.
fn list(names: &[String], count: usize) -> String {
    let names_listed = names.join(", ");
    match count.saturating_sub(names.len()) {
        0 => names_listed,
        more => format!("{names_listed} and {more} more"),
    }
}

/// Logs that could not be opened.
#[derive(Default)]
struct DamagedLogs {
    logs: BTreeSet<TopicPartition>,
    /// When the last warning was logged.
    warned: Option<Monotonic>,
}

impl DamagedLogs {
    fn is_due(&self, now: Monotonic) -> bool {
        self.warned.is_none_or(|warned| now.since(warned) >= RETRY_INTERVAL)
    }

    /// The logs of `blocking` to open now: all of them if a retry is due, otherwise the new ones.
    fn untried(
        &mut self,
        mut blocking: Vec<TopicPartition>,
        now: Monotonic,
    ) -> Vec<TopicPartition> {
        if self.is_due(now) {
            self.logs.clear();
        }
        blocking.retain(|tp| !self.logs.contains(tp));
        blocking
    }
}

#[cfg(test)]
mod tests {
    use chronik_types::TopicId;

    use super::*;

    #[test]
    fn damaged_logs_are_retried_once_a_minute() {
        let at = |seconds| Monotonic::default().after(Duration::from_secs(seconds));
        let log = |partition| TopicPartition { topic_id: TopicId::default(), partition };
        let mut damaged = DamagedLogs::default();
        assert!(damaged.is_due(at(1)));
        assert_eq!(damaged.untried(vec![log(1)], at(1)), [log(1)]);
        damaged.logs.insert(log(1));
        damaged.warned = Some(at(1));
        assert!(!damaged.is_due(at(60)));
        assert_eq!(
            damaged.untried(vec![log(1), log(2)], at(60)),
            [log(2)],
            "new logs are opened immediately"
        );
        assert!(damaged.is_due(at(61)));
        assert_eq!(damaged.untried(vec![log(1), log(2)], at(61)), [log(1), log(2)]);
    }

    #[test]
    fn warning_counts_the_logs_that_it_does_not_list() {
        let names = |count| (0..count).map(|n| format!("t-{n}")).collect::<Vec<_>>();
        assert_eq!(list(&names(2), 2), "t-0, t-1");
        assert_eq!(list(&names(2), 34), "t-0, t-1 and 32 more");
    }
}
