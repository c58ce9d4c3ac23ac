//! The connection between a long operation and the tool that shows it. No operation prints anything itself.

use futures_util::future::BoxFuture;

use crate::failure::Result;

/// Takes the bytes that are done, and all bytes. The display ends when it is dropped.
pub type ByteProgress<'a> = Box<dyn Fn(u64, u64) + Send + Sync + 'a>;

/// Receives the messages of an operation while it runs, and can interrupt its waits.
pub trait Observer: Sync {
    /// The operation does not do all that the user expects.
    fn warn(&self, warnings: &[String]);

    /// A hint for people.
    fn note(&self, text: &str);

    /// A line about a step that is complete.
    ///
    /// # Errors
    /// It cannot be shown.
    fn report(&self, line: &str) -> Result<()>;

    /// Begins the display of a step that copies bytes.
    fn progress_of_bytes(&self, what: &'static str) -> ByteProgress<'_>;

    /// Completes when the user does not want to wait any longer.
    fn interrupted(&self) -> BoxFuture<'_, ()>;
}
