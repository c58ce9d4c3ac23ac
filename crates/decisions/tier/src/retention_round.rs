//! The work of a round of retention, and the end of a tier or a backup.

use chronik_metadata::record::{TierKind, TierPointer};
use chronik_types::Offset;

use crate::KeepReason;

/// The settings of a partition that select the work of a round.
#[derive(Clone, Copy, Debug)]
pub struct RetentionRound {
    /// The kind that the partition should have. Its pointer can still have another one.
    pub kind: TierKind,
    /// Whether the topic has become compacted, and [`TierExit::check`] lets the tier end.
    pub is_leaving: bool,
}

/// The result of [`RetentionRound::work`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RetentionWork {
    /// Commit the pointer from [`as_backup`].
    ConvertToBackup,
    /// Commit the pointer from [`without_backup`].
    EndBackup,
    /// Apply the local and the total retention.
    ApplyLimits,
}

impl RetentionRound {
    /// Selects the work. Calls `is_replacing_backup` only for a partition that stays tiered.
    ///
    /// # Errors
    /// The reason to remove nothing.
    pub fn work(
        self,
        is_replacing_backup: impl FnOnce() -> bool,
    ) -> Result<RetentionWork, KeepReason> {
        match self.kind {
            _ if self.is_leaving => Ok(RetentionWork::ConvertToBackup),
            TierKind::Off => Ok(RetentionWork::EndBackup),
            TierKind::Backup => Err(KeepReason::BackupFollowsLog),
            TierKind::Tiered if is_replacing_backup() => Err(KeepReason::ReplacingBackup),
            TierKind::Tiered => Ok(RetentionWork::ApplyLimits),
        }
    }
}

/// A partition whose topic has become compacted.
#[derive(Clone, Copy, Debug)]
pub struct TierExit {
    /// The first offset on the disk.
    pub local_start: Offset,
    /// The first offset that clients can read.
    pub log_start: Offset,
}

impl TierExit {
    /// Decides whether the tier can become a backup, which clients do not read.
    ///
    /// # Errors
    /// The reason to keep the tier.
    pub fn check(self) -> Result<(), KeepReason> {
        if self.local_start > self.log_start {
            return Err(KeepReason::OnlyInTier);
        }
        Ok(())
    }
}

/// The pointer that turns a tier into a backup with the same objects.
///
/// # Errors
/// The reason to keep the pointer.
pub fn as_backup(pointer: Option<&TierPointer>) -> Result<TierPointer, KeepReason> {
    let tier = pointer.filter(|old| old.kind() == TierKind::Tiered).ok_or(KeepReason::NoTier)?;
    Ok(TierPointer { kind: TierKind::Backup.into(), ..tier.clone() })
}

/// The pointer that leaves the objects of a disabled backup to the collector. Only a restore reads
/// those objects, whereas a tier can have the only copy of its records.
///
/// # Errors
/// The reason to keep the pointer.
pub fn without_backup(pointer: Option<&TierPointer>) -> Result<TierPointer, KeepReason> {
    let backup =
        pointer.filter(|old| old.kind() == TierKind::Backup).ok_or(KeepReason::NoBackup)?;
    Ok(TierPointer::empty(backup.tp(), TierKind::Off, backup.generation, 0))
}
