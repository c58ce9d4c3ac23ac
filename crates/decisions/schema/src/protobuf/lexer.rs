//! The tokens of a `.proto` file.

use crate::Error;
use crate::error::excerpt;
use crate::limits::Budget;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Token<'a> {
    /// A keyword, a name with its dots, or a number with its sign.
    Word(&'a str),
    /// A string, without escapes.
    Text(Vec<u8>),
    Symbol(char),
    End,
}

/// A reader with one token of lookahead.
pub(super) struct Lexer<'a> {
    pub token: Token<'a>,
    pub budget: &'a mut Budget,
    /// The line of the token. It stays 0 in a text that the user has not written.
    pub line: usize,
    previous_line: usize,
    rest: &'a str,
}

impl<'a> Lexer<'a> {
    pub(super) fn new(text: &'a str, line: usize, budget: &'a mut Budget) -> Result<Self, Error> {
        let mut lexer = Self { token: Token::End, budget, line, previous_line: line, rest: text };
        lexer.advance()?;
        Ok(lexer)
    }

    /// The bytes after the token.
    pub(super) fn remaining(&self) -> usize {
        self.rest.len()
    }

    /// Returns the token, and reads the next.
    pub(super) fn advance(&mut self) -> Result<Token<'a>, Error> {
        self.previous_line = self.line;
        let next = self.read().map_err(|error| error.at_line(self.line))?;
        Ok(std::mem::replace(&mut self.token, next))
    }

    /// Skips the token if it is this symbol.
    pub(super) fn accept(&mut self, symbol: char) -> Result<bool, Error> {
        if self.token != Token::Symbol(symbol) {
            return Ok(false);
        }
        self.advance()?;
        Ok(true)
    }

    /// Skips the token if it is this word.
    pub(super) fn keyword(&mut self, word: &str) -> Result<bool, Error> {
        if self.token != Token::Word(word) {
            return Ok(false);
        }
        self.advance()?;
        Ok(true)
    }

    pub(super) fn require(&mut self, symbol: char) -> Result<(), Error> {
        if self.accept(symbol)? {
            return Ok(());
        }
        // The token after a forgotten semicolon is usually on a later line.
        let line = if symbol == ';' { self.previous_line } else { self.line };
        Err(self.mismatch(&format!("'{symbol}'")).at_line(line))
    }

    pub(super) fn word(&mut self, expected: &str) -> Result<&'a str, Error> {
        let Token::Word(word) = self.token else { return Err(self.unexpected(expected)) };
        self.advance()?;
        Ok(word)
    }

    /// One string, or several that follow each other.
    pub(super) fn text(&mut self) -> Result<Vec<u8>, Error> {
        if !matches!(self.token, Token::Text(_)) {
            return Err(self.unexpected("a string in quotes"));
        }
        let mut text = Vec::new();
        while let Token::Text(part) = &mut self.token {
            text.append(part);
            self.advance()?;
        }
        Ok(text)
    }

    pub(super) fn unexpected(&self, expected: &str) -> Error {
        self.mismatch(expected).at_line(self.line)
    }

    /// An error about the token before the current one.
    pub(super) fn rejected(&self, cause: impl Into<String>) -> Error {
        Error::invalid(cause).at_line(self.previous_line)
    }

    fn mismatch(&self, expected: &str) -> Error {
        let found = match &self.token {
            Token::Word(word) => format!("'{}'", excerpt(word)),
            Token::Text(_) => "a string".to_owned(),
            Token::Symbol(symbol) => format!("'{symbol}'"),
            Token::End => "the end of the text".to_owned(),
        };
        Error::invalid(format!("expected {expected}, found {found}"))
    }

    fn read(&mut self) -> Result<Token<'a>, Error> {
        self.budget.spend(1)?;
        self.skip_space()?;

        let mut characters = self.rest.chars();
        let Some(first) = characters.next() else { return Ok(Token::End) };
        let is_in_word = |c: char| c.is_ascii_alphanumeric() || matches!(c, '_' | '.' | '+' | '-');
        if is_in_word(first) {
            return Ok(Token::Word(self.take(self.rest.find(|c| !is_in_word(c)))));
        }

        self.rest = characters.as_str();
        match first {
            '"' | '\'' => self.string(first).map(Token::Text),
            '{' | '}' | '[' | ']' | '(' | ')' | '<' | '>' | '=' | ',' | ';' | ':' | '/' => {
                Ok(Token::Symbol(first))
            }
            _ => Err(Error::invalid(format!(
                "the character {first:?} (U+{:04X}) is allowed only in strings and comments",
                u32::from(first)
            ))),
        }
    }

    /// Removes the text before `end`, or all.
    fn take(&mut self, end: Option<usize>) -> &'a str {
        let (taken, rest) =
            end.and_then(|end| self.rest.split_at_checked(end)).unwrap_or((self.rest, ""));
        self.rest = rest;
        taken
    }

    fn skip_space(&mut self) -> Result<(), Error> {
        loop {
            let end = if self.rest.starts_with("//") {
                self.rest.find(['\n', '\r'])
            } else if let Some(comment) = self.rest.strip_prefix("/*") {
                let length = comment.find("*/");
                Some(length.ok_or_else(|| Error::invalid("the comment has no end ('*/')"))? + 4)
            } else {
                self.rest.find(|c| !matches!(c, ' ' | '\t'..='\r'))
            };
            let skipped = self.take(end);
            if skipped.is_empty() {
                return Ok(());
            }
            if self.line > 0 {
                self.line +=
                    skipped.matches(['\n', '\r']).count() - skipped.matches("\r\n").count();
            }
        }
    }

    fn string(&mut self, quote: char) -> Result<Vec<u8>, Error> {
        let mut text = Vec::new();
        loop {
            let plain = self.take(self.rest.find([quote, '\\', '\n']));
            text.extend_from_slice(plain.as_bytes());
            match self.take(Some(1)) {
                "\\" => self.escape(&mut text)?,
                "\"" | "'" => return Ok(text),
                _ => return Err(Error::invalid("the string has no closing quote on its line")),
            }
        }
    }

    fn escape(&mut self, text: &mut Vec<u8>) -> Result<(), Error> {
        let invalid = || Error::invalid("the string has an invalid escape sequence");
        let mut characters = self.rest.chars();
        let kind = characters.next().filter(|kind| *kind != '\n').ok_or_else(invalid)?;
        if !kind.is_digit(8) {
            self.rest = characters.as_str();
        }

        let character = match kind {
            '0'..='7' | 'x' | 'X' => {
                let code = if kind.is_digit(8) { self.digits(8, 3) } else { self.digits(16, 2) };
                text.push(code.and_then(|code| u8::try_from(code).ok()).ok_or_else(invalid)?);
                return Ok(());
            }
            'u' => self.utf16().ok_or_else(invalid)?,
            'U' => self.digits(16, 8).and_then(char::from_u32).ok_or_else(invalid)?,
            'a' => '\x07',
            'b' => '\x08',
            'f' => '\x0c',
            'n' => '\n',
            'r' => '\r',
            't' => '\t',
            'v' => '\x0b',
            other => other,
        };
        text.extend_from_slice(character.encode_utf8(&mut [0; 4]).as_bytes());
        Ok(())
    }

    /// The character of `\uXXXX`, or of two that are a surrogate pair.
    fn utf16(&mut self) -> Option<char> {
        let first = self.digits(16, 4)?;
        char::from_u32(first).or_else(|| {
            self.rest = self.rest.strip_prefix("\\u")?;
            char::decode_utf16([first as u16, self.digits(16, 4)? as u16]).next()?.ok()
        })
    }

    fn digits(&mut self, radix: u32, most: usize) -> Option<u32> {
        let count = self.rest.chars().take(most).take_while(|c| c.is_digit(radix)).count();
        u32::from_str_radix(self.take(Some(count)), radix).ok()
    }
}
