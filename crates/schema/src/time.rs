//! Dates and times in payloads, as text of ISO 8601 in the proleptic Gregorian calendar.

use std::ops::RangeInclusive;

const SECONDS_PER_DAY: i64 = 86_400;
/// The days from 0000-03-01 to 1970-01-01. Years that begin in March have their leap day at the end.
const EPOCH_DAY: i64 = 719_468;
const DAYS_PER_400_YEARS: i64 = 146_097;
/// The years 0000 to 9999, in days since 1970.
const DAYS: RangeInclusive<i64> = -719_528..=2_932_896;

/// Appends `2026-01-31`. Returns false, and appends nothing, outside the years 0000 to 9999.
pub(crate) fn write_date(out: &mut String, days: i64) -> bool {
    if !DAYS.contains(&days) {
        return false;
    }

    let (year, month, day) = civil(days);
    write_digits(out, year, 4);
    out.push('-');
    write_digits(out, month, 2);
    out.push('-');
    write_digits(out, day, 2);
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
    let year = digits(year, 4)?;
    let month = digits(month, 2)?;
    let day = digits(day, 2)?;

    let years = year - i64::from(month <= 2);
    let leap_days = years.div_euclid(4) - years.div_euclid(100) + years.div_euclid(400);
    let month_from_march = (month + 9) % 12;
    let day_of_year = (153 * month_from_march + 2) / 5 + day - 1;
    let days = years * 365 + leap_days + day_of_year - EPOCH_DAY;

    // A date that does not exist, such as February 30, converts back to another one.
    (civil(days) == (year, month, day)).then_some(days)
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

/// The year, month and day of a day since 1970, by Howard Hinnant's `civil_from_days`.
fn civil(days: i64) -> (i64, i64, i64) {
    let era = (days + EPOCH_DAY).div_euclid(DAYS_PER_400_YEARS);
    let day_of_era = (days + EPOCH_DAY).rem_euclid(DAYS_PER_400_YEARS);
    let year = (day_of_era - day_of_era / 1460 + day_of_era / 36_524 - day_of_era / 146_096) / 365;
    let day_of_year = day_of_era - (365 * year + year / 4 - year / 100);
    let month_from_march = (5 * day_of_year + 2) / 153;
    let month = (month_from_march + 2) % 12 + 1;
    let day = day_of_year - (153 * month_from_march + 2) / 5 + 1;
    (era * 400 + year + i64::from(month <= 2), month, day)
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
