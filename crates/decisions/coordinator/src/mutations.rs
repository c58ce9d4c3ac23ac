//! Mutations of this crate: bugs that are switched on to show that tests and simulations detect them.

chronik_types::define_mutations! {
    /// EndTxn is rejected while the markers of the last transaction are being written.
    fence_during_prepare;
    /// A late copy of a request ends the next transaction, because it has the same epoch.
    accept_superseded_connections;
    /// The commit whose marker is the last one is valid, not the last commit.
    apply_offsets_in_marker_order;
    /// The leader epoch of a share partition is not stored when a new leader opens it.
    forget_share_leader_epoch;
    /// A partition is free while its member still has to revoke it.
    free_partitions_during_revocation;
    /// The response to a heartbeat does not wait for the replication of its epoch.
    show_epoch_before_replicated;
    /// A known member cannot rejoin with epoch 0.
    reject_epoch_zero;
    /// The previous member epoch is accepted whichever partitions the member owns.
    accept_previous_epoch_without_partitions;
    /// A commit with an old member epoch is accepted for partitions that had another owner since.
    accept_commit_for_moved_partition;
    /// The first record of a group in the log decides its type.
    take_type_from_first_key;
    /// After the first target assignment, no other one becomes due.
    skip_delayed_assignment;
    /// A mirror replaces offsets that consumers have committed in this cluster.
    overwrite_local_commits;
    /// Offsets above the final offset of a mirrored partition remain.
    keep_offsets_above_final;
}

#[cfg(test)]
mod tests {
    use chronik_types::mutations::is_detected_by;

    use crate::group::tests::consumer;
    use crate::{group, share_state, transaction};

    #[test]
    fn every_mutation_is_detected_by_a_test() {
        let detected_by: [(&str, fn()); 13] = [
("overwrite_local_commits", group::tests::mirrors::a_copy_replaces_only_copies),
("keep_offsets_above_final", group::tests::mirrors::the_cutover_lowers_offsets_above_the_final_one),
("free_partitions_during_revocation", consumer::scenario::scenarios),
("reject_epoch_zero", consumer::scenario::scenarios),
("accept_previous_epoch_without_partitions", consumer::scenario::scenarios),
("accept_commit_for_moved_partition", consumer::scenario::scenarios),
("skip_delayed_assignment", consumer::scenario::scenarios),
("show_epoch_before_replicated", consumer::rules::a_heartbeat_waits_only_for_the_records_of_its_own_group),
("take_type_from_first_key", consumer::rules::the_last_group_record_decides_the_type_and_other_records_get_tombstones),
            (
                "fence_during_prepare",
                transaction::tests::rules::end_txn_depends_on_state_protocol_and_epoch,
            ),
            (
                "forget_share_leader_epoch",
                share_state::tests::rules::a_new_leader_fences_the_old_one,
            ),
            ("accept_superseded_connections", transaction::tests::scenario::scenarios),
            (
                "apply_offsets_in_marker_order",
                group::tests::transactions::the_last_commit_is_valid_in_any_order_of_markers,
            ),
        ];
        assert_eq!(super::ALL.len(), detected_by.len());
        for (mutation, test) in detected_by {
            assert!(is_detected_by(mutation, test), "mutation {mutation} is not detected");
        }
    }
}
