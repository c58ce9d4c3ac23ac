//! Parser of Java's syntax. It also accepts the forms of ECMA 262 that have no other meaning in Java.

mod class;

use regex_syntax::hir::{Class, ClassUnicode, ClassUnicodeRange, HirKind};

use crate::syntax::{Count, Node, Position, Subpattern};

/// The reason why a pattern is rejected.
type Rejection = &'static str;

/// Maximum depth of groups and classes.
const DEPTH_MAX: usize = 50;
/// Maximum memory of the tree. A class such as `\p{L}` has hundreds of ranges.
const BYTES_MAX: usize = 4 << 20;

pub(crate) struct Parsed {
    pub node: Node,
    /// The name of each group, from group 1 on.
    pub names: Vec<Option<String>>,
    pub bytes: usize,
}

pub(crate) fn parse(pattern: &str) -> Result<Parsed, Rejection> {
    let unquoted = unquote(pattern);
    let mut parser =
        Parser { rest: &unquoted, flags: Flags::default(), depth: 0, names: Vec::new(), bytes: 0 };
    let node = parser.alternatives()?;
    if !parser.rest.is_empty() {
        return Err("a `)` closes no group");
    }
    Ok(Parsed { node, names: parser.names, bytes: parser.bytes })
}

/// Replaces the characters between `\Q` and `\E` by their numbers.
fn unquote(pattern: &str) -> String {
    let mut result = String::new();
    let mut rest = pattern;
    while let Some((before, escape)) = rest.split_once('\\') {
        result.push_str(before);
        let mut chars = escape.chars();
        match chars.next() {
            Some('Q') => {
                let quoted;
                (quoted, rest) = chars.as_str().split_once(r"\E").unwrap_or((chars.as_str(), ""));
                result.extend(quoted.chars().map(number));
            }
            escaped => {
                result.extend(std::iter::once('\\').chain(escaped));
                rest = chars.as_str();
            }
        }
    }
    result + rest
}

/// A character in a form that has no other meaning, in Java and in `regex-syntax`.
fn number(c: char) -> String {
    format!(r"\x{{{:x}}}", u32::from(c))
}

/// The flags, which last until the end of their group.
#[derive(Clone, Copy, Default)]
struct Flags {
    /// The flag `i`: letters match in either case.
    ignores_case: bool,
    /// The flag `u`: `i` also applies beyond ASCII.
    has_unicode_cases: bool,
    /// The flag `s`: a dot also matches line breaks.
    dot_matches_all: bool,
    /// The flag `m`: `^` and `$` match at each line.
    is_multiline: bool,
    /// The flag `d`: only `\n` ends a line.
    is_unix: bool,
}

struct Parser<'p> {
    rest: &'p str,
    flags: Flags,
    depth: usize,
    names: Vec<Option<String>>,
    bytes: usize,
}

impl<'p> Parser<'p> {
    fn next(&mut self) -> Option<char> {
        let mut chars = self.rest.chars();
        let next = chars.next();
        self.rest = chars.as_str();
        next
    }

    /// Consumes `text` if it follows.
    fn eat(&mut self, text: &str) -> bool {
        let Some(rest) = self.rest.strip_prefix(text) else { return false };
        self.rest = rest;
        true
    }

    /// Consumes and returns the text before `end`, and consumes `end`.
    fn until(&mut self, end: char) -> Option<&'p str> {
        let (text, rest) = self.rest.split_once(end)?;
        self.rest = rest;
        Some(text)
    }

    fn nested<T>(&mut self, parse: fn(&mut Self) -> Result<T, Rejection>) -> Result<T, Rejection> {
        if self.depth == DEPTH_MAX {
            return Err("it has more than 50 nested groups or classes");
        }
        self.depth += 1;
        let parsed = parse(self);
        self.depth -= 1;
        parsed
    }

    fn grow(&mut self, bytes: usize) -> Result<(), Rejection> {
        self.bytes += bytes;
        if self.bytes > BYTES_MAX { Err("it is too large") } else { Ok(()) }
    }

    /// Everything up to the end of the group or pattern.
    fn alternatives(&mut self) -> Result<Node, Rejection> {
        let mut alternatives = Vec::new();
        let mut sequence = Vec::new();
        while !self.rest.is_empty() && !self.rest.starts_with(')') {
            self.grow(2 * size_of::<Node>())?;
            if self.eat("|") {
                alternatives.push(Node::Sequence(std::mem::take(&mut sequence)));
            } else if let Some(element) = self.element()? {
                sequence.push(self.repetition(element)?);
            }
        }
        alternatives.push(Node::Sequence(sequence));
        Ok(Node::Alternatives(alternatives))
    }

    /// `None` for flags.
    fn element(&mut self) -> Result<Option<Node>, Rejection> {
        let Flags { dot_matches_all, is_multiline, is_unix, .. } = self.flags;
        let last_line_end = Position::LastLineEnd { is_unix };
        let positions = [
            ("^", if is_multiline { Position::LineStart { is_unix } } else { Position::Start }),
            ("$", if is_multiline { Position::LineEnd { is_unix } } else { last_line_end }),
            (r"\A", Position::Start),
            (r"\z", Position::End),
            (r"\Z", last_line_end),
            (r"\b", Position::WordBoundary { is_negated: false }),
            (r"\B", Position::WordBoundary { is_negated: true }),
        ];
        if let Some((_, position)) = positions.into_iter().find(|(text, _)| self.eat(text)) {
            return Ok(Some(Node::Position(position)));
        }

        if self.eat("(") {
            return self.nested(Self::group);
        }
        if self.rest.starts_with(['*', '+', '?', '{']) {
            return Err("`*`, `+`, `?` or `{` repeats nothing; quote it with a backslash");
        }
        if let Some(group) = self.back_reference()? {
            return Ok(Some(Node::BackReference { group, ignores_case: self.flags.ignores_case }));
        }

        let class = match self.eat(".") {
            true if dot_matches_all => r"[\x00-\x{10ffff}]".to_owned(),
            true if is_unix => r"[^\n]".to_owned(),
            true => r"[^\n\r\x85\x{2028}\x{2029}]".to_owned(),
            false => self.character()?,
        };
        self.compile_class(&class).map(|class| Some(Node::Character(class)))
    }

    /// Compiles a class in the syntax of `regex-syntax`.
    fn compile_class(&mut self, text: &str) -> Result<ClassUnicode, Rejection> {
        let mut parser = regex_syntax::ParserBuilder::new();
        parser.case_insensitive(self.flags.ignores_case && self.flags.has_unicode_cases);
        let parsed = parser.build().parse(text).map_err(|_| class::UNKNOWN_PROPERTY)?;
        let class = match parsed.into_kind() {
            HirKind::Class(Class::Unicode(class)) => class,
            HirKind::Literal(literal) => {
                let literal = String::from_utf8_lossy(&literal.0);
                ClassUnicode::new(literal.chars().map(|c| ClassUnicodeRange::new(c, c)))
            }
            _ => ClassUnicode::empty(),
        };
        self.grow(size_of_val(class.ranges()))?;
        Ok(class)
    }

    /// The group of a back reference, if one follows. A number has as many digits as there are earlier groups for.
    fn back_reference(&mut self) -> Result<Option<usize>, Rejection> {
        if self.eat(r"\k<") {
            let name = self.until('>').unwrap_or_default();
            let index = self.names.iter().position(|known| known.as_deref() == Some(name));
            return index.map(|index| Some(index + 1)).ok_or(r"`\k` names no earlier group");
        }

        let digit = |text: &str| text.chars().next()?.to_digit(10).map(|digit| digit as usize);
        let first = self.rest.strip_prefix('\\').and_then(digit).filter(|first| *first > 0);
        let Some(mut group) = first else { return Ok(None) };
        self.rest = self.rest.get(2..).unwrap_or_default();
        while let Some(longer) = digit(self.rest).map(|digit| group * 10 + digit)
            && longer <= self.names.len()
        {
            self.next();
            group = longer;
        }
        Ok(Some(group))
    }

    /// A group or flags, after the `(`.
    fn group(&mut self) -> Result<Option<Node>, Rejection> {
        const SUBPATTERNS: [(&str, Subpattern); 5] = [
            ("?=", Subpattern::Ahead { is_negated: false }),
            ("?!", Subpattern::Ahead { is_negated: true }),
            ("?<=", Subpattern::Behind { is_negated: false }),
            ("?<!", Subpattern::Behind { is_negated: true }),
            ("?>", Subpattern::Atomic),
        ];

        let outer_flags = self.flags;
        let subpattern = SUBPATTERNS.into_iter().find(|(start, _)| self.eat(start));
        let number = match subpattern {
            Some(_) => None,
            None if self.eat("?<") || self.eat("?P<") => {
                let is_valid = |name: &&str| name.chars().all(|c| c.is_alphanumeric() || c == '_');
                let name = self.until('>').filter(is_valid).filter(|name| !name.is_empty());
                let name = name.ok_or("the name of a group consists of letters and digits")?;
                Some(self.add_group(Some(name))?)
            }
            None if !self.eat("?") => Some(self.add_group(None)?),
            None if self.flags()? => None,
            None => return Ok(None),
        };

        let node = self.alternatives()?;
        if !self.eat(")") {
            return Err("a `(` is not closed");
        }
        self.flags = outer_flags;

        Ok(Some(match (subpattern, number) {
            (Some((_, kind)), _) => Node::Subpattern(kind, Box::new(node)),
            (_, Some(number)) => Node::Group(number, Box::new(node)),
            _ => node,
        }))
    }

    /// Returns the number of the group.
    fn add_group(&mut self, name: Option<&str>) -> Result<usize, Rejection> {
        if name.is_some() && self.names.iter().any(|known| known.as_deref() == name) {
            return Err("two groups have the same name");
        }
        self.names.push(name.map(str::to_owned));
        if self.names.len() > 1_000 {
            Err("it has more than 1,000 groups")
        } else {
            Ok(self.names.len())
        }
    }

    /// Applies flags. Returns whether a group follows them.
    fn flags(&mut self) -> Result<bool, Rejection> {
        let mut enables = true;
        loop {
            match self.next() {
                Some(end @ (':' | ')')) => return Ok(end == ':'),
                Some('-') if enables => enables = false,
                Some('i') => self.flags.ignores_case = enables,
                Some('u') => self.flags.has_unicode_cases = enables,
                Some('s') => self.flags.dot_matches_all = enables,
                Some('m') => self.flags.is_multiline = enables,
                Some('d') => self.flags.is_unix = enables,
                _ => {
                    return Err(
                        r"the flags are i, u, s, m and d; for letters beyond ASCII write `\p{L}`",
                    );
                }
            }
        }
    }

    /// The element with the quantifier that follows it, if any.
    fn repetition(&mut self, element: Node) -> Result<Node, Rejection> {
        let (min, max) = if self.eat("?") {
            (0, Some(1))
        } else if self.eat("*") {
            (0, None)
        } else if self.eat("+") {
            (1, None)
        } else if self.eat("{") {
            self.bounds().ok_or("write a number of repetitions as `{2}`, `{2,}` or `{2,5}`")?
        } else {
            return Ok(element);
        };

        let is_possessive = self.eat("+");
        let count = Count { min, max, is_lazy: !is_possessive && self.eat("?") };
        let atomic = |node| match node {
            Node::Character(_) => node,
            _ if is_possessive => Node::Subpattern(Subpattern::Atomic, Box::new(node)),
            _ => node,
        };
        Ok(atomic(Node::Repetition(count, Box::new(atomic(element)))))
    }

    /// The limits of a quantifier, after the `{`.
    fn bounds(&mut self) -> Option<(u32, Option<u32>)> {
        let text = self.until('}').filter(|text| !text.contains('+'))?;
        let (min, max) = text.split_once(',').unwrap_or((text, text));
        let max = if max.is_empty() { None } else { Some(max.parse().ok()?) };
        let min: u32 = min.parse().ok()?;
        max.is_none_or(|max| min <= max).then_some((min, max))
    }
}
