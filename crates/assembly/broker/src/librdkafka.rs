//! Workarounds for librdkafka, whose transactions can wait forever for a group coordinator.
//!
//! To commit offsets in a transaction, librdkafka sends AddOffsetsToTxn and then TxnOffsetCommit. The second request
//! ignores its timeout (confluentinc/librdkafka#5456), and is attempted again only when one of the client's connections
//! opens or closes. No such event follows in two cases:
//! - The cached coordinator is a broker that the client has deleted (confluentinc/librdkafka#5511). It deletes a broker
//!   that disappears from the metadata, and all brokers when it bootstraps again after it has lost all of them.
//! - FindCoordinator has failed three times.
//!
//! [`wake_if_stuck`] causes the event. That fails if it closes the only connection for searches, because the next one
//! opens within the second in which librdkafka does not search again. [`LostBrokers`] makes it rarely necessary, and
//! [`CoordinatorSearches`] causes a better event after a restart.

use std::collections::BTreeMap;
use std::time::Duration;

use chronik_net::{ClientSoftware, Connection};
use chronik_types::{BrokerId, Monotonic};
use parking_lot::Mutex;

/// Kafka's default of `broker.session.timeout.ms`.
const LISTED_FOR: Duration = Duration::from_secs(9);

/// The time after a start in which partitions can lack leaders because all nodes have restarted.
const ELECTIONS_TAKE: Duration = Duration::from_secs(30);

/// librdkafka searches for a group coordinator at most once a second, and ignores earlier events.
const SEARCH_INTERVAL: Duration = Duration::from_millis(1_200);

/// Well above [`SEARCH_INTERVAL`], so that short pauses of an application do not close its connection.
const STUCK_AFTER: Duration = Duration::from_secs(3);

/// If the client is librdkafka, closes the connection as soon as it is idle. For responses after which the client can be
/// stuck. Further requests do not show that it is not: it still sends the records of the transaction. A client that
/// only pauses connects again.
pub(crate) fn wake_if_stuck(connection: &Connection) {
    if connection.software().is_some_and(is_librdkafka) {
        connection.set_idle_timeout(Some(STUCK_AFTER));
    }
}

/// Ends the effect of [`wake_if_stuck`], because the client ends its transaction.
pub(crate) fn cancel_wake(connection: &Connection) {
    connection.set_idle_timeout(None);
}

/// Fenced brokers that librdkafka still sees in the metadata.
///
/// Kafka lists a lost broker until its session times out. This cluster detects the loss earlier, but lists the broker
/// as long: usually it is back by then. The broker that responds is always listed, because librdkafka can fail to
/// connect again after a response without brokers.
pub(crate) struct LostBrokers {
    own: BrokerId,
    /// The start of this node. It counts as the time of earlier losses.
    started: Monotonic,
    lost_at: Mutex<BTreeMap<BrokerId, Monotonic>>,
}

impl LostBrokers {
    pub fn new(own: BrokerId, started: Monotonic) -> Self {
        Self { own, started, lost_at: Mutex::default() }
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
        let lost_at = self.lost_at.lock().get(&broker).copied().unwrap_or(self.started);
        let is_recent = now.since(lost_at) < LISTED_FOR;
        (is_recent || broker == self.own) && client.is_some_and(is_librdkafka)
    }
}

/// The searches of transactional producers on librdkafka soon after a restart of this node.
///
/// Such a producer connects to a broker, fails to find its group coordinator, and then connects to its transaction
/// coordinator. That last event must come late enough to start another search, and this one must not fail.
pub(crate) struct CoordinatorSearches {
    /// `None` for a new node, so that the brokers of tests are not slower.
    restarted: Option<Monotonic>,
    /// The first search for a transaction coordinator, by the ID of its connection.
    first: Mutex<BTreeMap<u64, Monotonic>>,
}

impl CoordinatorSearches {
    pub fn new(restarted: Option<Monotonic>) -> Self {
        Self { restarted, first: Mutex::default() }
    }

    /// Records a search for a transaction coordinator, and returns whether it must fail. librdkafka repeats it by a timer.
    pub fn is_too_early(
        &self,
        connection: u64,
        client: Option<&ClientSoftware>,
        now: Monotonic,
    ) -> bool {
        let mut first = self.first.lock();
        if !self.applies(now) {
            first.clear();
            return false;
        }
        client.is_some_and(is_librdkafka)
            && now.since(*first.entry(connection).or_insert(now)) < SEARCH_INTERVAL
    }

    /// Whether this node names itself as the coordinator of a group that has none. After its NOT_COORDINATOR, a producer
    /// searches again by a timer. Other clients on librdkafka do not: its admin calls fail or crash.
    pub fn stands_in(&self, connection: u64, now: Monotonic) -> bool {
        self.applies(now) && self.first.lock().contains_key(&connection)
    }

    fn applies(&self, now: Monotonic) -> bool {
        self.restarted.is_some_and(|restarted| now.since(restarted) < ELECTIONS_TAKE)
    }
}

/// Confluent's clients for Python, Go and .NET have names of their own.
pub(crate) fn is_librdkafka(client: &ClientSoftware) -> bool {
    client.name.contains("rdkafka") || client.name.starts_with("confluent-kafka")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_librdkafka_sees_a_lost_broker_and_only_for_a_time() {
        let at = |seconds| Monotonic(Duration::from_secs(seconds));
        let client = |name: &str| ClientSoftware { name: name.to_owned(), version: String::new() };
        let lost = BrokerId(1);
        let other = BrokerId(2);
        let own = BrokerId(3);
        let brokers = LostBrokers::new(own, at(50));
        brokers.add(lost, at(100));
        for name in ["librdkafka", "confluent-kafka-python"] {
            let client = client(name);
            assert!(brokers.is_listed(lost, Some(&client), at(108)));
            assert!(!brokers.is_listed(lost, Some(&client), at(109)));
            assert!(brokers.is_listed(own, Some(&client), at(100)));
            assert!(brokers.is_listed(other, Some(&client), at(58)));
            assert!(!brokers.is_listed(other, Some(&client), at(100)));
        }
        assert!(!brokers.is_listed(lost, Some(&client("apache-kafka-java")), at(100)));
        assert!(!brokers.is_listed(lost, None, at(100)));
    }

    #[test]
    fn after_a_restart_only_transactional_producers_on_librdkafka_wait_and_get_a_stand_in() {
        let at = |seconds| Monotonic(Duration::from_secs(seconds));
        let client = |name: &str| ClientSoftware { name: name.to_owned(), version: String::new() };
        let librdkafka = client("librdkafka");
        let java = client("apache-kafka-java");
        let searches = CoordinatorSearches::new(Some(at(50)));
        let is_too_early = |seconds| searches.is_too_early(1, Some(&librdkafka), at(seconds));
        assert_eq!([60, 61, 62].map(is_too_early), [true, true, false]);
        assert!(!searches.is_too_early(2, Some(&java), at(60)));
        assert_eq!([1, 2, 3].map(|id| searches.stands_in(id, at(79))), [true, false, false]);
        assert!(!searches.stands_in(1, at(80)));
        assert!(!searches.is_too_early(4, Some(&librdkafka), at(80)));
        assert!(!CoordinatorSearches::new(None).is_too_early(1, Some(&librdkafka), at(0)));
    }
}
