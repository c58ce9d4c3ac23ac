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
}

#[cfg(test)]
mod tests {
    use chronik_types::mutations::is_detected_by;

    use crate::{group, share_state, transaction};

    #[test]
    fn every_mutation_is_detected_by_a_test() {
        let detected_by: [(&str, fn()); 4] = [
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
