//! The changes that Confluent's registry rejects. Messages are matched by name, fields by number.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use super::scalar::Scalar;
use super::syntax::GROUP_INDEX;
use super::syntax::Label;
use super::types::{BYTES_PER_STEP, Definition, Field, Id, Kind, Types};
use crate::error::excerpt;
use crate::limits::{Budget, DIFFERENCES_MAX};
use crate::{Difference, Error};

/// The package and the types of a schema.
pub(super) struct Side<'a> {
    pub package: &'a str,
    pub types: &'a Types,
}

pub(super) fn differences(
    reader: Side<'_>,
    writer: Side<'_>,
    budget: &mut Budget,
) -> Result<Vec<Difference>, Error> {
    let mut comparison = Comparison {
        reader: reader.types,
        writer: writer.types,
        budget,
        found: Vec::new(),
        pending: VecDeque::new(),
        seen: BTreeSet::new(),
        origin: None,
    };
    if reader.package != writer.package {
        let read = describe_package(reader.package);
        let written = describe_package(writer.package);
        comparison.add(
            "PACKAGE_CHANGED",
            "",
            format!("the reader has {read}, the writer {written}"),
        );
    }

    comparison.nested(&reader.types.messages, &writer.types.messages)?;
    let mut reported = BTreeSet::new();
    // A queue instead of recursion: referenced messages can form a chain of any length.
    while let Some(pair) = comparison.pending.pop_front() {
        let before = comparison.found.len();
        if before >= DIFFERENCES_MAX {
            break;
        }
        comparison.origin = pair.origin;
        comparison.messages(reader.types.get(pair.reader), writer.types.get(pair.writer))?;
        if let Some((message, field)) = pair.origin
            && comparison.found.len() > before
            && reported.insert((&message.full_name, field.number))
        {
            let type_name = excerpt(&field.type_name);
            let reason =
                format!("its type {type_name} in the reader cannot read that of the writer");
            comparison.add("FIELD_NAMED_TYPE_CHANGED", &path(message, &field.name), reason);
        }
    }
    Ok(comparison.found)
}

fn describe_package(package: &str) -> String {
    match package {
        "" => "no package".to_owned(),
        _ => format!("the package {}", excerpt(package)),
    }
}

/// A field of the reader, with its message.
type Place<'a> = (&'a Definition, &'a Field);

struct Pair<'a> {
    reader: Id,
    writer: Id,
    /// For a referenced message, the field of the schema itself that leads to it.
    origin: Option<Place<'a>>,
}

struct Comparison<'a> {
    reader: &'a Types,
    writer: &'a Types,
    budget: &'a mut Budget,
    found: Vec<Difference>,
    pending: VecDeque<Pair<'a>>,
    seen: BTreeSet<(Id, Id)>,
    /// The origin of the pair that is being compared.
    origin: Option<Place<'a>>,
}

impl<'a> Comparison<'a> {
    fn add(&mut self, error_type: &'static str, path: &str, reason: String) {
        if self.found.len() < DIFFERENCES_MAX {
            self.found.push(Difference { error_type, path: path.to_owned(), reason });
        }
    }

    fn queue(&mut self, reader: Id, writer: Id, origin: Option<Place<'a>>) {
        if self.seen.insert((reader, writer)) {
            self.pending.push_back(Pair { reader, writer, origin });
        }
    }

    fn nested(&mut self, readers: &[Id], writers: &[Id]) -> Result<(), Error> {
        let reader = self.reader;
        let writer = self.writer;
        let steps = |types: &Types, ids: &[Id]| -> usize {
            ids.iter().map(|id| 1 + types.get(*id).full_name.len() / BYTES_PER_STEP).sum()
        };
        self.budget.spend(steps(reader, readers) + steps(writer, writers))?;

        let by_name: BTreeMap<_, _> =
            readers.iter().map(|id| (reader.get(*id).simple_name(), *id)).collect();
        for (id, message) in writers.iter().map(|id| (*id, writer.get(*id))) {
            let group = message.full_name.strip_suffix(GROUP_INDEX);
            match by_name.get(message.simple_name()) {
                _ if message.is_map_entry => {}
                None if message.fields.is_empty()
                    && group.is_some_and(|name| writer.message_named(name).is_some()) => {}
                Some(own) => self.queue(*own, id, self.origin),
                None => {
                    let reason = "the writer has this message, the reader does not".to_owned();
                    self.add("MESSAGE_REMOVED", &name_of(message), reason);
                }
            }
        }
        Ok(())
    }

    fn messages(&mut self, reader: &'a Definition, writer: &'a Definition) -> Result<(), Error> {
        let size = |message: &Definition| message.fields.len() + message.oneofs.len();
        self.budget.spend(1 + size(reader) + size(writer))?;
        self.oneofs(reader, writer);

        for field in reader.fields.iter().filter(|field| field.oneof.is_none()) {
            match writer.field(field.number).filter(|written| written.oneof.is_none()) {
                Some(written) => self.fields((reader, field), written)?,
                None if field.label == Some(Label::Required) => {
                    let reason = format!(
                        "the reader requires field {}, which the writer can omit",
                        field.number
                    );
                    self.add("REQUIRED_FIELD_ADDED", &path(reader, &field.name), reason);
                }
                None => {}
            }
        }

        let own_oneofs: BTreeSet<_> = reader.oneofs.iter().collect();
        for written in &writer.fields {
            let own = reader.field(written.number);
            let number = written.number;
            if let Some(oneof) = oneof_of(writer, written).filter(|name| own_oneofs.contains(name))
            {
                match own.filter(|own| oneof_of(reader, own) == Some(oneof)) {
                    Some(own) => self.fields((reader, own), written)?,
                    None => {
                        let oneof = excerpt(oneof);
                        let reason = format!(
                            "field {number} is in the oneof {oneof} of the writer, but not in \
                             that of the reader"
                        );
                        self.add("ONEOF_FIELD_REMOVED", &path(writer, &written.name), reason);
                    }
                }
            } else if own.is_none() && written.label == Some(Label::Required) {
                let reason =
                    format!("the writer requires field {number}, which the reader does not have");
                self.add("REQUIRED_FIELD_REMOVED", &path(writer, &written.name), reason);
            }
        }

        self.nested(&reader.messages, &writer.messages)
    }

    /// Finds fields that the writer can set together, and of which the reader keeps only one.
    fn oneofs(&mut self, reader: &Definition, writer: &Definition) {
        let mut members = BTreeMap::<&String, (Vec<&Field>, bool)>::new();
        for field in &reader.fields {
            if let (Some(oneof), Some(written)) =
                (oneof_of(reader, field), writer.field(field.number))
            {
                let (moved, has_old_member) = members.entry(oneof).or_default();
                match written.oneof {
                    Some(_) => *has_old_member = true,
                    None => moved.push(field),
                }
            }
        }

        for (oneof, (moved, has_old_member)) in members {
            let (error_type, what) = match moved.as_slice() {
                [first, second, ..] => {
                    let first = excerpt(&first.name);
                    let second = excerpt(&second.name);
                    ("MULTIPLE_FIELDS_MOVED_TO_ONEOF", format!("both {first} and {second}"))
                }
                [first] if has_old_member => {
                    let first = excerpt(&first.name);
                    ("FIELD_MOVED_TO_EXISTING_ONEOF", format!("both {first} and another member"))
                }
                _ => continue,
            };
            let reason =
                format!("the writer can set {what}, but the reader keeps only one in this oneof");
            self.add(error_type, &path(reader, oneof), reason);
        }
    }

    fn fields(&mut self, place: Place<'a>, written: &Field) -> Result<(), Error> {
        let (message, field) = place;
        let changes = match (self.reader.map_entry(field), self.writer.map_entry(written)) {
            (Some((key, _, value)), Some((written_key, _, written_value))) => {
                [self.types(place, key, written_key)?, self.types(place, value, written_value)?]
            }
            (None, None) => [self.types(place, field, written)?, label_change(field, written)],
            _ => [Some("FIELD_KIND_CHANGED"), None],
        };

        if let Some(error_type) = changes.into_iter().flatten().next() {
            let own = describe(self.reader, field);
            let other = describe(self.writer, written);
            let consequence = match error_type {
                "FIELD_NAMED_TYPE_CHANGED" => "these are different messages",
                "FIELD_NUMERIC_LABEL_CHANGED" => "a number must keep its label",
                _ => "their encodings differ",
            };
            let reason = format!(
                "field {} is {own} in the reader and {other} in the writer; {consequence}",
                field.number
            );
            self.add(error_type, &path(message, &field.name), reason);
        }
        Ok(())
    }

    /// The error type for two types that are not maps.
    fn types(
        &mut self,
        place: Place<'a>,
        own: &Field,
        written: &Field,
    ) -> Result<Option<&'static str>, Error> {
        let is_same = match (own.kind, written.kind) {
            (Kind::Message(reader), Kind::Message(writer))
            | (Kind::Group(reader), Kind::Group(writer)) => {
                let read_message = self.reader.get(reader);
                let written_message = self.writer.get(writer);
                self.budget.spend(read_message.full_name.len() / BYTES_PER_STEP)?;
                let is_same = read_message.local_name() == written_message.local_name();
                let is_local = read_message.file.is_none() && written_message.file.is_none();
                // The messages of the schema itself are compared where they are declared.
                if is_same && (!is_local || matches!(own.kind, Kind::Group(_))) {
                    let origin = self.origin.or((!is_local).then_some(place));
                    self.queue(reader, writer, origin);
                }
                is_same
            }
            (Kind::Unknown, Kind::Unknown | Kind::Message(_))
            | (Kind::Message(_), Kind::Unknown) => own.type_name == written.type_name,
            (one, other) => {
                return Ok(match (encoding(one), encoding(other)) {
                    (Some(one), Some(other)) => {
                        (one != other).then_some("FIELD_SCALAR_KIND_CHANGED")
                    }
                    _ => Some("FIELD_KIND_CHANGED"),
                });
            }
        };
        Ok((!is_same).then_some("FIELD_NAMED_TYPE_CHANGED"))
    }
}

/// One of the scalars that can read each other; `None` for messages.
fn encoding(kind: Kind) -> Option<Scalar> {
    use Scalar::{Bool, Bytes, Fixed32, Fixed64, Int32, Int64, Sint64, Uint32, Uint64};
    Some(match kind {
        Kind::Enum(_) | Kind::Scalar(Int32 | Uint32 | Uint64 | Bool) => Int64,
        Kind::Scalar(Scalar::Sint32) => Sint64,
        Kind::Scalar(Scalar::Sfixed32) => Fixed32,
        Kind::Scalar(Scalar::Sfixed64) => Fixed64,
        Kind::Scalar(Scalar::String) => Bytes,
        Kind::Scalar(scalar) => scalar,
        Kind::Message(_) | Kind::Group(_) | Kind::Unknown => return None,
    })
}

/// Only written labels count: a plain number of proto3 may become repeated.
fn label_change(own: &Field, written: &Field) -> Option<&'static str> {
    let is_changed = own.label? != written.label?;
    (is_changed && own.kind.wire().is_number()).then_some("FIELD_NUMERIC_LABEL_CHANGED")
}

fn oneof_of<'a>(message: &'a Definition, field: &Field) -> Option<&'a String> {
    message.oneofs.get(field.oneof?)
}

fn describe(types: &Types, field: &Field) -> String {
    let name = |field: &Field| excerpt(field.type_name.trim_start_matches('.'));
    match (types.map_entry(field), field.label) {
        (Some((key, _, value)), _) => format!("map<{}, {}>", name(key), name(value)),
        (None, Some(label)) => format!("{} {}", label.name(), name(field)),
        (None, None) => name(field),
    }
}

/// A message of a reference has its package.
fn name_of(message: &Definition) -> String {
    excerpt(if message.file.is_some() { &message.full_name } else { message.local_name() })
}

fn path(message: &Definition, member: &str) -> String {
    format!("{}.{}", name_of(message), excerpt(member))
}
