//! Table of the topics or the groups of a snapshot.
//!
//! Most rows of a large cluster are idle. Copying a table, finding a row and visiting the busy rows do not read the
//! other rows, so that the work for each snapshot does not grow with the cluster.

use std::{collections::HashMap, sync::Arc};

use imbl::{OrdSet, Vector};

/// A topic or a group.
pub(crate) trait Row: Clone {
    fn name(&self) -> &Arc<str>;

    /// Whether its values probably change soon. The rates, lags and problems of other rows are zero or unknown.
    fn is_busy(&self) -> bool;
}

/// Rows in the order of their names. Clones share the rows that have not changed.
#[derive(Clone)]
pub(crate) struct Table<T> {
    rows: Vector<Arc<T>>,
    positions: Arc<HashMap<Arc<str>, usize>>,
    /// The positions of exactly the busy rows.
    busy: OrdSet<usize>,
}

impl<T> Default for Table<T> {
    fn default() -> Self {
        Self { rows: Vector::new(), positions: Arc::default(), busy: OrdSet::new() }
    }
}

/// The rows must be ordered by name.
impl<T: Row> FromIterator<T> for Table<T> {
    fn from_iter<I: IntoIterator<Item = T>>(rows: I) -> Self {
        let (mut positions, mut busy) = (HashMap::new(), OrdSet::new());
        let add = |(position, row): (usize, T)| {
            positions.insert(Arc::clone(row.name()), position);
            busy.extend(row.is_busy().then_some(position));
            Arc::new(row)
        };
        let rows = rows.into_iter().enumerate().map(add).collect();
        Self { rows, positions: Arc::new(positions), busy }
    }
}

impl<T: Row> Table<T> {
    pub fn len(&self) -> usize {
        self.rows.len()
    }

    pub fn iter(&self) -> impl Iterator<Item = &T> {
        self.rows.iter().map(|row| &**row)
    }

    pub fn get(&self, position: usize) -> Option<&T> {
        self.rows.get(position).map(|row| &**row)
    }

    pub fn position(&self, name: &str) -> Option<usize> {
        self.positions.get(name).copied()
    }

    pub fn named(&self, name: &str) -> Option<&T> {
        self.get(self.position(name)?)
    }

    /// The busy rows, in order.
    pub fn busy(&self) -> impl Iterator<Item = &T> {
        self.busy.iter().filter_map(|position| self.get(*position))
    }

    /// The sum of a rate, which is zero in idle rows; `None` if it is unknown in all rows.
    pub fn total_rate(&self, rate: impl Fn(&T) -> Option<f64>) -> Option<f64> {
        self.busy().filter_map(&rate).reduce(|a, b| a + b).or_else(|| self.iter().find_map(&rate))
    }

    /// Changes a row, except for its name.
    pub fn update(&mut self, position: usize, change: impl FnOnce(&mut T)) {
        let Some(row) = self.rows.get_mut(position) else { return };
        change(Arc::make_mut(row));
        if row.is_busy() {
            self.busy.insert(position);
        } else {
            self.busy.remove(&position);
        }
    }

    /// The rows that `last` does not share at the same position, or more if it is no clone of this table.
    pub fn changed_since<'t>(&'t self, last: &'t Self) -> impl Iterator<Item = &'t T> {
        // Slices are many times faster than the iterator of the vector.
        let mut last = last.rows.leaves();
        self.rows.leaves().flat_map(move |rows| {
            let mut last = last.next().unwrap_or_default().iter();
            let is_new = move |row: &&Arc<T>| !last.next().is_some_and(|old| Arc::ptr_eq(old, row));
            rows.iter().filter(is_new).map(|row| &**row)
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[derive(Clone)]
    struct Rate(Arc<str>, Option<f64>);

    impl Row for Rate {
        fn name(&self) -> &Arc<str> {
            &self.0
        }

        fn is_busy(&self) -> bool {
            self.1 > Some(0.0)
        }
    }

    fn table(rates: [Option<f64>; 3]) -> Table<Rate> {
        ["a", "b", "c"].into_iter().zip(rates).map(|(name, rate)| Rate(name.into(), rate)).collect()
    }

    fn names<'r>(rows: impl Iterator<Item = &'r Rate>) -> String {
        rows.map(|row| &*row.0).collect()
    }

    #[test]
    fn updates_change_the_busy_rows_of_one_clone() {
        let first = table([Some(1.0), Some(0.0), Some(2.0)]);
        let mut second = first.clone();
        second.update(0, |row| row.1 = Some(0.0));
        second.update(1, |row| row.1 = Some(5.0));
        assert_eq!([names(first.busy()), names(second.busy())], ["ac", "bc"]);
        assert_eq!(names(second.changed_since(&first)), "ab");
        assert_eq!([&first, &second].map(|one| one.named("b").unwrap().1), [Some(0.0), Some(5.0)]);
    }

    #[test]
    fn changes_are_found_in_all_parts_of_a_large_table() {
        let first: Table<Rate> =
            (0..1000).map(|at| Rate(format!("{at:03} ").into(), None)).collect();
        let mut second = first.clone();
        for position in [0, 64, 500, 999] {
            second.update(position, |row| row.1 = Some(1.0));
        }
        assert_eq!(names(second.changed_since(&first)), "000 064 500 999 ");
        assert_eq!(second.changed_since(&Table::default()).count(), 1000);
    }

    #[test]
    fn total_rate_is_unknown_only_without_any_rate() {
        let total = |rates| table(rates).total_rate(|row| row.1);
        assert_eq!(total([Some(1.0), None, Some(2.0)]), Some(3.0));
        assert_eq!(total([None, Some(0.0), None]), Some(0.0));
        assert_eq!(total([None; 3]), None);
    }
}
