//! Local retention: whether records can leave the disk, after which the tier has the only copy.
//!
//! **Not here:** the delay after an upload ([`SeenEnds`](crate::SeenEnds)).

use std::ops::Range;

use chronik_metadata::record::{TierKind, TierPointer};

use crate::KeepReason;

/// Records that exceed the local limits, and what is known about them without a request.
#[derive(Clone, Debug)]
pub struct LocalDeletion<'p> {
    /// From the local start to the new local start.
    pub offsets: Range<i64>,
    /// The committed pointer.
    pub pointer: Option<&'p TierPointer>,
    /// The offsets of the known damage in the objects of the pointer.
    pub damage: Vec<Range<i64>>,
    /// Whether the latest requests to the store have failed.
    pub is_store_failing: bool,
}

/// Records that can leave the disk once the store has returned the trailers of their objects.
#[derive(Debug, PartialEq)]
pub struct UnverifiedDeletion<'p> {
    /// The offsets of the records.
    pub offsets: Range<i64>,
    /// The pointer to their objects.
    pub pointer: &'p TierPointer,
}

impl<'p> LocalDeletion<'p> {
    /// Makes the checks that need no request.
    ///
    /// # Errors
    /// The reason to keep the records.
    pub fn check(self) -> Result<UnverifiedDeletion<'p>, KeepReason> {
        let Self { offsets, pointer, damage, is_store_failing } = self;

        // The limit of the offsets is from the start of the round. It can be the end of a backup,
        // which clients do not read.
        let tier = pointer.filter(|pointer| pointer.kind() == TierKind::Tiered);
        let pointer = tier.ok_or(KeepReason::NoTier)?;
        if offsets.end > pointer.end {
            return Err(KeepReason::NotUploaded);
        }

        // An intact trailer does not show damaged blocks, and their repair needs the local records.
        if damage.iter().any(|part| part.start < offsets.end && offsets.start < part.end) {
            return Err(KeepReason::KnownDamage);
        }
        // A store that hangs must not delay the total retention.
        if is_store_failing {
            return Err(KeepReason::StoreFailing);
        }
        Ok(UnverifiedDeletion { offsets, pointer })
    }
}

impl UnverifiedDeletion<'_> {
    /// Decides with the number of faults that the verification of the trailers has found.
    ///
    /// # Errors
    /// The reason to keep the records.
    pub fn confirm(self, faults: usize) -> Result<(), KeepReason> {
        if faults > 0 {
            return Err(KeepReason::FailedVerification);
        }
        Ok(())
    }
}
