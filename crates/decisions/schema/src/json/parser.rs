//! The parser of the JSON tree. Its recursion ends at [`DEPTH_MAX`](crate::limits::DEPTH_MAX).

use std::collections::BTreeMap;

use super::{Json, Value, without_bom};
use crate::Error;
use crate::error::excerpt;
use crate::limits::{TEXT_MAX, VALUES_MAX, descend};

/// Characters of a number. Jackson has the same limit.
const NUMBER_MAX: usize = 1_000;

/// Whether `//` and `/* */` count as white space.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Comments {
    /// Comments are skipped, as in Avro schemas.
    Accepted,
    /// Standard JSON.
    Rejected,
}

/// Parses exactly one value. The text can begin with a byte order mark.
///
/// # Errors
/// The line and cause, if the text is invalid or beyond the limits.
pub fn parse(text: &str, comments: Comments) -> Result<Json, Error> {
    if text.len() > TEXT_MAX {
        return Err(Error::limit(format!("the text has more than {} MiB", TEXT_MAX >> 20)));
    }
    let mut parser = Parser { rest: without_bom(text), line: 1, values: 0, comments };
    parser.document().map_err(|error| error.at_line(parser.line))
}

struct Parser<'t> {
    rest: &'t str,
    line: usize,
    values: usize,
    comments: Comments,
}

impl<'t> Parser<'t> {
    fn document(&mut self) -> Result<Json, Error> {
        let value = self.value(0)?;
        self.skip_space()?;
        if self.rest.is_empty() { Ok(value) } else { Err(self.expected("the end of the text")) }
    }

    fn value(&mut self, depth: usize) -> Result<Json, Error> {
        self.skip_space()?;
        self.values += 1;
        if self.values > VALUES_MAX {
            return Err(Error::limit(format!("the text has more than {VALUES_MAX} values")));
        }

        let line = self.line;
        let value = match self.rest.as_bytes().first() {
            Some(b'{') => self.object(descend(depth)?)?,
            Some(b'[') => self.array(descend(depth)?)?,
            Some(b'"') => Value::String(self.string()?),
            Some(b'-' | b'0'..=b'9') => self.number()?,
            _ if self.take("null") => Value::Null,
            _ if self.take("true") => Value::Bool(true),
            _ if self.take("false") => Value::Bool(false),
            _ => return Err(self.expected("a JSON value")),
        };
        Ok(Json { line, value })
    }

    fn array(&mut self, depth: usize) -> Result<Value, Error> {
        let mut items = Vec::new();
        while self.has_entry(items.is_empty(), "]")? {
            items.push(self.value(depth)?);
        }
        items.shrink_to_fit();
        Ok(Value::Array(items))
    }

    fn object(&mut self, depth: usize) -> Result<Value, Error> {
        let mut members: Vec<(String, Json)> = Vec::new();
        let mut places = BTreeMap::new();
        while self.has_entry(members.is_empty(), "}")? {
            if !self.rest.starts_with('"') {
                return Err(self.expected("a key in double quotes"));
            }
            let key = self.string()?;
            self.skip_space()?;
            if !self.take(":") {
                return Err(self.expected("`:` after the key"));
            }

            let value = self.value(depth)?;
            let place = *places.entry(key.clone()).or_insert(members.len());
            match members.get_mut(place) {
                Some((_, earlier)) => *earlier = value,
                None => members.push((key, value)),
            }
        }
        members.shrink_to_fit();
        Ok(Value::Object(members))
    }

    /// Moves past the opening bracket or a comma to the next entry, or past the closing bracket.
    fn has_entry(&mut self, is_first: bool, close: &str) -> Result<bool, Error> {
        if is_first {
            self.advance(1);
        }
        self.skip_space()?;
        if self.take(close) {
            return Ok(false);
        }

        let line = self.line;
        if !is_first && !self.take(",") {
            return Err(self.expected(&format!("`,` or `{close}`")));
        }
        self.skip_space()?;
        if self.rest.starts_with(close) {
            return Err(
                Error::invalid(format!("JSON allows no comma before `{close}`")).at_line(line)
            );
        }
        Ok(true)
    }

    fn number(&mut self) -> Result<Value, Error> {
        let is_part = |byte: &u8| matches!(byte, b'0'..=b'9' | b'-' | b'+' | b'.' | b'e' | b'E');
        let text = self.advance(self.rest.bytes().take_while(is_part).count());
        if text.len() > NUMBER_MAX {
            return Err(Error::limit(format!("a number has more than {NUMBER_MAX} characters")));
        }

        let is_digits = |part: &str| !part.is_empty() && part.bytes().all(|b| b.is_ascii_digit());
        let (mantissa, exponent) = text.split_once(['e', 'E']).unwrap_or((text, "0"));
        let mantissa = mantissa.strip_prefix('-').unwrap_or(mantissa);
        let (whole, fraction) = mantissa.split_once('.').unwrap_or((mantissa, "0"));
        let exponent = exponent.strip_prefix(['+', '-']).unwrap_or(exponent);
        if [whole, fraction, exponent].into_iter().all(is_digits)
            && (whole == "0" || !whole.starts_with('0'))
        {
            Ok(Value::Number(text.to_owned()))
        } else {
            Err(Error::invalid(format!("`{}` is not a JSON number", excerpt(text))))
        }
    }

    fn string(&mut self) -> Result<String, Error> {
        self.advance(1);
        let mut content = String::new();
        loop {
            let is_plain = |byte: &u8| !matches!(byte, b'"' | b'\\' | 0..=0x1f);
            content.push_str(self.advance(self.rest.bytes().take_while(is_plain).count()));
            match self.advance(1) {
                "\"" => return Ok(content),
                "\\" => content.push(self.escape()?),
                "" | "\n" | "\r" => {
                    return Err(Error::invalid("a string has no closing quote on its line"));
                }
                _ => {
                    return Err(Error::invalid(
                        "a string contains a tab or another control character; write it as an \
                         escape such as \\t",
                    ));
                }
            }
        }
    }

    fn escape(&mut self) -> Result<char, Error> {
        let character = match self.advance(1) {
            "\"" => Some('"'),
            "\\" => Some('\\'),
            "/" => Some('/'),
            "b" => Some('\u{8}'),
            "f" => Some('\u{c}'),
            "n" => Some('\n'),
            "r" => Some('\r'),
            "t" => Some('\t'),
            "u" => self.unicode(),
            _ => None,
        };
        character.ok_or_else(|| {
            Error::invalid("a string contains an invalid escape; write a backslash as \\\\")
        })
    }

    fn unicode(&mut self) -> Option<char> {
        let first = self.code_unit()?;
        let second = if (0xd800..0xdc00).contains(&first) && self.take("\\u") {
            Some(self.code_unit()?)
        } else {
            None
        };
        char::decode_utf16(std::iter::once(first).chain(second)).next()?.ok()
    }

    fn code_unit(&mut self) -> Option<u16> {
        let digits = self.advance(4);
        if digits.starts_with('+') { None } else { u16::from_str_radix(digits, 16).ok() }
    }

    fn skip_space(&mut self) -> Result<(), Error> {
        loop {
            let length = match self.rest.as_bytes() {
                [b' ' | b'\t' | b'\r' | b'\n', ..] => {
                    self.rest.bytes().take_while(|byte| b" \t\r\n".contains(byte)).count()
                }
                [b'/', b'/' | b'*', ..] if self.comments == Comments::Rejected => {
                    return Err(Error::invalid("JSON allows no comments"));
                }
                [b'/', b'/', ..] => self.rest.find(['\n', '\r']).unwrap_or(self.rest.len()),
                [b'/', b'*', ..] => {
                    let end = self.rest.get(2..).and_then(|comment| comment.find("*/"));
                    end.ok_or_else(|| Error::invalid("a comment has no closing `*/`"))? + 4
                }
                _ => return Ok(()),
            };
            let skipped = self.advance(length);
            self.line += skipped.bytes().filter(|byte| *byte == b'\n').count();
        }
    }

    /// Takes this many bytes; none if the text ends before, or if they would split a character.
    fn advance(&mut self, length: usize) -> &'t str {
        let (taken, rest) = self.rest.split_at_checked(length).unwrap_or(("", self.rest));
        self.rest = rest;
        taken
    }

    fn take(&mut self, token: &str) -> bool {
        let rest = self.rest.strip_prefix(token);
        self.rest = rest.unwrap_or(self.rest);
        rest.is_some()
    }

    fn expected(&self, what: &str) -> Error {
        let word: String =
            self.rest.chars().take_while(|c| c.is_ascii_graphic()).take(20).collect();
        Error::invalid(match self.rest.chars().next() {
            None => format!("expected {what}, but the text ends"),
            Some(first) if word.is_empty() => {
                format!("expected {what}, found the character U+{:04X}", u32::from(first))
            }
            Some(_) => format!("expected {what}, found `{word}`"),
        })
    }
}
