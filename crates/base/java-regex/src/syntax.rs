//! The tree of a pattern.

use regex_syntax::hir::ClassUnicode;

/// A part of a pattern.
#[derive(Clone, Debug)]
pub(crate) enum Node {
    Character(ClassUnicode),
    Position(Position),
    Sequence(Vec<Self>),
    Alternatives(Vec<Self>),
    /// A capturing group with its number.
    Group(usize, Box<Self>),
    Repetition(Count, Box<Self>),
    /// A look-around or an atomic group. The search does not backtrack into it.
    Subpattern(Subpattern, Box<Self>),
    BackReference {
        group: usize,
        ignores_case: bool,
    },
}

/// A quantifier.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Count {
    pub min: u32,
    pub max: Option<u32>,
    pub is_lazy: bool,
}

#[derive(Clone, Copy, Debug)]
pub(crate) enum Subpattern {
    Atomic,
    Ahead { is_negated: bool },
    Behind { is_negated: bool },
}

/// A condition on the characters around a position. `is_unix` is the flag `d`: only `\n` ends a line.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Position {
    Start,
    End,
    /// The end, or the line break before it.
    LastLineEnd {
        is_unix: bool,
    },
    LineStart {
        is_unix: bool,
    },
    LineEnd {
        is_unix: bool,
    },
    /// Of ASCII words, as from Java 19 on.
    WordBoundary {
        is_negated: bool,
    },
}

/// Whether Java takes the character for the end of a line.
#[must_use]
pub fn is_line_break(c: char) -> bool {
    matches!(c, '\n' | '\r' | '\u{85}' | '\u{2028}' | '\u{2029}')
}

impl Position {
    /// Whether the condition holds between two parts of a text.
    pub fn holds(self, before: &str, after: &str) -> bool {
        let is_break = |c: char, is_unix| if is_unix { c == '\n' } else { is_line_break(c) };
        let splits_break =
            |is_unix: bool| !is_unix && before.ends_with('\r') && after.starts_with('\n');
        match self {
            Self::Start => before.is_empty(),
            Self::End => after.is_empty(),
            Self::LastLineEnd { is_unix } => {
                let is_last = after.chars().nth(1).is_none() || after == "\r\n";
                is_last && Self::LineEnd { is_unix }.holds(before, after)
            }
            Self::LineStart { is_unix } => {
                let follows_break = before.chars().next_back().is_none_or(|c| is_break(c, is_unix));
                follows_break && !after.is_empty() && !splits_break(is_unix)
            }
            Self::LineEnd { is_unix } => {
                after.chars().next().is_none_or(|c| is_break(c, is_unix)) && !splits_break(is_unix)
            }
            Self::WordBoundary { is_negated } => {
                let is_word = |c: char| c.is_ascii_alphanumeric() || c == '_';
                (before.ends_with(is_word) != after.starts_with(is_word)) != is_negated
            }
        }
    }
}

impl Node {
    /// The most characters of a match; `usize::MAX` without a limit.
    pub fn length_max(&self) -> usize {
        match self {
            Self::Character(_) => 1,
            Self::Sequence(all) => all.iter().map(Self::length_max).fold(0, usize::saturating_add),
            Self::Alternatives(all) => all.iter().map(Self::length_max).max().unwrap_or(0),
            Self::Group(_, node) | Self::Subpattern(Subpattern::Atomic, node) => node.length_max(),
            Self::Repetition(count, node) => {
                node.length_max().saturating_mul(count.max.map_or(usize::MAX, |max| max as usize))
            }
            Self::Position(_) | Self::Subpattern(..) => 0,
            Self::BackReference { .. } => usize::MAX,
        }
    }
}
