//! Repeated output, for `--watch`.

use std::time::Duration;

use crate::{context::Context, exit::Exit, failure::Result, output::closed_pipe};

/// Moves the cursor to the top left corner and deletes everything after it.
const CLEAR: &str = "\x1b[H\x1b[J";

/// Runs `print` once, or at this interval until Ctrl-C. An incomplete result does not end the repetition.
pub(crate) async fn watch(
    context: &Context,
    interval: Option<Duration>,
    print: impl AsyncFn() -> Result<()>,
) -> Result<()> {
    let Some(interval) = interval else { return print().await };
    let mut ticks = tokio::time::interval(interval.max(Duration::from_millis(100)));
    let mut closed = std::pin::pin!(closed_pipe());
    let mut interrupted = std::pin::pin!(crate::signals::interrupted());
    loop {
        tokio::select! {
            _ = ticks.tick() => {}
            () = &mut interrupted => return Ok(()),
            () = &mut closed => return Ok(()),
        }
        if context.output.is_terminal() {
            context.output.bytes(CLEAR.as_bytes())?;
        }
        match print().await {
            Err(failure) if failure.exit == Exit::Partial => context.output.note(&failure.message),
            result => result?,
        }
    }
}
