//! Append capacity for one message of a leader, which has records for the logs of any volumes.
//!
//! **Invariant:** the wait for a volume ends when it is offline, so that the records for the others can follow.

use std::collections::BTreeMap;
use std::time::Duration;

use chronik_journal::WriteClass;
use chronik_types::{Monotonic, TopicPartition};

use crate::append::admission::AppendPermit;
use crate::error::{AdmitError, StorageStopped};
use crate::storage::Storage;
use crate::volume::Volume;

/// No deadline: a follower that waits too long is removed from the in-sync set.
const NEVER: Monotonic = Monotonic(Duration::from_secs(u32::MAX as u64));

/// One permit for each volume that receives a part of a message.
pub struct ReplicaPermits {
    /// The number of the volume of each part.
    volumes: Vec<usize>,
    permits: BTreeMap<usize, Result<AppendPermit, AdmitError>>,
}

impl ReplicaPermits {
    /// The permit for the part at this index.
    ///
    /// # Errors
    /// The reason why its volume has refused it.
    pub fn of_part(&mut self, index: usize) -> Result<&mut AppendPermit, AdmitError> {
        let permit = self.volumes.get(index).and_then(|volume| self.permits.get_mut(volume));
        permit.ok_or(StorageStopped)?.as_mut().map_err(|error| *error)
    }
}

impl Storage {
    /// Waits for the capacity for `parts`: partitions, each with the bytes of its batches, in one buffer.
    pub fn admit_replicas<P: Iterator<Item = (TopicPartition, usize)>>(
        &self,
        parts: P,
        buffer_bytes: usize,
    ) -> impl Future<Output = ReplicaPermits> + Send + use<P> {
        let mut volumes = Vec::new();
        let mut bytes = BTreeMap::new();
        let routes = self.routes.read();
        for (partition, part_bytes) in parts {
            let (at, volume) =
                admitting_volume(&routes.volumes, partition).unwrap_or((0, &self.primary));
            volumes.push(at);
            let (_, sum) = bytes.entry(at).or_insert_with(|| (volume.clone(), 0));
            *sum = part_bytes.saturating_add(*sum).min(buffer_bytes);
        }
        drop(routes);

        async move {
            let mut permits = BTreeMap::new();
            // All streams wait in the same order, so they cannot wait for each other's permits.
            for (at, (volume, bytes)) in bytes {
                let permit = match volume.try_admit(WriteClass::Replica, bytes) {
                    Some(permit) => Ok(permit),
                    None => {
                        let admitted =
                            volume.unless_offline(volume.admit(WriteClass::Replica, bytes, NEVER));
                        admitted.await.unwrap_or(Err(AdmitError::Offline))
                    }
                };
                permits.insert(at, permit.map(|permit| permit.in_buffer(buffer_bytes)));
            }
            ReplicaPermits { volumes, permits }
        }
    }
}

/// The volume of the log of `partition`, with its number. A new log has no volume yet, so it takes the permit of any
/// volume that can grant one, and exchanges the permit later.
fn admitting_volume(volumes: &[Volume], partition: TopicPartition) -> Option<(usize, &Volume)> {
    let mut numbered = volumes.iter().enumerate();
    let with_log = numbered.clone().find(|(_, volume)| volume.has_log(partition));
    with_log.or_else(|| numbered.find(|(_, volume)| !volume.was_full() && !volume.is_offline()))
}
