//! The format of `/metrics`, which follows the header `Accept`.
//!
//! The library writes OpenMetrics. Prometheus' older text format has the same samples, and differs in its `HELP` and `TYPE` lines.

/// A format of the page.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum MetricsFormat {
    OpenMetrics,
    /// Version 0.0.4, which each scraper and tool reads.
    Text,
}

impl MetricsFormat {
    /// OpenMetrics only for a client that names it, and does not prefer text.
    pub fn negotiate(accept: &str) -> Self {
        let open_metrics = quality(accept, "application/openmetrics-text");
        match open_metrics > 0.0 && open_metrics >= quality(accept, "text/plain") {
            true => Self::OpenMetrics,
            false => Self::Text,
        }
    }

    pub fn content_type(self) -> &'static str {
        match self {
            Self::OpenMetrics => "application/openmetrics-text; version=1.0.0; charset=utf-8",
            Self::Text => "text/plain; version=0.0.4; charset=utf-8",
        }
    }

    /// Converts a page in OpenMetrics to this format.
    pub fn convert(self, page: String) -> String {
        match self {
            Self::OpenMetrics => page,
            Self::Text => as_text(&page),
        }
    }
}

/// The highest weight that the header gives a media type; 0 if it does not name it.
fn quality(accept: &str, media_type: &str) -> f32 {
    let weight = |range: &str| {
        let mut parts = range.split(';').map(str::trim);
        parts.next().filter(|name| name.eq_ignore_ascii_case(media_type))?;
        parts.find_map(|part| part.strip_prefix("q=")).unwrap_or("1").parse().ok()
    };
    accept.split(',').filter_map(weight).fold(0.0, f32::max)
}

/// `# EOF` stays: it is a comment in this format, and scripts can check with it that the page is complete.
fn as_text(page: &str) -> String {
    let mut text = String::with_capacity(page.len());
    let mut help = "";
    for line in page.lines() {
        let name_and_rest = |prefix| line.strip_prefix(prefix)?.split_once(' ');
        if let Some((_, sentence)) = name_and_rest("# HELP ") {
            // The name depends on the type, which is in the next line.
            help = sentence;
        } else if let Some((name, kind)) = name_and_rest("# TYPE ") {
            let suffix = if kind == "counter" { "_total" } else { "" };
            text += &format!("# HELP {name}{suffix} {help}\n# TYPE {name}{suffix} {kind}\n");
        } else {
            text += line;
            text += "\n";
        }
    }
    text
}

#[cfg(test)]
mod tests {
    use super::{MetricsFormat::*, *};

    #[test]
    fn the_format_follows_the_weights() {
        for (accept, format) in [
            ("", Text),
            ("*/*", Text),
            ("application/openmetrics-text;version=1.0.0,text/plain;q=0.5,*/*;q=0.1", OpenMetrics),
            ("application/openmetrics-text; q=0.3, text/plain; version=0.0.4", Text),
            ("application/openmetrics-text;q=0", Text),
        ] {
            assert_eq!(MetricsFormat::negotiate(accept), format, "{accept}");
        }
    }

    #[test]
    fn text_has_the_same_samples_with_its_own_types() {
        let page = "# HELP a A.\n# TYPE a counter\na_total 1\n# HELP b B.\n# TYPE b gauge\nb 2\n";
        let text = "# HELP a_total A.\n# TYPE a_total counter\na_total 1\n\
                    # HELP b B.\n# TYPE b gauge\nb 2\n";
        assert_eq!(Text.convert(page.to_owned()), text);
    }
}
