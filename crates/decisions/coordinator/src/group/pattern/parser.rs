//! Parser for the syntax of RE2/J, with its descriptions of errors.
//!
//! The parser of the `regex` crate reads some patterns differently, for example `\Q…\E`, octal escapes, a literal
//! `{`, and `[`, `&&` or `--` in a class. This one produces the same intermediate representation.

use std::collections::BTreeSet;

use regex_syntax::hir::{Hir, Look, Repetition};

use super::PatternError;
use super::characters::Characters;

/// The deepest nesting of groups and repetitions. The compiler recurses over it.
const DEPTH_MAX: usize = 64;
const COUNT_MAX: u32 = 1000;

const INVALID_RANGE: PatternError = PatternError::Syntax("invalid character class range");
const INVALID_ESCAPE: PatternError = PatternError::Syntax("invalid escape sequence");
const INVALID_NAME: PatternError = PatternError::Syntax("invalid named capture");
const MISSING_PARENTHESIS: PatternError = PatternError::Syntax("missing closing )");
const UNEXPECTED_PARENTHESIS: PatternError = PatternError::Syntax("regexp/syntax: internal error");

pub(super) fn parse(pattern: &str) -> Result<Hir, PatternError> {
    let mut parser = Parser { rest: pattern, ..Parser::default() };
    let parsed = parser.alternatives(0)?;
    if parser.rest.is_empty() { Ok(parsed.hir) } else { Err(UNEXPECTED_PARENTHESIS) }
}

#[derive(Default)]
struct Parser<'p> {
    rest: &'p str,
    /// The flag `i`. The other flags cannot change whether a topic name matches.
    ignores_case: bool,
    /// The names of the capture groups so far.
    names: BTreeSet<&'p str>,
    /// Whether `rest` is known to contain no `:]`. A search for each `[:` would take quadratic time.
    lacks_posix_end: bool,
}

/// An expression, and the depth of the groups and repetitions in it.
struct Node {
    hir: Hir,
    depth: usize,
}

impl Node {
    fn leaf(hir: Hir) -> Self {
        Self { hir, depth: 0 }
    }

    fn join(nodes: Vec<Self>, join: fn(Vec<Hir>) -> Hir) -> Self {
        let depth = nodes.iter().map(|node| node.depth).max().unwrap_or_default();
        Self { hir: join(nodes.into_iter().map(|node| node.hir).collect()), depth }
    }

    fn nested(self, wrap: impl FnOnce(Hir) -> Hir) -> Result<Self, PatternError> {
        if self.depth >= DEPTH_MAX {
            return Err(PatternError::TooComplex);
        }
        Ok(Self { hir: wrap(self.hir), depth: self.depth + 1 })
    }
}

impl<'p> Parser<'p> {
    fn next(&mut self) -> Option<char> {
        let mut characters = self.rest.chars();
        let first = characters.next();
        self.rest = characters.as_str();
        first
    }

    /// Skips `prefix`, if it comes next.
    fn skip(&mut self, prefix: &str) -> bool {
        let Some(rest) = self.rest.strip_prefix(prefix) else { return false };
        self.rest = rest;
        true
    }

    /// Reads up to and including `end`, if it occurs, and returns the text before it.
    fn until(&mut self, end: &str) -> Option<&'p str> {
        let (text, rest) = self.rest.split_once(end)?;
        self.rest = rest;
        Some(text)
    }

    /// Reads up to a `)` or the end, inside `open` groups.
    fn alternatives(&mut self, open: usize) -> Result<Node, PatternError> {
        let mut alternatives = vec![self.sequence(open)?];
        while self.skip("|") {
            alternatives.push(self.sequence(open)?);
        }
        Ok(Node::join(alternatives, Hir::alternation))
    }

    fn sequence(&mut self, open: usize) -> Result<Node, PatternError> {
        let mut items: Vec<Node> = Vec::new();
        let mut follows_repetition = false;
        while !self.rest.is_empty() && !self.rest.starts_with(['|', ')']) {
            let Some((min, max)) = self.repetition()? else {
                // As in RE2/J, a literal brace cannot be repeated.
                follows_repetition = self.rest.starts_with('{');
                self.item(open, &mut items)?;
                continue;
            };

            // A lazy repetition matches the same whole names as a greedy one.
            self.skip("?");
            if follows_repetition {
                return Err(PatternError::Syntax("invalid nested repetition operator"));
            }
            follows_repetition = true;

            let missing = PatternError::Syntax("missing argument to repetition operator");
            let repeated = items.pop().ok_or(missing)?.nested(|sub| {
                Hir::repetition(Repetition { min, max, greedy: true, sub: Box::new(sub) })
            })?;
            items.push(repeated);
        }
        Ok(Node::join(items, Hir::concat))
    }

    /// Reads the bounds of a repetition, if one comes next.
    fn repetition(&mut self) -> Result<Option<(u32, Option<u32>)>, PatternError> {
        for (operator, bounds) in [("*", (0, None)), ("+", (1, None)), ("?", (0, Some(1)))] {
            if self.skip(operator) {
                return Ok(Some(bounds));
            }
        }

        let Some((min, max, rest)) = counted(self.rest) else { return Ok(None) };
        if min > max.unwrap_or(COUNT_MAX) || max > Some(COUNT_MAX) {
            return Err(PatternError::Syntax("invalid repeat count"));
        }
        self.rest = rest;
        Ok(Some((min, max)))
    }

    /// Reads one item. Flags add nothing to `items`, and a quotation adds each of its characters.
    fn item(&mut self, open: usize, items: &mut Vec<Node>) -> Result<(), PatternError> {
        let assertions = [
            ("^", Look::Start),
            (r"\A", Look::Start),
            ("$", Look::End),
            (r"\z", Look::End),
            (r"\b", Look::WordAscii),
            (r"\B", Look::WordAsciiNegate),
        ];

        if let Some((_, look)) = assertions.into_iter().find(|(text, _)| self.skip(text)) {
            items.push(Node::leaf(Hir::look(look)));
        } else if self.skip("(") {
            items.extend(self.group(open)?);
        } else if self.skip(r"\Q") {
            let quoted = self.until(r"\E").unwrap_or_else(|| std::mem::take(&mut self.rest));
            items.extend(quoted.chars().map(|c| Node::leaf(self.literal(c.into()).into_hir())));
        } else {
            let characters = if self.skip(".") {
                Characters::ALL
            } else if self.skip("[") {
                self.class()?
            } else if let Some(class) = self.escaped_class()? {
                class
            } else {
                let code = self.character()?;
                self.literal(code)
            };
            items.push(Node::leaf(characters.into_hir()));
        }
        Ok(())
    }

    fn literal(&self, code: u32) -> Characters {
        Characters::range(code, code, self.ignores_case)
    }

    /// Reads a group or flags, after the `(`.
    fn group(&mut self, open: usize) -> Result<Option<Node>, PatternError> {
        let ignores_case_outside = self.ignores_case;
        if self.skip("?P<") || self.skip("?<") {
            let name = self.until(">").ok_or(INVALID_NAME)?;
            if name.is_empty() || !name.chars().all(|c| c.is_ascii_alphanumeric() || c == '_') {
                return Err(INVALID_NAME);
            }
            if !self.names.insert(name) {
                return Err(PatternError::Syntax("duplicate capture group name"));
            }
        } else if self.skip("?") && self.flags()? == ')' {
            return Ok(None);
        }

        if open >= DEPTH_MAX {
            return Err(PatternError::TooComplex);
        }
        let inside = self.alternatives(open + 1)?;
        self.ignores_case = ignores_case_outside;
        if self.skip(")") { inside.nested(|hir| hir).map(Some) } else { Err(MISSING_PARENTHESIS) }
    }

    /// Reads flags, and returns the `)` or `:` that ends them.
    fn flags(&mut self) -> Result<char, PatternError> {
        let mut is_negated = false;
        let mut needs_flag = false;
        loop {
            match self.next() {
                Some('i') => {
                    self.ignores_case = !is_negated;
                    needs_flag = false;
                }
                Some('m' | 's' | 'U') => needs_flag = false,
                Some('-') if !is_negated => {
                    is_negated = true;
                    needs_flag = true;
                }
                Some(end @ (')' | ':')) if !needs_flag => return Ok(end),
                _ => return Err(PatternError::Syntax("invalid or unsupported Perl syntax")),
            }
        }
    }

    /// Reads a class, after the `[`.
    fn class(&mut self) -> Result<Characters, PatternError> {
        let is_negated = self.skip("^");
        let mut set = Characters::NONE;
        // A `]` at the start is a character.
        loop {
            set = set | self.class_item()?;
            if self.skip("]") {
                return Ok(if is_negated { !set } else { set });
            }
        }
    }

    fn class_item(&mut self) -> Result<Characters, PatternError> {
        if self.rest.starts_with("[:") && !self.lacks_posix_end {
            if let Some(text) = self.until(":]") {
                return self.named(text.strip_prefix("[:").unwrap_or_default(), Characters::posix);
            }
            self.lacks_posix_end = true;
        }
        if let Some(class) = self.escaped_class()? {
            return Ok(class);
        }

        let first = self.character()?;
        let is_range = !self.rest.starts_with("-]") && self.skip("-");
        let last = if is_range { self.character()? } else { first };
        if last < first {
            return Err(INVALID_RANGE);
        }
        Ok(Characters::range(first, last, self.ignores_case))
    }

    /// Reads a class such as `\d` or `\p{Lu}`, if one comes next.
    fn escaped_class(&mut self) -> Result<Option<Characters>, PatternError> {
        let perl = [
            (r"\d", "digit"),
            (r"\D", "^digit"),
            (r"\s", "space"),
            (r"\S", "^space"),
            (r"\w", "word"),
            (r"\W", "^word"),
        ];
        if let Some((_, name)) = perl.into_iter().find(|(text, _)| self.skip(text)) {
            return self.named(name, Characters::posix).map(Some);
        }

        let is_negated = self.skip(r"\P");
        if !is_negated && !self.skip(r"\p") {
            return Ok(None);
        }
        let name = if self.skip("{") {
            self.until("}").map(str::to_owned)
        } else {
            self.next().map(String::from)
        };
        let set = self.named(&name.ok_or(INVALID_RANGE)?, Characters::unicode)?;
        Ok(Some(if is_negated { !set } else { set }))
    }

    /// The class with this name; a leading `^` negates it.
    fn named(
        &self,
        name: &str,
        find: fn(&str) -> Option<Characters>,
    ) -> Result<Characters, PatternError> {
        let negated = name.strip_prefix('^');
        let set = find(negated.unwrap_or(name)).ok_or(INVALID_RANGE)?.folded(self.ignores_case);
        Ok(if negated.is_some() { !set } else { set })
    }

    /// Reads a character or its escape sequence, and returns the code point.
    fn character(&mut self) -> Result<u32, PatternError> {
        // Only a class can end where a character is required.
        let first = self.next().ok_or(PatternError::Syntax("missing closing ]"))?;
        if first != '\\' {
            return Ok(first.into());
        }

        let trailing = PatternError::Syntax("trailing backslash at end of expression");
        match self.next().ok_or(trailing)? {
            // A single digit other than 0 would be a backreference.
            digit @ '0'..='7' if digit == '0' || self.rest.starts_with(|c: char| c.is_digit(8)) => {
                Ok(self.octal(digit))
            }
            'x' => self.hexadecimal().ok_or(INVALID_ESCAPE),
            'a' => Ok(0x07),
            't' => Ok(0x09),
            'n' => Ok(0x0a),
            'v' => Ok(0x0b),
            'f' => Ok(0x0c),
            'r' => Ok(0x0d),
            other if other.is_ascii_alphanumeric() => Err(INVALID_ESCAPE),
            other => Ok(other.into()),
        }
    }

    /// Reads up to two more octal digits after `first`, and returns the code point.
    fn octal(&mut self, first: char) -> u32 {
        let mut code = u32::from(first) - u32::from('0');
        for _ in 0..2 {
            let Some(digit) = self.rest.chars().next().and_then(|c| c.to_digit(8)) else { break };
            self.next();
            code = code * 8 + digit;
        }
        code
    }

    /// Reads two hexadecimal digits, or any number of them in braces.
    fn hexadecimal(&mut self) -> Option<u32> {
        if !self.skip("{") {
            return Some(self.next()?.to_digit(16)? * 16 + self.next()?.to_digit(16)?);
        }
        let digits = self.until("}").filter(|digits| !digits.starts_with('+'))?;
        u32::from_str_radix(digits, 16).ok().filter(|code| *code <= u32::from(char::MAX))
    }
}

/// Splits `{n}`, `{n,}` or `{n,m}` from the start of a text. Any other `{` is a character.
fn counted(text: &str) -> Option<(u32, Option<u32>, &str)> {
    let (min, rest) = number(text.strip_prefix('{')?)?;
    let (max, rest) = match rest.strip_prefix(',') {
        Some(rest) if rest.starts_with('}') => (None, rest),
        Some(rest) => number(rest).map(|(max, rest)| (Some(max), rest))?,
        None => (Some(min), rest),
    };
    Some((min, max, rest.strip_prefix('}')?))
}

/// Splits a decimal number without leading zeros from the start of a text.
fn number(text: &str) -> Option<(u32, &str)> {
    let rest = text.trim_start_matches(|each: char| each.is_ascii_digit());
    let digits = text.strip_suffix(rest)?;
    let is_valid = digits == "0" || !(digits.is_empty() || digits.starts_with('0'));
    is_valid.then(|| (digits.parse().unwrap_or(u32::MAX), rest))
}
