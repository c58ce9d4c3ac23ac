mod backpressure;
mod checkpoints;
mod conditional_appends;
mod deletion;
mod derived_files;
mod dir_moves;
mod flushing;
mod golden;
mod inodes;
mod model;
mod newer_format;
mod reading;
mod skipped_damage;
mod spread_flush;
mod transactions;
mod unflushable;
mod volumes;
mod write_caching;

use crate::mutations;

#[test]
fn model_test_of_random_operations_and_crashes() {
    let coverage = model::run_seeds(1, 40_000, 2_000);
    for (event, count) in [
        ("appends", coverage.appends),
        ("duplicates", coverage.duplicates),
        ("rejected sequence numbers", coverage.refused_sequences),
        ("crashes", coverage.crashes),
        ("crashes during operations", coverage.crashes_inside),
        ("crashes during recovery", coverage.crashes_in_recovery),
        ("clean shutdowns", coverage.clean_stops),
        ("flushes", coverage.flushes),
        ("copies within the journal", coverage.copies),
        ("direct writes", coverage.direct_writes),
        ("cached appends", coverage.cached_appends),
        ("failed writes", coverage.failed_writes),
        ("failed syncs", coverage.failed_syncs),
        ("truncations", coverage.truncations),
        ("truncations of segments", coverage.truncations_in_files),
        ("resets", coverage.resets),
        ("changes of the log start offset", coverage.starts_moved),
        ("changes of the log start offset by retention", coverage.retention_moves),
        ("removed segments", coverage.segments_removed),
        ("segment reads", coverage.segment_reads),
        ("lookups", coverage.lookups),
        ("deletions", coverage.deletions),
        ("transactions", coverage.transactions),
    ] {
        assert!(count > 10, "too few {event}: {coverage:?}");
    }
}

#[test]
fn one_run_empties_the_journal_after_many_crashes() {
    for seed in 1..=2 {
        if let Err(error) = model::crash_loop(seed, 200) {
            panic!("seed {seed}: {error}");
        }
    }
}

fn assert_mutation_detected(mutation: &'static str) {
    mutations::enable(Some(mutation));
    let caught = (1..=80).any(|seed| model::run(seed, 1_500).is_err());
    mutations::enable(None);
    assert!(caught, "the model does not detect the mutation {mutation}");
}

#[test]
fn every_mutation_of_transactions_is_detected() {
    use chronik_types::mutations::is_detected_by;
    use transactions::*;
    let detected_by: [(&str, fn()); 12] = [
        ("skip_verification", first_batch_of_a_transaction_requires_a_confirmation),
        ("keep_verification_after_marker", marker_invalidates_earlier_confirmations),
        ("keep_verification_after_term", confirmation_is_valid_in_one_leader_epoch),
        ("join_older_transaction", newer_producer_epoch_does_not_join_an_open_transaction),
        ("believe_deposed_coordinators", confirmation_of_a_deposed_coordinator_is_ignored),
        ("ignore_prepare_offset", late_copy_of_a_marker_does_not_end_the_next_transaction),
        ("reject_repeated_markers", repeated_marker_is_accepted_after_a_restart),
        ("skip_markers_without_transaction", marker_is_appended_without_an_open_transaction),
        ("cache_markers", transactions_are_not_acknowledged_before_they_are_durable),
        (
            "stable_without_producers",
            last_stable_offset_is_unknown_while_the_producer_state_is_on_disk,
        ),
        (
            "stable_above_high_watermark",
            last_stable_offset_requires_a_marker_below_the_high_watermark,
        ),
        ("forget_aborted_before_flush", aborted_transaction_is_found_after_a_failed_flush),
    ];
    for (mutation, test) in detected_by {
        assert!(is_detected_by(mutation, test), "mutation {mutation} is not detected");
    }
}

#[test]
fn mutations_of_postponed_writes_are_detected() {
    use chronik_types::mutations::is_detected_by;
    let power_cuts = checkpoints::power_cuts_cause_no_report_of_damage_and_lose_no_producer;
    assert!(is_detected_by("close_without_index_sync", power_cuts));
}

#[test]
fn mutations_of_volumes_are_detected() {
    use chronik_types::mutations::is_detected_by;
    use volumes::*;
    let detected_by: [(&str, fn()); 5] = [
        ("release_before_adoption", each_volume_with_a_moving_log_has_all_acknowledged_records),
        ("acknowledge_before_release", each_volume_with_a_moving_log_has_all_acknowledged_records),
        ("move_stale_files", truncated_records_do_not_return_in_another_volume),
        ("recreate_offline_replicas", a_log_that_can_be_on_a_missing_volume_is_not_created),
        ("keep_replaced_logs", a_volume_that_returns_gives_up_logs_that_were_created_again),
    ];
    for (mutation, test) in detected_by {
        assert!(is_detected_by(mutation, test), "mutation {mutation} is not detected");
    }
}

#[test]
fn model_detects_truncations_ignored_by_replay() {
    assert_mutation_detected("drop_truncations");
}

#[test]
fn model_detects_producer_snapshots_with_one_batch() {
    assert_mutation_detected("one_batch_producer_snapshot");
}

#[test]
fn model_detects_unsynced_segments() {
    assert_mutation_detected("leave_out_segment_sync");
}

#[test]
fn model_detects_unsynced_directories() {
    assert_mutation_detected("leave_out_directory_sync");
}

#[test]
fn model_detects_stale_files() {
    assert_mutation_detected("keep_stale_files");
}

#[test]
fn model_detects_segments_unlinked_before_the_start_is_durable() {
    assert_mutation_detected("unlink_before_start_is_durable");
}
