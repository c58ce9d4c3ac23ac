//! Metric series, from `/metrics` of running nodes.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt::Write as _,
};

use regex::Regex;

use super::{Entries, UPDATE, http};

/// Labels whose values depend on the configuration or the traffic, and the bounds of buckets.
const OPEN_LABELS: [&str; 12] = [
    "api",
    "dir",
    "error",
    "follower",
    "group",
    "kind",
    "le",
    "partition",
    "phase",
    "route",
    "topic",
    "version",
];

/// The metrics of all nodes together.
#[derive(Default)]
pub struct Metrics {
    pub series: Entries,
    families: BTreeMap<String, Family>,
}

#[derive(Default)]
struct Family {
    kind: String,
    help: String,
    /// The values of each label; none for those in [`OPEN_LABELS`].
    labels: BTreeMap<String, BTreeSet<String>>,
}

pub fn read(ports: &[u16]) -> Metrics {
    let mut metrics = Metrics::default();
    for port in ports {
        metrics.add(&http(*port, "GET /metrics").1);
    }
    metrics
}

impl Metrics {
    fn add(&mut self, text: &str) {
        let label = Regex::new(r#"(\w+)="([^"]*)""#).unwrap();
        let mut names = BTreeSet::new();
        for block in text.split("# HELP ").skip(1) {
            let mut lines = block.lines();
            let (name, help) = lines.next().unwrap().split_once(' ').unwrap();
            assert!(names.insert(name), "OpenMetrics forbids two families named {name}");
            let family = self.families.entry(name.to_owned()).or_default();
            family.help = help.trim_end_matches('.').to_owned();
            family.kind = lines.next().unwrap().rsplit(' ').next().unwrap().to_owned();
            for line in lines.filter(|line| !line.starts_with('#')) {
                let mut labels = Vec::new();
                for (pair, [name, value]) in label.captures_iter(line).map(|found| found.extract())
                {
                    let is_fixed = !OPEN_LABELS.contains(&name);
                    let values = family.labels.entry(name.to_owned()).or_default();
                    values.extend(is_fixed.then(|| value.to_owned()));
                    labels.push(if is_fixed { pair } else { name });
                }
                labels.sort_unstable();
                let series = line.split(['{', ' ']).next().unwrap();
                self.series
                    .insert(format!("metric {series} {}", labels.join(",")).trim_end().to_owned());
            }
        }
    }

    pub fn reference(&self) -> String {
        let mut text = format!(
            "\
# Metrics

<!-- Generated from running nodes by `{UPDATE}`; do not edit. -->

Each node serves these series at `/metrics` of its admin listener, by default
`http://127.0.0.1:9644/metrics`. `admin.listener` and `admin.metrics.enable` in the [configuration](configuration.md) change that.
The format is OpenMetrics if the header `Accept` asks for it, and otherwise Prometheus' text format.
`packaging/grafana/chronik.json` is a dashboard, and `packaging/prometheus/alerts.yml` contains alert rules.

A histogram consists of the series `_bucket`, with the further label `le`, `_sum` and `_count`. A series with a label whose values
are not listed here appears with its first value.

| series | type | labels | meaning |
|---|---|---|---|
"
        );
        for (name, Family { kind, help, labels }) in &self.families {
            let suffix = if kind == "counter" { "_total" } else { "" };
            let labels = labels.iter().filter(|(name, _)| *name != "le").map(|(name, values)| {
                let values: Vec<_> = values.iter().map(|value| format!("`{value}`")).collect();
                format!("`{name}`: {}", values.join(", ")).trim_end_matches(": ").to_owned()
            });
            let labels = labels.collect::<Vec<_>>().join("; ");
            writeln!(text, "| `{name}{suffix}` | {kind} | {labels} | {help} |").unwrap();
        }
        text
    }
}
