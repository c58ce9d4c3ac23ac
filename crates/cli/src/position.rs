//! Positions on the command line: offsets, distances and times.

use std::str::FromStr;

use chronik_types::Timestamp;
use jiff::{SignedDuration, civil, tz::TimeZone};

use crate::units::parse_duration;

/// A position in a partition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Place {
    /// `start`: the first record.
    Start,
    /// `end`: after the last record.
    End,
    /// `1042`: an offset.
    Offset(i64),
    /// `-100`: this number of records before the reference position.
    Back(i64),
    /// `+100`: this number of records after the reference position.
    Forward(i64),
    /// The first record at or after a time.
    Time(Moment),
}

/// A time. Without time zone, that of this machine applies.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Moment {
    /// `15m`: this long ago.
    Ago(std::time::Duration),
    /// `14:05`: the last time when the clock showed this.
    Clock(civil::Time),
    /// `2026-01-31` or `2026-01-31T08:00`.
    Local(civil::DateTime),
    /// `2026-01-31T08:00Z`.
    Exact(jiff::Timestamp),
}

impl FromStr for Place {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let number = |digits: &str| digits.parse::<i64>().ok().filter(|number| *number >= 0);
        let place = match text {
            "start" | "beginning" | "earliest" => Some(Self::Start),
            "end" | "latest" => Some(Self::End),
            _ => match text.split_at_checked(1) {
                Some(("-", digits)) => number(digits).map(Self::Back),
                Some(("+", digits)) => number(digits).map(Self::Forward),
                _ => number(text).map(Self::Offset),
            },
        };
        place.or_else(|| Moment::parse(text).map(Self::Time)).ok_or_else(|| {
            "expected start, end, an offset, -100, or a time such as 15m, 14:05 or 2026-01-31T08:00Z"
                .to_owned()
        })
    }
}

impl FromStr for Moment {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        Self::parse(text).ok_or("expected a time such as 15m, 14:05 or 2026-01-31T08:00Z")
    }
}

impl Moment {
    fn parse(text: &str) -> Option<Self> {
        let ago = parse_duration(text).ok().map(Self::Ago);
        let exact = || text.parse().ok().map(Self::Exact);
        // A date and time without zone would also be parsed as a time.
        let local = || text.parse().ok().map(Self::Local);
        let date = || text.parse::<civil::Date>().ok().map(|date| Self::Local(date.into()));
        let clock = || text.parse().ok().map(Self::Clock);
        ago.or_else(exact).or_else(local).or_else(date).or_else(clock)
    }

    /// The time in milliseconds since the Unix epoch.
    #[must_use]
    pub fn resolve(&self, now: Timestamp) -> Timestamp {
        self.resolve_in(now, &TimeZone::system())
    }

    fn resolve_in(&self, now: Timestamp, zone: &TimeZone) -> Timestamp {
        let now_exact = exact(now);
        let resolved = match self {
            Self::Ago(duration) => {
                let duration = SignedDuration::try_from(*duration).unwrap_or(SignedDuration::MAX);
                now_exact.checked_sub(duration).ok()
            }
            Self::Clock(time) => {
                let today = now_exact.to_zoned_datetime(zone.clone()).date();
                let of = |date: civil::Date| {
                    date.to_datetime(*time)
                        .to_zoned_datetime(zone.clone())
                        .ok()
                        .map(|time| time.timestamp())
                };
                let yesterday = || today.yesterday().ok().and_then(of);
                of(today).filter(|time| *time <= now_exact).or_else(yesterday)
            }
            Self::Local(time) => {
                time.to_zoned_datetime(zone.clone()).ok().map(|time| time.timestamp())
            }
            Self::Exact(time) => Some(*time),
        };
        resolved.map_or(Timestamp(0), |time| Timestamp(time.as_millisecond()))
    }
}

fn exact(time: Timestamp) -> jiff::Timestamp {
    jiff::Timestamp::from_millisecond(time.0).unwrap_or(jiff::Timestamp::UNIX_EPOCH)
}

/// Formats times in the time zone of this machine: the time of day and its zone, with the date if it is not
/// today.
pub(crate) struct TimeFormat {
    zone: TimeZone,
    today: civil::Date,
}

impl TimeFormat {
    pub fn new(now: Timestamp) -> Self {
        let zone = TimeZone::system();
        Self { today: exact(now).to_zoned_datetime(zone.clone()).date(), zone }
    }

    /// The name of the time zone, such as `UTC+01`.
    fn zone(&self, time: Timestamp) -> String {
        match self.zone.to_offset(exact(time)) {
            offset if offset.is_zero() => "UTC".to_owned(),
            offset => format!("UTC{offset}"),
        }
    }

    pub fn format(&self, time: Timestamp) -> String {
        if time.0 < 0 {
            return "-".to_owned();
        }
        let zone = self.zone(time);
        let time = exact(time).to_zoned_datetime(self.zone.clone()).datetime();
        match time.date() == self.today {
            true => format!("{:.3} {zone}", time.time()),
            false => format!("{} {:.3} {zone}", time.date(), time.time()),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[test]
    fn places_are_parsed() {
        for (text, expected) in [
            ("start", Place::Start),
            ("end", Place::End),
            ("1042", Place::Offset(1042)),
            ("-100", Place::Back(100)),
            ("+5", Place::Forward(5)),
            ("15m", Place::Time(Moment::Ago(Duration::from_secs(900)))),
            ("14:05", Place::Time(Moment::Clock(civil::time(14, 5, 0, 0)))),
            ("2026-01-31", Place::Time(Moment::Local(civil::date(2026, 1, 31).into()))),
        ] {
            assert_eq!(text.parse(), Ok(expected), "{text}");
        }
        for text in ["", "-", "x", "15x", "--5", "25:00", "2026-02-31"] {
            assert!(text.parse::<Place>().is_err(), "{text}");
        }
    }

    #[test]
    fn each_time_has_the_zone_of_its_date() {
        let zone = TimeZone::posix("CET-1CEST,M3.5.0,M10.5.0/3").unwrap();
        let times = TimeFormat { zone, today: civil::date(2026, 3, 29) };
        let at = |text: &str| Timestamp(text.parse::<jiff::Timestamp>().unwrap().as_millisecond());
        assert_eq!(times.format(at("2026-03-29T12:00Z")), "14:00:00.000 UTC+02");
        assert_eq!(times.format(at("2026-03-28T12:00Z")), "2026-03-28 13:00:00.000 UTC+01");
    }

    #[test]
    fn times_are_resolved_in_the_time_zone() {
        let zone = TimeZone::fixed(jiff::tz::offset(1));
        let at = |text: &str| Timestamp(text.parse::<jiff::Timestamp>().unwrap().as_millisecond());
        let now = at("2026-01-31T13:00:00Z");
        for (text, expected) in [
            ("2h", "2026-01-31T11:00:00Z"),
            ("14:00", "2026-01-31T13:00:00Z"),
            ("14:05", "2026-01-30T13:05:00Z"),
            ("2026-01-31T08:00", "2026-01-31T07:00:00Z"),
            ("2026-01-31T08:00Z", "2026-01-31T08:00:00Z"),
            ("2026-01-31", "2026-01-30T23:00:00Z"),
        ] {
            let Ok(Place::Time(moment)) = text.parse() else { panic!("{text}") };
            assert_eq!(moment.resolve_in(now, &zone), at(expected), "{text}");
        }
    }
}
