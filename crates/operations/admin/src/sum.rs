//! Sums of figures of which some can be unknown.

use crate::units;

/// The sum of the known figures.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Sum {
    /// A lower bound if figures are unknown. `None` without any figure, and instead of a lower bound of 0.
    pub value: Option<i64>,
    /// The number of unknown figures.
    pub unknown: usize,
}

impl FromIterator<Option<i64>> for Sum {
    fn from_iter<I: IntoIterator<Item = Option<i64>>>(figures: I) -> Self {
        let mut unknown = 0;
        let mut sum: Option<i64> = None;
        for figure in figures {
            match figure {
                Some(figure) => sum = Some(sum.unwrap_or(0).saturating_add(figure)),
                None => unknown += 1,
            }
        }
        Self { value: sum.filter(|sum| *sum > 0 || unknown == 0), unknown }
    }
}

/// A sum for a table: `1,200`, or `1,200+` if figures are `unknown`.
#[must_use]
pub fn text(value: Option<i64>, unknown: usize) -> Option<String> {
    Some(units::count(value?) + if unknown > 0 { "+" } else { "" })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn zero_is_never_a_lower_bound() {
        let shown = |figures: &[Option<i64>]| {
            let Sum { value, unknown } = figures.iter().copied().collect();
            text(value, unknown).unwrap_or_default()
        };
        assert_eq!(shown(&[Some(0), Some(0)]), "0");
        assert_eq!(shown(&[Some(1_000), None, Some(200)]), "1,200+");
        assert_eq!([shown(&[Some(0), None]), shown(&[None]), shown(&[])], ["", "", ""]);
    }
}
