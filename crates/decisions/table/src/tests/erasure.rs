//! The search for rows to erase.

use super::*;
use crate::erasure::{Condition, Filter, FilterError};

/// The matching positions in the only file, and the number of possible rows.
fn search(table: &Table, conditions: &[Condition<'_>]) -> Result<(Vec<u64>, u64), FilterError> {
    let state = table.state();
    let filter = Filter::new(&state.columns, conditions)?;
    let found = filter.search(&table.stored(state.data_files()[0].0)).unwrap();
    Ok((found.positions, found.possible_rows))
}

fn column<'c>(path: &'c str, value: &'c str) -> Condition<'c> {
    Condition::Column { path, value }
}

#[test]
fn a_value_is_found_in_each_column_of_its_field() {
    let mut table = Table::new(TableMode::Append);
    table.add(&[
        r#"{"id":7,"ok":true}"#,
        r#"{"id":"7"}"#,
        r#"{"id":70}"#,
        r#"{"id":7,"ok":false}"#,
        "{id:7",
    ]);

    assert_eq!(search(&table, &[column("id", "7")]), Ok((vec![0, 1, 3], 1)));
    assert_eq!(search(&table, &[column("id", "7"), column("ok", "false")]), Ok((vec![3], 0)));
    assert_eq!(
        search(&table, &[Condition::Key("k"), column("_kafka_offset", "0"), column("ok", "true")]),
        Ok((vec![0], 0))
    );
    assert_eq!(search(&table, &[Condition::Key("other")]), Ok((vec![], 0)));
}

#[test]
fn the_entry_of_a_removed_file_has_none_of_its_values() {
    for partition_by in ["day", "identity(mail)"] {
        check_removal_of_the_only_file(partition_by);
    }
}

fn check_removal_of_the_only_file(partition_by: &str) {
    let mut table = Table::new(TableMode::Append);
    table.pointer.partition_by = partition_by.to_owned();
    table.add(&[r#"{"mail":"ann@example.com"}"#]);
    assert!(table.state().data_files()[0].0.partition.is_some());
    let before = table.store.clone();

    let state = table.state();
    let name = state.data_files()[0].0.name.clone();
    let mut changes = Changes::default();
    changes.removed.extend([name]);
    table.commit(state, changes, table.namer());

    let new_files: Vec<_> =
        table.store.iter().filter(|(name, _)| !before.contains_key(*name)).collect();
    assert!(!new_files.is_empty());
    for (name, bytes) in new_files {
        assert!(!String::from_utf8_lossy(bytes).contains("ann@"), "{name}");
    }
}

#[test]
fn a_number_finds_its_binary_keys_but_no_other_text() {
    let keys: [&[u8]; 4] = [&4711_i64.to_be_bytes(), &4711_i32.to_be_bytes(), b"4711", b"aaaa"];
    let mut table = Table::new(TableMode::Append);
    table.round(&keys.map(|key| Record { key: Some(key), ..Record::default() }), None);

    assert_eq!(search(&table, &[Condition::Key("4711")]), Ok((vec![0, 1, 2], 0)));
    assert_eq!(search(&table, &[Condition::Key("1633771873")]), Ok((vec![], 0)));
}

#[test]
fn other_rows_with_the_text_are_counted() {
    let mut table = Table::new(TableMode::Append);
    table.add(&[
        r#"{"mail":"ann"}"#,
        r#"{"mail":["ann"]}"#,
        r#"{"Mail":"ann"}"#,
        r#"{"mail":"bob"}"#,
    ]);
    assert_eq!(search(&table, &[column("mail", "ann")]), Ok((vec![0], 2)));
}

#[test]
fn nested_values_and_decimals_are_found() {
    let schema = r#"{"type":"record","name":"R","fields":[
        {"name":"sum","type":{"type":"bytes","logicalType":"decimal","precision":30,"scale":2}},
        {"name":"people","type":{"type":"array","items":
            {"type":"record","name":"P","fields":[{"name":"mail","type":"string"}]}}}]}"#;
    let mut table = Table::new(TableMode::Append);
    let values = [
        r#"{"sum":"-1.50","people":[{"mail":"ann"},{"mail":"bob"}]}"#,
        r#"{"sum":"1.50","people":[]}"#,
        r#"{"sum":"2.00","people":[{"mail":"bob"},{"mail":"cat"}]}"#,
    ];
    let values = values.map(|value| table.registry.encode(Format::Avro, schema, value));
    table.add(&values);

    for (path, value, rows) in [
        ("people.mail", "ann", vec![0]),
        ("people.mail", "bob", vec![0, 2]),
        ("people.mail", "cat", vec![2]),
        ("sum", "-1.5", vec![0]),
        ("sum", "2", vec![2]),
    ] {
        assert_eq!(search(&table, &[column(path, value)]), Ok((rows, 0)), "{path}={value}");
    }
    assert_eq!(
        search(&table, &[column("people", "ann")]),
        Err(FilterError::NoColumn("people".into()))
    );
    assert!(matches!(search(&table, &[column("sum", "ann")]), Err(FilterError::OtherType { .. })));
    assert_eq!(search(&table, &[]), Err(FilterError::Empty));
}
