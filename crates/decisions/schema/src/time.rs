//! Dates and times in payloads, as text of ISO 8601 in the proleptic Gregorian calendar.
//!
//! `jiff` provides the calendar. Its parsers are not used, because they accept more forms than the
//! record formats do, such as `20260131` and leap seconds.

use std::ops::RangeInclusive;

use jiff::SignedDuration;
use jiff::civil::Date;

const SECONDS_PER_DAY: i64 = 86_400;
const EPOCH: Date = Date::constant(1970, 1, 1);
/// The years 0000 to 9999, in days since 1970.
const DAYS: RangeInclusive<i64> = -719_528..=2_932_896;

/// Appends `2026-01-31`. Returns false, and appends nothing, outside the years 0000 to 9999.
pub(crate) fn write_date(out: &mut String, days: i64) -> bool {
    if !DAYS.contains(&days) {
        return false;
    }
    let Ok(date) = EPOCH.checked_add(SignedDuration::from_secs(days * SECONDS_PER_DAY)) else {
        return false;
    };

    write_digits(out, date.year().into(), 4);
    out.push('-');
    write_digits(out, date.month().into(), 2);
    out.push('-');
    write_digits(out, date.day().into(), 2);
    true
}

/// Appends `23:59:59` and `digits` (0 to 9) of the fraction. Returns false, and appends nothing, outside a day.
pub(crate) fn write_time(out: &mut String, seconds: i64, nanos: u32, digits: u32) -> bool {
    if !(0..SECONDS_PER_DAY).contains(&seconds) {
        return false;
    }

    write_digits(out, seconds / 3600, 2);
    out.push(':');
    write_digits(out, seconds / 60 % 60, 2);
    out.push(':');
    write_digits(out, seconds % 60, 2);
    if digits > 0 {
        out.push('.');
        write_digits(out, i64::from(nanos / 10_u32.pow(9 - digits)), digits);
    }
    true
}

/// Appends `2026-01-31T23:59:59` and `digits` of the fraction, without a zone; fails like [`write_date`].
pub(crate) fn write_timestamp(out: &mut String, seconds: i64, nanos: u32, digits: u32) -> bool {
    if !write_date(out, seconds.div_euclid(SECONDS_PER_DAY)) {
        return false;
    }
    out.push('T');
    write_time(out, seconds.rem_euclid(SECONDS_PER_DAY), nanos, digits)
}

/// The days since 1970 of `2026-01-31`.
pub(crate) fn parse_date(text: &str) -> Option<i64> {
    let (year, rest) = text.split_once('-')?;
    let (month, day) = rest.split_once('-')?;
    let year = digits(year, 4)?.try_into().ok()?;
    let month = digits(month, 2)?.try_into().ok()?;
    let day = digits(day, 2)?.try_into().ok()?;

    let date = Date::new(year, month, day).ok()?;
    Some(date.duration_since(EPOCH).as_secs() / SECONDS_PER_DAY)
}

/// The seconds and nanoseconds of `23:59:59`, with an optional fraction.
pub(crate) fn parse_time(text: &str) -> Option<(i64, u32)> {
    let (time, fraction) = text.split_once('.').unwrap_or((text, "0"));
    let (minutes, second) = time.rsplit_once(':')?;
    let seconds = parse_minutes(minutes)? * 60 + digits(second, 2).filter(|second| *second < 60)?;
    let missing = 9_u32.checked_sub(u32::try_from(fraction.len()).ok()?)?;
    let nanos = digits(fraction, fraction.len())? * 10_i64.pow(missing);
    Some((seconds, u32::try_from(nanos).ok()?))
}

/// The seconds since 1970 and nanoseconds of a date and time without a zone.
pub(crate) fn parse_local_timestamp(text: &str) -> Option<(i64, u32)> {
    let (date, time) = text.split_once(['T', 't', ' '])?;
    let (seconds, nanos) = parse_time(time)?;
    Some((parse_date(date)? * SECONDS_PER_DAY + seconds, nanos))
}

/// The seconds since 1970 and nanoseconds of a timestamp of RFC 3339, which ends with `Z` or an offset.
pub(crate) fn parse_timestamp(text: &str) -> Option<(i64, u32)> {
    if let Some(local) = text.strip_suffix(['Z', 'z']) {
        return parse_local_timestamp(local);
    }

    let (local, zone) = text.split_at_checked(text.len().checked_sub(6)?)?;
    let minutes = match zone.split_at_checked(1)? {
        ("+", offset) => parse_minutes(offset)?,
        ("-", offset) => -parse_minutes(offset)?,
        _ => return None,
    };
    parse_local_timestamp(local).map(|(seconds, nanos)| (seconds - minutes * 60, nanos))
}

fn parse_minutes(text: &str) -> Option<i64> {
    let (hour, minute) = text.split_once(':')?;
    let hour = digits(hour, 2)?;
    let minute = digits(minute, 2)?;
    (hour < 24 && minute < 60).then_some(hour * 60 + minute)
}

fn digits(text: &str, count: usize) -> Option<i64> {
    let is_valid = text.len() == count && text.bytes().all(|byte| byte.is_ascii_digit());
    if is_valid { text.parse().ok() } else { None }
}

/// Appends the last `count` (at most 9) digits of a number that is not negative.
fn write_digits(out: &mut String, mut number: i64, count: u32) {
    let mut digits = [b'0'; 9];
    for digit in digits.iter_mut().take(count as usize) {
        *digit += (number % 10) as u8;
        number /= 10;
    }
    out.extend(digits.iter().take(count as usize).rev().map(|digit| char::from(*digit)));
}
