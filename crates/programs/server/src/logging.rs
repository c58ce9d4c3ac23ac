//! Log output of this process: format and level.

use std::io::{self, IsTerminal};

use chronik_config::LogFormat;
use tracing_subscriber::{
    EnvFilter, Layer, Registry, layer::SubscriberExt, reload, util::SubscriberInitExt,
};

/// Handle that changes the log level at runtime.
#[derive(Clone)]
pub struct LogLevel(reload::Handle<EnvFilter, Registry>);

/// Error for an invalid log level.
#[derive(Debug, thiserror::Error)]
#[error(
    "invalid log level `{level}`; use error, warn, info, debug, trace, or a filter such as \
     `info,chronik_net=debug`"
)]
pub(crate) struct InvalidLevel {
    level: String,
}

impl LogLevel {
    /// Starts log output to standard error.
    pub(crate) fn install(format: LogFormat, level: &str) -> Result<Self, InvalidLevel> {
        let (filter, handle) = reload::Layer::new(filter(level)?);
        let lines = tracing_subscriber::fmt::layer().with_writer(io::stderr);
        let lines = match format {
            LogFormat::Text => lines.with_ansi(io::stderr().is_terminal()).boxed(),
            LogFormat::Json => lines.json().flatten_event(true).boxed(),
        };
        // Fails only if a test has installed a subscriber before.
        let _ = tracing_subscriber::registry().with(lines.with_filter(filter)).try_init();
        Ok(Self(handle))
    }

    /// The current level.
    pub(crate) fn get(&self) -> String {
        self.0.with_current(ToString::to_string).unwrap_or_default()
    }

    /// Changes the level.
    pub(crate) fn set(&self, level: &str) -> Result<(), InvalidLevel> {
        let filter = filter(level)?;
        self.0.reload(filter).map_err(|_| InvalidLevel { level: level.to_owned() })
    }
}

/// The filter for `level`. The Raft library logs every step of an election and a warning for every heartbeat to a
/// stopped node, so its level is lower unless the filter names it.
fn filter(level: &str) -> Result<EnvFilter, InvalidLevel> {
    // The parser of the library takes no blanks.
    let level = &level.replace(char::is_whitespace, "");
    if !chronik_config_keys::is_log_filter(level) {
        return Err(InvalidLevel { level: level.to_owned() });
    }

    // Without a level of their own, the other modules would not even log errors.
    let has_general_level = level.split(',').any(|directive| !directive.contains('='));
    let default = if has_general_level { "" } else { "info," };
    let silent = level.eq_ignore_ascii_case("error") || level.eq_ignore_ascii_case("off");
    let is_verbose = ["debug", "trace"].iter().any(|name| level.eq_ignore_ascii_case(name));
    let raft_filter = match is_verbose {
        _ if silent || level.contains("openraft") => "",
        true => ",openraft=warn",
        false => ",openraft=error",
    };
    let parts: String = level.split(',').flat_map(parts_of_broker).collect();
    let text = format!("{default}{level}{parts}{raft_filter}");
    EnvFilter::builder().parse(text).map_err(|_| InvalidLevel { level: level.to_owned() })
}

/// The target `chronik_broker` stands for all crates of the broker, so these get its directive too.
fn parts_of_broker(directive: &str) -> Vec<String> {
    let Some(rest) = directive.trim().strip_prefix("chronik_broker") else { return Vec::new() };
    let of_features =
        rest.replace("::schema_registry", "::registry").replace("::share", "::queues");
    let of_monitoring = rest.strip_prefix("::monitoring").unwrap_or(rest);
    let crates = [
        ("core", rest),
        ("coordinator_runtime", rest),
        ("features", &of_features),
        ("monitoring", of_monitoring),
    ];
    crates.map(|(name, rest)| format!(",chronik_{name}{rest}")).into()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn raft_library_logs_less_by_default() {
        let shown = |level: &str| filter(level).unwrap().to_string();
        assert!(shown("info").contains("openraft=error"));
        assert!(shown("debug").contains("openraft=warn"));
        assert_eq!(shown("error"), "error");
        assert!(
            shown("chronik_broker::replication=debug").contains("chronik_core::replication=debug")
        );
        assert!(!shown("info,openraft=debug").contains("warn"));
    }

    #[test]
    fn a_filter_for_one_module_does_not_silence_the_others() {
        let shown = filter("chronik_net=debug").unwrap().to_string();
        assert!(shown.split(',').any(|directive| directive == "info"), "{shown}");
    }

    #[test]
    fn valid_levels_and_filters_are_accepted() {
        for level in ["info", "WARN", "info, chronik_net = debug"] {
            assert!(filter(level).is_ok(), "{level}");
        }
        for level in ["loud=very", "info,=,", "warning", ""] {
            assert!(filter(level).is_err(), "{level}");
        }
    }
}
