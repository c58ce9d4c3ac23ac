mod bulk;
mod damage;
mod end_mark;
mod erasure;
mod formats;
mod harness;
mod in_flight;
mod threads;
mod writing;

use crate::model;

#[test]
fn journal_agrees_with_model_after_every_crash() {
    let counts = model::run_many(1, 60_000, 3_000);
    for (event, count) in [
        ("durable records", counts.durable),
        ("recovered submissions", counts.recovered),
        ("crashes", counts.crashes),
        ("crashes during operations", counts.crashes_inside),
        ("crashes during recovery", counts.crashes_in_recovery),
        ("failed syncs", counts.failed_syncs),
        ("full disks", counts.full_disks),
        ("clean shutdowns", counts.clean_stops),
        ("recycled files", counts.files_recycled),
        ("repeated flush records", counts.flush_records_repeated),
        ("overlapping groups", counts.overlapping_groups),
        ("bytes saved by compression", counts.saved_bytes),
        ("refused reservations", counts.refused),
    ] {
        let replays_one_seed = counts.operations < 60_000;
        assert!(count > 20 || replays_one_seed, "too few {event}: {counts:?}");
    }
}

#[test]
fn same_seed_gives_the_same_run() {
    let run = || format!("{:?}", model::run(7, 3_000));
    assert_eq!(run(), run());
}

fn assert_detected(mutation: &'static str) {
    let all_runs = || (1..=60).for_each(|seed| _ = model::run(seed, 2_000).unwrap());
    let detected = chronik_types::mutations::is_detected_by(mutation, all_runs);
    assert!(detected, "the model does not detect the mutation {mutation}");
}

#[test]
fn missing_sync_is_detected() {
    assert_detected("leave_out_sync");
}

#[test]
fn missing_repeat_of_flush_record_is_detected() {
    assert_detected("forget_flush_records");
}

#[test]
fn recovery_from_page_cache_is_detected() {
    assert_detected("trust_the_page_cache");
}

#[test]
fn replay_of_flushed_records_is_detected() {
    assert_detected("replay_below_flushed");
}

#[test]
fn recycling_of_unflushed_records_is_detected() {
    assert_detected("recycle_unflushed");
}

#[test]
fn missing_repeat_of_vote_is_detected() {
    assert_detected("forget_vote");
}

#[test]
fn truncation_without_end_mark_is_detected() {
    assert_detected("truncate_without_end_mark");
}

#[test]
fn faults_with_groups_in_flight_are_detected() {
    for mutation in [
        "report_out_of_order",
        "hide_groups_in_flight",
        "share_file_handle",
        "rewrite_only_last_group",
    ] {
        assert_detected(mutation);
    }
}
