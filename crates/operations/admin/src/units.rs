//! Numbers, sizes and durations in readable form, and their parsing.

use std::time::Duration;

/// A count with separators for thousands: `3,011,204`.
pub fn count(number: i64) -> String {
    let digits = number.unsigned_abs().to_string();
    let mut text = String::with_capacity(digits.len() * 4 / 3 + 1);
    if number < 0 {
        text.push('-');
    }
    for (index, digit) in digits.chars().enumerate() {
        if index > 0 && (digits.len() - index).is_multiple_of(3) {
            text.push(',');
        }
        text.push(digit);
    }
    text
}

/// A number with its noun: `1 record`, `2 records`.
pub fn plural(number: usize, noun: &str) -> String {
    let ending = if number == 1 { "" } else { "s" };
    format!("{} {noun}{ending}", count(i64::try_from(number).unwrap_or(i64::MAX)))
}

/// A size with three digits: `1.25 GB`, in powers of 1000.
pub fn bytes(bytes: i64) -> String {
    const UNITS: [&str; 7] = ["B", "kB", "MB", "GB", "TB", "PB", "EB"];
    let mut value = bytes as f64;
    let mut unit = 0;
    // 999.5 would be rounded to four digits.
    while value.abs() >= 999.5 && unit + 1 < UNITS.len() {
        value /= 1000.0;
        unit += 1;
    }
    let name = UNITS.get(unit).copied().unwrap_or_default();
    match value.abs() {
        _ if unit == 0 => format!("{bytes} B"),
        size if size < 9.95 => format!("{value:.1} {name}"),
        _ => format!("{value:.0} {name}"),
    }
}

/// A duration with its largest unit: `41 min`.
pub fn duration(millis: i64) -> String {
    let seconds = millis / 1000;
    match seconds {
        _ if (1..1000).contains(&millis) => format!("{millis} ms"),
        0..60 => format!("{seconds} s"),
        60..3600 => format!("{} min", seconds / 60),
        3600..172_800 => format!("{} h", seconds / 3600),
        _ => format!("{} days", seconds / 86_400),
    }
}

/// Parses `1000` or `1,000`.
pub fn parse_count(text: &str) -> Result<i64, String> {
    let number = text.replace(',', "").parse().ok();
    let is_exact = |number: &i64| *number >= 0 && (!text.contains(',') || count(*number) == text);
    number.filter(is_exact).ok_or_else(|| "expected a number such as 1000".to_owned())
}

/// Parses `500ms`, `1h30m`, `1.5h`, `3 days` or `PT15M`. The parser of `jiff` refuses fractions of days, such as `1.5d`.
pub fn parse_duration(text: &str) -> Result<Duration, String> {
    let parse = || {
        let text = without_iso_letters(text.trim())?;
        let (mut rest, mut nanos) = (text.as_str(), None::<u128>);
        while !rest.is_empty() {
            let (number, unit, after) = split_quantity(rest);
            nanos = Some(nanos.unwrap_or(0).checked_add(multiply(number, unit_nanos(unit)?)?)?);
            rest = after;
        }
        // Kafka's protocol has signed milliseconds.
        let millis = i64::try_from(nanos? / 1_000_000).ok()?.unsigned_abs();
        Some(Duration::from_millis(millis) + Duration::from_nanos((nanos? % 1_000_000) as u64))
    };
    parse().ok_or_else(|| "expected a duration such as 500ms, 10s, 15m, 1h30m or 3d".to_owned())
}

/// Converts ISO 8601, as in Kafka's tools: `P1DT2H` becomes `1d2h`. Months have no fixed length.
fn without_iso_letters(text: &str) -> Option<String> {
    let Some(period) = text.strip_prefix('P') else { return Some(text.to_owned()) };
    let (days, time) = period.split_once('T').unwrap_or((period, ""));
    (!days.contains(['M', 'm'])).then(|| format!("{days}{time}").to_ascii_lowercase())
}

fn unit_nanos(unit: &str) -> Option<u128> {
    const SECOND: u128 = 1_000_000_000;
    Some(match unit.to_lowercase().as_str() {
        // Other tools mean a month.
        _ if unit == "M" => return None,
        "ns" => 1,
        "us" | "µs" => 1000,
        "ms" | "msec" | "millis" | "millisecond" | "milliseconds" => 1_000_000,
        "s" | "sec" | "secs" | "second" | "seconds" => SECOND,
        "m" | "min" | "mins" | "minute" | "minutes" => 60 * SECOND,
        "h" | "hr" | "hrs" | "hour" | "hours" => 3600 * SECOND,
        "d" | "day" | "days" => 86_400 * SECOND,
        "w" | "week" | "weeks" => 7 * 86_400 * SECOND,
        _ => return None,
    })
}

/// Parses `1000`, `50k` or `1.2 GB` in powers of 1000, and `10MiB` or `1Gi` in powers of 1024.
pub fn parse_size(text: &str) -> Result<u64, String> {
    let parse = || {
        let (number, unit, "") = split_quantity(text.trim()) else {
            return parse_count(text).ok().map(i64::unsigned_abs);
        };
        let unit = unit.to_ascii_lowercase();
        let prefix = ["bytes", "byte", "b"].iter().find_map(|end| unit.strip_suffix(end));
        let prefix = prefix.unwrap_or(&unit);
        if prefix.is_empty() {
            return number.parse().ok();
        }
        let (letter, base) = prefix.strip_suffix('i').map_or((prefix, 1000), |one| (one, 1024));
        let (power, _) =
            (1..).zip(["k", "m", "g", "t", "p", "e"]).find(|(_, one)| *one == letter)?;
        multiply(number, u128::pow(base, power))?.try_into().ok()
    };
    parse().ok_or_else(|| "expected a size such as 1000, 50k, 1.5GB or 10MiB".to_owned())
}

/// The number at the start of a text, its unit, and the rest.
fn split_quantity(text: &str) -> (&str, &str, &str) {
    fn split(text: &str, belongs: fn(char) -> bool) -> (&str, &str) {
        let (part, rest) = text.split_at(text.find(|c| !belongs(c)).unwrap_or(text.len()));
        (part, rest.trim_start())
    }
    let (number, rest) = split(text, |c| c.is_ascii_digit() || c == '.');
    let (unit, rest) = split(rest, char::is_alphabetic);
    (number, unit, rest)
}

/// The product of a decimal number and a factor, rounded down.
fn multiply(number: &str, factor: u128) -> Option<u128> {
    let (whole, fraction) = number.split_once('.').unwrap_or((number, ""));
    let digits: u128 = format!("{whole}{fraction}").parse().ok()?;
    Some(digits.checked_mul(factor)? / 10_u128.checked_pow(fraction.len().try_into().ok()?)?)
}

/// The value of a configuration key without a unit, as a cluster expects it: `7d` is `604800000` for `retention.ms`.
/// The name of a key shows its unit. Values of other keys stay unchanged.
pub fn plain_setting(key: &str, value: &str) -> Result<String, String> {
    if !value.starts_with(|c: char| c.is_ascii_digit()) || value.parse::<f64>().is_ok() {
        return Ok(value.to_owned());
    }
    let last = key.rsplit('.').next().unwrap_or_default();
    let is_size = key.split('.').any(|word| word == "bytes")
        || [".throttled.rate", ".buffer.size", ".receive.size"]
            .iter()
            .any(|end| key.ends_with(end));
    let number = match unit_nanos(last) {
        _ if is_size => parse_size(value.trim_end_matches("/s")).map(u128::from),
        Some(unit) => parse_duration(value).and_then(|time| match time.as_nanos() % unit {
            0 => Ok(time.as_nanos() / unit),
            _ => Err(format!("expected a whole number of {last}")),
        }),
        None => return Ok(value.to_owned()),
    };
    number.map(|number| number.to_string()).map_err(|reason| format!("{key}: {reason}"))
}

/// IDs separated by commas; `-` without any.
#[must_use]
pub fn ids(ids: &[i32]) -> String {
    let ids: Vec<_> = ids.iter().map(ToString::to_string).collect();
    if ids.is_empty() { "-".to_owned() } else { ids.join(",") }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_are_readable() {
        assert_eq!([0, 999, 1000, -1_234_567].map(count), ["0", "999", "1,000", "-1,234,567"]);
        assert_eq!([1, 2].map(|number| plural(number, "record")), ["1 record", "2 records"]);
        let sizes = [999, 1000, 9_949, 9_950, 999_499, 999_500, 1_200_000_000_000];
        let expected = ["999 B", "1.0 kB", "9.9 kB", "10 kB", "999 kB", "1.0 MB", "1.2 TB"];
        assert_eq!(sizes.map(bytes), expected);
        let millis = [0, 999, 59_999, 41 * 60_000, 47 * 3_600_000, 72 * 3_600_000];
        assert_eq!(millis.map(duration), ["0 s", "999 ms", "59 s", "41 min", "47 h", "3 days"]);
    }

    #[test]
    fn durations_are_parsed() {
        for text in ["90m", "1h30m", "1h 30 min", "1.5h", "5400 seconds", "PT1H30M", "1H30m0s"] {
            assert_eq!(parse_duration(text), Ok(Duration::from_secs(5400)), "{text}");
        }
        assert_eq!(parse_duration("P1W1DT1S"), Ok(Duration::from_secs(8 * 86_400 + 1)));
        assert_eq!(parse_duration("0.6 ms"), Ok(Duration::from_micros(600)));
        let huge = "99999999999999999999d";
        for text in ["", "s", "5", "-5s", "1h30", "1M", "P1M", "P", "1,5h", "1.2.3s", "1h-", huge] {
            assert!(parse_duration(text).is_err(), "{text}");
        }
    }

    #[test]
    fn sizes_are_parsed() {
        let texts = ["50MB", "8k", "10MiB", "1Gi", "1.5 kB", "512 bytes", "1,000"];
        let expected = [50_000_000, 8000, 10 << 20, 1 << 30, 1500, 512, 1000];
        assert_eq!(texts.map(parse_size), expected.map(Ok));
        for text in ["", "k", "-5", "5x", "5i", "1.5", "1,5", "1,500MB", "1k1", "99EB"] {
            assert!(parse_size(text).is_err(), "{text}");
        }
    }

    #[test]
    fn printed_values_are_parsed() {
        for number in (0..18).map(|power| 12 * 10_i64.pow(power)) {
            assert_eq!(parse_count(&count(number)), Ok(number));
            assert_eq!(parse_size(&bytes(number)), Ok(number.unsigned_abs()));
            let parsed = parse_duration(&duration(number)).unwrap();
            assert_eq!(duration(parsed.as_millis().try_into().unwrap()), duration(number));
        }
    }

    #[test]
    fn settings_get_the_unit_of_their_key() {
        for (key, value, expected) in [
            ("retention.ms", "7d", "604800000"),
            ("retention.ms", "-1", "-1"),
            ("log.retention.hours", "1 week", "168"),
            ("segment.bytes", "1GiB", "1073741824"),
            ("log.cleaner.io.max.bytes.per.second", "1.7E308", "1.7E308"),
            ("log.scrub.bytes.per.second", "5MB/s", "5000000"),
            ("leader.replication.throttled.replicas", "0:1,1:2", "0:1,1:2"),
            ("ssl.key.password", "7d", "7d"),
        ] {
            assert_eq!(plain_setting(key, value).as_deref(), Ok(expected), "{key}");
        }
        for (key, value) in [("a.ms", "1GB"), ("a.bytes", "7d"), ("a.hours", "90m")] {
            assert!(plain_setting(key, value).unwrap_err().starts_with(key));
        }
    }
}
