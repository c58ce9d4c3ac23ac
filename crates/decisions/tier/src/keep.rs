//! The reasons for which retention and the collector keep data.

/// The error of each decision about a deletion. `Ok` permits the deletion, or its next check.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum KeepReason {
    // The work of a round (`retention_round`).
    /// The log of a backup applies its own retention, and the next upload follows it.
    BackupFollowsLog,
    /// The first upload of a tier has not replaced the backup yet.
    ReplacingBackup,
    /// The partition has no pointer of a tier.
    NoTier,
    /// The partition has no pointer of a backup.
    NoBackup,
    /// The tier has records that the disk lacks.
    OnlyInTier,

    // Local records (`local_retention`).
    /// The committed tier ends before the records do.
    NotUploaded,
    /// An object with some of the records is known to be damaged.
    KnownDamage,
    /// Requests to the store fail.
    StoreFailing,
    /// The check of the objects has found a missing or damaged one.
    FailedVerification,

    // Records in all places (`retention`).
    /// `cleanup.policy` does not contain `delete`.
    NoDeletePolicy,
    /// The topic is the copy of a mirror, which follows the deletions of its source.
    CopyOfMirror,
    /// An operator has paused the cleanup.
    CleanupPaused,
    /// A reader, such as the writer of a table, has not processed the records yet.
    HeldByReader,
    /// The records have no timestamps, so only the store knows their age, and the size does not require their removal.
    UnknownAge,
    /// Neither the age nor the size requires the removal.
    WithinLimits,
    /// The tier has older records, which must be removed first.
    OlderObjects,

    // Objects and catalogs (`garbage`).
    /// An operator has claimed the store since the base, which starts the delete delay again.
    Claimed,
    /// The listing of an ID lacks the catalog of its takeover.
    TakeoverNotListed,
    /// A catalog after that of the takeover shows that another cluster uses the ID.
    UsedByOtherCluster,
    /// The catalog must remain available for a restore.
    RestorePoint,
    /// No broker writes this name under this cluster ID.
    UnknownName,
    /// A pointer after the base can add the object.
    LaterGeneration,
    /// The object can belong to a topic that was created after the base.
    LaterTopic,
    /// A deleted topic can still be restored with the object, or a restore after the base has taken it over.
    Restorable,
    /// The pointer in the base reaches the object.
    Reached,
    /// A list of the partition has not been read, and it can contain the object.
    UnreadList,
}
