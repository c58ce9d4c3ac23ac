//! Truncations near a damaged batch header.

use super::*;

/// The last bytes of the base offset, the length, the leader epoch and the last offset delta, and the format version.
const HEADER_FIELDS: [u64; 5] = [7, 11, 15, 26, 16];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Order {
    DamageFirst,
    DamageFirstThenCrash,
    TruncationFirstThenCrash,
}

/// The file and the position of a batch.
fn place_of(log: &DiskLog, generated: &GeneratedLog, index: usize) -> (PathBuf, u64) {
    let mut at: u64 = generated.batches[..index].iter().map(|(_, batch)| batch.len() as u64).sum();
    for (path, bytes) in files(log, ".log") {
        if at < bytes {
            return (path, at);
        }
        at -= bytes;
    }
    panic!("no segment has the batch {index}");
}

#[test]
fn a_log_is_truncated_at_the_same_offset_and_repaired_whatever_header_is_damaged() {
    let orders = [Order::DamageFirst, Order::DamageFirstThenCrash, Order::TruncationFirstThenCrash];
    let generated = generated(1);
    let source = replica(1, &generated, false);
    for seed in 0..150 {
        let rng = Rng::from_seed(seed);
        let kept = 3 + rng.below(BATCHES as u64 - 4) as usize;
        let damaged = kept - rng.below(3) as usize;
        let field = HEADER_FIELDS[seed as usize % HEADER_FIELDS.len()];
        let order = orders[seed as usize % orders.len()];
        let case = format!("seed {seed}: byte {field} of batch {damaged}, {kept} stay, {order:?}");

        let mut log = replica(1, &generated, false);
        let (path, at) = place_of(&log, &generated, damaged);
        let bit = 1 << rng.below(4);
        let flip = |log: &DiskLog| log.disk.flip_bits(&path, at + field, bit).unwrap();
        let end = generated.batches[kept].0.base_offset;

        if order != Order::TruncationFirstThenCrash {
            flip(&log);
        }
        log.log.truncate(end).unwrap_or_else(|error| panic!("{case}: {error}"));
        log.sync_journal();
        if order == Order::TruncationFirstThenCrash {
            flip(&log);
        }
        if order != Order::DamageFirst {
            let restarted = log.crash_with(CrashKind::Process, true);
            log = restarted.unwrap_or_else(|error| panic!("{case}: {error}"));
        }

        // The intact batches below the truncation can be the only copy.
        assert_eq!(log.log.end(), end, "{case}");
        let lost = offsets_of(&generated, damaged..kept.min(damaged + 1));
        assert_eq!(damaged_offsets(&log), lost, "{case}");

        repair(&mut log, &[&source]).unwrap();
        log.fill(&generated, kept..BATCHES);
        assert_content(&restart(log, CrashKind::PowerCut), &generated, &case);
    }
}

#[test]
fn a_crash_after_a_truncation_leaves_a_log_with_a_wrong_last_offset_openable() {
    const LAST_OFFSET_DELTA_AT: u64 = 23;
    const KEPT: usize = 40;
    let generated = generated(1);
    let source = replica(1, &generated, false);
    let mut log = replica(1, &generated, false);
    let (path, at) = place_of(&log, &generated, KEPT - 1);

    log.log.truncate(generated.batches[KEPT].0.base_offset).unwrap();
    log.sync_journal();
    overwrite(&log, &path, at + LAST_OFFSET_DELTA_AT, &1_000_i32.to_be_bytes());
    let mut log = restart(log, CrashKind::Process);

    repair(&mut log, &[&source]).unwrap();
    log.fill(&generated, KEPT..BATCHES);
    assert_content(&log, &generated, "");
}
