//! Metrics of the process, with the names that the clients of Prometheus use for them.

use std::fmt;

use chronik_env::{Env, process_usage};
use chronik_types::Timestamp;
use prometheus_client::{
    collector::Collector,
    encoding::{DescriptorEncoder, NoLabelSet},
    metrics::MetricType,
};
use rustix::process::{Resource, getrlimit};

/// Collector that measures at each scrape. Series that the operating system does not provide are left out.
pub(crate) struct ProcessMetrics {
    start: Timestamp,
}

impl fmt::Debug for ProcessMetrics {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("ProcessMetrics")
    }
}

impl ProcessMetrics {
    pub fn new(env: &Env) -> Self {
        Self { start: env.clock.wall() }
    }
}

impl Collector for ProcessMetrics {
    fn encode(&self, mut encoder: DescriptorEncoder<'_>) -> fmt::Result {
        let usage = process_usage();
        let help = "CPU time of the process";
        encoder
            .encode_descriptor("process_cpu_seconds", help, None, MetricType::Counter)?
            .encode_counter::<NoLabelSet, _, f64>(&usage.cpu_time.as_secs_f64(), None)?;

        let [resident, threads, open] = [usage.resident_bytes, usage.threads, usage.open_files]
            .map(|count| count.map(|count| count as f64));
        let limit = getrlimit(Resource::Nofile).current.map(|limit| limit as f64);
        let start = Some(self.start.0 as f64 / 1e3);
        for (name, help, value) in [
            ("process_resident_memory_bytes", "Resident memory of the process", resident),
            ("process_threads", "Threads of the process", threads),
            ("process_open_fds", "Open file descriptors", open),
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
