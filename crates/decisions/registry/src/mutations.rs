//! Mutations of this crate: bugs that are switched on to show that tests and simulations detect them.

chronik_types::define_mutations! {
    /// A batch that removes the highest ID does not store it, so it is reused after compaction.
    reuse_id_after_compaction;
    /// Only the usual spelling of a key gets a tombstone.
    delete_one_key_spelling;
    /// Transitive levels compare only with the last version.
    check_last_version_only;
    /// Every client can read every ID.
    read_id_without_right;
}
