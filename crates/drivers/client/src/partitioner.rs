//! Choice of a partition for each record, compatible with Kafka's Java client and rpk.

use bytes::Bytes;

/// Bytes of records without key that go to one partition before the next one is chosen, so that batches
/// become large.
const STICKY_BYTES: usize = 64 << 10;

/// Chooses partitions: by key, or one after the other for records without key.
#[derive(Clone, Debug)]
pub struct Partitioner {
    partitions: u32,
    current: u32,
    bytes: usize,
}

impl Partitioner {
    /// A partitioner for a topic with this number of partitions. Records without key start at the
    /// partition that `random` selects.
    #[must_use]
    pub fn new(partitions: usize, random: u64) -> Self {
        let partitions = u32::try_from(partitions).unwrap_or(u32::MAX).max(1);
        Self { partitions, current: (random % u64::from(partitions)) as u32, bytes: 0 }
    }

    /// The partition of a record.
    pub fn choose(&mut self, key: Option<&Bytes>, value: Option<&Bytes>) -> i32 {
        if let Some(key) = key {
            return partition_of_key(key, self.partitions);
        }
        if self.bytes >= STICKY_BYTES {
            self.bytes = 0;
            self.current = (self.current + 1) % self.partitions;
        }
        self.bytes += value.map_or(0, Bytes::len) + 1;
        self.current as i32
    }
}

/// The partition of a key, as Kafka's default partitioner chooses it.
#[must_use]
pub fn partition_of_key(key: &[u8], partitions: u32) -> i32 {
    let positive = murmur2(key) & 0x7fff_ffff;
    (positive % partitions.max(1)) as i32
}

/// MurmurHash2 with the seed of Kafka.
fn murmur2(bytes: &[u8]) -> u32 {
    const SEED: u32 = 0x9747_b28c;
    const M: u32 = 0x5bd1_e995;
    let mut hash = SEED ^ bytes.len() as u32;
    let (words, rest) = bytes.as_chunks::<4>();
    for word in words {
        let mut k = u32::from_le_bytes(*word).wrapping_mul(M);
        k ^= k >> 24;
        hash = hash.wrapping_mul(M) ^ k.wrapping_mul(M);
    }
    if !rest.is_empty() {
        let tail = rest.iter().rev().fold(0, |tail, byte| tail << 8 | u32::from(*byte));
        hash = (hash ^ tail).wrapping_mul(M);
    }
    hash ^= hash >> 13;
    hash = hash.wrapping_mul(M);
    hash ^ hash >> 15
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hashes_equal_those_of_kafka() {
        // The values of Kafka's UtilsTest.
        for (key, expected) in [
            ("21", -973_932_308),
            ("foobar", -790_332_482),
            ("a-little-bit-long-string", -985_981_536),
            ("a-little-bit-longer-string", -1_486_304_829),
            ("lkjh234lh9fiuh90y23oiuhsafujhadof229phr9h19h89h8", -58_897_971),
            ("abc", 479_470_107),
        ] {
            assert_eq!(murmur2(key.as_bytes()) as i32, expected, "{key}");
        }
    }

    #[test]
    fn records_without_key_change_the_partition_after_some_bytes() {
        let mut partitioner = Partitioner::new(3, 5);
        let value = Bytes::from(vec![0; STICKY_BYTES / 2]);
        let chosen: Vec<_> = (0..7).map(|_| partitioner.choose(None, Some(&value))).collect();
        assert_eq!(chosen, [2, 2, 0, 0, 1, 1, 2]);
        let key = Bytes::from("k");
        assert_eq!(partitioner.choose(Some(&key), None), partitioner.choose(Some(&key), None));
    }
}
