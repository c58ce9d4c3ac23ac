//! Decimal numbers: an unscaled integer in two's complement, most significant byte first, and a scale.

use std::fmt::Write as _;

use crate::Error;

/// Digits of a decimal, before and after the point together. The time of a conversion grows with their square.
const DIGITS_MAX: usize = 300;
/// The bytes for that many digits.
const BYTES_MAX: usize = 125;

/// Appends the number with all digits of its scale. Returns false, and appends nothing, beyond the limits.
pub(crate) fn write(out: &mut String, unscaled: &[u8], scale: i64) -> bool {
    let places = usize::try_from(scale.unsigned_abs()).unwrap_or(usize::MAX);
    let Some(first) = unscaled.first() else { return false };
    if unscaled.len() > BYTES_MAX || places > DIGITS_MAX {
        return false;
    }

    let is_negative = *first >= 0x80;
    out.push_str(if is_negative { "-" } else { "" });
    let width = if scale > 0 { places + 1 } else { 1 };
    if unscaled.len() <= 8 {
        let start = -i64::from(is_negative);
        let number = unscaled.iter().fold(start, |number, byte| (number << 8) | i64::from(*byte));
        _ = write!(out, "{:0width$}", number.unsigned_abs());
    } else {
        _ = write!(out, "{:0>width$}", digits(unscaled, is_negative));
    }

    if scale > 0 {
        out.insert(out.len() - places, '.');
    } else if scale < 0 {
        _ = write!(out, "e{places}");
    }
    true
}

/// The digits of the absolute value.
fn digits(unscaled: &[u8], is_negative: bool) -> String {
    const GROUP: u64 = 10_u64.pow(16);
    let mut bytes = unscaled.to_vec();
    if is_negative {
        negate(&mut bytes);
    }

    // The least significant group is first.
    let mut groups: Vec<u64> = Vec::new();
    for byte in bytes {
        let mut carry = u64::from(byte);
        for group in &mut groups {
            let sum = (*group << 8) + carry;
            *group = sum % GROUP;
            carry = sum / GROUP;
        }
        if carry > 0 {
            groups.push(carry);
        }
    }

    let mut text = groups.pop().unwrap_or(0).to_string();
    for group in groups.iter().rev() {
        _ = write!(text, "{group:016}");
    }
    text
}

fn negate(bytes: &mut [u8]) {
    let mut carry = true;
    for byte in bytes.iter_mut().rev() {
        (*byte, carry) = (!*byte).overflowing_add(u8::from(carry));
    }
}

/// A number as it was written.
pub(crate) struct Decimal {
    pub is_negative: bool,
    /// Without leading zeros; empty for 0.
    pub digits: String,
    pub scale: i64,
}

impl Decimal {
    pub fn parse(text: &str) -> Option<Self> {
        let (mantissa, exponent) = text.split_once(['e', 'E']).unwrap_or((text, "0"));
        let unsigned = mantissa.strip_prefix('-');
        let number = unsigned.unwrap_or(mantissa);
        let (whole, fraction) = number.split_once('.').unwrap_or((number, ""));
        let digits = [whole, fraction].concat();
        let scale = i32::try_from(fraction.len()).ok()?.checked_sub(exponent.parse().ok()?)?;
        (!whole.is_empty() && digits.bytes().all(|byte| byte.is_ascii_digit())).then(|| Self {
            is_negative: unsigned.is_some(),
            digits: digits.trim_start_matches('0').to_owned(),
            scale: scale.into(),
        })
    }

    /// The digits of the unscaled integer.
    pub fn precision(&self) -> u32 {
        u32::try_from(self.digits.len().max(1)).unwrap_or(u32::MAX)
    }

    /// The unscaled integer for this scale, in the fewest bytes or in `size` bytes. It is never rounded.
    pub fn to_bytes(
        &self,
        precision: u32,
        scale: i64,
        size: Option<usize>,
    ) -> Result<Vec<u8>, Error> {
        let significant = self.digits.trim_end_matches('0');
        let zeros = (self.digits.len() - significant.len()) as i64 + scale - self.scale;
        let Ok(zeros) = usize::try_from(if significant.is_empty() { 0 } else { zeros }) else {
            return Err(Error::invalid(format!(
                "the decimal allows {scale} digits after the point"
            )));
        };

        let count = significant.len() + zeros;
        if count > precision as usize {
            let whole = i64::from(precision) - scale;
            return Err(Error::invalid(format!(
                "the decimal allows {whole} digits before the point"
            )));
        }
        if count > DIGITS_MAX || size.is_some_and(|size| size > BYTES_MAX) {
            return Err(Error::limit(format!("a decimal has more than {DIGITS_MAX} digits")));
        }

        // A valid precision fits into the size of its type.
        let mut bytes = vec![0_u8; size.unwrap_or(count / 2 + 1)];
        for digit in significant.bytes().chain(std::iter::repeat_n(b'0', zeros)) {
            let mut carry = u16::from(digit - b'0');
            for byte in bytes.iter_mut().rev() {
                let sum = u16::from(*byte) * 10 + carry;
                *byte = sum as u8;
                carry = sum >> 8;
            }
        }
        if self.is_negative {
            negate(&mut bytes);
        }

        // A leading byte is redundant if it only repeats the sign of the next one.
        let is_redundant = |pair: &&[u8]| matches!(pair, [0, 0..0x80] | [0xff, 0x80..=0xff]);
        let redundant = bytes.windows(2).take_while(is_redundant).count();
        Ok(if size.is_some() { bytes } else { bytes.split_off(redundant) })
    }
}
