//! Avro's binary encoding as typed values.

use super::decoder;
use super::input::{Blocks, Input};
use super::logical::Logical;
use super::types::{Field, Id, Kind, Type, Types};
use crate::Error;
use crate::framing::Guid;
use crate::typed::meaning::{
    Meaning, VARIABLE_DECIMAL, sample_of_variable_decimal, variable_decimal,
};
use crate::typed::{Allowance, Datum, LEVELS_MAX, Member, Origin};

pub(super) fn read<'a>(types: &'a Types, root: Id, bytes: &'a [u8]) -> Result<Datum<'a>, Error> {
    let avro_type = types.get(root);
    if matches!(avro_type.kind, Kind::Bytes) {
        // Confluent's serializers write such a payload without its length.
        return Ok(of_bytes(avro_type, bytes));
    }
    let mut walk =
        Walk { types, input: Input(bytes), path: Vec::new(), allowance: Allowance::of_payload() };
    let value = walk.value(root)?;
    walk.input.finish()?;
    Ok(value)
}

pub(super) fn sample(types: &Types, root: Id) -> Datum<'_> {
    Walk { types, input: Input(&[]), path: Vec::new(), allowance: Allowance::of_sample() }
        .sample(root)
}

pub(super) fn meaning(avro_type: &Type) -> Option<Meaning> {
    let attribute = |name: &str| {
        avro_type.attributes.iter().find(|(key, _)| key == name).map(|(_, value)| value)
    };
    match avro_type.logical {
        Some(Logical::Date) => Some(Meaning::Date),
        Some(Logical::Time { digits }) => Some(Meaning::Time { digits }),
        Some(Logical::Timestamp { digits, is_local }) => {
            Some(Meaning::Timestamp { digits, has_zone: !is_local })
        }
        Some(Logical::Decimal { precision, scale }) => {
            Some(Meaning::Decimal { precision, scale: scale.into() })
        }
        Some(_) => None,
        None => Meaning::of_connect(
            attribute("connect.name")?.as_str()?,
            attribute("connect.parameters"),
        ),
    }
}

fn of_bytes<'a>(avro_type: &Type, bytes: &'a [u8]) -> Datum<'a> {
    let mut text = String::new();
    let logical = match avro_type.logical {
        Some(Logical::Uuid) => {
            bytes.try_into().ok().map(|id| Datum::String(Guid(id).to_string().into()))
        }
        Some(logical @ Logical::BigDecimal) => {
            logical.write_bytes(&mut text, bytes).then(|| Datum::wide_number(text.into(), None))
        }
        Some(logical @ Logical::Duration) => {
            logical.write_bytes(&mut text, bytes).then(|| Datum::Json(text.into()))
        }
        _ => meaning(avro_type).and_then(|meaning| meaning.of_bytes(bytes)),
    };
    logical.unwrap_or(Datum::Binary(bytes.into()))
}

struct Walk<'a> {
    types: &'a Types,
    input: Input<'a>,
    /// The containers around the current value.
    path: Vec<Id>,
    allowance: Allowance,
}

impl<'a> Walk<'a> {
    fn is_null(&self, id: Id) -> bool {
        matches!(self.types.get(id).kind, Kind::Null)
    }

    fn is_only_null(&self, id: Id) -> bool {
        match &self.types.get(id).kind {
            Kind::Union(branches) => branches.iter().all(|branch| self.is_null(*branch)),
            _ => self.is_null(id),
        }
    }

    /// Whether a union has several types besides null, and so is a struct.
    fn has_several(&self, branches: &[Id]) -> bool {
        branches.iter().filter(|id| !self.is_null(**id)).nth(1).is_some()
    }

    /// Whether a container becomes JSON text, because it has no content, is too deep or is recursive.
    fn is_text(&self, id: Id) -> bool {
        let is_empty = match &self.types.get(id).kind {
            Kind::Record(record) => record.fields.is_empty(),
            Kind::Array(item) | Kind::Map(item) => self.is_only_null(*item),
            _ => false,
        };
        is_empty || self.path.len() >= LEVELS_MAX || self.path.contains(&id)
    }

    fn within<T>(&mut self, id: Id, walk: impl FnOnce(&mut Self) -> T) -> T {
        self.path.push(id);
        let result = walk(self);
        self.path.pop();
        result
    }

    /// The field for a branch of a union.
    fn branch(&self, id: Id, value: Datum<'a>) -> Member<'a> {
        Member::declared(self.types.get(id).full_name(), value)
    }

    fn value(&mut self, id: Id) -> Result<Datum<'a>, Error> {
        self.allowance.add_value()?;
        let avro_type = self.types.get(id);
        let integer =
            |number: i64| meaning(avro_type).and_then(|meaning| meaning.of_integer(number));
        let value = match &avro_type.kind {
            Kind::Null => Datum::Null,
            Kind::Boolean => Datum::Boolean(self.input.boolean()?),
            Kind::Int => {
                let number = self.input.int()?;
                integer(number.into()).unwrap_or(Datum::Int(number))
            }
            Kind::Long => {
                let number = self.input.long()?;
                integer(number).unwrap_or(Datum::Long(number))
            }
            Kind::Float => Datum::Float(f32::from_le_bytes(self.input.array()?)),
            Kind::Double => Datum::Double(f64::from_le_bytes(self.input.array()?)),
            Kind::Bytes => of_bytes(avro_type, self.input.bytes()?),
            Kind::Fixed(size) => of_bytes(avro_type, self.input.fixed(*size)?),
            Kind::String => {
                let text = self.input.string()?;
                meaning(avro_type)
                    .and_then(|meaning| meaning.of_text(text))
                    .unwrap_or(Datum::String(text.into()))
            }
            Kind::Enum(values) => Datum::String(self.input.symbol(values)?.into()),
            Kind::Union(branches) if !self.has_several(branches) => {
                let branch = self.input.branch(branches)?;
                return self.value(branch);
            }
            _ if self.is_text(id) => match decoder::decode_part(self.types, id, &mut self.input)? {
                text if text == "null" => Datum::Null,
                text => Datum::Json(text.into()),
            },
            _ => self.within(id, |walk| walk.container(avro_type))?,
        };
        self.allowance.add_content(value)
    }

    fn container(&mut self, avro_type: &'a Type) -> Result<Datum<'a>, Error> {
        Ok(match &avro_type.kind {
            Kind::Record(record) => {
                let mut members = Vec::with_capacity(record.fields.len());
                for field in &record.fields {
                    let value =
                        self.value(field.of).map_err(|error| error.in_field(&field.name))?;
                    members.push(Member {
                        name: (&field.name).into(),
                        origin: origin(field, &record.fields),
                        value,
                    });
                }

                let number = match &members[..] {
                    [
                        Member { value: Datum::Int(scale), .. },
                        Member { value: Datum::Binary(bytes), .. },
                    ] if avro_type.full_name() == VARIABLE_DECIMAL => {
                        variable_decimal(bytes, *scale)
                    }
                    _ => None,
                };
                number.unwrap_or(Datum::Struct(members))
            }
            Kind::Union(branches) => match self.input.branch(branches)? {
                branch if self.is_null(branch) => Datum::Null,
                branch => {
                    let value = self.value(branch)?;
                    Datum::Struct(vec![self.branch(branch, value)])
                }
            },
            Kind::Array(item) => Datum::List(self.entries(|walk| walk.value(*item))?),
            Kind::Map(value) => Datum::map(self.entries(|walk| {
                Ok((Datum::String(walk.input.string()?.into()), walk.value(*value)?))
            })?),
            _ => Datum::Null,
        })
    }

    fn entries<T>(
        &mut self,
        entry: impl Fn(&mut Self) -> Result<T, Error>,
    ) -> Result<Vec<T>, Error> {
        let mut blocks = Blocks::default();
        let mut entries = Vec::new();
        while let Some(count) = self.input.block(&mut blocks)? {
            for _ in 0..count {
                entries.push(entry(self).map_err(|error| error.in_item(entries.len()))?);
            }
        }
        Ok(entries)
    }

    fn sample(&mut self, id: Id) -> Datum<'a> {
        let avro_type = self.types.get(id);
        if self.allowance.add_value().is_err() {
            return Datum::Null;
        }

        let integer = || meaning(avro_type).and_then(|meaning| meaning.of_integer(0));
        match &avro_type.kind {
            Kind::Null => Datum::Null,
            Kind::Boolean => Datum::Boolean(false),
            Kind::Int => integer().unwrap_or(Datum::Int(0)),
            Kind::Long => integer().unwrap_or(Datum::Long(0)),
            Kind::Float => Datum::Float(0.0),
            Kind::Double => Datum::Double(0.0),
            Kind::Bytes | Kind::Fixed(_)
                if matches!(avro_type.logical, Some(Logical::BigDecimal)) =>
            {
                sample_of_variable_decimal()
            }
            Kind::Bytes | Kind::Fixed(_) => of_bytes(avro_type, &[0; 16]),
            Kind::String => meaning(avro_type)
                .and_then(Meaning::sample_of_text)
                .unwrap_or(Datum::String("".into())),
            Kind::Enum(_) => Datum::String("".into()),
            Kind::Union(branches) if !self.has_several(branches) => branches
                .iter()
                .find(|id| !self.is_null(**id))
                .map_or(Datum::Null, |id| self.sample(*id)),
            _ if self.is_text(id) => Datum::Json("".into()),
            _ if avro_type.full_name() == VARIABLE_DECIMAL => sample_of_variable_decimal(),
            Kind::Record(record) => self.within(id, |walk| {
                let fields = record.fields.iter().map(|field| Member {
                    name: (&field.name).into(),
                    origin: origin(field, &record.fields),
                    value: walk.sample(field.of),
                });
                Datum::Struct(fields.collect())
            }),
            Kind::Union(branches) => self.within(id, |walk| {
                let fields = branches.iter().map(|branch| {
                    let value = walk.sample(*branch);
                    walk.branch(*branch, value)
                });
                Datum::Struct(fields.collect())
            }),
            Kind::Array(item) => Datum::List(vec![self.within(id, |walk| walk.sample(*item))]),
            Kind::Map(value) => Datum::Map(vec![(
                Datum::String("".into()),
                self.within(id, |walk| walk.sample(*value)),
            )]),
        }
    }
}

/// An alias that another field has as its name does not identify this one.
fn origin<'a>(field: &'a Field, fields: &[Field]) -> Origin<'a> {
    let is_taken =
        field.aliases.iter().any(|alias| fields.iter().any(|other| other.name == *alias));
    Origin::Declared(if is_taken { &[] } else { &field.aliases })
}
