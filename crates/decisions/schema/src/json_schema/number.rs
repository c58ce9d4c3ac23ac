//! Decimal numbers in schemas.

/// A JSON number as `digits` times 10 to the power of `exponent`. The digits have no leading zeros.
fn split(text: &str) -> Option<(String, i64)> {
    let (mantissa, exponent) = text.split_once(['e', 'E']).unwrap_or((text, "0"));
    let mantissa = mantissa.trim_start_matches('-');
    let (whole, fraction) = mantissa.split_once('.').unwrap_or((mantissa, ""));
    let exponent = i64::from(exponent.parse::<i32>().ok()?) - fraction.len() as i64;
    Some((format!("{whole}{fraction}").trim_start_matches('0').to_owned(), exponent))
}

/// The number as Java's `BigDecimal` prints it. The GUID of a schema depends on that.
pub(super) fn canonical(text: &str) -> String {
    // The result can be a little longer, and must stay within the limit of the parser.
    let parts = split(text).filter(|(digits, _)| digits.len() <= 900);
    let Some((digits, exponent)) = parts else { return text.to_owned() };

    let sign = if text.starts_with('-') && !digits.is_empty() { "-" } else { "" };
    let digits = if digits.is_empty() { "0" } else { &digits };
    let magnitude = exponent + digits.len() as i64 - 1;
    let with_point = |digits: &str, at: usize| match digits.split_at_checked(at) {
        Some((whole, fraction)) if !fraction.is_empty() => format!("{sign}{whole}.{fraction}"),
        _ => format!("{sign}{digits}"),
    };

    if exponent > 0 || magnitude < -6 {
        return format!("{}E{magnitude:+}", with_point(digits, 1));
    }
    let places = exponent.unsigned_abs() as usize;
    let padded = format!("{digits:0>width$}", width = places + 1);
    with_point(&padded, padded.len() - places)
}

/// Whether a positive number is an exact multiple of another one.
pub(super) fn is_multiple(number: &str, factor: &str) -> bool {
    let reduce = |text| {
        let (digits, exponent) = split(text)?;
        let significant = digits.trim_end_matches('0');
        let zeros = (digits.len() - significant.len()) as i64;
        Some((u128::from(significant.parse::<u64>().ok()?), exponent + zeros))
    };
    let (Some((digits, exponent)), Some((divisor, divisor_exponent))) =
        (reduce(number), reduce(factor))
    else {
        return number == factor;
    };

    // The divisor has at most 64 factors 2 or 5, so further zeros change nothing.
    let zeros = 0..(exponent - divisor_exponent).min(64);
    exponent >= divisor_exponent && zeros.fold(digits % divisor, |rest, _| rest * 10 % divisor) == 0
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_print_as_in_java() {
        let cases = "0 0, -0 0, -12 -12, 1.50 1.50, -0.0 0.0, 1e10 1E+10, 1.5e3 1.5E+3, 15e-1 1.5, \
                     0.000001 0.000001, 0.00000012 1.2E-7, 1.00e2 100, 1e0 1, 0e5 0E+5, \
                     1e99999999999 1e99999999999";
        for (text, expected) in cases.split(", ").filter_map(|case| case.split_once(' ')) {
            assert_eq!(canonical(text), expected, "{text}");
            assert_eq!(canonical(expected), expected);
        }
    }

    #[test]
    fn multiples_are_exact() {
        for (number, factor) in [("0.3", "0.1"), ("0.50", "0.5"), ("1", "0.125"), ("1e900", "64")] {
            assert!(is_multiple(number, factor), "{number} {factor}");
        }
        for (number, factor) in [("0.1", "0.3"), ("5", "10"), ("1e900", "3"), ("1", "0")] {
            assert!(!is_multiple(number, factor), "{number} {factor}");
        }
    }
}
