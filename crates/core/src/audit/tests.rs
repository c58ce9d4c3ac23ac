//! The limits of the audit log.

use super::*;

fn event(kind: Kind, action: &str) -> Event {
    Event { event: kind, principal: "User:a".to_owned(), address: None, action: action.to_owned() }
}

/// The kinds, actions and counts of all lines.
fn lines(state: &mut State) -> Vec<(Kind, String, u64)> {
    let lines = std::mem::take(&mut state.lines).into_iter();
    lines.map(|(_, event, count)| (event.event, event.action, count)).collect()
}

#[test]
fn equal_events_are_counted_once_in_a_period() {
    let mut state = State::default();
    for _ in 0..1_000 {
        state.add(Timestamp(1), event(Kind::Denied, "read topic:a"));
    }
    assert_eq!(lines(&mut state), [(Kind::Denied, "read topic:a".to_owned(), 1)]);
    state.end_period(Timestamp(2));
    assert_eq!(lines(&mut state), [(Kind::Denied, "read topic:a".to_owned(), 999)]);
    state.end_period(Timestamp(3));
    assert_eq!(lines(&mut state), []);
}

#[test]
fn a_hostile_client_can_neither_fill_the_log_nor_displace_changes() {
    let mut state = State::default();
    for n in 0..100_000 {
        state.add(Timestamp(1), event(Kind::Denied, &format!("read topic:{n}")));
    }
    state.add(Timestamp(1), event(Kind::Change, "delete topic a"));
    let written = lines(&mut state);
    assert_eq!(written.len(), EVENTS_MAX + 1);
    assert_eq!(written.last().unwrap(), &(Kind::Change, "delete topic a".to_owned(), 1));
    state.end_period(Timestamp(2));
    let dropped = u64::try_from(100_000 - EVENTS_MAX).unwrap();
    assert_eq!(lines(&mut state), [(Kind::Dropped, String::new(), dropped)]);
}

#[test]
fn lines_that_cannot_be_written_are_limited() {
    let mut state = State::default();
    for period in 0..100 {
        for n in 0..EVENTS_MAX {
            state.add(Timestamp(1), event(Kind::FailedLogin, &format!("{period} {n}")));
        }
        state.end_period(Timestamp(1));
    }
    assert!(state.lines.len() <= LINES_MAX + 100, "{}", state.lines.len());
}
