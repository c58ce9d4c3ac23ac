//! Mutations of this crate: bugs that tests and simulations switch on to show that they detect
//! them.

chronik_types::define_mutations! {
    /// A vote is sent before it is synced.
    vote_before_disk;
    /// A voter with a replaced disk votes at once.
    vote_with_a_new_disk;
    /// A voter that may have lost entries votes at once.
    vote_after_loss;
    /// A voter that may have lost its vote acknowledges the entries of any leader.
    follow_any_leader_after_loss;
    /// The leader does not send entries again that a follower has acknowledged and lost.
    lost_entries_not_resent;
    /// Stored addresses replace the configured ones.
    stored_address_wins;
    /// A second process counts as a member, although the member responds at its address.
    move_while_responding;
    /// The leader waits for the response to a probe only as long as between two heartbeats.
    give_up_slow_responses;
}

#[cfg(test)]
mod tests {
    use chronik_types::mutations::is_detected_by;

    use crate::{bootstrap, tests};

    /// These require several nodes, so no test of this crate detects them.
    const OF_CLUSTERS: [&str; 6] = [
        "give_up_slow_responses",
        "vote_after_loss",
        "follow_any_leader_after_loss",
        "lost_entries_not_resent",
        "stored_address_wins",
        "move_while_responding",
    ];

    #[test]
    fn each_mutation_of_one_node_is_detected_by_a_test() {
        let detected_by: [(&str, fn()); 2] = [
            ("vote_before_disk", tests::log_model::run_sixty_seeds),
            (
                "vote_with_a_new_disk",
                bootstrap::tests::an_empty_directory_in_an_existing_cluster_becomes_an_observer,
            ),
        ];
        assert_eq!(super::ALL.len(), detected_by.len() + OF_CLUSTERS.len());
        for (mutation, test) in detected_by {
            assert!(is_detected_by(mutation, test), "mutation {mutation} is not detected");
        }
    }
}
