//! Table of all mutations that a simulation can switch on.

/// One mutation.
pub struct Mutation {
    /// Name of the function in the `mutations` module of its crate.
    pub name: &'static str,
    /// The effect of the mutation.
    pub what: &'static str,
}

macro_rules! table {
    ($($name:ident: $what:literal;)+) => {
        pub const TABLE: &[Mutation] = &[$(Mutation { name: stringify!($name), what: $what },)+];
    };
}

table! {
    leave_out_sync: "the journal reports a group durable without a sync";
    forget_flush_records: "journal files are recycled although the last flush record of a log is in them";
    trust_the_page_cache: "what recovery read from the page cache counts as durable";
    replay_below_flushed: "replay ignores flush records";
    recycle_unflushed: "journal files are recycled although a log has unflushed records in them";
    forget_vote: "the vote is not repeated at the head of a journal file";
    drop_truncations: "recovery ignores truncations";
    one_batch_producer_snapshot: "a producer snapshot contains one batch per producer";
    leave_out_segment_sync: "FLUSHED is journaled before the segments are synced";
    leave_out_directory_sync: "the directory entry of a new segment is not synced";
    keep_stale_files: "files of truncated segments are not removed";
    write_directly_before_the_journal: "a direct write starts before the journaled records of the log are durable";
    unlink_before_start_is_durable: "segments are unlinked before the log start offset is durable";
    count_stale_acknowledgements: "the leader counts acknowledgements of earlier subscriptions";
    ignore_proposed_additions: "the high watermark ignores a replica whose addition to the ISR is proposed";
    remove_before_commit: "a proposed removal from the ISR takes effect before it is committed";
    treat_unknown_outcomes_as_refused: "a proposal of unknown outcome is treated as refused";
    treat_every_error_as_refused: "a proposal that fails with any error is treated as refused";
    ignore_unreported_appends: "a durable offset beyond the reported log end offset is ignored";
    ignore_leader_durable_end: "the high watermark ignores the durable end offset of the leader";
    ignore_min_isr: "the high watermark advances although fewer than `min.insync.replicas` are in sync";
    join_below_epoch_start: "a replica joins the ISR below the start of the leader epoch";
    ignore_disconnected_members: "the high watermark ignores members of the ISR without a subscription";
    reset_high_watermark_on_election: "a new leader starts with the high watermark at its log start offset";
    skip_divergence_check: "the leader accepts every follower log as a prefix of its own";
    acknowledge_before_sync: "a follower acknowledges records that it has not synced";
    high_watermark_beyond_end: "a follower takes over a high watermark beyond its log end offset";
    truncate_by_leader_epochs_only: "a follower truncates to the leader's end of the epoch, even if its own ends earlier";
    accept_stale_data: "a follower appends data of an earlier subscription";
    subscribe_with_stale_position: "a follower subscribes with the log position that it last received";
    ignore_purged_end: "the leader accepts a follower that lacks purged tombstones, and a backup continues without them";
    purge_before_received: "compaction removes tombstones that a subscribed follower has not received";
    forget_purged_at_reset: "a follower does not adopt the purged end offset when it is reset";
    switch_stream_before_acknowledged: "a subscription changes its stream before all sent records are acknowledged";
    acknowledge_before_high_watermark: "`acks=all` is answered on the leader's own sync";
    keep_epochs_after_restart: "a restarted broker keeps its leaderships in the same leader epochs";
    keep_isr_without_data: "a broker whose disk was replaced stays in in-sync sets";
    fence_on_stale_sessions: "brokers are fenced although the controller could not receive heartbeats";
    forget_idle_additions: "a leader ignores the replicas that it has proposed while the partition was idle";
    stop_refusing_brokers: "a broker that refuses connections stays fenced until it restarts";
    accept_stale_epochs: "an in-sync set is accepted in any epoch";
    acknowledge_before_quorum: "topic changes are acknowledged before a quorum has them";
    lead_unregistered: "a broker serves followers of what an earlier incarnation led";
    activate_early: "the controller acts before the first entry of its term is applied";
    apply_gaps: "a batch of metadata is applied although it does not follow the last one";
    resume_term: "a restarted leader of the metadata resumes its term";
    vote_before_disk: "a vote is given before it is on the disk";
    vote_with_a_new_disk: "a voter whose disk was replaced votes at once";
    skip_verification: "the first batch of a transaction is appended without a confirmation of its coordinator";
    keep_verification_after_marker: "a confirmation is valid after a marker of the producer";
    keep_verification_after_term: "a confirmation is valid in later leader epochs";
    join_older_transaction: "a batch joins the open transaction of an older producer epoch";
    believe_deposed_coordinators: "the confirmation of a coordinator that has been replaced is valid";
    ignore_prepare_offset: "a late copy of a marker is appended, because only its epochs are checked";
    reject_repeated_markers: "a repeated marker is rejected";
    skip_markers_without_transaction: "a marker is not appended if the log contains no open transaction";
    cache_markers: "with `write.caching`, a marker is acknowledged before it is durable";
    stable_without_producers: "the last stable offset is the high watermark while the producer state is on disk";
    stable_above_high_watermark: "a marker above the high watermark advances the last stable offset";
    forget_aborted_before_flush: "aborted transactions are removed from memory before a flush has written them";
    fence_during_prepare: "EndTxn is rejected while the markers of the last transaction are being written";
    accept_superseded_connections: "a late copy of a request ends the next transaction, because it has the same epoch";
    apply_offsets_in_marker_order: "the commit whose marker is the last one is valid, not the last commit";
    release_before_replicated: "responses and markers of a coordinator do not wait for the replication of its records";
    skip_partitions_without_leader: "a transaction ends without a marker in a partition that has no leader";
    report_markers_before_replicated: "a transaction marker is reported as written before it is replicated";
    remove_markers_before_data: "compaction removes a transaction marker although data of the transaction remains";
    map_aborted_keys: "compaction treats the records of aborted transactions like committed ones";
    drop_aborted_entries: "compaction drops the entries of aborted transactions behind the end of a full key map";
    keep_one_header: "compaction retains the last batch of each producer only";
    swap_without_decision: "compaction replaces segments before the `.swap` file is durable";
    compact_active_segment: "compaction covers the active segment";
    retention_trusts_index: "retention takes the maximum timestamp of a segment from its time index, without a check";
    ignore_segment_gaps: "a read continues in the next segment if records are missing before it";
    repair_above_high_watermark: "a repair copies records that are not committed";
    discard_whole_replica: "a repair needs all records from another replica, not only the damaged ones";
    repair_range_of_compacted_log: "a repair mixes the records of replicas that have removed different tombstones";
    free_partitions_during_revocation: "a partition is assigned while its former owner revokes it";
    show_epoch_before_replicated: "a heartbeat returns an epoch that is not replicated";
    reject_epoch_zero: "a known member cannot join again";
    accept_previous_epoch_without_partitions: "the previous member epoch is accepted without the owned partitions";
    accept_commit_for_moved_partition: "an offset commit with an old epoch is accepted for a partition that has moved";
    take_type_from_first_key: "a loaded group has the type of its first record";
    skip_delayed_assignment: "a delayed target assignment is never computed";
    forget_share_leader_epoch: "the leader epoch of a share partition is not written";
    compact_share_state: "the topic with the state of share partitions is compacted";
    advance_start_before_write: "the start offset of a share partition advances before its write";
    complete_gaps: "records between the stored ranges of a share partition count as completed";
    lose_lock_after_failed_write: "records have no lock deadline after a failed write";
    close_session_of_new_connection: "the end of an old connection closes the new share session";
    archive_before_dead_letter: "a record is archived before its dead letter is written";
    append_schemas_without_condition: "a change of the registry is appended although the log has changed since its decision";
    skip_schema_catch_up: "a node reports a schema as missing without catching up";
    trust_local_schema_leader: "a node catches up with the leader in its own metadata, which can be outdated";
    apply_aborted_schemas: "the records of aborted transactions in `_schemas` are replayed";
    reuse_id_after_compaction: "the highest schema ID is not stored when its last version is removed";
    delete_one_key_spelling: "only the usual spelling of a key in `_schemas` gets a tombstone";
    check_last_version_only: "transitive compatibility levels compare only with the last version";
    read_id_without_right: "every client can read every schema ID";
    sort_messages: "the normalization of a Protobuf schema sorts its messages";
    begin_epoch_while_copying: "the leader of a copied partition begins its own epoch in the log";
    keep_epoch_of_copy: "the leader epoch of a copied partition does not follow that of the source";
    reset_follower_with_later_epoch: "a follower whose last epoch is above the last one of its leader is reset";
    skip_source_validation: "a copy continues after an election in the source without comparing epochs";
    count_producer_ids_from_zero: "all clusters count producer IDs from 0";
    fill_gap_of_empty_response: "an empty response of the source counts as a gap";
    continue_stale_partition: "a copy continues although the source can have removed tombstones or markers";
    ignore_source_topic_id: "a copy continues with a new topic of the same name";
    retain_while_copying: "local retention deletes records before the promotion";
    skip_broker_defaults: "settings that a topic inherits from the brokers of the source are not copied";
    overwrite_local_commits: "a copied offset replaces one that was committed in the target";
    keep_offsets_above_final: "committed offsets above the final offset are not lowered";
    leave_transactions_open: "a failover does not abort open transactions";
    fetch_after_stopping: "a leader copies records after the cutover has begun";
    promote_before_groups: "a topic accepts writes before all groups have their final offsets";
    remove_acls_after_error: "copied ACLs are removed when the source does not list them because of an error";
    commit_pointer_before_upload: "a pointer is committed before its objects are stored";
    trust_any_store: "an upload counts although the store can be an empty mount point";
    delete_local_unchecked: "local retention deletes records without a check of their objects";
    upload_above_last_stable: "records above the last stable offset are uploaded";
    report_local_start: "clients get the local start as the log start offset";
    delete_local_before_commit: "local retention removes records whose pointer is not committed";
    store_error_as_out_of_range: "a fetch gets OFFSET_OUT_OF_RANGE after an error of the store";
    collect_after_read_error: "the collector takes the objects behind an unreadable one as unreachable";
    accept_pointer_of_old_leader: "the controller accepts a pointer in any leader epoch";
    accept_pointer_of_old_incarnation: "the controller accepts a pointer in any broker epoch";
    ignore_pointer_generation: "the controller accepts a pointer of any generation";
    only_aborted_with_marker: "an object lists only the aborted transactions whose marker it contains";
    skip_tier_comparison: "a new leader does not compare its log with the tier";
    skip_block_crc: "the CRC of a downloaded block is not checked";
    collect_later_generation: "the collector deletes objects of a later generation than that in the base";
    collect_new_topic: "the collector deletes objects of topics that are newer than the base";
    ignore_foreign_catalog: "a cluster uploads and deletes although another one writes catalogs under its ID";
    elect_without_comparison: "if no replica is known to be complete, the last leader is elected without a comparison of the logs";
    forget_missing_replicas: "a node assumes that a missing data directory had no replica";
    ignore_stalled_disks: "a broker whose disk is stalled keeps its partitions";
    never_suspect_the_controller: "a controller that receives no heartbeats fences all other brokers";
    lead_with_outdated_image: "a broker whose image cannot follow the controller keeps its partitions and its clients";
    wait_for_unreachable_followers: "a follower that its leader cannot reach stays in sync for `replica.lag.time.max.ms`";
    take_no_detours: "calls between two brokers fail for as long as their link does";
    vote_after_loss: "a voter that may have lost entries votes at once";
    follow_any_leader_after_loss: "a voter that may have lost its vote acknowledges the entries of any leader";
    lost_entries_not_resent: "the leader does not send entries again that a follower has acknowledged and lost";
    stored_address_wins: "stored addresses of voters replace the configured ones";
    give_up_slow_responses: "the leader of the quorum waits only 100 ms for the response to a probe";
    move_while_responding: "the address of a member changes although the member responds at the old one";
}
