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
use crate::records::load::LoadError;

/// The number of columns that a note names.
const NAMED_MAX: usize = 30;

/// What the cells of each column can be.
pub(super) struct Survey(Vec<SurveyedColumn>);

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
        Ok(Self(header.names.iter().enumerate().filter_map(column).collect()))
    }

    pub fn add(&mut self, row: &Row) {
        for column in &mut self.0 {
            let cell = row.cells.get(column.position).map_or("", |cell| cell.trim());
            if !cell.is_empty() {
                column.add(row.line, cell);
            }
        }
    }

    pub fn decide(mut self, options: &CsvOptions, delimiter: u8) -> Result<Columns, LoadError> {
        for column in &mut self.0 {
            let declared = column.field.and_then(|field| field.kind);
            if options.text_columns.contains(&column.name)
                || declared.is_some_and(|kind| kind != Kind::Number)
            {
                column.marks.clear();
            }
        }

        // A column with 1,5 shows what 1,234 means in another one.
        let shown: Vec<DecimalMark> =
            self.0.iter().filter_map(SurveyedColumn::shown_mark).collect();
        let common = shown.first().copied().filter(|first| shown.iter().all(|mark| mark == first));

        let mut columns = Vec::new();
        for column in self.0 {
            let mark = match options.decimal_mark {
                Some(mark) => Some(mark).filter(|mark| column.marks.contains(mark)),
                None => column.mark(common, delimiter)?,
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
            let mark = mark.or(options.decimal_mark).or(common).unwrap_or(DecimalMark::Point);
            let SurveyedColumn { position, name, field, .. } = column;
            columns.push(Column { position, name, field, kind, mark });
        }
        Ok(Columns(columns))
    }
}

impl SurveyedColumn {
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
        if let [(_, Some(with_point)), (_, Some(with_comma))] = &numbers
            && with_point != with_comma
        {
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
        delimiter: u8,
    ) -> Result<Option<DecimalMark>, LoadError> {
        match (&*self.marks, &self.ambiguous) {
            ([], _) => Ok(None),
            // Without a fraction, 192.168.100.200 is more likely an address than a number.
            ([DecimalMark::Comma], _) if self.shown_mark().is_none() && self.field.is_none() => {
                Ok(None)
            }
            ([mark], _) | ([mark, ..], None) => Ok(Some(*mark)),
            (_, Some(_)) if common.is_some() => Ok(common),
            // Programs write a decimal point, and spreadsheets with a decimal comma separate cells by semicolons.
            (_, Some(_)) if delimiter != b';' && !self.seen_marks.contains(&DecimalMark::Comma) => {
                Ok(Some(DecimalMark::Point))
            }
            (_, Some((line, cell))) => {
                let cause =
                    format!("{cell} in the column {} can have a fraction or thousands", self.name);
                let help = "Add `--decimal-mark point` or `--decimal-mark comma`, or `--text COLUMN` if it is no number.";
                Err(LoadError::at(*line, cause).help(help))
            }
        }
    }
}

fn boolean(cell: &str) -> Option<&'static str> {
    ["true", "false"].into_iter().find(|word| cell.trim().eq_ignore_ascii_case(word))
}

/// The columns with their types.
pub(super) struct Columns(Vec<Column>);

struct Column {
    position: usize,
    name: String,
    field: Option<Field>,
    kind: Kind,
    mark: DecimalMark,
}

impl Columns {
    pub fn object(&self, row: &Row) -> String {
        let mut object = String::from("{");
        for column in &self.0 {
            let cell = row.cells.get(column.position).map_or("", String::as_str);
            let Some(value) = column.value(cell) else { continue };
            if object.len() > 1 {
                object.push(',');
            }
            write_string(&mut object, &column.name);
            object.push(':');
            object.push_str(&value);
        }
        object + "}"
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
            self.0.iter().take(NAMED_MAX).map(|Column { name, kind, mark, .. }| match kind {
                Kind::Text => format!("{name} (text)"),
                Kind::Number if *mark == DecimalMark::Comma => {
                    format!("{name} (number with a decimal {mark})")
                }
                Kind::Number => format!("{name} (number)"),
                Kind::Boolean => format!("{name} (boolean)"),
                Kind::Json => format!("{name} (JSON)"),
            });
        write!(f, "Columns: {}", described.collect::<Vec<_>>().join(", "))?;
        match self.0.len().saturating_sub(NAMED_MAX) {
            0 => f.write_str("."),
            more => write!(f, ", and {more} more."),
        }
    }
}
