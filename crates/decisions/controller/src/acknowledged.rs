//! The acknowledged image: the committed image with the topic changes whose responses were sent on the
//! leader's own sync. Metadata responses of the leader take topics from this image.
//!
//! **Invariant:** it differs from the committed image only by topic changes in batches that the leader
//! has synced.
//!
//! Leaders, in-sync sets, epochs and brokers come from the committed image alone, so a topic that can
//! still be lost never accepts a record.

use chronik_metadata::MetadataImage;

use crate::proposals::Proposals;

/// Computes the acknowledged image from the committed image and the proposals.
pub(crate) fn acknowledged(committed: &MetadataImage, proposals: &Proposals) -> MetadataImage {
    let Some(last) = proposals.leader_synced().last() else { return committed.clone() };
    // If the synced batches contain only topic changes, the image after the last one is already known.
    if let Some(after) = &last.image_after
        && proposals.leader_synced().all(|batch| batch.image_after.is_some())
    {
        // Hashing takes time in proportion to the image, so only small images are compared.
        debug_assert!(
            after.partition_count() > 1_000
                || after.hash() == replayed(committed, proposals).hash(),
            "the image after a batch differs from the replay of its records"
        );
        return after.clone();
    }
    replayed(committed, proposals)
}

fn replayed(committed: &MetadataImage, proposals: &Proposals) -> MetadataImage {
    let mut image = committed.clone();
    for batch in proposals.leader_synced() {
        for record in &batch.topic_records {
            // Replay fails for a record that depends on an uncommitted change of another kind. Its
            // change becomes visible when it is committed.
            let _ = image.replay(record);
        }
    }
    image
}
