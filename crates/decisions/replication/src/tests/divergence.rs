//! Tests of log comparison and truncation.

use chronik_types::Offset;

use super::follower::{epochs, log};
use crate::divergence::{LogComparison, compare, truncation_offset};

/// Subscribes until the logs agree. Returns the offsets to which the follower truncates its log. Each
/// epoch is given with its first offset.
fn truncations(
    leader: &[(i32, i64)],
    leader_end: i64,
    mut own: Vec<(i32, i64)>,
    end: i64,
) -> Vec<i64> {
    let mut follower = log(0, end, own.last().map_or(-1, |(epoch, _)| *epoch));
    let mut truncations = vec![];
    loop {
        let found = compare(Offset(0), Offset(leader_end), &epochs(leader, leader_end), &follower);
        let LogComparison::Diverges { epoch, end } = found else {
            assert_eq!(found, LogComparison::Prefix);
            return truncations;
        };
        let to = truncation_offset(&epochs(&own, follower.end.0), &follower, epoch, end);
        own.retain(|(_, start)| *start < to.0);
        follower = log(0, to.0, own.last().map_or(-1, |(epoch, _)| *epoch));
        truncations.push(to.0);
        assert!(truncations.len() < 10, "the logs do not converge: {truncations:?}");
    }
}

#[test]
fn follower_truncates_to_the_common_prefix() {
    // The follower's log is a prefix.
    assert_eq!(truncations(&[(1, 0), (3, 10)], 20, vec![(1, 0), (3, 10)], 15), [0; 0]);
    // The follower has records that the next leader did not have.
    assert_eq!(truncations(&[(1, 0), (3, 10)], 20, vec![(1, 0)], 14), [10]);
    // The leader does not have epoch 2, with and without records in it.
    assert_eq!(truncations(&[(1, 0), (3, 10)], 20, vec![(1, 0), (2, 8)], 14), [8]);
    assert_eq!(truncations(&[(1, 0), (3, 10)], 20, vec![(1, 0), (2, 10)], 10), [10]);
    // KIP-279: after several quick elections the logs have different epochs at their ends.
    let leader = [(1, 0), (3, 10), (6, 30)];
    assert_eq!(truncations(&leader, 40, vec![(1, 0), (2, 5), (4, 12), (5, 25)], 30), [12, 5]);
    // The logs have no epoch in common.
    let found = compare(Offset(0), Offset(9), &epochs(&[(2, 0)], 9), &log(0, 5, 1));
    assert_eq!(found, LogComparison::OutOfRange);
}

#[test]
fn log_that_cannot_be_compared_is_out_of_range() {
    let leader = epochs(&[(2, 50)], 80);
    let compare = |follower| compare(Offset(50), Offset(80), &leader, &follower);
    let out_of_range = LogComparison::OutOfRange;
    assert_eq!(compare(log(0, 40, 1)), out_of_range, "ends before the leader's log starts");
    assert_eq!(compare(log(60, 60, -1)), LogComparison::Prefix, "empty");
    assert_eq!(compare(log(90, 90, -1)), out_of_range, "empty, beyond the leader's end");
    assert_eq!(compare(log(0, 60, -1)), out_of_range, "records without an epoch");
}
