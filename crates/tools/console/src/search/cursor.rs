//! Cursor of a search: the offsets of each partition that are not searched yet.

use std::fmt;

/// A range of offsets in a partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Part {
    pub partition: i32,
    pub from: i64,
    /// The offset after the last one.
    pub end: i64,
}

/// The state of a search between two steps. Its text is a part of URLs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Cursor {
    /// Whether the ranges are read from their ends.
    pub is_newest_first: bool,
    /// The number of offsets at the beginning of the search.
    pub total: i64,
    pub parts: Vec<Part>,
}

impl Cursor {
    pub fn new(is_newest_first: bool, parts: Vec<Part>) -> Self {
        let mut cursor = Self { is_newest_first, total: 0, parts };
        cursor.total = cursor.left();
        cursor
    }

    /// The number of offsets that are not searched yet.
    pub fn left(&self) -> i64 {
        self.parts.iter().map(|part| (part.end - part.from).max(0)).sum()
    }

    /// Removes the next `step` offsets of each range. The `preferred` partition is searched before the others.
    pub fn take(&mut self, step: i64, preferred: Option<i32>) -> Vec<Part> {
        let has_offsets = |part: &&mut Part| part.from < part.end;
        let is_preferred = |part: &Part| Some(part.partition) == preferred && part.from < part.end;
        let only_preferred = self.parts.iter().any(is_preferred);
        let is_next = |part: &&mut Part| !only_preferred || Some(part.partition) == preferred;
        let next = self.parts.iter_mut().filter(has_offsets).filter(is_next);
        next.map(|part| {
            let taken = if self.is_newest_first {
                Part { from: part.end.saturating_sub(step).max(part.from), ..*part }
            } else {
                Part { end: part.from.saturating_add(step).min(part.end), ..*part }
            };
            if self.is_newest_first {
                part.end = taken.from;
            } else {
                part.from = taken.end;
            }
            taken
        })
        .collect()
    }

    /// Adds a range again that `take` has removed.
    pub fn give_back(&mut self, taken: &Part) {
        let offset = if self.is_newest_first { taken.end - 1 } else { taken.from };
        self.return_to(taken.partition, offset);
    }

    /// Adds this offset and all that follow it in the search.
    pub fn return_to(&mut self, partition: i32, offset: i64) {
        for part in self.parts.iter_mut().filter(|part| part.partition == partition) {
            match self.is_newest_first {
                true => part.end = part.end.max(offset + 1),
                false => part.from = part.from.min(offset),
            }
        }
    }

    /// Parses the text of a cursor.
    pub fn parse(text: &str) -> Option<Self> {
        let mut fields = text.split('-');
        let is_newest_first = match fields.next()? {
            "n" => true,
            "o" => false,
            _ => return None,
        };
        let total = fields.next()?.parse().ok()?;
        let part = |text: &str| {
            let mut numbers = text.split('.');
            let part = Part {
                partition: numbers.next()?.parse().ok()?,
                from: numbers.next()?.parse().ok().filter(|offset| *offset >= 0)?,
                end: numbers.next()?.parse().ok().filter(|offset| *offset >= 0)?,
            };
            numbers.next().is_none().then_some(part)
        };
        let parts = fields.map(part).collect::<Option<_>>()?;
        Some(Self { is_newest_first, total, parts })
    }
}

impl fmt::Display for Cursor {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}-{}", if self.is_newest_first { 'n' } else { 'o' }, self.total)?;
        let left = self.parts.iter().filter(|part| part.from < part.end);
        left.into_iter()
            .try_for_each(|part| write!(f, "-{}.{}.{}", part.partition, part.from, part.end))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn part(partition: i32, from: i64, end: i64) -> Part {
        Part { partition, from, end }
    }

    #[test]
    fn ranges_are_taken_from_their_end_or_start() {
        let parts = vec![part(0, 5, 100), part(1, 0, 3), part(2, 7, 7)];
        let mut newest = Cursor::new(true, parts.clone());
        assert_eq!(
            (newest.total, newest.take(10, None)),
            (98, vec![part(0, 90, 100), part(1, 0, 3)])
        );
        assert_eq!(newest.to_string(), "n-98-0.5.90");
        newest.return_to(1, 1);
        newest.give_back(&part(0, 90, 100));
        assert_eq!(newest.to_string(), "n-98-0.5.100-1.0.2");
        let mut oldest = Cursor::new(false, parts);
        assert_eq!(oldest.take(10, Some(1)), [part(1, 0, 3)]);
        assert_eq!(oldest.take(10, Some(1)), [part(0, 5, 15)]);
        oldest.return_to(0, 9);
        assert_eq!(oldest.to_string(), "o-98-0.9.100");
    }

    #[test]
    fn the_text_is_parsed() {
        for text in ["n-98-0.5.90-1.0.2", "o-0"] {
            assert_eq!(Cursor::parse(text).unwrap().to_string(), text);
        }
        for text in [
            "",
            "x-1",
            "n",
            "n-x",
            "n-5-1.2",
            "n-5-1.2.3.4",
            "n-5-0.-3.4",
            "n-5-",
            "n-5-0.1.99999999999999999999",
        ] {
            assert_eq!(Cursor::parse(text), None, "{text}");
        }
    }
}
