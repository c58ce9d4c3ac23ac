//! Producer of a benchmark.

use std::time::Duration;

use bytes::{Bytes, BytesMut};
use chronik_client::{Acknowledgement, PartitionName, Producer, Record};
use chronik_env::Timer;
use chronik_types::Monotonic;

use super::Load;
use crate::failure::{Failure, Result};

/// Records that are appended without looking at acknowledgements.
const BURST: usize = 256;

/// Writes records until the end of the measurement, and then waits for their acknowledgements. Each value
/// begins with its planned time.
pub(super) async fn run(load: Load) -> Result<()> {
    let env = load.client.env().clone();
    let timer_failed = |error| Failure::other(format!("timer: {error}"));
    let mut timer = Timer::new().map_err(timer_failed)?;
    let mut producer: Producer<Monotonic> = Producer::new(&load.client, load.options).await?;
    let partitions: Vec<_> = (0..load.partitions)
        .map(|index| PartitionName::new(load.topic.as_str(), index as i32))
        .collect();
    let mut values = Values::new(&load);
    // The clients take turns.
    let turn = load.interval.unwrap_or_default() * u32::from(load.number) / u32::from(load.clients);
    let begin = env.clock.monotonic().after(turn);
    let mut sent: u32 = 0;
    let planned =
        |sent: u32| load.interval.map(|interval| begin.after(interval.saturating_mul(sent)));
    let mut unacknowledged = 0;
    loop {
        let now = env.clock.monotonic();
        let is_over = now >= load.end;
        let is_due = planned(sent).is_none_or(|time| time.after(load.linger) <= now);
        let is_full = |producer: &Producer<_>, unacknowledged| {
            producer.is_full() || unacknowledged >= load.in_flight
        };
        for _ in 0..BURST {
            let time = planned(sent).unwrap_or(now);
            if is_over || !is_due || time > now || is_full(&producer, unacknowledged) {
                break;
            }
            let chosen = usize::from(load.number) + sent as usize / BURST;
            let Some(partition) = partitions.get(chosen % partitions.len().max(1)) else { break };
            let record = Record {
                timestamp: env.clock.wall(),
                value: Some(values.next(time)),
                ..Record::default()
            };
            producer
                .append(partition, &record, time)
                .map_err(|error| Failure::other(error.to_string()))?;
            unacknowledged += 1;
            sent = sent.wrapping_add(1);
        }
        let pause = match planned(sent) {
            _ if is_full(&producer, unacknowledged) => None,
            Some(time) => Some(time.after(load.linger).since(env.clock.monotonic())),
            None => Some(Duration::ZERO),
        };
        if is_over && unacknowledged == 0 {
            return Ok(());
        }
        tokio::select! {
            biased;
            acknowledged = producer.next(), if unacknowledged > 0 => {
                let Some(acknowledged) = acknowledged else { return Ok(()) };
                unacknowledged -= acknowledged.tags.len();
                count(&load, acknowledged, env.clock.monotonic());
            }
            result = timer.sleep(pause.unwrap_or_default()), if !is_over && pause.is_some() => {
                result.map_err(timer_failed)?;
            }
        }
    }
}

fn count(load: &Load, acknowledged: Acknowledgement<Monotonic>, now: Monotonic) {
    let records = acknowledged.tags.len();
    match acknowledged.result {
        Ok(_) => {
            load.measurement.add(now, records, records * load.value_bytes, acknowledged.tags);
        }
        Err(_) => load.measurement.add_failed(records),
    }
}

/// The source of the values of one client: random letters, which gzip and zstd halve, and LZ4 hardly shortens.
struct Values {
    letters: Vec<u8>,
    value_bytes: usize,
    position: usize,
}

impl Values {
    /// The letters repeat after this many, far beyond the window of LZ4. Equal values would flatter compression.
    const PERIOD: usize = 256 << 10;

    fn new(load: &Load) -> Self {
        let rng = &load.client.env().rng;
        let mut letters = Vec::new();
        while letters.len() < Self::PERIOD + load.value_bytes {
            let eight = (rng.u64() & 0x0f0f_0f0f_0f0f_0f0f) + u64::from_le_bytes([b'a'; 8]);
            letters.extend_from_slice(&eight.to_le_bytes());
        }
        Self { letters, value_bytes: load.value_bytes, position: 0 }
    }

    /// A value that begins with its planned time.
    fn next(&mut self, planned: Monotonic) -> Bytes {
        let end = self.position + self.value_bytes;
        let mut value = BytesMut::from(self.letters.get(self.position..end).unwrap_or_default());
        self.position = end % Self::PERIOD;

        let nanos = u64::try_from(planned.0.as_nanos()).unwrap_or(u64::MAX);
        if let Some(head) = value.first_chunk_mut() {
            *head = nanos.to_be_bytes();
        }
        value.freeze()
    }
}

/// The planned time in a value.
pub(super) fn planned_time(value: &[u8]) -> Option<Monotonic> {
    Some(Monotonic(Duration::from_nanos(u64::from_be_bytes(*value.first_chunk()?))))
}
