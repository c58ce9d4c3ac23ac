//! Rows as text.

use super::*;

#[test]
fn the_first_rows_are_exact_and_omit_deleted_ones() {
    let mut table = Table::new(TableMode::Append);
    let long = format!(r#"{{"note":"{}"}}"#, "é".repeat(300));
    table.add(&[
        r#"{"id":1}"#,
        r#"{"id":9007199254740993,"total":-12345678901234567890123,"items":[{"sku":"a"},null],"empty":{}}"#,
        &long,
        r#"{"id":4}"#,
    ]);
    let state = table.state();
    let stored = table.stored(state.data_files()[0].0);

    let rows = stored.cells(&stored.first_live_rows(&[0], 2).unwrap()).unwrap();
    let cell = |row: usize, column: &str| {
        rows[row].iter().find(|(name, _)| name == column).map(|(_, text)| text.as_str())
    };
    assert_eq!(rows.len(), 2);
    assert_eq!(cell(0, "id"), Some("9007199254740993"));
    assert_eq!(cell(0, "total"), Some("-12345678901234567890123"));
    assert_eq!(cell(0, "items"), Some(r#"[{"sku":"a"},null]"#));
    assert_eq!(cell(0, "_kafka_key"), Some("k"));
    assert_eq!(cell(1, "id"), None);
    assert_eq!(cell(1, "note").unwrap().chars().count(), 201);
    assert!(stored.first_live_rows(&[0, 1, 2, 3], 2).is_none());
}
