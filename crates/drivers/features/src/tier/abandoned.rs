//! Abandoned uploads: objects in the store whose pointer was never committed.
//!
//! The collector keeps an object until its generation has passed, which usually happens with the next upload. No upload
//! follows if the records are lost or uploads are turned off. So the collector reports such objects to the leader of
//! their partition, which commits the same pointer as the next generation. The collector cannot tell them from the
//! objects of a running upload, which therefore cause one needless but harmless commit.
//!
//! **Invariant:** the leader does this in a round of its own, so that it never rejects an upload that is running.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use chronik_core::control::{self, kind};
use chronik_core::controller::client::ITEMS_PER_REQUEST;
use chronik_core::partition::Partition;
use chronik_metadata::MetadataImage;
use chronik_metadata::record::{TierKind, TierPointer};
use chronik_peer::Message;
use chronik_types::{BrokerId, TopicPartition};
use parking_lot::Mutex;

use super::error::RoundError;
use super::leader::replace;
use super::partition::pointer_of;
use crate::tier::Tier;

const TIMEOUT: Duration = Duration::from_secs(10);

/// The partitions that the collector has reported to this broker, until their next generation.
#[derive(Default)]
pub(super) struct AbandonedUploads(Mutex<BTreeSet<TopicPartition>>);

impl AbandonedUploads {
    pub(super) fn contains(&self, tp: TopicPartition) -> bool {
        self.0.lock().contains(&tp)
    }

    /// Returns those that `broker` leads, and forgets the others. The next collection reports them to their leaders.
    pub(super) fn led_by(&self, image: &MetadataImage, broker: BrokerId) -> Vec<TopicPartition> {
        let mut partitions = self.0.lock();
        partitions.retain(|tp| image.partition(*tp).is_some_and(|state| state.leader == broker));
        partitions.iter().copied().collect()
    }
}

/// Reports partitions to their leaders. The next collection repeats a report that is lost.
pub(super) async fn report(tier: &Tier, partitions: BTreeSet<TopicPartition>) {
    let core = &tier.core;
    let image = core.image();
    let mut by_leader: BTreeMap<BrokerId, Vec<TopicPartition>> = BTreeMap::new();
    for tp in partitions {
        if let Some(state) = image.partition(tp).filter(|state| image.is_active(state.leader)) {
            by_leader.entry(state.leader).or_default().push(tp);
        }
    }

    let own = by_leader.remove(&core.options.node_id).unwrap_or_default();
    tier.abandoned.0.lock().extend(own);

    for (leader, partitions) in by_leader {
        for part in partitions.chunks(ITEMS_PER_REQUEST) {
            let request = (kind::ABANDONED_UPLOADS, &part.to_vec());
            let deadline = core.after(TIMEOUT);
            let noted = core.ask::<()>(leader, request, kind::ABANDONED_UPLOADS_NOTED, deadline);
            if noted.await.is_err() {
                break;
            }
        }
    }
}

/// Handles [`kind::ABANDONED_UPLOADS`]; `None` if the message is malformed.
pub(super) fn handle(tier: &Tier, message: &Message) -> Option<Message> {
    let partitions: Vec<TopicPartition> =
        control::decode_request(kind::ABANDONED_UPLOADS, message).ok()?;
    tier.abandoned.0.lock().extend(partitions);
    Some(control::encode(kind::ABANDONED_UPLOADS_NOTED, &(), message.version))
}

/// Commits the next generation without new objects. A partition without a pointer gets one that has no tier.
pub(super) async fn skip_generation(
    tier: &Tier,
    partition: &Arc<Partition>,
) -> Result<(), RoundError> {
    let pointer = match pointer_of(partition) {
        Some(pointer) => TierPointer::clone(&pointer),
        None => TierPointer::empty(partition.tp, TierKind::Off, 0, 0),
    };
    replace(tier, partition, pointer).await?;

    tier.abandoned.0.lock().remove(&partition.tp);
    Ok(())
}
