//! Mutations of this crate: bugs that are switched on to show that tests and simulations detect them.

chronik_types::define_mutations! {
    /// A restarted broker keeps its leaderships in the same leader epochs.
    keep_epochs_after_restart;
    /// A broker whose disk was replaced stays in in-sync sets.
    keep_isr_without_data;
    /// Brokers are fenced although the controller could not receive heartbeats.
    fence_on_stale_sessions;
    /// A broker that refuses connections stays fenced until it restarts, although it sends heartbeats.
    stop_refusing_brokers;
    /// A proposed in-sync set is accepted in any leader epoch and partition epoch.
    accept_stale_epochs;
    /// Topic changes are acknowledged on the leader's own sync although `metadata.acks=quorum`.
    acknowledge_before_quorum;
    /// All clusters count producer IDs from 0.
    count_producer_ids_from_zero;
    /// The leader epoch of a mirrored partition does not follow that of the source.
    keep_epoch_of_copy;
    /// A mirrored topic accepts writes before the groups have their final offsets.
    promote_before_groups;
    /// A pointer is accepted in any leader epoch.
    accept_pointer_of_old_leader;
    /// A pointer is accepted in any broker epoch.
    accept_pointer_of_old_incarnation;
    /// A pointer is accepted with any generation.
    ignore_pointer_generation;
    /// A commit of a table need not have the next generation.
    ignore_table_generation;
    /// If no replica is known to be complete, the last leader is elected without a comparison of the logs.
    elect_without_comparison;
    /// A broker whose disk is stalled keeps its partitions.
    ignore_stalled_disks;
    /// A broker whose disk is much slower than the others keeps its partitions.
    ignore_slow_disks;
    /// A controller that receives no heartbeats fences all other brokers.
    never_suspect_the_controller;
    /// A complete replica leaves its claim to brokers that the controller does not hear.
    leave_claims_to_unheard;
}

#[cfg(test)]
mod tests {
    use chronik_types::mutations::is_detected_by;

    use crate::handlers::{
        allocate_producer_ids, alter_mirror, alter_partition, alter_table, alter_tier,
    };
    use crate::{
        broker_lifecycle, disk_faults, durability, outage, sessions, slow_disks, unclean_recovery,
    };

    #[test]
    fn every_mutation_is_detected_by_a_test() {
        let pointers =
            alter_tier::tests::a_pointer_needs_the_current_epochs_and_the_next_generation;
        let detected_by: [(&str, fn()); 18] = [
            (
                "ignore_slow_disks",
                slow_disks::tests::a_stop_waits_until_the_slow_broker_has_returned,
            ),
            ("leave_claims_to_unheard", outage::tests::the_survivors_of_an_outage_lead),
            ("ignore_table_generation", alter_table::tests::a_commit_needs_the_next_generation),
            (
                "elect_without_comparison",
                unclean_recovery::tests::the_last_in_sync_replica_has_no_claim_after_the_loss_of_its_disk,
            ),
            (
                "ignore_stalled_disks",
                disk_faults::tests::a_stalled_broker_leaves_only_sets_that_stay_large_enough,
            ),
            (
                "never_suspect_the_controller",
                broker_lifecycle::tests::a_controller_that_hears_no_running_broker_suspects_itself_once,
            ),
            ("accept_pointer_of_old_leader", pointers),
            ("accept_pointer_of_old_incarnation", pointers),
            ("ignore_pointer_generation", pointers),
("keep_epoch_of_copy", alter_mirror::tests::the_leader_epoch_stays_above_that_of_the_source),
("promote_before_groups", alter_mirror::tests::a_topic_is_promoted_after_its_final_offsets_and_all_group_shards),
            (
                "keep_epochs_after_restart",
                broker_lifecycle::tests::a_new_incarnation_never_leads_in_an_old_leader_epoch,
            ),
            (
                "keep_isr_without_data",
                broker_lifecycle::tests::storage_is_intact_only_on_the_disk_of_the_registered_incarnation,
            ),
            (
                "fence_on_stale_sessions",
                sessions::tests::a_controller_that_was_paused_fences_no_broker,
            ),
            (
                "stop_refusing_brokers",
                broker_lifecycle::tests::a_broker_that_refuses_connections_is_fenced_until_its_next_heartbeat,
            ),
            (
                "accept_stale_epochs",
                alter_partition::tests::invalid_in_sync_sets_are_rejected,
            ),
            (
                "acknowledge_before_quorum",
                durability::tests::only_topic_changes_with_metadata_acks_leader_are_acknowledged_on_leader_sync,
            ),
            (
                "count_producer_ids_from_zero",
                allocate_producer_ids::tests::a_cluster_selects_its_range_once,
            ),
        ];
        assert!(
            super::ALL.iter().all(|mutation| detected_by.iter().any(|(name, _)| name == mutation))
        );
        for (mutation, test) in detected_by {
            assert!(is_detected_by(mutation, test), "mutation {mutation} is not detected");
        }
    }
}
