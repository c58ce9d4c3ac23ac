//! The canonical text of a file. The GUID of a schema depends on each byte, so the layout is that of Confluent's
//! registry, down to the indentation of empty lines.

use std::fmt::Write as _;

use super::syntax::{
    Enum, Extend, Field, FieldType, File, ImportKind, Message, Method, NUMBER_MAX, Oneof, Service,
    Setting, Span, Syntax, Value, extension_name,
};

pub(super) fn print(file: &File) -> String {
    let mut printer = Printer { out: String::new(), depth: 0 };
    match file.syntax {
        Some(Syntax::Proto2) => printer.put(&["syntax = \"proto2\";\n"]),
        Some(Syntax::Proto3) => printer.put(&["syntax = \"proto3\";\n"]),
        None => {}
    }
    if !file.package.is_empty() {
        printer.put(&["package ", &file.package, ";\n"]);
    }

    printer.section(0, &file.imports, |printer, import| {
        let kind = match import.kind {
            ImportKind::Plain => "",
            ImportKind::Public => "public ",
            ImportKind::Weak => "weak ",
        };
        printer.put(&["import ", kind, &quoted(import.path.as_bytes()), ";\n"]);
    });

    printer.section(0, &file.root.options, Printer::option_statement);
    printer.types(0, &file.root);
    printer.section(0, &file.root.extends, Printer::extend);
    printer.section(0, &file.services, Printer::service);
    printer.out
}

struct Printer {
    out: String,
    depth: usize,
}

impl Printer {
    /// Appends text that has at most one line break, at its end.
    fn put(&mut self, parts: &[&str]) {
        if self.out.ends_with('\n') {
            self.out.extend(std::iter::repeat_n("  ", self.depth));
        }
        self.out.extend(parts.iter().copied());
    }

    /// Prints the items `levels` deeper.
    fn indented<T>(
        &mut self,
        levels: usize,
        items: impl IntoIterator<Item = T>,
        mut print: impl FnMut(&mut Self, T),
    ) {
        self.depth += levels;
        items.into_iter().for_each(|item| print(self, item));
        self.depth -= levels;
    }

    /// Prints a line break and the items, if there are any.
    fn section<T>(
        &mut self,
        levels: usize,
        items: impl IntoIterator<Item = T>,
        print: impl FnMut(&mut Self, T),
    ) {
        let mut items = items.into_iter().peekable();
        if items.peek().is_some() {
            self.put(&["\n"]);
            self.indented(levels, items, print);
        }
    }

    fn types(&mut self, levels: usize, parent: &Message) {
        if !parent.messages.is_empty() || !parent.enums.is_empty() {
            self.put(&["\n"]);
        }
        self.indented(levels, &parent.messages, |printer, message| {
            printer.put(&["message ", &message.name]);
            printer.body(message);
        });
        self.indented(levels, &parent.enums, Self::enumeration);
    }

    fn body(&mut self, message: &Message) {
        self.put(&[" {"]);
        self.section(1, &message.reserved, |printer, spans| printer.reserved(spans));
        self.section(1, &message.options, Self::option_statement);
        self.fields(&message.fields, false);
        self.section(1, &message.oneofs, Self::oneof);
        self.fields(&message.fields, true);
        self.section(1, &message.extension_ranges, |printer, ranges| {
            printer.spans("extensions ", &ranges.spans);
            printer.option_list(&ranges.options);
            printer.put(&[";\n"]);
        });
        self.section(1, &message.extends, Self::extend);
        self.types(1, message);
        self.put(&["}\n"]);
    }

    fn oneof(&mut self, oneof: &Oneof) {
        self.put(&["oneof ", &oneof.name, " {"]);
        self.section(1, &oneof.options, Self::option_statement);
        self.fields(&oneof.fields, false);
        self.fields(&oneof.fields, true);
        self.put(&["}\n"]);
    }

    fn extend(&mut self, extend: &Extend) {
        self.put(&["extend ", &extend.extendee, " {"]);
        self.section(1, &extend.fields, Self::field);
        self.put(&["}\n"]);
    }

    /// The section of the groups, or that of the other fields.
    fn fields(&mut self, fields: &[Field], groups: bool) {
        let fields = fields.iter().filter(|f| matches!(f.of, FieldType::Group(_)) == groups);
        self.section(1, fields, Self::field);
    }

    fn field(&mut self, field: &Field) {
        if let Some(label) = field.label {
            self.put(&[label.name(), " "]);
        }
        match &field.of {
            FieldType::Named(name) => self.put(&[name, " ", &field.name]),
            FieldType::Map(key, value) => self.put(&["map<", key, ", ", value, "> ", &field.name]),
            FieldType::Group(body) => self.put(&["group ", &body.name]),
        }
        self.put(&[" = ", &field.number.to_string()]);
        self.option_list(&field.options);
        match &field.of {
            FieldType::Group(body) => self.body(body),
            _ => self.put(&[";\n"]),
        }
    }

    fn reserved(&mut self, spans: &[Span]) {
        self.spans("reserved ", spans);
        self.put(&[";\n"]);
    }

    fn spans(&mut self, keyword: &str, spans: &[Span]) {
        for (index, span) in spans.iter().enumerate() {
            let text = match span {
                Span::Number(number) => number.to_string(),
                Span::Range(start, end) if *end >= NUMBER_MAX => format!("{start} to max"),
                Span::Range(start, end) => format!("{start} to {end}"),
                Span::Name(name) => quoted(name.as_bytes()),
            };
            self.put(&[if index == 0 { keyword } else { ", " }, &text]);
        }
    }

    fn enumeration(&mut self, declared: &Enum) {
        let is_empty = declared.reserved.is_empty()
            && declared.options.is_empty()
            && declared.constants.is_empty();
        self.put(&["enum ", &declared.name, if is_empty { " {" } else { " {\n" }]);
        self.indented(1, &declared.reserved, |printer, spans| printer.reserved(spans));
        self.indented(1, &declared.options, Self::option_statement);
        self.indented(1, &declared.constants, |printer, constant| {
            printer.put(&[&constant.name, " = ", &constant.number.to_string()]);
            printer.option_list(&constant.options);
            printer.put(&[";\n"]);
        });
        self.put(&["}\n"]);
    }

    fn service(&mut self, service: &Service) {
        self.put(&["service ", &service.name, " {"]);
        self.section(1, &service.options, Self::option_statement);
        self.section(1, &service.methods, Self::method);
        self.put(&["}\n"]);
    }

    fn method(&mut self, method: &Method) {
        self.put(&["rpc ", &method.name]);
        for (start, (name, is_stream)) in [" (", " returns ("].into_iter().zip(&method.messages) {
            self.put(&[start, if *is_stream { "stream " } else { "" }, name, ")"]);
        }
        if !method.options.is_empty() {
            self.put(&[" {"]);
            self.section(1, &method.options, Self::option_statement);
            self.put(&["}"]);
        }
        self.put(&[";\n"]);
    }

    fn option_statement(&mut self, option: &Setting) {
        self.put(&["option "]);
        self.option(option);
        self.put(&[";\n"]);
    }

    fn option_list(&mut self, options: &[Setting]) {
        if !options.is_empty() {
            self.put(&[" "]);
            self.short_list(options, Self::option);
        }
    }

    fn option(&mut self, option: &Setting) {
        let (open, close) = if option.is_custom { ("(", ")") } else { ("", "") };
        self.put(&[open, &option.name, close]);
        for part in &option.path {
            match extension_name(part) {
                Some(name) => self.put(&[".(", name, ")"]),
                None => self.put(&[".", part]),
            }
        }
        self.put(&[" = "]);
        match &option.value {
            Value::List(items) => self.short_list(items, Self::value),
            value => self.value(value),
        }
    }

    fn value(&mut self, value: &Value) {
        match value {
            Value::Word(word) => self.put(&[word]),
            Value::Text(text) => self.put(&[&quoted(text)]),
            Value::List(items) => self.lines(["[", "]"], items, Self::value),
            Value::Message(members) => self.lines(["{", "}"], members, |printer, (key, value)| {
                printer.put(&[key, ": "]);
                printer.value(value);
            }),
        }
    }

    /// A list in brackets, which stays on its line if it has one item.
    fn short_list<T>(&mut self, items: &[T], print: fn(&mut Self, &T)) {
        if let [item] = items {
            self.put(&["["]);
            print(self, item);
            self.put(&["]"]);
        } else {
            self.lines(["[", "]"], items, print);
        }
    }

    fn lines<T>(&mut self, [open, close]: [&str; 2], items: &[T], print: fn(&mut Self, &T)) {
        self.put(&[open, "\n"]);
        self.indented(1, items.iter().enumerate(), |printer, (index, item)| {
            print(printer, item);
            printer.put(&[if index + 1 < items.len() { ",\n" } else { "\n" }]);
        });
        self.put(&[close]);
    }
}

fn quoted(text: &[u8]) -> String {
    let mut out = String::from('"');
    for chunk in text.utf8_chunks() {
        for character in chunk.valid().chars() {
            match character {
                '\x07' => out.push_str("\\a"),
                '\x08' => out.push_str("\\b"),
                '\x0b' => out.push_str("\\v"),
                '\x0c' => out.push_str("\\f"),
                '\n' | '\r' | '\t' | '\\' | '\'' | '"' => out.extend(character.escape_default()),
                '\0'..='\x1f' => _ = write!(out, "\\{:03o}", u32::from(character)),
                _ => out.push(character),
            }
        }
        chunk.invalid().iter().for_each(|byte| _ = write!(out, "\\{byte:03o}"));
    }
    out + "\""
}
