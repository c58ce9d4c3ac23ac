//! Kinds of problems, with their severity and remedy. Each has a row in `docs/operations.md`.

use super::Severity;

/// A kind of problem.
pub(crate) struct Kind {
    /// The label of the metric; never changes.
    pub name: &'static str,
    pub severity: Severity,
    pub remedy: &'static str,
    pub command: Option<&'static str>,
}

macro_rules! kinds {
    ($($constant:ident: $name:literal, $severity:ident, $remedy:literal $(, $command:literal)?;)*) => {
        $(pub(crate) const $constant: Kind = Kind {
            name: $name,
            severity: Severity::$severity,
            remedy: $remedy,
            command: kinds!(@command $($command)?),
        };)*

        pub(crate) const ALL: &[Kind] = &[$($constant),*];
    };
    (@command) => { None };
    (@command $command:literal) => { Some($command) };
}

kinds! {
    NODE_DOWN: "node_down", Bad,
        "Start the node. If it runs, check its machine and the network. If it is lost, replace it \
         (docs/operations.md#replace-a-disk-or-a-node).",
        "chronik cluster status";
    NODE_INACTIVE: "node_inactive", Warn,
        "Wait if the node is starting or stopping. Otherwise its log output contains the reason.",
        "chronik cluster status";
    NETWORK_PARTITION: "network_partition", Bad,
        "Check firewalls, routes and name resolution between these nodes, in both directions.";
    NO_QUORUM: "no_quorum", Bad,
        "A majority of the voters must run and reach each other. If they are lost for good, see \
         docs/operations.md#recover-from-a-lost-quorum.",
        "chronik cluster voters";
    VOTER_ABSTAINS: "voter_abstains", Warn,
        "Start all voters that still have their data. Only if no leader is elected, stop all nodes and recover the \
         quorum on the best one (docs/operations.md#a-voter-that-abstains).";
    PARTITIONS_OFFLINE: "partitions_offline", Bad,
        "Start a node that has an in-sync replica of these partitions.",
        "chronik partition list --under-replicated";
    REPLICAS_AWAITED: "replicas_awaited", Bad,
        "Start these nodes; their log output names logs that they cannot open. If they are lost for good, this command \
         elects the best running replica, and records that only they had are lost.",
        "chronik partition elect --unclean";
    BELOW_MIN_ISR: "below_min_isr", Bad,
        "Bring back the missing replicas. Writes continue when they have caught up.",
        "chronik partition list --under-replicated";
    UNDER_REPLICATED: "under_replicated", Warn,
        "Replicas catch up by themselves when their node is active. Stop no other node until then.",
        "chronik partition list --under-replicated";
    DISK_FULL: "disk_full", Bad,
        "Enlarge the disk, or delete or move records (docs/operations.md#full-disks).",
        "chronik topic list --sort size";
    DISK_NEARLY_FULL: "disk_nearly_full", Notice,
        "Enlarge the disk, shorten the retention of large topics, or add a node.",
        "chronik topic list --sort size";
    DISK_STALLED: "disk_stalled", Bad,
        "Check the disk and the kernel log of the machine. Other replicas take over where enough of them are in \
         sync. If the disk does not recover, replace it (docs/operations.md#replace-a-disk-or-a-node).";
    DAMAGED_LOG: "damaged_log", Warn,
        "The node repeats the repair by itself. Remove what prevents it (docs/operations.md#damaged-records).";
    LOST_RECORDS: "lost_records", Bad,
        "Restore the file from a backup, or give up these records, so that consumers continue \
         (docs/operations.md#records-without-an-intact-copy).";
    JOURNAL_BLOCKED: "journal_blocked", Warn,
        "The log output of the node names the partitions. See docs/cluster.md#a-full-journal.";
    CLEANUP_FAILING: "cleanup_failing", Warn,
        "Remove the cause of the error. The node repeats retention and compaction by itself. Until then, these logs \
         grow, and keep records beyond their time.";
    HANGING_TRANSACTION: "hanging_transaction", Warn,
        "Abort the transaction (docs/operations.md#hanging-transactions).",
        "chronik transaction list --hanging";
    DEAD_LETTERS_FAILING: "dead_letters_failing", Notice,
        "Create the dead-letter topic, let it accept dead letters, or restore its replicas \
         (docs/queues.md#dead-letters). `chronik why group GROUP` checks it.";
    SHARE_SESSIONS_FULL: "share_sessions_full", Warn,
        "Stop members that are not needed, or increase group.share.max.share.sessions and restart the node.",
        "chronik group list --type share";
    UNSUPPORTED_CLIENT: "unsupported_client", Notice,
        "Upgrade the client, or set the Kafka version in its configuration to one from 2.1 to 4.4. The notice ends \
         10 minutes after the last such request.";
    SCHEMAS_UNREADABLE: "schemas_unreadable", Warn,
        "Resolve the other problems of the topic _schemas and of its leader. Until then, the node serves the schemas \
         that it has (docs/schemas.md#storage-and-availability).",
        "chronik topic describe _schemas";
    SCHEMAS_SKIPPED: "schemas_skipped", Notice,
        "Compare the subjects with those of the registry that wrote the topic. If they differ, delete the topic and \
         copy that registry with `chronik schema import URL`.",
        "chronik schema list";
    SCHEMAS_EXPIRING: "schemas_expiring", Notice,
        "Compact the topic instead.",
        "chronik config set topic/_schemas cleanup.policy=compact";
    SCHEMAS_NEARLY_FULL: "schemas_nearly_full", Notice,
        "Delete unused subjects permanently, or increase schema.registry.max.bytes for the cluster. Each node keeps \
         all schemas in memory.";
    MIRROR_UNREACHABLE: "mirror_unreachable", Warn,
        "Check the source, the network and the login of the mirror. If the source is lost, fail over \
         (docs/migrating.md).";
    MIRROR_STOPPED: "mirror_stopped", Warn,
        "The status of the mirror has the cause and the remedy for each partition.";
    MIRROR_SOURCE_WRITTEN: "mirror_source_written", Bad,
        "Stop the producers that still use the source, and copy their records by hand. Then delete the mirror.";
    TIER_UNAVAILABLE: "tier_unavailable", Warn,
        "Check the object store and the settings of the node for it.", "chronik tier status";
    TIER_BEHIND: "tier_behind", Warn,
        "Check the object store, and whether a transaction hangs.", "chronik tier status";
    TIER_DAMAGED: "tier_damaged", Bad,
        "Put the object back, or give up its records.", "chronik tier status";
    TIER_FOREIGN_CATALOG: "tier_foreign_catalog", Bad,
        "Stop the other cluster with this ID, and claim the store.", "chronik tier status";
    RESTORE_INCOMPLETE: "restore_incomplete", Warn,
        "Wait: the restore continues by itself.", "chronik tier status";
    CERTIFICATE_EXPIRING: "certificate_expiring", Notice,
        "Replace the key store. The node loads it within 10 seconds, without a restart.";
    CERTIFICATE_EXPIRED: "certificate_expired", Bad,
        "Replace the key store. The node loads it within 10 seconds, without a restart.";
    UNEVEN: "uneven", Notice,
        "Rebalance the cluster (docs/operations.md#balance-the-cluster), or remove the node if it was drained.",
        "chronik cluster rebalance";
    OVERRIDDEN_SETTING: "overridden_setting", Notice,
        "Store the configured value with this command. If the stored one is intended, correct the configuration \
         of all nodes.";
    MIXED_VERSIONS: "mixed_versions", Notice,
        "Upgrade the remaining nodes, one after the other, then run `chronik cluster finish-upgrade`.",
        "chronik cluster versions";
}
