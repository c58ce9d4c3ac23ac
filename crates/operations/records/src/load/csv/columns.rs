//! The columns of a file with their types, and the JSON object of a row.

use std::collections::BTreeMap;

use chronik_admin::command_line::quote;
use chronik_registry_client::Encoder;
use chronik_schema::{
    fields::{Field, FieldKind},
    json::write_string,
};

use super::{
    CsvOptions,
    column::Column,
    evidence::{Ambiguous, Convention, Evidence, Reading},
    key_cell::KeySource,
    number::DecimalMark,
    rows::Row,
    table::Table,
    time::{self, TimeRules},
    watch::{EscapeWatch, FieldWatch},
};
use crate::{
    export,
    load::{Entry, LoadError},
};

/// The number of columns that a note names.
const NAMED_MAX: usize = 30;
const EXACT_COPY_HELP: &str =
    "`chronik consume --json` and `chronik produce --json` copy each record exactly.";

/// The columns that have a name.
pub(super) struct Columns {
    all: Vec<Column>,
    delimiter: u8,
    named_mark: Option<DecimalMark>,
    schema: Option<Encoder>,
    /// Whether the rows are records that `consume` has exported, for a schema.
    restores_export: bool,
    escapes: EscapeWatch,
    /// The warnings of the surveyed rows, until the types are decided.
    warnings: Vec<String>,
}

impl Columns {
    pub fn new(table: &Table<'_>, options: &CsvOptions) -> Result<Self, LoadError> {
        check_names(table, options)?;
        let declared = options.schema.iter().flat_map(Encoder::fields);
        let mut fields = BTreeMap::from_iter(declared.map(|field| (field.name.clone(), field)));
        let key_fields = options.key_schema.as_ref().map(Encoder::fields);
        let restores_export = table.header.is_of_export && options.schema.is_some();

        let mut all = Vec::new();
        for (position, name) in table.header.columns() {
            let field = fields.remove(name);
            let is_envelope = restores_export && field.is_none() && export::is_own_column(name);
            let is_skipped = is_envelope || options.skipped_columns.iter().any(|one| one == name);
            let field = field.filter(|_| !is_skipped);

            let is_text = is_envelope || options.text_columns.iter().any(|one| one == name);
            let evidence = match field.as_ref().map(|field| field.kind) {
                Some(FieldKind::Integer | FieldKind::Number) => Some(Evidence::new(true)),
                None | Some(FieldKind::Any) if !is_text => Some(Evidence::new(false)),
                _ => None,
            };
            all.push(Column {
                position,
                name: name.to_owned(),
                field,
                key_source: KeySource::new(name, key_fields.as_deref()),
                is_skipped,
                times: TimeRules::default(),
                evidence,
                ambiguous: None,
                reading: Reading::Text,
                is_settled: false,
                has_warned: false,
                has_warned_of_thousands: false,
                watch: FieldWatch::default(),
            });
        }

        if all.iter().all(|column| column.is_skipped) && !all.is_empty() {
            return Err(LoadError::at(table.header.line, "no column is left for the values"));
        }
        set_time_rules(&mut all, options)?;
        Ok(Self {
            all,
            delimiter: table.dialect.delimiter,
            // An export has the numbers of JSON.
            named_mark: options.decimal_mark.or(restores_export.then_some(DecimalMark::Point)),
            schema: options.schema.clone(),
            restores_export,
            escapes: EscapeWatch::default(),
            warnings: Vec::new(),
        })
    }

    /// Takes a row before the types are decided.
    pub fn survey(&mut self, row: &Row) -> Result<(), LoadError> {
        let warnings = self.watch(row)?;
        self.warnings.extend(warnings);

        for column in &mut self.all {
            if let Some(evidence) = column.evidence_after(row) {
                column.accept(evidence, row);
            }
        }
        Ok(())
    }

    /// Compares the cells that have a field with those of the earlier rows. Returns the warnings.
    fn watch(&mut self, row: &Row) -> Result<Vec<String>, LoadError> {
        let mut warnings = Vec::new();
        // The forms of an export are known.
        for column in self.all.iter_mut().filter(|_| !self.restores_export) {
            let cell = column.cell(row);
            let Some(field) = &column.field else { continue };
            if self.delimiter == b'\t' {
                warnings.extend(self.escapes.check(cell, field, row.line)?);
            }
            column.watch.check_date(cell, field, &column.times, row.line)?;
            warnings.extend(column.watch.default_warning(cell, field, row.line));
            if row.quoted_empty.contains(&column.position) {
                warnings.extend(column.watch.empty_text_warning(field, row.line));
            }
        }
        Ok(warnings)
    }

    /// Decides the types by the rows so far. Returns the warnings.
    pub fn decide(&mut self) -> Result<Vec<String>, LoadError> {
        let convention = self.convention();
        let mut warnings = std::mem::take(&mut self.warnings);
        for column in &mut self.all {
            let Some(evidence) = column.evidence else { continue };
            let reading = match evidence.reading(convention) {
                Ok(reading) => reading,
                Err(Ambiguous) if column.is_skipped => Reading::Text,
                Err(Ambiguous) => return Err(column.ambiguity()),
            };
            column.adopt(reading)?;
            column.is_settled = evidence.has_values;
            warnings.extend(column.doubt());
            if evidence.has_unproven_thousands(convention) {
                warnings.extend(column.thousands_warning());
            }
        }
        Ok(warnings)
    }

    /// Takes a later row of a pipe. The earlier records are written, so a column that has values keeps its type.
    /// Returns the warnings.
    pub fn follow(&mut self, row: &Row) -> Result<Vec<String>, LoadError> {
        let mut warnings = self.watch(row)?;
        let mut changes = Vec::new();
        for (index, column) in self.all.iter().enumerate() {
            changes.extend(column.evidence_after(row).map(|evidence| (index, evidence)));
        }
        if changes.is_empty() {
            return Ok(warnings);
        }

        let convention = self.convention();
        let mut has_changed = false;
        for (index, evidence) in changes {
            let Some(column) = self.all.get_mut(index) else { continue };
            let has_type = column.is_settled
                && matches!(column.reading, Reading::Boolean | Reading::Number(_));
            let becomes_text = evidence.fits_no_mark()
                || matches!(evidence.reading(convention), Ok(Reading::Text | Reading::Doubtful(_)));
            if has_type && becomes_text {
                warnings.extend(column.late_text(row)?);
            } else {
                column.accept(evidence, row);
                has_changed = true;
            }
        }

        if has_changed {
            warnings.extend(self.decide()?);
        }
        Ok(warnings)
    }

    fn convention(&self) -> Convention {
        let has_semicolons = self.delimiter == b';';
        let loaded = self.all.iter().filter(|column| !column.is_skipped);
        let evidence = Vec::from_iter(loaded.filter_map(|column| column.evidence));
        let has_commas = self.delimiter == b',';

        // A column with 1,5 between semicolons shows what 1,234 means in another one.
        let mut certain = evidence.iter().filter_map(|one| one.certain_mark(has_semicolons));
        let shown = certain.next().filter(|first| certain.all(|mark| mark == *first));
        // Between commas, a decimal comma is too rare to conclude anything from it.
        let shown = shown.filter(|mark| *mark == DecimalMark::Point || !has_commas);

        let suggests_comma =
            evidence.iter().any(|one| one.suggested_mark() == Some(DecimalMark::Comma));
        Convention {
            named: self.named_mark,
            shown,
            has_semicolons,
            implies_point: has_commas && !suggests_comma,
        }
    }

    /// The record of a row.
    pub fn entry(&self, row: &Row) -> Result<Entry, LoadError> {
        if self.restores_export {
            self.check_exported(row)?;
        }

        let mut members = String::new();
        let mut key_members = String::new();
        for column in &self.all {
            let Some(value) = column.value(row, self.restores_export)? else { continue };
            if !column.is_skipped {
                add_member(&mut members, &column.name, &value);
            }
            add_member(&mut key_members, &column.name, &column.key_value(row)?.unwrap_or(value));
        }

        let object = |members: &str| format!("{{{members}}}").into_bytes();
        let whole_row = (key_members != members).then(|| object(&key_members));
        Ok(Entry { line: row.line, bytes: object(&members), whole_row })
    }

    /// Refuses a row of an export whose fields do not have its record.
    fn check_exported(&self, row: &Row) -> Result<(), LoadError> {
        let is_filled = |column: &Column| {
            !column.cell(row).is_empty() || row.quoted_empty.contains(&column.position)
        };
        let has_other_value =
            self.all.iter().any(|column| column.name == export::VALUE_COLUMN && is_filled(column));
        let has_fields =
            self.all.iter().any(|column| !export::is_own_column(&column.name) && is_filled(column));

        // Exports of earlier releases have no quotes for empty text.
        let can_hide_value = |field: &Field| {
            field.has_default && (field.is_nullable || field.kind == FieldKind::Text)
        };
        let is_doubtful = |column: &&Column| {
            !is_filled(column) && column.field.as_ref().is_some_and(can_hide_value)
        };

        if let Some(column) = self.all.iter().find(|column| column.has_untyped_word(row)) {
            let cause = format!(
                "{} in the column {} can be text or have another type",
                column.cell(row),
                column.name
            );
            return Err(LoadError::at(row.line, cause).help(EXACT_COPY_HELP));
        }

        let cause = match (has_other_value, has_fields) {
            (true, _) => {
                format!("the value is in the column {}, and not in fields", export::VALUE_COLUMN)
            }
            (false, false) => "no field has a value, so the row can be a tombstone".to_owned(),
            (false, true) => match self.all.iter().find(is_doubtful) {
                // A record of an earlier version of the schema lacks the field.
                Some(column) => format!(
                    "the empty cell in the column {} can be null, empty or the default of its field",
                    column.name
                ),
                None => return Ok(()),
            },
        };
        Err(LoadError::at(row.line, cause).help(EXACT_COPY_HELP))
    }

    /// Checks an entry against the schema, if there is one.
    pub fn check(&self, entry: &Entry) -> Result<(), LoadError> {
        let Some(schema) = &self.schema else { return Ok(()) };
        let Err(error) = schema.encode(0, &String::from_utf8_lossy(&entry.bytes)) else {
            return Ok(());
        };

        // The parser counts the lines within the record.
        let cause = error.to_string();
        let cause = cause.strip_prefix("line 1: ").unwrap_or(&cause);
        let error =
            LoadError::at(entry.line, format!("the value does not fit its schema: {cause}"));

        let unknown = self.all.iter().filter(|column| column.field.is_none() && !column.is_skipped);
        let options =
            unknown.take(NAMED_MAX).map(|column| format!("--skip {}", quote(&column.name)));
        Err(match Vec::from_iter(options).join(" ") {
            options if options.is_empty() => error,
            options => error
                .help(format!("`{options}` leaves out the columns that the schema does not have.")),
        })
    }

    /// Describes the columns.
    pub fn notes(&self) -> Vec<String> {
        let loaded = Vec::from_iter(self.all.iter().filter(|column| !column.is_skipped));
        let described = loaded
            .iter()
            .take(NAMED_MAX)
            .map(|column| format!("{} ({})", column.name, column.type_name()));
        let more = match loaded.len().saturating_sub(NAMED_MAX) {
            0 => String::new(),
            more => format!(", and {more} more"),
        };

        let mut notes = vec![format!("Columns: {}{more}.", Vec::from_iter(described).join(", "))];
        if self.restores_export {
            notes.push(
                "The columns with the position, the key and the headers of the exported records are skipped. \
                 `--key-from ._kafka_key` keeps the keys; add `--key-schema` if they have a schema."
                    .to_owned(),
            );
        }
        notes
    }
}

fn add_member(members: &mut String, name: &str, value: &str) {
    if !members.is_empty() {
        members.push(',');
    }
    write_string(members, name);
    members.push(':');
    members.push_str(value);
}

/// Refuses an option for a column that the header lacks.
fn check_names(table: &Table<'_>, options: &CsvOptions) -> Result<(), LoadError> {
    let names = Vec::from_iter(table.header.columns().map(|(_, name)| name));
    let of_times = options.time_formats.iter().map(|(name, _)| name);
    let mut named = options.text_columns.iter().chain(&options.skipped_columns).chain(of_times);

    let Some(other) = named.find(|name| !names.contains(&name.as_str())) else { return Ok(()) };
    Err(LoadError::at(table.header.line, format!("the header has no column {other}"))
        .help(format!("The columns are {}.", names.join(", "))))
}

/// Gives the columns of dates and timestamps their options, and refuses options that would have no effect.
fn set_time_rules(columns: &mut [Column], options: &CsvOptions) -> Result<(), LoadError> {
    const NO_FIELD_HELP: &str =
        "Times are converted only for the dates and timestamps of a schema.";

    let zone = options.time_zone.as_deref().map(|name| {
        time::zone_named(name).ok_or_else(|| {
            LoadError::new(format!("the time zone {name} is unknown"))
                .help("Examples are UTC, +01:00 and Europe/Berlin. Names need the package tzdata.")
        })
    });
    let zone = zone.transpose()?;
    if zone.is_some() && columns.iter().all(|column| column.time_field().is_none()) {
        return Err(LoadError::new("no column has a time for `--time-zone`").help(NO_FIELD_HELP));
    }

    for column in columns {
        let named = options.time_formats.iter().rfind(|(name, _)| *name == column.name);
        if named.is_some() && column.time_field().is_none() {
            let cause = format!("the column {} has no field for a time", column.name);
            return Err(LoadError::new(cause).help(NO_FIELD_HELP));
        }
        column.times = TimeRules { format: named.map(|(_, format)| *format), zone: zone.clone() };
    }
    Ok(())
}
