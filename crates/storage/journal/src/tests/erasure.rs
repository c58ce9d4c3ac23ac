//! Tests of the erasure: no file keeps a batch from before it.

use bytes::Bytes;
use chronik_env::{CrashKind, Disk};

use super::harness::{TestJournal, append, batch};
use crate::{Erasure, FlushRecord, JournalRecord, LogId, StepOutcome};

const SECRET: &[u8] = b"ann@example.com";

impl TestJournal {
    fn files_with_secret(&self) -> usize {
        let entries = self.disk.read_dir(&self.options.dir).unwrap();
        let contents = entries
            .iter()
            .map(|entry| self.disk.read(&self.options.dir.join(&entry.name), u64::MAX));
        contents
            .filter(|bytes| bytes.as_ref().unwrap().windows(SECRET.len()).any(|at| at == SECRET))
            .count()
    }

    fn write(&mut self, log: LogId, batch: Bytes) {
        self.submit(log, vec![append(0, batch)]);
        self.step();
    }

    fn flush(&mut self, log: LogId) {
        let lsn = self.reports.lock().groups.last().unwrap().lsn;
        self.submit(
            log,
            vec![JournalRecord::Flushed(FlushRecord { lsn, ..FlushRecord::default() })],
        );
        self.step();
    }

    /// Runs the writer until it is idle.
    fn continue_erasure(&mut self) -> Erasure {
        while self.writer.step() == StepOutcome::Durable {}
        self.journal().continue_erasure().unwrap()
    }
}

#[test]
fn a_quiet_journal_keeps_a_record_until_its_log_is_flushed_and_no_longer() {
    let mut test = TestJournal::new(1);
    let log = test.new_log();
    test.write(log, SECRET.into());

    test.journal().request_erasure();
    assert_eq!(test.continue_erasure(), Erasure::NeedsFlush);
    assert_eq!(test.files_with_secret(), 1);

    test.flush(log);
    assert_eq!(test.continue_erasure(), Erasure::Done);
    let recovered = test.reopen(CrashKind::PowerCut);
    assert_eq!(test.files_with_secret(), 0);
    assert!(recovered.logs[&log].flushed.is_some());
}

#[test]
fn bytes_behind_the_last_group_of_a_recycled_file_are_erased() {
    let mut test = TestJournal::new(2);
    let log = test.new_log();
    test.write(log, [&[0; 56 << 10], SECRET].concat().into());
    for _ in 0..20 {
        test.flush(log);
        test.write(log, batch(0, 35 << 10));
    }
    test.flush(log);
    assert!(test.journal().stats().files_recycled > 10);
    assert_eq!(test.files_with_secret(), 1, "no later use of the file has reached its end");

    test.journal().request_erasure();
    assert_eq!(test.continue_erasure(), Erasure::Done);
    assert_eq!(test.files_with_secret(), 0);
}

#[test]
fn files_of_an_earlier_run_are_erased_once() {
    let mut test = TestJournal::new(3);
    let log = test.new_log();
    test.write(log, SECRET.into());
    test.submit(log, vec![JournalRecord::Drop]);
    test.step();
    test.reopen(CrashKind::PowerCut);

    test.journal().request_erasure();
    assert_eq!(test.continue_erasure(), Erasure::Done);
    assert_eq!(test.files_with_secret(), 0);

    let begun = test.journal().stats().files_begun;
    test.journal().request_erasure();
    assert_eq!(test.continue_erasure(), Erasure::Done);
    assert_eq!(test.journal().stats().files_begun, begun, "an idle journal writes nothing");
}
