//! The conversion of JSON to Avro's binary encoding.
//!
//! It accepts the output of the decoder, and Avro's own JSON encoding, in which unions are wrapped and bytes are strings.

use base64::{Engine as _, engine::general_purpose::STANDARD};

use super::defaults::non_finite;
use super::logical::Logical;
use super::types::{Enum, Id, Kind, Record, Type, Types};
use super::union::{Rank, rank};
use crate::error::excerpt;
use crate::framing::write_zigzag;
use crate::json::{Json, Value};
use crate::limits::{Budget, check_output, descend};
use crate::{Error, ErrorKind, Notation};

/// The steps for a type of a union that was tried in vain, in proportion to the time of its message.
const ATTEMPT_STEPS: usize = 40;
/// The count of the empty block that ends an array or a map.
const END_OF_BLOCKS: u8 = 0;

pub(super) fn encode(
    types: &Types,
    root: Id,
    notation: Notation,
    value: &Json,
) -> Result<Vec<u8>, Error> {
    let mut encoder =
        Encoder { types, notation, out: Vec::new(), budget: Budget::new(), is_default: false };
    let avro_type = types.get(root);
    if matches!(avro_type.kind, Kind::Bytes) {
        // Confluent's deserializers read such a payload without a length.
        return encoder.bytes_of(root, value, None);
    }

    encoder.value(root, value, 0)?;
    check_output(encoder.out.len())?;
    Ok(encoder.out)
}

struct Encoder<'e> {
    types: &'e Types,
    notation: Notation,
    out: Vec<u8>,
    budget: Budget,
    /// The value is a default of the schema, which has the form of the underlying type.
    is_default: bool,
}

/// A way to encode a value as one type of a union.
struct Attempt<'v> {
    rank: Rank,
    /// The position of the type in the union.
    index: usize,
    branch: Id,
    /// The value, without the wrapper if that names the type.
    value: &'v Json,
}

/// The type of a union that a value would get, within the steps of `budget`.
pub(super) fn branch_of(types: &Types, union: Id, value: &Json, budget: &mut Budget) -> Option<Id> {
    let Kind::Union(branches) = &types.get(union).kind else { return None };
    let own = std::mem::replace(budget, Budget::new());
    let mut encoder = Encoder {
        types,
        notation: Notation::Readable,
        out: Vec::new(),
        budget: own,
        is_default: false,
    };
    let branch = encoder.union(union, branches, value, 0);
    *budget = encoder.budget;
    branch.ok()
}

impl Encoder<'_> {
    fn value(&mut self, id: Id, value: &Json, depth: usize) -> Result<(), Error> {
        let text = value.as_str().or(value.as_number()).unwrap_or_default();
        self.budget.spend(1 + text.len() / 64)?;
        check_output(self.out.len())?;

        let avro_type = self.types.get(id);
        match (&avro_type.kind, &value.value) {
            (Kind::Null, Value::Null) => {}
            (Kind::Boolean, Value::Bool(value)) => self.out.push(u8::from(*value)),
            (Kind::Int | Kind::Long, _) => self.integer(id, value)?,
            (Kind::Float, _) => {
                let number = self.float::<f32>(id, value)?;
                self.out.extend(number.to_le_bytes());
            }
            (Kind::Double, _) => {
                let number = self.float::<f64>(id, value)?;
                self.out.extend(number.to_le_bytes());
            }
            (Kind::Bytes, _) => self.bytes_of(id, value, None).map(|bytes| self.bytes(&bytes))?,
            (Kind::Fixed(size), _) => {
                self.bytes_of(id, value, Some(*size)).map(|bytes| self.out.extend(bytes))?;
            }
            (Kind::String, Value::String(text)) => {
                // A UUID stays a string; the conversion only checks its form.
                if let Some(uuid) = self.logical(avro_type) {
                    uuid.to_bytes(value, None)?;
                }
                self.bytes(text.as_bytes());
            }
            (Kind::Enum(values), Value::String(symbol)) => self.symbol(values, symbol)?,
            (Kind::Union(branches), _) => self.union(id, branches, value, depth).map(drop)?,
            (Kind::Record(record), Value::Object(members)) => {
                self.record(record, members, descend(depth)?)?
            }
            (Kind::Array(of), Value::Array(items)) => self.items(*of, items, descend(depth)?)?,
            (Kind::Map(of), Value::Object(members)) => {
                self.entries(*of, members, descend(depth)?)?
            }
            _ => return Err(self.unexpected(id, value)),
        }
        Ok(())
    }

    fn record(
        &mut self,
        record: &Record,
        members: &[(String, Json)],
        depth: usize,
    ) -> Result<(), Error> {
        self.budget.spend(record.fields.len())?;
        let mut values = vec![None; record.fields.len()];
        for (name, member) in members {
            self.budget.spend(1 + name.len() / 64)?;
            match record.indexes.get(name).and_then(|index| values.get_mut(*index)) {
                Some(value) => *value = Some(member),
                None if self.is_default => {}
                None => return Err(Error::invalid("the schema has no such field").in_field(name)),
            }
        }

        for (field, value) in record.fields.iter().zip(values) {
            let written = match (value, &field.default) {
                (Some(value), _) => self.value(field.of, value, depth),
                (None, Some(default)) => self.default(field.of, default, depth),
                (None, None) => Err(Error::invalid("the field is missing, and has no default")),
            };
            written.map_err(|error| error.in_field(&field.name))?;
        }
        Ok(())
    }

    fn default(&mut self, id: Id, default: &Json, depth: usize) -> Result<(), Error> {
        let is_nested = std::mem::replace(&mut self.is_default, true);
        let written = self.value(id, default, depth);
        self.is_default = is_nested;
        written.map_err(|error| match error.kind() {
            ErrorKind::Invalid if !is_nested => {
                Error::invalid(format!("the field is missing, and its default is invalid: {error}"))
            }
            _ => error,
        })
    }

    fn items(&mut self, item_type: Id, items: &[Json], depth: usize) -> Result<(), Error> {
        self.count(items.len());
        for (index, item) in items.iter().enumerate() {
            self.value(item_type, item, depth).map_err(|error| error.in_item(index))?;
        }
        if !items.is_empty() {
            self.out.push(END_OF_BLOCKS);
        }
        Ok(())
    }

    fn entries(
        &mut self,
        value_type: Id,
        members: &[(String, Json)],
        depth: usize,
    ) -> Result<(), Error> {
        self.count(members.len());
        for (key, member) in members {
            self.budget.spend(key.len() / 64)?;
            self.bytes(key.as_bytes());
            self.value(value_type, member, depth).map_err(|error| error.in_field(key))?;
        }
        if !members.is_empty() {
            self.out.push(END_OF_BLOCKS);
        }
        Ok(())
    }

    /// Takes the type that an object with one key names, or else the one that accepts the value and has the best
    /// [`rank`]. A default takes the first of several.
    fn union(&mut self, id: Id, branches: &[Id], value: &Json, depth: usize) -> Result<Id, Error> {
        let types = self.types;
        let mut chosen = None;
        let mut failures = Vec::new();
        for Attempt { rank, index, branch, value } in self.attempts(branches, value)? {
            if chosen.is_some_and(|(best, _)| best < rank || self.is_default) {
                break;
            }

            let start = self.out.len();
            self.count(index);
            match (self.value(branch, value, depth), chosen) {
                (Ok(()), None) => chosen = Some((rank, branch)),
                (Ok(()), Some((_, other))) => {
                    let first = types.describe(other);
                    let second = types.describe(branch);
                    let name = excerpt(types.get(branch).full_name());
                    return Err(Error::invalid(format!(
                        "the value fits both {first} and {second}; to select one, wrap it as in \
                         {{\"{name}\":...}}"
                    )));
                }
                (Err(error), _) if error.kind() == ErrorKind::Invalid => {
                    failures.push((rank, branch, error));
                    self.out.truncate(start);
                    self.budget.spend(ATTEMPT_STEPS)?;
                }
                (Err(error), _) => return Err(error),
            }
        }
        if let Some((_, branch)) = chosen {
            return Ok(branch);
        }

        let is_alone = failures.len() == 1;
        Err(match failures.into_iter().next() {
            None => self.unexpected(id, value),
            Some((rank, _, error)) if is_alone || rank == Rank::Named => error,
            Some((_, branch, _)) => Error::invalid(format!(
                "the value fits no type of the union {}; to select a type and see the cause, \
                 wrap the value as in {{\"{}\":...}}",
                types.describe(id),
                excerpt(types.get(branch).full_name()),
            )),
        })
    }

    /// The types of a union that could accept the value, with the best rank first.
    fn attempts<'v>(
        &mut self,
        branches: &[Id],
        value: &'v Json,
    ) -> Result<Vec<Attempt<'v>>, Error> {
        self.budget.spend(branches.len())?;

        let mut attempts = Vec::new();
        for (index, &branch) in branches.iter().enumerate() {
            let branch_type = self.types.get(branch);
            if let Some([(name, inner)]) = value.as_object() {
                self.budget.spend(name.len() / 128)?;
                if branch_type.full_name() == name {
                    let rank = if self.is_default { Rank::Last } else { Rank::Named };
                    attempts.push(Attempt { rank, index, branch, value: inner });
                }
            }
            if let Some(rank) = rank(branch_type, value, self.is_default) {
                attempts.push(Attempt { rank, index, branch, value });
            }
        }

        attempts.sort_by_key(|attempt| attempt.rank);
        Ok(attempts)
    }

    fn integer(&mut self, id: Id, value: &Json) -> Result<(), Error> {
        let avro_type = self.types.get(id);
        let number = match (value.as_i64(), self.logical(avro_type)) {
            (Some(number), _) => Some(number),
            (None, Some(logical)) => Some(logical.to_integer(value)?),
            (None, None) => None,
        };
        let fits =
            |number: &i64| matches!(avro_type.kind, Kind::Long) || i32::try_from(*number).is_ok();
        let number = number.filter(fits).ok_or_else(|| self.unexpected(id, value))?;
        write_zigzag(&mut self.out, number);
        Ok(())
    }

    fn float<F: std::str::FromStr + Into<f64> + Copy>(
        &self,
        id: Id,
        value: &Json,
    ) -> Result<F, Error> {
        let number = match &value.value {
            Value::Number(text) => {
                text.parse::<F>().ok().filter(|number| f64::is_finite((*number).into()))
            }
            Value::String(text) => non_finite(text).and_then(|_| text.parse().ok()),
            _ => None,
        };
        number.ok_or_else(|| self.unexpected(id, value))
    }

    fn symbol(&mut self, values: &Enum, symbol: &str) -> Result<(), Error> {
        let index = values.indexes.get(symbol).ok_or_else(|| {
            let first: Vec<_> =
                values.symbols.iter().take(10).map(|known| excerpt(known)).collect();
            let more = if values.symbols.len() > first.len() { ", ..." } else { "" };
            let symbol = excerpt(symbol);
            let known = first.join(", ");
            Error::invalid(format!("the enum has no symbol `{symbol}`, only {known}{more}"))
        })?;
        self.count(*index);
        Ok(())
    }

    fn bytes_of(&mut self, id: Id, value: &Json, size: Option<usize>) -> Result<Vec<u8>, Error> {
        // "12" is the decimal 12 for a person, and two bytes in Avro's encoding.
        let is_raw = self.notation == Notation::Standard && value.as_str().is_some();
        let logical = self.logical(self.types.get(id)).filter(|_| !is_raw);
        let bytes = match (base64_text(value), logical) {
            (Some(text), _) => {
                self.budget.spend(text.len() / 64)?;
                STANDARD.decode(text).map_err(|_| Error::invalid("the text is not base64"))?
            }
            (None, Some(logical)) => logical.to_bytes(value, size)?,
            (None, None) => {
                let latin = |text: &str| {
                    text.chars().map(|c| u8::try_from(c).ok()).collect::<Option<Vec<_>>>()
                };
                value.as_str().and_then(latin).ok_or_else(|| {
                    let found = value.describe();
                    Error::invalid(format!(
                        r#"expected bytes as in {{"base64":"AQI="}}, found {found}"#
                    ))
                })?
            }
        };

        if let Some(Logical::Decimal { precision, .. }) =
            self.logical(self.types.get(id)).filter(|_| is_raw)
        {
            check_precision(&bytes, precision)?;
        }
        match size {
            Some(size) if size != bytes.len() => {
                Err(Error::invalid(format!("expected {size} bytes, found {}", bytes.len())))
            }
            _ => Ok(bytes),
        }
    }

    fn logical(&self, avro_type: &Type) -> Option<Logical> {
        if self.is_default { None } else { avro_type.logical }
    }

    fn bytes(&mut self, bytes: &[u8]) {
        self.count(bytes.len());
        self.out.extend_from_slice(bytes);
    }

    fn count(&mut self, count: usize) {
        write_zigzag(&mut self.out, count as i64);
    }

    fn unexpected(&self, id: Id, value: &Json) -> Error {
        Error::invalid(format!("expected {}, found {}", self.types.describe(id), value.describe()))
    }
}

/// The digits of a decimal in quotes usually mean a far larger number as bytes.
fn check_precision(unscaled: &[u8], precision: u32) -> Result<(), Error> {
    let mut digits = String::new();
    if crate::decimal::write(&mut digits, unscaled, 0)
        && digits.trim_start_matches('-').len() > precision as usize
    {
        return Err(Error::invalid(format!(
            "a string is the bytes of a decimal, and these have more than {precision} digits; write a number without quotes"
        )));
    }
    Ok(())
}

pub(super) fn base64_text(value: &Json) -> Option<&str> {
    match value.as_object()? {
        [(key, text)] if key == "base64" => text.as_str(),
        _ => None,
    }
}
