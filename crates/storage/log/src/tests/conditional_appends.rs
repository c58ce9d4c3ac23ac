//! Tests of conditional appends.

use chronik_env::SimDisk;
use chronik_journal::WriteClass;
use chronik_protocol::batch::{BatchBuilder, BatchHeader};
use chronik_protocol::validate::ValidBatch;
use chronik_types::{LeaderEpoch, Offset, Timestamp};

use super::flushing::TestStorage;
use crate::{AppendError, AppendOrigin};

/// Whether the leader of `epoch` appends a record on this condition.
fn appends(test: &TestStorage, epoch: i32, (end, last_epoch): (i64, i32)) -> bool {
    let mut builder = BatchBuilder::new();
    builder.append(Timestamp(1), None, Some(b"value"), &[]).unwrap();
    let batch = builder.build().unwrap();
    let mut permit = test.storage.try_admit(WriteClass::Client, batch.len()).unwrap();
    let header = BatchHeader::of(&batch).unwrap();
    let max_timestamp = Timestamp(1);
    let batch = ValidBatch { batch, header, max_timestamp, offset_of_max_timestamp_delta: 0 };
    let origin =
        AppendOrigin::Conditional { end: Offset(end), last_epoch: LeaderEpoch(last_epoch) };
    match test.log.append_as_leader(&mut permit, batch, LeaderEpoch(epoch), origin) {
        Ok(_) => true,
        Err(AppendError::ConditionFailed) => false,
        Err(other) => panic!("{other}"),
    }
}

#[test]
fn the_log_must_end_at_the_offset_with_a_record_of_the_epoch() {
    let test = TestStorage::open(SimDisk::new(1));
    assert!(!appends(&test, 1, (1, 1)));
    assert!(appends(&test, 1, (0, -1)));
    assert!(!appends(&test, 1, (0, -1)));
    // An epoch without records does not count.
    test.log.begin_epoch(LeaderEpoch(3)).unwrap();
    assert!(!appends(&test, 3, (1, 2)) && !appends(&test, 3, (1, 3)));
    assert!(appends(&test, 3, (1, 1)));
    assert!(appends(&test, 3, (2, 3)));
    assert_eq!(test.log.end(), Offset(3));
}
