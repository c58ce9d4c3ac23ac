//! Positions on the command line: offsets, distances and times.

use std::{str::FromStr, time::Duration};

use chronik_types::Timestamp;
use jiff::{
    SignedDuration, civil,
    tz::{Offset, TimeZone},
};

use crate::{
    extent::epoch_time,
    units::{parse_count, parse_duration},
};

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
    Ago(Duration),
    /// `14:05`: the last time when the clock showed this. `14:05 UTC+02` names the zone of the clock.
    Clock(civil::Time, Option<Offset>),
    /// `2026-01-31` or `2026-01-31T08:00`.
    Local(civil::DateTime),
    /// `2026-01-31T08:00Z`, or `@1769846400000` since the Unix epoch.
    Exact(jiff::Timestamp),
}

impl FromStr for Place {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let number = |digits: &str| parse_count(digits).ok();
        let place = match text {
            "start" | "beginning" | "earliest" | "oldest" => Some(Self::Start),
            "end" | "latest" | "newest" => Some(Self::End),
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
        // Where no offset can be meant, a time since the Unix epoch needs no `@`.
        let moment = Self::since_epoch(text).or_else(|| Self::parse(text));
        moment.ok_or("expected a time such as 15m, 14:05 or 2026-01-31T08:00Z")
    }
}

impl Moment {
    fn parse(text: &str) -> Option<Self> {
        // kcat and rpk mark times in these ways.
        let marked = ["@", "s@", "e@"].iter().find_map(|mark| text.strip_prefix(mark));
        let text = marked.unwrap_or(text).trim();
        let distance = text.strip_prefix('-').or_else(|| text.strip_suffix("ago")).unwrap_or(text);
        let ago = if text == "now" { Some(Duration::ZERO) } else { parse_duration(distance).ok() };
        let exact = || text.parse().ok().map(Self::Exact);
        let since_epoch = || Self::since_epoch(marked?);
        ago.map(Self::Ago).or_else(since_epoch).or_else(exact).or_else(|| Self::civil(text))
    }

    fn since_epoch(digits: &str) -> Option<Self> {
        Some(Self::Exact(exact(epoch_time(digits.parse().ok()?)?)))
    }

    /// Parses a date, a time of day, or both. The parsers of these would ignore a zone.
    fn civil(text: &str) -> Option<Self> {
        let Some(start) = text.find([':', 'T', 't', ' ', '[']) else {
            return text.parse::<civil::Date>().ok().map(|date| Self::Local(date.into()));
        };
        let is_zone =
            |(at, c): &(usize, char)| *at > start && !c.is_ascii_digit() && !":.,".contains(*c);
        let (time, zone) =
            text.split_at(text.char_indices().find(is_zone).map_or(text.len(), |(at, _)| at));
        // ISO 8601 has no hour with one digit.
        let mut time = time.to_owned();
        let hour = time.split_once(':').map(|(before, _)| before);
        let short =
            hour.filter(|hour| hour.bytes().rev().take_while(u8::is_ascii_digit).count() == 1);
        if let Some(length) = short.map(str::len) {
            time.insert(length - 1, '0');
        }
        let offset = if zone.is_empty() { None } else { Some(parse_zone(zone.trim())?) };
        match (time.parse::<civil::DateTime>(), offset) {
            (Ok(time), None) => Some(Self::Local(time)),
            (Ok(time), Some(offset)) => offset.to_timestamp(time).ok().map(Self::Exact),
            (Err(_), _) => time.parse().ok().map(|time| Self::Clock(time, offset)),
        }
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
            Self::Clock(time, offset) => {
                let zone = &offset.map_or_else(|| zone.clone(), TimeZone::fixed);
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

/// Parses `Z`, `UTC`, `UTC+02`, `+05:30` or `-0800`.
fn parse_zone(text: &str) -> Option<Offset> {
    let text = ["Z", "UTC", "GMT"].iter().find_map(|name| text.strip_prefix(name)).unwrap_or(text);
    let Some((sign, digits)) = text.split_at_checked(1) else {
        return text.is_empty().then_some(Offset::UTC);
    };
    let sign = match sign {
        "+" => 1,
        "-" => -1,
        _ => return None,
    };
    let without_colon = || digits.split_at_checked(2).filter(|_| digits.len() == 4);
    let (hours, minutes) = digits.split_once(':').or_else(without_colon).unwrap_or((digits, "0"));
    let number = |text: &str| text.parse::<u8>().ok().filter(|number| *number < 60).map(i32::from);
    Offset::from_seconds(sign * (number(hours)? * 3600 + number(minutes)? * 60)).ok()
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
            ("8:05", Place::Time(Moment::Clock(civil::time(8, 5, 0, 0), None))),
            ("14:05", Place::Time(Moment::Clock(civil::time(14, 5, 0, 0), None))),
            ("2026-01-31", Place::Time(Moment::Local(civil::date(2026, 1, 31).into()))),
        ] {
            assert_eq!(text.parse(), Ok(expected), "{text}");
        }
        for text in ["", "-", "x", "15x", "--5", "25:00", "2026-02-31", "@5", "14:05 CET", "1,5"] {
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
    fn printed_times_are_parsed_in_any_zone() {
        let now = Timestamp(1_769_864_400_000);
        for seconds in [0, 3600, 19_800, -34_200] {
            let zone = TimeZone::fixed(Offset::from_seconds(seconds).unwrap());
            let today = exact(now).to_zoned_datetime(zone.clone()).date();
            let times = TimeFormat { zone, today };
            for time in [Timestamp(now.0 - 1), Timestamp(now.0 - 200_000_123)] {
                for text in [times.format(time), time.0.to_string()] {
                    let moment: Moment = text.parse().unwrap();
                    assert_eq!(moment.resolve_in(now, &TimeZone::UTC), time, "{text}");
                }
            }
        }
    }

    #[test]
    fn times_are_resolved_in_the_time_zone() {
        let zone = TimeZone::fixed(jiff::tz::offset(1));
        let at = |text: &str| Timestamp(text.parse::<jiff::Timestamp>().unwrap().as_millisecond());
        let now = at("2026-01-31T13:00:00Z");
        for (text, expected) in [
            ("2h", "2026-01-31T11:00:00Z"),
            ("2026-01-30 8:05:30Z", "2026-01-30T08:05:30Z"),
            ("14:00", "2026-01-31T13:00:00Z"),
            ("14:05", "2026-01-30T13:05:00Z"),
            ("2026-01-31T08:00", "2026-01-31T07:00:00Z"),
            ("2026-01-31T08:00Z", "2026-01-31T08:00:00Z"),
            ("2026-01-31", "2026-01-30T23:00:00Z"),
            ("2026-01-31T08", "2026-01-31T07:00:00Z"),
            ("now", "2026-01-31T13:00:00Z"),
            ("1h30m ago", "2026-01-31T11:30:00Z"),
            ("-2 h", "2026-01-31T11:00:00Z"),
            ("@-2h", "2026-01-31T11:00:00Z"),
            ("@1769846400123", "2026-01-31T08:00:00.123Z"),
            ("s@1769846400123", "2026-01-31T08:00:00.123Z"),
            ("@1769846400", "2026-01-31T08:00:00Z"),
            ("12:00:00.500 UTC", "2026-01-31T12:00:00.5Z"),
            ("12:00+05:30", "2026-01-31T06:30:00Z"),
            ("2026-01-30 12:00:00.000 UTC-08", "2026-01-30T20:00:00Z"),
            ("2026-01-30 12:00 +0200", "2026-01-30T10:00:00Z"),
        ] {
            let Ok(Place::Time(moment)) = text.parse() else { panic!("{text}") };
            assert_eq!(moment.resolve_in(now, &zone), at(expected), "{text}");
        }
    }
}
