//! Mutations: bugs that tests and simulations switch on to show that their checks detect them.

chronik_types::define_mutations! {
    /// The pointer of a table is committed although its files are not stored.
    commit_table_before_put;
    /// A table has the records of aborted transactions.
    add_aborted_rows;
    /// Retention and compaction ignore the positions of tables.
    skip_table_holds;
    /// A record of a share group is archived before its dead letter is written.
    archive_before_dead_letter;
    /// A batch of the schema registry is appended although the log has changed since its decision.
    append_schemas_without_condition;
    /// The schema registry reports a missing schema without catching up.
    skip_schema_catch_up;
    /// The schema registry replays the batches of aborted transactions.
    apply_aborted_schemas;
    /// The schema registry catches up with the leader in the metadata of its node, which can be outdated.
    trust_local_schema_leader;
    /// The cutover does not abort open transactions.
    leave_transactions_open;
    /// A mirror copies records until the promotion, also after their final offset is fixed.
    fetch_after_stopping;
    /// A failed listing of the entries in the source counts as an empty one.
    remove_acls_after_error;
    /// A pointer is committed without waiting for the upload of its objects.
    commit_pointer_before_upload;
    /// An upload counts although the store can be an empty mount point.
    trust_any_store;
    /// Local retention deletes records without a check of their objects.
    delete_local_unchecked;
    /// Records of open transactions are uploaded.
    upload_above_last_stable;
    /// Local retention deletes records that no committed pointer has.
    delete_local_before_commit;
    /// The collector takes the objects of a partition for garbage if it cannot read their list.
    collect_after_read_error;
}
