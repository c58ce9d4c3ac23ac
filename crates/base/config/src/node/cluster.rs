//! Cluster settings: roles, quorum, time limits.

use std::time::Duration;

use chronik_types::{BrokerId, Uuid};

use super::{HostPort, values::Values};

/// The roles of this node in its cluster, and the time limits of the cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Cluster {
    /// `process.roles`.
    pub roles: Roles,
    /// The metadata quorum.
    pub quorum: Quorum,
    /// `cluster.id`: the ID if this node creates the cluster; `None` for a random one.
    pub new_id: Option<Uuid>,
    /// `controller.quorum.election.timeout.ms`.
    pub election_timeout: Duration,
    /// `metadata.leader.ack.max.lag.ms`.
    pub leader_ack_max_lag: Duration,
    /// `metadata.log.max.entries.between.snapshots`.
    pub snapshot_every: u64,
    /// `broker.heartbeat.interval.ms`.
    pub heartbeat_interval: Duration,
    /// `broker.session.timeout.ms`.
    pub session_timeout: Duration,
    /// `replica.lag.time.max.ms`.
    pub replica_lag_time_max: Duration,
    /// `replica.high.watermark.checkpoint.interval.ms`.
    pub high_watermark_interval: Duration,
    /// `controlled.shutdown.enable`.
    pub controlled_shutdown: bool,
    /// Whether consumers can fetch from a replica in their rack (`replica.selector.class`).
    pub rack_aware_fetch: bool,
}

/// `process.roles`; at least one is set.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Roles {
    /// The node has partitions and serves clients.
    pub broker: bool,
    /// The node is a voter of the metadata quorum.
    pub controller: bool,
}

/// The metadata quorum.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Quorum {
    /// `controller.quorum.voters`. By default only this node; empty if the voters are discovered through
    /// the bootstrap servers.
    pub voters: Vec<Voter>,
    /// `controller.quorum.bootstrap.servers`.
    pub bootstrap_servers: Vec<HostPort>,
}

/// One voter of the metadata quorum.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Voter {
    /// Its `node.id`.
    pub id: BrokerId,
    /// The address of its controller listener; the host is empty if a single node has no controller
    /// listener.
    pub address: HostPort,
}

/// With a shorter timeout, the next election would start before the current one ends.
const ELECTION_TIMEOUT_MIN: Duration = Duration::from_millis(50);

pub(super) const SESSION_TIMEOUT: &str = "broker.session.timeout.ms";
/// Kafka's default of `broker.heartbeat.interval.ms`. The default session timeout is too short for a longer one.
const KAFKA_HEARTBEAT_INTERVAL: Duration = Duration::from_secs(2);
/// Kafka's default of `broker.session.timeout.ms`.
const KAFKA_SESSION_TIMEOUT: Duration = Duration::from_secs(9);

pub(super) fn resolve(values: &mut Values<'_>, roles: Roles, quorum: Quorum) -> Cluster {
    let cluster = Cluster {
        roles,
        new_id: new_id(values, roles, &quorum),
        quorum,
        election_timeout: values.millis("controller.quorum.election.timeout.ms"),
        leader_ack_max_lag: values.millis("metadata.leader.ack.max.lag.ms"),
        snapshot_every: values.count("metadata.log.max.entries.between.snapshots"),
        heartbeat_interval: values.millis("broker.heartbeat.interval.ms"),
        session_timeout: session_timeout(values),
        replica_lag_time_max: values.millis("replica.lag.time.max.ms"),
        high_watermark_interval: values.millis("replica.high.watermark.checkpoint.interval.ms"),
        controlled_shutdown: values.flag("controlled.shutdown.enable"),
        rack_aware_fetch: rack_aware_fetch(values),
    };
    check_time_limits(values, &cluster);
    cluster
}

/// A configuration with a long heartbeat interval and no session timeout relies on Kafka's default.
fn session_timeout(values: &mut Values<'_>) -> Duration {
    let heartbeat = values.millis("broker.heartbeat.interval.ms");
    if values.is_set(SESSION_TIMEOUT) || heartbeat <= KAFKA_HEARTBEAT_INTERVAL {
        return values.millis(SESSION_TIMEOUT);
    }
    let millis = KAFKA_SESSION_TIMEOUT.as_millis();
    values.derived.insert(SESSION_TIMEOUT, millis.to_string());
    values.notices.push(format!(
        "broker.heartbeat.interval.ms={} is too long for the default session timeout, so this node uses \
         {SESSION_TIMEOUT}={millis}; set that on all nodes, because the value of the active controller applies",
        heartbeat.as_millis()
    ));
    KAFKA_SESSION_TIMEOUT
}

/// `cluster.id`. Several nodes need a random ID: with a fixed one, controllers that have lost their disks would create
/// an empty cluster that the other nodes take for their own.
fn new_id(values: &mut Values<'_>, roles: Roles, quorum: &Quorum) -> Option<Uuid> {
    let text = values.set_text("cluster.id")?;
    let reason = match parse_id(&text) {
        None => "it is not 16 bytes in URL-safe base64",
        Some(id) if roles.broker && roles.controller && quorum.voters.len() == 1 => {
            return Some(id);
        }
        Some(_) => {
            "a random ID protects several nodes from joining an empty cluster after a loss of disks"
        }
    };
    let origin = values.origin("cluster.id");
    values.notices.push(format!("ignored: {origin}: cluster.id: {reason}"));
    None
}

/// Java ignores the last four bits of the text, and widely used IDs have some of them set.
fn parse_id(text: &str) -> Option<Uuid> {
    let (start, last) = text.split_at_checked(21)?;
    let last = match last.parse().ok()? {
        'A'..='P' => 'A',
        'Q'..='Z' | 'a'..='f' => 'Q',
        'g'..='v' => 'g',
        'w'..='z' | '0'..='9' | '-' | '_' => 'w',
        _ => return None,
    };
    format!("{start}{last}").parse().ok().filter(|id| *id != Uuid([0; 16]))
}

fn rack_aware_fetch(values: &mut Values<'_>) -> bool {
    const KEY: &str = "replica.selector.class";
    const RACK: &str = "org.apache.kafka.common.replica.RackAwareReplicaSelector";
    const LEADER: &str = "org.apache.kafka.common.replica.LeaderSelector";
    match values.set_text(KEY).as_deref() {
        None | Some(LEADER) => false,
        Some(RACK) => true,
        Some(other) => {
            let reason = format!(
                "the Java class {other} cannot be loaded; set {RACK} to let consumers fetch \
                 from replicas in their rack, or remove the key"
            );
            values.reject(KEY, reason);
            false
        }
    }
}

fn check_time_limits(values: &mut Values<'_>, cluster: &Cluster) {
    let heartbeat = cluster.heartbeat_interval;
    if heartbeat.is_zero() {
        let reason = "it must be greater than 0; set 500, or less than half of \
                      broker.session.timeout.ms";
        values.reject("broker.heartbeat.interval.ms", reason.to_owned());
    } else if heartbeat >= cluster.session_timeout {
        let reason = format!(
            "brokers would be fenced between two heartbeats; set more than \
             broker.heartbeat.interval.ms={}, preferably four times as much",
            heartbeat.as_millis()
        );
        values.reject(SESSION_TIMEOUT, reason);
    }
    if cluster.election_timeout < ELECTION_TIMEOUT_MIN {
        let reason = format!("set at least {}", ELECTION_TIMEOUT_MIN.as_millis());
        values.reject("controller.quorum.election.timeout.ms", reason);
    }
    if cluster.replica_lag_time_max.is_zero() {
        let reason = "followers would never be in sync; set 30000, or the time that producers can \
                      wait for a failed follower";
        values.reject("replica.lag.time.max.ms", reason.to_owned());
    }
}
