//! The display of the operations of other crates: their warnings, notes and progress.

use chronik_admin::{
    failure::{Failure, Result},
    observer::{ByteProgress, Observer},
};
use futures_util::future::BoxFuture;

use crate::{context::Context, output::warn, progress::ProgressLine, reassignment, signals};

impl Observer for Context {
    fn warn(&self, warnings: &[String]) {
        warn(warnings);
    }

    fn note(&self, text: &str) {
        self.output.note(text);
    }

    fn report(&self, line: &str) -> Result<()> {
        reassignment::report(self, line).map_err(|failure| Failure::other(failure.message))
    }

    fn progress_of_bytes(&self, what: &'static str) -> ByteProgress<'_> {
        let line = ProgressLine::of_bytes(self, what);
        Box::new(move |done, total| line.set(done, total))
    }

    fn interrupted(&self) -> BoxFuture<'_, ()> {
        Box::pin(signals::interrupted())
    }
}
