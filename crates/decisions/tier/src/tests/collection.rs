//! Tests of each reason for which the collector keeps an object or a catalog.

use super::*;
use crate::garbage::{Reachable, Sharing, Sweep};

const BASE_NUMBER: u64 = 8;
const BASE_GENERATION: u64 = 5;
const TAKEOVER_NUMBER: u64 = 100;
/// The object of a failed upload before the base.
const GARBAGE: ObjectName = ObjectName { tp: TP, generation: 1, catalog: 1, random: 99 };

fn own_sweep(claimed: u64) -> Result<Sweep, KeepReason> {
    let state = record::TierState { claimed, ..Default::default() };
    Sweep::own(CLUSTER, &catalog(BASE_NUMBER, 0), &image([Change::TierState(Box::new(state))]))
}

fn taken_over_sweep(listed: &[u64]) -> Result<Sweep, KeepReason> {
    let taken = record::TakenOver { cluster_id: CLUSTER.into(), catalog: TAKEOVER_NUMBER };
    let listed: Vec<_> = listed.iter().map(|number| catalog(*number, 0)).collect();
    Sweep::taken_over(&taken, &listed)
}

/// A base whose tier has three objects with one record each.
struct Base {
    image: MetadataImage,
    names: Vec<ObjectName>,
    newest_trailer: Trailer,
}

fn base(log_start: i64) -> Base {
    let earlier = [0, 1].map(|offset| object(offset, 0, Vec::new()).0);
    let (newest, newest_trailer, _) = object(2, 0, earlier.to_vec());

    let mut pointer = TierPointer::empty(TP, TierKind::Tiered, BASE_GENERATION, 0);
    let mut names = Vec::new();
    for object in earlier.into_iter().chain([newest]) {
        pointer = with_object(&pointer, object, 0);
        names.push(ObjectName::of(TP, &object));
    }

    let image = image([Change::TierPointer(Box::new(with_start(&pointer, log_start)))]);
    Base { image, names, newest_trailer }
}

fn reason_to_keep(name: ObjectName) -> Option<KeepReason> {
    own_sweep(0).unwrap().candidate(&base(0).image, &name.under(CLUSTER)).err()
}

#[test]
fn everything_stays_after_a_claim_since_the_base() {
    assert_eq!(own_sweep(BASE_NUMBER).err(), Some(KeepReason::Claimed));
    assert!(own_sweep(BASE_NUMBER - 1).is_ok());
}

#[test]
fn an_id_stays_if_its_takeover_is_not_listed() {
    for listed in [&[][..], &[TAKEOVER_NUMBER - 1]] {
        assert_eq!(taken_over_sweep(listed).err(), Some(KeepReason::TakeoverNotListed));
    }
}

#[test]
fn an_id_stays_if_another_cluster_has_written_after_the_takeover() {
    let sweep = taken_over_sweep(&[TAKEOVER_NUMBER, TAKEOVER_NUMBER + 1]);
    assert_eq!(sweep.err(), Some(KeepReason::UsedByOtherCluster));
}

#[test]
fn catalogs_stay_from_the_base_or_the_takeover_on() {
    let own = own_sweep(0).unwrap();
    let taken_over = taken_over_sweep(&[1, TAKEOVER_NUMBER]).unwrap();

    for (sweep, first) in [(own, BASE_NUMBER), (taken_over, TAKEOVER_NUMBER)] {
        let check = |number| sweep.check_catalog(&catalog(number, 0));
        assert_eq!(check(first - 1), Ok(()));
        assert_eq!([check(first), check(first + 1)], [Err(KeepReason::RestorePoint); 2]);
    }
}

#[test]
fn a_name_that_no_broker_of_the_cluster_writes_stays() {
    for sweep in [own_sweep(0).unwrap(), taken_over_sweep(&[TAKEOVER_NUMBER]).unwrap()] {
        for name in [GARBAGE.under(CLUSTER) + ".copy", GARBAGE.under(Uuid([9; 16]))] {
            assert_eq!(sweep.candidate(&base(0).image, &name), Err(KeepReason::UnknownName));
        }
    }
}

#[test]
pub(super) fn an_object_of_a_later_generation_stays() {
    let later = ObjectName { generation: BASE_GENERATION + 1, ..GARBAGE };
    assert_eq!(reason_to_keep(later), Some(KeepReason::LaterGeneration));

    let decided = ObjectName { generation: BASE_GENERATION, catalog: BASE_NUMBER + 1, ..GARBAGE };
    assert_eq!(reason_to_keep(decided), None);

    let first_upload = own_sweep(0).unwrap().candidate(&image([]), &GARBAGE.under(CLUSTER));
    assert_eq!(first_upload, Err(KeepReason::LaterGeneration));
}

#[test]
pub(super) fn an_object_of_a_later_topic_stays() {
    let tp = TopicPartition { topic_id: TopicId(Uuid([2; 16])), partition: 0 };
    let later = ObjectName { tp, catalog: BASE_NUMBER, ..GARBAGE };
    assert_eq!(reason_to_keep(later), Some(KeepReason::LaterTopic));

    let deleted = ObjectName { catalog: BASE_NUMBER - 1, ..later };
    assert_eq!(reason_to_keep(deleted), None);
    assert_eq!(Reachable::new(&base(0).image, tp).check(&deleted), Ok(()));
}

#[test]
fn each_generation_is_a_candidate_after_a_takeover() {
    let sweep = taken_over_sweep(&[TAKEOVER_NUMBER]).unwrap();
    let later = ObjectName { generation: BASE_GENERATION + 1, ..GARBAGE };
    assert_eq!(sweep.candidate(&base(0).image, &later.under(CLUSTER)), Ok(later));
}

#[test]
fn the_objects_of_the_base_stay_from_its_log_start_on() {
    let base = base(1);
    let mut reachable = Reachable::new(&base.image, TP);
    reachable.expand(&base.newest_trailer);

    let decisions: Vec<_> = base.names.iter().map(|name| reachable.check(name)).collect();
    assert_eq!(decisions, [Ok(()), Err(KeepReason::Reached), Err(KeepReason::Reached)]);
}

#[test]
fn all_objects_stay_until_the_lists_are_read() {
    let base = base(0);
    let mut reachable = Reachable::new(&base.image, TP);
    assert_eq!(reachable.check(&GARBAGE), Err(KeepReason::UnreadList));

    reachable.expand(&base.newest_trailer);
    assert_eq!(reachable.check(&GARBAGE), Ok(()));
}

#[test]
pub(super) fn the_objects_of_a_restore_stay_until_a_base_has_it() {
    let restore = record::TopicRestore {
        topic_id: TopicId(Uuid([2; 16])).into(),
        origins: vec![TP.topic_id.into()],
        ..Default::default()
    };
    let restoring = image([Change::TopicRestore(Box::new(restore))]);
    let old_base = MetadataImage::default();
    assert_eq!(Sharing::new(&old_base, &restoring).check(&GARBAGE), Err(KeepReason::Restorable));
    assert_eq!(Sharing::new(&old_base, &image([])).check(&GARBAGE), Ok(()));
}
