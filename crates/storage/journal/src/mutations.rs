//! Mutations of this crate: bugs that tests and simulations switch on, to show that they detect
//! them.

chronik_types::define_mutations! {
    /// The writer reports a group durable without a sync.
    leave_out_sync;
    /// The writer recycles a file although it contains the last flush record of a log.
    forget_flush_records;
    /// Recovery reads from the page cache and does not rewrite the recovered data.
    trust_the_page_cache;
    /// Recovery replays records that a flush record covers.
    replay_below_flushed;
    /// The writer recycles a file although a log has unflushed records in it.
    recycle_unflushed;
    /// The writer does not repeat the vote at the start of a file.
    forget_vote;
    /// The writer reports a group that is synced before an earlier one.
    report_out_of_order;
    /// A group does not state that earlier ones were in flight.
    hide_groups_in_flight;
    /// The groups in flight share one handle of the file.
    share_file_handle;
    /// Recovery writes only the last group again, and not those that were in flight before it.
    rewrite_only_last_group;
    /// Recovery truncates the newest file without a change of the end mark.
    truncate_without_end_mark;
}
