//! Limits of connections: of the broker, of each listener and of each client address.
//!
//! A connection beyond a limit of its address is closed, and then does not count against other limits. At a limit of the
//! broker or of a listener, the listener waits before it accepts more connections: some clients treat a connection that
//! is closed before the first response as a permanent error.
//!
//! The limits can change at any time. Open connections stay open.
//!
//! **Invariant:** `open` has no entry of zero.

use std::{
    collections::{BTreeMap, HashMap},
    net::{IpAddr, SocketAddr},
    sync::Arc,
    time::Duration,
};

use chronik_config::{AcceptLimits, AddressLimits, ConnectionLimits};
use chronik_env::Clock;
use chronik_security::quota::{Buckets, Rate, Windows};
use chronik_types::Monotonic;
use parking_lot::Mutex;
use tokio::sync::watch;

use crate::Options;

/// The limits of a [`Server`](crate::Server), and the connections that they count.
#[derive(Debug)]
pub struct Limits {
    /// The maximum number of connections with the file descriptors of the process.
    connections_possible: usize,
    pub(crate) addresses: Arc<Addresses>,
    pub(crate) broker: Arc<Places>,
    pub(crate) listeners: BTreeMap<String, Arc<Places>>,
}

impl Limits {
    /// The limits of a server with these options.
    #[must_use]
    pub fn new(options: &Options) -> Arc<Self> {
        let places = || Arc::new(Places::new(options.quota_windows));
        let limits = Self {
            connections_possible: options.connections_possible,
            addresses: Arc::new(Addresses::new(options.quota_windows)),
            broker: places(),
            listeners: options.listeners.iter().map(|of| (of.name.clone(), places())).collect(),
        };
        limits.set(&options.limits);
        Arc::new(limits)
    }

    /// The number of connections that the file descriptors permit, if 95 % of them are open. At 100 %, no tool could
    /// connect to ask.
    #[must_use]
    pub fn nearly_reached_file_limit(&self) -> Option<usize> {
        let possible = self.connections_possible;
        (self.broker.state.borrow().taken >= possible - possible / 20).then_some(possible)
    }

    /// Replaces all limits.
    pub fn set(&self, limits: &ConnectionLimits) {
        let AcceptLimits { connections, rate } = limits.broker;
        let connections = connections.min(self.connections_possible);
        self.broker.set_limits(AcceptLimits { connections, rate });
        for (name, places) in &self.listeners {
            places.set_limits(limits.listeners.get(name).copied().unwrap_or_default());
        }
        self.addresses.set_limits(&limits.addresses);
    }
}

/// Limits of client addresses: `max.connections.per.ip` and the quota `connection_creation_rate`.
#[derive(Debug)]
pub(crate) struct Addresses {
    limits: Mutex<AddressLimits>,
    open: Mutex<HashMap<IpAddr, usize>>,
    windows: Windows,
    /// The rates of addresses with a quota.
    rates: Mutex<Buckets<Option<IpAddr>, Rate>>,
}

/// The limit that rejects a connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum AddressLimit {
    Connections,
    Rate,
}

/// Counts one open connection of an address until dropped.
#[derive(Debug)]
pub(crate) struct AddressSlot {
    addresses: Arc<Addresses>,
    address: IpAddr,
}

impl Addresses {
    fn new(windows: Windows) -> Self {
        let (limits, open, rates) = Default::default();
        Self { limits, open, windows, rates }
    }

    fn set_limits(&self, limits: &AddressLimits) {
        let overrides = limits.overrides.iter().map(|(ip, max)| (ip.to_canonical(), *max));
        let overrides = overrides.collect();
        *self.limits.lock() = AddressLimits { each: limits.each, overrides };
    }

    /// The maximum number of open connections of an address.
    fn max(&self, address: IpAddr) -> usize {
        let limits = self.limits.lock();
        limits.overrides.get(&address).copied().unwrap_or(limits.each)
    }

    /// Counts a connection from `peer`, whose address may open `rate` connections per second. IPv4 clients of a
    /// dual-stack listener count under their IPv4 address.
    pub(crate) fn acquire(
        self: &Arc<Self>,
        peer: SocketAddr,
        rate: Option<f64>,
        now: Monotonic,
    ) -> Result<AddressSlot, AddressLimit> {
        let address = peer.ip().to_canonical();
        let max = self.max(address);
        let mut open = self.open.lock();
        if open.get(&address).copied().unwrap_or(0) >= max {
            return Err(AddressLimit::Connections);
        }
        if rate.is_some_and(|rate| self.exceeds(address, rate, now)) {
            return Err(AddressLimit::Rate);
        }
        *open.entry(address).or_insert(0) += 1;
        Ok(AddressSlot { addresses: Arc::clone(self), address })
    }

    /// Whether a new connection exceeds the rate. If so, it is not counted.
    fn exceeds(&self, address: IpAddr, limit: f64, now: Monotonic) -> bool {
        let mut rates = self.rates.lock();
        let rate = rates.get(&self.windows, Some(address), now);
        rate.record(&self.windows, 1.0, now);
        let exceeds = !rate.excess(&self.windows, limit, now).is_zero();
        if exceeds {
            rate.record(&self.windows, -1.0, now);
        }
        exceeds
    }
}

impl Drop for AddressSlot {
    fn drop(&mut self) {
        let mut open = self.addresses.open.lock();
        if let Some(count) = open.get_mut(&self.address) {
            *count -= 1;
            if *count == 0 {
                open.remove(&self.address);
            }
        }
    }
}

/// The places for connections of the broker or of a listener, and the rate at which they are taken.
#[derive(Debug)]
pub(crate) struct Places {
    state: watch::Sender<PlacesState>,
    windows: Windows,
    rate: Mutex<Rate>,
}

#[derive(Debug, Default)]
struct PlacesState {
    taken: usize,
    limits: AcceptLimits,
}

/// The place of a connection, free again when dropped.
#[derive(Debug)]
pub(crate) struct Place(Arc<Places>);

impl Places {
    fn new(windows: Windows) -> Self {
        let (state, rate) = Default::default();
        Self { state, windows, rate }
    }

    fn set_limits(&self, limits: AcceptLimits) {
        self.state.send_modify(|state| state.limits = limits);
    }

    /// Takes a place, if one is free.
    pub(crate) fn try_take(self: &Arc<Self>) -> Option<Place> {
        let mut is_free = false;
        // A taken place changes nothing for those that wait for one.
        self.state.send_if_modified(|state| {
            is_free = state.taken < state.limits.connections;
            state.taken += usize::from(is_free);
            false
        });
        is_free.then(|| Place(Arc::clone(self)))
    }

    /// Waits for a place, and until the rate permits another connection.
    pub(crate) async fn take(self: &Arc<Self>, clock: &dyn Clock) -> Place {
        let wait = self.excess(clock.monotonic());
        if !wait.is_zero() {
            tokio::time::sleep(wait).await;
        }
        let mut changes = self.state.subscribe();
        loop {
            if let Some(place) = self.try_take() {
                return place;
            }
            // It cannot fail: `self` contains the sender.
            let _ = changes.changed().await;
        }
    }

    /// Counts a connection. Returns how long it must wait, at most one window.
    fn excess(&self, now: Monotonic) -> Duration {
        let rate_max = self.state.borrow().limits.rate;
        if rate_max >= f64::from(i32::MAX) {
            return Duration::ZERO;
        }
        let mut rate = self.rate.lock();
        rate.record(&self.windows, 1.0, now);
        rate.excess(&self.windows, rate_max, now).min(self.windows.length)
    }
}

impl Drop for Place {
    fn drop(&mut self) {
        self.0.state.send_modify(|state| state.taken -= 1);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOW: Monotonic = Monotonic(Duration::from_secs(100));

    fn limits(each: usize) -> Arc<Addresses> {
        let addresses = Addresses::new(Windows::default());
        let overrides = HashMap::from([([10, 0, 0, 9].into(), 3)]);
        addresses.set_limits(&AddressLimits { each, overrides });
        Arc::new(addresses)
    }

    fn peer(text: &str) -> SocketAddr {
        SocketAddr::new(text.parse().unwrap(), 1)
    }

    #[test]
    fn open_connections_of_an_address_are_limited() {
        let limits = limits(2);
        let acquire = |address| limits.acquire(peer(address), None, NOW);
        let slots = [acquire("10.0.0.1").unwrap(), acquire("10.0.0.1").unwrap()];
        assert_eq!(acquire("10.0.0.1").unwrap_err(), AddressLimit::Connections);
        let _other = acquire("10.0.0.2").unwrap();
        drop(slots);
        assert!(acquire("10.0.0.1").is_ok());
        assert_eq!(limits.open.lock().len(), 1);
    }

    #[test]
    fn mapped_ipv4_address_uses_the_override_of_the_ipv4_address() {
        let limits = limits(1);
        let acquire = |address| limits.acquire(peer(address), None, NOW);
        let _slots = ["10.0.0.9", "::ffff:10.0.0.9", "10.0.0.9"].map(|ip| acquire(ip).unwrap());
        assert_eq!(acquire("::ffff:10.0.0.9").unwrap_err(), AddressLimit::Connections);
    }

    #[test]
    fn new_connections_of_an_address_are_limited() {
        let limits = limits(1_000);
        // Bursts are limited by the rate over all windows.
        let accepted = |address, now| {
            (0..50).filter(|_| limits.acquire(peer(address), Some(2.0), now).is_ok()).count()
        };
        assert_eq!((accepted("10.0.0.1", NOW), accepted("10.0.0.2", NOW)), (20, 20));
        assert_eq!(accepted("10.0.0.1", NOW.after(Duration::from_secs(20))), 20);
    }

    #[test]
    fn places_are_taken_at_the_maximum_rate() {
        let places = Places::new(Windows::default());
        places.set_limits(AcceptLimits { rate: 5.0, ..Default::default() });
        let waits: Vec<_> = (0..55).map(|_| places.excess(NOW)).collect();
        assert!(waits[..50].iter().all(Duration::is_zero));
        assert_eq!((waits[50].as_millis(), waits[54].as_millis()), (200, 1_000));
    }
}
