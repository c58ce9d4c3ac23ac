//! Kinds of the problems that belong to no feature.

use chronik_core::kinds;

kinds! {
    NODE_DOWN: "node_down", Bad,
        "Start the node. If it runs, check its machine and the network. If it is lost, replace it \
         (docs/operations.md#replace-a-disk-or-a-node).",
        "chronik cluster status";
    NODE_INACTIVE: "node_inactive", Warn,
        "Wait if the node is starting or stopping. Otherwise its log output contains the reason.",
        "chronik cluster status";
    NETWORK_PARTITION: "network_partition", Bad,
        "From each of these machines, connect to the other node (`nc -vz HOST PORT`). Correct the firewall rule, \
         route or DNS name that fails.";
    NO_QUORUM: "no_quorum", Bad,
        "A majority of the voters must run and reach each other. If they are lost for good, see \
         docs/operations.md#recover-from-a-lost-quorum.",
        "chronik cluster voters";
    VOTER_ABSTAINS: "voter_abstains", Warn,
        "Start all voters that still have their data. Only if no leader is elected, stop all nodes and recover the \
         quorum on the best one (docs/operations.md#a-voter-that-abstains).";
    VOTERS_MISSING: "voters_missing", Warn,
        "Start the node or its replacement, and make it a voter with this command. If it shall not vote, take it out \
         of controller.quorum.voters on all nodes, and take the role controller from it \
         (docs/cluster.md#metadata-quorum-membership).";
    PARTITIONS_OFFLINE: "partitions_offline", Bad,
        "Start a node that has an in-sync replica of these partitions.",
        "chronik partition list --under-replicated";
    REPLICAS_AWAITED: "replicas_awaited", Bad,
        "Start these nodes; their log output names logs that they cannot open. If they are lost for good, this command \
         elects the best running replica, and records that only they had are lost.",
        "chronik partition elect --unclean";
    REPLICAS_DIVERGED: "replicas_diverged", Bad,
        "Choose a side (docs/cluster.md#replicas-with-different-records). This command keeps the newest records, and \
         these nodes discard what that log lacks. With a partition and --leader NODE, it keeps the records of that \
         node instead. Name the partitions, or it also decides for all others without a leader.",
        "chronik partition elect --unclean";
    DATA_LOSS: "data_loss", Bad,
        "Move back the groups that `chronik partition accept-loss --dry-run` names, and produce the missing records \
         again from their source (docs/cluster.md#lost-records). Then accept the loss with this command.",
        "chronik partition accept-loss";
    SINGLE_REPLICA: "single_replica", Notice,
        "Add replicas with `chronik topic alter`. Clients continue to work meanwhile.";
    BELOW_MIN_ISR: "below_min_isr", Bad,
        "Start the nodes of the missing replicas, or resolve their other problems. Writes continue when the \
         replicas have caught up.",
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
        "Look for I/O errors with `dmesg` on the machine. Other replicas take over where enough of them are in \
         sync. If the disk does not recover, replace it (docs/operations.md#a-failed-disk).";
    DISK_SLOW: "disk_slow", Warn,
        "Check the disk with `iostat -x` on the machine, and its limits and other users. The node returns by itself \
         when the disk is fast again (docs/disks.md#one-slow-disk).",
        "chronik why latency";
    SLOW_NODE_BEHIND: "slow_node_behind", Warn,
        "Stop no other node. Repair or replace the slow disk, or limit the heaviest producers with a quota.",
        "chronik why latency";
    DIRECTORY_OFFLINE: "directory_offline", Bad,
        "Repair or mount the disk, and restart the node. If it is lost, replace it \
         (docs/operations.md#a-failed-disk).";
    TOPIC_CASE_CONFLICT: "topic_case_conflict", Bad,
        "Of each pair, move one topic to other nodes, or delete it. Or copy the data directories of the stopped node \
         to a case-sensitive volume.";
    CLOCK_SKEW: "clock_skew", Warn,
        "Start the time service (NTP) of the machine, for example with `timedatectl set-ntp true`. Timestamps, \
         retention, certificates and tokens depend on its clock.";
    FILE_LIMIT: "file_limit", Warn,
        "Close unneeded clients, or raise the hard limit (LimitNOFILE, ulimit -Hn) and restart the node.";
    FOREIGN_METADATA: "foreign_metadata", Bad,
        "If the controller has started without its disk, mount that and restart it. Otherwise see \
         docs/operations.md#two-metadata-logs.";
    CLEANUP_PAUSED: "cleanup_paused", Warn,
        "Check the topics, their retention and cleanup.policy, and the rights, and repeat the changes that are \
         missing. Then remove the file cleanup-paused.";
    JOURNAL_BLOCKED: "journal_blocked", Warn,
        "The log output of the node names the partitions. See docs/disks.md#a-full-journal.";
    CLEANUP_FAILING: "cleanup_failing", Warn,
        "Remove the cause of the error. The node repeats retention and compaction by itself. Until then, these logs \
         grow, and keep records beyond their time. If the disk has no free byte, restart the node.";
    HANGING_TRANSACTION: "hanging_transaction", Warn,
        "Abort the transaction (docs/operations.md#hanging-transactions).",
        "chronik transaction list --hanging";
    STRAY_LOGS: "stray_logs", Notice,
        "No retention or deletion applies to them. If no topic misses these records, delete the directories with the \
         suffix -stray. The node can keep running.";
    UNSUPPORTED_CLIENT: "unsupported_client", Notice,
        "Upgrade the client, or set the Kafka version in its configuration to one from 2.1 to 4.4. The notice ends \
         10 minutes after the last such request.";
    CERTIFICATE_EXPIRING: "certificate_expiring", Notice,
        "Replace the key store. The node loads it within 10 seconds, without a restart.";
    CERTIFICATE_EXPIRED: "certificate_expired", Bad,
        "Replace the key store. The node loads it within 10 seconds, without a restart.";
    CERTIFICATE_REJECTED: "certificate_rejected", Warn,
        "Correct the files, or put the previous ones back, before the node restarts. The node checks them every 10 seconds.";
    PROVIDER_KEYS_MISSING: "provider_keys_missing", Bad,
        "Make the identity provider reachable from this node, or correct sasl.oauthbearer.jwks.endpoint.url. The node \
         keeps trying, and so do its clients (docs/security.md#while-the-provider-is-down).";
    CONNECTOR_FAILED: "connector_failed", Notice,
        "`chronik why connector NAME` names the cause. Remove it, and run `chronik connector restart NAME` \
         (docs/connect.md#find-the-cause-of-a-failure).",
        "chronik connector list";
    CONNECT_UNREACHABLE: "connect_unreachable", Notice,
        "Start the workers, or correct the keys connect.cluster.* of the nodes. Until then, the states of these connectors are \
         unknown.";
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
