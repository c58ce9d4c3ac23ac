//! The smallest piece of bulk writes on a disk that is excluded from the in-sync sets. Pure.
//!
//! Beside another program, a disk gives the node a share of its rate by the bytes that the node has queued. Pieces that
//! follow the rate would shrink, and the rate with them. But large pieces would stall a disk that has a low rate. So
//! they grow while the node is behind, for as long as the queue of the disk stays short.

use std::time::Duration;

use super::pace::PIECE_BYTES_MIN;

const BYTES_MIN: usize = 4 * PIECE_BYTES_MIN;
const BYTES_MAX: usize = 32 * PIECE_BYTES_MIN;
/// The pieces grow by this part each second. Their effect on the time of writes shows only seconds later.
const GROWTH_DIVISOR: usize = 8;
/// They grow while writes take less than the first time, and halve at the second, which is half of a stall.
const SHORT_WRITE_TIME: Duration = Duration::from_millis(1_500);
const LONG_WRITE_TIME: Duration = Duration::from_millis(2_500);

/// The state of an excluded disk in the last second.
#[derive(Clone, Copy, Debug)]
pub struct Exclusion {
    /// Whether the node does not keep up with its leaders.
    pub is_behind: bool,
    /// The time of a write of the journal; `None` if there was none.
    pub write_time: Option<Duration>,
}

/// See the module.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct ExcludedPieces(usize);

impl ExcludedPieces {
    pub fn bytes(self) -> usize {
        self.0.clamp(BYTES_MIN, BYTES_MAX)
    }

    pub fn next(self, exclusion: Exclusion) -> Self {
        let bytes = self.bytes();
        Self(match exclusion.write_time {
            // A node that keeps up does not fill the queue, so its times say nothing about larger pieces.
            _ if !exclusion.is_behind => BYTES_MIN,
            Some(time) if time >= LONG_WRITE_TIME => bytes / 2,
            Some(time) if time < SHORT_WRITE_TIME => bytes + bytes / GROWTH_DIVISOR,
            _ => bytes,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The node's MB/s and the longest write, after a minute in which it always has five pieces queued.
    fn catch_up(disk_rate: f64, foreign_bytes: f64) -> (f64, Duration) {
        let mut pieces = ExcludedPieces::default();
        let mut times = vec![Duration::ZERO; 2];
        let mut rate = 0.0;
        for second in 0..60 {
            let queued = 5.0 * pieces.bytes() as f64;
            let time = Duration::from_secs_f64((queued + foreign_bytes) / disk_rate);
            rate = queued / time.as_secs_f64() / 1e6;
            times.push(time);
            pieces = pieces.next(Exclusion { is_behind: true, write_time: Some(times[second]) });
        }
        (rate, times.into_iter().max().unwrap())
    }

    #[test]
    fn the_node_gets_half_of_a_disk_beside_a_copy_and_stalls_none() {
        let (rate, longest) = catch_up(25e6, 16e6);
        assert!(rate > 12.5 && longest < LONG_WRITE_TIME, "{rate} {longest:?}");

        for disk_rate in [2e6, 5e6, 10e6] {
            let (_, longest) = catch_up(disk_rate, 0.0);
            assert!(longest < Duration::from_secs(3), "{disk_rate} {longest:?}");
        }
    }
}
