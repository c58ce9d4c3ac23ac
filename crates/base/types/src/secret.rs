//! Secret text: passwords, private keys and tokens.

use zeroize::Zeroizing;

/// Secret text, zeroed when dropped. It has neither `Debug`, `Display` nor a serialization, so that it
/// cannot become part of log output, errors or files by accident.
#[derive(Clone)]
pub struct Secret(Zeroizing<String>);

impl Secret {
    /// Wraps a secret text.
    #[must_use]
    pub fn new(text: impl Into<String>) -> Self {
        Self(Zeroizing::new(text.into()))
    }

    /// The text.
    #[must_use]
    pub fn expose(&self) -> &str {
        &self.0
    }
}
