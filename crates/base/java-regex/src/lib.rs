//! Regular expressions with the syntax and meaning of Java, for mapping rules and JSON Schema.
//!
//! ```text
//! text ─► parser ─► Node ─┬► linear: an automaton, if the pattern has one and only the verdict is needed
//!                         └► backtracker: everything else
//! ```
//!
//! Java and Rust's libraries accept many of the same texts with different meanings: Java's `\w` and `(?i)` know only
//! ASCII, `\<` is a character, and `[[:alpha:]]` a set of five. So each element is translated or rejected. The
//! backtracker is our own, because `fancy-regex` neither limits nor reports the work between two backtracks.
//!
//! **Invariant:** a search deducts its work from the steps of its caller, and fails when there are none left.

mod backtracker;
mod linear;
mod parser;
mod syntax;
#[cfg(test)]
mod tests;

use std::ops::Range;

use backtracker::Program;
use linear::Automaton;
pub use syntax::is_line_break;
use syntax::{Node, Position};

/// A compiled pattern.
#[derive(Clone, Debug)]
pub struct JavaRegex {
    program: Program,
    automaton: Option<Automaton>,
    /// The name of each group, from group 1 on.
    names: Vec<Option<String>>,
    bytes: usize,
}

/// A pattern that Java rejects, or that has no translation.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("unsupported pattern `{pattern}`: {reason}")]
pub struct InvalidPattern {
    pattern: String,
    reason: &'static str,
}

/// A search has used up its steps, so its result is unknown.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the pattern needs too many steps of backtracking")]
pub struct OutOfSteps;

/// The bytes of the text that each group has matched. Group 0 is the whole match.
pub type Groups = Vec<Option<Range<usize>>>;

impl JavaRegex {
    /// Compiles a pattern that finds parts of a text.
    ///
    /// # Errors
    /// See [`InvalidPattern`].
    pub fn new(pattern: &str) -> Result<Self, InvalidPattern> {
        Self::compile(pattern, |node| node)
    }

    /// Compiles a pattern that finds only a whole text, as Java's `matches` does.
    ///
    /// # Errors
    /// See [`InvalidPattern`].
    pub fn whole(pattern: &str) -> Result<Self, InvalidPattern> {
        let [start, end] = [Position::Start, Position::End].map(Node::Position);
        Self::compile(pattern, |node| Node::Sequence(vec![start, node, end]))
    }

    fn compile(pattern: &str, wrap: impl FnOnce(Node) -> Node) -> Result<Self, InvalidPattern> {
        let invalid = |reason| InvalidPattern { pattern: pattern.to_owned(), reason };
        let parsed = parser::parse(pattern).map_err(invalid)?;
        let node = wrap(parsed.node);
        let mut bytes = parsed.bytes;
        let automaton = Automaton::build(&node, &mut bytes);
        let program = Program::compile(node, parsed.names.len());
        Ok(Self { program, automaton, names: parsed.names, bytes })
    }

    /// The memory that the compilation has needed, or that searches can keep.
    #[must_use]
    pub fn bytes(&self) -> usize {
        self.bytes
    }

    /// The number of groups, without group 0.
    #[must_use]
    pub fn group_count(&self) -> usize {
        self.names.len()
    }

    /// The number of the group with this name.
    #[must_use]
    pub fn group_named(&self, name: &str) -> Option<usize> {
        self.names.iter().position(|known| known.as_deref() == Some(name)).map(|index| index + 1)
    }

    /// Whether the text has a match. A step is about the work for one byte.
    ///
    /// # Errors
    /// See [`OutOfSteps`].
    pub fn finds(&self, text: &str, steps: &mut usize) -> Result<bool, OutOfSteps> {
        match self.automaton.as_ref().and_then(|automaton| automaton.finds(text, steps)) {
            Some(verdict) => Ok(verdict),
            None => Ok(self.groups_at(text, 0, steps)?.is_some()),
        }
    }

    /// The first match that begins at the byte `from` or later.
    ///
    /// # Errors
    /// See [`OutOfSteps`].
    pub fn groups_at(
        &self,
        text: &str,
        from: usize,
        steps: &mut usize,
    ) -> Result<Option<Groups>, OutOfSteps> {
        self.program.search(text, from, steps)
    }
}
