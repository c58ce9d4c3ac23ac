//! The scalar types, and the conversion between their numbers and the bits on the wire.

use std::fmt::Write as _;

use super::wire::Wire;

/// A scalar type, with its code in descriptors.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Scalar {
    Double = 1,
    Float = 2,
    Int64 = 3,
    Uint64 = 4,
    Int32 = 5,
    Fixed64 = 6,
    Fixed32 = 7,
    Bool = 8,
    String = 9,
    Bytes = 12,
    Uint32 = 13,
    Sfixed32 = 15,
    Sfixed64 = 16,
    Sint32 = 17,
    Sint64 = 18,
}

const NAMES: [(Scalar, &str); 15] = [
    (Scalar::Double, "double"),
    (Scalar::Float, "float"),
    (Scalar::Int64, "int64"),
    (Scalar::Uint64, "uint64"),
    (Scalar::Int32, "int32"),
    (Scalar::Fixed64, "fixed64"),
    (Scalar::Fixed32, "fixed32"),
    (Scalar::Bool, "bool"),
    (Scalar::String, "string"),
    (Scalar::Bytes, "bytes"),
    (Scalar::Uint32, "uint32"),
    (Scalar::Sfixed32, "sfixed32"),
    (Scalar::Sfixed64, "sfixed64"),
    (Scalar::Sint32, "sint32"),
    (Scalar::Sint64, "sint64"),
];

impl Scalar {
    pub(super) fn named(name: &str) -> Option<Self> {
        NAMES.iter().find(|(_, own)| *own == name).map(|(scalar, _)| *scalar)
    }

    pub(super) fn with_code(code: i32) -> Option<Self> {
        NAMES.iter().map(|(scalar, _)| *scalar).find(|scalar| *scalar as i32 == code)
    }

    pub(super) fn name(self) -> &'static str {
        NAMES.iter().find(|(own, _)| *own == self).map_or("", |(_, name)| name)
    }

    pub(super) fn wire(self) -> Wire {
        match self {
            Self::Double | Self::Fixed64 | Self::Sfixed64 => Wire::Fixed64,
            Self::Float | Self::Fixed32 | Self::Sfixed32 => Wire::Fixed32,
            Self::String | Self::Bytes => Wire::Length,
            _ => Wire::Varint,
        }
    }

    pub(super) fn is_float(self) -> bool {
        matches!(self, Self::Double | Self::Float)
    }

    pub(super) fn is_map_key(self) -> bool {
        !self.is_float() && self != Self::Bytes
    }

    /// The bits of an integer, if this is an integer type that can hold it.
    fn integer_bits(self, number: i128) -> Option<u64> {
        let signed = match self {
            Self::Uint32 | Self::Fixed32 => return u32::try_from(number).ok().map(u64::from),
            Self::Uint64 | Self::Fixed64 => return u64::try_from(number).ok(),
            Self::Int32 | Self::Sfixed32 | Self::Sint32 => i32::try_from(number).ok()?.into(),
            Self::Int64 | Self::Sfixed64 | Self::Sint64 => i64::try_from(number).ok()?,
            _ => return None,
        };
        let is_zigzag = matches!(self, Self::Sint32 | Self::Sint64);
        Some((if is_zigzag { signed << 1 ^ signed >> 63 } else { signed }).cast_unsigned())
    }

    /// The bits of a number in JSON, if this is an integer type that can hold it. `1e3` and `1.0` are integers too.
    pub(super) fn decimal_bits(self, text: &str) -> Option<u64> {
        let (digits, scale) = parse_decimal(text)?;
        let power = 10_i128.checked_pow(scale.unsigned_abs())?;
        let number = match scale {
            ..=0 => digits.checked_mul(power)?,
            _ => (digits % power == 0).then_some(digits / power)?,
        };
        self.integer_bits(number)
    }

    /// The bits of a decimal number, of an infinity or of NaN, if this is a floating-point type that can hold it.
    pub(super) fn float_bits(self, text: &str) -> Option<u64> {
        let bits = match self {
            Self::Double => text.parse::<f64>().ok()?.to_bits(),
            Self::Float => text.parse::<f32>().ok()?.to_bits().into(),
            _ => return None,
        };
        let overflows = self.special(bits).is_some() && text.contains(|c: char| c.is_ascii_digit());
        (!overflows).then_some(bits)
    }

    /// The bits of a number or boolean in a `.proto` file.
    pub(super) fn literal_bits(self, word: &str) -> Option<u64> {
        match (self, word) {
            (Self::Bool, "true" | "True" | "t") => Some(1),
            (Self::Bool, "false" | "False" | "f") => Some(0),
            _ if !self.is_float() => self.integer_bits(parse_integer(word)?),
            _ => match parse_integer(word).filter(|integer| *integer != 0) {
                Some(integer) => self.float_bits(&integer.to_string()),
                None => self.float_bits(word).or_else(|| self.float_bits(word.strip_suffix('f')?)),
            },
        }
    }

    /// The value if it is an infinity or NaN.
    pub(super) fn special(self, bits: u64) -> Option<f64> {
        let number = match self {
            Self::Double => f64::from_bits(bits),
            Self::Float => f32::from_bits(bits as u32).into(),
            _ => return None,
        };
        (!number.is_finite()).then_some(number)
    }

    /// Appends a number or boolean as in a `.proto` file. Unless it is [`special`](Self::special), that is JSON too.
    pub(super) fn write(self, bits: u64, out: &mut String) {
        _ = match self {
            _ if self.special(bits).is_some_and(f64::is_nan) => write!(out, "nan"),
            Self::Double => write!(out, "{:?}", f64::from_bits(bits)),
            Self::Float => write!(out, "{:?}", f32::from_bits(bits as u32)),
            Self::Bool => write!(out, "{}", bits != 0),
            Self::Int32 | Self::Sfixed32 => write!(out, "{}", bits as i32),
            Self::Int64 | Self::Sfixed64 => write!(out, "{}", bits.cast_signed()),
            Self::Uint32 | Self::Fixed32 => write!(out, "{}", bits as u32),
            Self::Sint32 => write!(out, "{}", unzigzag(bits & u64::from(u32::MAX))),
            Self::Sint64 => write!(out, "{}", unzigzag(bits)),
            Self::Uint64 | Self::Fixed64 | Self::String | Self::Bytes => write!(out, "{bits}"),
        };
        if self.is_float() && out.ends_with(".0") {
            out.truncate(out.len() - 2);
        }
    }

    pub(super) fn literal(self, bits: u64) -> String {
        let mut text = String::new();
        self.write(bits, &mut text);
        text
    }
}

/// The signed number in the bits of a `sint32` or `sint64`.
#[inline]
pub(super) fn unzigzag(bits: u64) -> i64 {
    (bits >> 1).cast_signed() ^ -(bits & 1).cast_signed()
}

/// A decimal, hexadecimal or octal integer.
pub(super) fn parse_integer(word: &str) -> Option<i128> {
    let (sign, digits) = word.strip_prefix('-').map_or((1, word), |digits| (-1, digits));
    let (radix, digits) = match digits.strip_prefix("0x").or_else(|| digits.strip_prefix("0X")) {
        Some(digits) => (16, digits),
        None => (if digits.starts_with('0') { 8 } else { 10 }, digits),
    };
    if !digits.chars().all(|digit| digit.is_digit(radix)) {
        return None;
    }
    i128::from_str_radix(digits, radix).ok().map(|number| sign * number)
}

/// The digits of a number as an integer, and how many of them are after the point.
pub(super) fn parse_decimal(text: &str) -> Option<(i128, i32)> {
    let (digits, exponent) = text.split_once(['e', 'E']).unwrap_or((text, "0"));
    let (whole, fraction) = digits.split_once('.').unwrap_or((digits, ""));
    if !fraction.bytes().all(|byte| byte.is_ascii_digit()) {
        return None;
    }
    let scale = i64::try_from(fraction.len()).ok()?.checked_sub(exponent.parse().ok()?)?;
    Some(([whole, fraction].concat().parse().ok()?, scale.try_into().ok()?))
}
