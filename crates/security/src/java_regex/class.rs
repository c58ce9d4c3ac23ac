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

/// The names of `\p{…}` that contain only ASCII characters, as their POSIX classes do in `regex`.
const POSIX_CLASSES: &str =
    "Alnum Alpha ASCII Blank Cntrl Digit Graph Lower Print Punct Space Upper XDigit";

enum Item {
    Literal(char),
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
            c => Ok(Item::Literal(c)),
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
            // After a class, and before a bracket, `-` is a member.
            let member = match self.item()? {
                Item::Class(class) => class,
                Item::Literal(first) => {
                    let is_member = self.rest.starts_with("-]") || self.rest.starts_with("-[");
                    let is_range = !is_member && self.eat("-");
                    match if is_range { self.item()? } else { Item::Literal(first) } {
                        Item::Literal(last) if first <= last => self.range(first, last),
                        _ => return Err("a range in a class ends before its start, or in a class"),
                    }
                }
            };
            members.push_str(&member);
        }
        Ok(format!("[{negation}{members}]"))
    }

    /// The members of a class for a range. Java ignores the case of ASCII letters only.
    fn range(&self, first: char, last: char) -> String {
        let letters = ('a'..='z').chain('A'..='Z').filter(|_| self.ignores_case);
        let contained = letters.filter(|letter| (first..=last).contains(letter));
        let cases = contained.flat_map(|c| [c.to_ascii_lowercase(), c.to_ascii_uppercase()]);
        format!("{}-{}{}", number(first), number(last), cases.collect::<String>())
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
            'a' => Some('\x07'),
            'e' => Some('\x1b'),
            'f' => Some('\x0c'),
            'n' => Some('\n'),
            'r' => Some('\r'),
            't' => Some('\t'),
            '0' => {
                let length_max = if self.rest.starts_with(['0', '1', '2', '3']) { 3 } else { 2 };
                let digits = self.rest.chars().take(length_max).take_while(|c| c.is_digit(8));
                self.code(digits.count(), 8)
            }
            'x' if self.eat("{") => {
                let length = self.rest.find('}').unwrap_or(0);
                self.code(length, 16).filter(|_| self.eat("}"))
            }
            'x' => self.code(2, 16),
            'u' => self.code(4, 16),
            '1'..='9' | 'k' => return Err("back references require backtracking"),
            c => Some(c).filter(|c| !c.is_ascii_alphabetic()),
        };
        literal.map(Item::Literal).ok_or("it has an unknown or incomplete escape")
    }

    /// The character whose number is in the next digits.
    fn code(&mut self, length: usize, radix: u32) -> Option<char> {
        let (digits, rest) = self.rest.split_at_checked(length)?;
        self.rest = rest;
        let code = u32::from_str_radix(digits, radix).ok().filter(|_| !digits.starts_with('+'));
        char::from_u32(code?)
    }

    /// The members of a property, after `\p`.
    fn property(&mut self) -> Result<String, Rejection> {
        let name = match self.eat("{") {
            true => self.until('}').map(str::to_owned),
            false => self.next().map(String::from),
        };
        let name = name.filter(|name| name.chars().all(|c| c.is_ascii_alphabetic()));
        let name = name.unwrap_or_default();
        let unicode = name.strip_prefix("Is");
        let category = unicode.unwrap_or(&name);
        let has_case = ["Lower", "Upper", "Lu", "Ll", "Lt"].contains(&category);
        if has_case && self.ignores_case {
            Err("with the flag i, write `\\p{Alpha}` or `\\p{L}` for letters")
        } else if POSIX_CLASSES.split(' ').any(|known| known == name) {
            Ok(format!("[:{}:]", name.to_lowercase()))
        } else if category.len() <= 2 && category.starts_with(['C', 'L', 'M', 'N', 'P', 'S', 'Z']) {
            Ok(format!(r"\p{{gc={category}}}"))
        } else {
            match unicode {
                Some(property @ ("Alphabetic" | "Letter")) => Ok(format!(r"\p{{{property}}}")),
                Some(script) => Ok(format!(r"\p{{sc={script}}}")),
                None => Err("the properties are categories such as `\\p{L}`, scripts such as \
                             `\\p{IsLatin}`, and POSIX classes such as `\\p{Alnum}`"),
            }
        }
    }
}
