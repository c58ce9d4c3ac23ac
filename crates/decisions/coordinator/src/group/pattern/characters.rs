//! Character classes of patterns, reduced to the characters that a topic name can have.
//!
//! The reduction makes a Unicode class as cheap as `[a-z]`.

use std::ops::{BitOr, Not};

use regex_syntax::hir::{Class, ClassBytes, ClassBytesRange, Hir};

/// A set of characters of topic names, with one bit for each ASCII code.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Characters(u128);

const LOWER: u128 = bits(b'a', b'z');
const UPPER: u128 = bits(b'A', b'Z');
const LETTERS: u128 = LOWER | UPPER;
const DIGITS: u128 = bits(b'0', b'9');
const DASH: u128 = 1 << b'-';
const DOT: u128 = 1 << b'.';
const UNDERSCORE: u128 = 1 << b'_';
const PUNCTUATION: u128 = DASH | DOT | UNDERSCORE;

/// The general categories of Unicode without a character of topic names.
const OTHER_CATEGORIES: &str =
    "C Cc Cf Co Cs Lm Lo Lt M Mc Me Mn Nl No Pe Pf Pi Ps S Sc Sk Sm So Z Zl Zp Zs";

/// The bits from `first` to `last`, which are ASCII codes.
const fn bits(first: u8, last: u8) -> u128 {
    (u128::MAX << first) & (u128::MAX >> (127 - last))
}

impl Characters {
    pub(super) const NONE: Self = Self(0);
    pub(super) const ALL: Self = Self(LETTERS | DIGITS | PUNCTUATION);

    /// The code points from `first` to `last`.
    pub(super) fn range(first: u32, last: u32, ignores_case: bool) -> Self {
        let ascii = if first < 128 { bits(first as u8, last.min(127) as u8) } else { 0 };
        let mut set = Self(ascii & Self::ALL.0);
        // The long s and the Kelvin sign are the only other cases of ASCII letters.
        for (other, letter) in [(0x17f, b's'), (0x212a, b'k')] {
            if ignores_case && (first..=last).contains(&other) {
                set.0 |= 1 << letter;
            }
        }
        set.folded(ignores_case)
    }

    /// The class `[:name:]`.
    pub(super) fn posix(name: &str) -> Option<Self> {
        Some(Self(match name {
            "alnum" => LETTERS | DIGITS,
            "alpha" => LETTERS,
            "ascii" | "graph" | "print" => Self::ALL.0,
            "blank" | "cntrl" | "space" => 0,
            "digit" => DIGITS,
            "lower" => LOWER,
            "punct" => PUNCTUATION,
            "upper" => UPPER,
            "word" => LETTERS | DIGITS | UNDERSCORE,
            "xdigit" => DIGITS | bits(b'a', b'f') | bits(b'A', b'F'),
            _ => return None,
        }))
    }

    /// The class `\p{name}`: a general category or a script.
    pub(super) fn unicode(name: &str) -> Option<Self> {
        Some(Self(match name {
            "Any" => Self::ALL.0,
            "Common" => DIGITS | PUNCTUATION,
            "L" | "Latin" => LETTERS,
            "Ll" => LOWER,
            "Lu" => UPPER,
            "N" | "Nd" => DIGITS,
            "P" => PUNCTUATION,
            "Pc" => UNDERSCORE,
            "Pd" => DASH,
            "Po" => DOT,
            _ if OTHER_CATEGORIES.split(' ').any(|other| other == name) => 0,
            _ if is_other_script(name) => 0,
            _ => return None,
        }))
    }

    /// Adds the other case of each letter, if the case is ignored.
    pub(super) fn folded(self, ignores_case: bool) -> Self {
        let distance = b'a' - b'A';
        let other_case = (self.0 & UPPER) << distance | (self.0 & LOWER) >> distance;
        if ignores_case { Self(self.0 | other_case) } else { self }
    }

    pub(super) fn bytes(self) -> impl Iterator<Item = u8> {
        (0..128).filter(move |byte| self.0 >> byte & 1 == 1)
    }

    pub(super) fn into_hir(self) -> Hir {
        let ranges = self.bytes().map(|byte| ClassBytesRange::new(byte, byte));
        Hir::class(Class::Bytes(ClassBytes::new(ranges)))
    }
}

/// Whether this is the name of a script without ASCII characters.
fn is_other_script(name: &str) -> bool {
    let is_word = name.starts_with(|first: char| first.is_ascii_uppercase())
        && name.chars().all(|each| each.is_ascii_alphabetic() || each == '_');
    is_word
        && regex_syntax::parse(&format!(r"\p{{sc={name}}}")).is_ok_and(|class| {
            // In UTF-8, only ASCII characters have one byte.
            class.properties().minimum_len() > Some(1)
        })
}

impl BitOr for Characters {
    type Output = Self;

    fn bitor(self, other: Self) -> Self {
        Self(self.0 | other.0)
    }
}

impl Not for Characters {
    type Output = Self;

    fn not(self) -> Self {
        Self(!self.0 & Self::ALL.0)
    }
}
