//! Keepalive of a connection: sends pings and detects peers that have timed out, on the ticks of a
//! coarse timer.
//!
//! The hot path only increments byte counters. At each tick, a side that has sent nothing since the
//! last tick sends a ping, and a peer that has sent nothing for the ticks of its timeout is
//! disconnected. Only ticks that have run are counted, so a process that was suspended does not
//! disconnect its peers when it resumes.

use std::{
    future::Future,
    pin::Pin,
    task::{Context, Poll},
    time::Duration,
};

use tokio::{
    task::{Unconstrained, unconstrained},
    time::{Sleep, sleep},
};

/// Ticks per timeout.
const TICKS: u32 = 8;

/// The keepalive state of one connection.
pub(crate) struct Keepalive {
    period: Duration,
    keepalive_timeout: Duration,
    idle_time: Duration,
    received: u64,
    sent: u64,
    /// Exempt from tokio's budget, so that it expires even after reads have used up the budget of
    /// the task.
    timer: Pin<Box<Unconstrained<Sleep>>>,
}

/// The action required at a tick.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum KeepaliveAction {
    None,
    SendPing,
    /// Time since the peer has last sent data.
    TimedOut(Duration),
}

impl Keepalive {
    /// The peer times out after `keepalive_timeout`, and this side must send within
    /// `peer_keepalive_timeout`.
    pub(crate) fn new(keepalive_timeout: Duration, peer_keepalive_timeout: Duration) -> Self {
        let period =
            (keepalive_timeout.min(peer_keepalive_timeout) / TICKS).max(Duration::from_millis(1));
        Self {
            period,
            keepalive_timeout,
            idle_time: Duration::ZERO,
            received: 0,
            sent: 0,
            timer: Box::pin(unconstrained(sleep(period))),
        }
    }

    /// Completes at the next tick. The counters are the totals of bytes received and sent; while
    /// `reading` is false the peer cannot time out.
    pub(crate) fn poll_tick(
        &mut self,
        cx: &mut Context<'_>,
        received: u64,
        sent: u64,
        reading: bool,
    ) -> Poll<KeepaliveAction> {
        if self.timer.as_mut().poll(cx).is_pending() {
            return Poll::Pending;
        }
        self.timer.as_mut().set(unconstrained(sleep(self.period)));
        if received != std::mem::replace(&mut self.received, received) || !reading {
            self.idle_time = Duration::ZERO;
        } else {
            self.idle_time += self.period;
        }
        let sent_nothing = sent == std::mem::replace(&mut self.sent, sent);
        Poll::Ready(if self.idle_time >= self.keepalive_timeout {
            KeepaliveAction::TimedOut(self.idle_time)
        } else if sent_nothing {
            KeepaliveAction::SendPing
        } else {
            KeepaliveAction::None
        })
    }
}
