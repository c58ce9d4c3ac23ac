//! The parser of `.proto` files.
//!
//! It also reads what Confluent's registry stores and `protoc` rejects, such as `option map_entry`. The rules for new
//! schemas are in [`checks`](super::checks).

mod options;

use super::lexer::{Lexer, Token};
use super::scalar::parse_integer;
use super::syntax::{
    Constant, Enum, Extend, ExtensionRanges, Field, FieldType, File, Import, ImportKind, Label,
    Message, Method, Oneof, Service, Span, Syntax, is_identifier, is_type_name,
};
use crate::Error;
use crate::error::excerpt;
use crate::limits::{Budget, descend};

/// The steps for the memory of a declaration.
pub(super) const DECLARATION_STEPS: usize = 8;

/// The bytes of a name, so that a step that compares names takes little time.
const IDENTIFIER_MAX: usize = 1_024;

/// Parses a file. With 0 as the first `line`, errors have no line.
pub(super) fn parse(text: &str, line: usize, budget: &mut Budget) -> Result<File, Error> {
    let mut parser = Parser { lexer: Lexer::new(text, line, budget)?, depth: 0, is_edition: false };
    parser.file().map_err(|error| error.at_line(parser.lexer.line))
}

pub(super) fn syntax_named(name: &[u8]) -> Result<Syntax, Error> {
    match name {
        b"proto2" => Ok(Syntax::Proto2),
        b"proto3" => Ok(Syntax::Proto3),
        _ => Err(Error::invalid("the syntax must be \"proto2\" or \"proto3\"")),
    }
}

struct Parser<'a> {
    lexer: Lexer<'a>,
    /// The open blocks and option values.
    depth: usize,
    is_edition: bool,
}

impl Parser<'_> {
    fn file(&mut self) -> Result<File, Error> {
        let mut file = File::default();
        while self.lexer.token != Token::End {
            self.charge(DECLARATION_STEPS)?;
            if self.lexer.accept(';')? || self.declaration(&mut file.root)? {
                continue;
            }
            if self.lexer.keyword("service")? {
                file.services.push(self.service()?);
                continue;
            }

            let has_syntax = file.syntax.is_some() || self.is_edition;
            if !has_syntax && self.lexer.keyword("edition")? {
                self.lexer.require('=')?;
                self.is_edition = matches!(&*self.lexer.text()?, b"2023" | b"2024");
                if !self.is_edition {
                    return Err(self.lexer.rejected("the edition must be \"2023\" or \"2024\""));
                }
            } else if !has_syntax && self.lexer.keyword("syntax")? {
                self.lexer.require('=')?;
                let syntax = syntax_named(&self.lexer.text()?);
                file.syntax = Some(syntax.map_err(|error| self.lexer.rejected(error.cause()))?);
            } else if file.package.is_empty() && self.lexer.keyword("package")? {
                file.package = self.type_name("a package name")?;
                if file.package.starts_with('.') {
                    return Err(self.lexer.rejected("a package name must not begin with a dot"));
                }
            } else if self.lexer.keyword("import")? {
                file.imports.push(self.import()?);
            } else {
                let expected = "a message, enum, service, extend, option or import";
                return Err(self.lexer.unexpected(expected));
            }
            self.lexer.require(';')?;
        }

        file.imports.sort_by_key(|import| import.kind);
        Ok(file)
    }

    fn import(&mut self) -> Result<Import, Error> {
        let kind = if self.lexer.keyword("public")? {
            ImportKind::Public
        } else if self.lexer.keyword("weak")? {
            ImportKind::Weak
        } else {
            ImportKind::Plain
        };
        Ok(Import { kind, path: self.string()? })
    }

    /// Reads a statement that both files and messages can have, if one follows.
    fn declaration(&mut self, parent: &mut Message) -> Result<bool, Error> {
        let line = self.lexer.line;
        if self.is_edition {
            // The visibility of a type concerns only compilers.
            let _ = self.lexer.keyword("export")? || self.lexer.keyword("local")?;
        }
        if self.lexer.keyword("message")? {
            let name = self.identifier("a message name")?;
            parent.messages.push(self.message(line, name)?);
        } else if self.lexer.keyword("enum")? {
            parent.enums.push(self.enumeration(line)?);
        } else if self.lexer.keyword("extend")? {
            let extendee = self.type_name("a message name")?;
            let mut fields = Vec::new();
            self.block(|parser| {
                let field = parser.member("an extension")?;
                fields.push(parser.with_label(field));
                Ok(())
            })?;
            parent.extends.push(Extend { line, extendee, fields });
        } else {
            return self.option_statement(&mut parent.options);
        }
        Ok(true)
    }

    fn message(&mut self, line: usize, name: String) -> Result<Message, Error> {
        let mut message = Message { line, name, ..Message::default() };
        self.block(|parser| {
            if parser.lexer.keyword("oneof")? {
                message.oneofs.push(parser.oneof()?);
            } else if parser.lexer.keyword("reserved")? {
                message.reserved.push(parser.reserved()?);
            } else if parser.lexer.keyword("extensions")? {
                message.extension_ranges.push(parser.extension_ranges()?);
            } else if !parser.declaration(&mut message)? {
                let field = parser.field()?;
                message.fields.push(parser.with_label(field));
            }
            Ok(())
        })?;
        Ok(message)
    }

    fn oneof(&mut self) -> Result<Oneof, Error> {
        let mut oneof = Oneof { name: self.identifier("a oneof name")?, ..Oneof::default() };
        self.block(|parser| {
            if !parser.option_statement(&mut oneof.options)? {
                let field = parser.member("a member of a oneof")?;
                if let Some(label) = field.label {
                    let cause = format!("a member of a oneof cannot be {}", label.name());
                    return Err(Error::invalid(cause).at_line(field.line));
                }
                oneof.fields.push(field);
            }
            Ok(())
        })?;
        Ok(oneof)
    }

    /// In an edition, a field without a label is optional.
    fn with_label(&self, field: Field) -> Field {
        let is_optional = self.is_edition && !matches!(field.of, FieldType::Map(..));
        Field { label: field.label.or(is_optional.then_some(Label::Optional)), ..field }
    }

    /// A field that cannot be a map.
    fn member(&mut self, role: &str) -> Result<Field, Error> {
        let field = self.field()?;
        if matches!(field.of, FieldType::Map(..)) {
            return Err(Error::invalid(format!("{role} cannot be a map")).at_line(field.line));
        }
        Ok(field)
    }

    fn field(&mut self) -> Result<Field, Error> {
        let line = self.lexer.line;
        let label =
            Label::ALL.into_iter().find(|label| self.lexer.token == Token::Word(label.name()));
        if label.is_some() {
            self.lexer.advance()?;
        }

        let type_name = self.type_name("a field or '}'")?;
        let is_group = type_name == "group";
        let mut of = FieldType::Named(type_name);
        if matches!(&of, FieldType::Named(name) if name == "map") && self.lexer.accept('<')? {
            if let Some(label) = label {
                return Err(self.lexer.rejected(format!("a map cannot be {}", label.name())));
            }
            let key = self.type_name("the type of the keys")?;
            self.lexer.require(',')?;
            of = FieldType::Map(key, self.type_name("the type of the values")?);
            self.lexer.require('>')?;
        }

        let mut name = self.identifier("a field name")?;
        self.lexer.require('=')?;
        let number = self.integer("a field number")?;
        let mut options = self.option_list()?;
        options.sort_by_key(|option| (option.is("json_name"), option.is("default")));

        if is_group {
            of = FieldType::Group(Box::new(self.message(line, name.clone())?));
            name.make_ascii_lowercase();
        } else {
            self.lexer.require(';')?;
        }
        Ok(Field { line, label, of, name, number, options })
    }

    fn reserved(&mut self) -> Result<Vec<Span>, Error> {
        let spans = self.separated(|parser| match parser.lexer.token {
            Token::Text(_) => parser.string().map(Span::Name),
            Token::Word(word) if parser.is_edition && is_identifier(word) => {
                parser.identifier("a name").map(Span::Name)
            }
            _ => parser.range("a number, or a name in quotes"),
        })?;
        self.lexer.require(';')?;
        Ok(spans)
    }

    fn extension_ranges(&mut self) -> Result<ExtensionRanges, Error> {
        let spans = self.separated(|parser| parser.range("a field number"))?;
        let before = self.lexer.remaining();
        let options = self.option_list()?;
        // Descriptors and normalized texts repeat the options for each range.
        let bytes = (before - self.lexer.remaining()) * DECLARATION_STEPS;
        self.lexer.budget.spend(bytes.saturating_mul(spans.len() - 1))?;
        self.lexer.require(';')?;
        Ok(ExtensionRanges { spans, options })
    }

    fn range(&mut self, expected: &str) -> Result<Span, Error> {
        let start = self.integer(expected)?;
        if !self.lexer.keyword("to")? {
            return Ok(Span::Number(start));
        }
        let end = if self.lexer.keyword("max")? { i32::MAX } else { self.integer("a number")? };
        if end < start {
            return Err(self.lexer.rejected(format!("the range {start} to {end} is empty")));
        }
        Ok(Span::Range(start, end))
    }

    fn enumeration(&mut self, line: usize) -> Result<Enum, Error> {
        let mut parsed = Enum { line, name: self.identifier("an enum name")?, ..Enum::default() };
        self.block(|parser| {
            if parser.lexer.keyword("reserved")? {
                parsed.reserved.push(parser.reserved()?);
            } else if !parser.option_statement(&mut parsed.options)? {
                let line = parser.lexer.line;
                let name = parser.identifier("a constant or '}'")?;
                parser.lexer.require('=')?;
                let number = parser.integer("a number of 32 bits")?;
                let options = parser.option_list()?;
                parser.lexer.require(';')?;
                parsed.constants.push(Constant { line, name, number, options });
            }
            Ok(())
        })?;
        Ok(parsed)
    }

    fn service(&mut self) -> Result<Service, Error> {
        let name = self.identifier("a service name")?;
        let mut service = Service { name, ..Service::default() };
        self.block(|parser| {
            if parser.lexer.keyword("rpc")? {
                service.methods.push(parser.method()?);
            } else if !parser.option_statement(&mut service.options)? {
                return Err(parser.lexer.unexpected("'rpc', 'option' or '}'"));
            }
            Ok(())
        })?;
        Ok(service)
    }

    fn method(&mut self) -> Result<Method, Error> {
        let line = self.lexer.line;
        let name = self.identifier("a method name")?;
        let request = self.method_message()?;
        if !self.lexer.keyword("returns")? {
            return Err(self.lexer.unexpected("'returns'"));
        }
        let messages = [request, self.method_message()?];

        let mut options = Vec::new();
        if !self.lexer.accept(';')? {
            self.block(|parser| {
                let is_option = parser.option_statement(&mut options)?;
                if is_option { Ok(()) } else { Err(parser.lexer.unexpected("'option' or '}'")) }
            })?;
        }
        Ok(Method { line, name, messages, options })
    }

    fn method_message(&mut self) -> Result<(String, bool), Error> {
        self.lexer.require('(')?;
        let is_stream = self.lexer.keyword("stream")?;
        let name = self.type_name("a message name")?;
        self.lexer.require(')')?;
        Ok((name, is_stream))
    }

    /// Reads the statements between braces.
    fn block(
        &mut self,
        mut statement: impl FnMut(&mut Self) -> Result<(), Error>,
    ) -> Result<(), Error> {
        self.lexer.require('{')?;
        self.depth = descend(self.depth)?;
        while !self.lexer.accept('}')? {
            self.charge(DECLARATION_STEPS)?;
            if !self.lexer.accept(';')? {
                statement(self)?;
            }
        }
        self.depth -= 1;
        Ok(())
    }

    /// Reads at least one item, with commas between them.
    fn separated<T>(
        &mut self,
        item: impl Fn(&mut Self) -> Result<T, Error>,
    ) -> Result<Vec<T>, Error> {
        let mut items = vec![item(self)?];
        while self.lexer.accept(',')? {
            self.charge(DECLARATION_STEPS)?;
            items.push(item(self)?);
        }
        Ok(items)
    }

    /// Spends steps for the memory of an item, and for the indentation of its line in the canonical text.
    fn charge(&mut self, steps: usize) -> Result<(), Error> {
        self.lexer.budget.spend(steps + self.depth)
    }

    fn identifier(&mut self, expected: &str) -> Result<String, Error> {
        match self.lexer.token {
            Token::Word(word) if word.len() > IDENTIFIER_MAX => {
                Err(Error::limit(format!("a name has more than {IDENTIFIER_MAX} bytes")))
            }
            Token::Word(word) if is_identifier(word) => self.lexer.word(expected).map(String::from),
            _ => Err(self.lexer.unexpected(expected)),
        }
    }

    /// A name with dots. Formatters break long names at them.
    fn type_name(&mut self, expected: &str) -> Result<String, Error> {
        let mut name = self.lexer.word(expected)?.to_owned();
        while let Token::Word(next) = self.lexer.token
            && (name.ends_with('.') || next.starts_with('.'))
        {
            name.push_str(self.lexer.word(expected)?);
        }
        if !is_type_name(&name) {
            let cause = format!("expected {expected}, found '{}'", excerpt(&name));
            return Err(self.lexer.rejected(cause));
        }
        Ok(name)
    }

    /// A word; a minus can stand apart from it.
    fn signed_word(&mut self, expected: &str) -> Result<String, Error> {
        let sign = if self.lexer.keyword("-")? { "-" } else { "" };
        Ok([sign, self.lexer.word(expected)?].concat())
    }

    fn integer<T: TryFrom<i128>>(&mut self, expected: &str) -> Result<T, Error> {
        let word = self.signed_word(expected)?;
        let number = parse_integer(&word).and_then(|number| T::try_from(number).ok());
        number.ok_or_else(|| {
            self.lexer.rejected(format!("expected {expected}, found '{}'", excerpt(&word)))
        })
    }

    fn string(&mut self) -> Result<String, Error> {
        let bytes = self.lexer.text()?;
        String::from_utf8(bytes).map_err(|_| self.lexer.rejected("the string is not UTF-8"))
    }
}
