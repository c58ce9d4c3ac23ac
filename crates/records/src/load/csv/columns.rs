//! The types of the columns, and the JSON object of a row.

use std::fmt;

use chronik_schema::json::{compact, write_string};

use super::{
    CsvOptions,
    header::Header,
    number::{self, DecimalMark},
    rows::Row,
    schema_fields::{Field, Kind},
};
use crate::load::LoadError;

/// The number of columns that a note names.
const NAMED_MAX: usize = 30;
/// The labels that spreadsheets give to a last row with sums, in lower case.
const TOTAL_LABELS: [&str; 9] = [
    "total",
    "totals",
    "grand total",
    "sum",
    "summe",
    "gesamt",
    "gesamtergebnis",
    "totale",
    "totaal",
];

/// What the cells of each column can be.
pub(super) struct Survey {
    columns: Vec<SurveyedColumn>,
    /// The line and the first cell of the latest row, if that looks like the label of sums.
    total: Option<(u64, String)>,
}

struct SurveyedColumn {
    position: usize,
    name: String,
    /// From the schema, or from the user.
    field: Option<Field>,
    has_values: bool,
    is_boolean: bool,
    /// The marks with which each cell is a number.
    marks: Vec<DecimalMark>,
    /// The marks that the cells contain.
    seen_marks: Vec<DecimalMark>,
    /// The line and the text of the first cell whose number depends on the mark.
    ambiguous: Option<(u64, String)>,
}

impl Survey {
    pub fn new(header: &Header, options: &CsvOptions) -> Result<Self, LoadError> {
        let names: Vec<&str> = header.names.iter().flatten().map(String::as_str).collect();
        if let Some(other) =
            options.text_columns.iter().find(|name| !names.contains(&name.as_str()))
        {
            let help = format!("The columns are {}.", names.join(", "));
            return Err(
                LoadError::at(header.line, format!("the header has no column {other}")).help(help)
            );
        }

        let column = |(position, name): (usize, &Option<String>)| {
            let name = name.clone()?;
            Some(SurveyedColumn {
                position,
                field: options.fields.0.get(&name).copied(),
                name,
                has_values: false,
                is_boolean: true,
                marks: Vec::from(DecimalMark::ALL),
                seen_marks: Vec::new(),
                ambiguous: None,
            })
        };
        Ok(Self {
            columns: header.names.iter().enumerate().filter_map(column).collect(),
            total: None,
        })
    }

    pub fn add(&mut self, row: &Row) {
        self.total = self.columns.first().and_then(|first| {
            let cell = row.cells.get(first.position)?.trim();
            first.can_label_total(cell).then(|| (row.line, cell.to_owned()))
        });

        for column in &mut self.columns {
            let cell = row.cells.get(column.position).map_or("", |cell| cell.trim());
            if !cell.is_empty() {
                column.add(row.line, cell);
            }
        }
    }

    /// Refuses a row with sums after the last row was added. As a record, it would count each amount twice.
    pub fn refuse_total(&self, options: &CsvOptions) -> Result<(), LoadError> {
        let ([first, _, ..], Some((line, label))) = (&*self.columns, &self.total) else {
            return Ok(());
        };
        if options.text_columns.contains(&first.name) {
            return Ok(());
        }
        let help = format!(
            "Remove the row. If it is a record, add `--text` for the column {}.",
            first.name
        );
        Err(LoadError::at(
            *line,
            format!("the last row begins with {label}, so it looks like a total"),
        )
        .help(help))
    }

    pub fn decide(mut self, options: &CsvOptions, delimiter: u8) -> Result<Columns, LoadError> {
        for column in &mut self.columns {
            let declared = column.field.and_then(|field| field.kind);
            if options.text_columns.contains(&column.name)
                || declared.is_some_and(|kind| kind != Kind::Number)
            {
                column.marks.clear();
            }
        }

        // A column with 1,5 shows what 1,234 means in another one.
        let shown: Vec<DecimalMark> =
            self.columns.iter().filter_map(SurveyedColumn::shown_mark).collect();
        let common = shown.first().copied().filter(|first| shown.iter().all(|mark| mark == first));
        // Between commas, such a cell can also be a list.
        let common = common.filter(|mark| *mark == DecimalMark::Point || delimiter != b',');
        // Programs write a decimal point, and most spreadsheets with a decimal comma use another separator.
        let implies_point = delimiter == b',' && !shown.contains(&DecimalMark::Comma);

        let mut columns = Vec::new();
        for column in self.columns {
            let mark = match options.decimal_mark {
                Some(mark) => Some(mark).filter(|mark| column.marks.contains(mark)),
                None => column.mark(common, implies_point)?,
            };
            let kind = match column.field.and_then(|field| field.kind) {
                Some(declared) => declared,
                None if !column.has_values || options.text_columns.contains(&column.name) => {
                    Kind::Text
                }
                None if column.is_boolean => Kind::Boolean,
                None if mark.is_some() => Kind::Number,
                None => Kind::Text,
            };
            let is_mark_guessed = options.decimal_mark.or(column.shown_mark()).or(common).is_none()
                && column.marks.len() > 1;
            let mark = match column.marks.len() {
                1 => options.decimal_mark.or(mark).or(common),
                _ => options.decimal_mark.or(common),
            };
            let mark = mark.unwrap_or(DecimalMark::Point);
            let SurveyedColumn { position, name, field, .. } = column;
            columns.push(Column { position, name, field, kind, mark, is_mark_guessed });
        }
        Ok(Columns { columns, implies_point })
    }
}

impl SurveyedColumn {
    /// Whether a cell is such a label, or the first word below numbers.
    fn can_label_total(&self, cell: &str) -> bool {
        let is_known =
            TOTAL_LABELS.iter().any(|label| cell.trim_end_matches(':').eq_ignore_ascii_case(label));
        let has_only_numbers = self.has_values && !self.marks.is_empty() && self.field.is_none();
        let is_word = cell.contains(char::is_alphabetic) && !cell.contains(char::is_numeric);
        is_known || has_only_numbers && is_word
    }

    fn add(&mut self, line: u64, cell: &str) {
        self.has_values = true;
        self.is_boolean &= boolean(cell).is_some();
        if self.marks.is_empty() {
            return;
        }

        let numbers = DecimalMark::ALL.map(|mark| (mark, number::parse(cell, mark)));
        for (mark, number) in &numbers {
            if number.is_none() {
                self.marks.retain(|possible| possible != mark);
            }
            if cell.contains(mark.character()) && !self.seen_marks.contains(mark) {
                self.seen_marks.push(*mark);
            }
        }
        if number::is_ambiguous(cell) {
            self.ambiguous.get_or_insert_with(|| (line, cell.to_owned()));
        }
    }

    /// The only mark that fits, if the cells contain it.
    fn shown_mark(&self) -> Option<DecimalMark> {
        match *self.marks {
            [mark] if self.seen_marks.contains(&mark) => Some(mark),
            _ => None,
        }
    }

    /// The mark with which the cells are numbers; `None` if they are none. `common` is the one that other columns show.
    fn mark(
        &self,
        common: Option<DecimalMark>,
        implies_point: bool,
    ) -> Result<Option<DecimalMark>, LoadError> {
        match (&*self.marks, &self.ambiguous) {
            ([], _) => Ok(None),
            // Without a fraction, 192.168.100.200 is more likely an address than a number.
            ([DecimalMark::Comma], _) if self.shown_mark().is_none() && self.field.is_none() => {
                Ok(None)
            }
            ([mark], _) | ([mark, ..], None) => Ok(Some(*mark)),
            (_, Some(_)) if common.is_some() => Ok(common),
            (_, Some(_)) if implies_point && !self.seen_marks.contains(&DecimalMark::Comma) => {
                Ok(Some(DecimalMark::Point))
            }
            (_, Some((line, cell))) => Err(ambiguity(*line, cell, &self.name)),
        }
    }
}

fn ambiguity(line: u64, cell: &str, column: &str) -> LoadError {
    LoadError::at(line, format!("{cell} in the column {column} can have a fraction or thousands"))
        .help("Add `--decimal-mark point` or `--decimal-mark comma`, or `--text COLUMN` if it is no number.")
}

fn boolean(cell: &str) -> Option<&'static str> {
    ["true", "false"].into_iter().find(|word| cell.trim().eq_ignore_ascii_case(word))
}

/// The columns with their types.
pub(super) struct Columns {
    columns: Vec<Column>,
    /// Whether `1.250` has a fraction, unless its column shows otherwise.
    implies_point: bool,
}

struct Column {
    position: usize,
    name: String,
    field: Option<Field>,
    kind: Kind,
    mark: DecimalMark,
    /// Whether no surveyed cell has shown the mark. The later rows of a pipe can need it.
    is_mark_guessed: bool,
}

impl Columns {
    pub fn object(&self, row: &Row) -> Result<String, LoadError> {
        let mut object = String::from("{");
        for column in &self.columns {
            let cell = row.cells.get(column.position).map_or("", String::as_str);
            let needs_mark = column.kind == Kind::Number && column.is_mark_guessed;
            if needs_mark
                && (cell.contains(',') || !self.implies_point)
                && number::is_ambiguous(cell)
            {
                return Err(ambiguity(row.line, cell, &column.name));
            }

            let Some(value) = column.value(cell) else { continue };
            if object.len() > 1 {
                object.push(',');
            }
            write_string(&mut object, &column.name);
            object.push(':');
            object.push_str(&value);
        }
        Ok(object + "}")
    }
}

impl Column {
    /// The JSON of a cell; `None` if the default of the schema applies.
    fn value(&self, cell: &str) -> Option<String> {
        let is_empty =
            if self.kind == Kind::Text { cell.is_empty() } else { cell.trim().is_empty() };
        match self.field {
            None if is_empty => return Some("null".to_owned()),
            Some(field) if is_empty && !(field.is_required && self.kind == Kind::Text) => {
                return None;
            }
            _ => {}
        }

        let typed = match self.kind {
            Kind::Text => None,
            Kind::Number => number::parse(cell, self.mark),
            Kind::Boolean => boolean(cell).map(str::to_owned),
            Kind::Json => compact(cell.as_bytes()),
        };
        // A cell of another type stays text. A schema then refuses it, with its line and its field.
        Some(typed.unwrap_or_else(|| {
            let mut text = String::new();
            write_string(&mut text, cell);
            text
        }))
    }
}

impl fmt::Display for Columns {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let described =
            self.columns.iter().take(NAMED_MAX).map(|Column { name, kind, mark, .. }| match kind {
                Kind::Text => format!("{name} (text)"),
                Kind::Number if *mark == DecimalMark::Comma => {
                    format!("{name} (number with a decimal {mark})")
                }
                Kind::Number => format!("{name} (number)"),
                Kind::Boolean => format!("{name} (boolean)"),
                Kind::Json => format!("{name} (JSON)"),
            });
        write!(f, "Columns: {}", described.collect::<Vec<_>>().join(", "))?;
        match self.columns.len().saturating_sub(NAMED_MAX) {
            0 => f.write_str("."),
            more => write!(f, ", and {more} more."),
        }
    }
}
