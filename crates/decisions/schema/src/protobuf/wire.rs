//! The binary encoding of Protobuf, without a schema.

use chronik_types::varint::{self, InvalidVarint};

use crate::Error;
use crate::limits::{Budget, descend};

use super::syntax::NUMBER_MAX;

/// A wire type, with its code.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Wire {
    Varint = 0,
    Fixed64 = 1,
    Length = 2,
    Group = 3,
    GroupEnd = 4,
    Fixed32 = 5,
}

impl Wire {
    /// Whether it holds a number. Only numbers can be packed.
    pub(super) fn is_number(self) -> bool {
        matches!(self, Self::Varint | Self::Fixed64 | Self::Fixed32)
    }

    pub(super) fn describe(self) -> &'static str {
        match self {
            Self::Varint => "a varint",
            Self::Fixed64 => "a number of 8 bytes",
            Self::Fixed32 => "a number of 4 bytes",
            Self::Length => "bytes with a length",
            Self::Group | Self::GroupEnd => "a group",
        }
    }
}

/// One occurrence of a field.
#[derive(Clone, Copy, Debug)]
pub(super) struct Item<'a> {
    pub number: u32,
    pub wire: Wire,
    /// The value if it is a number, else 0.
    pub bits: u64,
    /// The value if it is not a number, else empty.
    pub bytes: &'a [u8],
}

impl<'a> Item<'a> {
    /// A message that is not in a field.
    pub(super) fn message(bytes: &'a [u8]) -> Self {
        Self { number: 0, wire: Wire::Length, bits: 0, bytes }
    }
}

/// Reads a field, or a group up to its end.
#[inline]
pub(super) fn read<'a>(rest: &mut &'a [u8], budget: &mut Budget) -> Result<Item<'a>, Error> {
    let item = read_flat(rest, budget)?;
    match item.wire {
        Wire::Group => Ok(Item { bytes: read_group(item.number, rest, budget)?, ..item }),
        Wire::GroupEnd => Err(unmatched_end()),
        _ => Ok(item),
    }
}

fn read_group<'a>(
    number: u32,
    rest: &mut &'a [u8],
    budget: &mut Budget,
) -> Result<&'a [u8], Error> {
    let start = *rest;
    let mut open = vec![number];
    let mut length = 0;
    while !open.is_empty() {
        length = start.len() - rest.len();
        let item = read_flat(rest, budget)?;
        if item.wire == Wire::Group {
            descend(open.len())?;
            open.push(item.number);
        } else if item.wire == Wire::GroupEnd && open.pop() != Some(item.number) {
            return Err(unmatched_end());
        }
    }
    Ok(start.get(..length).unwrap_or_default())
}

#[inline]
fn read_flat<'a>(rest: &mut &'a [u8], budget: &mut Budget) -> Result<Item<'a>, Error> {
    budget.spend(1)?;
    let key = read_varint(rest)?;
    let wire = match key & 7 {
        0 => Wire::Varint,
        1 => Wire::Fixed64,
        2 => Wire::Length,
        3 => Wire::Group,
        4 => Wire::GroupEnd,
        5 => Wire::Fixed32,
        other => return Err(Error::invalid(format!("{other} is not a wire type"))),
    };
    let number = key >> 3;
    if number == 0 || number > NUMBER_MAX as u64 {
        return Err(Error::invalid(format!("{number} is not a field number")));
    }
    read_value(number as u32, wire, rest)
}

/// Reads what follows a key, or one of several packed numbers.
#[inline]
pub(super) fn read_value<'a>(
    number: u32,
    wire: Wire,
    rest: &mut &'a [u8],
) -> Result<Item<'a>, Error> {
    let mut item = Item { number, wire, bits: 0, bytes: &[] };
    match wire {
        Wire::Varint => item.bits = read_varint(rest)?,
        Wire::Fixed64 | Wire::Fixed32 => {
            let bytes = take(rest, if wire == Wire::Fixed64 { 8 } else { 4 })?;
            item.bits = bytes.iter().rfold(0, |bits, byte| bits << 8 | u64::from(*byte));
        }
        Wire::Length => {
            let length = usize::try_from(read_varint(rest)?).unwrap_or(usize::MAX);
            item.bytes = take(rest, length)?;
        }
        Wire::Group | Wire::GroupEnd => {}
    }
    Ok(item)
}

/// Bits beyond the 64th are dropped, whereas they are an error in Avro payloads and in Kafka's records.
#[inline]
fn read_varint(rest: &mut &[u8]) -> Result<u64, Error> {
    varint::read_u64_wrapping(rest).map_err(|error| match error {
        InvalidVarint::Truncated => truncated(),
        InvalidVarint::TooLong => Error::invalid("a varint has more than 10 bytes"),
    })
}

#[inline]
fn take<'a>(rest: &mut &'a [u8], length: usize) -> Result<&'a [u8], Error> {
    rest.split_off(..length).ok_or_else(truncated)
}

fn truncated() -> Error {
    Error::invalid("the bytes end within a field")
}

fn unmatched_end() -> Error {
    Error::invalid("a group ends that has not begun")
}

/// The fields of a message in the order of the bytes. Several occurrences of a message are parts of one.
pub(super) fn read_all<'a>(
    parts: &[Item<'a>],
    budget: &mut Budget,
) -> Result<Vec<Item<'a>>, Error> {
    let mut items = Vec::new();
    for mut rest in parts.iter().map(|part| part.bytes) {
        while !rest.is_empty() {
            items.push(read(&mut rest, budget)?);
        }
    }
    Ok(items)
}

/// The fields of a message by number.
pub(super) struct Items<'a>(Vec<Item<'a>>);

impl<'a> Items<'a> {
    pub(super) fn new(mut items: Vec<Item<'a>>) -> Self {
        items.sort_by_key(|item| item.number);
        Self(items)
    }

    pub(super) fn read(parts: &[Item<'a>], budget: &mut Budget) -> Result<Self, Error> {
        read_all(parts, budget).map(Self::new)
    }

    /// The occurrences of each field.
    pub(super) fn fields(&self) -> impl Iterator<Item = (u32, &[Item<'a>])> {
        let runs = self.0.chunk_by(|one, other| one.number == other.number);
        runs.filter_map(|run| Some((run.first()?.number, run)))
    }

    pub(super) fn all(&self, number: u32) -> &[Item<'a>] {
        let start = self.0.partition_point(|item| item.number < number);
        let end = self.0.partition_point(|item| item.number <= number);
        self.0.get(start..end).unwrap_or_default()
    }

    /// The occurrence that counts for a singular field.
    pub(super) fn last(&self, number: u32) -> Option<Item<'a>> {
        self.all(number).last().copied()
    }

    pub(super) fn bits(&self, number: u32) -> u64 {
        self.last(number).map_or(0, |item| item.bits)
    }

    pub(super) fn int32(&self, number: u32) -> i32 {
        self.bits(number) as i32
    }

    pub(super) fn bytes(&self, number: u32) -> &'a [u8] {
        self.last(number).map_or(&[], |item| item.bytes)
    }
}

/// The values of a repeated field with this wire type, packed or not.
pub(super) fn unpack<'a>(
    items: &[Item<'a>],
    wire: Wire,
    budget: &mut Budget,
) -> Result<Vec<Item<'a>>, Error> {
    let mut values = Vec::with_capacity(items.len());
    for item in items {
        if item.wire == Wire::Length && wire.is_number() {
            let mut rest = item.bytes;
            while !rest.is_empty() {
                budget.spend(1)?;
                values.push(read_value(item.number, wire, &mut rest)?);
            }
        } else {
            values.push(*item);
        }
    }
    Ok(values)
}

/// Encoded fields.
#[derive(Default)]
pub(super) struct Output(pub Vec<u8>);

impl Output {
    fn key(&mut self, number: u32, wire: Wire) {
        self.bits(Wire::Varint, u64::from(number) << 3 | wire as u64);
    }

    /// Appends a number without a key.
    pub(super) fn bits(&mut self, wire: Wire, mut bits: u64) {
        match wire {
            Wire::Fixed64 => self.0.extend(bits.to_le_bytes()),
            Wire::Fixed32 => self.0.extend((bits as u32).to_le_bytes()),
            _ => {
                while bits >= 0x80 {
                    self.0.push(bits as u8 | 0x80);
                    bits >>= 7;
                }
                self.0.push(bits as u8);
            }
        }
    }

    pub(super) fn number(&mut self, number: u32, wire: Wire, bits: u64) {
        self.key(number, wire);
        self.bits(wire, bits);
    }

    pub(super) fn int(&mut self, number: u32, value: impl Into<i64>) {
        self.number(number, Wire::Varint, value.into().cast_unsigned());
    }

    pub(super) fn bytes(&mut self, number: u32, bytes: impl AsRef<[u8]>) {
        self.number(number, Wire::Length, bytes.as_ref().len() as u64);
        self.0.extend_from_slice(bytes.as_ref());
    }

    /// Appends a message as a group or with its length.
    pub(super) fn nested(&mut self, number: u32, wire: Wire, content: &Self) {
        if wire == Wire::Group {
            self.key(number, Wire::Group);
            self.0.extend_from_slice(&content.0);
            self.key(number, Wire::GroupEnd);
        } else {
            self.bytes(number, content);
        }
    }
}

impl AsRef<[u8]> for Output {
    fn as_ref(&self) -> &[u8] {
        &self.0
    }
}
