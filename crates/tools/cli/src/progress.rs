//! Display of long operations, on standard error of a terminal.

use std::{borrow::Cow, io::IsTerminal, time::Duration};

use chronik_types::Monotonic;
use indicatif::{ProgressBar, ProgressDrawTarget, ProgressStyle};

use crate::context::Context;

/// Operations that end earlier show no progress.
const DELAY: Duration = Duration::from_millis(500);

/// The part of an operation that is complete. The display disappears at the end.
pub(crate) struct ProgressLine<'a> {
    context: &'a Context,
    bar: ProgressBar,
    begin: Monotonic,
}

impl<'a> ProgressLine<'a> {
    /// The display of an operation on bytes, with its name.
    pub fn of_bytes(context: &'a Context, what: impl Into<Cow<'static, str>>) -> Self {
        Self::new(
            context,
            what,
            "{decimal_bytes} of {decimal_total_bytes}, {decimal_bytes_per_sec}, {eta} left",
        )
    }

    /// The same for an operation that counts `items`.
    pub fn counting(context: &'a Context, what: &'static str, items: &str) -> Self {
        Self::new(context, what, &format!("{{human_pos}} of {{human_len}} {items}"))
    }

    /// The same if the number of all items is unknown.
    pub fn without_total(context: &'a Context, what: &'static str, items: &str) -> Self {
        Self::with_template(context, what, &format!("{{msg}}  {{human_pos}} {items}"))
    }

    fn new(context: &'a Context, what: impl Into<Cow<'static, str>>, amounts: &str) -> Self {
        Self::with_template(context, what, &format!("{{msg}}  {{bar:24}}  {amounts}"))
    }

    fn with_template(
        context: &'a Context,
        what: impl Into<Cow<'static, str>>,
        template: &str,
    ) -> Self {
        let is_shown = std::io::stderr().is_terminal() && !context.output.is_quiet;
        let target =
            if is_shown { ProgressDrawTarget::stderr() } else { ProgressDrawTarget::hidden() };
        let bar = ProgressBar::with_draw_target(Some(0), target).with_message(what);
        // The template is constant, and a wrong one is only displayed differently.
        bar.set_style(
            ProgressStyle::with_template(template).unwrap_or_else(|_| ProgressStyle::default_bar()),
        );
        Self { context, bar, begin: context.env.clock.monotonic() }
    }

    /// Updates the display.
    pub fn set(&self, done: u64, total: u64) {
        if self.context.env.clock.monotonic().since(self.begin) >= DELAY {
            self.bar.set_length(total);
            self.bar.set_position(done.min(total));
        }
    }
}

impl Drop for ProgressLine<'_> {
    fn drop(&mut self) {
        self.bar.finish_and_clear();
    }
}
