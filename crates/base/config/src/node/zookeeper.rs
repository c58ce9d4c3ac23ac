//! Configurations that were written for ZooKeeper, and so do not name the other brokers.

use chronik_types::BrokerId;

use super::{HostPort, Quorum, values::Values};
use crate::{Origin, settings::Setting};

const DEFAULT_PORT: u16 = 2181;
const FIRST_BROKER: BrokerId = BrokerId(1);

/// `zookeeper.connect` of a node that is a cluster of its own. That is wrong if another broker has the same value.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ZooKeeper {
    /// The source of the value.
    pub origin: Origin,
    /// The servers whose addresses are valid.
    pub servers: Vec<HostPort>,
    /// The path behind the servers, or an empty string. Kafka has one cluster for each path.
    pub chroot: String,
    /// Whether the configuration states the broker ID 1. The brokers of one ZooKeeper state different IDs, or none, so
    /// this holds for at most one of them.
    pub is_first_broker: bool,
}

pub(super) fn resolve(
    values: &Values<'_>,
    connect: Option<Setting>,
    node: BrokerId,
    configured: &Quorum,
) -> Option<ZooKeeper> {
    let Setting { value, origin, .. } = connect?;
    let value = value.trim();
    if value.is_empty() || *configured != Quorum::default() {
        return None;
    }

    let states_id = values.is_set("node.id") || values.int("broker.id") >= 0;

    let (servers, chroot) = value.split_at(value.find('/').unwrap_or(value.len()));
    let address = |server: &str| {
        HostPort::parse(server).or_else(|| HostPort::parse(&format!("{server}:{DEFAULT_PORT}")))
    };
    Some(ZooKeeper {
        origin,
        servers: servers.split(',').filter_map(address).collect(),
        chroot: chroot.trim_end_matches('/').to_owned(),
        is_first_broker: states_id && node == FIRST_BROKER,
    })
}
