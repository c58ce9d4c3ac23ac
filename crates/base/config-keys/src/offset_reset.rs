//! Values of `share.auto.offset.reset`.

use std::time::Duration;

use jiff::{SpanRelativeTo, fmt::temporal::SpanParser};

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

/// Parses `PnDTnHnMn.nS`. As in Java, larger units are invalid, and only seconds have a fraction.
fn iso_duration(text: &str) -> Option<Duration> {
    let span = SpanParser::new().parse_span(text).ok()?;
    let has_other_fraction = text.contains(['.', ',']) && !text.ends_with(['s', 'S']);
    if text.contains(['w', 'W']) || has_other_fraction {
        return None;
    }
    span.to_duration(SpanRelativeTo::days_are_24_hours()).ok()?.try_into().ok()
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
        assert_eq!([parse("P1W"), parse("PT1.5H")], [None, None]);
        assert_eq!(OffsetReset::parse("none"), None);
    }
}
