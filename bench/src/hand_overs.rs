//! Limit of the machine: time of a message that threads pass on and that the last one syncs.
//!
//! A request passes through about as many threads of client and broker. At a low rate, each of them waits until its core runs again. On a
//! virtual machine this can take milliseconds, which explains high percentiles of latencies that no broker causes.
//!
//! As in `chronik bench --rate`, a time counts from the planned time of the message. As in a broker, waiting messages share one sync.

use std::fs::File;
use std::io::{PipeReader, PipeWriter, Read, Write, pipe};
use std::path::Path;
use std::thread;
use std::time::{Duration, Instant};

use rustix::time::{
    Itimerspec, TimerfdClockId, TimerfdFlags, TimerfdTimerFlags, Timespec, timerfd_create,
    timerfd_settime,
};

use crate::failed::Failed;
use crate::floors::Wal;
use crate::stats::Times;

const THREADS: usize = 8;
const INTERVAL: Duration = Duration::from_millis(1);
/// A message is one byte, and its number in the sequence gives its planned time.
const MESSAGES_PER_READ: usize = 4096;

pub fn run(dir: &Path, measured: Duration) -> Result<(), Failed> {
    let path = dir.join(format!(".hand-overs-{}", std::process::id()));
    let wal = Wal::create(&path)?;
    std::fs::remove_file(&path)?;
    let (mut last, mut first) = pipe()?;
    for _ in 1..THREADS {
        let (next, out) = pipe()?;
        let input = std::mem::replace(&mut last, next);
        thread::spawn(move || forward(input, out));
    }
    let mut timer = start_timer()?;
    let start = Instant::now();
    let receiver = thread::spawn(move || receive(last, wal, start));
    while start.elapsed() < measured {
        let mut intervals = [0; 8];
        timer.read_exact(&mut intervals)?;
        first.write_all(&vec![0; usize::try_from(u64::from_ne_bytes(intervals))?])?;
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

/// A timer whose reads return the number of intervals since the last read. A sleep would end up to 50 µs late.
fn start_timer() -> Result<File, Failed> {
    let timer = timerfd_create(TimerfdClockId::Monotonic, TimerfdFlags::CLOEXEC)?;
    let interval = Timespec::try_from(INTERVAL)?;
    let periodic = Itimerspec { it_interval: interval, it_value: interval };
    timerfd_settime(&timer, TimerfdTimerFlags::empty(), &periodic)?;
    Ok(timer.into())
}

fn forward(mut input: PipeReader, mut out: PipeWriter) {
    let mut messages = [0; MESSAGES_PER_READ];
    while let Ok(count @ 1..) = input.read(&mut messages)
        && out.write_all(&messages[..count]).is_ok()
    {}
}

/// The time from the planned time of each message until its sync.
fn receive(mut input: PipeReader, mut wal: Wal, start: Instant) -> Result<Vec<Duration>, Failed> {
    let (mut times, mut planned) = (Vec::new(), start);
    let mut messages = [0; MESSAGES_PER_READ];
    while let count @ 1.. = input.read(&mut messages)? {
        wal.append()?;
        for _ in 0..count {
            planned += INTERVAL;
            times.push(planned.elapsed());
        }
    }
    Ok(times)
}
