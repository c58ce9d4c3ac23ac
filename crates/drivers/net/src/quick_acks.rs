//! TCP acknowledgements without a delay, on connections whose responses are slow.
//!
//! The kernel delays an acknowledgement until a response can carry it. A client with Nagle's algorithm keeps its next
//! small request until then, which so waits for two syncs. Fast responses are not worth the call and the packet.

use std::time::Duration;

use tokio::io::{AsyncRead, AsyncWrite};
use tokio::time::Instant;

const SLOW_RESPONSE: Duration = Duration::from_micros(750);

/// The stream of a connection.
pub(crate) trait Socket: AsyncRead + AsyncWrite + Unpin {
    /// Makes the kernel acknowledge the received bytes now.
    fn acknowledge(&self);
}

/// Measures whether the last response of a connection was slow.
#[derive(Default)]
pub(crate) struct QuickAcks {
    unanswered_since: Option<Instant>,
    is_slow: bool,
}

impl QuickAcks {
    /// Records one turn of the connection. Returns whether its received bytes must be acknowledged now.
    pub(crate) fn are_due(&mut self, has_received: bool, has_sent: bool) -> bool {
        if has_sent {
            if let Some(since) = self.unanswered_since.take() {
                self.is_slow = since.elapsed() >= SLOW_RESPONSE;
            }
        } else if has_received {
            self.unanswered_since.get_or_insert_with(Instant::now);
        }
        has_received && !has_sent && self.is_slow
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn requests_are_acknowledged_after_a_slow_response_only() {
        let mut acks = QuickAcks::default();
        for (millis, is_due) in [(0, false), (2, false), (2, true), (0, true), (0, false)] {
            assert_eq!(acks.are_due(true, false), is_due);
            tokio::time::advance(Duration::from_millis(millis)).await;
            assert!(!acks.are_due(false, false) && !acks.are_due(true, true));
        }
    }
}
