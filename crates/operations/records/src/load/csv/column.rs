//! One column of a file: its type so far, and the JSON of its cells.

use chronik_admin::command_line::quote;
use chronik_schema::{
    fields::{Field, FieldKind, TimeField, TimeUnit},
    json,
};

use super::{
    cell,
    evidence::{Evidence, Reading},
    key_cell::KeySource,
    number::DecimalMark,
    rows::Row,
    time::{TimeError, TimeFormat, TimeRules},
    watch::FieldWatch,
};
use crate::load::LoadError;

pub(super) struct Column {
    pub position: usize,
    pub name: String,
    pub field: Option<Field>,
    pub key_source: KeySource,
    pub is_skipped: bool,
    pub times: TimeRules,
    /// `None` if its cells decide nothing.
    pub evidence: Option<Evidence>,
    /// The line and the text of the first cell whose number depends on the decimal mark.
    pub ambiguous: Option<(u64, String)>,
    pub reading: Reading,
    /// Whether a record has a value with that reading.
    pub is_settled: bool,
    pub has_warned: bool,
    pub has_warned_of_thousands: bool,
    pub watch: FieldWatch,
}

impl Column {
    pub fn cell<'r>(&self, row: &'r Row) -> &'r str {
        row.cells.get(self.position).map_or("", String::as_str)
    }

    /// The evidence with the cell of this row, if that adds any.
    pub fn evidence_after(&self, row: &Row) -> Option<Evidence> {
        let before = self.evidence?;
        let cell = Some(self.cell(row).trim()).filter(|cell| !cell.is_empty())?;
        Some(before.with(cell)).filter(|after| *after != before)
    }

    pub fn accept(&mut self, evidence: Evidence, row: &Row) {
        if evidence.is_ambiguous && self.ambiguous.is_none() {
            self.ambiguous = Some((row.line, self.cell(row).trim().to_owned()));
            // No record has such a number yet, so the mark can still change.
            self.is_settled &= !matches!(self.reading, Reading::Number(_));
        }
        self.evidence = Some(evidence);
    }

    /// Changes the reading, as far as the records so far allow.
    pub fn adopt(&mut self, reading: Reading) -> Result<(), LoadError> {
        match (self.reading, reading) {
            _ if !self.is_settled => self.reading = reading,
            (Reading::Number(old), Reading::Number(new)) if old != new && !self.is_skipped => {
                if self.ambiguous.is_some() {
                    return Err(self.ambiguity());
                }
                self.reading = reading;
            }
            _ => {}
        }
        Ok(())
    }

    pub fn ambiguity(&self) -> LoadError {
        let (line, cell) = self.ambiguous.clone().unwrap_or_default();
        let cause = format!("{cell} in the column {} can have a fraction or thousands", self.name);
        LoadError::at(line, cause)
            .help("Add `--decimal-mark point` or `--decimal-mark comma`, or `--text COLUMN` if it is no number.")
    }

    /// The warning for a column that can be numbers or lists; only once.
    pub fn doubt(&mut self) -> Option<String> {
        let Reading::Doubtful(mark) = self.reading else { return None };
        self.warn_once(|name| {
            format!(
                "the column {name} stays text, because its cells can be numbers or lists. \
                 `--decimal-mark {mark}` makes them numbers, and `--text {}` omits this warning.",
                quote(name)
            )
        })
    }

    /// The warning for `80,443` if only other columns say what it is; only once.
    pub fn thousands_warning(&mut self) -> Option<String> {
        let (line, cell) = self.ambiguous.as_ref().filter(|_| !self.is_skipped)?;
        // A pipe must still warn if a later cell of the column is text.
        if std::mem::replace(&mut self.has_warned_of_thousands, true) {
            return None;
        }
        Some(format!(
            "line {line}: the comma of {cell} in the column {} separates thousands, because other columns have \
             a decimal point. `--text {}` keeps a list, and `--decimal-mark point` omits this warning.",
            self.name,
            quote(&self.name)
        ))
    }

    /// The warning for text below the numbers or booleans of a pipe; only once.
    pub fn late_text(&mut self, row: &Row) -> Result<Option<String>, LoadError> {
        let cell = self.cell(row).trim();
        // Such a cell would be converted like the earlier ones, although the file would leave it as it is.
        if !cell::guessed(cell, self.reading).starts_with('"') {
            let cause = format!("{cell} in the column {} can be a number or a list", self.name);
            return Err(
                LoadError::at(row.line, cause).help("Add `--decimal-mark`, or `--text COLUMN`.")
            );
        }

        let earlier = self.type_name();
        Ok(self.warn_once(|name| {
            format!(
                "line {}: {cell} in the column {name} stays text, but the earlier rows have the type {earlier}. \
                 `--text {}` makes the whole column text, and `--file` reads all rows first.",
                row.line,
                quote(name)
            )
        }))
    }

    fn warn_once(&mut self, text: impl FnOnce(&str) -> String) -> Option<String> {
        let has_warned = std::mem::replace(&mut self.has_warned, true);
        (!has_warned && !self.is_skipped).then(|| text(&self.name))
    }

    /// The JSON of its cell; `None` if the default of the schema applies.
    pub fn value(&self, row: &Row, is_exported: bool) -> Result<Option<String>, LoadError> {
        let text = self.cell(row);
        // Only an export is known to quote empty text, and not null. It has no word for null either.
        let is_text = || text == cell::DATABASE_NULL || row.quoted_empty.contains(&self.position);
        match &self.field {
            Some(_) if is_exported && is_text() => Ok(Some(cell::string(text))),
            Some(field) => cell::declared(text, field, self.reading, &self.times)
                .map_err(|error| self.time_error(row, error)),
            None => Ok(Some(cell::guessed(text, self.reading))),
        }
    }

    /// The JSON of its cell as the source of a key, if that is not its value.
    pub fn key_value(&self, row: &Row) -> Result<Option<String>, LoadError> {
        let converted = self.key_source.convert(self.cell(row), self.field.as_ref(), &self.times);
        converted.map_err(|error| self.time_error(row, error))
    }

    /// Whether its field has several types, and its cell is a number, a boolean or null. Text has the same cell in an export.
    pub fn has_untyped_word(&self, row: &Row) -> bool {
        let has_several_types = self
            .field
            .as_ref()
            .is_some_and(|field| matches!(field.kind, FieldKind::Any | FieldKind::Nested));
        has_several_types
            && json::compact(self.cell(row).as_bytes())
                .is_some_and(|json| !json.starts_with(['{', '[']))
    }

    fn time_error(&self, row: &Row, error: TimeError) -> LoadError {
        let at = |cause: &str| {
            LoadError::at(
                row.line,
                format!("{} in the column {} {cause}", self.cell(row).trim(), self.name),
            )
        };
        let option =
            |format: &str| format!("`--time-format {}`", quote(&format!("{}={format}", self.name)));

        match error {
            TimeError::Invalid(cause) => at(cause),
            TimeError::NoZone => at("has no zone, which its field needs")
                .help("Add `--time-zone UTC`, or another zone such as Europe/Berlin or +01:00."),
            TimeError::UnknownNumber(readings) => {
                let mut help = String::new();
                for (format, time) in readings {
                    help += &format!("With {}, it is {time}. ", option(format.name()));
                }
                let unit = self.time_field().map_or(TimeUnit::Days, |field| field.unit);
                help += &format!(
                    "{} takes it in the unit of the field.",
                    option(TimeFormat::of_unit(unit).name())
                );
                at("is a number that can stand for several times").help(help)
            }
        }
    }

    pub fn time_field(&self) -> Option<TimeField> {
        let mut fields = self.field.iter().chain(self.key_source.field());
        fields.find_map(
            |field| if let FieldKind::Time(time) = field.kind { Some(time) } else { None },
        )
    }

    pub fn type_name(&self) -> &'static str {
        match (self.field.as_ref().map(|field| field.kind), self.reading) {
            (Some(FieldKind::Boolean), _) | (_, Reading::Boolean) => "boolean",
            (Some(FieldKind::Nested), _) => "JSON",
            (Some(FieldKind::Time(TimeField { unit: TimeUnit::Days, .. })), _) => "date",
            (Some(FieldKind::Time(_)), _) => "timestamp",
            (_, Reading::Number(DecimalMark::Comma)) => "number with a decimal comma",
            (_, Reading::Number(DecimalMark::Point)) => "number",
            (_, Reading::Text | Reading::Doubtful(_)) => "text",
        }
    }
}
