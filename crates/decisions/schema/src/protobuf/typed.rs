//! A payload as typed values.

use super::scalar::{Scalar, unzigzag};
use super::types::{Field, Id, Kind, Types};
use super::well_known::{Readable, WellKnown};
use super::wire::{self, Item, Items};
use super::{decode, validate};
use crate::limits::Budget;
use crate::typed::meaning::{refine_decimal_struct, variable_decimal};
use crate::typed::{Allowance, Datum, LEVELS_MAX, Member, Origin, Typed};
use crate::{Error, Notation, time};

pub(super) fn read<'a>(types: &'a Types, id: Id, bytes: &'a [u8]) -> Result<Typed<'a>, Error> {
    validate::message(types, id, bytes, 0, &mut Budget::new())?;
    let mut walk = Walk::new(types, false);
    let value = walk.message(id, &[Item::message(bytes)])?;
    Ok(Typed { value, omission: walk.omission })
}

pub(super) fn sample(types: &Types, id: Id) -> Datum<'_> {
    Walk::new(types, true).message(id, &[]).unwrap_or(Datum::Null)
}

struct Walk<'a> {
    types: &'a Types,
    /// Whether absent fields have a value too, and lists one item.
    is_sample: bool,
    /// The containers around the current value; `None` for a list or map.
    path: Vec<Option<Id>>,
    budget: Budget,
    allowance: Allowance,
    omission: Option<String>,
}

impl<'a> Walk<'a> {
    fn new(types: &'a Types, is_sample: bool) -> Self {
        let allowance = if is_sample { Allowance::of_sample() } else { Allowance::of_payload() };
        Self {
            types,
            is_sample,
            path: Vec::new(),
            budget: Budget::new(),
            allowance,
            omission: None,
        }
    }

    fn message(&mut self, id: Id, parts: &[Item<'a>]) -> Result<Datum<'a>, Error> {
        let definition = self.types.get(id);
        let items = decode::items(definition, parts, &mut self.budget)?;
        let typed = match (definition.well_known, &definition.fields[..]) {
            (Some(WellKnown::Wrapper), [only]) if !only.is_repeated() => {
                Some(self.single(only, items.all(only.number))?)
            }
            (Some(WellKnown::Text(Readable::Date)), _) if self.is_sample => Datum::date(0),
            (Some(WellKnown::Text(readable)), _) => of_readable(readable, &items),
            (Some(_), _) | (_, []) => None,
            // A list or map of its fields needs a further level.
            _ if self.path.len() + 1 >= LEVELS_MAX || self.path.contains(&Some(id)) => None,
            _ => {
                self.path.push(Some(id));
                let members = self.members(id, &items);
                self.path.pop();
                let fields = Datum::Struct(members?);
                // Connect's converter nests the message in that of the change event.
                let is_number = definition.full_name.ends_with(".VariableScaleDecimal");
                Some(if is_number { refine_decimal_struct(fields) } else { fields })
            }
        };

        match typed {
            Some(typed) => Ok(typed),
            None => Ok(Datum::Json(
                decode::decode_parts(self.types, id, Notation::Readable, parts)?.into(),
            )),
        }
    }

    fn members(&mut self, id: Id, items: &Items<'a>) -> Result<Vec<Member<'a>>, Error> {
        let definition = self.types.get(id);
        let mut members = Vec::with_capacity(definition.fields.len());
        for field in &definition.fields {
            let occurrences = items.all(field.number);
            if self.is_sample || !occurrences.is_empty() || field.has_value_when_absent() {
                let value = match self.field(field, occurrences) {
                    Err(_) if self.is_sample => break,
                    value => value.map_err(|error| error.in_field(&field.name))?,
                };
                members.push(Member {
                    name: (&field.name).into(),
                    origin: Origin::Numbered(&definition.full_name, field.number),
                    value,
                });
            }
        }

        if let Some((number, _)) =
            items.fields().find(|(number, _)| definition.field(*number).is_none())
        {
            self.omission.get_or_insert_with(|| {
                format!("the message {} has no field {number}", definition.full_name)
            });
        }
        Ok(members)
    }

    fn field(&mut self, field: &'a Field, items: &[Item<'a>]) -> Result<Datum<'a>, Error> {
        if !field.is_repeated() {
            return self.single(field, items);
        }

        self.allowance.add_value()?;
        let items = if self.is_sample {
            vec![Item::message(&[])]
        } else {
            wire::unpack(items, field.kind.wire(), &mut self.budget)?
        };

        self.path.push(None);
        let value = match self.types.map_entry(field) {
            Some((key, _, value)) => {
                let entries = items.into_iter().map(|entry| self.map_entry(key, value, entry));
                entries.collect::<Result<_, _>>().map(Datum::map)
            }
            None => items
                .into_iter()
                .map(|item| self.single(field, &[item]))
                .collect::<Result<_, _>>()
                .map(Datum::List),
        };
        self.path.pop();
        value
    }

    fn map_entry(
        &mut self,
        key_field: &'a Field,
        value_field: &'a Field,
        entry: Item<'a>,
    ) -> Result<(Datum<'a>, Datum<'a>), Error> {
        let items = Items::read(&[entry], &mut self.budget)?;
        // Iceberg cannot widen the keys of a map.
        let key = match self.single(key_field, items.all(1))? {
            Datum::Int(number) => Datum::Long(number.into()),
            Datum::Binary(_) => return Err(Error::invalid("a key is not UTF-8")),
            other => other,
        };
        Ok((key, self.single(value_field, items.all(2))?))
    }

    /// One value: the last of the items, all of them for a message, or the default.
    fn single(&mut self, field: &'a Field, items: &[Item<'a>]) -> Result<Datum<'a>, Error> {
        self.allowance.add_value()?;
        let default = || field.default.as_ref().map(|(bits, bytes)| (*bits, bytes.as_slice()));
        let (bits, bytes) =
            items.last().map(|item| (item.bits, item.bytes)).or_else(default).unwrap_or_default();

        let value = match field.kind {
            Kind::Message(id) | Kind::Group(id) => self.message(id, items)?,
            Kind::Unknown => Datum::Null,
            Kind::Enum(id) => {
                let name = self.types.get(id).constant(bits as i32);
                Datum::String(name.map_or_else(|| (bits as i32).to_string().into(), Into::into))
            }
            Kind::Scalar(scalar) => of_scalar(scalar, bits, bytes),
        };
        self.allowance.add_content(value)
    }
}

fn of_scalar(scalar: Scalar, bits: u64, bytes: &[u8]) -> Datum<'_> {
    match scalar {
        Scalar::Double => Datum::Double(f64::from_bits(bits)),
        Scalar::Float => Datum::Float(f32::from_bits(bits as u32)),
        Scalar::Bool => Datum::Boolean(bits != 0),
        Scalar::Int32 | Scalar::Sfixed32 => Datum::Int(bits as i32),
        Scalar::Sint32 => Datum::Int(unzigzag(bits & u64::from(u32::MAX)) as i32),
        Scalar::Int64 | Scalar::Sfixed64 => Datum::Long(bits.cast_signed()),
        Scalar::Sint64 => Datum::Long(unzigzag(bits)),
        Scalar::Uint32 | Scalar::Fixed32 => Datum::Long((bits as u32).into()),
        Scalar::Uint64 | Scalar::Fixed64 => {
            Datum::Decimal { unscaled: bits.into(), precision: 20, scale: 0 }
        }
        Scalar::String => str::from_utf8(bytes)
            .map_or(Datum::Binary(bytes.into()), |text| Datum::String(text.into())),
        Scalar::Bytes => Datum::Binary(bytes.into()),
    }
}

/// `None` if the fields are out of range.
fn of_readable(readable: Readable, items: &Items<'_>) -> Option<Datum<'static>> {
    let text = || readable.decode(items).map(|quoted| quoted.trim_matches('"').to_owned());
    match readable {
        Readable::Timestamp => {
            let seconds = items.bits(1).cast_signed();
            let nanos = items.int32(2);
            if !(0..1_000_000_000).contains(&nanos) {
                return None;
            }
            Datum::timestamp(i128::from(seconds) * 1_000_000 + i128::from(nanos / 1000), true)
        }
        Readable::Date => Datum::date(time::parse_date(&text()?)?),
        Readable::Duration | Readable::TimeOfDay => text().map(|text| Datum::String(text.into())),
        Readable::Decimal => variable_decimal(items.bytes(1), items.int32(3)),
    }
}
