//! Reasons why a group is behind, from the fetches of its members.

use super::{Finding, short_time};
use crate::{groups::MemberLag, measurements::ClientUsage};

/// What [`findings_of_consumers`] checks.
pub const CONSUMER_CHECKS: &[&str] = &["quotas", "time between fetches", "reads from disk"];

/// A client that waits for its quota for less of the time is not limited by it.
const THROTTLED_MIN: f64 = 0.1;
/// Consumers are the limit if their pauses are this many times as long as the responses.
const PAUSE_RATIO_MIN: f64 = 4.0;

/// The reason why the members of a late group do not read faster. `clients` are all clients of the cluster.
#[must_use]
pub fn findings_of_consumers(members: &[MemberLag], clients: &[ClientUsage]) -> Vec<Finding> {
    let is_member = |client: &&ClientUsage| {
        members.iter().any(|member| {
            client.client_id.as_ref() == Some(&member.client_id)
                && client.host.as_ref() == Some(&member.host)
        })
    };
    let clients: Vec<_> = clients.iter().filter(is_member).collect();
    // The wait for a quota is also a pause between fetches.
    throttled(&clients).or_else(|| slow_side(&clients)).into_iter().collect()
}

fn throttled(clients: &[&ClientUsage]) -> Option<Finding> {
    let share = clients.iter().map(|client| client.throttled).fold(0.0, f64::max);
    (share >= THROTTLED_MIN).then(|| {
        Finding::new("A quota limits the consumers.".to_owned())
            .evidence(format!("They wait for it up to {:.0} % of the time.", share * 100.0))
            .command(&["quota", "list"])
    })
}

fn slow_side(clients: &[&ClientUsage]) -> Option<Finding> {
    let mean = |value: fn(&ClientUsage) -> Option<f64>| {
        let values: Vec<f64> = clients.iter().filter_map(|client| value(client)).collect();
        (!values.is_empty()).then(|| values.iter().sum::<f64>() / values.len() as f64)
    };
    let (pause, response) = (mean(|one| one.fetch_pause_ms)?, mean(|one| one.fetch_response_ms)?);
    let evidence = format!(
        "While more records are available, they fetch again after {}, and the brokers respond in {}.",
        short_time(pause),
        short_time(response)
    );
    let is_from_disk = mean(|one| Some(one.segment_rate))? > mean(|one| Some(one.sent_rate))? / 2.0;
    let text = if pause >= PAUSE_RATIO_MIN * response {
        "The consumers or their network limit the throughput."
    } else if response < pause {
        return None;
    } else if is_from_disk {
        "The consumers wait for the brokers, which read the records from disk."
    } else {
        "The consumers wait for the brokers."
    };
    Some(Finding::new(text.to_owned()).evidence(evidence))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_slowest_side_is_named() {
        let member = MemberLag {
            client_id: "a".to_owned(),
            host: "10.0.0.1".to_owned(),
            ..MemberLag::default()
        };
        let client = |pause, response| ClientUsage {
            client_id: Some("a".to_owned()),
            host: Some("10.0.0.1".to_owned()),
            sent_rate: 100.0,
            fetch_pause_ms: Some(pause),
            fetch_response_ms: Some(response),
            ..ClientUsage::default()
        };
        for (client, expected) in [
            (client(1800.0, 0.4), Some("limit the throughput.")),
            (client(1.0, 20.0), Some("wait for the brokers.")),
            (ClientUsage { segment_rate: 90.0, ..client(1.0, 20.0) }, Some("from disk.")),
            (ClientUsage { throttled: 0.5, ..client(1800.0, 0.4) }, Some("limits the consumers.")),
            (client(2.0, 1.0), None),
            (ClientUsage { host: Some("10.0.0.2".to_owned()), ..client(1800.0, 0.4) }, None),
        ] {
            let found = findings_of_consumers(std::slice::from_ref(&member), &[client]);
            assert_eq!(found.len(), usize::from(expected.is_some()), "{found:?}");
            assert!(
                found.iter().zip(expected).all(|(one, end)| one.text.ends_with(end)),
                "{found:?}"
            );
        }
    }
}
