//! Each mutation that needs a cluster is detected by one of these tests.

use chronik_types::mutations::is_detected_by;

use crate::{api, authentication, authorization, request};

#[test]
fn mutations_of_access_control_are_detected() {
    let detected_by: [(&str, fn()); 8] = [
        (
            "relay_without_groups",
            authorization::tests::teams::a_relayed_request_has_the_groups_of_its_client,
        ),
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
            super::forwarding::a_node_cannot_act_for_another_broker,
        ),
    ];
    assert_detected(&detected_by);
}

#[test]
fn mutations_of_transactions_are_detected() {
    let detected_by: [(&str, fn()); 2] = [
        (
            "release_before_replicated",
            super::coordinator::a_commit_has_no_effect_before_it_is_replicated,
        ),
        (
            "report_markers_before_replicated",
            super::transactions::a_marker_is_not_reported_before_it_is_replicated,
        ),
    ];
    assert_detected(&detected_by);
}

#[test]
fn mutations_of_mirrors_are_detected() {
    let test =
        crate::tests::replication::a_follower_with_a_later_epoch_keeps_the_records_of_the_leader;
    assert_detected(&[("reset_follower_with_later_epoch", test)]);
}

#[test]
fn mutations_of_tiered_storage_are_detected() {
    use super::tier as tests;
    let outage = tests::a_store_that_fails_loses_no_record_and_resets_no_consumer;
    assert_detected(&[
        ("commit_pointer_before_upload", outage),
        ("delete_local_before_commit", outage),
        ("delete_local_unchecked", tests::losses::local_records_stay_until_their_objects_are_read),
        ("trust_any_store", tests::losses::uploads_to_an_empty_mount_point_do_not_count),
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
    let test =
        crate::tests::replication::the_first_record_waits_for_a_replica_that_was_proposed_before_it;
    assert_detected(&[("forget_idle_additions", test)]);
}

#[test]
fn mutations_of_health_are_detected() {
    let test = crate::tests::problems::a_leader_without_a_lease_is_no_evidence;
    assert_detected(&[("healthy_without_lease", test)]);
}

#[test]
fn mutations_of_the_share_state_are_detected() {
    let test = crate::tests::share_state::no_configuration_removes_records_of_the_share_state;
    assert_detected(&[("compact_share_state", test)]);
}

#[test]
fn mutations_of_dead_letters_are_detected() {
    let test = crate::tests::queues::dead_letters::a_dead_letter_waits_for_its_topic_and_survives_a_restart;
    assert_detected(&[("archive_before_dead_letter", test)]);
}

#[test]
fn mutations_of_the_schema_registry_are_detected() {
    use super::registry::{self as tests, faults, foreign_topic};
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
        test();
        assert!(is_detected_by(mutation, test), "mutation {mutation} is not detected");
    }
}
