//! Options, whose values are in Protobuf's text format. Their definitions are not needed.

use std::collections::BTreeMap;

use super::Parser;
use crate::Error;
use crate::limits::descend;
use crate::protobuf::lexer::Token;
use crate::protobuf::syntax::{Setting, Value, is_identifier};

/// The steps for the memory of a value.
const VALUE_STEPS: usize = 2;

impl Parser<'_> {
    /// Reads `option name = value;` if it follows.
    pub(super) fn option_statement(&mut self, options: &mut Vec<Setting>) -> Result<bool, Error> {
        if !self.lexer.keyword("option")? {
            return Ok(false);
        }
        options.push(self.option()?);
        self.lexer.require(';')?;
        Ok(true)
    }

    /// Reads `[name = value, ...]` if it follows.
    pub(super) fn option_list(&mut self) -> Result<Vec<Setting>, Error> {
        if !self.lexer.accept('[')? {
            return Ok(Vec::new());
        }
        let options = self.separated(Self::option)?;
        self.lexer.require(']')?;
        Ok(options)
    }

    fn option(&mut self) -> Result<Setting, Error> {
        let outer_depth = self.depth;
        let is_custom = self.lexer.token == Token::Symbol('(');
        let mut path = Vec::new();
        let name = if is_custom {
            self.parenthesized()?
        } else {
            let word = self.lexer.word("an option name")?;
            let name = word.split('.').next().unwrap_or(word);
            self.path(word, &mut path)?;
            self.path_part(name)?
        };

        while let Token::Word(word) = self.lexer.token {
            if !word.starts_with('.') {
                break;
            }
            self.lexer.advance()?;
            self.path(word, &mut path)?;
        }

        self.lexer.require('=')?;
        let value = self.value_or_list()?;
        self.depth = outer_depth;
        Ok(Setting { name, is_custom, path, value })
    }

    fn parenthesized(&mut self) -> Result<String, Error> {
        self.lexer.require('(')?;
        let name = self.type_name("an option name")?;
        self.lexer.require(')')?;
        Ok(name)
    }

    /// Appends the parts after the first dot. An extension in parentheses follows a dot at the end.
    fn path(&mut self, dotted: &str, path: &mut Vec<String>) -> Result<(), Error> {
        let mut parts = dotted.split('.').skip(1).peekable();
        while let Some(part) = parts.next() {
            // Normalization turns each part into a level.
            self.depth = descend(self.depth)?;
            self.charge(VALUE_STEPS)?;
            path.push(if part.is_empty() && parts.peek().is_none() {
                format!("[{}]", self.parenthesized()?)
            } else {
                self.path_part(part)?
            });
        }
        Ok(())
    }

    fn path_part(&self, part: &str) -> Result<String, Error> {
        if !is_identifier(part) {
            return Err(self.lexer.rejected("the name of the option is invalid"));
        }
        Ok(part.to_owned())
    }

    /// A list does not count as a level, because repeated keys become one.
    fn value_or_list(&mut self) -> Result<Value, Error> {
        if !self.lexer.accept('[')? {
            return self.value();
        }
        let mut items = Vec::new();
        while !self.lexer.accept(']')? {
            items.push(self.value()?);
            if self.lexer.token != Token::Symbol(']') {
                self.lexer.require(',')?;
            }
        }
        Ok(Value::List(items))
    }

    fn value(&mut self) -> Result<Value, Error> {
        self.charge(VALUE_STEPS)?;
        if self.lexer.accept('{')? {
            self.message_value('}')
        } else if self.lexer.accept('<')? {
            self.message_value('>')
        } else if matches!(self.lexer.token, Token::Text(_)) {
            self.lexer.text().map(Value::Text)
        } else {
            self.signed_word("a value").map(Value::Word)
        }
    }

    fn message_value(&mut self, end: char) -> Result<Value, Error> {
        self.depth = descend(self.depth)?;
        let mut members = Vec::<(String, Value)>::new();
        let mut indexes = BTreeMap::new();
        while !self.lexer.accept(end)? {
            let key = self.key(end)?;
            self.lexer.accept(':')?;
            let value = self.value_or_list()?;

            let index = *indexes.entry(key.clone()).or_insert(members.len());
            match members.get_mut(index) {
                Some((_, Value::List(items))) => items.extend_from_slice(value.items()),
                Some((_, first)) => *first = Value::List([first.items(), value.items()].concat()),
                None => members.push((key, value)),
            }
            if !self.lexer.accept(',')? {
                self.lexer.accept(';')?;
            }
        }
        self.depth -= 1;
        Ok(Value::Message(members))
    }

    /// A field name, an extension in brackets, or the URL of an `Any` in brackets.
    fn key(&mut self, end: char) -> Result<String, Error> {
        if !self.lexer.accept('[')? {
            return self.lexer.word(&format!("a field name or '{end}'")).map(String::from);
        }
        let mut key = format!("[{}", self.type_name("the name of an extension")?);
        while self.lexer.accept('/')? {
            key.push('/');
            key.push_str(&self.type_name("a message name")?);
        }
        self.lexer.require(']')?;
        Ok(key + "]")
    }
}
