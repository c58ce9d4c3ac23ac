//! Lost brokers that some clients must still see in the metadata.
//!
//! Kafka lists a lost broker until its session times out after nine seconds. This cluster detects the loss earlier.
//! librdkafka deletes a broker that disappears from the metadata, and a transaction that waits for this broker as its group
//! coordinator then never continues (confluentinc/librdkafka#5511). So its clients see a lost broker as long as in Kafka:
//! usually it is back by then.
//!
//! They also always see the broker that responds: after a response without brokers, librdkafka can fail to connect again.

use std::collections::BTreeMap;
use std::time::Duration;

use chronik_net::ClientSoftware;
use chronik_types::{BrokerId, Monotonic};
use parking_lot::Mutex;

/// Kafka's default of `broker.session.timeout.ms`.
const LISTED_FOR: Duration = Duration::from_secs(9);

/// The time at which each fenced broker was lost.
pub(crate) struct LostBrokers {
    own: BrokerId,
    lost_at: Mutex<BTreeMap<BrokerId, Monotonic>>,
}

impl LostBrokers {
    pub fn new(own: BrokerId) -> Self {
        Self { own, lost_at: Mutex::default() }
    }

    /// An active broker was fenced.
    pub fn add(&self, broker: BrokerId, now: Monotonic) {
        self.lost_at.lock().insert(broker, now);
    }

    /// Whether `client` must see a fenced broker.
    pub fn is_listed(
        &self,
        broker: BrokerId,
        client: Option<&ClientSoftware>,
        now: Monotonic,
    ) -> bool {
        let lost_at = self.lost_at.lock().get(&broker).copied();
        let is_recent = lost_at.is_some_and(|at| now.since(at) < LISTED_FOR);
        (is_recent || broker == self.own) && client.is_some_and(is_librdkafka)
    }
}

/// Confluent's clients for Python, Go and .NET have names of their own.
fn is_librdkafka(client: &ClientSoftware) -> bool {
    client.name.contains("rdkafka") || client.name.starts_with("confluent-kafka")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_librdkafka_sees_a_lost_broker_and_only_for_a_time() {
        let at = |seconds| Monotonic(Duration::from_secs(seconds));
        let client = |name: &str| ClientSoftware { name: name.to_owned(), version: String::new() };
        let (lost, other, own) = (BrokerId(1), BrokerId(2), BrokerId(3));
        let brokers = LostBrokers::new(own);
        brokers.add(lost, at(100));
        for name in ["librdkafka", "confluent-kafka-python"] {
            let client = client(name);
            assert!(brokers.is_listed(lost, Some(&client), at(108)));
            assert!(!brokers.is_listed(lost, Some(&client), at(109)));
            assert!(brokers.is_listed(own, Some(&client), at(100)));
            assert!(!brokers.is_listed(other, Some(&client), at(100)));
        }
        assert!(!brokers.is_listed(lost, Some(&client("apache-kafka-java")), at(100)));
        assert!(!brokers.is_listed(lost, None, at(100)));
    }
}
