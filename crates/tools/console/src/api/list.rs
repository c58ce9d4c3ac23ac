//! Lists: filter, order and page, from the snapshot.

use chronik_admin::lookup::Unchecked;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// The number of rows in a page.
const ROWS: usize = 100;
const ROWS_MAX: usize = 500;

/// The query of a list.
#[derive(Debug, Default, Deserialize, utoipa::IntoParams)]
#[serde(default)]
#[into_params(parameter_in = Query)]
pub(crate) struct ListQuery<S: Default + ToSchema> {
    /// Only rows whose name contains this text, in any case.
    pub search: String,
    #[param(inline)]
    pub sort: S,
    pub descending: bool,
    pub with_lag: bool,
    /// Whether the list of topics includes internal ones.
    pub internal: bool,
    pub skip: usize,
    /// 100 by default, at most 500.
    pub limit: Option<usize>,
}

/// A part of a list.
#[derive(Debug, Serialize, PartialEq, ToSchema)]
pub(crate) struct Page<T> {
    /// The number of rows without filters.
    pub total: usize,
    /// The number of rows that match the filters.
    pub matched: usize,
    pub rows: Vec<T>,
    /// The reason why rows or values are missing.
    pub incomplete: Option<String>,
    /// What the rights of the user, or failed requests, leave out.
    pub unchecked: Unchecked,
}

/// A value by which rows are ordered. Unknown values are always last.
#[derive(Clone, Copy, Debug, PartialEq, PartialOrd)]
pub(crate) enum Order<'a> {
    Number(f64),
    Text(&'a str),
    Unknown,
}

impl Order<'_> {
    pub fn of(number: Option<i64>) -> Self {
        number.map_or(Self::Unknown, |number| Self::Number(number as f64))
    }

    fn is_positive(self) -> bool {
        matches!(self, Self::Number(number) if number > 0.0)
    }
}

impl<S: Default + PartialEq + ToSchema> ListQuery<S> {
    /// Whether the name contains the text.
    pub fn finds(&self, name: &str) -> bool {
        let text = self.search.trim().as_bytes();
        let mut parts = name.as_bytes().windows(text.len().max(1));
        text.is_empty() || parts.any(|part| part.eq_ignore_ascii_case(text))
    }

    /// The requested part of the matching items. Items with equal values keep their order.
    ///
    /// The `total` items must be in the default order, so that a list without filters reads only one page of them.
    /// If `busy` is present, it contains all items with a positive value, so that the largest ones are found without
    /// reading the others.
    pub fn page<'i, T: 'i, R>(
        &self,
        (items, total): (impl Iterator<Item = &'i T>, usize),
        busy: Option<Vec<&'i T>>,
        matches: impl Fn(&T) -> bool,
        order: impl Fn(&'i T) -> Order<'i>,
        row: impl Fn(&'i T) -> R,
    ) -> Page<R> {
        let limit = self.limit.unwrap_or(ROWS).min(ROWS_MAX);
        let is_filtered = self.with_lag || !self.search.trim().is_empty();
        if !is_filtered && self.sort == S::default() && !self.descending {
            let rows = items.skip(self.skip).take(limit).map(row).collect();
            return Page {
                total,
                matched: total,
                rows,
                incomplete: None,
                unchecked: Unchecked::default(),
            };
        }
        let with_order = |item: &'i T| (order(item), item);
        let mut found: Vec<(Order<'i>, &T)> = Vec::new();
        let matched = if let Some(busy) = busy.filter(|_| !is_filtered && self.descending) {
            found.extend(busy.into_iter().map(with_order).filter(|(order, _)| order.is_positive()));
            let mut zeros_left = self.skip.saturating_add(limit);
            for (order, item) in items.map(with_order).filter(|(order, _)| !order.is_positive()) {
                if zeros_left == 0 {
                    break;
                }
                zeros_left -= usize::from(order == Order::Number(0.0));
                found.push((order, item));
            }
            total
        } else {
            found.extend(items.filter(|item| matches(item)).map(with_order));
            found.len()
        };
        found.sort_by(|(a, _), (b, _)| {
            let is_unknown = |order: &Order<'_>| *order == Order::Unknown;
            let known = if self.descending { b.partial_cmp(a) } else { a.partial_cmp(b) };
            is_unknown(a).cmp(&is_unknown(b)).then(known.unwrap_or(std::cmp::Ordering::Equal))
        });
        let rows = found.into_iter().skip(self.skip).take(limit).map(|(_, item)| row(item));
        Page {
            total,
            matched,
            rows: rows.collect(),
            incomplete: None,
            unchecked: Unchecked::default(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const ITEMS: [(&str, Option<i64>); 5] = [
        ("a", Some(5)),
        ("Orders", None),
        ("c", Some(7)),
        ("orders.retry", Some(5)),
        ("e", Some(0)),
    ];

    #[derive(Default, PartialEq, ToSchema)]
    enum Sort {
        #[default]
        Position,
        Value,
    }

    fn names(query: &ListQuery<Sort>) -> (usize, String) {
        let page = query.page(
            (ITEMS.iter(), ITEMS.len()),
            Some(ITEMS.iter().filter(|item| item.1 > Some(0)).collect()),
            |item| query.finds(item.0),
            |item| Order::of(item.1),
            |item| item.0,
        );
        assert_eq!(page.total, 5);
        (page.matched, page.rows.join(" "))
    }

    #[test]
    fn unknown_values_are_last_in_both_directions() {
        let ascending = ListQuery { sort: Sort::Value, ..ListQuery::default() };
        assert_eq!(names(&ascending), (5, "e a orders.retry c Orders".to_owned()));
        let descending = ListQuery { descending: true, ..ascending };
        assert_eq!(names(&descending), (5, "c a orders.retry e Orders".to_owned()));
    }

    #[test]
    fn largest_values_are_found_without_reading_all_idle_items() {
        let mut items: Vec<_> = (0..100).map(|position| (position, Some(0))).collect();
        (items[0].1, items[90].1, items[99].1) = (None, Some(1), Some(2));
        let query = ListQuery {
            sort: Sort::Value,
            descending: true,
            skip: 1,
            limit: Some(3),
            ..ListQuery::default()
        };
        let read = items.iter().inspect(|item| assert!(item.0 < 10));
        let busy = Some(items.iter().skip(89).collect());
        let page = query.page((read, 100), busy, |_| true, |item| Order::of(item.1), |item| item.0);
        assert_eq!((page.matched, page.rows), (100, vec![90, 1, 2]));
        let idle = (items.iter().take(90), 90);
        let page =
            query.page(idle, Some(vec![]), |_| true, |item| Order::of(item.1), |item| item.0);
        assert_eq!(page.rows, [2, 3, 4]);
    }

    #[test]
    fn pages_are_parts_of_the_matching_rows() {
        let query = ListQuery {
            search: " ORD ".to_owned(),
            sort: Sort::Value,
            limit: Some(1),
            skip: 1,
            ..ListQuery::default()
        };
        assert_eq!(names(&query), (2, "Orders".to_owned()));
        let query = ListQuery { skip: 1, limit: Some(2), ..ListQuery::default() };
        assert_eq!(names(&query), (5, "Orders c".to_owned()));
        let query = ListQuery { skip: 9, ..ListQuery::default() };
        assert_eq!(names(&query), (5, String::new()));
    }
}
