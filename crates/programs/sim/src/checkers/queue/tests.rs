//! Histories of one record that the checker of share groups accepts and rejects.

use super::AcknowledgeType::{Accept, Gap, Reject, Release, Renew};
use super::{AcknowledgeType, Exchange, Queue, RecordId, Rules};
use crate::checkers::assert_violation;

const RECORD: RecordId<char> = ('p', 7);
const PLAIN: Rules = Rules { delivery_limit: 3, has_dead_letters: false };
const DEAD_LETTERS: Rules = Rules { has_dead_letters: true, ..PLAIN };

/// A request that takes 2 ms. Node `n` leads in epoch `n`.
fn at(sent: u64, node: u64) -> Exchange {
    let epoch = node as i32;
    Exchange { node, sent, received: sent + 2, epoch_before: epoch, epoch_after: epoch }
}

/// A record that node 2 has delivered, and whose acknowledgement it has confirmed at 22.
fn acknowledged(acknowledgement: AcknowledgeType, count: i16) -> Queue<char> {
    let mut queue = Queue::default();
    queue.begin_fetch('p');
    let id = queue.deliver(RECORD, at(10, 2), count);
    queue.end_fetch('p');
    queue.acknowledge(id, acknowledgement);
    queue.confirm(id, at(20, 2));
    queue
}

#[test]
fn a_record_has_one_owner_in_each_leader_epoch() {
    let check = |second: Exchange, locked_until| {
        let mut queue = Queue::default();
        let id = queue.deliver(RECORD, at(10, 1), 1);
        queue.keep_lock(id, 50);
        let id = queue.deliver(RECORD, second, 2);
        queue.keep_lock(id, locked_until);
        queue.check(PLAIN, [])
    };
    assert_violation(check(at(30, 1), 90), "record p 7 had two owners at 32");
    check(at(50, 1), 90).unwrap();
    check(at(30, 2), 90).unwrap();
    check(Exchange { epoch_after: 3, ..at(30, 1) }, 90).unwrap();
    // The response was delayed until its lock had expired.
    check(Exchange { sent: 1, ..at(30, 1) }, 20).unwrap();
}

#[test]
fn a_lock_lasts_until_it_expires_or_the_leader_changes() {
    let check = |refusal, next_fetch| {
        let mut queue = Queue::default();
        let id = queue.deliver(RECORD, at(10, 1), 1);
        queue.refuse(&[(id, 100)], refusal);
        queue.deliver(('p', 8), next_fetch, 1);
        queue.check(PLAIN, [])
    };
    assert_violation(check(at(20, 1), at(200, 1)), "record p 7 had lost its lock at 22");
    check(at(99, 1), at(200, 1)).unwrap();
    check(Exchange { epoch_after: 2, ..at(20, 1) }, at(200, 1)).unwrap();
    // The leader was fenced before its metadata has shown this.
    check(at(20, 1), at(200, 2)).unwrap();
}

#[test]
fn a_completed_record_returns_only_from_a_former_leader() {
    for acknowledgement in [Accept, Reject] {
        let check = |fetch| {
            let mut queue = acknowledged(acknowledgement, 1);
            queue.deliver(RECORD, fetch, 1);
            queue.check(PLAIN, [RECORD])
        };
        assert_violation(check(at(30, 2)), "confirmed at 22");
        assert_violation(check(at(30, 3)), "confirmed at 22");
        check(at(30, 1)).unwrap();
        check(at(19, 2)).unwrap();
        // A leader cannot write after its successor has begun to deliver.
        assert_violation(check(at(15, 3)), "confirmed at 22");
    }
}

#[test]
fn the_refusal_of_a_repeated_acknowledgement_says_nothing_about_the_first() {
    let check = |is_repeated| {
        let mut queue = Queue::default();
        let id = queue.deliver(RECORD, at(10, 1), 1);
        queue.acknowledge(id, Accept);
        if is_repeated {
            queue.repeat(id);
        }
        queue.refuse(&[(id, 0)], at(20, 1));
        queue.check(PLAIN, [RECORD])
    };
    check(true).unwrap();
    assert_violation(check(false), "skipped after 1 attempts");
}

#[test]
fn the_delivery_count_grows_up_to_its_limit() {
    let check = |count| {
        let mut queue = acknowledged(Release, 2);
        queue.deliver(RECORD, at(30, 3), count);
        queue.check(PLAIN, [])
    };
    assert_violation(check(2), "after the release of attempt 2");
    check(3).unwrap();
    assert_violation(check(4), "has the delivery count 4");
}

#[test]
fn no_record_is_skipped() {
    assert_violation(Queue::default().check(PLAIN, [RECORD]), "skipped after 0 attempts");
    for acknowledgement in [Gap, Release, Renew] {
        assert_violation(acknowledged(acknowledgement, 2).check(PLAIN, [RECORD]), "skipped");
    }
    acknowledged(Release, 3).check(PLAIN, [RECORD]).unwrap();
}

#[test]
fn a_fetch_without_a_response_can_use_up_an_attempt() {
    let mut queue = acknowledged(Release, 2);
    queue.begin_fetch('p');
    queue.check(PLAIN, [RECORD]).unwrap();
}

#[test]
fn every_dead_letter_arrives() {
    for (acknowledgement, count) in [(Reject, 1), (Release, 3)] {
        let mut queue = acknowledged(acknowledgement, count);
        assert_violation(queue.check(DEAD_LETTERS, [RECORD]), "has no dead letter");
        queue.add_dead_letter(RECORD, count);
        queue.check(DEAD_LETTERS, [RECORD]).unwrap();
    }
}

#[test]
fn a_record_with_attempts_left_has_no_dead_letter() {
    let mut queue = acknowledged(Release, 1);
    queue.add_dead_letter(RECORD, 1);
    assert_violation(queue.check(DEAD_LETTERS, [RECORD]), "was not rejected");
}
