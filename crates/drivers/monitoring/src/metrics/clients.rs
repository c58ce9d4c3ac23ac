//! Usage of this node by each client in the last one to two minutes, for the web console and for diagnoses.
//!
//! **Invariants**
//! - At most [`CLIENTS_MAX`] clients are counted separately; all further ones are counted together.
//! - A connection looks up its client once, with the first request after the login.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use chronik_types::Monotonic;
use parking_lot::Mutex;

const CLIENTS_MAX: usize = 1_000;
const PERIOD: Duration = Duration::from_secs(60);
/// Texts that clients choose are shortened to this number of characters.
pub const TEXT_MAX: usize = 128;

/// The connections of one program.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct ClientName {
    /// The user, such as `User:ann`.
    pub principal: String,
    /// The client ID.
    pub client_id: String,
    /// The IP address.
    pub host: String,
    /// The name and version of the client library.
    pub software: Option<String>,
}

/// Totals of a client.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct Usage {
    /// Requests.
    pub requests: u64,
    /// Bytes of requests.
    pub received_bytes: u64,
    /// Bytes of responses.
    pub sent_bytes: u64,
    /// Bytes of records that were read from segments instead of memory.
    pub segment_bytes: u64,
    /// Partitions with an error in responses to Produce and Fetch.
    pub errors: u64,
    /// The time for which quotas have delayed the client.
    pub throttled_ms: u64,
    /// Fetches after a response that did not contain all available records.
    pub late_fetches: u64,
    /// The time from those responses until the client sent the late fetches.
    pub pause_ms: f64,
    /// The time that this node needed for those responses.
    pub response_ms: f64,
}

/// The usage of a node by a client.
#[derive(Clone, Debug, PartialEq)]
pub struct ClientReport {
    /// The node.
    pub node: i32,
    /// The client; `None` for all clients beyond the limit.
    pub name: Option<ClientName>,
    /// Its open connections.
    pub connections: u64,
    /// The time in which `usage` was counted.
    pub seconds: f64,
    /// The totals.
    pub usage: Usage,
}

/// Two totals that begin one period apart. The older one is reported.
struct Totals([(Monotonic, Usage); 2]);

impl Totals {
    fn new(now: Monotonic) -> Self {
        Self([(now, Usage::default()); 2])
    }

    fn at(&mut self, now: Monotonic) -> &mut [(Monotonic, Usage); 2] {
        let [_, newer] = self.0;
        if now.since(newer.0) >= 2 * PERIOD {
            let idle_since = Monotonic(now.0.saturating_sub(PERIOD));
            self.0 = [(idle_since, Usage::default()), (now, Usage::default())];
        } else if now.since(newer.0) >= PERIOD {
            self.0 = [newer, (now, Usage::default())];
        }
        &mut self.0
    }
}

/// The clients of this node. Each open connection has one reference to the totals of its client.
#[derive(Default)]
pub struct Clients(Mutex<BTreeMap<Option<ClientName>, Arc<Mutex<Totals>>>>);

impl Clients {
    pub fn connect(&self, name: ClientName, now: Monotonic) -> ConnectionUsage {
        let mut clients = self.0.lock();
        let mut name = Some(name);
        if clients.len() >= CLIENTS_MAX && !clients.contains_key(&name) {
            clients.retain(|_, totals| Arc::strong_count(totals) > 1);
            name = name.filter(|_| clients.len() < CLIENTS_MAX);
        }
        let totals = clients.entry(name).or_insert_with(|| Arc::new(Mutex::new(Totals::new(now))));
        ConnectionUsage { totals: Arc::clone(totals), partial_fetch: Mutex::default() }
    }

    /// The clients with connections or recent requests.
    pub fn reports(&self, node: i32, now: Monotonic) -> Vec<ClientReport> {
        let report = |(name, totals): (&Option<ClientName>, &Arc<Mutex<Totals>>)| {
            let [(start, usage), _] = *totals.lock().at(now);
            let connections = Arc::strong_count(totals) as u64 - 1;
            let seconds = now.since(start).as_secs_f64();
            let is_active = connections > 0 || usage.requests > 0;
            is_active.then(|| ClientReport {
                node,
                name: name.clone(),
                connections,
                seconds,
                usage,
            })
        };
        self.0.lock().iter().filter_map(report).collect()
    }
}

pub struct ConnectionUsage {
    totals: Arc<Mutex<Totals>>,
    /// The times of the last fetch and of its response, if this did not contain all available records.
    partial_fetch: Mutex<Option<(Monotonic, Monotonic)>>,
}

impl ConnectionUsage {
    pub fn count(&self, now: Monotonic, count: impl Fn(&mut Usage)) {
        self.totals.lock().at(now).iter_mut().for_each(|(_, usage)| count(usage));
    }

    pub fn fetched(&self, received: Monotonic, now: Monotonic, is_partial: bool) {
        let this = is_partial.then_some((received, now));
        let last = std::mem::replace(&mut *self.partial_fetch.lock(), this);
        let Some((last_received, responded)) = last else { return };
        self.count(now, |usage| {
            usage.late_fetches += 1;
            usage.pause_ms += received.since(responded).as_secs_f64() * 1_000.0;
            usage.response_ms += responded.since(last_received).as_secs_f64() * 1_000.0;
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(seconds: u64) -> Monotonic {
        Monotonic(Duration::from_secs(seconds))
    }

    fn connect(clients: &Clients, number: usize) -> ConnectionUsage {
        clients.connect(ClientName { client_id: number.to_string(), ..Default::default() }, at(0))
    }

    #[test]
    fn clients_beyond_the_limit_are_counted_together_until_others_disconnect() {
        let clients = Clients::default();
        let open: Vec<_> = (0..CLIENTS_MAX + 5).map(|number| connect(&clients, number)).collect();
        let reports = clients.reports(1, at(0));
        assert_eq!(reports.len(), CLIENTS_MAX + 1);
        assert!(reports.iter().any(|report| report.name.is_none() && report.connections == 5));
        drop(open);
        let _open = connect(&clients, 2 * CLIENTS_MAX);
        assert!(matches!(&*clients.reports(1, at(0)), [ClientReport { name: Some(_), .. }]));
    }

    #[test]
    fn old_requests_are_forgotten() {
        let clients = Clients::default();
        let connection = connect(&clients, 0);
        (0..200).for_each(|second| connection.count(at(second), |usage| usage.requests += 1));
        let report =
            |now| clients.reports(1, at(now)).pop().map(|one| (one.seconds, one.usage.requests));
        assert_eq!(report(200), Some((80.0, 80)));
        assert_eq!(report(400), Some((60.0, 0)));
        drop(connection);
        assert_eq!(report(400), None);
    }

    #[test]
    fn pauses_count_only_while_more_records_are_available() {
        let clients = Clients::default();
        let connection = connect(&clients, 0);
        connection.fetched(at(0), at(1), true);
        connection.fetched(at(5), at(7), false);
        connection.fetched(at(20), at(21), true);
        let expected =
            Usage { late_fetches: 1, pause_ms: 4e3, response_ms: 1e3, ..Usage::default() };
        assert_eq!(clients.reports(1, at(21)).pop().map(|one| one.usage), Some(expected));
    }
}
