//! Heavy topics: those that bring a volume most of its bytes. Their appends are bulk writes. Pure.
//!
//! Topics are compared, and not partitions or clients: an import into a thousand partitions writes little to each,
//! and a follower does not know the clients.

use std::collections::HashMap;
use std::time::Duration;

use chronik_types::{Monotonic, TopicId};

/// Past bytes count half after each such time. The recent bytes of a topic are thus those of 0.5 to 1 s.
const HALF_LIFE: Duration = Duration::from_millis(500);
/// A topic with fewer recent bytes is light. The logs of simulations and crash tests are small.
const HEAVY_BYTES_MIN: u64 = if cfg!(any(test, chronik_sim)) { 4 << 10 } else { 512 << 10 };
/// A topic is also light if another one has more than this multiple of its bytes.
const HEAVIER_FACTOR: u64 = 4;

/// What the bytes of an append count for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Source {
    Topic(TopicId),
    /// The old records that a follower copies. They must not slow the partitions of their topic that are in sync.
    Backlog,
}

/// The recent bytes of each source.
#[derive(Default)]
pub(crate) struct HeavyTopics {
    bytes: HashMap<Source, u64>,
    most_bytes: u64,
    halved_at: Monotonic,
}

impl HeavyTopics {
    /// Counts an append. Returns whether its source is heavy with it.
    pub(crate) fn add(&mut self, now: Monotonic, source: Source, bytes: usize) -> bool {
        self.age(now);
        let recent = self.bytes.entry(source).or_default();
        *recent += bytes as u64;
        self.most_bytes = self.most_bytes.max(*recent);
        *recent >= HEAVY_BYTES_MIN.max(self.most_bytes / HEAVIER_FACTOR)
    }

    pub(crate) fn is_heavy(&mut self, now: Monotonic, source: Source) -> bool {
        self.add(now, source, 0)
    }

    fn age(&mut self, now: Monotonic) {
        let halvings = now.since(self.halved_at).div_duration_f64(HALF_LIFE) as u32;
        if halvings == 0 {
            return;
        }

        let aged = |bytes: u64| bytes.checked_shr(halvings).unwrap_or(0);
        self.halved_at = now;
        self.most_bytes = aged(self.most_bytes);
        self.bytes.retain(|_, bytes| {
            *bytes = aged(*bytes);
            *bytes > 0
        });
        self.bytes.shrink_to(2 * self.bytes.len());
    }
}

#[cfg(test)]
mod tests {
    use chronik_types::Uuid;

    use super::*;

    #[test]
    fn a_topic_is_heavy_while_it_has_many_bytes_and_no_other_has_far_more() {
        let at = |seconds| Monotonic(Duration::from_secs(seconds));
        let topic = Source::Topic(TopicId(Uuid([1; 16])));
        let many = HEAVY_BYTES_MIN as usize;
        let mut topics = HeavyTopics::default();
        assert!(!topics.add(at(0), topic, many - 1));
        assert!(topics.add(at(0), topic, 1));

        assert!(topics.add(at(0), Source::Backlog, 5 * many));
        assert!(!topics.is_heavy(at(0), topic));

        assert!(!topics.is_heavy(at(2), Source::Backlog));
        assert!(topics.add(at(100), topic, many));
        assert_eq!(topics.bytes.len(), 1, "idle topics are forgotten");
    }
}
