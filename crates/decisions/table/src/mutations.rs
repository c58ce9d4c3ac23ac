//! Mutations of this crate; see [`chronik_types::mutations`].

chronik_types::define_mutations! {
    /// The epoch of a position is not compared with the log.
    skip_table_epoch;
    /// A keyed partition is not checked although tombstones after its position were removed.
    ignore_table_purges;
    /// A restore keeps positions above the restored ends.
    keep_table_positions;
    /// A merge keeps the deleted rows.
    merge_ignores_deletes;
    /// A snapshot has the time of its commit.
    date_snapshots_now;
}
