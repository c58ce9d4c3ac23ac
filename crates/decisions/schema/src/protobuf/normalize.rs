//! Forms of a file in which different spellings are equal. Messages keep their order: records name them by index.

use std::collections::{BTreeMap, BTreeSet};

use super::scalar::parse_integer;
use super::syntax::{
    ExtensionRanges, FEATURES, Field, FieldType, File, Label, Message, Setting, Span, Syntax,
    Value, extension_name, join, join_extends, json_name,
};
use super::types::{Kind, Types};
use crate::limits::Budget;
use crate::{Error, mutations};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Form {
    /// The text that Confluent's registry stores with `normalize`.
    Normalized,
    /// Equal for a text and its descriptor. Fields and constants keep their order, and numbers their digits.
    Compared,
    /// The same without custom options other than Confluent's, which is what its registry keeps of a descriptor.
    ComparedWithoutCustomOptions,
}

pub(super) fn normalize(file: &File, types: &Types, form: Form) -> Result<File, Error> {
    let mut normalizer = Normalizer { types, form, budget: Budget::new() };
    let mut file = file.clone();
    file.syntax = file.syntax.filter(|syntax| *syntax == Syntax::Proto3);
    file.imports.sort();
    file.imports.dedup();
    normalizer.message(&file.package, &mut file.root)?;

    for service in &mut file.services {
        normalizer.options(&file.package, &mut service.options)?;
        for method in &mut service.methods {
            normalizer.options(&file.package, &mut method.options)?;
            for (name, _) in &mut method.messages {
                normalizer.qualify(&file.package, name)?;
            }
        }
    }
    Ok(file)
}

/// Replaces the last nested messages that are map entries, and their fields, by `map<>` fields. An entry before another
/// message stays, because serializers count it in the index of that message.
pub(super) fn collapse_maps(scope: &str, message: &mut Message) {
    let candidates = message.messages.iter().rev().take_while(|nested| nested.is_map_entry());
    let entries: BTreeMap<_, _> =
        candidates.filter_map(|entry| Some((entry.name.as_str(), entry.map_types()?))).collect();
    let mut collapsed = BTreeSet::new();
    for field in message.fields.iter_mut().filter(|field| field.label == Some(Label::Repeated)) {
        let FieldType::Named(name) = &field.of else { continue };
        let nested = || name.strip_prefix('.')?.strip_prefix(scope)?.strip_prefix('.');
        let name = nested().unwrap_or(name);
        if let Some((key, value)) = entries.get(name) {
            collapsed.insert(name.to_owned());
            field.of = FieldType::Map((*key).to_owned(), (*value).to_owned());
            field.label = None;
        }
    }
    message.messages.retain(|nested| !collapsed.contains(&nested.name));
}

/// A value, and the path at which it is assigned below an option or field.
type Assignment<'a> = (&'a [String], &'a Value);

/// What the definition of an option says about several assignments to it.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Cardinality {
    /// No definition was found or looked up, so each assignment keeps its path.
    Unresolved,
    /// The assignments are joined.
    Singular,
    /// Each assignment is a value of its own.
    Repeated,
}

struct Normalizer<'a> {
    types: &'a Types,
    form: Form,
    budget: Budget,
}

impl Normalizer<'_> {
    fn message(&mut self, scope: &str, message: &mut Message) -> Result<(), Error> {
        self.options(scope, &mut message.options)?;
        split_reserved(&mut message.reserved);
        self.fields(scope, &mut message.fields)?;
        message.oneofs.retain(|oneof| !oneof.fields.is_empty());
        for oneof in &mut message.oneofs {
            self.options(scope, &mut oneof.options)?;
            self.fields(scope, &mut oneof.fields)?;
        }

        self.extension_ranges(scope, &mut message.extension_ranges)?;
        for extend in &mut message.extends {
            self.qualify(scope, &mut extend.extendee)?;
        }
        message.extends = join_extends(std::mem::take(&mut message.extends));
        for extend in &mut message.extends {
            self.fields(scope, &mut extend.fields)?;
        }

        for nested in &mut message.messages {
            self.message(&join(scope, &nested.name), nested)?;
        }
        collapse_maps(scope, message);

        for declared in &mut message.enums {
            self.options(scope, &mut declared.options)?;
            split_reserved(&mut declared.reserved);
            for constant in &mut declared.constants {
                self.options(scope, &mut constant.options)?;
            }
            if self.form == Form::Normalized {
                declared.constants.sort_by(|a, b| (a.number, &a.name).cmp(&(b.number, &b.name)));
            }
        }

        if self.form == Form::Normalized {
            message.oneofs.sort_by_key(|oneof| oneof.fields.first().map(|field| field.number));
        }
        if mutations::sort_messages() {
            message.messages.sort_by(|one, other| one.name.cmp(&other.name));
        }
        Ok(())
    }

    fn fields(&mut self, scope: &str, fields: &mut [Field]) -> Result<(), Error> {
        if self.form == Form::Normalized {
            fields.sort_by_key(|field| field.number);
        }
        for field in fields {
            match &mut field.of {
                FieldType::Named(name) | FieldType::Map(_, name) => self.qualify(scope, name)?,
                FieldType::Group(body) => self.message(&join(scope, &body.name), body)?,
            }
            if self.form != Form::Normalized {
                let implied = Value::Text(json_name(&field.name).into());
                field.options.retain(|option| !option.is("json_name") || option.value != implied);
            }
            self.options(scope, &mut field.options)?;
        }
        Ok(())
    }

    fn extension_ranges(
        &mut self,
        scope: &str,
        statements: &mut Vec<ExtensionRanges>,
    ) -> Result<(), Error> {
        for mut statement in std::mem::take(statements) {
            self.options(scope, &mut statement.options)?;
            statements.extend(statement.spans.iter().map(|span| ExtensionRanges {
                spans: vec![shortest(span)],
                options: statement.options.clone(),
            }));
        }
        statements.sort_by_key(|statement| statement.spans.first().and_then(Span::bounds));
        Ok(())
    }

    fn qualify(&mut self, scope: &str, name: &mut String) -> Result<(), Error> {
        if let Kind::Message(id) | Kind::Enum(id) =
            self.types.kind(scope, name, &mut self.budget)?
        {
            *name = format!(".{}", self.types.get(id).full_name);
        }
        Ok(())
    }

    /// Takes the options that this form keeps, and gives the custom ones their full names.
    fn resolve_options(
        &mut self,
        scope: &str,
        options: Vec<Setting>,
    ) -> Result<Vec<(Setting, Cardinality)>, Error> {
        let mut resolved = Vec::new();
        for mut option in options {
            let mut cardinality = Cardinality::Unresolved;
            if option.is_custom
                && let Some((name, (_, field))) =
                    self.types.resolve_extension(scope, &option.name, &mut self.budget)?
            {
                option.name = name;
                cardinality =
                    if field.is_repeated() { Cardinality::Repeated } else { Cardinality::Singular };
            }
            if option.name == FEATURES && !option.is_custom && self.form != Form::Normalized {
                cardinality = Cardinality::Singular;
            }

            let is_foreign = option.is_custom && !option.name.starts_with("confluent.");
            if !is_foreign || self.form != Form::ComparedWithoutCustomOptions {
                resolved.push((option, cardinality));
            }
        }
        Ok(resolved)
    }

    /// Sorts options by name, and joins the assignments to a custom option that is not repeated.
    fn options(&mut self, scope: &str, options: &mut Vec<Setting>) -> Result<(), Error> {
        let mut resolved = self.resolve_options(scope, std::mem::take(options))?;
        resolved.sort_by(|(one, _), (other, _)| one.name.cmp(&other.name));

        let runs = resolved.chunk_by(|previous, next| match (previous, next) {
            ((previous, Cardinality::Singular), (next, Cardinality::Singular)) => {
                previous.name == next.name
            }
            _ => false,
        });
        for run in runs {
            let Some((last, cardinality)) = run.last() else { continue };
            let is_resolved = *cardinality != Cardinality::Unresolved;
            let is_message = !last.path.is_empty() || matches!(last.value, Value::Message(_));
            let value = if is_resolved && is_message {
                let assignments =
                    run.iter().map(|(option, _)| (option.path.as_slice(), &option.value));
                self.message_value(scope, assignments.collect())?
            } else {
                self.value(scope, &last.value)?
            };
            let path = if is_resolved { Vec::new() } else { last.path.clone() };
            options.push(Setting {
                name: last.name.clone(),
                is_custom: last.is_custom,
                path,
                value,
            });
        }
        Ok(())
    }

    fn value(&mut self, scope: &str, value: &Value) -> Result<Value, Error> {
        Ok(match value {
            Value::Word(word) => Value::Word(self.number(word).unwrap_or_else(|| word.clone())),
            Value::Text(_) => value.clone(),
            Value::List(items) => Value::List(
                items.iter().map(|item| self.value(scope, item)).collect::<Result<_, _>>()?,
            ),
            Value::Message(_) => self.message_value(scope, vec![(&[], value)])?,
        })
    }

    /// One message with sorted keys and without lists of less than two items.
    fn message_value(&mut self, scope: &str, parts: Vec<Assignment<'_>>) -> Result<Value, Error> {
        let mut by_key = BTreeMap::<String, Vec<Assignment<'_>>>::new();
        for (path, value) in parts {
            if let Some((key, rest)) = path.split_first() {
                by_key.entry(self.key(scope, key)?).or_default().push((rest, value));
            } else if let Value::Message(members) = value {
                for (key, member) in members {
                    by_key.entry(self.key(scope, key)?).or_default().push((&[], member));
                }
            }
        }

        let mut members = Vec::new();
        for (key, assignments) in by_key {
            if assignments.iter().any(|(path, _)| !path.is_empty()) {
                members.push((key, self.message_value(scope, assignments)?));
                continue;
            }
            let mut items = Vec::new();
            for item in assignments.iter().flat_map(|(_, value)| value.items()) {
                items.push(self.value(scope, item)?);
            }
            // Compilers write the entries of a map in their own order.
            if self.form != Form::Normalized && items.iter().all(is_map_entry) {
                items.sort();
            }
            let value = if items.len() > 1 { Some(Value::List(items)) } else { items.pop() };
            members.extend(value.map(|value| (key, value)));
        }
        Ok(Value::Message(members))
    }

    fn key(&mut self, scope: &str, key: &str) -> Result<String, Error> {
        let Some(name) = extension_name(key) else { return Ok(key.to_owned()) };
        let extension = self.types.resolve_extension(scope, name, &mut self.budget)?;
        Ok(extension.map_or_else(|| key.to_owned(), |(name, _)| format!("[{name}]")))
    }

    /// The decimal digits of a number. Confluent's normalization keeps three after the point.
    fn number(&self, word: &str) -> Option<String> {
        if let Some(integer) = parse_integer(word) {
            return Some(integer.to_string());
        }
        let number = word.parse::<f64>().ok().filter(|number| number.is_finite())?;
        let is_short = number == 0.0 || (1e-21..1e21).contains(&number.abs());
        let text = match self.form {
            Form::Normalized if number.abs() >= 1e21 => return None,
            Form::Normalized => {
                format!("{number:.3}").trim_end_matches('0').trim_end_matches('.').to_owned()
            }
            _ if is_short => number.to_string(),
            _ => format!("{number:e}"),
        };
        Some(if text == "-0" { "0".to_owned() } else { text })
    }
}

fn is_map_entry(value: &Value) -> bool {
    let is_part = |(key, _): &(String, Value)| key == "key" || key == "value";
    matches!(value, Value::Message(members) if members.iter().all(is_part))
}

fn shortest(span: &Span) -> Span {
    span.bounds().map_or_else(|| span.clone(), |(start, end)| Span::between(start, end))
}

/// One statement for each item: numbers in their order, then names in theirs.
fn split_reserved(reserved: &mut Vec<Vec<Span>>) {
    let mut spans: Vec<_> = reserved.iter().flatten().map(shortest).collect();
    spans.sort_by_cached_key(|span| match span {
        Span::Name(name) => (Some(name.clone()), None),
        _ => (None, span.bounds()),
    });
    *reserved = spans.into_iter().map(|span| vec![span]).collect();
}
