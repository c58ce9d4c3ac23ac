//! The conversion of Avro's binary encoding to JSON text.

use std::fmt::{Debug, Write as _};

use base64::{Engine as _, engine::general_purpose::STANDARD};

use super::input::{Blocks, Input};
use super::types::{Id, Kind, Record, Type, Types};
use super::union::needs_name;
use crate::json::write_string;
use crate::limits::{Budget, OUTPUT_MAX, check_output, descend};
use crate::{Error, Notation};

pub(super) fn decode(
    types: &Types,
    root: Id,
    notation: Notation,
    bytes: &[u8],
) -> Result<String, Error> {
    let out = String::with_capacity((256 + 3 * bytes.len()).min(OUTPUT_MAX));
    let mut decoder = Decoder { types, notation, input: Input(bytes), out, budget: Budget::new() };
    let avro_type = types.get(root);
    if matches!(avro_type.kind, Kind::Bytes) {
        // Confluent's serializers write such a payload without its length.
        decoder.bytes(avro_type, bytes, 0)?;
    } else {
        decoder.value(root, 0)?;
        decoder.input.finish()?;
    }

    check_output(decoder.out.len())?;
    Ok(decoder.out)
}

/// The next value of a payload.
pub(super) fn decode_part<'d>(
    types: &'d Types,
    id: Id,
    input: &mut Input<'d>,
) -> Result<String, Error> {
    let mut decoder = Decoder {
        types,
        notation: Notation::Readable,
        input: Input(input.0),
        out: String::new(),
        budget: Budget::new(),
    };
    decoder.value(id, 0)?;
    *input = decoder.input;
    Ok(decoder.out)
}

struct Decoder<'d> {
    types: &'d Types,
    notation: Notation,
    input: Input<'d>,
    out: String,
    /// For the tests whether the values of unions are ambiguous.
    budget: Budget,
}

impl Decoder<'_> {
    fn value(&mut self, id: Id, depth: usize) -> Result<(), Error> {
        check_output(self.out.len())?;
        let avro_type = self.types.get(id);
        match &avro_type.kind {
            Kind::Null => self.out.push_str("null"),
            Kind::Boolean => {
                self.out.push_str(if self.input.boolean()? { "true" } else { "false" })
            }
            Kind::Int => self.input.int().map(|number| self.integer(avro_type, number.into()))?,
            Kind::Long => self.input.long().map(|number| self.integer(avro_type, number))?,
            Kind::Float => self.input.array().map(|bytes| self.float(f32::from_le_bytes(bytes)))?,
            Kind::Double => {
                self.input.array().map(|bytes| self.float(f64::from_le_bytes(bytes)))?
            }
            Kind::Bytes => {
                self.input.bytes().and_then(|bytes| self.bytes(avro_type, bytes, depth))?
            }
            Kind::Fixed(size) => {
                self.input.fixed(*size).and_then(|bytes| self.bytes(avro_type, bytes, depth))?
            }
            Kind::String => self.input.string().and_then(|text| self.string(text))?,
            Kind::Enum(values) => write_string(&mut self.out, self.input.symbol(values)?),
            Kind::Union(branches) => self.union(id, branches, depth)?,
            Kind::Record(record) => self.record(record, descend(depth)?)?,
            Kind::Array(items) => self.entries(*items, false, descend(depth)?)?,
            Kind::Map(values) => self.entries(*values, true, descend(depth)?)?,
        }
        Ok(())
    }

    fn union(&mut self, id: Id, branches: &[Id], depth: usize) -> Result<(), Error> {
        let start = self.out.len();
        let branch = self.input.branch(branches)?;
        self.value(branch, depth)?;

        let text = self.out.get(start..).unwrap_or_default();
        let is_named = match self.notation {
            Notation::Readable => {
                needs_name(self.types, id, branches, branch, text, &mut self.budget)
            }
            Notation::Standard => !matches!(self.types.get(branch).kind, Kind::Null),
        };
        if is_named {
            let mut wrapper = String::from('{');
            write_string(&mut wrapper, self.types.get(branch).full_name());
            self.out.insert_str(start, &(wrapper + ":"));
            self.out.push('}');
        }
        Ok(())
    }

    fn record(&mut self, record: &Record, depth: usize) -> Result<(), Error> {
        self.out.push('{');
        for field in &record.fields {
            self.out.push_str(&field.key);
            self.value(field.of, depth).map_err(|error| error.in_field(&field.name))?;
        }
        self.out.push('}');
        Ok(())
    }

    fn entries(&mut self, item_type: Id, has_keys: bool, depth: usize) -> Result<(), Error> {
        self.out.push(if has_keys { '{' } else { '[' });
        let mut blocks = Blocks::default();
        let mut index = 0;

        let item_bytes_min = self.types.get(item_type).empty.map_or(0, |extent| extent.bytes);
        while let Some(count) = self.input.block(&mut blocks)? {
            check_output(count.saturating_mul(item_bytes_min))?;
            for _ in 0..count {
                if index > 0 {
                    self.out.push(',');
                }
                if has_keys {
                    let key = self.input.string()?;
                    self.string(key)?;
                    self.out.push(':');
                    self.value(item_type, depth).map_err(|error| error.in_field(key))?;
                } else {
                    self.value(item_type, depth).map_err(|error| error.in_item(index))?;
                }
                index += 1;
            }
        }

        self.out.push(if has_keys { '}' } else { ']' });
        Ok(())
    }

    fn integer(&mut self, avro_type: &Type, number: i64) {
        let logical = avro_type.logical.filter(|_| self.notation == Notation::Readable);
        if !logical.is_some_and(|logical| logical.write_integer(&mut self.out, number)) {
            _ = write!(self.out, "{number}");
        }
    }

    fn float(&mut self, number: impl Into<f64> + Debug + Copy) {
        match number.into() {
            f64::INFINITY => self.out.push_str(r#""Infinity""#),
            f64::NEG_INFINITY => self.out.push_str(r#""-Infinity""#),
            wide if wide.is_nan() => self.out.push_str(r#""NaN""#),
            _ => _ = write!(self.out, "{number:?}"),
        }
    }

    fn string(&mut self, text: &str) -> Result<(), Error> {
        check_output(text.len())?;
        write_string(&mut self.out, text);
        Ok(())
    }

    fn bytes(&mut self, avro_type: &Type, bytes: &[u8], depth: usize) -> Result<(), Error> {
        check_output(bytes.len())?;
        if self.notation == Notation::Standard {
            let code_points: String = bytes.iter().copied().map(char::from).collect();
            return self.string(&code_points);
        }

        let start = self.out.len();
        if !avro_type.logical.is_some_and(|logical| logical.write_bytes(&mut self.out, bytes)) {
            self.out.push_str(r#"{"base64":""#);
            STANDARD.encode_string(bytes, &mut self.out);
            self.out.push_str(r#""}"#);
        }

        // An object counts as one more level of nesting.
        if self.out.as_bytes().get(start) == Some(&b'{') {
            descend(depth)?;
        }
        Ok(())
    }
}
