//! Columns and arguments of settings.

pub(crate) use chronik_admin::settings::{Setting, Target, alter, describe_one, look_up};

use crate::{
    columns::{Align, Cell, Column},
    style,
    units::plain_setting,
};

pub(crate) const COLUMNS: &[Column<Setting>] = &[
    Column { title: "KEY", align: Align::Left, cell: |setting| setting.key.as_str().into() },
    Column { title: "VALUE", align: Align::Left, cell: |setting| value(setting.value.as_deref()) },
    Column {
        title: "DEFAULT",
        align: Align::Left,
        cell: |setting| value(setting.default.as_deref()),
    },
    Column {
        title: "SOURCE",
        align: Align::Left,
        cell: |setting| match (setting.source, setting.without_effect()) {
            (source, Some(reason)) => {
                Cell::new(format!("{source}; without effect, because {reason}"), style::QUIET)
            }
            ("default", None) => Cell::new("default", style::QUIET),
            (source, None) => source.into(),
        },
    },
];

/// An empty value differs from an unknown one.
fn value(value: Option<&str>) -> Cell {
    Cell::known(value.map(|value| if value.is_empty() { "\"\"" } else { value }))
}

/// Parses `KEY=VALUE`.
pub(crate) fn parse_assignment(text: &str) -> Result<(String, String), String> {
    let (key, value) = text.split_once('=').ok_or("expected KEY=VALUE")?;
    Ok((key.trim().to_owned(), value.trim().to_owned()))
}

/// Parses `KEY=VALUE` of a configuration, whose value can have a unit.
pub(crate) fn parse_setting(text: &str) -> Result<(String, String), String> {
    let (key, value) = parse_assignment(text)?;
    let value = plain_setting(&key, &value)?;
    Ok((key, value))
}
