//! Values of `share.auto.offset.reset`.

use std::time::Duration;

/// Where a share group starts in a partition for which it has no state.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum OffsetReset {
    /// At the end.
    #[default]
    Latest,
    /// At the log start offset.
    Earliest,
    /// At the first record that is at most this old.
    ByDuration(Duration),
}

impl OffsetReset {
    pub(crate) fn parse(text: &str) -> Option<Self> {
        match text {
            "latest" => Some(Self::Latest),
            "earliest" => Some(Self::Earliest),
            _ => iso_duration(text.strip_prefix("by_duration:")?).map(Self::ByDuration),
        }
    }
}

/// Parses `PnDTnHnMn.nS`, in which all numbers but one can be missing.
fn iso_duration(text: &str) -> Option<Duration> {
    let text = text.to_ascii_uppercase().replace(',', ".");
    let period = text.strip_prefix('P').filter(|rest| !rest.is_empty() && !rest.ends_with('T'))?;
    let (mut date, mut time) = period.split_once('T').unwrap_or((period, ""));

    let days = take(&mut date, 'D');
    let hours = take(&mut time, 'H');
    let minutes = take(&mut time, 'M');
    let seconds = take(&mut time, 'S');
    let (seconds, fraction) = seconds.split_once('.').unwrap_or((seconds, ""));
    let is_fraction = fraction.len() <= 9 && fraction.bytes().all(|byte| byte.is_ascii_digit());
    if !(date.is_empty() && time.is_empty() && is_fraction) {
        return None;
    }

    let mut total = Duration::from_nanos(format!("{fraction:0<9}").parse().ok()?);
    for (count, unit) in [(days, 86_400), (hours, 3600), (minutes, 60), (seconds, 1)] {
        let seconds = count.parse::<u64>().ok()?.checked_mul(unit)?;
        total = total.checked_add(Duration::from_secs(seconds))?;
    }
    i64::try_from(total.as_millis()).is_ok().then_some(total)
}

/// Removes the number with this unit from the beginning of `text`; "0" if there is none.
fn take<'t>(text: &mut &'t str, unit: char) -> &'t str {
    let (number, rest) = text.split_once(unit).unwrap_or(("0", text));
    *text = rest;
    number
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn durations_have_the_syntax_of_java() {
        let parse = |text| OffsetReset::parse(&format!("by_duration:{text}"));
        let millis = |millis| Some(OffsetReset::ByDuration(Duration::from_millis(millis)));
        assert_eq!(parse("P1DT2H3M4.5S"), millis(93_784_500));
        assert_eq!(parse("pt90m"), millis(5_400_000));
        assert_eq!(parse("P2D"), millis(172_800_000));
        assert_eq!(parse("PT0,25S"), millis(250));
        let huge = "P99999999999999999D";
        for text in ["", "P", "PT", "P1DT", "P1M", "1H", "PT-1S", "PTS", "PT1S1H", "PT1.-5S", huge]
        {
            assert_eq!(parse(text), None, "{text}");
        }
        assert_eq!(OffsetReset::parse("none"), None);
    }
}
