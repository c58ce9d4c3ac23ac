//! Mutations: bugs that simulations switch on to show that their checks detect them.

chronik_types::define_mutations! {
    /// The response to `acks=all` does not wait for followers.
    acknowledge_before_high_watermark;
    /// Responses and transaction markers of a coordinator do not wait for the replication of its records.
    release_before_replicated;
    /// A transaction ends without a marker in a partition that has no leader.
    skip_partitions_without_leader;
    /// A transaction marker is reported as written before it is replicated.
    report_markers_before_replicated;
    /// The controller becomes active before the first entry of its term is applied.
    activate_early;
    /// A broker serves followers of partitions that an earlier incarnation led.
    lead_unregistered;
    /// A leader ignores the replicas that it has proposed while the partition was idle.
    forget_idle_additions;
    /// A fetch that has waited for records returns them although the right to read was revoked.
    keep_rights_of_waiting_fetches;
    /// A client has the rights of the user that its client ID names.
    trust_client_ids;
    /// A user can continue the fetch session of another one.
    share_fetch_sessions;
    /// Transactional batches are accepted in requests without a transactional ID, whose rights are not checked.
    ignore_transactional_flag;
    /// The waits for several quotas are added.
    add_throttle_times;
    /// Each token with an unknown key causes a request to the identity provider.
    refresh_for_each_token;
    /// A node can send requests of another broker to the controller.
    act_for_other_brokers;
    /// A cluster is healthy if a node calls itself the leader of the metadata quorum, also without a lease.
    healthy_without_lease;
    /// `__share_group_state` is compacted.
    compact_share_state;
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
    /// The leader of a partition that a mirror copies begins its own epoch in the log.
    begin_epoch_while_copying;
    /// A follower whose last epoch is above the last one of its leader is reset.
    reset_follower_with_later_epoch;
    /// The local retention applies to a topic that a mirror copies.
    retain_while_copying;
    /// The cutover does not abort open transactions.
    leave_transactions_open;
    /// A mirror copies records until the promotion, also after their final offset is fixed.
    fetch_after_stopping;
    /// A failed listing of the entries in the source counts as an empty one.
    remove_acls_after_error;
    /// A pointer is committed without waiting for the upload of its objects.
    commit_pointer_before_upload;
    /// Records of open transactions are uploaded.
    upload_above_last_stable;
    /// Clients see the local start of a tiered partition as its log start offset.
    report_local_start;
    /// Local retention deletes records that no committed pointer has.
    delete_local_before_commit;
    /// An error of the store reaches consumers as OFFSET_OUT_OF_RANGE.
    store_error_as_out_of_range;
    /// The collector takes the objects of a partition for garbage if it cannot read their list.
    collect_after_read_error;
    /// A broker whose image cannot follow the controller neither requests to be fenced nor sends its clients away.
    lead_with_outdated_image;
    /// A follower that its leader cannot reach stays in sync for `replica.lag.time.max.ms`.
    wait_for_unreachable_followers;
    /// Calls between two brokers fail for as long as their link does.
    take_no_detours;
}

#[cfg(test)]
mod tests {
    use chronik_types::mutations::is_detected_by;

    use crate::{
        api, authentication, authorization, controller, coordinator, request, transaction,
    };

    #[test]
    fn mutations_of_access_control_are_detected() {
        let detected_by: [(&str, fn()); 7] = [
            (
                "keep_rights_of_waiting_fetches",
                authorization::tests::a_waiting_fetch_ends_without_records_after_a_revocation,
            ),
            (
                "trust_client_ids",
                authorization::tests::topics_without_a_right_are_denied_whether_they_exist_or_not,
            ),
            (
                "share_fetch_sessions",
                authorization::tests::a_fetch_session_belongs_to_its_user,
            ),
            (
                "ignore_transactional_flag",
                api::records::produce::tests::transactional_batch_without_transactional_id_does_not_affect_other_partitions,
            ),
            (
                "add_throttle_times",
                request::quotas::tests::the_longest_wait_applies_if_several_quotas_are_exceeded,
            ),
            (
                "refresh_for_each_token",
                authentication::token_keys::tests::tokens_with_unknown_keys_cause_one_request_in_ten_seconds,
            ),
            (
                "act_for_other_brokers",
                controller::forwarding::tests::a_node_cannot_act_for_another_broker,
            ),
        ];
        assert_detected(&detected_by);
    }

    #[test]
    fn mutations_of_transactions_are_detected() {
        let detected_by: [(&str, fn()); 3] = [
            (
                "release_before_replicated",
                coordinator::tests::a_commit_has_no_effect_before_it_is_replicated,
            ),
            (
                "report_markers_before_replicated",
                transaction::tests::a_marker_is_not_reported_before_it_is_replicated,
            ),
            (
                "skip_partitions_without_leader",
                coordinator::marker_queue::tests::a_marker_waits_until_its_partition_has_a_leader,
            ),
        ];
        assert_detected(&detected_by);
    }

    #[test]
    fn mutations_of_mirrors_are_detected() {
        let test = crate::replication::tests::a_follower_with_a_later_epoch_keeps_the_records_of_the_leader;
        assert_detected(&[("reset_follower_with_later_epoch", test)]);
    }

    #[test]
    fn mutations_of_tiered_storage_are_detected() {
        use crate::tier::tests;
        let outage = tests::a_store_that_fails_loses_no_record_and_resets_no_consumer;
        assert_detected(&[
            ("commit_pointer_before_upload", outage),
            ("delete_local_before_commit", outage),
            ("store_error_as_out_of_range", outage),
            ("upload_above_last_stable", tests::a_transaction_is_uploaded_when_it_is_decided),
            ("report_local_start", tests::each_replica_reads_old_records_from_the_tier),
            (
                "collect_after_read_error",
                tests::the_collector_deletes_only_what_the_base_proves_to_be_garbage,
            ),
        ]);
    }

    #[test]
    fn mutations_of_idle_partitions_are_detected() {
        let test = crate::replication::tests::the_first_record_waits_for_a_replica_that_was_proposed_before_it;
        assert_detected(&[("forget_idle_additions", test)]);
    }

    #[test]
    fn mutations_of_health_are_detected() {
        let test = crate::monitoring::problems::tests::a_leader_without_a_lease_is_no_evidence;
        assert_detected(&[("healthy_without_lease", test)]);
    }

    #[test]
    fn mutations_of_the_share_state_are_detected() {
        let test = crate::share_state::tests::no_configuration_removes_records_of_the_share_state;
        assert_detected(&[("compact_share_state", test)]);
    }

    #[test]
    fn mutations_of_dead_letters_are_detected() {
        let test = crate::share::tests::dead_letters::a_dead_letter_waits_for_its_topic_and_survives_a_restart;
        assert_detected(&[("archive_before_dead_letter", test)]);
    }

    #[test]
    fn mutations_of_the_schema_registry_are_detected() {
        use crate::schema_registry::tests::{self, faults, foreign_topic};
        let detected_by: [(&str, fn()); 4] = [
            (
                "append_schemas_without_condition",
                tests::concurrent_writes_on_all_nodes_get_different_ids,
            ),
            ("skip_schema_catch_up", faults::a_node_that_lags_reports_nothing_as_missing),
            ("apply_aborted_schemas", foreign_topic::only_committed_transactions_count),
            (
                "trust_local_schema_leader",
                faults::a_leader_that_may_have_a_successor_reports_nothing_as_missing,
            ),
        ];
        assert_detected(&detected_by);
    }

    fn assert_detected(detected_by: &[(&'static str, fn())]) {
        for &(mutation, test) in detected_by {
            assert!(super::ALL.contains(&mutation), "there is no mutation {mutation}");
            test();
            assert!(is_detected_by(mutation, test), "mutation {mutation} is not detected");
        }
    }
}
