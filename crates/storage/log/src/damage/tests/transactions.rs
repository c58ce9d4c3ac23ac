//! Tests of the results of transactions after a skip.

use chronik_protocol::batch::{
    BatchHeader, TransactionResult, assign_base_offset, batches, end_transaction_marker,
};
use chronik_types::Timestamp;

use super::*;
use crate::append::parse_marker;
use crate::damage::known_transactions::KnownTransactions;

fn skip_all(log: &mut DiskLog) -> Result<Vec<UnprovenTransaction>, RepairError> {
    let mut unproven = Vec::new();
    while let Some(first) = damage(log).first() {
        unproven.extend(repair_with(log, first, RepairScope::Skip, &[], |_| ())?);
    }
    Ok(unproven)
}

#[test]
fn a_skipped_marker_leaves_its_transaction_aborted_also_after_a_read_error() {
    let generated = (1..).map(generated).find(|log| !log.aborted.is_empty()).unwrap();
    let aborted = generated.aborted[0];
    let index = generated.batches.iter().position(|(h, _)| h.base_offset == aborted.last_offset);
    let mut log = replica(1, &generated, false);
    erase(&log, &generated, index.unwrap()..index.unwrap() + 1);
    let index = files(&log, ".txnindex").remove(0).0;
    log.disk.set_hook(move |call| match call.kind == DiskCallKind::Read && call.path == index {
        true => DiskFault::Fail(5),
        false => DiskFault::None,
    });
    assert!(matches!(skip_all(&mut log), Err(RepairError::UnreadableIndex(_))));
    log.disk.set_hook(|_| DiskFault::None);
    skip_all(&mut log).unwrap();
    let found = log.log.aborted_transactions(Offset::ZERO, log.log.end()).unwrap();
    assert!(found.contains(&aborted), "{found:?}");
}

/// Each batch of a transaction, with the result in the next marker of its producer.
fn results(content: &[u8]) -> Vec<(Offset, Option<TransactionResult>)> {
    let mut all: Vec<_> = batches(content).map(Result::unwrap).collect();
    all.retain(|(header, _)| header.attributes.is_transactional());
    let records = all
        .iter()
        .enumerate()
        .filter(|(_, (header, _))| !header.attributes.is_control() && header.record_count > 0);
    let results = records.map(|(index, (own, _))| {
        let mut later =
            all[index..].iter().filter(|(header, _)| header.producer_id == own.producer_id);
        (
            own.base_offset,
            later.find_map(|(header, batch)| Some(parse_marker(header, batch)?.result)),
        )
    });
    results.collect()
}

fn assert_skip_keeps_results(mut log: DiskLog, generated: &GeneratedLog, erased: Range<usize>) {
    let mut expected = results(&content(&log));
    let lost = offsets_of(generated, erased.clone());
    expected.retain(|(offset, _)| !lost.contains(&offset.0));
    erase(&log, generated, erased.clone());
    skip_all(&mut log).unwrap();
    assert_eq!(results(&content(&log)), expected, "batches {erased:?}");
}

#[test]
fn skipped_batches_change_the_result_of_no_transaction() {
    for seed in 1..4 {
        let generated = generated(seed);
        for erased in (0..BATCHES).flat_map(|at| [at..at + 1, at..BATCHES.min(at + 6)]) {
            assert_skip_keeps_results(replica(seed, &generated, false), &generated, erased);
        }
    }
}

#[test]
fn a_marker_is_written_again_if_batches_or_damage_follow_the_last_snapshot() {
    for (generated, count) in (1..8).flat_map(|seed| [1, 2].map(|count| (generated(seed), count))) {
        for at in (0..BATCHES - 1).filter(|at| generated.batches[*at].0.attributes.is_control()) {
            let mut log = DiskLog::open(SimDisk::new(1), 1_000, config(false)).unwrap();
            // A flush without a marker postpones its snapshot.
            log.fill(&generated, 0..at + 1);
            log.fill(&generated, at + 1..at + 2);
            assert_skip_keeps_results(restart(log, CrashKind::Process), &generated, at..at + count);
        }
    }
}

#[test]
fn after_the_producers_have_expired_a_skip_changes_no_result() {
    let mut count = 0;
    for seed in 1..12 {
        let mut generated = generated(seed);
        let mut markers = Vec::new();
        // A producer with an open transaction does not expire.
        while results(&Vec::from_iter(
            generated.batches.iter().flat_map(|(_, batch)| batch.to_vec()),
        ))
        .iter()
        .any(|(_, result)| result.is_none())
        {
            generated.batches.pop();
        }
        for (at, (header, _)) in generated.batches.iter().enumerate() {
            let log = replica(seed, &generated, false);
            log.log.lock().written.as_mut().unwrap().segments.snapshots.clear();
            assert_skip_keeps_results(log, &generated, at..at + 1);
            if header.attributes.is_control() {
                markers.push(at);
            }
        }
        for erased in markers.windows(2).chain([&markers[..]]) {
            let mut log = replica(seed, &generated, false);
            let expected = results(&content(&log));
            log.log.lock().written.as_mut().unwrap().segments.snapshots.clear();
            erased.iter().for_each(|at| erase(&log, &generated, *at..at + 1));
            skip_all(&mut log).unwrap();
            // A single batch between two damaged ones is lost too.
            assert!(
                results(&content(&log)).iter().all(|now| expected.contains(now)),
                "seed {seed}, batches {erased:?}"
            );
        }
        count += markers.len();
    }
    assert!(count > 20, "{count}");
}

#[test]
fn a_partial_repair_keeps_the_aborts_of_its_gaps_for_a_later_skip() {
    for seed in 1..8 {
        let generated = generated(seed);
        for at in (2..BATCHES - 2).filter(|at| generated.batches[*at].0.attributes.is_control()) {
            for own in [at - 2, at - 1, at + 1, at + 2] {
                let [mut a, b] = [1, 2].map(|seed| replica(seed, &generated, false));
                let expected = results(&content(&a));
                for (log, at) in [(&a, own), (&a, at), (&b, at)] {
                    erase(log, &generated, at..at + 1);
                }
                repair(&mut a, &[&b]).unwrap();
                let mut a = restart(a, CrashKind::Process);
                skip_all(&mut a).unwrap();
                assert_eq!(results(&content(&a)), expected, "seed {seed}, batches {at} and {own}");
            }
        }
    }
}

#[test]
fn the_indexes_of_several_missing_segments_keep_their_results() {
    for seed in 1..30 {
        let mut log = replica(seed, &generated(seed), false);
        let before = results(&content(&log));
        for (path, _) in &files(&log, ".log")[1..3] {
            log.disk.remove_file(path).unwrap();
        }
        log = restart(log, CrashKind::Process);
        skip_all(&mut log).unwrap();
        assert!(results(&content(&log)).iter().all(|now| before.contains(now)), "seed {seed}");
    }
}

#[test]
fn the_abort_of_a_later_transaction_without_records_does_not_replace_a_commit() {
    let all = generated(1);
    for (at, (header, batch)) in all.batches.iter().enumerate() {
        let Some(mut marker) = parse_marker(header, batch) else { continue };
        marker.result = TransactionResult::Abort;
        let mut abort = end_transaction_marker(
            marker,
            header.producer_id,
            header.producer_epoch,
            Timestamp(500),
        )
        .unwrap();
        assign_base_offset(&mut abort, header.next_offset(), header.leader_epoch);
        let mut generated = all.clone();
        generated.batches.splice(at + 1.., [(BatchHeader::of(&abort).unwrap(), abort.freeze())]);
        assert_skip_keeps_results(replica(1, &generated, false), &generated, at..at + 1);
    }
}

#[test]
fn a_partial_repair_of_missing_segments_keeps_their_aborts() {
    for seed in 1..12 {
        let generated = generated(seed);
        for at in (0..BATCHES).filter(|at| generated.batches[*at].0.attributes.is_control()) {
            let [mut a, b] = [1, 2].map(|seed| replica(seed, &generated, false));
            let expected = results(&content(&a));
            files(&a, ".log")[1..3].iter().for_each(|(path, _)| a.disk.remove_file(path).unwrap());
            erase(&b, &generated, at..at + 1);
            a = restart(a, CrashKind::Process);
            repair(&mut a, &[&b]).unwrap();
            skip_all(&mut a).unwrap();
            assert_eq!(results(&content(&a)), expected, "seed {seed}, batch {at}");
        }
    }
}

#[test]
fn with_damaged_indexes_and_snapshots_each_changed_result_is_reported() {
    let mut changes = 0;
    for seed in 0..400 {
        let generated = generated(seed);
        let rng = Rng::from_seed(!seed);
        let draw = |count: usize| (rng.u64() % count as u64) as usize;
        let mut log = replica(seed, &generated, false);
        let before = results(&content(&log));
        for (path, bytes) in [files(&log, ".txnindex"), files(&log, ".producers")].concat() {
            match draw(4) {
                0 => log.disk.remove_file(&path).unwrap(),
                1 => truncate(&log, &path, bytes / 2),
                // The first or the last offset of the first entry.
                2 if bytes > 25 => overwrite(&log, &path, [17, 25][draw(2)], &[draw(128) as u8]),
                _ => {}
            }
        }
        if draw(4) == 0 {
            log.log.lock().written.as_mut().unwrap().segments.snapshots.clear();
        }
        for at in [(); 3].map(|()| draw(BATCHES)) {
            erase(&log, &generated, at..BATCHES.min(at + 1 + draw(5)));
        }
        let unproven = skip_all(&mut log).unwrap();
        for (offset, _) in results(&content(&log)).iter().filter(|now| !before.contains(now)) {
            let (own, _) =
                generated.batches.iter().find(|(h, _)| h.base_offset == *offset).unwrap();
            let is_named = unproven
                .iter()
                .any(|it| it.producer_id == own.producer_id && it.offsets.contains(offset));
            assert!(is_named, "seed {seed}, offset {offset}: {unproven:?}");
            changes += 1;
        }
    }
    assert!(changes > 20, "{changes}");
}

/// Damages the batch with this base offset.
fn flip(log: &DiskLog, all: &[u8], offset: Offset) {
    let up_to =
        batches(all).map(Result::unwrap).take_while(|(header, _)| header.base_offset <= offset);
    let mut end: u64 = up_to.map(|(_, batch)| batch.len() as u64).sum();
    for (path, bytes) in files(log, ".log") {
        if end <= bytes {
            return log.disk.flip_bits(&path, end - 1, 1).unwrap();
        }
        end -= bytes;
    }
}

#[test]
fn in_a_compacted_log_a_skip_changes_no_result() {
    for seed in 1..40 {
        let (_, mut source, _) = compacted_pair(seed);
        let (_, mut log, _) = compacted_pair(seed);
        let all = content(&log);
        let expected = results(&all);
        for (header, _) in batches(&all).map(Result::unwrap) {
            // Only the source has the records of transactions, and no replica has their markers.
            flip(&log, &all, header.base_offset);
            if header.attributes.is_control()
                || (seed % 2 == 0 && !header.attributes.is_transactional())
            {
                flip(&source, &all, header.base_offset);
            }
        }
        source = restart(source, CrashKind::Process);
        while let Some(first) = damage(&log).first() {
            let mut repair = |scope| repair_with(&mut log, first, scope, &[&source], |_| ());
            repair(RepairScope::AnyCopy).or_else(|_| repair(RepairScope::Skip)).unwrap();
        }
        assert_eq!(results(&content(&log)), expected, "seed {seed}");
    }
}

#[test]
fn a_transaction_that_compaction_has_removed_needs_no_marker() {
    for seed in 1..40 {
        let (_, log, _) = compacted_pair(seed);
        let all = content(&log);
        let flushed = log.log.flushed().unwrap().unwrap();
        let remaining = Vec::from_iter(batches(&all).map(|batch| batch.unwrap().0));
        for extent in
            flushed.extents.iter().filter(|it| it.offsets.start < log.log.position().purged.end)
        {
            for (id, open) in KnownTransactions::load(&log.log, &flushed, extent).unwrap().at_start
            {
                let offsets = open.first_offset..extent.offsets.start;
                assert!(
                    remaining
                        .iter()
                        .any(|it| it.producer_id == id && offsets.contains(&it.base_offset)),
                    "seed {seed}"
                );
            }
        }
    }
}
