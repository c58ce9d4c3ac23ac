use crate::time::{parse_date, parse_timestamp, write_date, write_timestamp};

#[test]
fn dates_are_written_as_they_are_read() {
    for (days, date) in [
        (0, "1970-01-01"),
        (11_016, "2000-02-29"),
        (-719_528, "0000-01-01"),
        (2_932_896, "9999-12-31"),
    ] {
        let mut text = String::new();
        assert!(write_date(&mut text, days));
        assert_eq!(text, date);
        assert_eq!(parse_date(date), Some(days));
    }
    for days in (-719_528..=2_932_896).step_by(97).chain(10_000..12_000) {
        let mut text = String::new();
        assert!(write_date(&mut text, days));
        assert_eq!(parse_date(&text), Some(days), "{text}");
    }
    for days in [i64::MIN, -719_529, 2_932_897, i64::MAX] {
        assert!(!write_date(&mut String::new(), days), "{days}");
    }
    for invalid in [
        "1900-02-29",
        "2026-13-01",
        "2026-04-31",
        "2026-00-00",
        "26-01-01",
        "2026-1-1",
        "2026-01-00",
        "9999-99-99",
        "20260131",
        "+002026-01-31",
        "2026-01-31T00:00",
    ] {
        assert_eq!(parse_date(invalid), None, "{invalid}");
    }
}

#[test]
fn timestamps_need_a_zone() {
    let mut text = String::new();
    assert!(write_timestamp(&mut text, -1, 50_000_000, 3));
    assert_eq!(text, "1969-12-31T23:59:59.050");
    assert_eq!(parse_timestamp("1969-12-31T23:59:59.05Z"), Some((-1, 50_000_000)));
    assert_eq!(parse_timestamp("1970-01-01 01:30:00+01:30"), Some((0, 0)));
    assert_eq!(parse_timestamp("1970-01-01T00:00:00-01:00"), Some((3600, 0)));
    for time in
        ["00:00:00", "24:00:00Z", "00:00:60Z", "00:00:00.Z", "00:00:00.0123456789Z", "00:00Z"]
    {
        assert_eq!(parse_timestamp(&format!("1970-01-01T{time}")), None, "{time}");
    }
}
