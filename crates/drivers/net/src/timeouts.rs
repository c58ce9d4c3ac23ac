//! Connection timeouts, checked at the ticks of a coarse timer.
//!
//! Handling a request must not touch a timer or clock, so it only updates counters. Each tick compares
//! the counters with those of the previous tick and adds up the time without progress. A timeout
//! therefore expires up to one tick late, but never early.
//!
//! **Not here:** the timer itself (`driver`).

use std::time::Duration;

use crate::{CloseReason, Options};

/// Counters and state of a connection at one tick.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct ConnectionActivity {
    /// Total bytes read.
    pub received: u64,
    /// Total complete frames.
    pub frames: u64,
    /// Total bytes written.
    pub sent: u64,
    /// A frame is partially received.
    pub mid_frame: bool,
    /// A frame waits for request memory.
    pub waits_for_memory: bool,
    /// Reading is paused by requests or responses of the connection.
    pub paused: bool,
    /// Responses are waiting for the socket.
    pub unsent: bool,
    /// A request is being handled or its response is queued.
    pub in_flight: bool,
    /// No more requests are read.
    pub draining: bool,
    /// The partially received frame holds request memory that other connections wait for.
    pub contended: bool,
}

/// The timeouts of a connection and the time without progress for each.
#[derive(Debug)]
pub(crate) struct ConnectionTimeouts {
    settings: TimeoutSettings,
    last: ConnectionActivity,
    idle_time: Duration,
    send_time: Duration,
    memory_time: Duration,
    drain_time: Duration,
    window: ProgressWindow,
    contended_window: ProgressWindow,
}

/// The received bytes of one interval.
#[derive(Clone, Copy, Debug, Default)]
struct ProgressWindow {
    span: Duration,
    received_before: u64,
}

impl ProgressWindow {
    /// Whether an interval of `length` ends now with fewer than `bytes_min` received bytes.
    fn ends_too_slow(&mut self, length: Duration, bytes_min: u64, received: u64) -> bool {
        if self.span < length {
            return false;
        }
        let too_slow = received - self.received_before < bytes_min;
        *self = Self { span: Duration::ZERO, received_before: received };
        too_slow
    }
}

#[derive(Debug)]
struct TimeoutSettings {
    idle: Option<Duration>,
    frame_progress_interval: Duration,
    frame_progress_bytes: u64,
    contended_progress_interval: Duration,
    contended_progress_bytes: u64,
    memory_timeout: Duration,
    send_timeout: Duration,
    drain_timeout: Duration,
}

impl TimeoutSettings {
    /// The tick interval while a timeout other than the idle timeout is running.
    fn busy_interval(&self) -> Duration {
        let timeouts = [
            self.frame_progress_interval,
            self.contended_progress_interval,
            self.memory_timeout,
            self.send_timeout,
            self.drain_timeout,
        ];
        (timeouts.into_iter().min().unwrap_or_default() / 4).max(Duration::from_millis(1))
    }

    /// The tick interval while only the idle timeout is running.
    fn idle_interval(&self) -> Duration {
        const WITHOUT_TIMEOUT: Duration = Duration::from_secs(3600);
        self.idle.map_or(WITHOUT_TIMEOUT, |idle| (idle / 4).max(Duration::from_millis(1)))
    }
}

impl ConnectionTimeouts {
    pub(crate) fn new(options: &Options) -> Self {
        Self {
            settings: TimeoutSettings {
                idle: options.connections_max_idle,
                frame_progress_interval: options.frame_progress_interval,
                frame_progress_bytes: options.frame_progress_bytes,
                contended_progress_interval: options.contended_progress_interval,
                contended_progress_bytes: options.contended_progress_bytes,
                memory_timeout: options.memory_timeout,
                send_timeout: options.send_timeout,
                drain_timeout: options.drain_timeout,
            },
            last: ConnectionActivity::default(),
            idle_time: Duration::ZERO,
            send_time: Duration::ZERO,
            memory_time: Duration::ZERO,
            drain_time: Duration::ZERO,
            window: ProgressWindow::default(),
            contended_window: ProgressWindow::default(),
        }
    }

    /// The time to the next tick, depending on the state of the connection.
    pub(crate) fn tick_interval(&self, now: &ConnectionActivity) -> Duration {
        let idle = self.settings.idle_interval();
        if now.mid_frame || now.waits_for_memory || now.unsent || now.draining {
            self.settings.busy_interval().min(idle)
        } else {
            idle
        }
    }

    /// Adds the time since the last tick. Returns the close reason if a timeout expired.
    pub(crate) fn tick(
        &mut self,
        elapsed: Duration,
        now: ConnectionActivity,
    ) -> Option<CloseReason> {
        let last = std::mem::replace(&mut self.last, now);
        let timeouts = [
            (self.frame_timed_out(elapsed, &last, &now), CloseReason::SlowFrame),
            (self.memory_timed_out(elapsed, &last, &now), CloseReason::MemoryTimeout),
            (self.send_timed_out(elapsed, &last, &now), CloseReason::SendStalled),
            (self.drain_timed_out(elapsed, &last, &now), CloseReason::Shutdown),
            (self.idle_timed_out(elapsed, &last, &now), CloseReason::Idle),
        ];
        timeouts.into_iter().find_map(|(expired, reason)| expired.then_some(reason))
    }

    fn frame_timed_out(
        &mut self,
        elapsed: Duration,
        last: &ConnectionActivity,
        now: &ConnectionActivity,
    ) -> bool {
        let same_frame = now.mid_frame && last.mid_frame && now.frames == last.frames;
        let paused = [now, last].iter().any(|tick| tick.waits_for_memory || tick.paused);
        let restarted = ProgressWindow { span: Duration::ZERO, received_before: now.received };
        if !same_frame || paused {
            self.window = restarted;
            self.contended_window = restarted;
            return false;
        }
        if !(now.contended && last.contended) {
            self.contended_window = restarted;
        } else {
            self.contended_window.span += elapsed;
        }
        self.window.span += elapsed;
        let settings = &self.settings;
        let (interval, bytes_min) =
            (settings.frame_progress_interval, settings.frame_progress_bytes);
        let too_slow = self.window.ends_too_slow(interval, bytes_min, now.received);
        let (interval, bytes_min) =
            (settings.contended_progress_interval, settings.contended_progress_bytes);
        too_slow | self.contended_window.ends_too_slow(interval, bytes_min, now.received)
    }

    fn memory_timed_out(
        &mut self,
        elapsed: Duration,
        last: &ConnectionActivity,
        now: &ConnectionActivity,
    ) -> bool {
        let same = now.waits_for_memory && last.waits_for_memory && now.frames == last.frames;
        self.memory_time = if same { self.memory_time + elapsed } else { Duration::ZERO };
        self.memory_time >= self.settings.memory_timeout
    }

    fn send_timed_out(
        &mut self,
        elapsed: Duration,
        last: &ConnectionActivity,
        now: &ConnectionActivity,
    ) -> bool {
        let same = now.unsent && last.unsent && now.sent == last.sent;
        self.send_time = if same { self.send_time + elapsed } else { Duration::ZERO };
        self.send_time >= self.settings.send_timeout
    }

    fn drain_timed_out(
        &mut self,
        elapsed: Duration,
        last: &ConnectionActivity,
        now: &ConnectionActivity,
    ) -> bool {
        let same = now.draining && last.draining;
        self.drain_time = if same { self.drain_time + elapsed } else { Duration::ZERO };
        self.drain_time >= self.settings.drain_timeout
    }

    fn idle_timed_out(
        &mut self,
        elapsed: Duration,
        last: &ConnectionActivity,
        now: &ConnectionActivity,
    ) -> bool {
        let busy = now.in_flight || now.unsent || now.waits_for_memory;
        let quiet = !busy && now.received == last.received && now.sent == last.sent;
        self.idle_time = if quiet { self.idle_time + elapsed } else { Duration::ZERO };
        self.settings.idle.is_some_and(|limit| self.idle_time >= limit)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn timeouts() -> ConnectionTimeouts {
        ConnectionTimeouts::new(&Options {
            connections_max_idle: Some(Duration::from_secs(40)),
            frame_progress_interval: Duration::from_secs(8),
            frame_progress_bytes: 100,
            contended_progress_interval: Duration::from_secs(4),
            contended_progress_bytes: 1000,
            memory_timeout: Duration::from_secs(12),
            send_timeout: Duration::from_secs(16),
            drain_timeout: Duration::from_secs(20),
            ..Options::default()
        })
    }

    /// Seconds until a timeout expires for a connection with the state `at(second)`.
    fn time_to_close(mut at: impl FnMut(u64) -> ConnectionActivity) -> Option<(u64, CloseReason)> {
        let mut timeouts = timeouts();
        timeouts.tick(Duration::ZERO, at(0));
        (1..=200).find_map(|second| {
            timeouts.tick(Duration::from_secs(1), at(second)).map(|reason| (second, reason))
        })
    }

    #[test]
    fn idle_timeout_does_not_apply_to_requests_in_flight() {
        assert_eq!(time_to_close(|_| ConnectionActivity::default()), Some((40, CloseReason::Idle)));
        assert_eq!(
            time_to_close(|_| ConnectionActivity {
                in_flight: true,
                ..ConnectionActivity::default()
            }),
            None
        );
        assert_eq!(
            time_to_close(|s| ConnectionActivity {
                received: s / 30,
                ..ConnectionActivity::default()
            }),
            None
        );
    }

    #[test]
    fn frame_must_receive_minimum_bytes_per_interval() {
        let arriving = |per_second: u64, contended| {
            time_to_close(|s| ConnectionActivity {
                mid_frame: true,
                received: s * per_second,
                contended,
                ..ConnectionActivity::default()
            })
        };
        assert_eq!(arriving(12, false), Some((8, CloseReason::SlowFrame)));
        assert_eq!(arriving(13, false), None);
        assert_eq!(arriving(249, true), Some((4, CloseReason::SlowFrame)));
        assert_eq!(arriving(250, true), None);
    }

    #[test]
    fn frame_timeout_stops_while_reading_is_paused() {
        let paused = |_| ConnectionActivity {
            mid_frame: true,
            paused: true,
            in_flight: true,
            ..ConnectionActivity::default()
        };
        assert_eq!(time_to_close(paused), None);
        let waiting = |_| ConnectionActivity {
            mid_frame: true,
            waits_for_memory: true,
            ..ConnectionActivity::default()
        };
        assert_eq!(time_to_close(waiting), Some((12, CloseReason::MemoryTimeout)));
    }

    #[test]
    fn send_timeout_expires_without_written_bytes() {
        let unsent = |sent| ConnectionActivity {
            unsent: true,
            in_flight: true,
            sent,
            ..ConnectionActivity::default()
        };
        assert_eq!(time_to_close(|_| unsent(0)), Some((16, CloseReason::SendStalled)));
        assert_eq!(time_to_close(|s| unsent(s / 15)), None);
    }

    #[test]
    fn drain_timeout_expires() {
        let draining = |_| ConnectionActivity {
            draining: true,
            in_flight: true,
            ..ConnectionActivity::default()
        };
        assert_eq!(time_to_close(draining), Some((20, CloseReason::Shutdown)));
    }
}
