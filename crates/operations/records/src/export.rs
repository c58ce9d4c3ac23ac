//! Records as CSV, with a column for each field of their JSON values. They are added twice: first to find the columns.
//!
//! **Invariant:** no text of a record begins a formula in a spreadsheet, whichever separator that assumes.

use std::collections::HashMap;

use base64::{Engine as _, engine::general_purpose::STANDARD};
use chronik_client::ConsumedRecord;
use chronik_schema::json::{self, Comments, Json, Value};

/// Limit of the columns for fields.
const FIELDS_MAX: usize = 1_000;
/// The start of the names of the other columns, as in tables.
const OWN_PREFIX: &str = "_kafka_";
/// The columns that each file has, in this order. That of the topic can precede them.
const FIRST_COLUMNS: [&str; 4] = ["partition", "offset", "timestamp", "key"];
/// The column for values that are no objects.
pub(crate) const VALUE_COLUMN: &str = "_kafka_value";
/// The characters with which a formula can begin, also in their full-width forms.
const FORMULA_STARTS: [char; 8] = ['=', '+', '-', '@', '＝', '＋', '－', '＠'];

/// The columns of a file.
#[derive(Debug, Default)]
pub struct CsvColumns {
    has_topic: bool,
    fields: Vec<String>,
    positions: HashMap<String, usize>,
    has_headers: bool,
    /// Whether a value is not an object, or has a field without a column.
    has_value: bool,
}

impl CsvColumns {
    /// Begins the first pass.
    #[must_use]
    pub fn new(has_topic: bool) -> Self {
        Self { has_topic, ..Self::default() }
    }

    /// Adds the columns that a record needs.
    pub fn survey(&mut self, consumed: &ConsumedRecord) {
        self.has_headers |= !consumed.record.headers.is_empty();
        let Some(value) = &consumed.record.value else { return };
        let Some(fields) = fields_of(value) else {
            self.has_value = true;
            return;
        };

        for (name, _) in fields {
            if self.positions.contains_key(&name) {
                continue;
            }
            if self.fields.len() == FIELDS_MAX || is_own_column(&name) {
                self.has_value = true;
                continue;
            }
            self.positions.insert(name.clone(), self.fields.len());
            self.fields.push(name);
        }
    }

    /// The line with the names.
    #[must_use]
    pub fn header(&self) -> String {
        let own = |name: &str| format!("{OWN_PREFIX}{name}");
        let mut cells = Vec::from_iter(self.has_topic.then(|| own("topic")));
        cells.extend(FIRST_COLUMNS.map(own));
        cells.extend(self.fields.iter().map(|name| text_cell(name)));
        cells.extend(self.has_value.then(|| VALUE_COLUMN.to_owned()));
        cells.extend(self.has_headers.then(|| own("headers")));
        cells.join(",") + "\r\n"
    }

    /// The line of a record. `time` is its timestamp as text.
    #[must_use]
    pub fn row(&self, consumed: &ConsumedRecord, time: &str) -> String {
        let ConsumedRecord { partition, offset, record, .. } = consumed;
        let mut cells = Vec::from_iter(self.has_topic.then(|| text_cell(&partition.topic)));
        cells.extend([partition.partition.to_string(), offset.to_string(), text_cell(time)]);
        cells.push(text_cell(&text_of(record.key.as_deref())));

        let fields = record.value.as_deref().and_then(fields_of);
        let mut is_whole = fields.is_some();
        let mut field_cells = vec![String::new(); self.fields.len()];
        for (name, field) in fields.unwrap_or_default() {
            match self.positions.get(&name).and_then(|position| field_cells.get_mut(*position)) {
                Some(cell) => *cell = json_cell(&field),
                None => is_whole = false,
            }
        }
        cells.append(&mut field_cells);

        if self.has_value {
            cells.push(text_cell(&text_of(record.value.as_deref().filter(|_| !is_whole))));
        }
        if self.has_headers {
            let pairs = record.headers.iter().map(|header| {
                format!("{}={}", text_of(Some(&header.key)), text_of(header.value.as_deref()))
            });
            cells.push(text_cell(&pairs.collect::<Vec<_>>().join(",")));
        }
        cells.join(",") + "\r\n"
    }
}

/// Whether these are the cells of the header of an export.
pub(crate) fn is_header(cells: &[String]) -> bool {
    let own = cells.iter().map(|cell| cell.strip_prefix(OWN_PREFIX));
    let own = own.skip_while(|name| *name == Some("topic"));
    own.take(FIRST_COLUMNS.len()).eq(FIRST_COLUMNS.map(Some))
}

/// Refuses a key from the JSON of a row, if it is the text that an export has in place of binary bytes.
///
/// # Errors
/// The cause and the remedy.
pub fn check_key(row: &[u8], key: &[u8]) -> Result<(), String> {
    if !key.starts_with(b"base64:") {
        return Ok(());
    }
    let is_key_column = |(name, field): &(String, Json)| {
        name.strip_prefix(OWN_PREFIX) == Some("key")
            && matches!(&field.value, Value::String(text) if text.as_bytes() == key)
    };
    if !fields_of(row).unwrap_or_default().iter().any(is_key_column) {
        return Ok(());
    }
    Err("the exported key is binary; export and load the records with `--key-format hex`"
        .to_owned())
}

/// Whether a column has no field of the values.
pub(crate) fn is_own_column(name: &str) -> bool {
    name.starts_with(OWN_PREFIX)
}

fn fields_of(value: &[u8]) -> Option<Vec<(String, Json)>> {
    match json::parse(str::from_utf8(value).ok()?, Comments::Rejected).ok()?.value {
        Value::Object(fields) => Some(fields),
        _ => None,
    }
}

fn text_of(bytes: Option<&[u8]>) -> String {
    let bytes = bytes.unwrap_or_default();
    // The numbers of Kafka's serializers are often valid UTF-8, but no reader of CSV accepts their NUL bytes.
    let text = str::from_utf8(bytes).ok().filter(|text| !text.contains('\0'));
    text.map_or_else(|| format!("base64:{}", STANDARD.encode(bytes)), str::to_owned)
}

fn json_cell(field: &Json) -> String {
    match &field.value {
        Value::Null => String::new(),
        Value::Number(digits) => digits.clone(),
        // As PostgreSQL does, so that a load can tell it from null.
        Value::String(text) if text.is_empty() => "\"\"".to_owned(),
        Value::String(text) => text_cell(text),
        Value::Bool(_) | Value::Array(_) | Value::Object(_) => text_cell(&field.to_string()),
    }
}

/// The positions at which a spreadsheet could begin a formula, or apostrophes before one.
///
/// A spreadsheet that expects semicolons ignores the quotes of a cell after a comma. So a cell can also begin inside the text.
fn formula_positions(text: &str) -> impl Iterator<Item = usize> {
    let mut can_begin_cell = true;
    text.char_indices().filter_map(move |(position, character)| {
        let rest = text.get(position..).filter(|_| can_begin_cell).unwrap_or_default();
        let is_formula = rest.trim_start_matches('\'').starts_with(FORMULA_STARTS);

        let is_skipped = character.is_whitespace() || character.is_control() || character == '"';
        can_begin_cell =
            matches!(character, ';' | '\t' | '\r' | '\n') || can_begin_cell && is_skipped;
        is_formula.then_some(position)
    })
}

/// The text from which [`text_cell`] has made this content of a cell.
pub(crate) fn original_text(cell: &str) -> String {
    let mut added = formula_positions(cell).peekable();
    let kept = cell
        .char_indices()
        .filter(|(position, character)| added.next_if_eq(position).is_none() || *character != '\'');
    kept.map(|(_, character)| character).collect()
}

/// A cell with an apostrophe before each possible formula. Text that has one there gets another, so that a load can remove it.
fn text_cell(text: &str) -> String {
    let mut formulas = formula_positions(text).peekable();
    let mut safe = String::with_capacity(text.len());
    for (position, character) in text.char_indices() {
        if formulas.next_if_eq(&position).is_some() {
            safe.push('\'');
        }
        safe.push(character);
    }

    match safe.contains([',', ';', '"', '\t', '\r', '\n']) {
        true => format!("\"{}\"", safe.replace('"', "\"\"")),
        false => safe,
    }
}

#[cfg(test)]
mod tests {
    use chronik_client::{PartitionName, Record};

    use super::*;

    #[test]
    fn text_cannot_begin_a_formula() {
        for (text, cell) in [
            ("=1+1", "'=1+1"),
            (" @SUM(A1)", " '@SUM(A1)"),
            ("a-b", "a-b"),
            ("x;=1+1", "\"x;'=1+1\""),
            ("x\n\"+1", "\"x\n\"\"'+1\""),
            ("＝1", "'＝1"),
            ("'=1", "''=1"),
            ("'a", "'a"),
        ] {
            assert_eq!(text_cell(text), cell);
            let content = cell.trim_matches('"').replace("\"\"", "\"");
            assert_eq!(original_text(&content), text);
        }
    }

    #[test]
    fn fields_become_columns_and_other_values_stay_whole() {
        let record = |value: &'static [u8]| ConsumedRecord {
            partition: PartitionName::new("t", 1),
            offset: 2,
            record: Record { value: Some(value.into()), ..Record::default() },
            is_transactional: false,
        };
        let records =
            [br#"{"id":-9007199254740993,"=a":[1,2]}"#, &br#"{"_kafka_key":1}"#[..], b"\xff"]
                .map(record);
        let mut columns = CsvColumns::new(false);
        records.iter().for_each(|record| columns.survey(record));

        assert!(columns.header().ends_with("_kafka_key,id,'=a,_kafka_value\r\n"));
        let expected = [
            "1,2,now,,-9007199254740993,\"[1,2]\",\r\n",
            "1,2,now,,,,\"{\"\"_kafka_key\"\":1}\"\r\n",
            "1,2,now,,,,base64:/w==\r\n",
        ];
        assert_eq!(records.map(|record| columns.row(&record, "now")), expected);
    }
}
