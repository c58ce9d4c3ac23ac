//! The parser of Avro schemas. It recurses along the JSON tree, whose depth is limited.

use std::collections::{BTreeMap, BTreeSet};

use super::defaults;
use super::logical::Logical;
use super::printer::{self, java_number};
use super::types::{Attributes, Enum, Extent, Field, Id, Kind, Name, Named, Record, Type, Types};
use crate::error::excerpt;
use crate::json::{self, Comments, Json, Value};
use crate::limits::Budget;
use crate::{Checks, Error, Reference};

const TYPE_KEYS: &[&str] = &[
    "aliases",
    "doc",
    "fields",
    "items",
    "name",
    "namespace",
    "size",
    "symbols",
    "type",
    "values",
];
const FIELD_KEYS: &[&str] = &["aliases", "default", "doc", "name", "order", "type"];
/// The steps for one type, in proportion to its memory.
const TYPE_STEPS: usize = 12;

pub(super) struct Parsed {
    pub types: Types,
    pub root: Id,
    /// The outermost type of each reference.
    pub referenced: Vec<Id>,
}

pub(super) fn parse(
    text: &str,
    references: &[Reference<'_>],
    checks: Checks,
    budget: &mut Budget,
) -> Result<Parsed, Error> {
    let mut parser = Parser {
        types: Types::default(),
        defined: BTreeMap::new(),
        undefined: BTreeMap::new(),
        repeated: Vec::new(),
        reference: None,
        // References are stored schemas.
        checks: Checks::None,
        budget,
    };

    let mut referenced = Vec::new();
    for reference in references {
        parser.reference = Some(reference.name);
        let root = parser.document(reference.text);
        referenced.push(root.map_err(|error| error.in_reference(reference.name))?);
    }

    let first_own_type = parser.types.0.len();
    parser.reference = None;
    parser.checks = checks;
    let root = parser.document(text)?;
    parser.check_names()?;

    let mut types = parser.types;
    if checks == Checks::New {
        defaults::check(&types, first_own_type, budget)?;
    }
    types.measure();
    Ok(Parsed { types, root, referenced })
}

struct Parser<'p> {
    types: Types,
    /// The first definition of each name.
    defined: BTreeMap<Name, Id>,
    /// The names that are used, but not defined yet. The definition takes the index.
    undefined: BTreeMap<Name, (Id, Place<'p>)>,
    /// The first and a further definition of a name. References often contain the same type.
    repeated: Vec<(Id, Id, Place<'p>)>,
    reference: Option<&'p str>,
    checks: Checks,
    budget: &'p mut Budget,
}

#[derive(Clone, Copy)]
struct Place<'p> {
    reference: Option<&'p str>,
    line: usize,
}

impl Place<'_> {
    fn invalid(self, cause: String) -> Error {
        let error = Error::invalid(cause).at_line(self.line);
        match self.reference {
            Some(name) => error.in_reference(name),
            None => error,
        }
    }
}

impl Parser<'_> {
    fn document(&mut self, text: &str) -> Result<Id, Error> {
        let mut tree = json::parse(text, Comments::Accepted)?;
        self.budget.spend(count_values(&tree))?;
        tree.map_numbers(java_number);
        self.schema(&tree, "")
    }

    fn check_names(&self) -> Result<(), Error> {
        if let Some((name, (_, place))) = self.undefined.iter().min_by_key(|(_, (id, _))| *id) {
            let full = excerpt(name.full());
            let simple = name.simple();
            return Err(place.invalid(if Kind::is_complex(simple) {
                format!(r#"`{simple}` alone is no type; write "type": {}"#, example(simple))
            } else {
                format!(
                    "the type `{full}` is neither primitive nor defined in the schema or its \
                     references"
                )
            }));
        }

        for &(first, further, place) in &self.repeated {
            if printer::shape(&self.types, first)? != printer::shape(&self.types, further)? {
                let name = excerpt(self.types.get(first).full_name());
                return Err(
                    place.invalid(format!("the type `{name}` has two different definitions"))
                );
            }
        }
        Ok(())
    }

    fn schema(&mut self, json: &Json, space: &str) -> Result<Id, Error> {
        let id = match &json.value {
            Value::String(name) => self.by_name(name, space, json.line),
            Value::Array(branches) => self.union(branches, space),
            Value::Object(_) => self.object(json, space),
            Value::Null => Err(Error::invalid(r#"the type null needs quotes: "null""#)),
            _ => Err(unexpected(json, "a type")),
        };
        id.map_err(|error| error.at_line(json.line))
    }

    fn by_name(&mut self, written: &str, space: &str, line: usize) -> Result<Id, Error> {
        if let Some(kind) = Kind::primitive(written) {
            return self.add(Type::new(kind));
        }
        if written.starts_with('.') {
            // The canonical text has no such form, so that the name could come to mean another type.
            return Err(Error::invalid(format!(
                "the type `{}` begins with a dot",
                excerpt(written)
            )));
        }

        let name = self.name(written, space)?;
        let defined = self.defined.get(&name).or_else(|| self.defined.get(&Name::new(written, "")));
        if let Some(id) = defined.or_else(|| self.undefined.get(&name).map(|(id, _)| id)) {
            return Ok(*id);
        }

        let id = self.reserve(&name)?;
        self.undefined.insert(name, (id, Place { reference: self.reference, line }));
        Ok(id)
    }

    fn union(&mut self, branches: &[Json], space: &str) -> Result<Id, Error> {
        let mut ids = Vec::new();
        let mut names = BTreeSet::new();
        for branch in branches {
            if branch.as_array().is_some() {
                return Err(Error::invalid("a union cannot contain a union").at_line(branch.line));
            }
            let id = self.schema(branch, space)?;
            unique(&mut names, self.types.get(id).full_name(), "the union has the type", branch)?;
            ids.push(id);
        }
        self.add(Type::new(Kind::Union(ids)))
    }

    fn object(&mut self, json: &Json, space: &str) -> Result<Id, Error> {
        let written = string(json, "type", "the schema")?;
        let kind = match written {
            "record" | "error" | "enum" | "fixed" => return self.definition(json, written, space),
            "array" => Kind::Array(self.schema(required(json, "items", "the array")?, space)?),
            "map" => Kind::Map(self.schema(required(json, "values", "the map")?, space)?),
            _ => match Kind::primitive(written) {
                Some(kind) => kind,
                None => return self.by_name(written, space, json.line),
            },
        };
        self.add(with_attributes(kind, json))
    }

    fn definition(&mut self, json: &Json, kind: &str, space: &str) -> Result<Id, Error> {
        let owner = format!("the {kind}");
        let space = json.get("namespace").and_then(Json::as_str).unwrap_or(space);
        let name = self.name(string(json, "name", &owner)?, space)?;
        let line = |key| json.get(key).or(json.get("name")).map_or(json.line, |value| value.line);
        self.check_name(name.simple(), "name", line("name"))?;
        if !name.space().is_empty() {
            for part in name.space().split('.') {
                self.check_name(part, "namespace part", line("namespace"))?;
            }
        }
        if Kind::primitive(name.full()).is_some() {
            let cause = format!("`{}` is the name of a primitive type", name.full());
            return Err(Error::invalid(cause).at_line(line("name")));
        }

        // The name is defined before the fields are parsed, because they can refer to it.
        let id = match self.undefined.remove(&name) {
            Some((id, _)) => id,
            None => self.reserve(&name)?,
        };
        let first = *self.defined.entry(name.clone()).or_insert(id);
        if first != id {
            let place = Place { reference: self.reference, line: line("name") };
            self.repeated.push((first, id, place));
        }

        let kind = match kind {
            "fixed" => fixed(json)?,
            "enum" => self.enumeration(json)?,
            _ => self.record(json, name.space(), kind == "error")?,
        };

        let mut aliases = Vec::new();
        let mut seen = BTreeSet::new();
        for written in alias_list(json)? {
            // In a canonical text, an alias without a namespace has that of the type.
            let alias = self.name(Name::new(written, "").full(), name.space())?;
            self.check_name(alias.simple(), "alias", line("aliases"))?;
            if seen.insert(alias.clone()) {
                aliases.push(alias);
            }
        }

        let named = Some(Box::new(Named { name, doc: doc(json), aliases }));
        if let Some(reserved) = self.types.0.get_mut(id) {
            *reserved = Type { named, ..with_attributes(kind, json) };
        }
        Ok(id)
    }

    fn enumeration(&mut self, json: &Json) -> Result<Kind, Error> {
        let mut symbols = Vec::new();
        let mut indexes = BTreeMap::new();
        for entry in array(json, "symbols", "the enum")? {
            let symbol = entry.as_str().ok_or_else(|| unexpected(entry, "a symbol in quotes"))?;
            self.check_name(symbol, "symbol", entry.line)?;
            if indexes.insert(symbol.to_owned(), symbols.len()).is_some() {
                return Err(twice("the enum has the symbol", symbol, entry));
            }
            symbols.push(symbol.to_owned());
        }

        let default = json.get("default").and_then(|entry| Some((entry.as_str()?, entry.line)));
        if let Some((symbol, line)) = default.filter(|(symbol, _)| !indexes.contains_key(*symbol)) {
            let cause = format!("the default `{}` is not a symbol of the enum", excerpt(symbol));
            return Err(Error::invalid(cause).at_line(line));
        }
        let default = default.map(|(symbol, _)| symbol.to_owned());
        Ok(Kind::Enum(Box::new(Enum { symbols, indexes, default })))
    }

    fn record(&mut self, json: &Json, space: &str, is_error: bool) -> Result<Kind, Error> {
        let mut fields = Vec::new();
        let mut indexes = BTreeMap::new();
        for entry in array(json, "fields", "the record")? {
            let field = self.field(entry, space, fields.is_empty())?;
            if indexes.insert(field.name.clone(), fields.len()).is_some() {
                return Err(twice("the record has the field", &field.name, entry));
            }
            fields.push(field);
        }

        let encoded = Vec::new();
        let constant = Extent::default();
        Ok(Kind::Record(Box::new(Record { fields, indexes, is_error, encoded, constant })))
    }

    fn field(&mut self, json: &Json, space: &str, is_first: bool) -> Result<Field, Error> {
        json.as_object().ok_or_else(|| unexpected(json, r#"a field with "name" and "type""#))?;
        let name = string(json, "name", "the field")?;
        self.check_name(name, "field name", json.get("name").map_or(0, |name| name.line))?;
        let owner = format!("the field `{}`", excerpt(name));
        let of = self.schema(required(json, "type", &owner)?, space)?;

        let order = match json.get("order") {
            None => None,
            Some(order) => match order.as_str().map(str::to_ascii_lowercase).as_deref() {
                Some("ascending") => None,
                Some("descending") => Some("descending"),
                Some("ignore") => Some("ignore"),
                _ => return Err(unexpected(order, "the order ascending, descending or ignore")),
            },
        };

        let mut key = if is_first { String::new() } else { ",".to_owned() };
        json::write_string(&mut key, name);
        key.push(':');
        let mut seen = BTreeSet::new();
        let aliases = alias_list(json)?.into_iter().filter(|alias| seen.insert(*alias));
        Ok(Field {
            name: name.to_owned(),
            key,
            of,
            doc: doc(json),
            default: json
                .get("default")
                .map(|value| defaults::read(&self.types.get(of).kind, value)),
            order,
            aliases: aliases.map(str::to_owned).collect(),
            attributes: attributes(json, |key| FIELD_KEYS.contains(&key)),
        })
    }

    /// Each name has a copy of its namespace, which the size of the text does not limit.
    fn name(&mut self, written: &str, space: &str) -> Result<Name, Error> {
        self.budget.spend(2 + space.len() / 8)?;
        Ok(Name::new(written, space))
    }

    fn check_name(&self, name: &str, what: &str, line: usize) -> Result<(), Error> {
        let is_valid = name.starts_with(|first: char| !first.is_ascii_digit())
            && name.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'_');
        if is_valid || self.checks == Checks::None {
            return Ok(());
        }
        let rule = "use the letters A to Z and a to z, `_`, and digits after the first character";
        Err(Error::invalid(format!("the {what} `{}` is invalid: {rule}", excerpt(name)))
            .at_line(line))
    }

    /// Adds a type of which only the name is known.
    fn reserve(&mut self, name: &Name) -> Result<Id, Error> {
        let named = Some(Box::new(Named { name: name.clone(), doc: None, aliases: Vec::new() }));
        self.add(Type { named, ..Type::new(Kind::Null) })
    }

    fn add(&mut self, added: Type) -> Result<Id, Error> {
        self.budget.spend(TYPE_STEPS)?;
        self.types.0.push(added);
        Ok(self.types.0.len() - 1)
    }
}

fn fixed(json: &Json) -> Result<Kind, Error> {
    let size = required(json, "size", "the fixed")?;
    let bytes = size.as_i64().filter(|size| *size <= i64::from(i32::MAX));
    let bytes = bytes.and_then(|size| usize::try_from(size).ok());
    bytes.map(Kind::Fixed).ok_or_else(|| unexpected(size, "a size from 0 to 2147483647"))
}

fn with_attributes(kind: Kind, json: &Json) -> Type {
    let is_enum = matches!(kind, Kind::Enum(_));
    let attributes =
        attributes(json, |key| TYPE_KEYS.contains(&key) || is_enum && key == "default");
    Type { attributes, logical: Logical::read(&kind, json), ..Type::new(kind) }
}

fn attributes(json: &Json, is_reserved: impl Fn(&str) -> bool) -> Attributes {
    let members = json.as_object().unwrap_or_default().iter();
    members.filter(|(key, _)| !is_reserved(key)).cloned().collect()
}

fn doc(json: &Json) -> Option<String> {
    json.get("doc")?.as_str().map(str::to_owned)
}

fn alias_list(json: &Json) -> Result<Vec<&str>, Error> {
    let Some(list) = json.get("aliases") else { return Ok(Vec::new()) };
    let aliases = list.as_array().ok_or_else(|| unexpected(list, "an array of aliases"))?.iter();
    aliases
        .map(|alias| alias.as_str().ok_or_else(|| unexpected(alias, "an alias in quotes")))
        .collect()
}

fn required<'j>(json: &'j Json, key: &str, owner: &str) -> Result<&'j Json, Error> {
    json.get(key)
        .ok_or_else(|| Error::invalid(format!(r#"{owner} has no "{key}""#)).at_line(json.line))
}

fn string<'j>(json: &'j Json, key: &str, owner: &str) -> Result<&'j str, Error> {
    let value = required(json, key, owner)?;
    value.as_str().ok_or_else(|| unexpected(value, &format!(r#"a string as "{key}" of {owner}"#)))
}

fn array<'j>(json: &'j Json, key: &str, owner: &str) -> Result<&'j [Json], Error> {
    let value = required(json, key, owner)?;
    value.as_array().ok_or_else(|| unexpected(value, &format!(r#"an array as "{key}" of {owner}"#)))
}

fn unique(names: &mut BTreeSet<String>, name: &str, what: &str, at: &Json) -> Result<(), Error> {
    if names.insert(name.to_owned()) { Ok(()) } else { Err(twice(what, name, at)) }
}

fn twice(what: &str, name: &str, at: &Json) -> Error {
    Error::invalid(format!("{what} `{}` twice", excerpt(name))).at_line(at.line)
}

fn unexpected(found: &Json, expected: &str) -> Error {
    Error::invalid(format!("expected {expected}, found {}", found.describe())).at_line(found.line)
}

fn example(kind: &str) -> String {
    if kind == "union" {
        r#"["null", ...]"#.to_owned()
    } else {
        format!(r#"{{"type": "{kind}", ...}}"#)
    }
}

fn count_values(json: &Json) -> usize {
    1 + match &json.value {
        Value::Array(items) => items.iter().map(count_values).sum::<usize>(),
        Value::Object(members) => members.iter().map(|(_, member)| count_values(member)).sum(),
        _ => 0,
    }
}
