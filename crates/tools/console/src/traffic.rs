//! Traffic of a cluster in bytes and its latency, from the reports of its nodes.

/// The traffic of the clients of a node.
#[derive(Clone, Debug)]
pub struct NodeTraffic {
    /// The node.
    pub node: i32,
    /// The time of the report on the monotonic clock of the node.
    pub seconds: f64,
    /// Bytes of record batches that clients have appended since the start.
    pub produced_bytes: u64,
    /// Bytes of record batches that clients have received since the start.
    pub fetched_bytes: u64,
    /// Times of recent Produce requests, each with its number of measured requests.
    pub produce_micros: Vec<(u64, u64)>,
}

/// The traffic of all nodes that report it.
#[derive(Clone, Debug)]
pub(crate) struct Traffic {
    /// Bytes per second; `None` until each node has reported twice since its start.
    pub bytes_in: Option<f64>,
    pub bytes_out: Option<f64>,
    pub produce_p99_ms: Option<f64>,
    /// Active brokers that did not respond.
    pub missing: Vec<i32>,
}

impl Traffic {
    /// The traffic between two sets of reports.
    pub fn between(
        last: &[NodeTraffic],
        now: &[NodeTraffic],
        brokers: impl Iterator<Item = i32>,
    ) -> Self {
        let rate = |total: fn(&NodeTraffic) -> u64| -> Option<f64> {
            let of_node = |new: &NodeTraffic| -> Option<f64> {
                let old =
                    last.iter().find(|old| old.node == new.node && old.seconds < new.seconds)?;
                Some(total(new).checked_sub(total(old))? as f64 / (new.seconds - old.seconds))
            };
            now.iter().map(of_node).sum()
        };
        Self {
            bytes_in: rate(|report| report.produced_bytes),
            bytes_out: rate(|report| report.fetched_bytes),
            produce_p99_ms: produce_p99_ms(now),
            missing: brokers.filter(|id| now.iter().all(|report| report.node != *id)).collect(),
        }
    }
}

fn produce_p99_ms(reports: &[NodeTraffic]) -> Option<f64> {
    let mut times: Vec<(u64, u64)> =
        reports.iter().flat_map(|report| &report.produce_micros).copied().collect();
    times.sort_unstable();
    let mut slower = times.iter().map(|(_, count)| *count).fold(0, u64::saturating_add) / 100;
    for (micros, count) in times.into_iter().rev() {
        if count > slower {
            return Some(micros as f64 / 1000.0);
        }
        slower -= count;
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;

    fn report(node: i32, seconds: f64, produced_bytes: u64) -> NodeTraffic {
        let fetched_bytes = 3 * produced_bytes;
        NodeTraffic { node, seconds, produced_bytes, fetched_bytes, produce_micros: Vec::new() }
    }

    #[test]
    fn rates_are_summed_and_missing_nodes_are_named() {
        let last = [report(1, 10.0, 100), report(2, 50.0, 0), report(3, 0.0, 0)];
        let traffic = Traffic::between(&last, &[report(2, 54.0, 40), report(1, 12.0, 300)], 1..=3);
        assert_eq!((traffic.bytes_in, traffic.bytes_out), (Some(110.0), Some(330.0)));
        assert_eq!(traffic.missing, [3]);
    }

    #[test]
    fn rates_are_unknown_after_the_start_of_a_node() {
        for started in [report(1, 12.0, 5), report(1, 1.0, 500), report(2, 12.0, 500)] {
            assert_eq!(Traffic::between(&[report(1, 10.0, 100)], &[started], 1..=2).bytes_in, None);
        }
    }

    #[test]
    fn the_percentile_covers_the_requests_of_all_nodes() {
        let node = |micros, count| NodeTraffic {
            produce_micros: vec![(micros, count)],
            ..report(1, 0.0, 0)
        };
        assert_eq!(produce_p99_ms(&[node(90_000, 1), node(500, 99)]), Some(0.5));
        assert_eq!(produce_p99_ms(&[node(90_000, 2), node(500, 98)]), Some(90.0));
        assert_eq!(produce_p99_ms(&[report(1, 0.0, 0)]), None);
    }
}
