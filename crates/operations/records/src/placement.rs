//! The partition of a key. Clients differ in their hash, and a record in another partition replaces or deletes nothing.

use std::fmt;

use chronik_admin::lookup::Lookup;
use chronik_client::{Client, ConsumedRecord, PartitionName, partition_of_key};

use crate::sample::Sample;

/// A hash function from which producers derive the partition of a key.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum KeyHash {
    /// Of Java's producer, franz-go, kafka-python and KafkaJS.
    #[default]
    Murmur2,
    /// Of librdkafka, with kcat and Confluent's clients for other languages than Java.
    Crc32,
    /// Of Sarama.
    Fnv1a,
}

impl KeyHash {
    const ALL: [Self; 3] = [Self::Murmur2, Self::Crc32, Self::Fnv1a];

    /// The partition of a key in a topic with this number of partitions.
    #[must_use]
    pub fn partition(self, key: &[u8], partitions: usize) -> i32 {
        let partitions = u32::try_from(partitions).unwrap_or(u32::MAX).max(1);
        match self {
            Self::Murmur2 => partition_of_key(key, partitions),
            Self::Crc32 => (crc32fast::hash(key) % partitions).cast_signed(),
            Self::Fnv1a => (fnv1a(key).cast_signed().unsigned_abs() % partitions).cast_signed(),
        }
    }
}

impl fmt::Display for KeyHash {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Murmur2 => "Java",
            Self::Crc32 => "librdkafka",
            Self::Fnv1a => "Sarama",
        })
    }
}

fn fnv1a(bytes: &[u8]) -> u32 {
    const OFFSET_BASIS: u32 = 0x811c_9dc5;
    const PRIME: u32 = 0x0100_0193;
    bytes.iter().fold(OFFSET_BASIS, |hash, byte| (hash ^ u32::from(*byte)).wrapping_mul(PRIME))
}

/// What the existing keys of a topic say about the hash of its producers.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Detection {
    /// All sampled keys are in the partitions of this hash.
    Found(KeyHash),
    /// The topic has one partition, or the sample has no key.
    NoKeys,
    /// It is unknown, for this reason.
    Unknown(String),
}

impl Detection {
    /// The hash for new records.
    #[must_use]
    pub fn hash(&self) -> KeyHash {
        match self {
            Self::Found(hash) => *hash,
            Self::NoKeys | Self::Unknown(_) => KeyHash::default(),
        }
    }

    /// A warning, if new records can miss the other records of their keys.
    #[must_use]
    pub fn warning(&self, topic: &str) -> Option<String> {
        self.warning_for(topic, self.hash())
    }

    /// The same, if they get another hash than the default.
    pub(super) fn warning_for(&self, topic: &str, used: KeyHash) -> Option<String> {
        let Self::Unknown(reason) = self else { return None };
        Some(format!(
            "a record can miss the partition that has its key, because the partitioner of {topic} is unknown: \
             {reason}. That of {used} is used."
        ))
    }
}

/// Compares the oldest and the newest keys of a topic with each hash. `partitions` are all of the topic.
pub async fn detect(client: &Client, partitions: &[PartitionName]) -> Detection {
    if partitions.len() <= 1 {
        return Detection::NoKeys;
    }

    let mut fitting = Vec::from(KeyHash::ALL);
    let mut has_keys = false;
    let compare = |consumed: &ConsumedRecord| {
        // librdkafka spreads empty keys.
        let Some(key) = consumed.record.key.as_ref().filter(|key| !key.is_empty()) else { return };
        has_keys = true;
        fitting
            .retain(|hash| hash.partition(key, partitions.len()) == consumed.partition.partition);
    };
    let read = Sample::BOTH_ENDS.read(client, partitions, compare).await;

    let no_hash =
        "its keys are not where one known partitioner puts them, as after partitions were added";
    match (read, fitting.first()) {
        (Lookup::NotPermitted(cause) | Lookup::Unavailable(cause), _) => Detection::Unknown(cause),
        _ if !has_keys => Detection::NoKeys,
        (_, Some(hash)) => Detection::Found(*hash),
        (_, None) => Detection::Unknown(no_hash.to_owned()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_hashes_have_their_published_check_values() {
        assert_eq!([fnv1a(b"a"), fnv1a(b"foobar")], [0xe40c_292c, 0xbf9c_f968]);
        // Sarama takes the absolute value of the signed hash, and librdkafka the unsigned CRC.
        assert_eq!(KeyHash::Fnv1a.partition(b"a", 1000), 468_965_076 % 1000);
        assert_eq!(KeyHash::Crc32.partition(b"123456789", 1000), (0xcbf4_3926_u32 % 1000) as i32);
    }
}
