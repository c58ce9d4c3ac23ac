//! The limits of the audit log, and the texts of changes.

use chronik_types::Monotonic;

use super::*;

fn event(kind: Kind, action: &str) -> Event {
    Event {
        event: kind,
        principal: "User:a".to_owned(),
        address: None,
        action: action.to_owned(),
        outcome: None,
        detail: None,
    }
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
fn many_requests_do_not_hide_a_change() {
    let change =
        |action: &str, outcome| Event { outcome: Some(outcome), ..event(Kind::Change, action) };
    let mut state = State::default();
    for n in 0..10_000 {
        state.add(Timestamp(1), change(&format!("delete group {n}"), Outcome::Unchanged));
    }
    state.add(Timestamp(1), change("delete topic a", Outcome::Done));

    let written = lines(&mut state);
    assert_eq!(written.len(), EVENTS_MAX + 1);
    assert_eq!(written.last().unwrap().1, "delete topic a");
}

#[test]
fn the_records_of_a_long_list_name_each_object_once() {
    for length in [1, 9, 249, 990] {
        for count in [0, 1, 2, 700] {
            let names: Vec<_> = (0..count).map(|n| format!("{}{n}", "x".repeat(length))).collect();
            let actions = Change::new("delete topic", &names).descriptions();

            let lists = actions.iter().map(|action| action.strip_prefix("delete topic ").unwrap());
            assert!(lists.clone().all(|list| list.len() <= 1_000));
            assert_eq!(lists.flat_map(|list| list.split(',')).collect::<Vec<_>>(), names);
        }
    }
}

#[test]
fn an_event_has_the_user_and_claims_no_more_than_is_known() {
    let text = |codes: &[ErrorCode]| {
        let outcome = Outcome::of(codes.iter().map(|error| error.code()));
        Change::new("delete group", 1..=7).event("User:a", outcome).map(|event| event.text)
    };
    let done = "User:a requested to delete group 1, 2, 3, 4, 5 and 2 more.";
    assert_eq!(text(&[ErrorCode::None, ErrorCode::None]).unwrap(), done);
    assert!(text(&[ErrorCode::None, ErrorCode::NonEmptyGroup]).unwrap().ends_with("refused."));
    assert!(text(&[ErrorCode::None, ErrorCode::RequestTimedOut]).unwrap().ends_with("unknown."));
    assert_eq!(text(&[ErrorCode::NonEmptyGroup]), None);
    assert_eq!(text(&[]), None);
}

#[test]
fn a_routine_has_one_event_a_day() {
    let mut events = RoutineEvents::default();
    let at = |hour: u64| Monotonic::default().after(Duration::from_secs(hour * 3_600));
    let hours: Vec<u64> = (1..50).filter(|hour| events.admit(at(*hour), "a")).collect();
    assert_eq!(hours, [1, 25, 49]);
    assert!(events.admit(at(50), "b"));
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

#[test]
fn repeated_changes_keep_their_order_also_in_a_queue_full_of_denials() {
    let mut state = State::default();
    for _ in 0..2 * LINES_MAX {
        state.push(Timestamp(1), event(Kind::Denied, "read topic:a"), 1);
    }
    let actions = ["create topic a", "delete topic a", "create topic a", "delete topic a"];
    for action in actions {
        let change = Event { outcome: Some(Outcome::Done), ..event(Kind::Change, action) };
        state.add_change(Timestamp(1), change);
    }

    let changes = lines(&mut state).into_iter().filter(|line| line.0 == Kind::Change);
    assert_eq!(changes.map(|line| line.1).collect::<Vec<_>>(), actions);
}
