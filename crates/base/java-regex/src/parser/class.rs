//! The elements of a pattern that match one character: literals, escapes and classes.

use super::{Parser, Rejection, number};

/// Java's classes for the letters after a backslash; an upper-case letter is the opposite.
const SHORT_CLASSES: [(char, &str); 5] = [
    ('d', "0-9"),
    ('w', "a-zA-Z0-9_"),
    ('s', r" \t-\r"),
    ('h', r" \t\xA0\x{1680}\x{180e}\x{2000}-\x{200a}\x{202f}\x{205f}\x{3000}"),
    ('v', r"\n-\r\x85\x{2028}\x{2029}"),
];

/// The names of `\p{…}` that contain only ASCII characters, as their POSIX classes do in `regex-syntax`.
const POSIX_CLASSES: &str =
    "Alnum Alpha ASCII Blank Cntrl Digit Graph Lower Print Punct Space Upper XDigit";

pub(super) const UNKNOWN_PROPERTY: Rejection = "the properties are categories such as `\\p{L}`, \
    scripts such as `\\p{IsLatin}`, and POSIX classes such as `\\p{Alnum}`";
/// The bound for the text of one class, which is expanded as a whole.
const CLASS_BYTES_MAX: usize = 32 << 10;

enum Item {
    /// A character, or a half of a surrogate pair.
    Literal(u32),
    /// A translated class.
    Class(String),
}

impl Parser<'_> {
    /// Translates the next literal, escape or class.
    pub(super) fn character(&mut self) -> Result<String, Rejection> {
        Ok(match self.item()? {
            Item::Literal(c) => format!("[{}]", self.range(c, c)),
            Item::Class(class) => class,
        })
    }

    fn item(&mut self) -> Result<Item, Rejection> {
        match self.next().ok_or("a `[` is not closed")? {
            '[' => self.nested(Self::class).map(Item::Class),
            '\\' => self.escape(),
            c => Ok(Item::Literal(c.into())),
        }
    }

    /// A class, after the `[`.
    fn class(&mut self) -> Result<String, Rejection> {
        const INTERSECTION: Rejection = "write an intersection as in `[a-z&&[^b]]`";
        let negation = if self.eat("^") { "^" } else { "" };
        let mut members = String::new();
        // A `]` at the start is a member.
        while members.is_empty() || !self.eat("]") {
            if self.eat("&&") {
                if members.is_empty() || !self.eat("[") {
                    return Err(INTERSECTION);
                }
                members = format!("[{members}]&&{}", self.nested(Self::class)?);
                if !self.rest.starts_with(']') {
                    return Err(INTERSECTION);
                }
                continue;
            }

            let member = self.class_member()?;
            members.push_str(&member);
            if members.len() > CLASS_BYTES_MAX {
                return Err("a class is too large");
            }
        }
        Ok(format!("[{negation}{members}]"))
    }

    /// Translates the next character, range or nested class of a class.
    fn class_member(&mut self) -> Result<String, Rejection> {
        let first = match self.item()? {
            Item::Class(class) => return Ok(class),
            Item::Literal(first) => first,
        };

        // After a class, and before a bracket, `-` is an ordinary character.
        let is_plain_dash = self.rest.starts_with("-]") || self.rest.starts_with("-[");
        if is_plain_dash || !self.eat("-") {
            return Ok(self.range(first, first));
        }
        match self.item()? {
            Item::Literal(last) if first <= last => Ok(self.range(first, last)),
            _ => Err("a range in a class ends before its start, or in a class"),
        }
    }

    /// The members of a class for a range. Java ignores the case of ASCII letters only.
    fn range(&self, first: u32, last: u32) -> String {
        // UTF-8 has no surrogates.
        let first = char::from_u32(first).unwrap_or('\u{e000}');
        let last = char::from_u32(last).unwrap_or('\u{d7ff}');
        if first > last {
            // This class is empty.
            return "[a&&b]".to_owned();
        }

        let mut members = format!("{}-{}", number(first), number(last));
        if self.flags.ignores_case {
            for letter in ('a'..='z').chain('A'..='Z') {
                if (first..=last).contains(&letter) {
                    members.extend([letter.to_ascii_lowercase(), letter.to_ascii_uppercase()]);
                }
            }
        }
        members
    }

    /// An escape, after the backslash.
    fn escape(&mut self) -> Result<Item, Rejection> {
        let c = self.next().ok_or("it ends with a backslash")?;
        let class = |members: &str| {
            let negation = if c.is_ascii_uppercase() { "^" } else { "" };
            Item::Class(format!("[{negation}{members}]"))
        };
        let short = SHORT_CLASSES.iter().find(|(letter, _)| *letter == c.to_ascii_lowercase());
        if let Some((_, members)) = short {
            // In front of `-`, Java takes `\v` for one character.
            return match c == 'v' && self.rest.starts_with('-') {
                true => Err("write `\\x0B` for a vertical tab"),
                false => Ok(class(members)),
            };
        }

        let literal = match c {
            'p' | 'P' => return Ok(class(&self.property()?)),
            'a' => Some(0x07),
            'e' => Some(0x1b),
            'f' => Some(0x0c),
            'n' => Some('\n'.into()),
            'r' => Some('\r'.into()),
            't' => Some('\t'.into()),
            'c' => self.next().filter(char::is_ascii_uppercase).map(|c| u32::from(c) ^ 64),
            '0' => {
                let length_max = if self.rest.starts_with(['0', '1', '2', '3']) { 3 } else { 2 };
                let digits = self.rest.chars().take(length_max).take_while(|c| c.is_digit(8));
                self.code(digits.count(), 8)
            }
            'x' | 'u' if self.eat("{") => {
                let length = self.rest.find('}').unwrap_or(0);
                self.code(length, 16).filter(|_| self.eat("}"))
            }
            'x' => self.code(2, 16),
            'u' => self.code(4, 16).map(|unit| self.complete_pair(unit)),
            c => (!c.is_ascii_alphanumeric()).then_some(c.into()),
        };
        literal.map(Item::Literal).ok_or("it has an unknown or incomplete escape")
    }

    /// The number in the next digits.
    fn code(&mut self, length: usize, radix: u32) -> Option<u32> {
        let (digits, rest) = self.rest.split_at_checked(length)?;
        self.rest = rest;
        if digits.starts_with('+') {
            return None;
        }
        u32::from_str_radix(digits, radix).ok().filter(|code| *code <= char::MAX.into())
    }

    /// The character of a surrogate pair, if the escape of its second half follows `unit`.
    fn complete_pair(&mut self, unit: u32) -> u32 {
        let rest = self.rest;
        if (0xd800..0xdc00).contains(&unit)
            && self.eat(r"\u")
            && let Some(low @ 0xdc00..0xe000) = self.code(4, 16)
        {
            return 0x10000 + ((unit - 0xd800) << 10) + (low - 0xdc00);
        }
        self.rest = rest;
        unit
    }

    /// The members of a property, after `\p`.
    fn property(&mut self) -> Result<String, Rejection> {
        let name = match self.eat("{") {
            true => self.until('}').map(str::to_owned),
            false => self.next().map(String::from),
        };
        let name =
            name.filter(|name| name.chars().all(|c| c.is_ascii_alphabetic() || "=_".contains(c)));
        let name = name.ok_or(UNKNOWN_PROPERTY)?;
        // Its ranges are copied before they are merged.
        self.grow(8 << 10)?;

        let unicode = name.strip_prefix("Is");
        let category = unicode.unwrap_or(&name);
        let has_case = ["Lower", "Upper", "Lu", "Ll", "Lt"].contains(&category);
        if has_case && self.flags.ignores_case {
            Err("with the flag i, write `\\p{Alpha}` or `\\p{L}` for letters")
        } else if POSIX_CLASSES.split(' ').any(|known| known == name) {
            Ok(format!("[:{}:]", name.to_lowercase()))
        } else if category.len() <= 2 && category.starts_with(['C', 'L', 'M', 'N', 'P', 'S', 'Z']) {
            Ok(format!(r"\p{{gc={category}}}"))
        } else {
            match unicode {
                Some(property @ ("Alphabetic" | "Letter")) => Ok(format!(r"\p{{{property}}}")),
                Some(script) => Ok(format!(r"\p{{sc={script}}}")),
                // `\p{sc=Greek}`, and the names of ECMA 262, such as `\p{Letter}`.
                None => Ok(format!(r"\p{{{name}}}")),
            }
        }
    }
}
