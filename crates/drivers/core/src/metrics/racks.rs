//! Traffic between racks: the bytes of records that a cloud bills if the racks are availability zones.
//!
//! Only a Fetch request names the rack of its client. So the rack of any other client is known only if a consumer with
//! `client.rack` has used the same address.

use std::collections::HashMap;
use std::net::IpAddr;

use parking_lot::RwLock;
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::registry::Registry;

/// The addresses whose racks a node remembers. It forgets all when there are more; the consumers then name them again.
const ADDRESSES_MAX: usize = 100_000;

/// The rack of another node or of a client, compared with that of this node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RackRelation {
    Same,
    Other,
    Unknown,
}

impl RackRelation {
    pub fn between(own: &str, other: Option<&str>) -> Self {
        match other {
            None => Self::Unknown,
            Some(other) if other == own => Self::Same,
            Some(_) => Self::Other,
        }
    }
}

/// The purpose of the bytes. Each is counted at one node: replication at the leader.
#[derive(Clone, Copy, Debug)]
pub enum TrafficKind {
    Produce,
    Fetch,
    Replication,
}

/// A counter for each [`TrafficKind`].
struct ByKind {
    produce: Counter,
    fetch: Counter,
    replication: Counter,
}

impl ByKind {
    fn register(registry: &mut Registry, name: &str, help: &str) -> Self {
        let family = Family::<[(&'static str, &'static str); 1], Counter>::default();
        registry.register(name, help, family.clone());
        let counter = |kind| family.get_or_create(&[("traffic", kind)]).clone();
        let produce = counter("produce");
        let fetch = counter("fetch");
        let replication = counter("replication");
        Self { produce, fetch, replication }
    }

    fn of(&self, kind: TrafficKind) -> &Counter {
        match kind {
            TrafficKind::Produce => &self.produce,
            TrafficKind::Fetch => &self.fetch,
            TrafficKind::Replication => &self.replication,
        }
    }
}

/// The counters of the traffic between racks, and the racks of the addresses of clients.
pub struct RackTraffic {
    other_rack: ByKind,
    unknown_rack: ByKind,
    addresses: RwLock<HashMap<IpAddr, RackRelation>>,
}

impl RackTraffic {
    pub(super) fn register(registry: &mut Registry) -> Self {
        let help = "Bytes of records that this node has exchanged with clients and sent to followers \
                    in other racks, without those that went through the object store";
        let other_rack = ByKind::register(registry, "cross_rack_bytes", help);
        let help = "Bytes of records that this node has exchanged with clients and sent to followers \
                    for which it cannot compare the racks";
        let unknown_rack = ByKind::register(registry, "unknown_rack_bytes", help);
        Self { other_rack, unknown_rack, addresses: RwLock::default() }
    }

    pub fn count(&self, kind: TrafficKind, relation: RackRelation, bytes: u64) {
        match relation {
            RackRelation::Same => {}
            RackRelation::Other => _ = self.other_rack.of(kind).inc_by(bytes),
            RackRelation::Unknown => _ = self.unknown_rack.of(kind).inc_by(bytes),
        }
    }

    /// Where a client is, seen from a node in the rack `own`. `named` is the rack in its request.
    pub fn of_client(
        &self,
        own: Option<&str>,
        address: IpAddr,
        named: Option<&str>,
    ) -> RackRelation {
        let Some(own) = own else { return RackRelation::Unknown };
        let known = self.addresses.read().get(&address).copied();
        if named.is_none() {
            return known.unwrap_or(RackRelation::Unknown);
        }

        let relation = RackRelation::between(own, named);
        let of_address = match known {
            // A proxy or a NAT gateway gives one address to clients in several racks.
            Some(known) if known != relation => RackRelation::Unknown,
            _ => relation,
        };
        if known != Some(of_address) {
            let mut addresses = self.addresses.write();
            if addresses.len() >= ADDRESSES_MAX {
                addresses.clear();
            }
            addresses.insert(address, of_address);
        }
        relation
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_address_has_the_rack_of_its_consumers_unless_they_differ() {
        let racks = RackTraffic::register(&mut Registry::default());
        let of = |host, named| racks.of_client(Some("a"), IpAddr::from([10, 0, 0, host]), named);
        assert_eq!(of(1, None), RackRelation::Unknown);
        assert_eq!([of(1, Some("a")), of(1, None)], [RackRelation::Same; 2]);
        assert_eq!([of(2, Some("b")), of(2, Some("c")), of(2, None)], [RackRelation::Other; 3]);

        for _ in 0..2 {
            assert_eq!(
                [of(1, Some("b")), of(1, None)],
                [RackRelation::Other, RackRelation::Unknown]
            );
        }
        assert_eq!(racks.of_client(None, [10, 0, 0, 2].into(), Some("b")), RackRelation::Unknown);
    }
}
