//! Numbers of up to 38 digits by their value, whatever their type was.

use std::fmt;

use super::Datum;
use crate::decimal::Decimal;

/// The precision of the widest decimal column.
pub const DIGITS_MAX: u32 = 38;
/// The scale of a column for numbers without a fixed one. A product has the sum of two scales, so with 18 it would have
/// only two digits before the point, and ClickHouse overflows without an error.
const WIDE_SCALE: u32 = 9;
/// A scale that must differ from that changes in such steps, because each change rewrites a table.
const SCALE_STEP: u32 = 4;
/// A double holds each number with this many digits.
const DOUBLE_DIGITS: u32 = 15;
/// A double holds each integer up to this one.
pub(super) const DOUBLE_INTEGER_MAX: u64 = 1 << 53;

/// A decimal number without zeros at the end of its fraction.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Exact {
    unscaled: i128,
    scale: u32,
}

impl Exact {
    /// `unscaled / 10^scale`. The digits and the scale are at most [`DIGITS_MAX`].
    #[must_use]
    pub fn new(mut unscaled: i128, mut scale: u32) -> Self {
        for zeros in [16, 4, 1] {
            let unit = 10_i128.pow(zeros);
            while scale >= zeros && unscaled % unit == 0 {
                unscaled /= unit;
                scale -= zeros;
            }
        }
        Self { unscaled, scale }
    }

    /// A JSON number; `None` for other text, and beyond [`DIGITS_MAX`].
    #[must_use]
    pub fn parse(text: &str) -> Option<Self> {
        let written = Decimal::parse(text)?;
        let significant = written.digits.trim_end_matches('0');
        if significant.is_empty() {
            return Some(Self::new(0, 0));
        }

        let places = written.scale - (written.digits.len() - significant.len()) as i64;
        let scale = u32::try_from(places.max(0)).ok()?;
        let zeros = u32::try_from((-places).max(0)).ok()?;
        if scale > DIGITS_MAX || significant.len() + zeros as usize > DIGITS_MAX as usize {
            return None;
        }

        let magnitude = significant.parse::<i128>().ok()? * 10_i128.pow(zeros);
        Some(Self { unscaled: if written.is_negative { -magnitude } else { magnitude }, scale })
    }

    /// The shortest decimal that reads back as this double, so 0.1 is 0.1.
    #[must_use]
    pub fn of_double(number: f64) -> Option<Self> {
        Self::parse(&format!("{number:e}"))
    }

    /// The double for which [`Self::of_double`] returns this number. Beyond 2^53, a reader would round it to another integer.
    #[must_use]
    pub fn to_double(self) -> Option<f64> {
        if self.scale == 0 {
            let fits = self.unscaled.unsigned_abs() <= u128::from(DOUBLE_INTEGER_MAX);
            return fits.then_some(self.unscaled as f64);
        }
        if self.digits().max(self.scale) <= DOUBLE_DIGITS {
            // Both operands are exact, so the quotient is the nearest double.
            return Some(self.unscaled as f64 / 10_i64.pow(self.scale) as f64);
        }
        let nearest = self.to_string().parse().ok()?;
        (Self::of_double(nearest) == Some(self)).then_some(nearest)
    }

    /// `None` for a fraction, and outside the range.
    #[must_use]
    pub fn to_long(self) -> Option<i64> {
        if self.scale == 0 { i64::try_from(self.unscaled).ok() } else { None }
    }

    /// The unscaled integer for this scale; `None` if digits would be lost.
    #[must_use]
    pub fn at_scale(self, scale: u32) -> Option<i128> {
        let zeros = scale.checked_sub(self.scale)?;
        (self.whole_digits() + scale <= DIGITS_MAX).then(|| self.unscaled * 10_i128.pow(zeros))
    }

    /// The digits before the point.
    #[must_use]
    pub fn whole_digits(self) -> u32 {
        self.digits().saturating_sub(self.scale)
    }

    /// The digits after the point.
    #[must_use]
    pub fn fraction_digits(self) -> u32 {
        self.scale
    }

    fn digits(self) -> u32 {
        self.unscaled.unsigned_abs().checked_ilog10().map_or(0, |power| power + 1)
    }

    /// As a decimal with the highest precision, and with this scale if that holds it.
    pub(crate) fn to_datum(self, declared_scale: Option<u32>) -> Option<Datum<'static>> {
        let scale = scale_for(self.whole_digits(), self.scale, declared_scale)?;
        Some(Datum::Decimal { unscaled: self.at_scale(scale)?, precision: DIGITS_MAX, scale })
    }
}

impl fmt::Display for Exact {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let sign = if self.unscaled < 0 { "-" } else { "" };
        let magnitude = self.unscaled.unsigned_abs();
        let unit = 10_u128.pow(self.scale);
        write!(f, "{sign}{}", magnitude / unit)?;
        match self.scale as usize {
            0 => Ok(()),
            width => write!(f, ".{:0width$}", magnitude % unit),
        }
    }
}

/// The scale of a decimal column for numbers with these digits before and after the point; `None` if they are too many.
#[must_use]
pub fn scale_for(whole_digits: u32, fraction_digits: u32, declared: Option<u32>) -> Option<u32> {
    let highest =
        DIGITS_MAX.checked_sub(whole_digits).filter(|highest| *highest >= fraction_digits)?;
    let scale = match declared.unwrap_or(WIDE_SCALE) {
        wanted if wanted < fraction_digits => fraction_digits.next_multiple_of(SCALE_STEP),
        wanted if wanted > highest => highest - highest % SCALE_STEP,
        wanted => wanted,
    };
    Some(scale.clamp(fraction_digits, highest))
}
