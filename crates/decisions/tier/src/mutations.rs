//! Mutations of this crate; see [`chronik_types::mutations`].

chronik_types::define_mutations! {
    /// An object lists only the aborted transactions whose marker it contains.
    only_aborted_with_marker;
    /// A leader does not compare its log with the pointer.
    skip_tier_comparison;
    /// The CRC of a block is not checked.
    skip_block_crc;
    /// The collector deletes objects of a later generation than that in the base.
    collect_later_generation;
    /// The collector deletes the objects of topics that were created after the base.
    collect_new_topic;
    /// The collector deletes objects that a restore after the base has taken over.
    collect_restored_topic;
    /// The catalogs of another cluster with the same ID stop nothing.
    ignore_foreign_catalog;
    /// The backup of a compacted log continues although tombstones and markers after its end were
    /// removed.
    ignore_purged_end;
}
