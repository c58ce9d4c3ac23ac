//! Tests of share sessions.

use chronik_types::ErrorCode::{
    InvalidRequest, InvalidShareSessionEpoch, ShareSessionLimitReached, ShareSessionNotFound,
};
use chronik_types::TopicId;

use super::*;

fn tp(partition: i32) -> TopicPartition {
    TopicPartition { topic_id: TopicId::default(), partition }
}

fn request(member: &str, epoch: i32) -> SessionRequest<'_> {
    SessionRequest { group: "g", member, epoch }
}

fn open(sessions: &mut ShareSessions, member: &str, connection: u64) -> SessionHandle {
    let update = SessionUpdate { connection, added: &[tp(0)], ..Default::default() };
    sessions.begin_fetch(request(member, 0), update).unwrap().0
}

#[test]
fn both_apis_continue_one_sequence_of_epochs() {
    let mut sessions = ShareSessions::new(10);
    let none = SessionUpdate::default();
    assert_eq!(sessions.begin_fetch(request("a", 1), none), Err(ShareSessionNotFound));
    assert_eq!(sessions.begin_fetch(request("a", -1), none), Err(ShareSessionNotFound));
    let acknowledging = SessionUpdate { has_acknowledgements: true, ..none };
    assert_eq!(sessions.begin_fetch(request("a", 0), acknowledging), Err(InvalidRequest));
    let handle = open(&mut sessions, "a", 1);
    for epoch in [0, 2, -2] {
        assert_eq!(sessions.begin_acknowledge(request("a", epoch)), Err(InvalidShareSessionEpoch));
    }
    assert_eq!(sessions.begin_acknowledge(request("a", 1)), Ok(handle.clone()));
    assert_eq!(sessions.begin_fetch(request("a", 1), none), Err(InvalidShareSessionEpoch));
    assert!(sessions.begin_fetch(request("a", 2), none).is_ok());
    sessions.find(request("a", 0)).unwrap().epoch = i32::MAX;
    assert!(sessions.begin_acknowledge(request("a", i32::MAX)).is_ok());
    assert!(sessions.begin_acknowledge(request("a", 1)).is_ok());
    assert_eq!(sessions.begin_fetch(request("a", -1), none), Ok((handle.clone(), vec![])));
    assert_eq!(sessions.close(&handle).unwrap().partitions, [tp(0)]);
    assert!(!sessions.has_group("g"));
}

#[test]
fn partitions_are_added_forgotten_and_take_turns() {
    let mut sessions = ShareSessions::new(10);
    let handle = open(&mut sessions, "a", 1);
    sessions.confirm(&handle, &[SessionPartition { tp: tp(0), is_confirmed: true }]);
    let mut fetch = |epoch, added: &[_], forgotten: &[_]| {
        let update = SessionUpdate { added, forgotten, ..Default::default() };
        let (_, partitions) = sessions.begin_fetch(request("a", epoch), update).unwrap();
        partitions.iter().map(|part| (part.tp.partition, part.is_confirmed)).collect::<Vec<_>>()
    };
    assert_eq!(fetch(1, &[tp(0), tp(1), tp(2)], &[]), [(1, false), (2, false), (0, true)]);
    assert_eq!(fetch(2, &[], &[]), [(2, false), (0, true), (1, false)]);
    assert_eq!(fetch(3, &[tp(1)], &[tp(1), tp(2), tp(9)]), [(0, true)]);
}

#[test]
pub(crate) fn the_end_of_an_older_connection_does_not_close_the_new_session() {
    let mut sessions = ShareSessions::new(10);
    let old = open(&mut sessions, "a", 1);
    let new = open(&mut sessions, "a", 2);
    assert!(!sessions.is_open(&old) && sessions.close(&old).is_none());
    assert_eq!(sessions.close_connection(1), []);
    assert!(sessions.is_open(&new));
    open(&mut sessions, "b", 2);
    assert_eq!(sessions.close_connection(2).len(), 2);
    assert_eq!((sessions.usage(), sessions.partitions), ((0, 10), 0));
}

#[test]
fn the_numbers_of_sessions_and_partitions_are_limited() {
    let mut sessions = ShareSessions::new(1);
    open(&mut sessions, "a", 1);
    let refused = sessions.begin_fetch(request("b", 0), SessionUpdate::default());
    assert_eq!(refused, Err(ShareSessionLimitReached));
    open(&mut sessions, "a", 2);
    let added: Vec<_> = (1..).map(tp).take(SESSION_PARTITIONS_MAX).collect();
    let update = SessionUpdate { added: &added, ..Default::default() };
    assert_eq!(sessions.begin_fetch(request("a", 1), update), Err(ShareSessionLimitReached));
    assert_eq!((sessions.usage(), sessions.partitions), ((0, 1), 0));
}
