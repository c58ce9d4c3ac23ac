//! Monotonic clock that excludes the time in which the process was suspended.
//!
//! While a process is stopped or its virtual machine is paused, heartbeats wait in its sockets. With the
//! plain monotonic clock, all sessions of group members would expire before the process reads them.

use std::sync::{Arc, Weak};
use std::time::Duration;

use chronik_env::Clock;
use chronik_types::Monotonic;
use parking_lot::Mutex;

/// The interval between two readings of the clock.
const TICK_INTERVAL: Duration = Duration::from_secs(1);
/// A longer time between two readings is a suspension, and counts only as [`TICK_INTERVAL`].
const GAP_MAX: Duration = Duration::from_secs(3);

/// Monotonic time without suspensions. Deadlines on this clock move when a suspension ends.
///
/// Each suspension counts as [`TICK_INTERVAL`], so every deadline passes eventually, even on a machine
/// that is suspended repeatedly.
pub struct RunningClock {
    clock: Arc<dyn Clock>,
    state: Mutex<State>,
}

struct State {
    /// The last reading of the monotonic clock.
    last: Monotonic,
    /// The total time that does not count.
    suspended: Duration,
}

impl RunningClock {
    /// Starts a clock. Must be called in a Tokio runtime.
    pub fn start(clock: Arc<dyn Clock>) -> Arc<Self> {
        let this = Arc::new(Self::new(clock));
        tokio::spawn(Self::tick(Arc::downgrade(&this)));
        this
    }

    fn new(clock: Arc<dyn Clock>) -> Self {
        let state = Mutex::new(State { last: clock.monotonic(), suspended: Duration::ZERO });
        Self { clock, state }
    }

    /// Reads the clock regularly until it is dropped, so that only a suspension causes a long gap.
    async fn tick(this: Weak<Self>) {
        while let Some(clock) = this.upgrade() {
            clock.now();
            drop(clock);
            tokio::time::sleep(TICK_INTERVAL).await;
        }
    }

    /// The current time.
    pub fn now(&self) -> Monotonic {
        let mut state = self.state.lock();
        let now = self.clock.monotonic();
        let gap = now.since(state.last);
        if gap > GAP_MAX {
            let suspended = gap.saturating_sub(TICK_INTERVAL);
            state.suspended += suspended;
            tracing::warn!(
                ?suspended,
                "process was suspended, extending the sessions of group members"
            );
        }
        state.last = state.last.max(now);
        Monotonic(state.last.0.saturating_sub(state.suspended))
    }

    /// Converts `deadline` to the plain monotonic clock. The result is too early if the process is
    /// suspended before.
    pub fn to_monotonic(&self, deadline: Monotonic) -> Monotonic {
        deadline.after(self.state.lock().suspended)
    }
}

#[cfg(test)]
mod tests {
    use std::net::{IpAddr, Ipv4Addr};

    use chronik_coordinator::group::{GroupCoordinatorConfig, GroupShard, JoinGroup};
    use chronik_coordinator::{CallContext, ClientInfo, Now, RequestId, Shard as _};
    use chronik_env::ManualClock;
    use chronik_metadata::MetadataImage;
    use chronik_protocol::messages::{JoinGroupRequest, JoinGroupRequestProtocol};
    use chronik_types::{Offset, Timestamp, Uuid};

    use super::*;

    const HOST: IpAddr = IpAddr::V4(Ipv4Addr::LOCALHOST);
    const CLIENT: ClientInfo<'static> = ClientInfo {
        client_id: "c",
        host: HOST,
        api_version: 3,
        connection: chronik_coordinator::ClientConnection {
            number: 0,
            spans_terms: false,
            abandons_offsets: false,
        },
    };
    const SESSION_TIMEOUT: Duration = Duration::from_secs(10);

    fn context(clock: &RunningClock, image: &'static MetadataImage) -> CallContext<'static> {
        let now = Now { monotonic: clock.now(), wall: Timestamp(0), cleanup: Timestamp(0) };
        CallContext {
            now,
            image,
            log_end: Offset::ZERO,
            high_watermark: Offset::ZERO,
            requests: &(),
        }
    }

    /// A shard with one member, whose session has just started.
    fn shard_with_member(clock: &RunningClock, image: &'static MetadataImage) -> GroupShard {
        let initial_rebalance_delay = Duration::ZERO;
        let config = GroupCoordinatorConfig { initial_rebalance_delay, ..Default::default() };
        let mut shard = GroupShard::new(config);
        assert!(shard.activate(context(clock, image)).is_empty());
        let protocol = JoinGroupRequestProtocol { name: "range".into(), ..Default::default() };
        let request = JoinGroupRequest {
            group_id: "g".into(),
            session_timeout_ms: 10_000,
            rebalance_timeout_ms: 300_000,
            protocol_type: "consumer".into(),
            protocols: vec![protocol],
            ..Default::default()
        };
        let join = JoinGroup { request: &request, member_uuid: Uuid([1; 16]) };
        let waiting = shard.handle(context(clock, image), RequestId::new(1), &join, &CLIENT);
        assert!(waiting.is_empty());
        let joined = shard.on_deadline(context(clock, image));
        assert_eq!(joined.responses.len(), 1);
        shard
    }

    #[test]
    fn a_suspension_does_not_expire_sessions() {
        let image = Box::leak(Box::default());
        let manual = Arc::new(ManualClock::new(Timestamp(0)));
        let clock = RunningClock::new(Arc::clone(&manual) as Arc<dyn Clock>);
        let shard = shard_with_member(&clock, image);
        manual.advance(SESSION_TIMEOUT * 100);
        let deadline = shard.next_deadline().expect("a session");
        let left = deadline.since(clock.now());
        assert_eq!(left, SESSION_TIMEOUT - TICK_INTERVAL);
        assert_eq!(clock.to_monotonic(deadline), manual.monotonic().after(left));
    }

    #[test]
    fn repeated_suspensions_delay_the_end_of_a_session_by_a_bounded_time() {
        let image = Box::leak(Box::default());
        let manual = Arc::new(ManualClock::new(Timestamp(0)));
        let clock = RunningClock::new(Arc::clone(&manual) as Arc<dyn Clock>);
        let mut shard = shard_with_member(&clock, image);
        let suspensions = SESSION_TIMEOUT.as_secs() / TICK_INTERVAL.as_secs();
        for _ in 0..suspensions {
            let deadline = shard.next_deadline().expect("a session");
            assert!(deadline > clock.now());
            manual.advance(GAP_MAX * 2);
        }
        let expired = shard.on_deadline(context(&clock, image));
        assert_eq!(expired.records.len(), 1, "the empty group is written");
    }
}
