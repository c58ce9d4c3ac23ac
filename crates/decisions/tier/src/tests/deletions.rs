//! Tests of each reason for which retention keeps records.

use super::*;

const EXPIRING: ExpiryPolicy =
    ExpiryPolicy { has_delete_policy: true, is_copy: false, is_paused: false };
/// Limits that just remove the record of [`pointer`].
const EXPIRED: Retention =
    Retention { ms: 49, bytes: -1, now_ms: 100, later_bytes: 30, held_from: 8 };

/// A pointer to one record, with the offset 7 and the timestamp 50.
fn pointer(kind: TierKind) -> TierPointer {
    with_object(&TierPointer::empty(TP, kind, 3, 7), object(7, 50, Vec::new()).0, 0)
}

fn deletion(pointer: Option<&TierPointer>) -> LocalDeletion<'_> {
    LocalDeletion { offsets: 7..8, pointer, damage: Vec::new(), is_store_failing: false }
}

/// Checks the reason, and that both ways to trim keep the object.
#[track_caller]
fn assert_keeps(retention: Retention, tier: &TierPointer, reason: KeepReason) {
    assert_eq!(retention.check_all(tier), Err(reason));
    assert!(retention.trim_without_store(tier).is_none_or(|trimmed| trimmed == *tier));

    let unknown = tier.newest.iter().map(|object| (object.random, None)).collect();
    let trimmed = retention.trim(tier, &mut Objects::new(tier, 0), &unknown);
    assert_eq!(trimmed, Trimmed::Done(Box::new(tier.clone())));
}

#[test]
fn a_backup_has_no_retention_of_its_own() {
    let work = |kind| RetentionRound { kind, is_leaving: false }.work(|| unreachable!());
    assert_eq!(work(TierKind::Backup), Err(KeepReason::BackupFollowsLog));
    assert_eq!(work(TierKind::Off), Ok(RetentionWork::EndBackup));
}

#[test]
fn records_stay_while_a_tier_replaces_a_backup() {
    let round = RetentionRound { kind: TierKind::Tiered, is_leaving: false };
    assert_eq!(round.work(|| true), Err(KeepReason::ReplacingBackup));
    assert_eq!(round.work(|| false), Ok(RetentionWork::ApplyLimits));
}

#[test]
fn a_tier_stays_while_the_disk_lacks_some_of_its_records() {
    let check = |start| TierExit { local_start: Offset(start), log_start: Offset(7) }.check();
    assert_eq!([6, 7, 8].map(check), [Ok(()), Ok(()), Err(KeepReason::OnlyInTier)]);
}

#[test]
fn only_a_tier_becomes_a_backup() {
    let round = RetentionRound { kind: TierKind::Tiered, is_leaving: true };
    assert_eq!(round.work(|| unreachable!()), Ok(RetentionWork::ConvertToBackup));

    assert_eq!(as_backup(Some(&pointer(TierKind::Tiered))), Ok(pointer(TierKind::Backup)));
    assert_eq!(as_backup(Some(&pointer(TierKind::Backup))), Err(KeepReason::NoTier));
    assert_eq!(as_backup(None), Err(KeepReason::NoTier));
}

#[test]
fn only_a_backup_loses_its_objects_when_it_is_disabled() {
    let empty = TierPointer::empty(TP, TierKind::Off, 3, 0);
    assert_eq!(without_backup(Some(&pointer(TierKind::Backup))), Ok(empty));
    assert_eq!(without_backup(Some(&pointer(TierKind::Tiered))), Err(KeepReason::NoBackup));
    assert_eq!(without_backup(None), Err(KeepReason::NoBackup));
}

#[test]
fn local_records_stay_without_a_tier() {
    assert_eq!(deletion(None).check(), Err(KeepReason::NoTier));
    assert_eq!(deletion(Some(&pointer(TierKind::Backup))).check(), Err(KeepReason::NoTier));
}

#[test]
fn local_records_stay_after_the_tier_end() {
    let tier = pointer(TierKind::Tiered);
    let deletion = LocalDeletion { offsets: 7..9, ..deletion(Some(&tier)) };
    assert_eq!(deletion.check(), Err(KeepReason::NotUploaded));
}

#[test]
fn local_records_stay_if_their_own_objects_are_damaged() {
    let tier = pointer(TierKind::Tiered);
    let reason = |damage| LocalDeletion { damage, ..deletion(Some(&tier)) }.check().err();
    assert_eq!(reason(vec![0..1, 7..8]), Some(KeepReason::KnownDamage));
    assert_eq!(reason(vec![6..7, 8..9]), None);
}

#[test]
fn local_records_stay_while_the_store_fails() {
    let tier = pointer(TierKind::Tiered);
    let deletion = LocalDeletion { is_store_failing: true, ..deletion(Some(&tier)) };
    assert_eq!(deletion.check(), Err(KeepReason::StoreFailing));
}

#[test]
fn local_records_stay_if_the_verification_finds_a_fault() {
    let tier = pointer(TierKind::Tiered);
    let confirm = |faults| deletion(Some(&tier)).check().unwrap().confirm(faults);
    assert_eq!([0, 1].map(confirm), [Ok(()), Err(KeepReason::FailedVerification)]);
}

#[test]
fn records_stay_without_the_policy_delete() {
    let policy = ExpiryPolicy { has_delete_policy: false, ..EXPIRING };
    assert_eq!(policy.check(), Err(KeepReason::NoDeletePolicy));
    assert_eq!(EXPIRING.check(), Ok(()));
}

#[test]
fn records_stay_in_the_copy_of_a_mirror() {
    assert_eq!(ExpiryPolicy { is_copy: true, ..EXPIRING }.check(), Err(KeepReason::CopyOfMirror));
}

#[test]
fn records_stay_while_the_cleanup_is_paused() {
    let policy = ExpiryPolicy { is_paused: true, ..EXPIRING };
    assert_eq!(policy.check(), Err(KeepReason::CleanupPaused));
}

#[test]
fn records_stay_for_a_reader() {
    let tier = pointer(TierKind::Tiered);
    assert_keeps(Retention { held_from: 7, bytes: 0, ..EXPIRED }, &tier, KeepReason::HeldByReader);
}

#[test]
fn records_of_unknown_age_stay_until_the_size_requires_their_removal() {
    let undated = TierObject { max_timestamp: -1, ..object(7, 50, Vec::new()).0 };
    let tier = with_object(&TierPointer::empty(TP, TierKind::Tiered, 3, 7), undated, 0);

    assert_keeps(EXPIRED, &tier, KeepReason::UnknownAge);
    assert_eq!(Retention { bytes: 30, ..EXPIRED }.check_all(&tier), Ok(()));
}

/// The log start offset at the time 100 with a retention of 49, and the number of requests for the times of objects.
/// Each object has one record, and is given as its timestamp and the time of its upload.
fn start_by_age(times: &[(i64, Option<i64>)]) -> (i64, usize) {
    let mut tier = TierPointer::empty(TP, TierKind::Tiered, 0, 0);
    let mut trailers = BTreeMap::<u64, Trailer>::new();
    for (timestamp, uploaded) in times {
        let earlier =
            tier.newest.map(|last| earlier_after(&last, &trailers[&last.random], 0, SIZES));
        let (object, trailer, _) = object(tier.end, *timestamp, earlier.unwrap_or_default());
        trailers.insert(object.random, trailer);
        tier = TierPointer { uploaded_ms: uploaded.unwrap_or(0), ..with_object(&tier, object, 0) };
    }

    let retention = Retention { held_from: i64::MAX, ..EXPIRED };
    if let Some(trimmed) = retention.trim_without_store(&tier) {
        return (trimmed.log_start, 0);
    }

    let mut objects = Objects::new(&tier, 0);
    let mut uploads = UploadedAt::new();
    loop {
        match retention.trim(&tier, &mut objects, &uploads) {
            Trimmed::Done(trimmed) => return (trimmed.log_start, uploads.len()),
            Trimmed::Expand(list) => objects.expand(&trailers[&list.random]),
            Trimmed::Date(object) => {
                uploads.insert(object.random, times[object.random as usize].1.map(Timestamp));
            }
        }
    }
}

#[test]
fn records_without_timestamps_expire_by_their_upload() {
    assert_eq!(start_by_age(&[(-1, Some(51))]).0, 0);
    assert_eq!(start_by_age(&[(-1, Some(50))]).0, 1);
    assert_eq!(start_by_age(&[(-1, Some(10)), (-1, Some(50)), (-1, Some(51))]).0, 2);
    assert_eq!(start_by_age(&[(-1, Some(10)), (99, Some(99))]).0, 1);
}

#[test]
fn old_timestamps_do_not_expire_other_objects() {
    assert_eq!(start_by_age(&[(5, Some(90)), (-1, Some(91))]).0, 1);
    assert_eq!(start_by_age(&[(5, Some(90)), (-1, Some(91)), (5, Some(92))]).0, 1);
    assert_eq!(start_by_age(&[(-1, Some(91)), (5, Some(92))]).0, 0);
}

#[test]
fn an_object_of_unknown_age_expires_with_the_next_one() {
    assert_eq!(start_by_age(&[(-1, None), (-1, Some(51))]).0, 0);
    assert_eq!(start_by_age(&[(-1, None), (-1, Some(50)), (99, Some(99))]).0, 2);
}

#[test]
fn an_expired_list_needs_one_request() {
    let mut times = vec![(-1, Some(10)); 40];
    times.push((-1, Some(99)));
    let (start, requests) = start_by_age(&times);
    assert_eq!(start, 40);
    assert!(requests < 15, "{requests}");
}

#[test]
fn records_stay_within_the_limits() {
    let tier = pointer(TierKind::Tiered);
    for (ms, bytes) in [(-1, -1), (50, -1), (-1, 31)] {
        assert_keeps(Retention { ms, bytes, ..EXPIRED }, &tier, KeepReason::WithinLimits);
    }
    for (ms, bytes) in [(49, 31), (50, 30)] {
        let trimmed = Retention { ms, bytes, ..EXPIRED }.trim_without_store(&tier);
        assert_eq!(trimmed, Some(with_start(&tier, 8)));
    }
}

#[test]
fn records_that_were_never_uploaded_stay_while_an_object_remains() {
    let tier = pointer(TierKind::Tiered);
    assert_eq!(check_local_expiry(&tier), Err(KeepReason::OlderObjects));
    assert_eq!(check_local_expiry(&with_start(&tier, 8)), Ok(()));
}
