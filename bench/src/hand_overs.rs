//! Limit of the machine: time of a message that threads pass on and that the last one syncs.
//!
//! A request passes through about as many threads of client and broker. At a low rate, each of them waits until its core runs again. On a
//! virtual machine this can take milliseconds, which explains high percentiles of latencies that no broker causes.

use std::io::{PipeReader, Read, Write, pipe};
use std::path::Path;
use std::thread;
use std::time::{Duration, Instant};

use crate::failed::Failed;
use crate::floors::Wal;
use crate::stats::Times;

const THREADS: usize = 8;
const INTERVAL: Duration = Duration::from_millis(1);

pub fn run(dir: &Path, measured: Duration) -> Result<(), Failed> {
    let path = dir.join(format!(".hand-overs-{}", std::process::id()));
    let wal = Wal::create(&path)?;
    std::fs::remove_file(&path)?;
    let (mut last, mut first) = pipe()?;
    for _ in 1..THREADS {
        let (next, mut out) = pipe()?;
        let mut message = [0; 8];
        let mut input = std::mem::replace(&mut last, next);
        thread::spawn(move || {
            while input.read_exact(&mut message).and_then(|()| out.write_all(&message)).is_ok() {}
        });
    }
    let start = Instant::now();
    let receiver = thread::spawn(move || receive(last, wal, start));
    while start.elapsed() < measured {
        thread::sleep(INTERVAL);
        first.write_all(&nanos(start).to_ne_bytes())?;
    }
    // The threads end one after the other.
    drop(first);
    let times = receiver.join().map_err(|_| Failed("the receiver failed".into()))??;
    println!(
        "message through {THREADS} threads and an fdatasync: {}",
        Times::new(times).line(measured)
    );
    Ok(())
}

/// The time from sending each message until its sync.
fn receive(mut input: PipeReader, mut wal: Wal, start: Instant) -> Result<Vec<Duration>, Failed> {
    let mut times = Vec::new();
    let mut sent = [0; 8];
    while input.read_exact(&mut sent).is_ok() {
        wal.append()?;
        times.push(Duration::from_nanos(nanos(start).saturating_sub(u64::from_ne_bytes(sent))));
    }
    Ok(times)
}

fn nanos(start: Instant) -> u64 {
    u64::try_from(start.elapsed().as_nanos()).unwrap_or(u64::MAX)
}
