//! Tests of format 2, and of the lists of a tier that has lost objects.

use chronik_protocol::batch::{
    EndTransactionMarker, TransactionResult, assign_base_offset, end_transaction_marker,
};
use chronik_types::{LeaderEpoch, ProducerEpoch, ProducerId};

use super::*;

/// The objects of a tier with one record each, by offset.
struct Tier {
    pointer: TierPointer,
    objects: BTreeMap<u64, (TierObject, Trailer, Bytes)>,
}

impl Tier {
    /// Each pointer adds this many objects.
    fn new(pointers: &[usize]) -> Self {
        let mut tier = Self {
            pointer: TierPointer::empty(TP, TierKind::Tiered, 0, 0),
            objects: BTreeMap::new(),
        };
        for (count, generation) in pointers.iter().zip(1..) {
            for _ in 0..*count {
                let new = tier.next(generation, tier.pointer.end as u64);
                tier.pointer = with_object(&tier.pointer, new.0, 0);
                tier.objects.insert(new.0.random, new);
            }
        }
        tier
    }

    fn next(&self, generation: u64, random: u64) -> (TierObject, Trailer, Bytes) {
        let earlier = self
            .pointer
            .newest
            .map(|last| earlier_after(&last, &self.objects[&last.random].1, 0, SIZES));
        let (new, trailer, bytes) = object(self.pointer.end, 1, earlier.unwrap_or_default());
        (TierObject { generation, random, ..new }, trailer, bytes)
    }

    fn survivors(&self, lost: TierObject) -> Vec<TierObject> {
        let identify = |(object, _, bytes): &(TierObject, Trailer, Bytes)| {
            let size = bytes.len() as u64;
            let start = Trailer::locate(size, &bytes[Trailer::footer(size).start as usize..])
                .unwrap()
                .start;
            let named = TierObject {
                cluster_id: object.cluster_id,
                generation: object.generation,
                catalog: object.catalog,
                random: object.random,
                ..Default::default()
            };
            Trailer::identify(named, start, &bytes[start as usize..]).unwrap()
        };
        self.objects
            .values()
            .filter(|(object, ..)| object.generation <= lost.generation)
            .map(identify)
            .collect()
    }

    /// The name of the readable object of each offset.
    fn read(&self, from: i64) -> BTreeMap<i64, u64> {
        let mut objects = Objects::new(&self.pointer, from);
        let mut found = BTreeMap::new();
        let mut next = from;
        while let Some(first) = objects.first() {
            match self.objects.get(&first.random) {
                Some((_, trailer, _)) if first.is_list => objects.expand(trailer),
                None if first.is_list => {
                    if objects.recover(&self.survivors(first)) == Recovered::Nothing {
                        objects.flatten();
                    }
                }
                stored => {
                    assert!(first.first <= next && next < first.end, "{first:?} at {next}");
                    found.extend(stored.map(|_| (first.first, first.random)));
                    next = first.end;
                    objects.skip();
                }
            }
        }
        assert_eq!(next, self.pointer.end.max(from));
        found
    }
}

proptest! {
    #[test]
    fn a_lost_object_costs_only_its_own_records(
        pointers in prop::collection::vec(1..4usize, 1..15),
        lost in prop::collection::btree_set(0..30u64, 0..12),
        from in 0..10i64,
    ) {
        let mut tier = Tier::new(&pointers);
        tier.objects.retain(|offset, _| !lost.contains(offset));
        let expected = tier.objects.keys().map(|offset| (*offset as i64, *offset)).filter(|(offset, _)| *offset >= from);
        prop_assert_eq!(tier.read(from), expected.collect::<BTreeMap<_, _>>());
    }
}

#[test]
fn the_object_of_a_failed_upload_does_not_replace_the_newest_one() {
    let mut tier = Tier::new(&[1, 1]);
    let failed = tier.next(3, 77);
    let newest = tier.next(3, 2);
    tier.objects.insert(77, failed);
    tier.pointer = with_object(&tier.pointer, newest.0, 0);
    assert_eq!(tier.read(0), [(0, 0), (1, 1)].into());
}

#[test]
fn a_list_without_records_leads_to_all_objects_and_uploads_continue_after_it() {
    let mut tier = Tier::new(&[3, 3, 3]);
    let whole = Objects::new(&tier.pointer, 0).first().unwrap();
    let entries = [slice(&whole, 0..2), clip(&tier.objects[&2].0, 0..9), slice(&whole, 3..9)]
        .into_iter()
        .flatten()
        .collect();
    let named =
        TierObject { cluster_id: CLUSTER.into(), generation: 4, random: 99, ..Default::default() };
    let (list, trailer, chunks) =
        ObjectBuilder::new(9).finish(named, Vec::new(), entries, Vec::new());
    chronik_golden::check("tier/object-2", "list", &chunks.concat());
    assert_eq!(Trailer::read(&list, &chunks.concat()).as_ref(), Ok(&trailer));
    tier.objects.insert(99, (list, trailer, chunks.concat().into()));
    tier.pointer.newest = Some(list);
    for offset in 9..20 {
        assert_eq!(tier.read(0), (0..offset).map(|offset| (offset as i64, offset)).collect());
        let new = tier.next(offset, offset);
        tier.pointer = with_object(&tier.pointer, new.0, 0);
        tier.objects.insert(offset, new);
    }
}

#[test]
fn a_trailer_has_the_transactions_whose_markers_follow() {
    let mut builder = ObjectBuilder::new(0);
    for producer in [1, 2, 3] {
        let batch = BatchBuilder::new().base_offset(Offset(producer - 1));
        let mut batch = batch.producer(ProducerId(producer), ProducerEpoch(7), 0).transactional();
        batch.append(Timestamp(1), None, Some(b"value"), &[]).unwrap();
        builder.push(batch.build().unwrap().freeze());
    }
    for producer in [3, 4] {
        let marker =
            EndTransactionMarker { result: TransactionResult::Commit, coordinator_epoch: 0 };
        let mut batch =
            end_transaction_marker(marker, ProducerId(producer), ProducerEpoch(7), Timestamp(1))
                .unwrap();
        assign_base_offset(&mut batch, Offset(producer), LeaderEpoch::ZERO);
        builder.push(batch.freeze());
    }
    let open =
        |producer_id, last, is_aborted| OpenTransaction { producer_id, epoch: 7, last, is_aborted };
    let before = vec![open(4, -2, false), open(5, -1, true)];
    let aborted = vec![Aborted { producer_id: 2, first: 1, last: 9 }];
    let (_, trailer, chunks) = builder.finish(TierObject::default(), aborted, Vec::new(), before);
    assert_eq!(trailer.open, [open(1, 0, false), open(2, 1, true), open(5, -1, true)]);
    chronik_golden::check("tier/object-2", "transactions", &chunks.concat());
}

#[test]
fn a_lost_abort_keeps_its_offset_and_commits_take_the_free_ones() {
    let open = [(1, false), (2, true), (3, true), (4, false)].map(|(producer_id, is_aborted)| {
        OpenTransaction { producer_id, epoch: 7, last: 0, is_aborted }
    });
    let aborted =
        [(2, 10), (3, 20)].map(|(producer_id, last)| Aborted { producer_id, first: 0, last });
    let markers = lost_markers(10..20, &open, &aborted).into_iter();
    let markers = markers.map(|(offset, one)| (offset, one.producer_id, one.epoch, one.is_aborted));
    assert_eq!(Vec::from_iter(markers), [(10, 2, 7, true), (11, 1, 7, false), (12, 4, 7, false)]);
}

#[test]
fn after_a_restore_the_records_of_the_old_cluster_end_with_its_catalog() {
    let mut tier = Tier::new(&[1, 1]);
    tier.pointer.restored.extend(tier.pointer.list());
    let later = tier.next(3, 77);
    tier.objects.insert(77, later);
    // The new cluster loses its two objects.
    let cluster_id = Uuid([9; 16]).into();
    let newest =
        TierObject { cluster_id, generation: 4, random: 3, first: 3, end: 4, ..tier.objects[&1].0 };
    tier.pointer = with_object(&tier.pointer, newest, 0);
    assert_eq!(tier.read(0), [(0, 0), (1, 1)].into());
}

#[test]
fn the_object_of_a_repair_is_found_without_any_list() {
    let mut tier = Tier::new(&[1, 1, 1, 1, 1]);
    let (new, trailer, bytes) = object(1, 1, vec![tier.objects[&0].0]);
    tier.objects.insert(77, (TierObject { generation: 6, random: 77, ..new }, trailer, bytes));
    tier.objects.remove(&1);
    tier.pointer = with_object(&tier.pointer, tier.next(7, 5).0, 0);
    assert_eq!(tier.read(0), [(0, 0), (1, 77), (2, 2), (3, 3), (4, 4)].into());
}

#[test]
fn the_history_that_a_claim_has_given_up_does_not_replace_the_own_one() {
    let mut tier = Tier::new(&[1]);
    for (catalog, random) in [(5, 77), (9, 1), (5, 78)] {
        let (new, trailer, bytes) = tier.next(2, random);
        tier.objects.insert(random, (TierObject { catalog, ..new }, trailer, bytes));
    }
    tier.pointer = with_object(&tier.pointer, tier.objects[&1].0, 0);
    tier.pointer = with_object(&tier.pointer, tier.next(3, 2).0, 0);
    assert_eq!(tier.read(0), [(0, 0), (1, 1)].into());
}
