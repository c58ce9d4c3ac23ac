//! The texts of an Avro schema, byte for byte as Java prints them: the GUID depends on each.

use std::collections::BTreeSet;

use super::defaults;
use super::logical::Logical;
use super::types::{Attributes, Field, Id, Kind, Name, Named, Type, Types};
use crate::Error;
use crate::json::{Json, Value, compare_keys};
use crate::limits::descend;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Style {
    Canonical,
    /// Attributes and aliases are sorted.
    Normalized,
    /// The same without the defaults that Confluent's normalization drops.
    NormalizedAtConfluent,
    /// Normalized, with only that in which two definitions of one name must agree.
    Shape,
}

/// The schema, with each named type defined at its first use. The `referenced` types appear only by name.
pub(super) fn print(
    types: &Types,
    root: Id,
    referenced: &[Id],
    style: Style,
) -> Result<String, Error> {
    let names = referenced.iter().filter_map(|id| types.get(*id).named.as_ref());
    let known = names.map(|named| &named.name).collect();
    let json = Printer { types, style, known, deferred: None }.schema(root, "", 0)?;
    check_depth(&json, 0)?;
    Ok(json.to_string())
}

/// A text that all spellings of the schema share, with or without references. It lists the named types one after the
/// other, so that a long chain of references needs no recursion.
pub(super) fn identity(types: &Types, root: Id, style: Style) -> Result<String, Error> {
    let mut printer = Printer::flat(types, style);
    let mut text = printer.schema(root, "", 0)?.to_string();
    while let Some(id) = printer.deferred.as_mut().and_then(Vec::pop) {
        printer.definition(types.get(id), "", 0)?.write(&mut text);
    }
    Ok(text)
}

/// The definition of one named type in [`Style::Shape`]; other named types appear only by name.
pub(super) fn shape(types: &Types, id: Id) -> Result<Json, Error> {
    Printer::flat(types, Style::Shape).definition(types.get(id), "", 0)
}

struct Printer<'t> {
    types: &'t Types,
    style: Style,
    known: BTreeSet<&'t Name>,
    /// If set, named types are listed here instead of being defined at their first use.
    deferred: Option<Vec<Id>>,
}

/// The members of an object under construction.
#[derive(Default)]
struct Members(Attributes);

impl Members {
    fn add(&mut self, key: &str, value: Option<Json>) {
        if let Some(value) = value {
            self.0.push((key.to_owned(), value));
        }
    }

    fn add_text(&mut self, key: &str, value: Option<&str>) {
        self.add(key, value.map(string));
    }
}

impl<'t> Printer<'t> {
    fn flat(types: &'t Types, style: Style) -> Self {
        Self { types, style, known: BTreeSet::new(), deferred: Some(Vec::new()) }
    }

    fn schema(&mut self, id: Id, space: &str, depth: usize) -> Result<Json, Error> {
        let avro_type = self.types.get(id);
        if let Some(named) = &avro_type.named {
            match (self.known.insert(&named.name), &mut self.deferred) {
                (true, None) => return self.definition(avro_type, space, depth),
                (true, Some(deferred)) => deferred.push(id),
                (false, _) => {}
            }
            return Ok(string(qualified(&named.name, space)));
        }

        match &avro_type.kind {
            Kind::Union(branches) => {
                let depth = descend(depth)?;
                let branches = branches.iter().map(|branch| self.schema(*branch, space, depth));
                Ok(Value::Array(branches.collect::<Result<_, _>>()?).into())
            }
            kind if avro_type.attributes.is_empty()
                && !matches!(kind, Kind::Array(_) | Kind::Map(_)) =>
            {
                Ok(string(kind.name()))
            }
            _ => self.definition(avro_type, space, depth),
        }
    }

    fn definition(
        &mut self,
        avro_type: &'t Type,
        outer: &str,
        depth: usize,
    ) -> Result<Json, Error> {
        let depth = descend(depth)?;
        let mut members = Members::default();
        let is_error = matches!(&avro_type.kind, Kind::Record(record) if record.is_error);
        let kind = if is_error && self.style == Style::Canonical {
            "error"
        } else {
            avro_type.kind.name()
        };
        members.add_text("type", Some(kind));

        let space = avro_type.named.as_ref().map_or(outer, |named| named.name.space());
        if let Some(named) = &avro_type.named {
            members.add_text("name", Some(named.name.simple()));
            if space != outer {
                members.add_text("namespace", Some(space));
            }
            let is_kept = |doc: &&str| self.style == Style::Canonical || !doc.is_empty();
            members.add_text("doc", self.annotation(named.doc.as_deref().filter(is_kept)));
        }

        match &avro_type.kind {
            Kind::Array(items) => members.add("items", Some(self.schema(*items, space, depth)?)),
            Kind::Map(values) => members.add("values", Some(self.schema(*values, space, depth)?)),
            Kind::Fixed(size) => members.add("size", Some(Value::Number(size.to_string()).into())),
            Kind::Enum(values) => {
                members.add("symbols", Some(strings(values.symbols.iter().map(String::as_str))));
                members.add_text("default", self.annotation(values.default.as_deref()));
            }
            Kind::Record(record) => {
                let fields = record.fields.iter().map(|field| self.field(field, space, depth));
                members.add("fields", Some(Value::Array(fields.collect::<Result<_, _>>()?).into()));
            }
            _ => {}
        }

        members.0.extend(self.attributes(&avro_type.attributes, avro_type.logical));
        members.add("aliases", avro_type.named.as_ref().and_then(|named| self.type_aliases(named)));
        Ok(Value::Object(members.0).into())
    }

    fn field(&mut self, field: &Field, space: &str, depth: usize) -> Result<Json, Error> {
        let mut members = Members::default();
        members.add_text("name", Some(field.name.as_str()));
        members.add("type", Some(self.schema(field.of, space, depth + 2)?));
        members.add_text("doc", self.annotation(field.doc.as_deref()));

        let mut default = field.default.clone();
        if self.style == Style::NormalizedAtConfluent {
            default.take_if(|default| !defaults::is_read_by_java(self.types, field.of, default));
        }
        let mut aliases: Vec<_> = field.aliases.iter().map(String::as_str).collect();
        if self.style != Style::Canonical {
            aliases.sort_by(|one, other| compare_keys(one, other));
            if let Some(default) = &mut default {
                defaults::normalize(self.types, field.of, default);
                default.sort_keys();
            }
        }

        members.add("default", default);
        members.add_text("order", field.order);
        if !aliases.is_empty() {
            members.add("aliases", self.annotation(Some(aliases)).map(strings));
        }
        members.0.extend(self.attributes(&field.attributes, None));
        Ok(Value::Object(members.0).into())
    }

    fn type_aliases(&self, named: &Named) -> Option<Json> {
        if named.aliases.is_empty() {
            return None;
        }
        let mut aliases: Vec<_> = self.annotation(Some(&named.aliases))?.iter().collect();
        if self.style != Style::Canonical {
            aliases.sort_by(|one, other| compare_keys(one.full(), other.full()));
        }
        Some(strings(aliases.into_iter().map(|alias| qualified(alias, named.name.space()))))
    }

    /// In normalized form, the attributes of a valid logical type precede the sorted rest.
    fn attributes(&self, attributes: &Attributes, logical: Option<Logical>) -> Attributes {
        let mut attributes = attributes.clone();
        if self.style != Style::Canonical {
            let first: &[&str] = match logical {
                Some(Logical::Decimal { scale: 0, .. }) => &["logicalType", "precision"],
                Some(Logical::Decimal { .. }) => &["logicalType", "precision", "scale"],
                Some(_) => &["logicalType"],
                None => &[],
            };
            attributes.sort_by(|(one, _), (other, _)| compare_keys(one, other));
            attributes.sort_by_key(|(key, _)| !first.contains(&key.as_str()));
            attributes.iter_mut().for_each(|(_, value)| value.sort_keys());
        }
        attributes
    }

    /// A part in which two definitions of one name may differ.
    fn annotation<T>(&self, part: Option<T>) -> Option<T> {
        if self.style == Style::Shape { None } else { part }
    }
}

fn qualified<'n>(name: &'n Name, space: &str) -> &'n str {
    let simple = name.simple();
    let is_keyword = Kind::primitive(simple).is_some() || Kind::is_complex(simple);
    if name.space() == space && !is_keyword { simple } else { name.full() }
}

fn string(text: &str) -> Json {
    Value::String(text.to_owned()).into()
}

fn strings<'s>(texts: impl IntoIterator<Item = &'s str>) -> Json {
    Value::Array(texts.into_iter().map(string).collect()).into()
}

/// A printed text must be within the limit of the parser, with the values of its defaults and attributes.
fn check_depth(json: &Json, depth: usize) -> Result<(), Error> {
    match &json.value {
        Value::Array(items) => {
            let depth = descend(depth)?;
            items.iter().try_for_each(|item| check_depth(item, depth))
        }
        Value::Object(members) => {
            let depth = descend(depth)?;
            members.iter().try_for_each(|(_, member)| check_depth(member, depth))
        }
        _ => Ok(()),
    }
}

/// The text of a number after Jackson has read it: an integer of any size, or a `double`.
pub(super) fn java_number(text: &str) -> String {
    match text.parse::<f64>() {
        Ok(number) if text.contains(['.', 'e', 'E']) && number.is_finite() => java_double(number),
        _ if text == "-0" => "0".to_owned(),
        _ => text.to_owned(),
    }
}

/// `Double.toString` of a finite number: the fewest digits that identify it, but at least two.
pub(super) fn java_double(number: f64) -> String {
    if number == 0.0 || (1e-3..1e7).contains(&number.abs()) {
        return format!("{number:?}");
    }
    let shortest = format!("{number:E}");
    if shortest.contains('.') { shortest } else { format!("{number:.1E}") }
}
