//! Colours of the output. They only repeat what the text states.

use anstyle::{AnsiColor, Style};

/// Titles of tables.
pub(crate) const HEAD: Style = Style::new().bold();
/// Unknown and less important values.
pub(crate) const QUIET: Style = Style::new().dimmed();
/// Names and keys.
pub(crate) const NAME: Style = AnsiColor::Cyan.on_default();
/// Texts within records.
pub(crate) const TEXT: Style = AnsiColor::Green.on_default();
/// A risk for records or availability.
pub(crate) const BAD: Style = AnsiColor::Red.on_default().bold();
/// A condition that requires attention.
pub(crate) const WARN: Style = AnsiColor::Yellow.on_default();
/// The expected state.
pub(crate) const GOOD: Style = AnsiColor::Green.on_default();
