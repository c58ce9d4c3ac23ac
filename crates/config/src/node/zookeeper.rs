//! Configurations that were written for ZooKeeper, and so do not name the other brokers.

use chronik_types::BrokerId;

use super::{HostPort, Quorum, values::Values};
use crate::{Origin, settings::Setting};

const DEFAULT_PORT: u16 = 2181;

/// `zookeeper.connect` of a node that is a cluster of its own. That is wrong if another broker has the same value.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ZooKeeper {
    /// The source of the value.
    pub origin: Origin,
    /// The servers whose addresses are valid.
    pub servers: Vec<HostPort>,
    /// The path behind the servers, or an empty string. Kafka has one cluster for each path.
    pub chroot: String,
    /// A setting that the configuration of a single broker rarely has. Its absence proves nothing: brokers can have
    /// the IDs 0 and 1, or none.
    pub sign_of_other_brokers: Option<String>,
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

    let (servers, chroot) = value.split_at(value.find('/').unwrap_or(value.len()));
    let address = |server: &str| {
        HostPort::parse(server).or_else(|| HostPort::parse(&format!("{server}:{DEFAULT_PORT}")))
    };
    Some(ZooKeeper {
        origin,
        servers: servers.split(',').filter_map(address).collect(),
        chroot: chroot.trim_end_matches('/').to_owned(),
        sign_of_other_brokers: sign_of_other_brokers(values, node),
    })
}

fn sign_of_other_brokers(values: &Values<'_>, node: BrokerId) -> Option<String> {
    if node.0 > 1 {
        return Some(format!("the broker ID {node}"));
    }
    ["default.replication.factor", "offsets.topic.replication.factor"].into_iter().find_map(|key| {
        let replicas = values.set_number(key).filter(|replicas| *replicas > 1)?;
        Some(format!("{key}={replicas}"))
    })
}
