//! Dates and timestamps for the fields of a schema.
//!
//! **Invariant:** a number whose meaning the user has not named is the raw value of its field only if that gives a plausible year.

use std::{ops::RangeInclusive, sync::LazyLock};

use chronik_schema::fields::{TimeField, TimeForm, TimeUnit};
use jiff::{
    SignedDuration, Timestamp,
    civil::{Date, DateTime, Time},
    tz::{AmbiguousOffset, Offset, TimeZone},
};
use regex::Regex;

use super::{cell::string, number};

const EPOCH: DateTime = DateTime::constant(1970, 1, 1, 0, 0, 0, 0);
/// Day 0 of Excel, for the days from March 1900 on. Excel counts a 29 February 1900 that did not exist.
const EXCEL_EPOCH: DateTime = DateTime::constant(1899, 12, 30, 0, 0, 0, 0);
const EXCEL_DAY_MIN: i128 = 61;
const NANOS_PER_MILLI: i128 = 1_000_000;
const NANOS_PER_SECOND: i128 = 1_000_000_000;
const NANOS_PER_DAY: i128 = 86_400 * NANOS_PER_SECOND;
/// As days since 1970, Excel's numbers for the years from 1981 on are beyond this range.
const PLAUSIBLE_DATES: RangeInclusive<i16> = 1850..=2050;
const PLAUSIBLE_TIMESTAMPS: RangeInclusive<i16> = 1850..=2200;
/// A number in a coarser unit than that of its field is at most 90 days from the start of 1970.
const NEAR_EPOCH_NANOS: i128 = 90 * NANOS_PER_DAY;

/// ISO 8601, also as databases, pandas and Java write it. The groups are the day, the time, its seconds and the offset.
static WRITTEN: LazyLock<Result<Regex, regex::Error>> = LazyLock::new(|| {
    Regex::new(
        r"(?-u)^(\d{4}-\d\d-\d\d)(?:[Tt ](\d\d:\d\d)(:[0-5]\d(?:\.\d{1,9})?)? ?([Zz]|UTC|[+-][\d:]{2,8})?)?$",
    )
});

/// What the numbers of a column stand for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TimeFormat {
    /// The days of a spreadsheet, with the time as their fraction.
    Excel,
    /// `20260131`, `202601312359` or `20260131235959`.
    Digits,
    /// Days since 1970.
    UnixDays,
    /// Parts of a second since 1970.
    Unix {
        /// The digits of the fraction of a second, such as 3 for milliseconds.
        digits: u32,
    },
}

impl TimeFormat {
    const NAMES: [(&str, Self); 7] = [
        ("excel", Self::Excel),
        ("yyyymmdd", Self::Digits),
        ("unix-days", Self::UnixDays),
        ("unix-seconds", Self::Unix { digits: 0 }),
        ("unix-millis", Self::Unix { digits: 3 }),
        ("unix-micros", Self::Unix { digits: 6 }),
        ("unix-nanos", Self::Unix { digits: 9 }),
    ];

    /// Parses `COLUMN=FORMAT`.
    ///
    /// # Errors
    /// The names of the formats.
    pub fn of_column(text: &str) -> Result<(String, Self), String> {
        let parsed = text.rsplit_once('=').and_then(|(column, name)| {
            let (_, format) = Self::NAMES.iter().find(|(known, _)| *known == name)?;
            Some((column.to_owned(), *format))
        });
        parsed.ok_or_else(|| {
            let names = Self::NAMES.map(|(name, _)| name).join(", ");
            format!("expected COLUMN=FORMAT with one of {names}")
        })
    }

    /// Its name in options.
    pub(super) fn name(self) -> &'static str {
        Self::NAMES.iter().find(|(_, known)| *known == self).map_or("", |(name, _)| name)
    }

    /// The format of the raw values of a field.
    pub(super) fn of_unit(unit: TimeUnit) -> Self {
        match unit {
            TimeUnit::Days => Self::UnixDays,
            TimeUnit::Timestamp { digits, .. } => Self::Unix { digits },
        }
    }
}

/// The reason why a cell is no value of its field.
pub(super) enum TimeError {
    /// It is a number with an unknown meaning. These readings have a plausible year.
    UnknownNumber(Vec<(TimeFormat, String)>),
    /// The field needs a zone.
    NoZone,
    /// The cause, which follows the text of the cell.
    Invalid(&'static str),
}

/// What the user says about the times in a column.
#[derive(Clone, Default)]
pub(super) struct TimeRules {
    pub format: Option<TimeFormat>,
    pub zone: Option<TimeZone>,
}

/// The time on a clock, and the offset of that clock if it is known.
#[derive(Clone, Copy)]
struct Moment {
    local: DateTime,
    offset: Option<Offset>,
}

/// A name such as `Europe/Berlin`, or an offset such as `+01:00`.
pub(super) fn zone_named(name: &str) -> Option<TimeZone> {
    parse_offset(name).map(TimeZone::fixed).or_else(|| TimeZone::get(name).ok())
}

impl TimeRules {
    /// The JSON of a cell; `None` if the schema gets its text.
    pub fn convert(&self, cell: &str, field: TimeField) -> Result<Option<String>, TimeError> {
        if let Some(number) = Number::parse(cell) {
            let moment = match self.format {
                Some(format) => self.read(&number, format),
                None => Some(self.read_unnamed(&number, field)?),
            };
            let moment =
                moment.ok_or(TimeError::Invalid("is no time in the format of its column"))?;
            return self.write(moment, field).map(Some);
        }

        let Some(moment) = parse_written(cell) else { return Ok(None) };
        if field.form == TimeForm::AnyText {
            // The text is stored, so a form that is valid stays as it is, and the schema accepts any other.
            let is_valid = cell.contains('T') && has_full_offset(cell);
            return Ok(self.write(moment, field).ok().filter(|_| !is_valid));
        }
        let is_local = matches!(field.unit, TimeUnit::Timestamp { has_zone: false, .. });
        if is_local && moment.offset.is_some() {
            return Err(TimeError::Invalid("has a zone, but its field has none"));
        }
        self.write(moment, field).map(Some)
    }

    /// The format in which a number is read as a date, if the user has named none.
    pub fn guessed_format(&self, cell: &str, field: TimeField) -> Option<TimeFormat> {
        let is_guessed = self.format.is_none() && field.unit == TimeUnit::Days;
        let number = Number::parse(cell).filter(|_| is_guessed)?;
        self.read_unnamed(&number, field).ok()?;
        Some(if parse_digits(&number).is_some() {
            TimeFormat::Digits
        } else {
            TimeFormat::UnixDays
        })
    }

    /// Reads a number for which the user has named no format.
    fn read_unnamed(&self, number: &Number<'_>, field: TimeField) -> Result<Moment, TimeError> {
        let plausible =
            |format| self.read(number, format).filter(|moment| moment.is_plausible(format));
        if let (TimeUnit::Days, Some(day)) = (field.unit, self.read(number, TimeFormat::Digits)) {
            // As days, 20260131 is in the year 57440. Any year counts, because 99991231 is a usual end of validity.
            return Ok(day);
        }
        if number.digits.len() > 1 && number.digits.starts_with('0') {
            // Such cells are 00000000 for no date, and 010226 for a day with a short year.
            return Err(TimeError::Invalid("begins with a zero, so it is no time since 1970"));
        }

        let has_raw_values = matches!(field.form, TimeForm::Number | TimeForm::TextOrNumber);
        if has_raw_values && number.fraction.is_empty() && plausible(TimeFormat::Digits).is_none() {
            // The raw value of a field without a zone counts the time on its clock.
            let format = TimeFormat::of_unit(field.unit);
            let raw = Self::default().read(number, format);
            // Zero is the same in each unit.
            if let Some(raw) = raw.filter(|raw| number.whole == 0 || raw.is_plausible(format)) {
                return Ok(raw);
            }
        }

        let readings = TimeFormat::NAMES.iter().filter_map(|(_, format)| {
            let local = plausible(*format)?.local;
            let text = if local.time() == Time::midnight() {
                local.date().to_string()
            } else {
                local.to_string()
            };
            Some((*format, text))
        });
        Err(TimeError::UnknownNumber(readings.collect()))
    }

    fn read(&self, number: &Number<'_>, format: TimeFormat) -> Option<Moment> {
        let local = match format {
            TimeFormat::Digits => parse_digits(number)?,
            TimeFormat::UnixDays => after(EPOCH, number.times(NANOS_PER_DAY)?)?,
            TimeFormat::Excel if number.whole < EXCEL_DAY_MIN => return None,
            TimeFormat::Excel => {
                // The fraction of a day is not exact, and Excel has no finer times than milliseconds.
                let millis = (number.times(NANOS_PER_DAY)? + NANOS_PER_MILLI / 2) / NANOS_PER_MILLI;
                after(EXCEL_EPOCH, millis * NANOS_PER_MILLI)?
            }
            TimeFormat::Unix { digits } => {
                let nanos = number.times(10_i128.pow(9 - digits))?;
                let offset = match &self.zone {
                    Some(zone) => zone.to_offset(Timestamp::from_nanosecond(nanos).ok()?),
                    None => Offset::UTC,
                };
                let local = after(EPOCH, nanos + i128::from(offset.seconds()) * NANOS_PER_SECOND)?;
                return Some(Moment { local, offset: Some(offset) });
            }
        };
        Some(Moment { local, offset: None })
    }

    fn write(&self, moment: Moment, field: TimeField) -> Result<String, TimeError> {
        let local = moment.local;
        let local_nanos = local.duration_since(EPOCH).as_nanos();
        let TimeUnit::Timestamp { digits, has_zone } = field.unit else {
            return match field.form {
                _ if local.time() != Time::midnight() => {
                    Err(TimeError::Invalid("has a time of day, but its field is a date"))
                }
                TimeForm::Number => Ok((local_nanos / NANOS_PER_DAY).to_string()),
                _ => Ok(string(&local.date().to_string())),
            };
        };

        let offset = if has_zone { self.offset_of(moment)? } else { Offset::UTC };
        let nanos = local_nanos - i128::from(offset.seconds()) * NANOS_PER_SECOND;
        if field.form == TimeForm::Number {
            let unit = 10_i128.pow(9 - digits);
            let too_fine = TimeError::Invalid("has more digits after the second than its field");
            return if nanos % unit == 0 { Ok((nanos / unit).to_string()) } else { Err(too_fine) };
        }

        let minutes = offset.seconds() / 60;
        let text = match minutes {
            _ if !has_zone => local.to_string(),
            // RFC 3339 has no offsets with seconds, which zones had before their standardization.
            _ if minutes == 0 || offset.seconds() % 60 != 0 => {
                format!("{}Z", after(EPOCH, nanos).ok_or(TimeError::Invalid("is out of range"))?)
            }
            ..0 => format!("{local}-{:02}:{:02}", -minutes / 60, -minutes % 60),
            0.. => format!("{local}+{:02}:{:02}", minutes / 60, minutes % 60),
        };
        Ok(string(&text))
    }

    fn offset_of(&self, moment: Moment) -> Result<Offset, TimeError> {
        if let Some(offset) = moment.offset {
            return Ok(offset);
        }
        let zone = self.zone.as_ref().ok_or(TimeError::NoZone)?;
        match zone.to_ambiguous_timestamp(moment.local).offset() {
            AmbiguousOffset::Unambiguous { offset } => Ok(offset),
            _ => {
                Err(TimeError::Invalid("occurs twice or never in its zone, so it needs an offset"))
            }
        }
    }
}

impl Moment {
    /// Whether a file can mean this moment by a number in this format.
    fn is_plausible(self, format: TimeFormat) -> bool {
        let year = self.local.year();
        match format {
            TimeFormat::UnixDays => PLAUSIBLE_DATES.contains(&year),
            TimeFormat::Excel | TimeFormat::Digits => PLAUSIBLE_TIMESTAMPS.contains(&year),
            TimeFormat::Unix { .. } => {
                let distance = self.local.duration_since(EPOCH).as_nanos().abs();
                PLAUSIBLE_TIMESTAMPS.contains(&year) && distance > NEAR_EPOCH_NANOS
            }
        }
    }
}

/// A number without separators of thousands.
struct Number<'c> {
    is_negative: bool,
    /// The digits of `whole` as they are written.
    digits: &'c str,
    whole: i128,
    /// The digits after the point or comma, without zeros at their end.
    fraction: &'c str,
}

impl<'c> Number<'c> {
    fn parse(cell: &'c str) -> Option<Self> {
        let (whole, fraction) = cell.split_once(['.', ',']).unwrap_or((cell, "0"));
        let digits = whole.strip_prefix('-').unwrap_or(whole);
        if !number::is_digits(digits) || !number::is_digits(fraction) {
            return None;
        }
        Some(Self {
            is_negative: digits.len() < whole.len(),
            digits,
            whole: whole.parse().ok()?,
            fraction: fraction.trim_end_matches('0'),
        })
    }

    /// The product with a unit, rounded towards zero.
    fn times(&self, unit: i128) -> Option<i128> {
        /// Further digits are below a nanosecond in each unit.
        const FRACTION_DIGITS_MAX: usize = 18;

        let fraction = self.fraction.get(..FRACTION_DIGITS_MAX).unwrap_or(self.fraction);
        let part =
            fraction.parse::<i128>().unwrap_or(0) * unit / 10_i128.pow(fraction.len() as u32);
        // No date has more nanoseconds, and the sums of the callers cannot overflow.
        let whole = self.whole.checked_mul(unit).filter(|whole| whole.unsigned_abs() < 1 << 80)?;
        Some(if self.is_negative { whole - part } else { whole + part })
    }
}

/// `None` outside the years 0 to 9999.
fn after(start: DateTime, nanos: i128) -> Option<DateTime> {
    let seconds = i64::try_from(nanos / NANOS_PER_SECOND).ok()?;
    let duration = SignedDuration::new(seconds, (nanos % NANOS_PER_SECOND) as i32);
    start.checked_add(duration).ok().filter(|time| time.year() >= 0)
}

fn parse_digits(number: &Number<'_>) -> Option<DateTime> {
    let digits = number.digits;
    if number.is_negative || !number.fraction.is_empty() || ![8, 12, 14].contains(&digits.len()) {
        return None;
    }

    let pair = |start: usize| digits.get(start..start + 2).unwrap_or("0").parse::<i8>().ok();
    let date = Date::new(digits.get(..4)?.parse().ok()?, pair(4)?, pair(6)?).ok()?;
    Some(date.to_datetime(Time::new(pair(8)?, pair(10)?, pair(12)?, 0).ok()?))
}

/// Whether a cell begins as `2026-01-31` does.
pub(super) fn is_written(cell: &str) -> bool {
    matches!(cell.as_bytes(), [_, _, _, _, b'-', _, _, b'-', ..])
}

fn parse_written(cell: &str) -> Option<Moment> {
    let parts = WRITTEN.as_ref().ok()?.captures(cell)?;
    let part = |index: usize| parts.get(index).map(|found| found.as_str());

    let text = format!("{}T{}{}", part(1)?, part(2).unwrap_or("00:00"), part(3).unwrap_or(":00"));
    let offset = match part(4) {
        Some(offset) => Some(parse_offset(offset)?),
        None => None,
    };
    Some(Moment { local: text.parse().ok()?, offset })
}

/// `Z`, `UTC`, `+01`, `+0100`, `+01:00`, or `+00:53:28` with seconds.
fn parse_offset(text: &str) -> Option<Offset> {
    let (sign, rest) = match text.split_at_checked(1)? {
        ("Z" | "z", "") | ("U", "TC") => return Some(Offset::UTC),
        ("+", rest) => (1, rest),
        ("-", rest) => (-1, rest),
        _ => return None,
    };
    let digits = rest.replace(':', "");
    let has_pairs = rest.split(':').all(|part| part.len() % 2 == 0) && digits.len() <= 6;
    if !has_pairs || !number::is_digits(&digits) {
        return None;
    }

    let pair = |start: usize, end: i32| {
        let number = digits.get(start..start + 2).unwrap_or("0").parse::<i32>().ok();
        number.filter(|number| *number < end)
    };
    Offset::from_seconds(sign * (pair(0, 24)? * 3600 + pair(2, 60)? * 60 + pair(4, 60)?)).ok()
}

/// Whether a timestamp ends as RFC 3339 demands.
fn has_full_offset(cell: &str) -> bool {
    matches!(cell.as_bytes(), [.., b'Z'] | [.., b'+' | b'-', _, _, b':', _, _])
}
