//! Mutations of this crate: bugs that tests and simulations switch on, to show that they detect them.

#[cfg(test)]
pub(crate) use chronik_types::mutations::enable;

chronik_types::define_mutations! {
    /// Recovery ignores `TRUNCATE_TO`.
    drop_truncations;
    /// A producer snapshot contains one batch per producer, as in Kafka's format.
    one_batch_producer_snapshot;
    /// `FLUSHED` is journaled before the segment files are synced.
    leave_out_segment_sync;
    /// The directory entry of a new segment is not synced.
    leave_out_directory_sync;
    /// The indexes of a segment are not synced when it is closed.
    close_without_index_sync;
    /// Files that a truncation or an aborted flush left behind are not removed.
    keep_stale_files;
    /// Segments are unlinked before the new log start offset is durable.
    unlink_before_start_is_durable;
    /// The first batch of a transaction is appended without a confirmation of its coordinator.
    skip_verification;
    /// A confirmation is valid after a marker of the producer.
    keep_verification_after_marker;
    /// A confirmation is valid in later leader epochs.
    keep_verification_after_term;
    /// A batch joins the open transaction of an older producer epoch.
    join_older_transaction;
    /// The confirmation of a coordinator that has been replaced is valid.
    believe_deposed_coordinators;
    /// A late copy of a marker is appended, because only its epochs are checked.
    ignore_prepare_offset;
    /// A repeated marker is rejected.
    reject_repeated_markers;
    /// A marker is not appended if the log contains no open transaction.
    skip_markers_without_transaction;
    /// With `write.caching`, a marker is acknowledged before it is durable.
    cache_markers;
    /// The journal of a log's former volume drops it before the new one has it durably.
    release_before_adoption;
    /// A log that changes its volume acknowledges records while the former journal still has it.
    acknowledge_before_release;
    /// A log takes the files of truncated segments to another volume.
    move_stale_files;
    /// A replica on a missing volume is created again, empty.
    recreate_offline_replicas;
    /// A volume that returns keeps the logs that were created again without it.
    keep_replaced_logs;
    /// The last stable offset is the high watermark while the producer state is on disk.
    stable_without_producers;
    /// A marker above the high watermark advances the last stable offset.
    stable_above_high_watermark;
    /// Aborted transactions are removed from memory before a flush has written them.
    forget_aborted_before_flush;
    /// Compaction removes a transaction marker although data of the transaction remains.
    remove_markers_before_data;
    /// Compaction treats the records of aborted transactions like committed ones.
    map_aborted_keys;
    /// Compaction drops the entries of aborted transactions behind the end of a full key map.
    drop_aborted_entries;
    /// Compaction retains the last batch of each producer only.
    keep_one_header;
    /// Compaction replaces segments before the `.swap` file is durable.
    swap_without_decision;
    /// Compaction covers the active segment.
    compact_active_segment;
    /// Retention takes the maximum timestamp of a segment from its time index, without a check.
    retention_trusts_index;
    /// A read continues in the next segment if records are missing before it.
    ignore_segment_gaps;
    /// A repair copies records that are not committed, and can differ from those of this replica.
    repair_above_high_watermark;
    /// A repair needs all records from another replica, not only the damaged ones.
    discard_whole_replica;
    /// A repair mixes the records of replicas that have removed different tombstones.
    repair_range_of_compacted_log;
}
