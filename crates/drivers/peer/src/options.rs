//! Options of the connections between nodes.

use std::time::Duration;

use crate::{Authentication, Release};

/// Timeouts and limits for all connections to and from other nodes.
#[derive(Clone, Debug)]
pub struct Options {
    /// How nodes authenticate each other.
    pub authentication: Authentication,
    /// The release of this node.
    pub release: Release,
    /// A connection without incoming data is closed after this time, or up to an eighth later. Each
    /// side sends a ping about four times in the shorter of both sides' timeouts.
    pub keepalive_timeout: Duration,
    /// Limit of a connection attempt, including the handshake.
    pub connect_timeout: Duration,
    /// Wait after a failed connection attempt. It doubles with each failure up to
    /// [`Self::backoff_max`], and half of it is random.
    pub backoff_min: Duration,
    /// The longest wait between connection attempts.
    pub backoff_max: Duration,
    /// Size limit of a frame.
    pub frame_bytes_max: usize,
    /// Limit of the bytes queued for sending per connection; a single message can be larger.
    pub send_queue_bytes_max: usize,
    /// Limit of the received bytes that a stream's user has not read; a single message can be
    /// larger.
    pub receive_queue_bytes_max: usize,
    /// Limit of the concurrent calls per connection; while it is reached, no further call is read.
    pub calls_in_flight_max: usize,
}

impl Default for Options {
    fn default() -> Self {
        Self {
            authentication: Authentication::None,
            release: Release::default(),
            keepalive_timeout: Duration::from_secs(2),
            connect_timeout: Duration::from_secs(2),
            backoff_min: Duration::from_millis(50),
            backoff_max: Duration::from_secs(1),
            frame_bytes_max: 128 << 20,
            send_queue_bytes_max: 4 << 20,
            receive_queue_bytes_max: 4 << 20,
            calls_in_flight_max: 1024,
        }
    }
}
