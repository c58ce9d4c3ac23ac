//! Brokers in the metadata image.

use chronik_types::{BrokerEpoch, BrokerId, DirectoryId, Uuid};

use crate::record;
pub use crate::record::{DiskSpeed, StorageHealth};

/// An advertised listener of a broker.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Listener {
    /// The listener name.
    pub name: String,
    /// The advertised host.
    pub host: String,
    /// The advertised port.
    pub port: u16,
    /// The security protocol: 0 PLAINTEXT, 1 SSL, 2 SASL_PLAINTEXT, 3 SASL_SSL.
    pub security_protocol: i16,
}

/// The range of feature levels that a node supports, inclusive.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FeatureRange {
    /// The feature name, such as `metadata.version`.
    pub name: String,
    /// The lowest level.
    pub min: i16,
    /// The highest level.
    pub max: i16,
}

/// The endpoint of a node for connections of other nodes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct InternalEndpoint {
    /// A host name or address.
    pub host: String,
    /// The port.
    pub port: u16,
}

/// The registration of one incarnation of a broker.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BrokerRegistration {
    /// `node.id`.
    pub id: BrokerId,
    /// The epoch of this incarnation; greater than all earlier ones in the cluster.
    pub epoch: BrokerEpoch,
    /// The incarnation id, generated at each start of the process.
    pub incarnation: Uuid,
    /// The advertised listeners for clients.
    pub listeners: Vec<Listener>,
    /// The endpoint for connections of other nodes; `None` in a cluster of one node.
    pub internal: Option<InternalEndpoint>,
    /// `broker.rack`.
    pub rack: Option<String>,
    /// The data directories.
    pub directories: Vec<DirectoryId>,
    /// The feature levels that the broker supports.
    pub features: Vec<FeatureRange>,
    /// Whether acknowledged records can be missing after the last restart.
    pub storage: StorageHealth,
    /// Whether the broker is fenced. A fenced broker leads no partition, is in no set of in-sync
    /// replicas, and is not listed in Metadata responses.
    pub fenced: bool,
    /// Whether this incarnation has begun a controlled shutdown. Only the registration of the next one clears it, so
    /// for a fenced broker it tells how the broker has stopped, and must decide nothing about its partitions.
    pub in_controlled_shutdown: bool,
    /// Whether a disk of the broker is full. It then serves only partitions that have no in-sync replica with
    /// space.
    pub disk_full: bool,
    /// Whether a disk of the broker does not complete writes, or has only just recovered.
    pub disk_stalled: bool,
    /// Whether all its data directories are cordoned, so that it gets no new replicas.
    pub cordoned: bool,
    /// Whether one of its data directories takes names that differ only in case for the same name.
    pub ignores_case: bool,
    /// Whether one of its disks is much slower than those of the other brokers.
    pub disk_speed: DiskSpeed,
}

impl BrokerRegistration {
    /// Whether the broker can be a leader and an in-sync replica.
    #[must_use]
    pub fn is_active(&self) -> bool {
        !self.fenced && !self.in_controlled_shutdown
    }

    /// Whether the broker is active and can store more records.
    #[must_use]
    pub fn accepts_records(&self) -> bool {
        self.is_active() && !self.disk_full && !self.disk_stalled
    }

    /// Whether the broker is excluded from in-sync sets for a slow disk, or has not yet returned from that.
    #[must_use]
    pub fn is_excluded_or_returning(&self) -> bool {
        matches!(self.disk_speed, DiskSpeed::Excluded | DiskSpeed::Returning)
    }

    /// The record that leaves the state of its disks as it is.
    #[must_use]
    pub fn disk_record(&self) -> record::BrokerDisk {
        record::BrokerDisk {
            broker: record::BrokerIdAndEpoch { broker_id: self.id.0, broker_epoch: self.epoch.0 },
            full: self.disk_full,
            stalled: self.disk_stalled,
            cordoned: self.cordoned,
            ignores_case: self.ignores_case,
            speed: self.disk_speed.into(),
        }
    }

    /// The record of this registration.
    #[must_use]
    pub fn to_record(&self) -> record::RegisterBroker {
        record::RegisterBroker {
            broker_id: self.id.0,
            broker_epoch: self.epoch.0,
            incarnation: self.incarnation.into(),
            listeners: self.listeners.iter().map(listener_record).collect(),
            rack: self.rack.clone(),
            directories: self.directories.iter().copied().map(Into::into).collect(),
            features: self.features.iter().map(feature_record).collect(),
            storage: self.storage.into(),
            fenced: self.fenced,
            in_controlled_shutdown: self.in_controlled_shutdown,
            disk_full: self.disk_full,
            disk_stalled: self.disk_stalled,
            cordoned: self.cordoned,
            ignores_case: self.ignores_case,
            disk_speed: self.disk_speed.into(),
            internal: self.internal.as_ref().map(|internal| record::InternalEndpoint {
                host: internal.host.clone(),
                port: internal.port.into(),
            }),
        }
    }
}

fn listener_record(listener: &Listener) -> record::Listener {
    record::Listener {
        name: listener.name.clone(),
        host: listener.host.clone(),
        port: listener.port.into(),
        security_protocol: listener.security_protocol.into(),
    }
}

fn feature_record(feature: &FeatureRange) -> record::SupportedFeature {
    record::SupportedFeature {
        name: feature.name.clone(),
        min: feature.min.into(),
        max: feature.max.into(),
    }
}

impl TryFrom<&record::RegisterBroker> for BrokerRegistration {
    type Error = std::num::TryFromIntError;

    fn try_from(record: &record::RegisterBroker) -> Result<Self, Self::Error> {
        let listener = |listener: &record::Listener| {
            Ok::<_, Self::Error>(Listener {
                name: listener.name.clone(),
                host: listener.host.clone(),
                port: listener.port.try_into()?,
                security_protocol: listener.security_protocol.try_into()?,
            })
        };
        let internal = |internal: &record::InternalEndpoint| {
            let port = internal.port.try_into()?;
            Ok::<_, Self::Error>(InternalEndpoint { host: internal.host.clone(), port })
        };
        let feature = |feature: &record::SupportedFeature| {
            Ok::<_, Self::Error>(FeatureRange {
                name: feature.name.clone(),
                min: feature.min.try_into()?,
                max: feature.max.try_into()?,
            })
        };
        Ok(Self {
            id: BrokerId(record.broker_id),
            epoch: BrokerEpoch(record.broker_epoch),
            incarnation: record.incarnation.into(),
            listeners: record.listeners.iter().map(listener).collect::<Result<_, _>>()?,
            rack: record.rack.clone(),
            directories: record.directories.iter().copied().map(Into::into).collect(),
            features: record.features.iter().map(feature).collect::<Result<_, _>>()?,
            storage: record.storage(),
            fenced: record.fenced,
            in_controlled_shutdown: record.in_controlled_shutdown,
            disk_full: record.disk_full,
            disk_stalled: record.disk_stalled,
            cordoned: record.cordoned,
            ignores_case: record.ignores_case,
            disk_speed: record.disk_speed(),
            internal: record.internal.as_ref().map(internal).transpose()?,
        })
    }
}
