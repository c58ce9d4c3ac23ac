//! Numbers by value: the types that hold one of them, or all those of a column.
//!
//! A double equals the shortest decimal that reads back as it. A float is the double with its value.

use chronik_schema::typed::Datum;
use chronik_schema::typed::exact::{DIGITS_MAX, Exact, scale_for};
use serde::{Deserialize, Serialize};

use super::{Column, Counters, Kind};

/// The shortest decimal of a double has at most this many digits.
const DOUBLE_DIGITS_MAX: i32 = 17;

#[derive(Clone, Copy, Debug)]
pub(crate) enum Number {
    Integer(i64),
    Double(f64),
    Decimal(Exact),
}

/// A number in the representation of a column.
pub(crate) enum Cell {
    /// An integer, or the bits of a double.
    Bits(i64),
    Unscaled(i128),
}

/// What a type needs to hold the numbers of a column. For the files of format 1, only a rewrite finds that out.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Extent {
    /// The digits before the point; above [`DIGITS_MAX`] if a number is no decimal, such as NaN.
    whole: u32,
    /// The digits after the point.
    fraction: u32,
    exceeds_long: bool,
    exceeds_double: bool,
}

impl Number {
    #[inline]
    pub fn of(value: &Datum<'_>) -> Option<Self> {
        match *value {
            Datum::Int(number) => Some(Self::Integer(number.into())),
            Datum::Long(number) | Datum::Integer(number) => Some(Self::Integer(number)),
            Datum::Float(number) => Some(Self::Double(number.into())),
            Datum::Double(number) => Some(Self::Double(number)),
            Datum::Decimal { unscaled, scale, .. } => {
                Some(Self::Decimal(Exact::new(unscaled, scale)))
            }
            _ => None,
        }
    }

    /// `None` if the type does not hold it exactly, even after [`Column::promote`].
    #[inline]
    pub fn cell(self, kind: &Kind) -> Option<Cell> {
        match kind {
            Kind::Int | Kind::Long => self.to_long().map(Cell::Bits),
            Kind::Float | Kind::Double => {
                Some(Cell::Bits(self.to_double()?.to_bits().cast_signed()))
            }
            Kind::Decimal(_, scale) => self.to_exact()?.at_scale(*scale).map(Cell::Unscaled),
            _ => None,
        }
    }

    #[inline]
    pub fn to_long(self) -> Option<i64> {
        match self {
            Self::Integer(number) => Some(number),
            _ => self.to_exact()?.to_long(),
        }
    }

    #[inline]
    pub fn to_double(self) -> Option<f64> {
        match self {
            Self::Integer(number) => (number.unsigned_abs() <= 1 << 53).then_some(number as f64),
            Self::Double(number) => Some(number),
            Self::Decimal(number) => number.to_double(),
        }
    }

    fn to_exact(self) -> Option<Exact> {
        match self {
            Self::Integer(number) => Some(Exact::new(number.into(), 0)),
            Self::Double(number) => Exact::of_double(number),
            Self::Decimal(number) => Some(number),
        }
    }
}

impl Extent {
    #[inline]
    pub fn add(&mut self, number: Number) {
        self.exceeds_double = self.exceeds_double || number.to_double().is_none();
        match number {
            Number::Integer(integer) => {
                let digits = integer.unsigned_abs().checked_ilog10().map_or(0, |power| power + 1);
                self.whole = self.whole.max(digits);
            }
            Number::Double(double) if self.surely_covers(double) => {}
            _ => {
                let exact = number.to_exact();
                self.whole = self.whole.max(exact.map_or(DIGITS_MAX + 1, Exact::whole_digits));
                self.fraction = self.fraction.max(exact.map_or(0, Exact::fraction_digits));
                self.exceeds_long |= exact.and_then(Exact::to_long).is_none();
            }
        }
    }

    /// Spares most doubles the search for their shortest decimal, which is slow.
    fn surely_covers(&self, double: f64) -> bool {
        if self.whole + self.fraction > DIGITS_MAX {
            return true;
        }
        // These limits keep the powers of ten and the integer below exact.
        let magnitude = double.abs();
        let fits_whole = magnitude < 10_f64.powi(self.whole.min(15).cast_signed());
        let unit = 10_f64.powi(self.fraction.min(22).cast_signed());
        let scaled = magnitude * unit;

        let has_room_for_all_digits = scaled > 10_f64.powi(DOUBLE_DIGITS_MAX - 1);
        let is_multiple_of_unit = scaled < 1e15 && scaled.round() / unit == magnitude;
        fits_whole && (has_room_for_all_digits || is_multiple_of_unit)
    }

    pub fn join(&mut self, other: Self) {
        self.whole = self.whole.max(other.whole);
        self.fraction = self.fraction.max(other.fraction);
        self.exceeds_long |= other.exceeds_long;
        self.exceeds_double |= other.exceeds_double;
    }

    /// A type for all these numbers, in place of `old`. It follows the type of `misfit`, because further values will have that.
    pub(super) fn kind(&self, old: &Kind, misfit: &Datum<'_>) -> Option<Kind> {
        let old_scale = if let Kind::Decimal(_, scale) = old { Some(*scale) } else { None };
        let decimal =
            |wanted| Some(Kind::Decimal(DIGITS_MAX, scale_for(self.whole, self.fraction, wanted)?));
        let double = (!self.exceeds_double).then_some(Kind::Double);

        match misfit {
            Datum::Float(_) | Datum::Double(_) => double.or(decimal(None)),
            Datum::Decimal { scale, .. } => decimal(old_scale.max(Some(*scale))).or(double),
            _ if old_scale.is_none() && !self.exceeds_long => Some(Kind::Long),
            _ => decimal(old_scale).or(double),
        }
    }
}

impl Column {
    /// Prepares for a number that the column holds, by the promotions that Iceberg allows in place.
    #[inline]
    pub fn promote(&mut self, number: Number, value: &Datum<'_>, counters: &mut Counters) {
        self.extent.add(number);
        self.kind = match (&self.kind, value) {
            (Kind::Int, Datum::Int(_)) | (Kind::Float, Datum::Float(_)) => return,
            (Kind::Int, _) => Kind::Long,
            (Kind::Float, _) => Kind::Double,
            (&Kind::Decimal(precision, scale), _) => {
                let declared_whole = match value {
                    Datum::Decimal { precision, scale, .. } => precision - scale,
                    _ => 0,
                };
                let needed = (declared_whole.max(self.extent.whole) + scale).min(DIGITS_MAX);
                if needed <= precision {
                    return;
                }
                Kind::Decimal(needed, scale)
            }
            _ => return,
        };
        counters.version += 1;
    }
}
