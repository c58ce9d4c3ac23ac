//! The error of all operations on schemas and payloads.

use std::fmt;

/// The class of an [`Error`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ErrorKind {
    /// The input breaks a rule of its format or schema.
    Invalid,
    /// The input is beyond one of the [limits](crate::limits), or valid but without a form in JSON.
    Limit,
}

/// A cause in plain words, with its place if that is known: `line 3: ...` or `items[2].price: ...`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Error(Box<Details>);

/// In a box, because decoders return a result for each value.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Details {
    kind: ErrorKind,
    reference: Option<String>,
    line: Option<usize>,
    path: String,
    cause: String,
}

impl Error {
    /// An error of the kind [`ErrorKind::Invalid`].
    #[cold]
    #[must_use]
    pub fn invalid(cause: impl Into<String>) -> Self {
        Self::new(ErrorKind::Invalid, cause.into())
    }

    /// An error of the kind [`ErrorKind::Limit`].
    #[cold]
    #[must_use]
    pub fn limit(cause: impl Into<String>) -> Self {
        Self::new(ErrorKind::Limit, cause.into())
    }

    fn new(kind: ErrorKind, cause: String) -> Self {
        Self(Box::new(Details { kind, reference: None, line: None, path: String::new(), cause }))
    }

    /// Sets the line, counted from 1, unless the error has one. 0 means unknown.
    #[must_use]
    pub fn at_line(mut self, line: usize) -> Self {
        self.0.line = self.0.line.or((line > 0).then_some(line));
        self
    }

    /// Names the reference whose text has the error, unless the error names one.
    #[must_use]
    pub fn in_reference(mut self, name: &str) -> Self {
        self.0.reference.get_or_insert_with(|| excerpt(name));
        self
    }

    /// Puts a field or map key in front of the path. Each level calls this while the error returns through it.
    #[must_use]
    pub fn in_field(self, name: &str) -> Self {
        self.below(excerpt(name))
    }

    /// Puts an array index in front of the path.
    #[must_use]
    pub fn in_item(self, index: usize) -> Self {
        self.below(format!("[{index}]"))
    }

    fn below(mut self, parent: String) -> Self {
        let path = &self.0.path;
        let dot = if path.is_empty() || path.starts_with('[') { "" } else { "." };
        self.0.path = format!("{parent}{dot}{path}");
        self
    }

    /// The class of the error.
    #[must_use]
    pub fn kind(&self) -> ErrorKind {
        self.0.kind
    }

    /// The line in the text of the schema, or of the reference that the message names.
    #[must_use]
    pub fn line(&self) -> Option<usize> {
        self.0.line
    }

    /// The path of the field in the payload; empty for the whole payload.
    #[must_use]
    pub fn path(&self) -> &str {
        &self.0.path
    }

    /// The message without the place.
    #[must_use]
    pub fn cause(&self) -> &str {
        &self.0.cause
    }
}

impl fmt::Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(reference) = &self.0.reference {
            write!(f, "reference {reference}: ")?;
        }
        if let Some(line) = self.0.line {
            write!(f, "line {line}: ")?;
        }
        if !self.0.path.is_empty() {
            write!(f, "{}: ", self.0.path)?;
        }
        f.write_str(&self.0.cause)
    }
}

impl std::error::Error for Error {}

/// The start of a text from the input, for a message: at most 120 characters, without control characters.
pub(crate) fn excerpt(text: &str) -> String {
    let mut characters = text.chars().map(|c| if c.is_control() { '\u{fffd}' } else { c });
    let mut start: String = characters.by_ref().take(120).collect();
    if characters.next().is_some() {
        start.push_str("...");
    }
    start
}
