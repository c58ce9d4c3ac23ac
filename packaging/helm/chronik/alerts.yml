# Prometheus alert rules: `rule_files: [alerts.yml]`. Each description says what to do, and `chronik cluster health` names
# the affected nodes and topics. docs/operations.md explains each alert.
# The rules expect one scrape job for each cluster, with the admin listeners of all nodes as targets.
groups:
  - name: chronik
    rules:
      - alert: ChronikUnreachable
        expr: count by (job) (last_over_time(chronik_problems{kind="node_down"}[1d])) unless count by (job) (chronik_problems)
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.job }}: no node reports its health"
          description: >-
            All nodes are down or starting, or Prometheus cannot reach their admin listeners.

      - alert: ChronikNotScraped
        # Without a successful scrape, only the name of a job or the port of its targets shows that it is Chronik's.
        # The last line covers any other job, and a missing one, as long as no cluster at all is scraped.
        expr: |-
          max by (job) (
            max_over_time(up{job=~"(?i).*chronik.*"}[1d]) or max_over_time(up{instance=~".+:9644"}[1d])
          ) == 0
          or on () absent_over_time(chronik_problems{kind="node_down"}[1d])
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: '{{ or $labels.job "Chronik" }}: no scrape has succeeded, so no other alert can fire'
          description: >-
            The page "Targets" of Prometheus shows the error. Compare the addresses, the scheme, the CA and the login of
            the job with admin.listener; see docs/monitoring.md#metrics.

      - alert: ChronikNodeDown
        expr: max by (job) (chronik_problems{kind="node_down"}) > 0
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.job }}: a node does not respond"
          description: >-
            Start the node. If it runs, check its machine and the network.

      - alert: ChronikNetworkPartition
        expr: max by (job) (chronik_problems{kind="network_partition"}) > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.job }}: running nodes do not reach each other"
          description: >-
            From each machine, connect to the other node (`nc -vz HOST PORT`). Correct the firewall rule, route or DNS name that fails.

      - alert: ChronikNoActiveController
        expr: max by (job) (chronik_problems{kind="no_quorum"}) > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.job }}: the metadata quorum has no leader"
          description: >-
            Topics cannot be changed and partitions get no new leaders. Start enough controllers for a majority, and
            check that they reach each other at the addresses in controller.quorum.voters.

      - alert: ChronikPartitionsOffline
        expr: max by (job) (chronik_problems{kind="partitions_offline"}) > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.job }}: partitions have no leader"
          description: >-
            Clients can neither read nor write these partitions. Start the nodes that have the replicas.

      - alert: ChronikReplicasAwaited
        expr: max by (job) (chronik_problems{kind="replicas_awaited"}) > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.job }}: an election waits for replicas that can have more records"
          description: >-
            Start the nodes that `chronik cluster health` names. If they are lost, run `chronik partition elect --unclean`.

      - alert: ChronikReplicasDiverged
        expr: max by (job) (chronik_problems{kind="replicas_diverged"}) > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.job }}: an election would discard committed records"
          description: >-
            `chronik cluster health` names the nodes. Choose the log to keep with `chronik partition elect --unclean --leader NODE`.

      - alert: ChronikDataLoss
        expr: max by (job) (chronik_problems{kind="data_loss"}) > 0
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.job }}: partitions may have lost acknowledged records"
          description: >-
            `chronik cluster health` names them. Produce the missing records again, and run `chronik partition accept-loss`.

      - alert: ChronikSingleReplica
        expr: max by (job) (chronik_problems{kind="single_replica"}) > 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.job }}: topics have only one replica"
          description: >-
            The loss of a disk loses their records. `chronik cluster health` names them, and `chronik topic alter TOPIC -r 3` adds replicas.

      - alert: ChronikWritesRejected
        expr: max by (job) (chronik_problems{kind="below_min_isr"}) > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.job }}: partitions reject records with acks=all"
          description: >-
            Too few replicas are in sync. Start the nodes that `chronik partition list --under-replicated` shows as missing.

      - alert: ChronikDiskFull
        expr: max by (job) (chronik_problems{kind="disk_full"}) > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.job }}: a disk is full"
          description: >-
            The node accepts no records for this disk. Follow the section "Full disks" of docs/operations.md.

      - alert: ChronikFlushStalled
        expr: max by (job) (chronik_problems{kind="disk_stalled"}) > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.job }}: a disk does not complete writes"
          description: >-
            Look for I/O errors with `dmesg` on the machine. Replace the disk if it does not recover.

      - alert: ChronikDirectoryOffline
        expr: max by (job) (chronik_problems{kind="directory_offline"}) > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.job }}: a data directory is offline"
          description: >-
            The node runs without its replicas. Follow the section "A failed disk" of docs/operations.md.

      - alert: ChronikCertificateExpired
        expr: max by (job) (chronik_problems{kind="certificate_expired"}) > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.job }}: a certificate has expired"
          description: >-
            New connections fail. Replace the key store; the node loads it without a restart.

      - alert: ChronikProviderKeysMissing
        expr: max by (job) (chronik_problems{kind="provider_keys_missing"}) > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.job }}: a node has no keys of the identity provider"
          description: >-
            Clients with tokens cannot use this node. Make the provider reachable from it.

      - alert: ChronikNodeNotActive
        expr: max by (job) (chronik_problems{kind="node_inactive"}) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.job }}: a running node is not active"
          description: >-
            The log output of the node contains the reason.

      - alert: ChronikUnderReplicated
        expr: max by (job) (chronik_problems{kind="under_replicated"}) > 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.job }}: partitions have replicas that are not in sync"
          description: >-
            The loss of another node can make them unavailable. `chronik partition list --under-replicated` shows which
            node lacks records.

      - alert: ChronikDiskNearlyFull
        expr: max by (job) (chronik_problems{kind="disk_nearly_full"}) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.job }}: a disk has less than 10 % of its space left"
          description: >-
            Enlarge the disk, shorten the retention of large topics, or add a node.

      - alert: ChronikLostRecords
        expr: max by (job) (chronik_problems{kind="lost_records"}) > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.job }}: no replica has an intact copy of some records"
          description: >-
            Consumers stop at these records. Follow the section "Records without an intact copy" of docs/operations.md.

      - alert: ChronikVoterAbstains
        expr: max by (job) (chronik_problems{kind="voter_abstains"}) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.job }}: a voter may have lost metadata, and does not vote"
          description: >-
            `chronik cluster health` shows whom it waits for. See the section "A voter that abstains" of docs/operations.md.

      - alert: ChronikVotersMissing
        expr: max by (job) (chronik_problems{kind="voters_missing"}) > 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.job }}: the metadata quorum has fewer voters than are configured"
          description: >-
            It survives fewer failures. `chronik cluster health` prints the command that adds the missing voter.

      - alert: ChronikTopicCaseConflict
        expr: max by (job) (chronik_problems{kind="topic_case_conflict"}) > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.job }}: a node cannot store topics whose names differ only in case"
          description: >-
            Its volume ignores case. `chronik cluster health` names the topics. Move or delete one of each pair.

      - alert: ChronikDamagedLog
        expr: max by (job) (chronik_problems{kind="damaged_log"}) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.job }}: a damaged log is not repaired"
          description: >-
            `chronik cluster health` shows what prevents the repair. See the section "Damaged records" of docs/operations.md.

      - alert: ChronikClockSkew
        expr: max by (job) (chronik_problems{kind="clock_skew"}) > 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.job }}: the clocks of the nodes differ"
          description: >-
            Start the time service (NTP) of the machine. Timestamps, retention, certificates and tokens depend on its clock.

      - alert: ChronikDiskSlow
        expr: max by (job) (chronik_problems{kind="disk_slow"}) > 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.job }}: the disk of a node is much slower than the others"
          description: >-
            `chronik cluster health` names the disk. Check it with iostat -x. The node returns by itself when the disk is fast again.

      - alert: ChronikSlowNodeBehind
        expr: max by (job) (chronik_problems{kind="slow_node_behind"}) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.job }}: a node with a slow disk does not keep up"
          description: >-
            Stop no other node. Repair or replace the disk, or limit the heaviest producers with a quota.

      - alert: ChronikFileLimit
        expr: max by (job) (chronik_problems{kind="file_limit"}) > 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.job }}: a node is at its limit of open files"
          description: >-
            Close unneeded clients, or raise the hard limit (LimitNOFILE, ulimit -Hn) and restart the node.

      - alert: ChronikForeignMetadata
        expr: max by (job) (chronik_problems{kind="foreign_metadata"}) > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.job }}: nodes have different metadata logs"
          description: >-
            If the controller has started without its disk, mount that and restart it. Otherwise see
            docs/operations.md#two-metadata-logs.

      - alert: ChronikDamagedJournal
        expr: max by (job) (chronik_problems{kind="damaged_journal"}) > 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.job }}: a running node has a damaged journal"
          description: >-
            Do not stop the node. It repeats the repair by itself; resolve its other problems, such as a full disk or a damaged
            log.

      - alert: ChronikCleanupPaused
        expr: max by (job) (chronik_problems{kind="cleanup_paused"}) > 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.job }}: retention and compaction pause after a loss of metadata"
          description: >-
            Check the topics, their retention and cleanup.policy, and the rights, and repeat the changes that are missing. Then
            remove the file cleanup-paused.

      - alert: ChronikTierNotCompacted
        expr: max by (job) (chronik_problems{kind="tier_not_compacted"}) > 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.job }}: a topic with cleanup.policy=compact is not compacted"
          description: >-
            Set cleanup.policy=delete again, or delete the records that are only in the object store.

      - alert: ChronikJournalBlocked
        expr: max by (job) (chronik_problems{kind="journal_blocked"}) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.job }}: damaged logs prevent a journal from shrinking"
          description: >-
            When the journal is full, the node rejects all records. Follow the section "A full journal" of docs/cluster.md.

      - alert: ChronikTaskFailing
        expr: max by (job) (chronik_problems{kind="task_failing"}) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.job }}: a background task keeps failing"
          description: >-
            `chronik cluster health` names the node, the work and the error.

      - alert: ChronikCleanupFailing
        expr: max by (job) (chronik_problems{kind="cleanup_failing"}) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.job }}: retention or compaction keeps failing"
          description: >-
            The affected logs grow, and keep records beyond their time. `chronik cluster health` has the error.

      - alert: ChronikLateTransactions
        expr: max by (job) (chronik_problems{kind="hanging_transaction"}) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.job }}: transactions are open for too long"
          description: >-
            Consumers with isolation.level=read_committed wait for them. Find them with `chronik transaction list
            --hanging` and end them with `chronik transaction abort`.

      - alert: ChronikSeriesHidden
        expr: max by (job) (chronik_hidden_series) > 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.job }}: the scrapes lack the series of topics, groups and mirrors"
          description: >-
            The alerts on lag cannot fire. Give the job the login of a user who may describe the cluster; see
            docs/monitoring.md#metrics.

      - alert: ChronikCertificateRejected
        expr: max by (job) (chronik_problems{kind="certificate_rejected"}) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.job }}: a node cannot use its renewed certificate"
          description: >-
            The node would fail after a restart. `chronik cluster health` names the file and the cause.

      - alert: ChronikCertificateExpiring
        expr: max by (job) (chronik_problems{kind="certificate_expiring"}) > 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.job }}: a certificate expires soon"
          description: >-
            Replace the key store; the node loads it without a restart.

      - alert: ChronikStrayLogs
        expr: max by (job) (chronik_problems{kind="stray_logs"}) > 0
        for: 6h
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.job }}: a node keeps logs that belong to no replica"
          description: >-
            No retention or deletion applies to them. `chronik doctor` names the directories.

      - alert: ChronikUneven
        expr: max by (job) (chronik_problems{kind="uneven"}) > 0
        for: 6h
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.job }}: the nodes have different numbers of replicas"
          description: >-
            `chronik cluster rebalance` evens them out while clients continue to work.

      - alert: ChronikOverriddenSetting
        expr: max by (job) (chronik_problems{kind="overridden_setting"}) > 0
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.job }}: a stored value overrides the configuration of the nodes"
          description: >-
            `chronik cluster health` names the key and the command that stores the configured value.

      - alert: ChronikMixedVersions
        expr: max by (job) (chronik_problems{kind="mixed_versions"}) > 0
        for: 6h
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.job }}: the nodes run different versions"
          description: >-
            Upgrade the remaining nodes, then run `chronik cluster finish-upgrade`.

  - name: chronik-schemas
    rules:
      - alert: ChronikSchemasUnreadable
        expr: max by (job) (chronik_problems{kind="schemas_unreadable"}) > 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.job }}: a node cannot read the topic of the schema registry"
          description: >-
            It serves only the schemas that it has. `chronik cluster health` names the node and the reason.

      - alert: ChronikSchemasSkipped
        expr: max by (job) (chronik_problems{kind="schemas_skipped"}) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.job }}: the topic of the schema registry has records that it cannot use"
          description: >-
            Compare the subjects with those of the registry that wrote the topic.

      - alert: ChronikSchemasExpiring
        expr: max by (job) (chronik_problems{kind="schemas_expiring"}) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.job }}: retention will delete schemas"
          description: >-
            Set cleanup.policy=compact on the topic _schemas.

      - alert: ChronikSchemasNearlyFull
        expr: max by (job) (chronik_problems{kind="schemas_nearly_full"}) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.job }}: the schema registry is near its size limit"
          description: >-
            Delete unused subjects permanently, or increase schema.registry.max.bytes.

  - name: chronik-mirrors
    rules:
      - alert: ChronikMirrorUnreachable
        expr: max by (job) (chronik_problems{kind="mirror_unreachable"}) > 0
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.job }}: a mirror does not reach its source"
          description: >-
            Start the source, or correct its address or login with `chronik mirror alter --from`.
            If the source is lost, run `chronik mirror failover`.

      - alert: ChronikMirrorStopped
        expr: max by (job) (chronik_problems{kind="mirror_stopped"}) > 0
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.job }}: a mirror does not copy everything"
          description: >-
            `chronik mirror status` has the cause and the remedy.

      - alert: ChronikMirrorSourceWritten
        expr: max by (job) (chronik_problems{kind="mirror_source_written"}) > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.job }}: the source of a mirror has received records after the cutover"
          description: >-
            Stop their producers, and copy the records by hand.

  - name: chronik-tier
    rules:
      - alert: ChronikTierUnavailable
        expr: max by (job) (chronik_problems{kind="tier_unavailable"}) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.job }}: a broker cannot use the object store"
          description: >-
            `chronik tier status` has the cause and the remedy. Records stay on the disks meanwhile.

      - alert: ChronikTierForeignCatalog
        expr: max by (job) (chronik_problems{kind="tier_foreign_catalog"}) > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.job }}: another cluster with the same ID has written to the object store"
          description: >-
            Uploads and deletions have stopped. Read docs/storage.md#two-clusters-with-one-id before you run `chronik tier claim`.

      - alert: ChronikTierDamaged
        expr: max by (job) (chronik_problems{kind="tier_damaged"}) > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.job }}: records in the object store are missing or damaged"
          description: >-
            `chronik tier status` names the partitions, and `chronik tier verify --deep` the objects.

      - alert: ChronikTierBehind
        expr: max by (job) (chronik_problems{kind="tier_behind"}) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.job }}: records wait too long for their upload"
          description: >-
            Correct the errors in `chronik tier status`, and abort the transactions in `chronik transaction list --hanging`.
            If producers write faster than remote.log.manager.copy.max.bytes.per.second, raise that key.

      - alert: ChronikStoreReplicationFailing
        expr: max by (job) (chronik_problems{kind="store_replication_failing"}) > 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.job }}: records cross zones directly, because the object store fails"
          description: >-
            No record is at risk, but the cloud bills that traffic. `chronik doctor` names the cause.

      - alert: ChronikStoreReplicationPartlyDirect
        expr: max by (job) (chronik_problems{kind="store_replication_partly_direct"}) > 0
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.job }}: many records cross zones directly instead of through the object store"
          description: >-
            No record is at risk, but the cloud bills that traffic. `chronik cluster health` names the share, and the log
            output of the brokers the slow or failed requests.

      - alert: ChronikStoreReplicationUnconfigured
        expr: max by (job) (chronik_problems{kind="store_replication_unconfigured"}) > 0
        for: 6h
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.job }}: a broker cannot replicate through the object store"
          description: >-
            Set broker.rack and remote.log.storage.url on it. `chronik doctor` names the broker.

      - alert: ChronikTableStopped
        expr: max by (job) (chronik_problems{kind="table_stopped"}) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.job }}: a table gets no new rows, and retention waits for it"
          description: >-
            `chronik table status` has the cause. Watch the free disk space.

      - alert: ChronikTableDamaged
        expr: max by (job) (chronik_problems{kind="table_damaged"}) > 0
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.job }}: a file of a table is missing, and its queries fail"
          description: >-
            `chronik table verify` shows the files and the remedies.

      - alert: ChronikTableGap
        expr: max by (job) (chronik_problems{kind="table_gap"}) > 0
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.job }}: a table differs from its topic"
          description: >-
            Records were deleted before the table read them, or the topic has lost records. Produce missing records again
            from their source. `chronik cluster health` names the table and the other remedies.

      - alert: ChronikTableTypeConflict
        expr: max by (job) (chronik_problems{kind="table_type_conflict"}) > 0
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.job }}: a table has values in a further or untyped column"
          description: >-
            Queries can miss or misread these values. `chronik cluster health` names the columns and the remedy.

      - alert: ChronikTableErrorRows
        expr: max by (job) (chronik_problems{kind="table_error_rows"}) > 0
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.job }}: many records of a table do not decode"
          description: >-
            Queries miss their values. `chronik cluster health` names the cause and the remedy.

      - alert: ChronikTableUnpartitioned
        expr: max by (job) (chronik_problems{kind="table_unpartitioned"}) > 0
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.job }}: rows of a table have no partition"
          description: >-
            Queries read more files. `chronik cluster health` names the cause and the remedy.

      - alert: ChronikTableHistoryShort
        expr: max by (job) (chronik_problems{kind="table_history_short"}) > 0
        labels: { severity: info }
        annotations:
          summary: "{{ $labels.job }}: the history of a table is shorter than table.history.ms"
          description: >-
            The table has the limit of snapshots. Raise table.commit.interval.ms, or lower table.history.ms.

      - alert: ChronikRestoreIncomplete
        expr: max by (job) (chronik_problems{kind="restore_incomplete"}) > 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.job }}: a restore has not finished, and writes are rejected"
          description: >-
            `chronik tier status` has the remaining partitions, and the cause of a failure.

  - name: chronik-consumers
    rules:
      - alert: ChronikDeadLettersFailing
        expr: max by (job) (chronik_problems{kind="dead_letters_failing"}) > 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.job }}: dead letters of a share group are not written"
          description: >-
            Their records wait or are skipped. `chronik cluster health` names the group and the reason.

      - alert: ChronikShareSessionsFull
        expr: max by (job) (chronik_problems{kind="share_sessions_full"}) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.job }}: a broker refuses members of share groups"
          description: >-
            Stop members that are not needed, or increase group.share.max.share.sessions and restart the broker.

      - alert: ChronikConnectorFailed
        expr: max by (job) (chronik_problems{kind="connector_failed"}) > 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.job }}: a connector of Kafka Connect has failed"
          description: >-
            Connect does not restart it. `chronik cluster health` names it, and `chronik why connector NAME` the cause.

      - alert: ChronikConnectUnreachable
        expr: max by (job) (chronik_problems{kind="connect_unreachable"}) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.job }}: no worker of a Connect cluster answers"
          description: >-
            Its connectors can be down. `chronik cluster health` names the cluster and the error.

      - alert: ChronikUnsupportedClient
        expr: max by (job) (chronik_problems{kind="unsupported_client"}) > 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.job }}: a client sends requests in a version that is not supported"
          description: >-
            Its connections are closed. `chronik doctor` names the client, the API and the version.

      - alert: ChronikConsumerLag
        # Without the instance, the alert continues when another node becomes the coordinator.
        expr: max by (job, group, topic) (chronik_group_lag_seconds) > 900
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.job }}: group {{ $labels.group }} is {{ $value | humanizeDuration }} behind in {{ $labels.topic }}"
          description: >-
            `chronik why group GROUP` shows whether its consumers are missing, stuck or slow. `chronik group delete`
            removes a group that is no longer used. The group (other) stands for those beyond admin.metrics.series.max.
