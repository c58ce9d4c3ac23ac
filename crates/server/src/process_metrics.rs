//! Metrics of the process, with the names that the clients of Prometheus use for them.

use std::{fmt, path::Path};

use chronik_env::{Env, OpenMode};
use chronik_types::Timestamp;
use prometheus_client::{
    collector::Collector,
    encoding::{DescriptorEncoder, NoLabelSet},
    metrics::MetricType,
};
use rustix::{
    fs::{Dir, Mode, OFlags},
    process::{Resource, getrlimit},
};

/// The unit of times in `/proc`, `USER_HZ`.
const TICKS_PER_SECOND: f64 = 100.0;

/// Collector that reads `/proc` at each scrape. Series that it does not provide are left out.
pub(crate) struct ProcessMetrics {
    env: Env,
    start: Timestamp,
}

impl fmt::Debug for ProcessMetrics {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("ProcessMetrics")
    }
}

impl ProcessMetrics {
    pub fn new(env: &Env) -> Self {
        Self { env: env.clone(), start: env.clock.wall() }
    }

    fn read(&self, path: &str) -> Option<String> {
        let file = self.env.disk.open(Path::new(path), OpenMode::READ).ok()?;
        let mut buffer = [0; 4096];
        let length = file.read_at(&mut buffer, 0).ok()?;
        Some(String::from_utf8_lossy(buffer.get(..length)?).into_owned())
    }
}

/// A field of `/proc/self/stat`, by its number in proc(5). The name of the program, field 2, can contain anything.
fn field(stat: &str, number: usize) -> Option<f64> {
    stat.rsplit_once(')')?.1.split_whitespace().nth(number - 3)?.parse().ok()
}

fn resident_bytes(status: &str) -> Option<f64> {
    let line = status.lines().find_map(|line| line.strip_prefix("VmRSS:"))?;
    Some(line.trim().strip_suffix(" kB")?.parse::<f64>().ok()? * 1024.0)
}

fn open_descriptors() -> Option<f64> {
    let flags = OFlags::RDONLY | OFlags::DIRECTORY | OFlags::CLOEXEC;
    let directory = rustix::fs::open("/proc/self/fd", flags, Mode::empty()).ok()?;
    // From Linux 6.2 on, the size is the number of entries.
    let count = match rustix::fs::fstat(&directory).ok()?.st_size {
        0 => Dir::new(directory).ok()?.count().saturating_sub(2) as f64,
        size => size as f64,
    };
    Some(count)
}

impl Collector for ProcessMetrics {
    fn encode(&self, mut encoder: DescriptorEncoder<'_>) -> fmt::Result {
        let stat = self.read("/proc/self/stat").unwrap_or_default();
        if let (Some(user), Some(system)) = (field(&stat, 14), field(&stat, 15)) {
            let seconds = (user + system) / TICKS_PER_SECOND;
            let help = "CPU time of the process";
            encoder
                .encode_descriptor("process_cpu_seconds", help, None, MetricType::Counter)?
                .encode_counter::<NoLabelSet, _, f64>(&seconds, None)?;
        }
        let resident = self.read("/proc/self/status").and_then(|status| resident_bytes(&status));
        let limit = getrlimit(Resource::Nofile).current.map(|limit| limit as f64);
        let start = Some(self.start.0 as f64 / 1e3);
        for (name, help, value) in [
            ("process_resident_memory_bytes", "Resident memory of the process", resident),
            ("process_threads", "Threads of the process", field(&stat, 20)),
            ("process_open_fds", "Open file descriptors", open_descriptors()),
            ("process_max_fds", "Limit of the open file descriptors", limit),
            ("process_start_time_seconds", "Start of the node, since the Unix epoch", start),
        ] {
            let Some(value) = value else { continue };
            encoder.encode_descriptor(name, help, None, MetricType::Gauge)?.encode_gauge(&value)?;
        }
        let help = "Always 1; the label is the version of the program";
        encoder
            .encode_descriptor("chronik_build_info", help, None, MetricType::Gauge)?
            .encode_family(&[("version", env!("CARGO_PKG_VERSION"))])?
            .encode_gauge(&1_i64)
    }
}
