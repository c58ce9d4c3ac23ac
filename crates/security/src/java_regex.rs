//! Regular expressions in the syntax of Java, translated for the crate `regex`.
//!
//! Both accept many of the same texts with different meanings: Java's `\w` and `(?i)` know only ASCII, `a*+` never
//! gives characters back, `\<` is a character, and `[[:alpha:]]` a set of five. So nothing is passed on unread:
//! each element is translated or rejected.
//!
//! **Invariant:** a translation has Java's meaning for all texts without a line break.

mod class;

use regex::Regex;

/// The reason why a pattern is rejected.
type Rejection = &'static str;

/// Maximum depth of groups and classes.
const DEPTH_MAX: usize = 50;

/// A compiled pattern.
#[derive(Clone, Debug)]
pub struct JavaRegex {
    /// Finds parts of a text.
    pub(crate) part: Regex,
    /// The same, anchored at both ends.
    whole: Regex,
}

/// A pattern that Java rejects, or that has no equivalent.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("unsupported pattern `{pattern}`: {reason}")]
pub struct InvalidPattern {
    pattern: String,
    reason: String,
}

impl JavaRegex {
    /// Compiles a pattern.
    ///
    /// # Errors
    /// See [`InvalidPattern`].
    pub fn new(pattern: &str) -> Result<Self, InvalidPattern> {
        let invalid = |reason: &str| InvalidPattern {
            pattern: pattern.to_owned(),
            reason: reason.to_owned(),
        };
        let unquoted = unquote(pattern);
        let mut parser = Parser { rest: &unquoted, ignores_case: false, depth: 0 };
        let translated = parser.alternatives().map_err(invalid)?.text;
        if !parser.rest.is_empty() {
            return Err(invalid("a `)` closes no group"));
        }
        // The other lines of the error show the translation.
        let compile = |text: &str| {
            Regex::new(text)
                .map_err(|error| invalid(error.to_string().lines().last().unwrap_or("")))
        };
        Ok(Self { part: compile(&translated)?, whole: compile(&format!(r"\A(?:{translated})\z"))? })
    }

    /// Whether the pattern matches the whole text.
    #[must_use]
    pub fn matches(&self, text: &str) -> bool {
        self.whole.is_match(text)
    }
}

/// Whether Java takes the character for the end of a line.
pub(crate) fn is_line_break(c: char) -> bool {
    matches!(c, '\n' | '\r' | '\u{85}' | '\u{2028}' | '\u{2029}')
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

/// A character in a form that has no other meaning, in Java and in `regex`.
fn number(c: char) -> String {
    format!(r"\x{{{:x}}}", u32::from(c))
}

/// A translated part of a pattern.
struct Part {
    text: String,
    can_be_empty: bool,
}

impl Part {
    fn character(text: String) -> Self {
        Self { text, can_be_empty: false }
    }

    fn position(text: &str) -> Self {
        Self { text: text.to_owned(), can_be_empty: true }
    }
}

struct Parser<'p> {
    rest: &'p str,
    /// The flag `i`, which lasts until the end of its group.
    ignores_case: bool,
    depth: usize,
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
        self.rest.strip_prefix(text).map(|rest| self.rest = rest).is_some()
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

    /// Everything up to the end of the group or pattern.
    fn alternatives(&mut self) -> Result<Part, Rejection> {
        let mut all = Part::character(String::new());
        let mut can_be_empty = true;
        while !self.rest.is_empty() && !self.rest.starts_with(')') {
            if self.eat("|") {
                all.text.push('|');
                all.can_be_empty |= std::mem::replace(&mut can_be_empty, true);
            } else if let Some(element) = self.element()? {
                let element = self.repetition(element)?;
                all.text.push_str(&element.text);
                can_be_empty &= element.can_be_empty;
            }
        }
        all.can_be_empty |= can_be_empty;
        Ok(all)
    }

    /// `None` for flags.
    fn element(&mut self) -> Result<Option<Part>, Rejection> {
        const POSITIONS: [(&str, &str); 7] = [
            ("^", r"\A"),
            (r"\A", r"\A"),
            ("$", r"\z"),
            (r"\z", r"\z"),
            (r"\Z", r"\z"),
            // As from Java 19 on.
            (r"\b", r"(?-u:\b)"),
            (r"\B", r"(?-u:\B)"),
        ];
        if let Some((_, position)) = POSITIONS.iter().find(|(java, _)| self.eat(java)) {
            return Ok(Some(Part::position(position)));
        }
        if self.eat("(") {
            return self.nested(Self::group);
        }
        if self.rest.starts_with(['*', '+', '?', '{']) {
            return Err("`*`, `+`, `?` or `{` repeats nothing; quote it with a backslash");
        }
        Ok(Some(Part::character(if self.eat(".") { ".".to_owned() } else { self.character()? })))
    }

    /// A group or flags, after the `(`.
    fn group(&mut self) -> Result<Option<Part>, Rejection> {
        let outside = self.ignores_case;
        let start = if ["?=", "?!", "?<=", "?<!", "?>"].iter().any(|start| self.eat(start)) {
            return Err(
                "lookahead, lookbehind and atomic groups require backtracking; use several \
                        rules, or a class such as `[^,]`",
            );
        } else if self.eat("?<") || self.eat("?P<") {
            let name = self.until('>').filter(|name| name.chars().all(char::is_alphanumeric));
            format!("(?<{}>", name.ok_or("the name of a group consists of letters and digits")?)
        } else if !self.eat("?") {
            "(".to_owned()
        } else if self.flags()? {
            "(?:".to_owned()
        } else {
            return Ok(None);
        };
        let Part { text, can_be_empty } = self.alternatives()?;
        if !self.eat(")") {
            return Err("a `(` is not closed");
        }
        self.ignores_case = outside;
        Ok(Some(Part { text: format!("{start}{text})"), can_be_empty }))
    }

    /// Applies flags. Returns whether a group follows them.
    fn flags(&mut self) -> Result<bool, Rejection> {
        let mut enables = true;
        loop {
            match self.next() {
                Some(end @ (':' | ')')) => return Ok(end == ':'),
                Some('-') if enables => enables = false,
                Some('i') => self.ignores_case = enables,
                // These concern only line breaks.
                Some('s' | 'm' | 'd') => {}
                _ => {
                    return Err("the flags are i, s, m and d; for letters beyond ASCII write \
                                `\\p{L}`, or both cases as in `[äÄ]`");
                }
            }
        }
    }

    /// The element with the quantifier that follows it, if any.
    fn repetition(&mut self, element: Part) -> Result<Part, Rejection> {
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
        if self.eat("+") {
            return Err("possessive quantifiers require backtracking; remove the second `+`");
        }
        // Java counts a last, empty repetition, which changes the groups.
        if element.can_be_empty && max.is_none_or(|max| max > 1) {
            return Err("a repeated group can be empty, as in `(a*)*`; write `(a+)*` or `(a*)`");
        }
        let lazy = if self.eat("?") { "?" } else { "" };
        let max = max.map(|max| max.to_string()).unwrap_or_default();
        let text = format!("{}{{{min},{max}}}{lazy}", element.text);
        Ok(Part { text, can_be_empty: element.can_be_empty || min == 0 })
    }

    /// The limits of a quantifier, after the `{`.
    fn bounds(&mut self) -> Option<(u32, Option<u32>)> {
        let text = self.until('}').filter(|text| !text.contains('+'))?;
        let (min, max) = text.split_once(',').unwrap_or((text, text));
        let max = if max.is_empty() { None } else { Some(max.parse().ok()?) };
        // `regex` removes the groups of an element that is repeated 0 times.
        Some((min.parse().ok()?, max)).filter(|_| max != Some(0))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The results are those of Java 25.
    #[test]
    fn patterns_have_the_meaning_of_java() {
        for (pattern, matching, other) in [
            (r"[\w-.]+", "a-b.c_1", "a,b"),
            (r"[\w.-]+|[-a]|[a-c-e]", "a-.", "ä"),
            (r"\w\d\s", "a1 ", "a١ "),
            (r"\W", "ä", "a"),
            (r"(?i)cn=ä", "CN=ä", "CN=Ä"),
            (r"(?i)[j-l][^a]", "KB", "\u{212a}B"),
            (r"(?i)[^a]", "b", "A"),
            (r"((?i)a|b)c", "Bc", "BC"),
            (r"[[:alpha:]]+", ":alph", "b"),
            (r"[]a]}", "]}", "b}"),
            (r"[a-z&&[^b]]", "a", "b"),
            (r"[^a[b]]", "c", "b"),
            (r"[+--~~]+", ",~", "a"),
            (r"\<a\>\=\,\/\ \é", "<a>=,/ é", "a=,/ é"),
            (r"\Qa.b\E+\Q(", "a.bb(", "axb("),
            (r"\p{Alpha}\p{L}\P{Digit}\pL\p{IsLatin}", "aäxяé", "ääxяé"),
            (r"\x41\u00e4\0101\x{1F600}\h", "AäA😀\u{a0}", "AäA😀x"),
            (r"\A(?<cn>a{2,3}?)\b\Z", "aaa", "a"),
        ] {
            let regex = JavaRegex::new(pattern).unwrap();
            assert!(regex.matches(matching) && !regex.matches(other), "{pattern}");
        }
    }

    #[test]
    fn patterns_without_an_equivalent_are_rejected() {
        let deep = "(".repeat(100_000);
        let patterns = r"a*+a (?>a) (?=a)a (?<!a)b (a)\1 \k<a> (?U)\w (?iu)ä (?x)a (a*)* a** a{,2} a{ *a
            (a a) [a [b-a] [a-\w] [a&&b] \R \G \y \p{InGreek} \p{javaLowerCase} (?i)\p{Lu} \uD83D a\";
        for pattern in patterns.split_whitespace().chain([deep.as_str()]) {
            assert!(JavaRegex::new(pattern).is_err(), "{pattern}");
        }
    }
}
