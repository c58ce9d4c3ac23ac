//! Numbers as spreadsheets write them, converted to JSON without a change of their digits.

use std::fmt;

/// The character before the fraction.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DecimalMark {
    /// As in 1,234.5.
    Point,
    /// As in 1.234,5.
    Comma,
}

impl DecimalMark {
    pub(super) const ALL: [Self; 2] = [Self::Point, Self::Comma];

    pub(super) fn character(self) -> char {
        match self {
            Self::Point => '.',
            Self::Comma => ',',
        }
    }

    /// Whether a character separates thousands. An ordinary space does not, because telephone numbers have it.
    fn is_group_mark(self, character: char) -> bool {
        matches!(character, '.' | ',' | '\'' | '’' | '\u{a0}' | '\u{202f}')
            && character != self.character()
    }
}

impl fmt::Display for DecimalMark {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Point => "point",
            Self::Comma => "comma",
        })
    }
}

/// The JSON text of a number. Codes such as `007`, `+49` and `12E3` are none.
pub(super) fn parse(cell: &str, mark: DecimalMark) -> Option<String> {
    let text = cell.trim();
    let magnitude = text.strip_prefix(['-', '−']).unwrap_or(text);
    let sign = if magnitude.len() < text.len() { "-" } else { "" };
    let (digits, exponent) =
        magnitude.split_at(magnitude.find(['e', 'E']).unwrap_or(magnitude.len()));
    let (whole, fraction) = match digits.split_once(mark.character()) {
        Some((whole, fraction)) => (whole, Some(fraction)),
        None => (digits, None),
    };

    let has_valid_exponent = match exponent.get(1..) {
        None => true,
        Some(power) => match power.strip_prefix(['+', '-']) {
            Some(unsigned) => is_digits(unsigned),
            None => is_digits(power) && fraction.is_some(),
        },
    };
    if !has_valid_exponent || !fraction.is_none_or(is_digits) {
        return None;
    }

    let whole = without_groups(whole, mark)?;
    let fraction = fraction.map(|digits| format!(".{digits}")).unwrap_or_default();
    Some(format!("{sign}{whole}{fraction}{exponent}"))
}

/// The same for a cell that a schema declares a number, so that `007`, `+49`, `.5` and `12E3` are no codes.
pub(super) fn parse_declared(cell: &str, mark: DecimalMark) -> Option<String> {
    if let Some(number) = parse(cell, mark) {
        return Some(number);
    }

    let text = cell.trim();
    let magnitude = text.strip_prefix(['-', '−', '+']).unwrap_or(text);
    let sign = if text.starts_with(['-', '−']) { "-" } else { "" };
    let (digits, exponent) = match magnitude.split_once(['e', 'E']) {
        Some((digits, power)) if is_digits(power) => (digits, format!("e+{power}")),
        Some((digits, power)) => (digits, format!("e{power}")),
        None => (magnitude, String::new()),
    };
    if !digits.contains(|character: char| character.is_ascii_digit()) {
        return None;
    }

    let significant = digits.trim_start_matches('0');
    let zero = if significant.starts_with(|first: char| first.is_ascii_digit()) { "" } else { "0" };
    parse(&format!("{sign}{zero}{significant}{exponent}"), mark)
}

/// The integer that a JSON number such as `3.0` is. pandas writes integers in that way if their column has an empty cell.
pub(super) fn without_zero_fraction(number: &str) -> Option<&str> {
    let (whole, fraction) = number.split_once('.')?;
    // From 2^53 on, the floating-point number can have lost the last digits of the integer.
    let is_exact = whole.parse::<i64>().is_ok_and(|integer| integer.unsigned_abs() < 1 << 53);
    (is_exact && fraction.bytes().all(|digit| digit == b'0')).then_some(whole)
}

fn without_groups(whole: &str, mark: DecimalMark) -> Option<String> {
    let groups: Vec<&str> = whole.split(|character| mark.is_group_mark(character)).collect();
    let (first, others) = groups.split_first()?;
    let has_leading_zero = first.starts_with('0') && whole.len() > 1;
    let has_thousands = first.len() <= 3 && others.iter().all(|group| group.len() == 3);

    let is_valid =
        groups.iter().all(|group| is_digits(group)) && (others.is_empty() || has_thousands);
    (is_valid && !has_leading_zero).then(|| groups.concat())
}

pub(super) fn is_digits(text: &str) -> bool {
    !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_keep_their_digits_and_codes_are_text() {
        for (cell, point, comma) in [
            (" -12.50 ", Some("-12.50"), None),
            ("9007199254740993", Some("9007199254740993"), Some("9007199254740993")),
            ("1.234,5", None, Some("1234.5")),
            ("1,234", Some("1234"), Some("1.234")),
            ("0,123", None, Some("0.123")),
            ("1,5E+10", None, Some("1.5E+10")),
        ] {
            let parsed = DecimalMark::ALL.map(|mark| parse(cell, mark));
            assert_eq!(parsed.each_ref().map(Option::as_deref), [point, comma], "{cell}");
        }
        for code in ["007", "+49", "12E3", "1.", ".5", "-", "", "555 123 456", "1.2.3", "NaN", "1e"]
        {
            assert_eq!(DecimalMark::ALL.map(|mark| parse(code, mark)), [None, None], "{code}");
        }
    }
}
