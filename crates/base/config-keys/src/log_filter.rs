//! The values of `log.level`.

const LEVELS: [&str; 6] = ["off", "error", "warn", "info", "debug", "trace"];

/// Whether each part of the text is a level, or a module with its level.
///
/// The logging library takes any other word, such as `warning`, for the only module that logs.
#[must_use]
pub fn is_log_filter(text: &str) -> bool {
    text.split(',').all(|directive| {
        let level = directive.rsplit_once('=').map_or(directive, |(_, level)| level);
        LEVELS.iter().any(|known| level.trim().eq_ignore_ascii_case(known))
    })
}

#[cfg(test)]
mod tests {
    use crate::broker_key;

    #[test]
    fn a_misspelled_level_is_refused() {
        let key = broker_key("log.level").unwrap();
        for text in ["warn", "INFO", "info,chronik_net=debug", "chronik_net=off"] {
            assert!(key.parse(text).is_ok(), "{text}");
        }
        for text in ["warning", "", "fatal", "info,chronik_net", "chronik_net=warning"] {
            assert!(key.parse(text).is_err(), "{text}");
        }
    }
}
