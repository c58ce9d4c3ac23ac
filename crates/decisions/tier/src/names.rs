//! Names in the store. Each begins with the ID of the cluster that has written it.

use chronik_metadata::record::{TierCatalog, TierObject};
use chronik_types::{TopicId, TopicPartition, Uuid};

/// The parts of the name of an object with records, after its cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct ObjectName {
    /// The partition.
    pub tp: TopicPartition,
    /// The generation of the only pointer that can add the object to the tier.
    pub generation: u64,
    /// The number of the newest catalog when the upload began.
    pub catalog: u64,
    /// Distinguishes the objects of one generation, also those of failed uploads.
    pub random: u64,
}

impl ObjectName {
    /// The name of an object of this partition.
    #[must_use]
    pub fn of(tp: TopicPartition, object: &TierObject) -> Self {
        let tp = folder(tp, object);
        Self { tp, generation: object.generation, catalog: object.catalog, random: object.random }
    }

    /// The whole name.
    #[must_use]
    pub fn under(&self, cluster: Uuid) -> String {
        let Self { tp, generation, catalog, random } = self;
        format!("{}/{generation}-{catalog}-{random:016x}", partition(cluster, *tp))
    }

    /// `None` for a name that no broker writes under this cluster.
    #[must_use]
    pub fn parse(cluster: Uuid, name: &str) -> Option<Self> {
        let mut parts = name.rsplit('/');
        let (generation, catalog, random) = numbers(parts.next()?)?;
        let partition = parts.next()?.parse().ok()?;
        let tp = TopicPartition { topic_id: TopicId(parts.next()?.parse().ok()?), partition };

        let parsed = Self { tp, generation, catalog, random };
        (parsed.under(cluster) == name).then_some(parsed)
    }
}

/// Parses `<decimal>-<decimal>-<hexadecimal>`. The second number can be negative.
fn numbers<T: std::str::FromStr>(name: &str) -> Option<(u64, T, u64)> {
    let (first, rest) = name.split_once('-')?;
    let (second, random) = rest.rsplit_once('-')?;
    Some((first.parse().ok()?, second.parse().ok()?, u64::from_str_radix(random, 16).ok()?))
}

/// The partition in whose folder an object of `tp` is.
#[must_use]
pub fn folder(tp: TopicPartition, object: &TierObject) -> TopicPartition {
    TopicPartition { topic_id: object.origin.map_or(tp.topic_id, TopicId::from), ..tp }
}

/// The whole name of an object of this partition.
#[must_use]
pub fn object(tp: TopicPartition, object: &TierObject) -> String {
    ObjectName::of(tp, object).under(object.cluster_id.into())
}

/// The folder of the objects with records.
#[must_use]
pub fn data(cluster: Uuid) -> String {
    format!("{cluster}/data")
}

/// The folder of the objects of a partition.
#[must_use]
pub fn partition(cluster: Uuid, tp: TopicPartition) -> String {
    format!("{}/{}/{}", data(cluster), tp.topic_id, tp.partition)
}

/// The folder of the objects that carry records from leaders to followers. They are no part of a tier or a backup.
#[must_use]
pub fn replication(cluster: Uuid) -> String {
    format!("{cluster}/replication")
}

/// The folder of the catalogs.
#[must_use]
pub fn catalogs(cluster: Uuid) -> String {
    format!("{cluster}/catalogs")
}

/// The name of a catalog.
#[must_use]
pub fn catalog(cluster: Uuid, catalog: &TierCatalog) -> String {
    let TierCatalog { number, time_ms, random } = catalog;
    format!("{}/{number:012}-{time_ms}-{random:016x}", catalogs(cluster))
}

/// `None` for a name that is not that of a catalog of this cluster.
#[must_use]
pub fn parse_catalog(cluster: Uuid, name: &str) -> Option<TierCatalog> {
    let (number, time_ms, random) = numbers(name.rsplit('/').next()?)?;
    let parsed = TierCatalog { number, time_ms, random };
    (catalog(cluster, &parsed) == name).then_some(parsed)
}
